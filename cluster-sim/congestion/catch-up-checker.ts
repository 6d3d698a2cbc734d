/**
 * Checks that a node which lacks committed entries keeps receiving some, or parts of a snapshot, however full its links are. Its
 * replicas take turns, so a step of one that is behind counts for all.
 */
import { membersOf } from '../checkers/quorums.js';
import type { ReplicaRecord } from '../checkers/replica-record.js';
import type { Cluster } from '../nodes/cluster.js';

const everyMs = 1000;
/** A replica that lags for less is only receiving the newest appends. */
const behindAfterMs = 3000;
const standstillMsMax = 25_000;

interface Lag {
  readonly sinceMs: number;
  progress: string;
}

export class CatchUpChecker {
  readonly #cluster: Cluster;
  readonly #lags = new Map<ReplicaRecord, Lag>();
  /** By node: the last step of a replica that was behind. */
  readonly #steppedMs = new Map<number, number>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  run(): void {
    const { world, plan, checker, failovers } = this.#cluster;
    if (!failovers.isCalm) this.#lags.clear();
    for (const record of checker.records) this.#watch(record);
    for (const [record, lag] of this.#lags) this.#check(record, lag);
    if (world.nowMs + everyMs < plan.durationMs) world.after(everyMs, () => this.run());
  }

  #watch(record: ReplicaRecord): void {
    const { nowMs } = this.#cluster.world;
    const progress = this.#progressOf(record);
    const lag = this.#lags.get(record) ?? { sinceMs: nowMs, progress };
    if (lag.progress !== progress && nowMs - lag.sinceMs >= behindAfterMs) {
      this.#cluster.count('steps of replicas that caught up over slow links');
      this.#steppedMs.set(record.nodeId, nowMs);
    }
    lag.progress = progress;
    if (this.#lacksEntries(record)) this.#lags.set(record, lag);
    else this.#lags.delete(record);
  }

  #check({ nodeId, name }: ReplicaRecord, { sinceMs, progress }: Lag): void {
    const { world, verdict } = this.#cluster;
    const stillSinceMs = Math.max(sinceMs + behindAfterMs, this.#steppedMs.get(nodeId) ?? 0);
    verdict.require(
      world.nowMs - stillSinceMs < standstillMsMax,
      'catching-up-advances',
      () =>
        `${name}: lacks committed entries at ${progress}, and its node has caught up on nothing since ${stillSinceMs} ms`,
    );
  }

  #lacksEntries({ partitionId, replicaId, running, durableLsn }: ReplicaRecord): boolean {
    const truth = this.#cluster.checker.truth(partitionId);
    if (!running || truth === undefined) return false;
    return durableLsn < truth.committedLsn && membersOf(truth.newestConfiguration).includes(replicaId);
  }

  #progressOf({ nodeId, partitionId, durableLsn }: ReplicaRecord): string {
    const replica = this.#cluster.node(nodeId)?.manager?.replicas.find((each) => each.partitionId === partitionId);
    return `LSN ${durableLsn} and ${replica?.status.bootstrap?.progress?.bytesDone ?? 0} bytes of a snapshot`;
  }
}
