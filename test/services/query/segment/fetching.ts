/** Searches a segment as if only the repository had it. */
import { readFileSync } from 'node:fs';
import { joinLimitsOf } from '../../../../src/core/partition/segments/cold/cold-reads.js';
import { joinRanges } from '../../../../src/core/partition/segments/cold/joined-ranges.js';
import { withRanges, type ByteRange, type FetchedRange } from '../../../../src/lib/base/ports/segment-codec.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { ShardSearch } from '../../../../src/services/query/common/shard-search.js';
import { searchSegments } from '../../../../src/services/query/scan/segment-search.js';

/** Returns the requests of each round. */
export function roundsOf(segment: SearchSegment, search: ShardSearch): ByteRange[][] {
  const bytes = readFileSync(segment.path);
  const limits = { series: 1e6, resultBytes: 1e9 };
  const task = { search, topic: 'web', shard: 0, limits, range: segment, budgetMs: Infinity };
  const rounds: ByteRange[][] = [];
  let ranges: FetchedRange[] = [];
  for (let blocks: readonly number[] | undefined; ;) {
    const fetched = { path: segment.path, size: bytes.length, ranges };
    const output = searchSegments({ ...task, works: [{ segment, blocks }], fetched });
    if (output.type === 'searched') blocks = output.left[0]?.blocks;
    else if (output.type !== 'missing') throw new Error(`the segment is ${output.type}`);
    if (output.type === 'searched' && blocks === undefined) return rounds;
    const missing = output.missing?.ranges ?? [];
    if (missing.length > 0) rounds.push(joinRanges(missing, joinLimitsOf(bytes.length)));
    const contents = missing.map(({ offset, length }) => bytes.subarray(offset, offset + length));
    ranges = withRanges(ranges, missing, contents);
  }
}
