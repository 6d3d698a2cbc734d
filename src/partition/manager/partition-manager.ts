/** All replicas of a node, on its write-ahead log and its budget of unflushed state. */
import { assert } from '../../base/assert.js';
import { isLogboomError, LogboomError } from '../../base/errors.js';
import { isDiskError } from '../../base/ports/disk.js';
import { type NodeId, type PartitionId, type ReplicaId } from '../../base/ids.js';
import type { Timer } from '../../base/ports/clock.js';
import type { Environment } from '../../base/ports/environment.js';
import type { StateMachine } from '../../base/state-machine.js';
import { Slots } from '../../base/slots.js';
import type { WireMessage } from '../../raft/types.js';
import { FlushScheduler, openStateStore } from '../../state-store/index.js';
import { Wal } from '../../wal/index.js';
import type { PartitionLog, WalStats, WriteAheadLog } from '../../wal/types.js';
import { defaultSnapshotSizes, restoreSnapshot } from '../../snapshot/index.js';
import { WalStallDetector } from '../consensus/wal-stall-detector.js';
import { managerMetrics, type ManagerMetrics } from '../common/metrics.js';
import { NodeHeartbeats } from './node-heartbeats.js';
import type { PartitionManagerOptions, ReplicaPlacement } from './partition-manager-options.js';
import { ImportPermits } from '../install/import-permits.js';
import { finishInstallation, holdsState, removeState } from '../install/installation.js';
import { FencedReplicas } from './fenced-replicas.js';
import { RemovedReplicas } from './removed-replicas.js';
import { Replica } from '../replica/replica.js';
import { ActiveReplicas } from './active-replicas.js';
import { shuttingDown } from '../common/errors.js';
import { isFencing } from '../common/state-errors.js';
import { defaultReplicaOptions, type ReplicaOptions } from '../replica/replica-options.js';
import { SnapshotThrottle } from '../archive/snapshot-throttle.js';
import { Ticker } from './ticker.js';
import { isHeldByPersistence } from '../archive/trim.js';
import { TrimWarnings } from './trim-warnings.js';
import { TurnQueue } from './turn-queue.js';
import type { ReplicaHost, ReplicaPresence } from '../common/replica-host.js';

/** A replica whose log was found, and which the options do not name, was added while the node ran. */
function withRecovered(replicas: readonly ReplicaPlacement[], wal: WriteAheadLog): readonly ReplicaPlacement[] {
  const named = new Set(replicas.map(({ partitionId }) => partitionId));
  const recovered = wal.partitionIds.flatMap((partitionId) => {
    const log = named.has(partitionId) ? undefined : wal.partition(partitionId);
    if (log === undefined) return [];
    const { replicaId, confState } = log.recovered;
    return [{ partitionId, replicaId, confState }];
  });
  return [...replicas, ...recovered];
}

const replayReportMs = 1000;
/** A partition is quiet when its part of the log is less than the average by this factor. */
const quietShare = 4;
/** What dashboards show, and what decides about snapshots and trimming, is no older than this where something happens. */
const sampleEveryMs = 1000;

/**
 * Opens WAL, stores and replicas, drives the cores' clocks, and sees to it that the log's disk space comes back: every
 * flush lets the log go up to the persisted LSN, and when the log outgrows its target, whoever holds the oldest segment
 * flushes, or is snapshotted, first.
 */
