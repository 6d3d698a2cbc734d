/** Whether the node lives, whether it serves, and why not. */
import type { Lsn, NodeId, PartitionId } from '../lib/base/ids.js';
import type { Clock } from '../lib/base/ports/clock.js';
import { Rounds } from '../lib/async/rounds.js';

export interface HealthReport {
  readonly healthy: boolean;
  /** Empty when healthy; otherwise constant beginnings, details behind a colon. */
  readonly reasons: readonly string[];
}

/** Longer than any apply, flush or compaction keeps a healthy partition from moving. */
const stalledAfterMs = 30_000;
const checkIntervalMs = 1000;

/** What is looked at of a replica. */
export interface ObservedReplica {
  readonly partitionId: PartitionId;
  readonly commitLsn: Lsn;
  readonly appliedLsn: Lsn;
  readonly hasLeader: boolean;
  /** Since its start it has not yet shown what was acknowledged before. */
  readonly catchesUp: boolean;
  readonly fault: string | undefined;
  /** Its disk is full: it serves reads, and goes on by itself. A restart would need space too, and end them. */
  readonly waitsForSpace: boolean;
}

/** Partitions that have committed entries and apply none of them. Pure: time comes with the observations. */
export class ApplyProgress {
  readonly #stalledAfterMs: number;
  readonly #lastProgress = new Map<PartitionId, { appliedLsn: Lsn; atMs: number }>();

  constructor(stalledMs = stalledAfterMs) {
    this.#stalledAfterMs = stalledMs;
  }

  observe(nowMs: number, replicas: Iterable<ObservedReplica>): string[] {
    const stalled: string[] = [];
    for (const { partitionId, appliedLsn, commitLsn, fault, waitsForSpace } of replicas) {
      const last = this.#lastProgress.get(partitionId);
      const isExcused = fault !== undefined || waitsForSpace;
      if (!last || last.appliedLsn !== appliedLsn || appliedLsn >= commitLsn || isExcused) {
        this.#lastProgress.set(partitionId, { appliedLsn, atMs: nowMs });
      } else if (nowMs - last.atMs >= this.#stalledAfterMs) {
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
  /** Other nodes of the cluster that do not answer this one. */
  readonly silentNodes: () => readonly NodeId[];
  /** Whether the node was removed from the cluster: it ends in a moment, and is nobody's to ask. */
  readonly isRemoved?: () => boolean;
  /** Whether no other node has confirmed since the start that this one is still a member. */
  readonly isUnconfirmed?: () => boolean;
  /** Why appends are refused although the node serves; undefined when they are not. */
  readonly degraded: () => string | undefined;
  /** Called with every change of readiness. */
  readonly onChange: (ready: boolean) => void;
}

export type NodePhase = 'starting' | 'serving' | 'draining';

export class Health {
  readonly #parts: HealthParts;
  readonly #progress = new ApplyProgress();
  readonly #rounds: Rounds;
  #phase: NodePhase = 'starting';
  #stalled: readonly string[] = [];
  #ready = false;

  constructor(parts: HealthParts) {
    this.#parts = parts;
    this.#rounds = new Rounds(parts.clock, checkIntervalMs, () => this.check());
  }

  run(): void {
    this.#rounds.run('later');
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  setPhase(phase: NodePhase): void {
    this.#phase = phase;
    this.check();
  }

  /** Answering at all proves that the event loop turns; what else must move is apply. A restart helps where this fails. */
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
    // A replica that has a leader shows that the cluster is there. A node without one, such as a drained node, has to ask.
    if (this.#phase === 'serving' && !hasReplica && this.#parts.isUnconfirmed?.() === true) {
      reasons.push('no other node has answered yet');
    }
    // Why there is none, most of the time: without them there is no majority.
    const silent = isLeaderless ? this.#parts.silentNodes() : [];
    if (silent.length > 0) reasons.push(`nodes that do not answer this one: ${silent.join(', ')}`);
    reasons.push(...this.#stalled);
    return { healthy: reasons.length === 0, reasons };
  }

  /** What does not go on while the node is ready: appends may be refused, reads are served. */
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
    if (ready === this.#ready) return;
    this.#ready = ready;
    this.#parts.onChange(ready);
  }
}
