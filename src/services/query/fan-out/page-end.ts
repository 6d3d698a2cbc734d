/**
 * Decides where a page of hits with a time budget ends. It ends before the first record that may be unsearched, and hits
 * beyond that are held for a later page. Each page, or else the one in overtime after it, shortens the backlog, returns a hit or
 * reaches the horizon, so paging ends.
 */
import type { Direction } from '../../../core/streams/index.js';
import { heldHitsMax } from '../common/shard-search.js';
import { pageKeyOrder, type HitMerge } from './hit-merge.js';
import type { PageBudget } from './page-budget.js';
import type { Backlog, PageKey, PageStart } from './page-token.js';

export interface PageEnd {
  /** The key after which the next page begins, or undefined on the last page. */
  readonly next: PageKey | undefined;
  readonly backlog?: Backlog | undefined;
  readonly needsOvertime?: boolean;
}

/** Removes the hits that must wait from `merge`. */
export function endPage(merge: HitMerge, budget: PageBudget, start: PageStart, direction: Direction): PageEnd {
  const order = pageKeyOrder(direction);
  const earlier = start.progress?.backlog;
  const mergeEnd = merge.next;
  const withEarlierBacklog = (next: PageKey | undefined): PageEnd => {
    if (next === undefined || earlier === undefined) return { next };
    if (earlier.horizon !== undefined && order(next, earlier.horizon) >= 0) return { next };
    return { next, backlog: { ...earlier, held: earlier.held.filter((key) => order(key, next) > 0) } };
  };
  if (budget.next === undefined || (mergeEnd !== undefined && order(mergeEnd, budget.next) < 0))
    return withEarlierBacklog(mergeEnd);

  // The next page begins after a key, so this is the one just before the first unsearched record.
  const reached = { ...budget.next, seq: budget.next.seq + (direction === 'forward' ? -1 : 1) };
  const next = start.last !== undefined && order(start.last, reached) > 0 ? start.last : reached;
  const held = [...merge.endAt(next), ...(earlier?.held ?? [])]
    .filter((key) => order(key, next) > 0 && (mergeEnd === undefined || order(key, mergeEnd) <= 0))
    .sort(order)
    .filter((key, at, all) => at === 0 || order(key, all[at - 1] as PageKey) !== 0);
  if (held.length > heldHitsMax) {
    // Where hits are dense, finding them again costs less than reading each by itself.
    if (merge.hits.length >= held.length) return withEarlierBacklog(next);
    // Keeping only the first hits costs a scan for every few of them, so it is the last resort.
    if (!start.progress?.needsOvertime) return { ...withEarlierBacklog(next), needsOvertime: true };
  }
  const unsearched = start.shards.map(({ firstSeq, nextSeq }, rank) => {
    if (firstSeq === nextSeq) return [];
    return budget.unsearched.get(rank) ?? earlier?.unsearched[rank] ?? [{ fromSeq: firstSeq, toSeq: nextSeq }];
  });
  const kept = held.slice(0, heldHitsMax);
  return { next, backlog: { unsearched, held: kept, horizon: kept.length < held.length ? kept.at(-1) : mergeEnd } };
}
