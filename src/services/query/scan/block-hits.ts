/**
 * Adds a block's hits to a page. Rows are sorted by their columns, so only those that fit the page are decoded into
 * records.
 */
import { rejected, runOf, type BlockRows } from '../columns/block-rows.js';
import { instantOf } from '../columns/period.js';
import type { EncodedHit, QueryPipeline } from '../common/records.js';
import type { HitKey, HitsSearch } from '../common/shard-search.js';
import { encodeHit } from '../records/hit.js';
import { recordParts } from '../segment/group-reader.js';
import type { TopHits } from './top-hits.js';

/** Rejects the rows that were on earlier pages, and those that come after this one. */
export function narrowToPage(rows: BlockRows, page: TopHits, { after, direction }: HitsSearch): void {
  const { bound } = page;
  if ((after === undefined && bound === undefined) || rows.runs.length === 0) return;
  const { group, states } = rows;
  group.require(['times', 'seqs']);
  const sign = direction === 'forward' ? 1 : -1;
  const fromAfter = after && comparedTo(rows, after);
  const fromBound = bound && comparedTo(rows, bound);
  rows.runs = rows.runs.filter((run) => {
    for (let row = run.from; row < run.to; row += 1) {
      if (states[row] === rejected) continue;
      if (fromAfter !== undefined && sign * fromAfter(row) <= 0) states[row] = rejected;
      else if (fromBound !== undefined && sign * fromBound(row) > 0) {
        states[row] = rejected;
        page.leaveOut(rows.jointSeqAt(row));
      }
    }
    return rows.hasRowsIn(run);
  });
}

/** Returns a comparator that is negative for a row whose key is below the given one. */
function comparedTo(rows: BlockRows, { timeNanos, seq }: HitKey): (row: number) => number {
  const { group } = rows;
  const { times } = group;
  const { ms, nanos } = instantOf(timeNanos);
  return (row) => (times[row] as number) - ms || group.nanosAt(row) - nanos || rows.jointSeqAt(row) - seq;
}

export function addHits(
  rows: BlockRows,
  page: TopHits,
  { direction, limit, bytesMax }: HitsSearch,
  pipeline: QueryPipeline,
): void {
  if (rows.runs.length === 0) return;
  rows.requireText(recordParts);
  const { group, states, runs } = rows;
  const { times, seqs } = group;
  const order: number[] = [];
  for (const { from, to } of runs)
    for (let row = from; row < to; row += 1) if (states[row] !== rejected) order.push(row);
  order.sort(
    (a, b) =>
      (times[a] as number) - (times[b] as number) ||
      group.nanosAt(a) - group.nanosAt(b) ||
      (seqs[a] as number) - (seqs[b] as number),
  );
  if (direction === 'backward') order.reverse();
  const hits: EncodedHit[] = [];
  let bytes = 0;
  for (const row of order) {
    if (hits.length === limit || bytes >= bytesMax) {
      page.leaveOut(rows.jointSeqAt(row));
      continue;
    }
    const entry = pipeline.run(rows.recordAt(runOf(runs, row), row));
    if (entry === undefined) continue;
    const hit = encodeHit(entry, rows.shardIndexAt(row), rows.jointSeqAt(row));
    hits.push(hit);
    bytes += hit.bytes.length;
  }
  page.add(hits);
  page.tighten();
}
