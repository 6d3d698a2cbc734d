/** Creates and removes this node's replicas to match the newest table, one table at a time. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { isDiskError } from '../../../lib/base/ports/disk.js';
import { metadataPartition, type NodeManager, type NodeReplica } from '../common/replicas.js';
import { seatIn } from '../common/formation-record.js';
import { isMetadata, replicaWork } from '../common/own-replicas.js';
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { ClusterState } from '../../../core/metadata/index.js';
import type { ReplicaPlacement } from '../../../core/partition/index.js';
import type { Enrollment } from '../membership/enrollment.js';

const tryAgainMs = 5000;
const compareAgainMs = 250;

export interface ReplicaReconcilerParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly nodeId: NodeId;
  readonly manager: NodeManager;
  readonly enrollment: Pick<Enrollment, 'record' | 'changeSeat'>;
  /** Returns the other node that leads a partition; undefined while none is known. */
  readonly leaderOf: (partitionId: PartitionId) => NodeId | undefined;
  readonly onAdded: (replica: NodeReplica) => void;
  /** This is called before a replica is removed. */
  readonly onRemoving: (partitionId: PartitionId) => Promise<void> | void;
  /** This is called if the node cannot host its assigned replicas. */
  readonly onFatal: (error: Error) => void;
}

export class ReplicaReconciler {
  readonly #parts: ReplicaReconcilerParts;
  readonly #stopping = new AbortController();
  /** The newest table that is waiting to be processed. Older waiting tables are skipped. */
  #next: ClusterState | undefined;
  #newest: ClusterState | undefined;
  /** The replicas that the table has dropped. Each is removed only when it was compared with its group's leader. */
  readonly #dropped = new WeakMap<NodeReplica, 'comparing' | 'compared'>();
  #working: Promise<void> = Promise.resolve();
  #settled: Promise<void> = Promise.resolve();
  #onSettled: () => void = () => {};
  #isWorking = false;

  constructor(parts: ReplicaReconcilerParts) {
    this.#parts = parts;
  }

  follow(state: ClusterState): void {
    this.#next = this.#newest = state;
    if (this.#isWorking) return;
    this.#isWorking = true;
    this.#settled = new Promise((resolve) => (this.#onSettled = resolve));
    this.#working = this.#work();
  }

  /** Resolves when this node's replicas match the tables so far, except for steps that must be retried or await a comparison. */
  get settled(): Promise<void> {
    return this.#settled;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#working;
  }

  async #work(): Promise<void> {
    const { signal } = this.#stopping;
    try {
      for (let state = this.#take(); state !== undefined && !signal.aborted; state = this.#take()) {
        await this.#carryOut(state).catch((error: unknown) => this.#failed(error, state));
      }
    } catch (error) {
      const isStopping = signal.aborted || isLogboomError(error, 'SHUTTING_DOWN');
      if (!isStopping) this.#parts.onFatal(error as Error);
    } finally {
      this.#isWorking = false;
      this.#onSettled();
    }
  }

  /** Retries transient errors such as a full disk. The node keeps serving its existing replicas meanwhile. */
  async #failed(error: unknown, state: ClusterState): Promise<void> {
    const { clock, logger } = this.#parts.environment;
    const { signal } = this.#stopping;
    const isTransient =
      isDiskError(error) || (isLogboomError(error) && error.retryable && error.reason !== 'SHUTTING_DOWN');
    if (signal.aborted || !isTransient) throw error;
    logger.error('an assigned replica cannot be created or removed yet', {
      error: String(error),
      retryInMs: tryAgainMs,
    });
    this.#next ??= state;
    this.#onSettled();
    await sleep(clock, tryAgainMs, signal);
  }

  #take(): ClusterState | undefined {
    const state = this.#next;
    this.#next = undefined;
    return state;
  }

  async #carryOut(state: ClusterState): Promise<void> {
    const { nodeId, manager } = this.#parts;
    const { remove, make } = replicaWork(state, nodeId, manager.replicas, (replica) => manager.wasRemoved(replica));
    const waiting = new Set<PartitionId>();
    for (const { partitionId, replicaId } of remove) {
      const replica = manager.replicaOf(partitionId);
      if (!this.#dropped.has(replica)) this.#compare(replica).catch(this.#parts.onFatal);
      if (this.#dropped.get(replica) === 'compared') await this.#remove(partitionId, replicaId, state);
      else waiting.add(partitionId);
    }
    for (const placement of make) if (!waiting.has(placement.partitionId)) await this.#make(placement, state);
  }

  /**
   * The group may have gone on without this replica's entries (safety rule "Committed entries are kept"). It may also have no
   * leader for long, so neither the node's start nor the other partitions wait for this.
   */
  async #compare(replica: NodeReplica): Promise<void> {
    const { environment, nodeId, leaderOf } = this.#parts;
    const { partitionId } = replica;
    const { signal } = this.#stopping;
    this.#dropped.set(replica, 'comparing');
    while (!signal.aborted) {
      const others =
        this.#newest?.partitions.get(partitionId)?.replicas.filter((other) => other.nodeId !== nodeId) ?? [];
      const leader = others.find((other) => other.nodeId === leaderOf(partitionId));
      if (others.length === 0 || (await replica.compareBeforeRemoval(leader?.replicaId))) break;
      await sleep(environment.clock, compareAgainMs, signal);
    }
    if (signal.aborted || this.#newest === undefined) return;
    this.#dropped.set(replica, 'compared');
    this.follow(this.#newest);
  }

  async #remove(partitionId: PartitionId, replicaId: ReplicaId, state: ClusterState): Promise<void> {
    if (this.#stopping.signal.aborted) return;
    // Store the new metadata replica assignment first. Otherwise a crash in between would make the node restart the old
    // replica with an empty log.
    if (partitionId === metadataPartition) await this.#takeSeat(state);
    await this.#parts.onRemoving(partitionId);
    await this.#parts.manager.removeReplica(partitionId, replicaId);
  }

  async #make(placement: ReplicaPlacement, state: ClusterState): Promise<void> {
    if (this.#stopping.signal.aborted) return;
    if (isMetadata(placement)) await this.#takeSeat(state);
    this.#parts.onAdded(await this.#parts.manager.addReplica(placement));
  }

  async #takeSeat(state: ClusterState): Promise<void> {
    const { nodeId, enrollment } = this.#parts;
    const seat = seatIn(state, nodeId);
    if (seat !== undefined && seat.replicaId !== enrollment.record?.seat?.replicaId) await enrollment.changeSeat(seat);
  }
}
