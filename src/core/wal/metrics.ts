/** Every metric of the write-ahead log; docs/reference/metrics.md is made from the names and help texts. */
import { latencyBoundsSeconds, type Metrics } from '../../lib/base/ports/metrics.js';

export type WalMetrics = Readonly<ReturnType<typeof walMetrics>>;

const groupBoundsBytes = [256, 1024, 4096, 16_384, 65_536, 262_144, 1_048_576, 4_194_304, 16_777_216];

export function walMetrics(metrics: Metrics) {
  return {
    fsyncSeconds: metrics.histogram(
      'logboom_wal_fsync_seconds',
      'Time to make a commit group durable: the synchronous write of a small group, or the fdatasync of a large one.',
      latencyBoundsSeconds,
    ),
    writeSeconds: metrics.histogram(
      'logboom_wal_write_seconds',
      'Time to write a large commit group, bypassing the page cache. Excludes its fdatasync.',
      latencyBoundsSeconds,
    ),
    groupBytes: metrics.histogram('logboom_wal_group_bytes', 'Size of a commit group.', groupBoundsBytes),
    groups: metrics.counter('logboom_wal_groups_total', 'Commit groups written and synced.'),
    writtenBytes: metrics.counter('logboom_wal_written_bytes_total', 'Bytes of commit groups written and synced.'),
    entries: metrics.counter('logboom_wal_entries_total', 'Log entries written and synced.'),
    readBytes: metrics.counter('logboom_wal_read_bytes_total', 'Bytes read from segments for entries not in memory.'),
    segments: metrics.gauge('logboom_wal_segments', 'WAL segments in use, excluding spare segments.'),
    bytes: metrics.gauge('logboom_wal_bytes', 'Bytes of the WAL segments in use, excluding spare segments.'),
    pendingBytes: metrics.gauge('logboom_wal_pending_bytes', 'Bytes submitted to the WAL and not yet durable.'),
    spaceLow: metrics.gauge('logboom_wal_space_low', '1 while there is no disk space for another segment.'),
    segmentsMade: metrics.counter(
      'logboom_wal_segments_made_total',
      'Segments prepared for writing, by origin: new or recycled.',
    ),
    stalls: metrics.counter('logboom_wal_stalls_total', 'Times a commit group had to wait for the next segment.'),
    stallSeconds: metrics.histogram(
      'logboom_wal_stall_seconds',
      'How long commit groups waited for the next segment.',
      latencyBoundsSeconds,
    ),
  };
}
