/** The entries of `@dashboards`: each view, and beside it the versions that it has replaced. */
import type { SavedView } from '../../lib/proto/generated/logboom/v1/dashboards.js';
import { normalName, viewLimits, type ViewName } from './written.js';

export interface StoredView {
  readonly view: SavedView;
  readonly owner: string;
  readonly changedBy: string;
  readonly changedUnixMs: number;
  readonly fromFile: boolean;
  /** Who wrote the search of each panel, in the order of the panels. Without it, that is `changedBy`. */
  readonly authors?: readonly string[] | undefined;
  /** The versions that are kept, newest first. Each is an entry of its own, so that a change does not write them all again. */
  readonly earlier?: readonly string[] | undefined;
}

export type Views = ReadonlyMap<string, StoredView>;

export const keyOf = ({ kind, name }: ViewName): string => `${kind}/${normalName(name)}`;
export const earlierKeyOf = ({ view }: StoredView): string => `@${view.version}/${keyOf(view)}`;

export const currentViews = (views: Views): StoredView[] =>
  [...views].flatMap(([key, stored]) => (key.startsWith('@') ? [] : stored));

export const earlierOf = (views: Views, { view, earlier = [] }: StoredView): StoredView[] =>
  earlier.flatMap((version) => views.get(`@${version}/${keyOf(view)}`) ?? []);

/** Returns the versions that the deletion of a view has left, newest first. They are the history of the next view of that name. */
export const leftOf = (views: Views, name: ViewName): string[] =>
  [...views.values()]
    .filter(({ view }) => keyOf(view) === keyOf(name))
    .sort((one, other) => other.changedUnixMs - one.changedUnixMs)
    .map(({ view }) => view.version);

/** Returns the edit that stores a view as an earlier version, unless that is done. */
export function copyOf(views: Views, stored: StoredView): Map<string, StoredView> {
  const key = earlierKeyOf(stored);
  return new Map(views.has(key) ? [] : [[key, { ...stored, earlier: undefined }]]);
}

/** Adds the edits that make `replaced` an earlier version and drop the oldest, and returns the versions that are then kept. */
export function keepVersion(views: Views, replaced: StoredView, edits: Map<string, StoredView | undefined>): string[] {
  const kept = [replaced, ...earlierOf(views, replaced)];
  for (const [key, copy] of copyOf(views, replaced)) edits.set(key, copy);
  // Otherwise anyone who may change the view could save it until the owner's work is gone.
  const ofOwner = kept.find(({ changedBy }) => changedBy === replaced.owner);
  let bytes = kept.reduce((sum, each) => sum + bytesOf(each), 0);
  while (kept.length > 2 && (kept.length > viewLimits.versions || bytes > viewLimits.versionsBytes)) {
    const [oldest] = kept.splice(kept.at(-1) === ofOwner ? -2 : -1, 1) as [StoredView];
    edits.set(earlierKeyOf(oldest), undefined);
    bytes -= bytesOf(oldest);
  }
  return kept.map(({ view }) => view.version);
}

const bytesOf = ({ view }: StoredView): number => Buffer.byteLength(JSON.stringify(view));