export class PartitionManager<Result, Machine extends StateMachine<Result>> {
  readonly #environment: Environment;
  readonly #options: PartitionManagerOptions<Result, Machine>;
  readonly #replicaOptions: ReplicaOptions;
  readonly #wal: WriteAheadLog;
  readonly #flushScheduler: FlushScheduler;
  readonly #diskWatch: WalStallDetector;
  readonly #presence: NodeHeartbeats;
  readonly #metrics: ManagerMetrics;
  /** Set by the node while it refuses appends for lack of space: leaders hand over to nodes that may have some. */
  isShortOfSpace = false;
  readonly #directory: string;
  readonly #turnQueue = new TurnQueue();
  readonly #offerSlots: Slots;
  readonly #importPlaces: ImportPermits;
  readonly #pace: SnapshotThrottle;
  readonly #trimWarnings: TrimWarnings;
  readonly #replicas = new Map<PartitionId, Replica<Result, Machine>>();
  readonly #looks = new ActiveReplicas(this.#replicas);
  readonly #removed: RemovedReplicas;
  readonly #fenced: FencedReplicas;
  /** Settles when the replica that is being added or removed, if any, is there or gone. */
  #adding: Promise<unknown> = Promise.resolve();
  readonly #ticker: Ticker;
  readonly #signTicksAtRest: number;
  #refusal: LogboomError | undefined;
  #logFailure: Error | undefined;
  #ticks = 0;
  #stopping: Promise<void> | undefined;

