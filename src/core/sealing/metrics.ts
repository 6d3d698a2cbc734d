/** The sealing metrics of one replica. */
import type { Metrics } from '../../lib/base/ports/metrics.js';

const counters = (metrics: Metrics) => ({
  segments: metrics.counter('logboom_sealing_segments_total', 'Segments that this node has sealed as a leader.'),
  bytes: metrics.counter('logboom_sealing_bytes_total', 'Stored bytes of the batches in those segments.'),
  failures: metrics.counter('logboom_sealing_failures_total', 'Attempts to seal a segment that failed.'),
  rewrites: metrics.counter('logboom_sealing_rewrites_total', 'Segments that this node has written anew for erasures.'),
  reindexed: metrics.counter('logboom_sealing_reindexed_total', 'Segments that this node has given the newest index.'),
  merges: metrics.counter('logboom_sealing_merges_total', 'Segments that this node has merged from smaller ones.'),
  mergedBytes: metrics.counter('logboom_sealing_merged_bytes_total', 'Stored bytes of the batches in those segments.'),
  mergeFetches: metrics.counter(
    'logboom_sealing_merge_fetches_total',
    'Requests counted against sealing.mergeFetchesPerHour.',
  ),
  mergeFailures: metrics.counter('logboom_sealing_merge_failures_total', 'Merges that failed again after a failure.'),
  copies: metrics.counter('logboom_sealing_copies_total', 'Segment files that this node has fetched or built again.'),
  repairs: metrics.counter('logboom_sealing_repairs_total', 'Those of them that replaced a damaged or lost file.'),
  evicted: metrics.counter(
    'logboom_sealing_given_up_total',
    'Files that this node has evicted, which the repository keeps.',
  ),
  scrubbedBytes: metrics.counter('logboom_sealing_scrubbed_bytes_total', 'Bytes of files checked by the scrub.'),
});

const gauges = (metrics: Metrics) => ({
  segments: metrics.gauge('logboom_sealing_files', "The partition's sealed segments."),
  fileBytes: metrics.gauge('logboom_sealing_file_bytes', 'Size of their files.'),
  localBytes: metrics.gauge('logboom_sealing_local_bytes', "Size of the files that are on this node's disk."),
  remoteBytes: metrics.gauge('logboom_sealing_remote_bytes', 'Size of those that it reads from the repository.'),
  returningBytes: metrics.gauge('logboom_sealing_returning_bytes', 'Size of those of them that it has yet to fetch.'),
  lostFiles: metrics.gauge('logboom_sealing_lost_files', 'Segments that neither the repository nor a replica has.'),
  outdatedLocalBytes: metrics.gauge(
    'logboom_sealing_outdated_local_bytes',
    'Size of the files on the disk that have an outdated index; 0 on a follower.',
  ),
  outdatedRemoteBytes: metrics.gauge(
    'logboom_sealing_outdated_remote_bytes',
    'Size of such files that only the repository has; 0 on a follower.',
  ),
  backlogBytes: metrics.gauge(
    'logboom_sealing_backlog_bytes',
    'Stored bytes that are due to be sealed; 0 on a follower.',
  ),
  growthBytes: metrics.gauge(
    'logboom_sealing_backlog_growth_bytes',
    'Bytes by which appends have outrun sealing since the backlog was at its lowest.',
  ),
  slowsAppends: metrics.gauge('logboom_sealing_slows_appends', '1 while appends wait for sealing.'),
  isFailing: metrics.gauge('logboom_sealing_failing', '1 while the leader cannot seal some stream.'),
  missingFiles: metrics.gauge(
    'logboom_sealing_missing_files',
    'Sealed segments of which this node has no sound file: damaged, lost or not fetched yet.',
  ),
});

type Gauges = ReturnType<typeof gauges>;

export class SealingMetrics {
  readonly #labels: { readonly partition: string };
  readonly #counters: ReturnType<typeof counters>;
  readonly #gauges: { readonly name: keyof Gauges; readonly gauge: Gauges[keyof Gauges]; value: number }[];

  constructor(metrics: Metrics, partitionId: number) {
    this.#labels = { partition: String(partitionId) };
    this.#counters = counters(metrics);
    this.#gauges = Object.entries(gauges(metrics)).map(([name, gauge]) => ({
      name: name as keyof Gauges,
      gauge,
      value: 0,
    }));
    // Counters start at 0, because a series whose first sample is 1 shows no increase.
    for (const counter of Object.values(this.#counters)) counter.add(0, this.#labels);
    for (const { gauge } of this.#gauges) gauge.set(0, this.#labels);
  }

  count(name: keyof ReturnType<typeof counters>, value = 1): void {
    this.#counters[name].add(value, this.#labels);
  }

  /** Sets only the gauges that have changed, because finding a series among those of many partitions is slow. */
  report(values: Readonly<Record<keyof Gauges, number | boolean>>): void {
    for (const shown of this.#gauges) {
      const value = Number(values[shown.name]);
      if (value !== shown.value) shown.gauge.set(value, this.#labels);
      shown.value = value;
    }
  }
}
