/** The set of replicas that a node runs: opens, adds, finds, removes and stops them, on one write-ahead log. */
import { assert } from '../../../lib/base/assert.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { Lsn, NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { PurgeProgress } from '../../../lib/base/ports/purge.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { WireMessage } from '../../raft/types.js';
import { FlushScheduler } from '../../state-store/index.js';
import { Wal, type PartitionLog, type WalStats } from '../../wal/index.js';
import { shuttingDown } from '../common/errors.js';
import type { ReplicaHost } from '../common/replica-host.js';
import { isFencing } from '../common/state-errors.js';
import type { Replica } from '../replica/replica.js';
import { partitionOfState, type DivergedStates } from './diverged-states.js';
import { LogPurge } from './log-purge.js';
import {
  defaultWalTargetBytes,
  type PartitionManagerOptions,
  type ReplicaPlacement,
} from './partition-manager-options.js';
import { awaitReplay } from './replay.js';
import { ReplicaFactory } from './replica-factory.js';
import { ReplicaScheduler } from './replica-scheduler.js';
import { ReplicaStorage } from './replica-storage.js';
import { TrimWarnings } from './trim-warnings.js';
import { TurnQueue } from './turn-queue.js';
import { WalHealth } from './wal-health.js';
import { reclaimWal } from './wal-reclaimer.js';

export class PartitionManager<Result, Machine extends StateMachine<Result>> {
  readonly walHealth: WalHealth;
  readonly #environment: Environment;
  readonly #options: PartitionManagerOptions<Result, Machine>;
  readonly #wal: Wal;
  readonly #flushScheduler: FlushScheduler;
  readonly #storage: ReplicaStorage;
  readonly #factory: ReplicaFactory<Result, Machine>;
  readonly #scheduler: ReplicaScheduler<Result, Machine>;
  readonly #trimWarnings: TrimWarnings;
  readonly #logPurge: LogPurge<Result, Machine>;
  readonly #turnQueue = new TurnQueue();
  readonly #replicas = new Map<PartitionId, Replica<Result, Machine>>();
  /** Serializes additions and removals of replicas. */
  readonly #changes = new Semaphore(1);
  #logFailure: Error | undefined;
  #stopping: Promise<void> | undefined;

