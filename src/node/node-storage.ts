/**
 * Adds the data directory, the partitions, the snapshot repository, retention and sealing to a `ClusterMember`, and
 * starts and stops them in order. It uses ports only.
 */
import { SingleFlight } from '../lib/async/background-jobs.js';
import { PeriodicTask } from '../lib/async/periodic-task.js';
import { InvariantViolation } from '../lib/base/assert.js';
import { LogboomError } from '../lib/base/errors.js';
import { firstFeatureLevel } from '../lib/base/feature-level.js';
import { asNodeId } from '../lib/base/ids.js';
import { isDiskError } from '../lib/base/ports/disk.js';
import { PartitionManager, type ReplayProgress } from '../core/partition/index.js';
import { NodePurge, type PurgedPart, type PurgeLsns } from '../core/retention/node-purge.js';
import { RetentionSchedule } from '../core/retention/retention-schedule.js';
import { RetentionTask, type RetentionTaskOptions } from '../core/retention/retention-task.js';
import { Sealing } from '../core/sealing/sealing.js';
import { ClusterMember, openDataDirectory } from '../server/cluster/for-node.js';
import type {
  ClusterMemberParts,
  DataDirectory,
  DataDirectoryOptions,
  LinkSecurity,
  MemberEnvironment,
  OwnStreamsReplica,
} from '../server/cluster/for-node.js';
import {
  partitionManagerOptions,
  sealingOptionsOf,
  streamsLimitsOf,
} from '../server/cluster/common/partition-options.js';
import { opened } from './opened.js';
import { StopSequence } from './stop-sequence.js';
import type { PurgeProgress } from '../lib/base/ports/purge.js';
import type { SegmentCodec } from '../lib/base/ports/segment-codec.js';
import { DiskSpace } from '../core/disk-space/disk-space.js';
import { floorsOf } from '../core/disk-space/rule.js';
import type { OrderedStoreProvider } from '../core/state-store/index.js';
import type { MakeLinks } from '../core/transport/index.js';
import type { Configuration } from '../server/config/index.js';
import type { ClusterRepository, NodeManager } from '../server/cluster/index.js';
import type { ManagerOptions, MemberOptions } from '../server/cluster/common/partition-options.js';
import type { NodeRepository } from './snapshots.js';

export interface NodeStorageParts {
  readonly environment: MemberEnvironment;
  readonly configuration: Configuration;
  readonly security: LinkSecurity;
  readonly makeLinks: MakeLinks;
  readonly storeProvider: OrderedStoreProvider;
  /** Without a codec, the node seals nothing. */
  readonly segmentCodec?: SegmentCodec;
  /** Returns undefined if no repository is configured. */
  readonly connectRepository: (clusterId: string, pin: () => ClusterRepository) => NodeRepository | undefined;
  /** The path must be absolute. */
  readonly dataDirectory: string;
  readonly holder: DataDirectoryOptions['holder'];
  readonly name: string;
  readonly version: string;
  /** See `ClusterMemberParts`. */
  readonly featureLevel?: number;
  readonly loadScale?: ClusterMemberParts['loadScale'];
  /** The addresses that clients and other nodes are given. */
  readonly advertisedAddresses: readonly string[];
  /** Is awaited once the node has locked its data directory, and before it joins a cluster, which may take long. */
  readonly onDirectory?: () => Promise<void>;
  readonly onReplay: (progress: ReplayProgress) => void;
  /** Reports an error after which the process must exit. */
  readonly onFatal: (error: Error, what: string) => void;
  /** Lets the simulator override sizes and attach its observers to replicas. */
  readonly adjust?: (options: ManagerOptions) => ManagerOptions;
  readonly holdsOf?: RetentionTaskOptions['holdsOf'];
}

const reclaimEveryMs = 2000;

export class NodeStorage {
  readonly space: DiskSpace;
  readonly sealing: Sealing;
  readonly #parts: NodeStorageParts;
  readonly #stops: StopSequence;
  readonly #retention: RetentionSchedule;
  readonly #purge: NodePurge;
  /** Each replica has a function here that frees the space of its deleted records at once. */
  readonly #releases = new Set<() => void>();
  #directory: DataDirectory | undefined;
  #member: ClusterMember | undefined;
  #manager: NodeManager | undefined;
  #repository: NodeRepository | undefined;

