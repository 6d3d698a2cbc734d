/** The sealing of one node, on a partition and a disk in memory. All that a tick sets off has ended when it returns. */
import { createHash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { SimulatedDisk } from '../../../../cluster-sim/simulated-disk.js';
import type { PastStateRequest } from '../../../../src/core/partition/repair/past-state.js';
import { ReplicaSegments } from '../../../../src/core/partition/segments/replica-segments.js';
import { SegmentFiles } from '../../../../src/core/partition/segments/segment-files.js';
import { ColdCache, uncachedOptions } from '../../../../src/core/partition/segments/cold/cold-cache.js';
import { SegmentCache } from '../../../../src/core/partition/segments/segment-reads.js';
import { Sealing } from '../../../../src/core/sealing/sealing.js';
import type { SealedReplica, SealingOptions } from '../../../../src/core/sealing/types.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asLsn, asPartitionId, asReplicaId } from '../../../../src/lib/base/ids.js';
import type { Compressor } from '../../../../src/lib/base/ports/compressor.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import type { PastState } from '../../../../src/lib/base/state-machine.js';
import { DiskSpace } from '../../../../src/core/disk-space/disk-space.js';
import { inProcessSegmentCodec } from '../../../../cluster-sim/nodes/in-process-codec.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { crc } from '../../streams/support/records.js';
import { SealedPartition } from '../../streams/support/sealed-partition.js';

export const shortBelowBytes = 2 ** 30;

const defaults: SealingOptions = {
  isEnabled: true,
  reindex: true,
  merge: false,
  mergeIntervalMs: 1000,
  mergeFetchesPerHour: 1000,
  segmentBytes: 2 ** 20,
  segmentBatches: 2,
  tailBatches: 100_000,
  blockBytes: 2 ** 16,
  builds: 2,
  intervalMs: 1000,
  scrubIntervalMs: 3_600_000,
  backlogGrowthBytes: 0,
};

const random = { nextUint32: () => 0 };
/** No batch here is compressed. */
const compressor: Compressor = { compress: async (_codec, bytes) => bytes, decompress: async (_codec, bytes) => bytes };
const hastyClock = {
  wallMs: () => 0,
  monotonicMs: () => 0,
  setTimer: (_delayMs: number, callback: () => void) => {
    queueMicrotask(callback);
    return { cancel: () => {} };
  },
};

export const never = (signal: AbortSignal): Promise<never> =>
  new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason as Error)));

/** Unlike a generator, this can be read many times. */
const again = <Item>(item: Item): AsyncIterable<Item> => ({
  async *[Symbol.asyncIterator]() {
    yield item;
  },
});

export class SealingNode {
  readonly partition = new SealedPartition();
  readonly clock = new ManualClock();
  readonly simulated = new SimulatedDisk(hastyClock, random);
  readonly disk = this.simulated.mount();
  readonly codec = inProcessSegmentCodec({ disk: this.disk, compressor });
  readonly environment = {
    clock: this.clock,
    random,
    disk: this.disk,
    compressor,
    crc32: crc,
    sha256: async (bytes: Uint8Array) => createHash('sha256').update(bytes).digest('hex'),
    logger: noLogger,
    metrics: noMetrics,
  };
  featureLevel = 3;
  /** A change takes effect at a restart. */
  coldOptions = uncachedOptions;
  /** This node has replica 1. */
  voters = [1];
  /** What the other replicas answer. */
  ask: (signal: AbortSignal, to: number, request: Uint8Array) => Promise<Uint8Array> = never;
  /** The repository: the files by id, and the LSN of its snapshot. */
  readonly objects = new Map<number, Uint8Array>();
  archivedLsn = 0;
  /** What reading a whole file from the repository throws, by id. */
  readonly objectErrors = new Map<number, LogboomError>();
  /** The kept snapshots, oldest first. The log is trimmed up to the first. */
  readonly snapshots: Omit<PastState, 'commands'>[] = [];
  /** What the histories before a fork have under any key. */
  leftValues: Uint8Array[] = [];
  /** That of the snapshot which was last asked for. */
  wantedLsn = 0;
  /** How often the replica was told to free its space at once. */
  releases = 0;
  readonly remote = {
    holds: ({ sealLsn }: { sealLsn: number }) => sealLsn <= this.archivedLsn,
    isKept: async ({ id }: { id: number }) => this.objects.has(id),
    readWhole: async ({ id }: { id: number }) => {
      const bytes = this.objects.get(id);
      if (bytes !== undefined) return bytes.slice();
      const cause = new LogboomError('SNAPSHOT_NOT_FOUND', 'it has no copy');
      throw new LogboomError('DATA_CORRUPT', 'its records are missing', { cause });
    },
    readRange: async ({ id }: { id: number }, at: number, bytes: number) => this.objects.get(id)!.slice(at, at + bytes),
    lost: new Map<number, string>(),
  };
  onFault = (error: Error): void => {
    throw error;
  };
  sealing!: Sealing;
  segments!: ReplicaSegments;
  stop!: () => Promise<void>;
  /** Ends the process, and starts another on the same disk. */
  restart!: () => Promise<void>;
  #isLeader = true;
  #onLeadership = (): void => {};

