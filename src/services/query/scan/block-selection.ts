/** Uses the index: skips blocks, counts from them, and says which are left to scan. */
import type { Block, Segment, Span } from '../common/blocks.js';
import type { Labels, SeqRange, SourceCount, TimeRange } from '../common/records.js';
import { timesOf } from '../index/block-content.js';
import { needsWideKeys } from '../index/needles.js';
import { goalOf } from './goal.js';
import type { Goal, Subject } from './goal.js';
import { isBehind, overlap, recordsIn, touches } from './spans.js';

export interface SelectionInput extends Subject {
  readonly segments: readonly Segment[];
  readonly range: SeqRange;
}

/** The part of a block that is in the range, with the times of those of its records that may match. */
export interface SelectedBlock extends Span {
  readonly contentBytes: number;
}

export interface Selection {
  readonly blocks: readonly SelectedBlock[];
  /** Indexes of segments. */
  readonly unreadable: readonly number[];
  readonly blocksSkipped: number;
  readonly blocksCounted: number;
  /** In the range, of the blocks that were skipped or counted. */
  readonly recordsDone: number;
  /** Of what was counted. */
  readonly partial: Uint8Array;
  /** No record outside of it matters. */
  readonly time: TimeRange;
}

export function selectBlocks(
  input: SelectionInput,
  readSegment: (segment: Segment) => readonly Block[] | undefined,
): Selection {
  const goal = goalOf(input);
  const { search, range } = input;
  const blocks: SelectedBlock[] = [];
  const unreadable: number[] = [];
  const work = { blocksSkipped: 0, blocksCounted: 0, recordsDone: 0 };
  input.segments.forEach((segment, index) => {
    const filed = readSegment(segment);
    // A file of release 0.2.0 serves until a search needs more of it. Then it is built again, as a damaged one is.
    const isOutdated = needsWideKeys(goal.pipeline.requirements) && filed?.some((block) => !block.hasWideKeys);
    const read = isOutdated ? undefined : filed;
    if (read === undefined) unreadable.push(index);
    const isWhole = recordsIn(overlap(segment, range)) === recordsIn(segment);
    if (read !== undefined && isWhole && countsWhole(read, goal)) {
      work.blocksCounted += read.length;
      work.recordsDone += recordsIn(segment);
      return;
    }
    for (const block of read ?? []) {
      const part = overlap(block, range);
      const verdict = recordsIn(part) === 0 ? 'skipped' : settle(block, recordsIn(part) === recordsIn(block), goal);
      if (typeof verdict === 'object') {
        const selected = { ...part, ...verdict, contentBytes: block.contentBytes };
        if (search.type !== 'hits' || !isBehind(selected, search)) {
          blocks.push(selected);
          continue;
        }
      }
      work[verdict === 'counted' ? 'blocksCounted' : 'blocksSkipped'] += 1;
      work.recordsDone += recordsIn(part);
    }
  });
  const partial = goal.collector?.finish() ?? new Uint8Array(0);
  return { blocks, unreadable, ...work, partial, time: goal.time };
}

/** Counts all blocks of a segment at once, if all their records count. Most sources are in every block, so that is far less work. */
function countsWhole(blocks: readonly Block[], { pipeline, collector, time }: Goal): boolean {
  if (collector === undefined || pipeline.requirements.literals.length > 0) return false;
  if (!totals.has(blocks)) totals.set(blocks, sumSources(blocks));
  const sources = totals.get(blocks);
  const mayHaveAttribute = (name: string): boolean => blocks.some((block) => block.mayHaveAttribute(name));
  const counts = (source: SourceCount): boolean =>
    touches(source, time) &&
    pipeline.judge(source.labels, mayHaveAttribute) === 'all' &&
    collector.canCount(source, mayHaveAttribute);
  if (sources === undefined || !sources.every(counts)) return false;
  for (const source of sources) collector.count(source);
  return true;
}

/** They last as long as the blocks are cached. */
const totals = new WeakMap<readonly Block[], readonly SourceCount[] | undefined>();

/** The blocks of one file share the object of a label set. */
function sumSources(blocks: readonly Block[]): SourceCount[] | undefined {
  const sums = new Map<Labels, SourceCount>();
  for (const block of blocks) {
    const sources = block.sources();
    if (sources === undefined) return undefined;
    for (const source of sources) {
      const { labels, records, bytes } = source;
      const sum = sums.get(labels);
      sums.set(
        labels,
        sum ? { labels, records: sum.records + records, bytes: sum.bytes + bytes, ...timesOf([sum, source]) } : source,
      );
    }
  }
  return [...sums.values()];
}

type Times = Pick<Span, 'minNanos' | 'maxNanos'>;

/** Times when the block has to be scanned. */
function settle(block: Block, isWhole: boolean, { pipeline, time, collector }: Goal): 'skipped' | 'counted' | Times {
  if (!touches(block, time) || !pipeline.mayMatch(block)) return 'skipped';
  const all = block.sources();
  if (all === undefined) return { minNanos: block.minNanos, maxNanos: block.maxNanos };

  const mayHaveAttribute = (name: string): boolean => block.mayHaveAttribute(name);
  const sources: SourceCount[] = [];
  let canCount = isWhole;
  for (const source of all) {
    const verdict = touches(source, time) ? pipeline.judge(source.labels, mayHaveAttribute) : 'none';
    if (verdict === 'none') continue;
    sources.push(source);
    canCount &&= verdict === 'all' && collector?.canCount(source, mayHaveAttribute) === true;
  }
  if (sources.length === 0) return 'skipped';
  if (canCount) {
    for (const source of sources) collector?.count(source);
    return 'counted';
  }
  return timesOf(sources);
}
