/** The metrics of the search index. */
import type { Counter, Gauge, Metrics } from '../../../lib/base/ports/metrics.js';

export class IndexMetrics {
  readonly rounds: Counter;
  readonly rebuilds: Counter;
  readonly failures: Counter;
  readonly bytes: Gauge;
  readonly blocks: Gauge;
  readonly unindexedRecords: Gauge;
  readonly waitingStreams: Gauge;

  constructor(metrics: Metrics) {
    this.rounds = metrics.counter(
      'logboom_index_rounds_total',
      'Completed indexer passes over all streams. Two passes after an append, the indexer has done what it does at once. A follower builds nothing until it is searched.',
    );
    this.rebuilds = metrics.counter(
      'logboom_index_rebuilds_total',
      'Search index files found outdated, missing or corrupt.',
    );
    this.failures = metrics.counter(
      'logboom_index_failures_total',
      'Times that the search index could not be extended, as on a full disk.',
    );
    this.bytes = metrics.gauge(
      'logboom_index_bytes',
      'Bytes of the files of the search index that are in use, without sealed segments.',
    );
    this.blocks = metrics.gauge(
      'logboom_index_blocks',
      'Blocks in the search index and in searchable sealed segments.',
    );
    this.unindexedRecords = metrics.gauge(
      'logboom_index_unindexed_records',
      'Unindexed records, which searches must scan. Those of the last second or two are normal, and some segments under heavy ingest or while nobody searches. The records of a follower count only once it is searched.',
    );
    this.waitingStreams = metrics.gauge(
      'logboom_index_waiting_streams',
      'Streams that wait for the indexer, or whose last attempt failed.',
    );
  }
}