  static async start(options: Partial<SealingOptions> = {}): Promise<SealingNode> {
    const node = await SealingNode.open(options);
    onTestFinished(() => node.stop());
    return node;
  }

  /** The caller must stop the node. */
  static async open(options: Partial<SealingOptions>): Promise<SealingNode> {
    const node = new SealingNode();
    await node.disk.makeDirectory('/data');
    await node.#start({ ...defaults, ...options });
    return node;
  }

  get status() {
    return this.sealing.statusOf(1)!;
  }

  get sealed() {
    return [...this.partition.machine.segments.all()];
  }

  fileNames(): Promise<string[]> {
    return this.disk.list('/data/1.segments');
  }

  async archive(): Promise<void> {
    const { log, machine, store } = this.partition;
    this.archivedLsn = log.length;
    const view = await machine.logicalView(store);
    const all = await store.scanIndex({ from: Uint8Array.of(0x10), to: Uint8Array.of(0xff), limit: Infinity });
    const live = all.filter(({ key, value }) => view.isLive(key, value));
    const records = new Map(store.records);
    this.snapshots.push({
      baseLsn: asLsn(this.archivedLsn),
      index: again(live),
      getRecords: async (lsn) => records.get(lsn),
    });
    for (const segment of this.sealed) {
      const bytes = await this.segments.files.readChecked(segment);
      if (bytes !== undefined) this.objects.set(segment.id, bytes);
    }
  }

  stepDown(): void {
    this.#isLeader = false;
    this.#onLeadership();
  }

  async append(name: string, batches: number): Promise<void> {
    for (let batch = 0; batch < batches; batch++) await this.partition.mustAppend(name, ['x'.repeat(100)]);
  }

  /** A second each. */
  async tick(ticks = 1): Promise<void> {
    for (let tick = 0; tick < ticks; tick++) {
      await this.clock.advance(1000);
      await nextTurn();
    }
  }

  async #start(options: SealingOptions): Promise<void> {
    const { environment } = this;
    const space = new DiskSpace(environment, '/data', { index: shortBelowBytes });
    this.segments = new ReplicaSegments({
      partitionId: asPartitionId(1),
      replicaId: asReplicaId(1),
      files: await SegmentFiles.open(environment, '/data/1.segments'),
      batchTools: environment,
      cache: new SegmentCache(this.codec),
      coldCache: new ColdCache(environment, space, this.coldOptions, '/data/cold-cache'),
      ask: (_partition, to, request, { signal }) => this.ask(signal, to, request),
      peers: () => this.voters.slice(1).map(asReplicaId),
      fromRepository: async ({ id }) => {
        const [bytes, error] = [this.objects.get(id), this.objectErrors.get(id)];
        if (error !== undefined) throw error;
        if (bytes === undefined) throw new LogboomError('SNAPSHOT_NOT_FOUND', 'it has no copy');
        return bytes;
      },
      remote: () => this.remote as never,
    });
    this.sealing = new Sealing({ environment, options, featureLevel: () => this.featureLevel, space });
    const end = this.sealing.add(this.#replica(), async () => void (this.releases += 1));
    this.sealing.run();
    // A build may be waiting for the clock.
    this.stop = async () => void (await Promise.all([end(), this.sealing.stop(), this.tick(5)]));
    this.restart = async () => {
      await this.stop();
      await this.partition.restart();
      await this.#start(options);
    };
  }

  #pastState({ lsn, belowLsn }: PastStateRequest): PastState | undefined {
    const base = this.snapshots.findLast(({ baseLsn }) => baseLsn < belowLsn);
    const entries = this.partition.log.map((data, at) => ({ lsn: asLsn(at + 1), data }));
    return base && { ...base, commands: again(entries.slice(base.baseLsn, lsn)) };
  }

  #replica(): SealedReplica {
    const { partition, segments } = this;
    const replica = {
      partitionId: 1,
      replicaId: 1,
      movedBytes: 0,
      segments,
      propose: async (command: Uint8Array) => ({ result: partition.applyEntries([command])[0] }),
      awaitApplied: async () => {},
      repair: {
        pastState: async (request: PastStateRequest) => this.#pastState(request),
        leftHistories: { valuesOf: async () => this.leftValues },
        requireOwnRepository: async () => {},
      },
      askToPurge: (lsn: number) => (this.wantedLsn = lsn),
      watchLeadership: (watcher: () => void) => {
        this.#onLeadership = watcher;
        return () => {};
      },
      fail: (error: Error) => this.onFault(error),
    };
    return Object.defineProperties(replica, {
      machine: { get: () => partition.machine },
      reader: { get: () => partition.store },
      isLeader: { get: () => this.#isLeader },
      lsns: { get: () => ({ applied: partition.log.length, persisted: partition.log.length }) },
      confState: { get: () => ({ voters: this.voters, votersOutgoing: [], learners: [], learnersNext: [] }) },
    }) as unknown as SealedReplica;
  }
}
