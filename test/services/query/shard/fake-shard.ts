/** A shard in memory with its segments in real files, and batches, blocks and segments of any size. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import type { Workers } from '../../../../src/lib/platform/worker-pool.js';
import type { QueryBatch, SeqRange } from '../../../../src/services/query/common/records.js';
import type { SearchSegment, SearchIndex } from '../../../../src/services/query/common/segments.js';
import type { LocalShard } from '../../../../src/services/query/common/shard-search.js';
import { mergeSamplesTask } from '../../../../src/services/query/metrics/tasks.js';
import type { SegmentsInput } from '../../../../src/services/query/scan/segment-search.js';
import { scanTasks, searchSegmentsTask } from '../../../../src/services/query/scan/tasks.js';
import { withSegmentFile } from '../../../../src/services/query/segment/segment-file.js';
import { Searcher } from '../../../../src/services/query/shard/searcher.js';
import type { StreamView } from '../../../../src/core/streams/index.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { inlineWorkers } from '../../../support/query.js';
import { batchOf } from '../records/batches.js';
import { writeBatches } from '../segment/support.js';

export interface Line {
  readonly line: string;
  readonly timeNanos: bigint;
  readonly labels: { readonly app: string };
  readonly attributes?: Readonly<Record<string, string>>;
}

export type SegmentState = 'whole' | 'absent' | 'deleted' | 'damaged in its last block';

export interface Layout {
  readonly batchRecords: number;
  readonly segmentBatches: number;
  readonly blockBytes: number;
  /** Each task searches one block. */
  readonly isSlow?: boolean;
  /** Repeated over the segments. */
  readonly states?: readonly SegmentState[];
  /** Of one load. */
  readonly batchesMax?: number;
}

export const limits = { series: 1000, resultBytes: 2 ** 20 };

export class FakeShard implements LocalShard, SearchIndex {
  firstSeq = 0;
  loads = 0;
  beforeLoad: () => Promise<void> | void = () => undefined;
  readonly discarded: SearchSegment[] = [];
  readonly segments: SearchSegment[] = [];
  /** The paths of those that were damaged or deleted. */
  readonly spoilt = new Set<string>();
  readonly workers: Workers = inlineWorkers([
    {
      ...searchSegmentsTask,
      run: (input: SegmentsInput) => searchSegmentsTask.run({ ...input, budgetMs: this.#layout.isSlow ? 0 : Infinity }),
    },
    ...scanTasks,
    mergeSamplesTask,
  ]);
  readonly #lines: readonly Line[];
  readonly #layout: Layout;
  readonly #batches: QueryBatch[];

  constructor(folder: string, lines: readonly Line[], layout: Layout) {
    this.#lines = lines;
    this.#layout = layout;
    const { batchRecords, segmentBatches, blockBytes, states = ['whole'] } = layout;
    this.#batches = cut({ fromSeq: 0, toSeq: lines.length }, batchRecords).map((range) =>
      batchOf(range.fromSeq, this.#linesOf(range)),
    );
    cut({ fromSeq: 0, toSeq: this.#batches.length }, segmentBatches).forEach(({ fromSeq, toSeq }, index) => {
      const state = states[index % states.length];
      if (state === 'absent') return;
      const { segment } = writeBatches(folder, this.#batches.slice(fromSeq, toSeq), { topic: 'app', blockBytes });
      this.segments.push(segment);
      if (state === 'whole') return;
      this.spoilt.add(segment.path);
      if (state === 'deleted') rmSync(segment.path);
      else damageLastBlock(segment);
    });
  }

  searcher(workers = this.workers, threads = 2, clock = new ManualClock()): Searcher {
    const configuration = { query: { threads, ...limits } };
    return new Searcher({ workers, index: this, configuration, clock });
  }

  stream(): StreamView {
    return { name: 'app#3', firstSeq: this.firstSeq, nextSeq: this.#lines.length } as StreamView;
  }

  async load({ fromSeq, toSeq }: SeqRange): Promise<QueryBatch[]> {
    this.loads += 1;
    await this.beforeLoad();
    if (fromSeq < this.firstSeq) throw new LogboomError('RECORD_TRIMMED', 'trimmed');
    const { batchRecords, batchesMax = Infinity } = this.#layout;
    const first = Math.floor(fromSeq / batchRecords);
    return this.#batches.slice(first, Math.min(first + batchesMax, Math.ceil(toSeq / batchRecords)));
  }

  archivedAt(): undefined {}

  rangeOfSealed(): undefined {}

  lostIn(): undefined {}

  segmentsOf(): ReturnType<SearchIndex['segmentsOf']> {
    return Promise.resolve(this.segments);
  }

  jointSegmentsOf(): never {
    throw new Error('this shard is searched alone');
  }

  discard(segment: SearchSegment): void {
    this.discarded.push(segment);
  }

  #linesOf({ fromSeq, toSeq }: SeqRange): Line[] {
    return this.#lines.slice(fromSeq, toSeq);
  }
}

export const bytesOf = (lines: readonly Line[]): number => Buffer.byteLength(lines.map(({ line }) => line).join(''));

function damageLastBlock(segment: SearchSegment): void {
  const { offset } = withSegmentFile(segment, ({ directory }) => directory.groups.at(-1)!.blocks.at(-1)!.text);
  const bytes = readFileSync(segment.path);
  bytes[offset]! ^= 1;
  writeFileSync(segment.path, bytes);
}

function cut({ fromSeq, toSeq }: SeqRange, records: number): SeqRange[] {
  return Array.from({ length: Math.ceil((toSeq - fromSeq) / records) }, (_, index) => ({
    fromSeq: fromSeq + index * records,
    toSeq: Math.min(toSeq, fromSeq + (index + 1) * records),
  }));
}
