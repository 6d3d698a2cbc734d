/** A shard and its index in memory, with batches, blocks and segments of any size. */
import { LogboomError } from '../../../../src/lib/base/errors.js';
import type { Workers } from '../../../../src/lib/platform/worker-pool.js';
import type { Block, BlockIndex, Segment, Span } from '../../../../src/services/query/common/blocks.js';
import type { Batch, SeqRange, SourceCount } from '../../../../src/services/query/common/records.js';
import type { LocalShard } from '../../../../src/services/query/common/shard-search.js';
import { mergeSamplesTask } from '../../../../src/services/query/metrics/tasks.js';
import { selectBlocks } from '../../../../src/services/query/scan/block-selection.js';
import type { SelectionInput } from '../../../../src/services/query/scan/block-selection.js';
import { scanTasks, selectBlocksTask } from '../../../../src/services/query/scan/tasks.js';
import { Searcher } from '../../../../src/services/query/shard/searcher.js';
import type { StreamView } from '../../../../src/core/streams/index.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { inlineWorkers } from '../../../support/query.js';
import { batchOf } from '../records/batches.js';

export interface Line {
  readonly line: string;
  readonly timeNanos: bigint;
  readonly labels: { readonly app: string };
  readonly attributes?: Readonly<Record<string, string>>;
}

export type SegmentState = 'whole' | 'absent' | 'damaged' | 'without sources';

export interface Layout {
  readonly batchRecords: number;
  readonly blockBatches: number;
  readonly segmentBlocks: number;
  /** Repeated over the segments. */
  readonly states?: readonly SegmentState[];
  /** Of one load. */
  readonly batchesMax?: number;
}

export const limits = { series: 1000, resultBytes: 2 ** 20 };

export class FakeShard implements LocalShard, BlockIndex {
  firstSeq = 0;
  loads = 0;
  segmentsRead = 0;
  beforeLoad: () => Promise<void> | void = () => undefined;
  readonly discarded: Segment[] = [];
  readonly segments: Segment[] = [];
  /** By path. */
  readonly blocks = new Map<string, Block[]>();
  readonly workers: Workers = inlineWorkers([
    { name: selectBlocksTask.name, run: (input: SelectionInput) => selectBlocks(input, (each) => this.#read(each)) },
    ...scanTasks,
    mergeSamplesTask,
  ]);
  readonly #lines: readonly Line[];
  readonly #layout: Layout;
  readonly #batches: Batch[];

  constructor(lines: readonly Line[], layout: Layout) {
    this.#lines = lines;
    this.#layout = layout;
    const { batchRecords, blockBatches, segmentBlocks, states = ['whole'] } = layout;
    this.#batches = cut({ fromSeq: 0, toSeq: lines.length }, batchRecords).map((range) =>
      batchOf(range.fromSeq, this.#linesOf(range)),
    );
    const blockRecords = batchRecords * blockBatches;
    cut({ fromSeq: 0, toSeq: lines.length }, blockRecords * segmentBlocks).forEach((range, index) => {
      const state = states[index % states.length];
      if (state === 'absent') return;
      const blocks = cut(range, blockRecords).map((each) => this.#blockOf(each, state === 'whole'));
      const path = `segment-${index}`;
      this.segments.push({ ...range, ...timesOf(this.#linesOf(range)), path, blockCount: blocks.length });
      if (state !== 'damaged') this.blocks.set(path, blocks);
    });
  }

  searcher(workers = this.workers, threads = 2): Searcher {
    const configuration = { query: { threads, ...limits } };
    return new Searcher({ workers, index: this, configuration, clock: new ManualClock() });
  }

  stream(): StreamView {
    return { name: 'app#3', firstSeq: this.firstSeq, nextSeq: this.#lines.length } as StreamView;
  }

  async load({ fromSeq, toSeq }: SeqRange): Promise<Batch[]> {
    this.loads += 1;
    await this.beforeLoad();
    if (fromSeq < this.firstSeq) throw new LogboomError('RECORD_TRIMMED', 'trimmed');
    const { batchRecords, batchesMax = Infinity } = this.#layout;
    const first = Math.floor(fromSeq / batchRecords);
    return this.#batches.slice(first, Math.min(first + batchesMax, Math.ceil(toSeq / batchRecords)));
  }

  segmentsOf(): Promise<readonly Segment[]> {
    return Promise.resolve(this.segments);
  }

  discard(segment: Segment): void {
    this.discarded.push(segment);
  }

  #read({ path }: Segment): Block[] | undefined {
    this.segmentsRead += 1;
    return this.blocks.get(path);
  }

  #linesOf({ fromSeq, toSeq }: SeqRange): Line[] {
    return this.#lines.slice(fromSeq, toSeq);
  }

  #blockOf(range: SeqRange, hasSources: boolean): Block {
    const lines = this.#linesOf(range);
    const sources = [...new Set(lines.map(({ labels }) => labels.app))].map((app): SourceCount => {
      const own = lines.filter(({ labels }) => labels.app === app);
      const labels = new Map(Object.entries({ topic: 'app', app }));
      return { labels, records: own.length, bytes: bytesOf(own), ...timesOf(own) };
    });
    const text = Buffer.from(lines.map(({ line }) => line).join('\n'));
    return {
      ...range,
      ...timesOf(lines),
      storedBytes: text.length,
      // So that a task takes a few blocks, as with real ones.
      contentBytes: 2 ** 20,
      sources: () => (hasSources ? sources : undefined),
      hasWideKeys: true,
      mayHaveAttribute: (name) => lines.some(({ attributes }) => attributes?.[name] !== undefined),
      mayMeet: ({ literals }) =>
        literals.every((group) =>
          group.some(({ bytes, ignoresCase }) => ignoresCase || text.includes(Buffer.from(bytes))),
        ),
    };
  }
}

export const bytesOf = (lines: readonly Line[]): number => Buffer.byteLength(lines.map(({ line }) => line).join(''));

function timesOf(lines: readonly Line[]): Pick<Span, 'minNanos' | 'maxNanos'> {
  const times = lines.map(({ timeNanos }) => timeNanos);
  return { minNanos: times.reduce((a, b) => (a < b ? a : b)), maxNanos: times.reduce((a, b) => (a > b ? a : b)) };
}

function cut({ fromSeq, toSeq }: SeqRange, records: number): SeqRange[] {
  return Array.from({ length: Math.ceil((toSeq - fromSeq) / records) }, (_, index) => ({
    fromSeq: fromSeq + index * records,
    toSeq: Math.min(toSeq, fromSeq + (index + 1) * records),
  }));
}
