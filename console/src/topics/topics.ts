/** Topics as the API describes them, and their rates. */
import { formatBytes, formatCompact, formatDuration } from '../lib/format.js';
import { sumOf } from '../lib/sum.js';

export interface Shard {
  readonly name: string;
  readonly epoch: number;
  readonly partition: number;
  readonly first_seq: number;
  readonly next_seq: number;
  readonly stored_bytes: number;
  readonly disk_bytes: number;
  readonly remote_bytes: number;
  readonly last_append_unix_ms: number;
  readonly recovering?: boolean;
  readonly disk_share?: string;
}

export interface Topic {
  readonly name: string;
  readonly config: {
    readonly retention_age_ms: number;
    readonly retention_bytes: number;
    readonly local_age_ms?: number;
    readonly local_bytes?: number;
    readonly rate_limit?: number;
    readonly protected?: boolean;
    readonly keep_all?: boolean;
  };
  readonly shard_count: number;
  readonly shards: readonly Shard[];
  readonly deleting: boolean;
}

export const refreshMs = 2000;

export const pathOf = (name: string): string => `/v1/topics/${encodeURIComponent(name)}`;

export const recordsOf = (shards: readonly Shard[]): number => sumOf(shards, (one) => one.next_seq - one.first_seq);
export const bytesOf = (shards: readonly Shard[]): number => sumOf(shards, (one) => one.stored_bytes);
export const lastAppendOf = (shards: readonly Shard[]): number =>
  Math.max(0, ...shards.map((one) => one.last_append_unix_ms));

export const remoteBytesOf = (shards: readonly Shard[]): number => sumOf(shards, (one) => one.remote_bytes);
/** Servers that do not seal send no `disk_bytes`. */
export const diskBytesOf = (shards: readonly Shard[]): number =>
  sumOf(shards, (one) => (one.remote_bytes > 0 ? one.disk_bytes : one.disk_bytes || one.stored_bytes));

function limitsText(ageMs = 0, bytes = 0): string {
  const age = ageMs > 0 ? [formatDuration(ageMs)] : [];
  const size = bytes > 0 ? [`${formatBytes(bytes)} a shard`] : [];
  return [...age, ...size].join(', ');
}

export function retentionOf({ config, shards }: Topic): string {
  const share = shards.some((one) => one.disk_share === 'applies') ? 'disk share' : '';
  const limits = [limitsText(config.retention_age_ms, config.retention_bytes), share].filter(Boolean).join(', ');
  return (limits || 'Forever') + (config.protected ? ', protected' : '');
}

/** Empty without limits. */
export const localLimitsOf = ({ config }: Topic): string => limitsText(config.local_age_ms, config.local_bytes);

/** History may still be returning after the limits were removed. */
export const isTiered = (topic: Topic): boolean => localLimitsOf(topic) !== '' || remoteBytesOf(topic.shards) > 0;

export const formatRate = (rate: number | undefined): string =>
  rate === undefined ? '…' : `${formatCompact(Number(rate.toFixed(1)))}/s`;

interface Look {
  readonly timeMs: number;
  /** The `next_seq` of each shard. */
  readonly ends: ReadonlyMap<string, number>;
}

const looksMax = 31;
/** A rate is over so many refreshes, because senders come in bursts. */
const smoothing = 5;

/** With the epoch: a topic that is created again counts from 0. */
const keyOf = ({ name, epoch }: Shard): string => `${epoch} ${name}`;

/** Records a second, from how the ends of shards move between refreshes. That costs the node no query. */
export class Rates {
  readonly #looks: Look[] = [];

  add(topics: readonly Topic[]): void {
    const ends = new Map(
      topics.flatMap(({ shards }) => shards.map((shard) => [keyOf(shard), shard.next_seq] as const)),
    );
    if (this.#looks.push({ timeMs: performance.now(), ends }) > looksMax) this.#looks.shift();
  }

  /** Undefined until there were two looks. */
  of(shards: readonly Shard[]): number | undefined {
    const [first, ...later] = this.#looks.slice(-1 - smoothing);
    const last = later.at(-1);
    return first && last && rateBetween(first, last, shards);
  }

  /** One for each refresh, the newest last. */
  history(shards: readonly Shard[]): number[] {
    return this.#looks.slice(1).map((look, at) => rateBetween(this.#looks[at] as Look, look, shards));
  }
}

function rateBetween(from: Look, to: Look, shards: readonly Shard[]): number {
  const appended = sumOf(shards, (shard) => {
    const end = to.ends.get(keyOf(shard)) ?? 0;
    return Math.max(0, end - (from.ends.get(keyOf(shard)) ?? end));
  });
  return (1000 * appended) / Math.max(1, to.timeMs - from.timeMs);
}
