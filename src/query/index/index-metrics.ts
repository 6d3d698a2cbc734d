/** The metrics of the search index. */
import type { Counter, Gauge, Metrics } from '../../base/ports/metrics.js';

type Totals<Value> = Readonly<Record<'bytes' | 'blocks' | 'unindexedRecords' | 'waitingStreams', Value>>;

export class IndexMetrics {
  readonly rounds: Counter;
  readonly rebuilds: Counter;
  readonly failures: Counter;
  readonly #gauges: Totals<Gauge>;

  constructor(metrics: Metrics) {
    this.rounds = metrics.counter(
      'logboom_index_rounds_total',
      'Times that the indexer looked at all streams and did all it could. Two more after an append mean that it has caught up.',
    );
    this.rebuilds = metrics.counter(
      'logboom_index_rebuilds_total',
      'Times that a file of the search index was found missing or damaged.',
    );
    this.failures = metrics.counter(
      'logboom_index_failures_total',
      'Times that the search index of a stream could not be extended, as on a full disk.',
    );
    this.#gauges = {
      bytes: metrics.gauge('logboom_index_bytes', 'Bytes of the files of the search index that are in use.'),
      blocks: metrics.gauge('logboom_index_blocks', 'Blocks in the search index.'),
      unindexedRecords: metrics.gauge(
        'logboom_index_unindexed_records',
        'Records that searches have to scan because no block holds them yet. About one block of each stream stays so.',
      ),
      waitingStreams: metrics.gauge(
        'logboom_index_waiting_streams',
        'Streams that wait for the indexer, or whose last attempt failed.',
      ),
    };
  }

  report(totals: Totals<number>): void {
    const { bytes, blocks, unindexedRecords, waitingStreams } = this.#gauges;
    bytes.set(totals.bytes);
    blocks.set(totals.blocks);
    // The streams were counted a moment before the blocks.
    unindexedRecords.set(Math.max(0, totals.unindexedRecords));
    waitingStreams.set(totals.waitingStreams);
  }
}
