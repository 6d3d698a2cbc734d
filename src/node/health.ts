/** Tracks the node's liveness and readiness, with the reasons for a failure of either. */
import type { Lsn, NodeId, PartitionId } from '../lib/base/ids.js';
import type { Clock } from '../lib/base/ports/clock.js';
import { PeriodicTask } from '../lib/async/periodic-task.js';

export interface HealthReport {
  readonly healthy: boolean;
  /** The list is empty when healthy. Each reason has a constant beginning, and details after a colon. */
  readonly reasons: readonly string[];
}

/** This is longer than any apply, flush or compaction keeps a healthy partition from moving. */
const stalledAfterMs = 30_000;
const checkIntervalMs = 1000;
/** This outlasts the DNS caches in which the other nodes may still find a replaced node's former address. */
const firstContactMs = 60_000;

/** The state of a replica that the health check uses. */
export interface ObservedReplica {
  readonly partitionId: PartitionId;
  readonly commitLsn: Lsn;
  readonly appliedLsn: Lsn;
  readonly hasLeader: boolean;
  /** Whether the replica has yet to apply entries that were acknowledged before it started. */
  readonly catchesUp: boolean;
  readonly fault: string | undefined;
  /**
   * Whether the replica's disk is full. It then serves reads, and resumes by itself. A restart would need space too,
   * and would end the reads.
   */
  readonly waitsForSpace: boolean;
}

/**
 * Detects partitions that have committed entries and apply none of them. The class is pure: the caller supplies the
 * time.
 */
export class ApplyProgress {
  readonly #lastProgress = new Map<PartitionId, { appliedLsn: Lsn; atMs: number }>();

  observe(nowMs: number, replicas: Iterable<ObservedReplica>): string[] {
    const stalled: string[] = [];
    for (const { partitionId, appliedLsn, commitLsn, fault, waitsForSpace } of replicas) {
      const last = this.#lastProgress.get(partitionId);
      const isExcused = fault !== undefined || waitsForSpace;
      if (!last || last.appliedLsn !== appliedLsn || appliedLsn >= commitLsn || isExcused) {
        this.#lastProgress.set(partitionId, { appliedLsn, atMs: nowMs });
      } else if (nowMs - last.atMs >= stalledAfterMs) {
        const seconds = Math.floor((nowMs - last.atMs) / 1000);
        stalled.push(`partition ${partitionId} is stalled: applied LSN ${appliedLsn} of ${commitLsn} for ${seconds} s`);
      }
    }
    return stalled;
  }
}

export interface HealthParts {
  readonly clock: Clock;
  readonly replicas: () => Iterable<ObservedReplica>;
  /** Returns the partitions whose replicas here are joining, and know no leader. */
  readonly unreachedPartitions?: () => readonly PartitionId[];
  /** Returns the other nodes of the cluster that do not respond to this one. */
  readonly silentNodes: () => readonly NodeId[];
  /** Whether the node was removed from the cluster. It is then about to exit, and should get no requests. */
  readonly isRemoved?: () => boolean;
  /** Whether no other node has confirmed since the start that this one is still a member. */
  readonly isUnconfirmed?: () => boolean;
  /** Returns why a serving node refuses appends, or undefined if it accepts them. */
  readonly degraded: () => string | undefined;
  /** The callback runs on every change of readiness. */
  readonly onChange: (ready: boolean) => void;
}

export type NodePhase = 'starting' | 'serving' | 'draining';

export class Health {
  readonly #parts: HealthParts;
  readonly #progress = new ApplyProgress();
  readonly #rounds: PeriodicTask;
  #phase: NodePhase = 'starting';
  #stalled: readonly string[] = [];
  #ready = false;
  /** Joining replicas count until this deadline. It is cleared when the node is first ready. */
  #awaitsContactUntilMs = 0;

  constructor(parts: HealthParts) {
    this.#parts = parts;
    this.#rounds = new PeriodicTask(parts.clock, checkIntervalMs, () => this.check());
  }

  run(): void {
    this.#rounds.run('later');
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  setPhase(phase: NodePhase): void {
    this.#phase = phase;
    if (phase === 'serving') this.#awaitsContactUntilMs = this.#parts.clock.monotonicMs() + firstContactMs;
    this.check();
  }

  /**
   * Any response proves that the event loop runs, so liveness checks only that entries are applied. A restart helps
   * where this fails.
   */
  get liveness(): HealthReport {
    return { healthy: this.#stalled.length === 0, reasons: this.#stalled };
  }

  get readiness(): HealthReport {
    return this.#readinessOf(this.#parts.replicas());
  }

  #readinessOf(replicas: Iterable<ObservedReplica>): HealthReport {
    const reasons: string[] = this.#phase === 'serving' ? [] : [`the node is ${this.#phase}`];
    if (this.#parts.isRemoved?.() === true) reasons.push('the node was removed from the cluster');
    let isLeaderless = false;
    let hasReplica = false;
    for (const { partitionId, hasLeader, catchesUp, fault } of replicas) {
      hasReplica = true;
      if (fault !== undefined) reasons.push(`partition ${partitionId} has stopped: ${fault}`);
      else if (!hasLeader) {
        reasons.push(`partition ${partitionId} has no leader`);
        isLeaderless = true;
      } else if (catchesUp) reasons.push(`partition ${partitionId} is catching up`);
    }
    // A new node cannot forward requests to a leader that has not reached it yet.
    if (this.#parts.clock.monotonicMs() < this.#awaitsContactUntilMs) {
      for (const partitionId of this.#parts.unreachedPartitions?.() ?? [])
        reasons.push(`partition ${partitionId} has no leader that has reached this new node yet`);
    }
    // A replica that has a leader shows that the cluster is there. A node without one, such as a drained node, has to ask.
    if (this.#phase === 'serving' && !hasReplica && this.#parts.isUnconfirmed?.() === true) {
      reasons.push('no other node has answered yet');
    }
    // Unreachable nodes are the usual reason for a missing leader, because without them there is no majority.
    const silent = isLeaderless ? this.#parts.silentNodes() : [];
    if (silent.length > 0) reasons.push(`nodes that do not answer this one: ${silent.join(', ')}`);
    reasons.push(...this.#stalled);
    return { healthy: reasons.length === 0, reasons };
  }

  /** The problems that leave the node ready: it serves reads, but may refuse appends. */
  get degraded(): readonly string[] {
    const reason = this.#parts.degraded();
    const reasons = reason === undefined ? [] : [reason];
    const waiting = [...this.#parts.replicas()].filter((replica) => replica.waitsForSpace);
    if (waiting.length === 0) return reasons;
    const partitions = waiting.map(({ partitionId }) => partitionId).join(', ');
    return [...reasons, `partitions waiting for disk space: ${partitions}`];
  }

  check(): void {
    const replicas = [...this.#parts.replicas()];
    this.#stalled = this.#progress.observe(this.#parts.clock.monotonicMs(), replicas);
    const ready = this.#readinessOf(replicas).healthy;
    if (ready) this.#awaitsContactUntilMs = 0;
    if (ready === this.#ready) return;
    this.#ready = ready;
    this.#parts.onChange(ready);
  }
}
