/** Stale answers, which the user may choose while the node reaches no majority. The choice lasts until the page is reloaded. */
import { Store } from './store.js';

interface StalenessJson {
  readonly max_age_ms?: number;
  readonly missing_partitions: readonly number[];
}

/** The worst of the stale answers for one address of the page. */
export interface Staleness {
  readonly hash: string;
  /** The answers have all that was stored before this time of the browser's clock; -Infinity if that is unknown. */
  readonly completeAtMs: number;
  readonly missingPartitions: readonly number[];
}

export const isStale = new Store(false);
export const staleness = new Store<Staleness | undefined>(undefined);

export function setStale(isOn: boolean): void {
  staleness.set(undefined);
  isStale.set(isOn);
}

export const takesStale = (method: string, path: string): boolean =>
  /^\/v1\/(sql|query(\/(sources|patterns|context|why-empty))?)$/.test(path) ||
  (method === 'GET' && /^\/v1\/topics(\/[^/]+)?$/.test(path));

/** The age counts from when the request was sent, so that the time on the network cannot make it look smaller. */
export function noteStaleness(path: string, { headers }: Response, sentMs: number): void {
  const header = headers.get('x-logboom-staleness');
  if (header === null) return;
  const { hash } = location;
  // The topics of a menu and the context of a hit say nothing about the search that the page shows.
  if (path === '/v1/query/context' || (path === '/v1/topics' && !hash.startsWith('#/topics'))) return;
  const { max_age_ms: ageMs = Infinity, missing_partitions: missing } = JSON.parse(header) as StalenessJson;
  const { completeAtMs = Infinity, missingPartitions = [] } = staleness.value?.hash === hash ? staleness.value : {};
  staleness.set({
    hash,
    completeAtMs: Math.min(completeAtMs, sentMs - ageMs),
    missingPartitions: [...new Set([...missingPartitions, ...missing])].sort((a, b) => a - b),
  });
}