  constructor(parts: NodeStorageParts) {
    this.#parts = parts;
    this.#stops = new StopSequence(parts.environment.logger);
    this.#retention = new RetentionSchedule(parts.environment.clock, parts.configuration.retention.checkIntervalMs);
    const { environment, configuration, dataDirectory } = parts;
    this.#purge = new NodePurge(environment);
    const floors = floorsOf(configuration.disk.lowWaterMarkBytes, configuration.wal.segmentBytes);
    this.space = new DiskSpace(environment, dataDirectory, floors);
    const options = sealingOptionsOf(configuration);
    this.sealing = new Sealing({
      environment,
      options: { ...options, isEnabled: options.isEnabled && parts.segmentCodec !== undefined },
      featureLevel: () => this.#featureLevel,
      space: this.space,
    });
  }

  get directory(): DataDirectory {
    return opened(this.#directory);
  }

  /** The member is undefined before the directory is open. */
  get member(): ClusterMember | undefined {
    return this.#member;
  }

  /** The manager is undefined before the node belongs to a cluster. */
  get manager(): NodeManager | undefined {
    return this.#manager;
  }

  get repository(): NodeRepository | undefined {
    return this.#repository;
  }

  /**
   * Resolves when the node belongs to a cluster and knows its replicas; leaders may not be elected yet. After a
   * failure, `stop` releases the resources.
   *
   * @throws LogboomError CONFIGURATION_INVALID, DATA_DIRECTORY_LOCKED, DATA_DIRECTORY_MISMATCH, WAL_CORRUPT,
   *   STATE_STORE_CORRUPT, ADDRESS_IN_USE
   */
  async start(): Promise<void> {
    const directory = await this.#openDirectory();
    await this.#parts.onDirectory?.();
    const member = this.#makeMember(directory);
    await member.rollback.load();
    const record = await member.enrollment.join();
    const manager = await this.#openPartitions(directory, member.partitionOptions(record));
    this.#stops.push(() => member.detach());
    await member.attach(manager, record, this.#repository?.connection);
  }

  stop(): Promise<void> {
    return this.#stops.run();
  }

  /**
   * Removes from the node's files all that its stream partitions had hidden at these LSNs. It starts or continues the
   * work, and returns at once, so poll until it is done. A replica that has come to the node since an earlier call is
   * covered by the next.
   */
  purge(lsns: PurgeLsns): PurgeProgress {
    const manager = this.#manager;
    return manager === undefined
      ? { isDone: false, waitsFor: 'the node is starting' }
      : this.#purge.purge(manager, lsns);
  }

  /** Registers another component that keeps records in files, so that `purge` covers it. */
  addPurgedPart(part: PurgedPart): void {
    this.#purge.addPart(part);
  }

  async #openDirectory(): Promise<DataDirectory> {
    const { environment, configuration, dataDirectory, holder } = this.#parts;
    const directory = await openDataDirectory(environment, {
      path: dataDirectory,
      nodeId: asNodeId(configuration.nodeId),
      partitionCount: configuration.partitions,
      holder,
    }).catch((error: unknown) => {
      throw this.#directoryError(error);
    });
    this.#directory = directory;
    this.#stops.push(() => directory.release());
    if (directory.isCopy) {
      environment.logger.warn(
        'the data directory is a copy, and lacks data if its files were copied while the node ran',
        {
          advice:
            'Run `logboom partition verify --all`. Never start the original beside it in one cluster. If this is a clone, run ' +
            '`logboom snapshot fork`, so that it deletes nothing that the original has in the repository',
        },
      );
    }
    return directory;
  }

  /** Rewords an error of the file system in terms of the setting `dataDir`. */
  #directoryError(error: unknown): unknown {
    if (!isDiskError(error)) return error;
    const { dataDirectory } = this.#parts;
    const isFull = error.code === 'ENOSPC';
    const remedy = isFull
      ? 'Its disk is full'
      : 'Make it a directory that this user may write to, or choose another one (dataDir)';
    return new LogboomError(
      isFull ? 'DISK_FULL' : 'CONFIGURATION_INVALID',
      `the data directory ${dataDirectory} cannot be used: ${error.message}. ${remedy}`,
      { facts: { directory: dataDirectory, code: error.code }, cause: error },
    );
  }