  private constructor(
    environment: Environment,
    options: PartitionManagerOptions<Result, Machine>,
    wal: WriteAheadLog,
    flushScheduler: FlushScheduler,
    directory: string,
    known: { readonly removed: RemovedReplicas; readonly fenced: FencedReplicas },
  ) {
    this.#removed = known.removed;
    this.#fenced = known.fenced;
    this.#directory = directory;
    this.#environment = environment;
    this.#options = options;
    // Ticks come late or not at all while the process stands still; leases end all the same.
    const leaseClock = (): number => environment.clock.monotonicMs() / this.#tickMs;
    this.#replicaOptions = {
      ...defaultReplicaOptions,
      ...options.replica,
      reads: { leaseClock, ...options.replica?.reads },
    };
    this.#wal = wal;
    // Nothing that waits would ever be durable: it is told at once, and not only when the process ends (rule 7).
    void wal.failed.then((error) => {
      this.#logFailure = error;
      for (const replica of this.#replicas.values()) replica.fail(error);
    });
    this.#flushScheduler = flushScheduler;
    this.#offerSlots = new Slots(options.offersMax ?? 1);
    this.#importPlaces = new ImportPermits(options.importsMax ?? 1);
    this.#pace = new SnapshotThrottle(environment.clock, this.#replicaOptions.archiving);
    this.#trimWarnings = new TrimWarnings(environment.clock, environment.logger);
    const { electionTicks, heartbeatTicks } = this.#replicaOptions;
    // Just before an election can be due; the timer goes on from the last sign of life.
    const silentAfterTicks = Math.max(1, electionTicks - 2);
    this.#metrics = managerMetrics(environment.metrics);
    this.#signTicksAtRest = signTicksAtRest(heartbeatTicks, silentAfterTicks);
    this.#ticker = new Ticker({
      clock: environment.clock,
      tickMs: this.#tickMs,
      // The node goes on giving signs of life, and misses those of others no later than that.
      ticksAtRest: this.#signTicksAtRest,
      isAtRest: () => this.#isAtRest,
      onTicks: (count) => this.#onTicks(count),
    });
    this.#presence = new NodeHeartbeats({
      random: environment.random,
      silentAfterTicks,
      onSilence: (nodeId, ticks) => this.#onSilence(nodeId, ticks),
      ...(options.mutant === undefined ? {} : { mutant: options.mutant }),
    });
    this.#diskWatch = new WalStallDetector({
      wal,
      // As patient as followers are with a leader.
      hangMs: electionTicks * this.#tickMs,
      refusal: () => this.#refusal,
      logger: environment.logger,
    });
  }

  /**
   * Resolves when every partition has replayed its log and has a leader.
   *
   * @param directory absolute; holds `wal/` and `partitions/<id>/`
   * @throws LogboomError WAL_CORRUPT, STATE_STORE_CORRUPT, DISK_FULL
   */
  static async open<Result, Machine extends StateMachine<Result>>(
    environment: Environment,
    options: PartitionManagerOptions<Result, Machine>,
    directory: string,
  ): Promise<PartitionManager<Result, Machine>> {
    const wal = await Wal.open(environment, options.wal ?? {}, `${directory}/wal`);
    const flushScheduler = new FlushScheduler(environment, options.flush ?? {});
    const replicas = `${directory}/partitions`;
    const known = {
      removed: await RemovedReplicas.load(environment, replicas),
      fenced: await FencedReplicas.load(environment, replicas),
    };
    const manager = new PartitionManager(environment, options, wal, flushScheduler, directory, known);
    try {
      await manager.#finishRemovals(options.replicas);
      const placements = options.replicas.filter((placement) => !manager.wasRemoved(placement));
      for (const placement of withRecovered(placements, wal)) await manager.#openReplica(placement);
      flushScheduler.run();
      manager.#ticker.run();
      await manager.#replay();
      return manager;
    } catch (error) {
      // What fails here was logged; the caller is to hear why the start failed.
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

  /** Those that have stopped because the majority of their group has another state. */
  get divergedReplicas(): readonly Replica<Result, Machine>[] {
    return this.replicas.filter(({ partitionId, replicaId }) =>
      isLogboomError(this.#fenced.of(partitionId, replicaId), 'STATE_DIVERGED'),
    );
  }

  /** Undefined when this node has no replica of the partition. */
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

  get walStats(): WalStats {
    return this.#wal.stats;
  }

  /** Bytes that the log holds in memory. */
  get walMemory(): Pick<WriteAheadLog, 'pendingBytes' | 'cacheBytes'> {
    return this.#wal;
  }

  /** Resolves when the WAL has failed for good: the process must end (rule 7). */
  get failed(): Promise<Error> {
    return this.#wal.failed;
  }

  /**
   * Refuses appends, and every other command, with this error until it is called with undefined; DISK_FULL, as if the
   * log had no room. Reads go on.
   */
  refuseAppends(error: LogboomError | undefined): void {
    this.#refusal = error;
  }

  /** Why appends are refused now; undefined when they are not. */
  appendsRefused(): LogboomError | undefined {
    if (this.#refusal !== undefined) return this.#refusal;
    if (this.#wal.canAccept) return undefined;
    if (this.#wal.space === 'low') {
      return new LogboomError(
        'DISK_FULL',
        'the disk has no room for another log segment; appends are refused until there is space again, reads go on',
        { retryAfterMs: 1000 },
      );
    }
    const { pendingBytes } = this.#wal;
    return new LogboomError(
      'QUEUE_FULL',
      `${pendingBytes} bytes wait for the write-ahead log, as many as may; send again later`,
      { facts: { pendingBytes }, retryAfterMs: 50 },
    );
  }

  /** Refuses new proposals and waits for those under way, at most `timeoutMs`. */
  async drain(timeoutMs: number): Promise<void> {
    await Promise.all(this.replicas.map((replica) => replica.drain(timeoutMs)));
  }

  /** Flushes and closes everything, also what is left when a part fails: the next start replays nothing. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    this.#ticker.stop();
    const failures: unknown[] = [];
    const attempt = (work: () => Promise<void>): Promise<void> => work().catch((error) => void failures.push(error));
    await this.#adding;
    // At once, but not waited for before the replicas, whose applies may wait for what it flushes.
    const flushed = attempt(() => this.#flushScheduler.stop());
    for (const replica of this.replicas) await attempt(() => replica.stop());
    await flushed;
    await this.#fenced.settled();
    await attempt(() => this.#wal.stop());
    if (failures.length > 0) throw failures[0];
  }

  /** A message of another replica of a group; dropped when this node has no replica of it. */
  deliver(partitionId: PartitionId, message: WireMessage): void {
    this.#replicas.get(partitionId)?.deliver(message);
  }

  /**
   * What another replica of a group, on the node `from`, asks the one here for, of a snapshot of its state.
   *
   * @throws LogboomError PARTITION_NOT_FOUND, PARTITION_STOPPED, NOT_LEADER, SNAPSHOT_NOT_FOUND, DATA_CORRUPT, ...
   */
  async answer(partitionId: PartitionId, from: NodeId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    return this.replicaOf(partitionId).answerPeer(from, request, signal);
  }

  /** A sign of life of another node. */
  hear(nodeId: NodeId, epoch: number): void {
    this.#presence.hear(nodeId, epoch);
  }

  /** Another replica of a group cannot be reached: what was sent to it may be lost. */
  peerUnreachable(partitionId: PartitionId, replicaId: ReplicaId): void {
    this.#replicas.get(partitionId)?.peerUnreachable(replicaId);
  }

  /**
   * A replica that this node is to hold from now on; the one that is there already when there is one. One at a time, in
   * the order of the calls.
   *
   * @throws LogboomError WAL_CORRUPT, STATE_STORE_CORRUPT, DISK_FULL, SHUTTING_DOWN
   */
  addReplica(placement: ReplicaPlacement): Promise<Replica<Result, Machine>> {
    const added = this.#adding.then(async () => {
      if (this.#stopping !== undefined) throw shuttingDown();
      assert(
        !this.wasRemoved(placement),
        () => `replica ${placement.replicaId} was removed and cannot be started again`,
      );
      if (!this.#replicas.has(placement.partitionId)) {
        // An earlier replica may have been added, or removed, half-way while the process lived on.
        await this.#finishRemovals([placement]);
        await this.#openReplica(placement);
      }
      return this.replicaOf(placement.partitionId);
    });
    this.#adding = added.catch(() => {});
    return added;
  }

  /** Whether this replica, or a later one of the partition, was held here and given up: it cannot be added any more. */
  wasRemoved({ partitionId, replicaId }: Pick<ReplicaPlacement, 'partitionId' | 'replicaId'>): boolean {
    return this.#removed.has(partitionId, replicaId);
  }

  /**
   * Deletes a replica that its group does not need any more, with its log; it never comes back under its id. In order with
   * `addReplica`. Killed on the way, the next start does the rest.
   *
   * @throws LogboomError SHUTTING_DOWN, WAL_FAILED; DiskError
   */
  removeReplica(partitionId: PartitionId, replicaId: ReplicaId): Promise<void> {
    const gone = this.#adding.then(async () => {
      if (this.#stopping !== undefined) throw shuttingDown();
      // Only the fence tells a start that goes on with the removal that the state is to be kept.
      await this.#fenced.settled();
      await this.#fenced.catchUp();
      await this.#removed.begin(partitionId, replicaId);
      const replica = this.#replicas.get(partitionId);
      if (replica !== undefined && replica.replicaId > replicaId) return;
      this.#flushScheduler.remove(partitionId);
      this.#presence.withdraw();
      await replica?.stop({ flush: false });
      this.#replicas.delete(partitionId);
      this.#looks.removed(partitionId);
      await this.#deleteReplica(partitionId, replicaId);
      // What was true of it last would be reported, and alerted on, until the process ends.
      this.#environment.metrics.forget({ partition: String(partitionId) });
      this.#environment.logger.info('the replica was removed', { partition: partitionId, replica: replicaId });
    });
    this.#adding = gone.catch(() => {});
    return gone;
  }

  /** What a removal had decided when the process ended; and replicas whose places are taken by others now. */
  async #finishRemovals(placements: readonly ReplicaPlacement[]): Promise<void> {
    for (const { partitionId, replicaId } of placements) {
      const found = this.#wal.partition(partitionId)?.recovered.replicaId;
      if (found !== undefined && found < replicaId) await this.#removed.begin(partitionId, found);
    }
    for (const { partitionId, replicaId } of this.#removed.unfinished) {
      const log = this.#wal.partition(partitionId);
      if (log === undefined || this.#removed.has(partitionId, log.recovered.replicaId)) {
        await this.#deleteReplica(partitionId, replicaId);
      } else {
        await this.#fenced.lift(partitionId, replicaId);
        await this.#removed.finish(partitionId);
      }
    }
  }

  /** The log first: a store without a log is what is left of a removal, or damage, and only the list of removals tells. */
  async #deleteReplica(partitionId: PartitionId, replicaId: ReplicaId): Promise<void> {
    await this.#wal.removePartition(partitionId);
    if (this.#fenced.hasDiverged(partitionId, replicaId)) await this.#setAside(partitionId);
    await removeState(this.#environment.disk, `${this.#directory}/partitions/${partitionId}`);
    // Before the removal is over: until then the fence says that the state is to be kept, also to a start that goes on with it.
    await this.#fenced.lift(partitionId, replicaId);
    await this.#removed.finish(partitionId);
  }

  /** What has diverged may be looked at, and may be what was right after all: the last of a partition is kept for its operator. */
  async #setAside(partitionId: PartitionId): Promise<void> {
    const { disk, logger } = this.#environment;
    const folder = `${this.#directory}/diverged`;
    const [state, place] = [`${this.#directory}/partitions/${partitionId}`, `${folder}/${partitionId}`];
    try {
      // Killed behind the rename, all that is left is to make it durable.
      const isThere = await disk.exists(state);
      if (!(await disk.exists(folder))) {
        if (!isThere) return;
        await disk.makeDirectory(folder);
      }
      // The folder itself may be new, by this attempt or by one that was interrupted.
      await disk.syncDirectory(this.#directory);
      if (isThere) {
        await disk.removeTree(place);
        await disk.rename(state, place);
      }
      await disk.syncDirectory(folder);
      if (!isThere) return;
      logger.warn('the state that has diverged is kept', { partition: partitionId, directory: place });
    } catch (error) {
      if (!isDiskError(error)) throw error;
      logger.error('the state that has diverged cannot be kept', { partition: partitionId, error: error.message });
    }
  }

  async #openReplica(placement: ReplicaPlacement): Promise<void> {
    const environment = this.#environment;
    const options = this.#options;
    const id = placement.partitionId;
    const directory = `${this.#directory}/partitions/${id}`;
    const log = this.#wal.partition(id) ?? (await this.#createLog(placement, directory));
    const isInstalled = await finishInstallation(environment.disk, directory, log, log.recovered.hardState);
    if (isInstalled) environment.logger.info('an interrupted bootstrap was completed', { partition: id });
    const host: ReplicaHost = {
      send: (partitionId, messages) => options.transport.send(partitionId, messages),
      ask: (partitionId, to, request, askOptions) => options.transport.ask(partitionId, to, request, askOptions),
      awaitRoom: () => this.#flushScheduler.awaitRoom(id),
      atEndOfTurn: (work) => this.#turnQueue.add(work),
      nodesKnown: options.nodesKnown,
      appendsRefused: () => this.appendsRefused(),
      storageFault: () => this.#diskWatch.fault,
      isShortOfSpace: () => this.isShortOfSpace,
      isSound: () => this.#isSound,
      presence: this.#presenceFor(id),
      onQuiet: (partitionId, isQuiet) => {
        if (isQuiet) return this.#looks.fellQuiet(partitionId);
        this.#looks.woke(partitionId);
        this.#ticker.wake();
      },
      onFault: (partitionId, error) => {
        this.#presence.withdraw();
        // What it had not flushed stays so: it must not count for the others.
        this.#flushScheduler.remove(partitionId);
        if (isFencing(error)) this.#fence(partitionId, log.recovered.replicaId, error);
      },
    };
    const logger = environment.logger.child({ partition: id });
    const replica = await Replica.open<Result, Machine>({
      environment: { ...environment, logger },
      nodeId: options.nodeId,
      options: this.#replicaOptions,
      host,
      log,
      machine: options.createMachine(id),
      directory,
      repository: options.repository,
      recordedRepository: (replicaId) => options.recordedRepository?.(id, replicaId) ?? '',
      softwareVersion: options.softwareVersion ?? 'unknown',
      clusterId: options.clusterId,
      snapshotSizes: { ...defaultSnapshotSizes, ...options.snapshotSizes },
      offerSlots: this.#offerSlots,
      importPlaces: options.importsAtOnce?.(id) === true ? new ImportPermits(1) : this.#importPlaces,
      pace: this.#pace,
      restoreSnapshot: (source, manifest, restoreOptions) =>
        restoreSnapshot({
          ...restoreOptions,
          keepsProgress: true,
          // One that was away keeps log files that others share until its import is done: to wait would use up the disk for good.
          reserveBytes: log.lastLsn === 0 ? (options.importReserveBytes?.(id) ?? 0) : 0,
          source,
          manifest,
          disk: environment.disk,
          storeProvider: options.storeProvider,
          crc32: environment.crc32,
          ...(options.storeSizes === undefined ? {} : { sizes: options.storeSizes }),
        }),
      // The store's own directory is not there before the first open.
      freeBytes: () => environment.disk.freeBytes(this.#directory),
      openStore: (events) =>
        openStateStore({
          directory,
          provider: options.storeProvider,
          clock: environment.clock,
          crc32: environment.crc32,
          logger,
          metrics: environment.metrics,
          labels: { partition: String(id) },
          ...events,
          ...(options.storeSizes === undefined ? {} : { sizes: options.storeSizes }),
        }),
      ...(options.mutant === undefined ? {} : { mutant: options.mutant }),
      ...(options.observe === undefined ? {} : { observe: options.observe }),
    });
    this.#replicas.set(id, replica);
    this.#looks.added(id, replica);
    this.#ticker.wake();
    if (this.#logFailure !== undefined) replica.fail(this.#logFailure);
    const fence = this.#fenced.of(id, replica.replicaId);
    if (fence !== undefined) replica.fail(fence);
    if (replica.stopped !== undefined) return;
    this.#flushScheduler.add(id, {
      stats: () => replica.lastStats,
      flush: () => replica.flush(),
    });
  }

  /** It has stopped already; that this holds after a restart too takes a moment. */
  #fence(partitionId: PartitionId, replicaId: ReplicaId, reason: LogboomError): void {
    this.#fenced.add(partitionId, replicaId, reason).catch((error: unknown) => {
      const facts = { partition: partitionId, replica: replicaId, error: String(error) };
      this.#environment.logger.error('a replica that must not serve would do so after a restart of the node', facts);
    });
  }

  #presenceFor(partitionId: PartitionId): ReplicaPresence | undefined {
    const transport = this.#options.presence;
    const presence = this.#presence;
    if (transport === undefined) return undefined;
    return {
      get epoch() {
        return presence.epoch;
      },
      withdraw: () => presence.withdraw(),
      nodeOf: (replicaId) => transport.nodeOf(partitionId, replicaId),
      epochOf: (nodeId) => presence.epochOf(nodeId),
    };
  }

  /** A partition whose log is gone but whose store is there has lost its votes and its newest entries: not a new one. */
  async #createLog(placement: ReplicaPlacement, directory: string): Promise<PartitionLog> {
    const { partitionId: id, replicaId, confState } = placement;
    if (await holdsState(this.#environment.disk, directory)) {
      throw new LogboomError(
        'WAL_CORRUPT',
        `partition ${id} has a state store in ${directory}, but the write-ahead log does not know it: the log was deleted ` +
          'or replaced. Put back the whole data directory from one copy, or start this node with an empty data directory.',
        { facts: { partition: id, directory } },
      );
    }
    return this.#wal.createPartition(id, replicaId, confState);
  }

  async #replay(): Promise<void> {
    const { clock } = this.#environment;
    // A group of several voters needs other nodes to go on; whether it can serve is for its status to say.
    const goals = this.replicas
      .filter((replica) => replica.isAlone)
      .map((replica) => ({ replica, ...replica.replayed }));
    const entriesTotal = goals.reduce((sum, { from, to }) => sum + to - from, 0);
    const report = (): void => {
      const entriesDone = goals.reduce(
        (sum, { replica, from, to }) => sum + Math.min(to, replica.status.appliedLsn) - from,
        0,
      );
      this.#options.onReplay?.({ entriesDone, entriesTotal });
    };
    let reporting: Timer | undefined;
    const reportLater = (): void => {
      reporting = clock.setTimer(replayReportMs, () => {
        report();
        reportLater();
      });
    };
    reportLater();
    try {
      await Promise.all(goals.map(({ replica }) => replica.caughtUp()));
    } finally {
      reporting?.cancel();
    }
    // Most replays are over before the first report.
    report();
    for (const { partitionId, replicaId, stopped } of this.replicas) {
      // One that was fenced is to be made anew, which takes a node that runs.
      if (stopped !== undefined && this.#fenced.of(partitionId, replicaId) === undefined) throw stopped;
    }
  }

  get #tickMs(): number {
    return this.#options.tickMs ?? 100;
  }

  #onTicks(count: number): void {
    this.#diskWatch.tick();
    const ticksPerSample = Math.max(1, Math.round(sampleEveryMs / this.#tickMs));
    let isSampleDue = false;
    for (let tick = 0; tick < count; tick++) {
      this.#tickPresence();
      this.#ticks += 1;
      isSampleDue ||= this.#ticks % ticksPerSample === 0;
    }
    // Of several ticks no replica was awake for more than the last; whoever is woken by silence has its next one the later.
    // What is wrong with the disk, each has to tell its core.
    for (const replica of this.#isSound ? this.#looks.awake : this.#replicas.values()) replica.tick();
    if (isSampleDue) this.#sample();
  }

  /** No replica waits for a tick. */
  get #isAtRest(): boolean {
    return this.#isSound && this.#looks.quietCount === this.#replicas.size;
  }

  get #isSound(): boolean {
    return this.#diskWatch.fault === undefined && !this.isShortOfSpace;
  }

  /** Before the replicas' own ticks: what they withdraw counts from the next one on. */
  #tickPresence(): void {
    this.#presence.tick();
    const signTicks = this.#isAtRest ? this.#signTicksAtRest : this.#replicaOptions.heartbeatTicks;
    const isDue = this.#ticks % signTicks === 0;
    if (isDue) this.#options.presence?.send(this.#presence.epoch);
  }

  #onSilence(nodeId: NodeId, ticks: number): void {
    const quiet = this.replicas.filter(({ isQuiet }) => isQuiet);
    for (const replica of quiet) replica.nodeSilent(nodeId, ticks);
    this.#metrics.wokenBySilence(quiet.filter(({ isQuiet }) => !isQuiet).length);
  }

  #sample(): void {
    this.#metrics.quietReplicas(this.#looks.quietCount);
    for (const { replica, isQuiet } of this.#looks.next()) {
      replica.sampleMetrics({ all: isQuiet });
      replica.sampleSnapshots();
    }
    this.#trimWarnings.look(this.#replicas.values());
    this.#keepLogSmall();
    // Its first failure was logged.
    this.#fenced.catchUp().catch(() => {});
  }

  #keepLogSmall(): void {
    const { bytes, oldestSegmentHeldBy } = this.#wal.stats;
    const isLong = bytes > (this.#options.walTargetBytes ?? 1 << 30);
    this.#flushScheduler.rationsSmallFlushes = !isLong && !this.isShortOfSpace && this.#wal.space !== 'low';
    if (!isLong || oldestSegmentHeldBy === undefined) return;
    const replica = this.#replicas.get(oldestSegmentHeldBy);
    if (replica === undefined) return;
    const { status } = replica;
    // A flush lets a segment go where trimming goes by what is persisted, or has gone further than that already.
    if (isHeldByPersistence(status)) this.#flushScheduler.flushSoon(oldestSegmentHeldBy);
    // Elsewhere a snapshot does. One that is due for its bytes comes by itself; but a few entries of a quiet partition would
    // hold all that came after them for as long as snapshots.maxAgeMs.
    else if (status.trimMode === 'archived' && replica.unarchivedBytes * quietShare < bytes / this.#replicas.size) {
      replica.snapshotSoon();
      this.#looks.lookSoon(oldestSegmentHeldBy);
    }
  }
}

/** At rest half as many signs of life will do, where two of them still come before the others take the node for silent. */
const signTicksAtRest = (heartbeatTicks: number, silentAfterTicks: number): number =>
  4 * heartbeatTicks <= silentAfterTicks ? 2 * heartbeatTicks : heartbeatTicks;
