/** The replicas of this node as one stale call sees them. The view notes what the call has used, and what it has missed. */
import type { StreamView } from '../../../core/streams/index.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import { trustedWallMs, type Clock } from '../../../lib/base/ports/clock.js';
import type { Staleness } from '../../../lib/proto/generated/logboom/v1/streams.js';
import { clockToleranceMs } from '../../cluster/clocks/clock-vote.js';
import type { StreamsReplica } from '../../cluster/index.js';
import type { Router } from './routing.js';

export interface StaleViewParts {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly router: Router;
  /** The partitions of streams in the whole cluster. */
  readonly partitionIds: readonly PartitionId[];
}

/** The leader's clock and this node's may be off the majority's time in opposite directions. */
const skewMsMax = 2 * clockToleranceMs;

export class StaleView {
  readonly #parts: StaleViewParts;
  /** A partition is judged once, so that all of an answer agrees with its staleness. */
  readonly #replicas = new Map<PartitionId, StreamsReplica | undefined>();
  #completeAtMs: number;
  #unappliedEntries = 0;

  constructor(parts: StaleViewParts) {
    this.#parts = parts;
    this.#completeAtMs = parts.clock.monotonicMs();
  }

  /** Whether the call has needed any partition so far. */
  get isUsed(): boolean {
    return this.#replicas.size > 0;
  }

  get staleness(): Staleness {
    const { nodeId, clock } = this.#parts;
    const ageMs = Math.ceil(clock.monotonicMs() - this.#completeAtMs);
    const missing = [...this.#replicas].filter(([, replica]) => replica === undefined).map(([id]) => id);
    const hasNone = missing.length === this.#replicas.size;
    return {
      nodeId,
      maxAgeMs: Number.isFinite(ageMs) && !hasNone ? ageMs : undefined,
      missingPartitions: missing.sort((a, b) => a - b),
      unappliedEntries: this.#unappliedEntries,
    };
  }

  /** Returns undefined if this node has no usable replica of the partition. */
  replica(partition: PartitionId): StreamsReplica | undefined {
    if (!this.#replicas.has(partition)) this.#replicas.set(partition, this.#open(partition));
    return this.#replicas.get(partition);
  }

  /** @throws LogboomError PARTITION_NOT_FOUND if none is usable, because an empty answer would say nothing */
  replicas(isWanted: (partition: PartitionId) => boolean): StreamsReplica[] {
    const wanted = this.#parts.partitionIds.filter(isWanted);
    const usable = wanted.flatMap((partition) => this.replica(partition) ?? []);
    if (usable.length === 0 && wanted[0] !== undefined) throw this.replicaMissing(wanted[0]);
    return usable;
  }

  /** Returns undefined if the stream, or a usable replica of its partition, is not here. */
  stream(name: string): StreamView | undefined {
    return this.replica(this.#parts.router.partitionOf(name))?.machine.streamByName(name);
  }

  /** Unlike `stream`, this method counts a hidden stream too. */
  isTaken(name: string): boolean {
    return this.replica(this.#parts.router.partitionOf(name))?.machine.ownerOfName(name) !== undefined;
  }

  hasReplicaOf(stream: string): boolean {
    return this.replica(this.#parts.router.partitionOf(stream)) !== undefined;
  }

  /** Returns the error for a shard that is not here, or not as far as an earlier page saw it. */
  shardMissing(stream: string): LogboomError {
    const { nodeId, router } = this.#parts;
    const partition = router.partitionOf(stream);
    if (!this.hasReplicaOf(stream)) return this.replicaMissing(partition);
    const message = `node ${nodeId}'s replica of partition ${partition} is behind, or the shard was deleted`;
    return new LogboomError('REPLICA_LAGGING', message, { facts: { partition } });
  }

  replicaMissing(partition: PartitionId): LogboomError {
    const message = `node ${this.#parts.nodeId} has no usable replica of partition ${partition}`;
    return new LogboomError('PARTITION_NOT_FOUND', message, { facts: { partition } });
  }

  topicMissing(name: string): LogboomError {
    const message = `Node ${this.#parts.nodeId} knows no topic ${JSON.stringify(name)}, but its replica may be behind.`;
    return new LogboomError('STREAM_NOT_FOUND', message, { facts: { stream: name } });
  }

  #open(partition: PartitionId): StreamsReplica | undefined {
    try {
      const replica = this.#parts.router.replica(partition);
      const { bootstrap, appliedLsn, durableLsn } = replica.status;
      if (bootstrap !== undefined || appliedLsn === 0) return undefined;
      this.#completeAtMs = Math.min(this.#completeAtMs, completeAtMs(replica, this.#parts.clock));
      if (!replica.hearsLeader) this.#unappliedEntries += Math.max(0, durableLsn - appliedLsn);
      return replica;
    } catch (error) {
      // The replica is on other nodes, has stopped, or is reopening its store.
      if (isLogboomError(error)) return undefined;
      throw error;
    }
  }
}

/**
 * Returns a monotonic time such that the replica has applied all that was acknowledged before it, or -Infinity. That holds for
 * the start of a linearizable read. It also holds for the proposal of an applied command, which the log orders after everything
 * that was acknowledged by then. A heartbeat proves nothing: it may be late, or come from a deposed leader.
 */
function completeAtMs({ confirmedAtMs, machine }: StreamsReplica, clock: Clock): number {
  const nowMs = trustedWallMs(clock);
  if (nowMs === undefined) return confirmedAtMs;
  const ageMs = nowMs - machine.lastProposedMs + skewMsMax;
  // A negative age comes from a wrong clock.
  return ageMs < 0 ? confirmedAtMs : Math.max(confirmedAtMs, clock.monotonicMs() - ageMs);
}