  #makeMember(directory: DataDirectory): ClusterMember {
    const { environment, configuration, security, makeLinks, name, version, featureLevel, advertisedAddresses } =
      this.#parts;
    const member = new ClusterMember({
      environment,
      configuration,
      directory,
      security,
      makeLinks,
      name,
      version,
      featureLevel,
      loadScale: this.#parts.loadScale,
      advertisedAddresses,
      onReplica: (replica) => {
        const retention = this.#retentionOf(replica);
        const ends = [
          this.#purge.addReplica(replica, () => retention.catchUp()),
          this.#retention.add(retention),
          this.sealing.add(replica, () => releaseNow(replica, retention)),
        ];
        const release = oneAtATime(replica, () => reclaimSpace(replica, retention));
        this.#releases.add(release);
        return async () => {
          this.#releases.delete(release);
          await Promise.all(ends.map((end) => end()));
        };
      },
      onFatal: (error) =>
        this.#parts.onFatal(error, 'the node cannot host the replicas assigned to it; exiting immediately'),
    });
    this.#member = member;
    this.#stops.push(() => member.stop());
    this.#retention.run();
    this.#stops.push(() => this.#retention.stop());
    this.sealing.run();
    this.#stops.push(() => this.sealing.stop());
    const reclaiming = new PeriodicTask(environment.clock, reclaimEveryMs, () => {
      if (this.#manager?.walHealth.isOutOfSpace === true) for (const release of this.#releases) release();
    });
    reclaiming.run('later');
    this.#stops.push(() => reclaiming.stop());
    return member;
  }

  async #openPartitions({ identity }: DataDirectory, membership: MemberOptions): Promise<NodeManager> {
    const { environment, configuration, connectRepository, storeProvider, version, dataDirectory, onReplay } =
      this.#parts;
    const { adjust = (options) => options } = this.#parts;
    const storage = { storeProvider, space: this.space, agreed: () => opened(this.#member).settings.agreed };
    const options = partitionManagerOptions(configuration, identity.nodeId, storage, onReplay, membership);
    const repository = connectRepository(membership.clusterId, () => opened(this.#member).view.repository);
    this.#repository = repository;
    this.#stops.push(() => repository?.stop());
    const manager: NodeManager = await PartitionManager.open(
      environment,
      adjust({
        ...options,
        softwareVersion: version,
        ...(this.#parts.segmentCodec && { segmentCodec: this.#parts.segmentCodec }),
        ...(repository === undefined ? {} : { repository: repository.connection }),
      }),
      dataDirectory,
    );
    this.#manager = manager;
    this.#stops.push(() => manager.stop());
    void manager.failed.then((error) =>
      this.#parts.onFatal(
        error,
        'the write-ahead log has failed; exiting immediately, because its contents can no longer be trusted',
      ),
    );
    return manager;
  }

  get retentionTasks(): readonly RetentionTask[] {
    return this.#retention.tasks;
  }

  get retentionPausedMs(): number {
    return this.#retention.pausedMs;
  }

  get #featureLevel(): number {
    return this.#member?.view.featureLevel ?? firstFeatureLevel;
  }

  #retentionOf(replica: OwnStreamsReplica): RetentionTask {
    const { environment } = this.#parts;
    const { settings } = opened(this.#member);
    return new RetentionTask(environment, replica, {
      get limits() {
        return streamsLimitsOf(settings.agreed);
      },
      featureLevel: () => this.#featureLevel,
      holdsOf: this.#parts.holdsOf ?? (() => Promise.resolve([])),
      // A restore forms a new cluster, which dates it even if an older release has left no time in the epoch.
      restoredKeptUntilMs: (epochBeganMs) =>
        Math.max(epochBeganMs, this.#member?.enrollment.record?.formedUnixMs ?? 0) +
        settings.agreed.retention.afterRestoreMs,
    });
  }
}

/** Takes the steps from a seal entry to free space at once. Each would otherwise wait for its timer. */
async function releaseNow(replica: OwnStreamsReplica, retention: RetentionTask): Promise<void> {
  await replica.store.flush();
  await retention.catchUp();
  await replica.store.reclaim();
}

/** While appends are refused, a deletion or a shorter retention waits for no timer, and little garbage is tolerated. */
async function reclaimSpace(replica: OwnStreamsReplica, retention: RetentionTask): Promise<void> {
  await retention.catchUp();
  await releaseNow(replica, retention);
}

/** A call during a run does nothing. A store that fails or closes is reported elsewhere, and the next call tries again. */
function oneAtATime(replica: OwnStreamsReplica, work: () => Promise<void>): () => void {
  const flight = new SingleFlight();
  return () =>
    void flight.run(() =>
      work().catch((error: unknown) => (error instanceof InvariantViolation ? replica.fail(error) : undefined)),
    );
}
