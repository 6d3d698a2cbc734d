/** State store metrics: defined once per node, labelled by partition. */
import { latencyBoundsSeconds, type Metrics } from '../../../lib/base/ports/metrics.js';

export type StateStoreMetrics = Readonly<ReturnType<typeof stateStoreMetrics>>;

export function stateStoreMetrics(metrics: Metrics) {
  return {
    writeSeconds: metrics.histogram(
      'logboom_state_store_write_seconds',
      'Time to write buffered applied entries to both databases in the background.',
      latencyBoundsSeconds,
    ),
    writtenBytes: metrics.counter(
      'logboom_state_store_written_bytes_total',
      'Bytes written to the records and index databases, by database.',
    ),
    flushSeconds: metrics.histogram(
      'logboom_state_store_flush_seconds',
      'Time from the start of a flush to a new persisted LSN.',
      latencyBoundsSeconds,
    ),
    flushes: metrics.counter('logboom_state_store_flushes_total', 'Completed flushes.'),
    flushedBytes: metrics.counter(
      'logboom_state_store_flushed_bytes_total',
      'Bytes that completed flushes made durable.',
    ),
    heldBytes: metrics.gauge(
      'logboom_state_store_held_bytes',
      'Bytes of applied entries that were buffered in memory when the latest write to the databases began.',
    ),
    persistedLsn: metrics.gauge(
      'logboom_state_store_persisted_lsn',
      'Highest LSN whose effects survive power loss of this replica.',
    ),
    corruptValues: metrics.counter(
      'logboom_state_store_corrupt_values_total',
      'Values that failed their checksum when they were read, by database.',
    ),
    physicalDeletions: metrics.counter(
      'logboom_state_store_physical_deletions_total',
      'Values deleted from the records database because they are no longer referenced.',
    ),
    failures: metrics.counter(
      'logboom_state_store_failures_total',
      'Times a state store was closed after a failed write or flush.',
    ),
  };
}

export type FlushSchedulerMetrics = Readonly<ReturnType<typeof flushSchedulerMetrics>>;

export function flushSchedulerMetrics(metrics: Metrics) {
  return {
    dirtyBytes: metrics.gauge('logboom_state_store_dirty_bytes', 'Unflushed bytes of all state stores of the node.'),
    started: metrics.counter(
      'logboom_state_store_flushes_started_total',
      'Flushes that the scheduler started, by reason.',
    ),
    writeStallSeconds: metrics.histogram(
      'logboom_state_store_room_wait_seconds',
      'Duration of write stalls, in which applies wait because the node has too many unflushed bytes.',
      latencyBoundsSeconds,
    ),
  };
}