  private constructor(
    environment: Environment,
    options: PartitionManagerOptions<Result, Machine>,
    wal: Wal,
    flushScheduler: FlushScheduler,
    storage: ReplicaStorage,
  ) {
    const { tickMs = 100 } = options;
    this.#environment = environment;
    this.#options = options;
    this.#wal = wal;
    this.#flushScheduler = flushScheduler;
    this.#storage = storage;
    // Pending writes can never become durable, so fail them now instead of at exit (safety rule "A failed write is not
    // retried in place").
    void wal.failed.then((error) => {
      this.#logFailure = error;
      for (const replica of this.#replicas.values()) replica.fail(error);
    });
    this.#factory = new ReplicaFactory(environment, options, storage, tickMs);
    const { replicaOptions } = this.#factory;
    // A write counts as hung after one election timeout.
    this.walHealth = new WalHealth(wal, options.space, replicaOptions.electionTicks * tickMs, environment.logger);
    this.#trimWarnings = new TrimWarnings(environment.clock, environment.logger);
    const place = { disk: environment.disk, directory: storage.directory };
    this.#logPurge = new LogPurge({ ...place, wal, replicas: this.#replicas, flushScheduler });
    this.#scheduler = new ReplicaScheduler({
      environment,
      tickMs,
      options: replicaOptions,
      replicas: this.#replicas,
      walHealth: this.walHealth,
      transport: options.nodeHeartbeats,
      timingsAgree: options.timingsAgree ?? (() => true),
      onSample: () => this.#maintain(),
    });
  }

  /**
   * Resolves when every replica that is its group's sole voter has replayed its log and leads.
   *
   * @param directory absolute; holds `wal/` and `partitions/<id>/`
   * @throws LogboomError WAL_CORRUPT, STATE_STORE_CORRUPT, DISK_FULL
   */
  static async open<Result, Machine extends StateMachine<Result>>(
    environment: Environment,
    options: PartitionManagerOptions<Result, Machine>,
    directory: string,
  ): Promise<PartitionManager<Result, Machine>> {
    const wal = await Wal.open(environment, options.wal ?? {}, `${directory}/wal`, options.space);
    const flushScheduler = new FlushScheduler(environment, options.flush ?? {});
    const storage = await ReplicaStorage.load(environment, options, wal, directory);
    const manager = new PartitionManager(environment, options, wal, flushScheduler, storage);
    try {
      await storage.finishRemovals(options.replicas, { isStarting: true });
      for (const placement of storage.toOpen(options.replicas)) await manager.#openReplica(placement);
      flushScheduler.run();
      manager.#scheduler.run();
      await awaitReplay(manager.replicas, environment.clock, options.onReplay);
      for (const { partitionId, replicaId, stopped } of manager.replicas) {
        // A fenced replica does not fail the start, because rebuilding it requires a running node.
        if (stopped !== undefined && storage.fenced.of(partitionId, replicaId) === undefined) throw stopped;
      }
      return manager;
    } catch (error) {
      // Errors from stopping were logged. The caller needs the error that failed the start.
      await manager.stop().catch(() => {});
      throw error;
    }
  }

  get partitionIds(): readonly PartitionId[] {
    return [...this.#replicas.keys()];
  }

  get replicas(): readonly Replica<Result, Machine>[] {
    return [...this.#replicas.values()];
  }

  /** Replicas that have stopped because their state differs from the majority's. */
  get divergedReplicas(): readonly Replica<Result, Machine>[] {
    return this.replicas.filter((replica) => this.#storage.hasDiverged(replica));
  }

  get divergedStates(): Pick<DivergedStates, 'names' | 'read' | 'delete'> {
    return this.#storage.diverged;
  }

  /** Lists the diverged states. One has no name while its replica waits to be rebuilt. */
  listDivergedStates(): { readonly partition: PartitionId; readonly name: string }[] {
    const { diverged, fenced } = this.#storage;
    return [
      ...diverged.names.map((name) => ({ partition: partitionOfState(name), name })),
      ...fenced.divergedPartitions.map((partition) => ({ partition, name: '' })),
    ];
  }

  /** Returns undefined when this node has no replica of the partition. */
  findReplica(id: PartitionId): Replica<Result, Machine> | undefined {
    return this.#replicas.get(id);
  }

  /** @throws LogboomError PARTITION_NOT_FOUND */
  replicaOf(id: PartitionId): Replica<Result, Machine> {
    const replica = this.#replicas.get(id);
    if (replica === undefined) {
      const known = this.partitionIds.join(', ');
      throw new LogboomError('PARTITION_NOT_FOUND', `this node has no partition ${id}; it has ${known}`, {
        facts: { partition: id },
      });
    }
    return replica;
  }

  /** See {@link ReplicaStorage.findLeftovers}. */
  findLeftovers(id: PartitionId): Promise<string | undefined> {
    return this.#storage.findLeftovers(id, this.#replicas.has(id));
  }

  /** Drops the cached data of the segments that `isKept` rejects, and returns whether their cache files are gone. */
  purgeColdCache(isKept: (partitionId: number, segmentId: number) => boolean): boolean {
    return this.#factory.coldCache.purge(isKept);
  }

  get walStats(): WalStats {
    return this.#wal.stats;
  }

  /** The bytes that the WAL holds in memory. The simulator checks them against their limits. */
  get walMemory(): Pick<Wal, 'pendingBytes' | 'cacheBytes'> {
    return this.#wal;
  }

  /**
   * Resolves when the WAL has failed permanently. The process must then exit
   * (safety rule "A failed write is not retried in place").
   */
  get failed(): Promise<Error> {
    return this.#wal.failed;
  }

  /**
   * The purge is done when no file of the write-ahead log holds an entry that was written before this node's replicas
   * had applied these LSNs, and none of them has left an older state in the repository. Poll until then, after the
   * leaders' `purgeArchive`.
   */
  purgeLog(lsns: ReadonlyMap<PartitionId, Lsn>): PurgeProgress {
    if (this.#stopping !== undefined) return { isDone: false, waitsFor: 'the node is stopping' };
    return this.#logPurge.progress(lsns);
  }

  /** Rejects new proposals, and waits up to `timeoutMs` for those in flight. */
  async drain(timeoutMs: number): Promise<void> {
    await Promise.all(this.replicas.map((replica) => replica.drain(timeoutMs)));
  }

  /** Flushes and closes everything, so that the next start replays nothing. If one part fails, the rest still stops. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    this.#scheduler.stop();
    const failures: unknown[] = [];
    const attempt = (work: () => Promise<void>): Promise<void> => work().catch((error) => void failures.push(error));
    await this.#changes.drained();
    // Start this now, but await it only after the replicas have stopped: their applies may be waiting for its flushes.
    const flushed = attempt(() => this.#flushScheduler.stop());
    for (const replica of this.replicas) await attempt(() => replica.stop());
    await flushed;
    await attempt(() => this.#factory.coldCache.stop());
    await this.#storage.fenced.settled();
    await this.#storage.diverged.settled();
    await this.#storage.trimmedTerms.stop();
    await attempt(() => this.#wal.stop());
    if (failures.length > 0) throw failures[0];
  }

  /** Delivers a message from another replica. Drops it if this node has no replica of the partition. */
  deliver(partitionId: PartitionId, message: WireMessage): void {
    this.#replicas.get(partitionId)?.deliver(message);
  }

  /**
   * Responds to a snapshot or segment request from the partition's replica on node `from`.
   *
   * @throws LogboomError PARTITION_NOT_FOUND, PARTITION_STOPPED, NOT_LEADER, SNAPSHOT_NOT_FOUND, DATA_CORRUPT, ...
   */
  async answer(partitionId: PartitionId, from: NodeId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    return this.replicaOf(partitionId).answerPeer(from, request, signal);
  }

  /** Records a heartbeat from another node. */
  hear(nodeId: NodeId, epoch: number): void {
    this.#scheduler.heartbeats.hear(nodeId, epoch);
  }

  /** Another replica of a group is unreachable, so messages sent to it may be lost. */
  peerUnreachable(partitionId: PartitionId, replicaId: ReplicaId): void {
    this.#replicas.get(partitionId)?.group.peerUnreachable(replicaId);
  }

  /**
   * Adds a replica to this node, or returns the partition's existing one. Calls run one at a time, in order.
   *
   * @throws LogboomError WAL_CORRUPT, STATE_STORE_CORRUPT, DISK_FULL, SHUTTING_DOWN
   */
  addReplica(placement: ReplicaPlacement): Promise<Replica<Result, Machine>> {
    return this.#changes.run(async () => {
      if (this.#stopping !== undefined) throw shuttingDown();
      assert(
        !this.wasRemoved(placement),
        () => `replica ${placement.replicaId} was removed and cannot be started again`,
      );
      if (!this.#replicas.has(placement.partitionId)) {
        // An earlier addition or removal may have failed halfway in this process.
        await this.#storage.finishRemovals([placement]);
        await this.#openReplica(placement);
      }
      return this.replicaOf(placement.partitionId);
    });
  }

  /** Whether this replica, or a later one of the partition, was removed from this node. If so, it cannot be added. */
  wasRemoved(replica: Pick<ReplicaPlacement, 'partitionId' | 'replicaId'>): boolean {
    return this.#storage.wasRemoved(replica);
  }

  /**
   * Permanently deletes a replica that its group no longer needs, and its log. Calls are serialized with `addReplica`.
   * After a crash, the next start finishes the deletion.
   *
   * @throws LogboomError SHUTTING_DOWN, WAL_FAILED; DiskError
   */
  removeReplica(partitionId: PartitionId, replicaId: ReplicaId): Promise<void> {
    return this.#changes.run(async () => {
      if (this.#stopping !== undefined) throw shuttingDown();
      await this.#storage.beginRemoval(partitionId, replicaId);
      const replica = this.#replicas.get(partitionId);
      if (replica !== undefined && replica.replicaId > replicaId) return;
      this.#flushScheduler.remove(partitionId);
      this.#scheduler.heartbeats.withdraw();
      await replica?.stop({ flush: false });
      this.#replicas.delete(partitionId);
      this.#scheduler.removed(partitionId);
      await this.#storage.delete(partitionId, replicaId);
      // Otherwise the removed replica's last values would be exported, and raise alerts, until the process exits.
      this.#environment.metrics.forget({ partition: String(partitionId) });
      this.#environment.logger.info('the replica was removed', { partition: partitionId, replica: replicaId });
    });
  }

  async #openReplica(placement: ReplicaPlacement): Promise<void> {
    const id = placement.partitionId;
    const log = await this.#storage.openLog(placement);
    const replica = await this.#factory.open(log, this.#hostOf(log));
    this.#replicas.set(id, replica);
    this.#logPurge.onReplicaAdded();
    this.#scheduler.added(replica);
    if (this.#logFailure !== undefined) replica.fail(this.#logFailure);
    const fence = this.#storage.fenced.of(id, replica.replicaId);
    if (fence !== undefined) replica.fail(fence);
    if (replica.stopped !== undefined) return;
    this.#flushScheduler.add(id, {
      stats: () => replica.processor.storeStats,
      flush: () => replica.flush(),
    });
  }

  #hostOf(log: PartitionLog): ReplicaHost {
    const { transport, nodesKnown } = this.#options;
    const { walHealth } = this;
    const id = log.partitionId;
    return {
      send: (partitionId, messages) => transport.send(partitionId, messages),
      ask: (partitionId, to, request, askOptions) => transport.ask(partitionId, to, request, askOptions),
      backlogTo: (replicaId) => transport.backlog?.(id, replicaId),
      awaitCapacity: () => this.#flushScheduler.awaitCapacity(id),
      atEndOfTurn: (work) => this.#turnQueue.add(work),
      nodesKnown,
      hasSeenFork: () => this.#options.hasSeenFork?.() ?? false,
      trimmedTerms: this.#storage.trimmedTerms,
      appendsRefused: () => walHealth.appendsRefused(),
      storageFault: () => walHealth.fault,
      takeSpaceFor: (entries) => walHealth.takeSpaceFor(entries),
      isShortOfSpace: () => walHealth.isOutOfSpace,
      isSound: () => walHealth.isSound,
      nodeHeartbeats: this.#scheduler.heartbeatsFor(id),
      onQuiet: (partitionId, isQuiet) => this.#scheduler.onQuiet(partitionId, isQuiet),
      onFault: (partitionId, error) => {
        this.#scheduler.heartbeats.withdraw();
        // This replica will not flush again, so its unflushed bytes must not count against the node's budget.
        this.#flushScheduler.remove(partitionId);
        if (isFencing(error)) this.#storage.fence(partitionId, log.recovered.replicaId, error);
      },
    };
  }

  /** Call about once a second. */
  #maintain(): void {
    this.#trimWarnings.check(this.#replicas.values());
    reclaimWal({
      wal: this.#wal,
      walHealth: this.walHealth,
      targetBytes: this.#options.walTargetBytes ?? defaultWalTargetBytes,
      replicas: this.#replicas,
      flushScheduler: this.#flushScheduler,
      scheduler: this.#scheduler,
    });
    this.#logPurge.tick();
    this.#storage.diverged.tick();
    void this.#storage.trimmedTerms.save();
    // The first failure of this write was already logged.
    this.#storage.fenced.catchUp().catch(() => {});
  }
}
