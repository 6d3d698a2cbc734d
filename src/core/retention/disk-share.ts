/** Decides which cutoff a node asks for, so that the records of all its replicas fit into their share of its disk. */
import { isLogboomError } from '../../lib/base/errors.js';
import { fifthFeatureLevel } from '../../lib/base/feature-level.js';
import { sleep, type Clock } from '../../lib/base/ports/clock.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Gauge } from '../../lib/base/ports/metrics.js';
import { topicOfStream } from '../../lib/base/shards.js';
import { findCutoff, type DeletableStream } from './cutoff.js';
import { deletionLimit, type Keeper } from './deletion-rule.js';
import { diskBytesOf } from './disk-usage.js';
import { streamsPerSlice, type RetentionTask } from './retention-task.js';

export interface DiskShareParts {
  readonly environment: Environment;
  readonly dataDirectory: string;
  readonly percent: number;
  readonly minAgeMs: () => number;
  readonly featureLevel: () => number;
  readonly tasks: () => readonly RetentionTask[];
}

/** MOSTLY_SPARED is a warning: the share still holds, but it leaves little to the topics that it may delete from. */
export type ShareObstacle = 'FEATURE_LEVEL' | 'CLOCK' | 'NOTHING_DELETABLE' | 'NOT_DELETED' | 'MOSTLY_SPARED';

export interface SparedTopic {
  readonly topic: string;
  readonly keptBy: Keeper;
  readonly bytes: number;
}

export interface ShareProblem {
  readonly obstacle: ShareObstacle;
  readonly recordBytes: number;
  readonly shareBytes: number;
  /** The topics that take space and are exempt, largest first. */
  readonly spared: readonly SparedTopic[];
}

/** A deletion goes down to this part of the share, so that not every round needs entries in the log and the audit. */
const targetFraction = 0.98;
/** For the same reason, records pass the minimum age in steps of this part of it. */
const ageStepFraction = 1 / 24;
/** The node warns when the spared topics take this part of the share. */
const sparedFractionMax = 0.75;
/** The leaders have this many rounds to carry out a cutoff, before the node reports that they do not. */
const patienceRounds = 6;
/** While they do not, each search covers the same records again. So a pause follows it, which grows with its duration. */
const searchPause = { factor: 20, msMax: 20_000 };

export class DiskShare {
  /** The node asks for the deletion of what was appended before this time. It is 0 while the node asks for nothing. */
  cutoffMs = 0;
  /** Why the records stay above the share, or soon will; undefined if they do not. */
  problem: ShareProblem | undefined;
  readonly #parts: DiskShareParts;
  readonly #usedRatio: Gauge;
  /** The last cutoffs since the share was exceeded, oldest first. */
  #askedMs: number[] = [];
  #obstacle: ShareObstacle | undefined;
  #searchAtMs = 0;

