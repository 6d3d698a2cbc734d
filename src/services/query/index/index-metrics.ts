/** The metrics of the search index. */
import type { Counter, Gauge, Metrics } from '../../../lib/base/ports/metrics.js';
import type { SeqRange } from '../common/records.js';
import { gapsOf } from './build-choice.js';
import type { SealedView } from './sealed-view.js';
import type { FiledSegment } from './stream-index.js';

/** One stream's contribution to the totals. */
export interface IndexTotals {
  readonly bytes: number;
  readonly blocks: number;
  /** The number of retained records that count as indexed. */
  readonly records: number;
}

export const noIndexTotals: IndexTotals = { bytes: 0, blocks: 0, records: 0 };

/**
 * Sealed files are the records themselves, so their bytes are not those of the index.
 *
 * @param unsearched the ranges that a follower skips; no search scans them, so they do not count as unindexed
 */
export function indexTotalsOf(
  sealed: SealedView,
  derived: readonly FiledSegment[],
  unsearched: readonly SeqRange[],
  firstSeq: number,
): IndexTotals {
  const sum = <Item>(items: readonly Item[], of: (item: Item) => number): number =>
    items.reduce((total, item) => total + of(item), 0);
  const indexed = [...sealed.ranges, ...derived.flatMap((segment) => gapsOf(segment, sealed.ranges))];
  const ranges = [...indexed, ...unsearched.flatMap((range) => gapsOf(range, indexed))];
  return {
    bytes: sum(derived, ({ fileBytes }) => fileBytes),
    blocks: sealed.blockCount + sum(derived, ({ blockCount }) => blockCount),
    records: sum(ranges, ({ fromSeq, toSeq }) => Math.max(0, toSeq - Math.max(fromSeq, firstSeq))),
  };
}

export class IndexMetrics {
  readonly rounds: Counter;
  readonly rebuilds: Counter;
  readonly failures: Counter;
  readonly #gauges: Readonly<Record<'bytes' | 'blocks' | 'unindexedRecords' | 'waitingStreams', Gauge>>;
  readonly #total = { ...noIndexTotals };

  constructor(metrics: Metrics) {
    this.rounds = metrics.counter(
      'logboom_index_rounds_total',
      'Completed indexer passes over all streams. Two passes after an append, the indexer has done what it does at once. A follower leaves the newest records out, and among many streams they wait for more.',
    );
    this.rebuilds = metrics.counter(
      'logboom_index_rebuilds_total',
      'Search index files found outdated, missing or corrupt.',
    );
    this.failures = metrics.counter(
      'logboom_index_failures_total',
      'Times that the search index of a stream could not be extended, as on a full disk.',
    );
    this.#gauges = {
      bytes: metrics.gauge(
        'logboom_index_bytes',
        'Bytes of the files of the search index that are in use, without sealed segments.',
      ),
      blocks: metrics.gauge('logboom_index_blocks', 'Blocks in the search index and in searchable sealed segments.'),
      unindexedRecords: metrics.gauge(
        'logboom_index_unindexed_records',
        'Unindexed records, which searches must scan. Up to a block per stream is normal, and some segments under heavy ingest. The newest records of a follower count only once it is searched.',
      ),
      waitingStreams: metrics.gauge(
        'logboom_index_waiting_streams',
        'Streams that wait for the indexer, or whose last attempt failed.',
      ),
    };
  }

  /** The total size of the files in use. */
  get bytes(): number {
    return this.#total.bytes;
  }

  replace(before: IndexTotals, after: IndexTotals): void {
    for (const field of ['bytes', 'blocks', 'records'] as const) this.#total[field] += after[field] - before[field];
  }

  /** @param records the number of records in all streams that have indexing enabled */
  report({ records, waitingStreams }: { readonly records: number; readonly waitingStreams: number }): void {
    const gauges = this.#gauges;
    gauges.bytes.set(this.#total.bytes);
    gauges.blocks.set(this.#total.blocks);
    // The streams were counted a moment before the blocks.
    gauges.unindexedRecords.set(Math.max(0, records - this.#total.records));
    gauges.waitingStreams.set(waitingStreams);
  }
}
