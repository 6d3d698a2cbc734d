/** Opens the replicas of a node with its options, and with the limits on snapshots that all of them share. */
import { toSystemMs, type Clock } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import { defaultSnapshotSizes, restoreSnapshot } from '../../snapshot/index.js';
import { openStateStore } from '../../state-store/index.js';
import type { PartitionLog } from '../../wal/index.js';
import { SnapshotThrottle } from '../archive/snapshot-throttle.js';
import type { ReplicaHost } from '../common/replica-host.js';
import { ImportPermits } from '../install/import-permits.js';
import { Replica } from '../replica/replica.js';
import { defaultReplicaOptions, type ReplicaOptions } from '../replica/replica-options.js';
import { ColdCache, uncachedOptions } from '../segments/cold/cold-cache.js';
import { SegmentCache } from '../segments/segment-reads.js';
import type { PartitionManagerOptions } from './partition-manager-options.js';
import type { ReplicaStorage } from './replica-storage.js';

export class ReplicaFactory<Result, Machine extends StateMachine<Result>> {
  /** The options with defaults applied. */
  readonly replicaOptions: ReplicaOptions;
  readonly coldCache: ColdCache;
  readonly #environment: Environment;
  readonly #options: PartitionManagerOptions<Result, Machine>;
  readonly #storage: ReplicaStorage;
  readonly #offerSlots: Semaphore;
  readonly #importPermits: ImportPermits;
  readonly #throttle: SnapshotThrottle;
  readonly #segmentCache: SegmentCache | undefined;

  constructor(
    environment: Environment,
    options: PartitionManagerOptions<Result, Machine>,
    storage: ReplicaStorage,
    tickMs: number,
  ) {
    this.#environment = environment;
    this.#options = options;
    this.#storage = storage;
    const leaseClock = makeLeaseClock(environment.clock, tickMs);
    const { timingsAgree: mayUseLeases = (): boolean => true } = options;
    this.replicaOptions = {
      ...defaultReplicaOptions,
      ...options.replica,
      reads: { leaseClock, mayUseLeases, ...options.replica?.reads },
    };
    this.#offerSlots = new Semaphore(options.offersMax ?? 1);
    this.#importPermits = new ImportPermits(options.importsMax ?? 1);
    this.#throttle = new SnapshotThrottle(environment.clock, this.replicaOptions.archiving);
    this.#segmentCache = options.segmentCodec && new SegmentCache(options.segmentCodec);
    this.coldCache = new ColdCache(
      environment,
      options.space,
      options.cold ?? uncachedOptions,
      `${storage.directory}/cold-cache`,
    );
  }

  open(log: PartitionLog, host: ReplicaHost): Promise<Replica<Result, Machine>> {
    const environment = this.#environment;
    const options = this.#options;
    const id = log.partitionId;
    const directory = this.#storage.directoryOf(id);
    const logger = environment.logger.child({ partition: id });
    return Replica.open<Result, Machine>({
      environment: { ...environment, logger },
      nodeId: options.nodeId,
      options: this.replicaOptions,
      host,
      log,
      machine: options.createMachine(id),
      directory,
      repository: options.repository,
      recordedRepository: (replicaId) => options.recordedRepository?.(id, replicaId) ?? '',
      isCopy: options.isCopy ?? false,
      softwareVersion: options.softwareVersion ?? 'unknown',
      clusterId: options.clusterId,
      snapshotSizes: { ...defaultSnapshotSizes, ...options.snapshotSizes },
      offerSlots: this.#offerSlots,
      importPermits: options.isUrgent?.(id) === true ? new ImportPermits(1) : this.#importPermits,
      throttle: this.#throttle,
      segmentCache: this.#segmentCache,
      coldCache: this.coldCache,
      restoreSnapshot: (source, manifest, restoreOptions) =>
        restoreSnapshot({
          ...restoreOptions,
          keepsProgress: true,
          // A replica that already has a log pins shared WAL segments until its import finishes, so waiting for space
          // could last forever.
          isNewReplica: log.lastLsn === 0 && options.isUrgent?.(id) !== true,
          space: options.space,
          source,
          manifest,
          disk: environment.disk,
          storeProvider: options.storeProvider,
          crc32: environment.crc32,
          ...(options.storeSizes === undefined ? {} : { sizes: options.storeSizes }),
        }),
      space: options.space,
      openStore: (events) =>
        openStateStore({
          directory,
          space: options.space,
          provider: options.storeProvider,
          clock: environment.clock,
          crc32: environment.crc32,
          logger,
          metrics: environment.metrics,
          labels: { partition: String(id) },
          ...events,
          ...(options.storeSizes === undefined ? {} : { sizes: options.storeSizes }),
        }),
      ...(options.observe === undefined ? {} : { observe: options.observe }),
    });
  }
}

/**
 * Returns a clock in ticks. A lease must expire even while a process pause drops ticks, and while a suspend stops the
 * monotonic clock. So a forward jump of the system clock counts too, which at worst ends a lease early.
 */
function makeLeaseClock(clock: Clock, tickMs: number): () => number {
  const readOffsetMs = (): number => toSystemMs(clock, clock.wallMs()) - clock.monotonicMs();
  let offsetMs: number | undefined;
  let skippedMs = 0;
  return () => {
    const beforeMs = offsetMs;
    offsetMs = readOffsetMs();
    const jumpMs = offsetMs - (beforeMs ?? offsetMs);
    // The two clocks have different resolutions, and that noise must not add up.
    if (jumpMs > tickMs) skippedMs += jumpMs;
    return (clock.monotonicMs() + skippedMs) / tickMs;
  };
}