  constructor(parts: DiskShareParts) {
    this.#parts = parts;
    this.#usedRatio = parts.environment.metrics.gauge(
      'logboom_retention_disk_share_ratio',
      'Size of the records on this disk, divided by what retention.diskPercent allows.',
    );
  }

  /** @throws LogboomError if a replica cannot be read; DiskError */
  async review(): Promise<void> {
    const { environment, dataDirectory, percent } = this.#parts;
    const { disk, clock } = environment;
    const shareBytes = Math.floor(((await disk.totalBytes(dataDirectory)) * percent) / 100);
    // Some network file systems report no size.
    if (shareBytes === 0) return;
    const { tasks, recordBytes } = this.#measure();
    this.#usedRatio.set(recordBytes / shareBytes);
    const isAbove = recordBytes > shareBytes;
    const startedMs = clock.monotonicMs();
    if (!isAbove) this.#askedMs = [];
    const isStuck = this.#obstacle !== undefined && recordBytes >= (this.problem?.recordBytes ?? 0);
    // Below the share, a review that has nothing to withdraw only renews the warning.
    const isIdle = this.#obstacle === undefined && this.cutoffMs === 0;
    if (startedMs < this.#searchAtMs && (isAbove ? isStuck : isIdle)) return;
    this.cutoffMs = 0;
    const sparedBytesMax = shareBytes * sparedFractionMax;
    const { deletable, spared } = await sortStreams(recordBytes > sparedBytesMax ? tasks : [], clock);
    this.#obstacle = isAbove ? await this.#chooseCutoff(tasks, deletable, recordBytes, shareBytes) : undefined;
    const isAtRisk = deletable.some(({ stream }) => stream.storedBytes > 0);
    const isMostlySpared = isAtRisk && spared.reduce((sum, { bytes }) => sum + bytes, 0) > sparedBytesMax;
    const obstacle = this.#obstacle ?? (isMostlySpared ? 'MOSTLY_SPARED' : undefined);
    this.problem = obstacle && { obstacle, recordBytes, shareBytes, spared };
    this.#searchAtMs = startedMs + Math.min(searchPause.factor * (clock.monotonicMs() - startedMs), searchPause.msMax);
  }

  /** A replica that cannot be read is left out, which can only make the node ask for less. */
  #measure(): { readonly tasks: readonly RetentionTask[]; readonly recordBytes: number } {
    const nowMs = this.#parts.environment.clock.wallMs();
    const tasks: RetentionTask[] = [];
    let recordBytes = 0;
    for (const task of this.#parts.tasks()) {
      try {
        const { replica } = task;
        recordBytes += [...replica.machine.streams()].reduce(
          (sum, stream) => sum + diskBytesOf(replica, stream, nowMs),
          0,
        );
        tasks.push(task);
      } catch (error) {
        if (!isLogboomError(error)) throw error;
      }
    }
    return { tasks, recordBytes };
  }

  async #chooseCutoff(
    tasks: readonly RetentionTask[],
    streams: readonly DeletableStream[],
    recordBytes: number,
    shareBytes: number,
  ): Promise<ShareObstacle | undefined> {
    const { environment, featureLevel } = this.#parts;
    const minAgeMs = this.#parts.minAgeMs();
    if (featureLevel() < fifthFeatureLevel) return 'FEATURE_LEVEL';
    // A pause of one partition stops only its leader. Its records still count, so no newer ones go in their place.
    const nowMs = tasks.map((task) => task.trustedTime()).find((timeMs) => timeMs !== undefined);
    if (nowMs === undefined) return 'CLOCK';
    const stepMs = Math.ceil(minAgeMs * ageStepFraction);
    const cutoffMsMax = Math.floor((nowMs - minAgeMs) / stepMs) * stepMs;
    const bytes = recordBytes - shareBytes * targetFraction;
    const { cutoffMs, freedBytes, oldestMs } = await findCutoff(streams, { bytes, cutoffMsMax }, environment.clock);
    // If a deletion has overtaken the search, that has counted newer records in place of the deleted ones.
    const isOvertaken = this.#measure().recordBytes < recordBytes - shareBytes * (1 - targetFraction);
    if (isOvertaken) return this.#obstacle;
    this.cutoffMs = cutoffMs;
    this.#askedMs.push(cutoffMs);
    const overdueMs = this.#askedMs.length > patienceRounds ? this.#askedMs.shift() : undefined;
    if (oldestMs < (overdueMs ?? 0)) return 'NOT_DELETED';
    return recordBytes - freedBytes > shareBytes ? 'NOTHING_DELETABLE' : undefined;
  }
}

async function sortStreams(
  tasks: readonly RetentionTask[],
  clock: Clock,
): Promise<{ readonly deletable: DeletableStream[]; readonly spared: SparedTopic[] }> {
  const deletable: DeletableStream[] = [];
  const spared = new Map<string, SparedTopic>();
  const nowMs = clock.wallMs();
  let count = 0;
  for (const task of tasks) {
    const { replica } = task;
    for (const stream of [...replica.machine.streams()]) {
      count += 1;
      if (count % streamsPerSlice === 0) await sleep(clock, 1);
      const { keptBy, isTemporary } = deletionLimit('disk-share', await task.shareFactsOf(stream));
      // A stream that is only kept for now counts too. Its leader decides, and no newer records go in its place.
      if (keptBy === undefined || isTemporary) {
        deletable.push({ replica, stream });
        continue;
      }
      const topic = topicOfStream(stream.name);
      const bytes = diskBytesOf(replica, stream, nowMs) + (spared.get(topic)?.bytes ?? 0);
      if (bytes > 0) spared.set(topic, { topic, keptBy, bytes });
    }
  }
  return { deletable, spared: [...spared.values()].toSorted((left, right) => right.bytes - left.bytes) };
}
