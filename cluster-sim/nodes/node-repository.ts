/** A node's way to the snapshot repository: what it sees of the shared objects, and what goes wrong between. */
import type { Clock } from '../../src/lib/base/ports/clock.js';
import type { Environment } from '../../src/lib/base/ports/environment.js';
import type { ObjectStore } from '../../src/core/object-store/index.js';
import {
  defaultArchivingOptions,
  RepositoryConnection,
  type ArchivingOptions,
  type RepositoryAccess,
  type RepositoryPin,
} from '../../src/core/partition/index.js';
import { SnapshotRepository, type SnapshotSizes } from '../../src/core/snapshot/index.js';
import { encodeRepository, parseRepository } from '../../src/core/snapshot/repository.js';
import type { Cause } from '../../src/lib/proto/generated/logboom/v1/cluster.js';
import { connectionProblem } from '../../src/node/snapshots.js';
import type { RandomStream } from '../engine/random.js';
import { MemoryObjectStore } from '../memory-object-store.js';
import type { SnapshotPlan } from '../plan.js';
import {
  SimulatedObjectStore,
  type MountedObjectStore,
  type ObjectFault,
  type ObjectOperation,
} from '../simulated-object-store.js';
import { mutatedObjects, mutatedRepository } from './archive-mutants.js';
import { CopiedObjects } from './copied-objects.js';
import type { NodeClock } from './node-clock.js';
import { outageCounts, outageFault, type OutagePeriod } from './object-outages.js';
import type { Surroundings } from './surroundings.js';

/** Where the simulator wires replicas together, and no cluster is formed that would have an id. */
export const wiredClusterId = 'simulated';
const repositoryObject = 'repository.json';
/** Wall time of the world's start. */
const epochMs = 1_700_000_000_000;

/** So often groups compare their states, with snapshots or without. */
export const compareMs = 20_000;

/** What a replica is given where there are snapshots. */
export function archivingOf(plan: SnapshotPlan): ArchivingOptions {
  return {
    ...defaultArchivingOptions,
    logBytes: plan.logBytes,
    ageMs: plan.ageMs,
    busyBytesPerSecond: plan.busyBytesPerSecond,
    retryMsMin: 200,
    retryMsMax: 2000,
    agreementMs: 5000,
    compareMs,
    verifyAccessMs: 5000,
    manifestsKept: plan.manifestsKept,
    recoverableMs: plan.recoverableMs ?? 0,
    collectEveryMs: plan.collectEveryMs,
    graceMs: plan.graceMs,
    trimMarginEntries: plan.marginEntries,
    trimDelayMs: plan.delayMs,
    bootstrapHoldMs: plan.bootstrapHoldMs,
    offerIdleMs: 20_000,
  };
}

export const sizesOf = ({
  recordsChunkBytes,
  indexChunkBytes,
  checkpointBytes,
  pageSegments = 1_000_000,
}: SnapshotPlan): Partial<SnapshotSizes> => ({
  pageSegments,
  recordsChunkBytes,
  indexChunkBytes,
  checkpointBytes,
});

export class NodeRepository {
  /** The node's process, of this life or an earlier one, has read the identity of the shared repository. */
  hasSeenIt = false;
  /** The repository that its process has seen last, as it has recorded it. */
  recordedId = '';
  /** Of this node alone; the last one, over or not. */
  outage: OutagePeriod | undefined;
  /** Told of each request when it is made; the process may end by it. */
  onRequest: () => void = () => {};
  /** Told of each request for what chunks of a partition there are, when it is made. */
  onChunksListed: ((partitionId: number) => void) | undefined;
  /** Requests of a kind that are held back now. */
  readonly #held = new Map<ObjectOperation['kind'], { readonly delayMsMax: number; readonly untilMs: number }>();
  readonly #clock: Clock;
  readonly #cluster: Surroundings;
  readonly #plan: SnapshotPlan;
  readonly #nodeId: number;
  readonly #random: RandomStream;
  readonly #races: RandomStream;
  readonly #outages: RandomStream;
  readonly #shared: SimulatedObjectStore;
  /** Of its own, by mistake. */
  readonly #own: SimulatedObjectStore;
  /** What is in the place of the shared repository. */
  #copy: { readonly objects: MemoryObjectStore; readonly store: SimulatedObjectStore } | undefined;
  #mounted: MountedObjectStore | undefined;
  #mountedCopy: MountedObjectStore | undefined;
  /** Of this process, those that it has left among them. */
  #mountedCopies: MountedObjectStore[] = [];
  #wasBlindAtStart = false;
  #hangsUntilMs = 0;
  #connection: RepositoryConnection | undefined;

  constructor(cluster: Surroundings, plan: SnapshotPlan, nodeId: number) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.#nodeId = nodeId;
    this.#random = cluster.random(`objects-${nodeId}`);
    this.#races = cluster.random(`object-races-${nodeId}`);
    this.#outages = cluster.random(`object-outages-${nodeId}`);
    this.#clock = {
      wallMs: () => epochMs + cluster.world.nowMs,
      monotonicMs: () => cluster.world.nowMs,
      setTimer: (delayMs, callback) => cluster.world.after(delayMs, callback),
    };
    this.#shared = this.#storeOf(cluster.objects);
    this.#own = this.#storeOf(new MemoryObjectStore(() => this.#clock.wallMs()));
    this.#shared.onAbandonedPut = (name) => cluster.objects.abandonedAtMs.set(name, cluster.world.nowMs);
    this.#shared.intercept = (operation) => this.#intercept(operation);
  }

  #storeOf(objects: MemoryObjectStore): SimulatedObjectStore {
    const { networkMsMax, unavailableMsMax } = this.#plan.objects;
    return new SimulatedObjectStore(this.#clock, this.#random, { networkMsMax, unavailableMsMax }, objects);
  }

  /** False when it sees one already. */
  goesToCopy(forMs: number): boolean {
    if (this.#copy !== undefined) return false;
    this.goesTo(new CopiedObjects(this.#cluster.objects, () => this.#clock.wallMs()));
    const copy = this.#copy;
    this.#cluster.world.after(forMs, () => {
      if (this.#copy === copy) this.leavesCopy();
    });
    return true;
  }

  /** These objects are in the place of the repository, until `leavesCopy`. */
  goesTo(objects: MemoryObjectStore): void {
    this.#copy = { objects, store: this.#storeOf(objects) };
    this.#mountedCopy = undefined;
  }

  leavesCopy(): void {
    this.#copy = undefined;
    this.#mountedCopy = undefined;
  }

  /** Why it cannot be that the node has seen a snapshot; undefined when it may have. */
  whyUnseen(partitionId: number, lsn: number): string | undefined {
    const objects = this.#copy?.objects;
    const chunk = objects instanceof CopiedObjects ? objects.missingOf(partitionId, lsn) : undefined;
    return chunk && `its repository is a copy without ${chunk}`;
  }

  set slowness(factor: number) {
    this.#shared.slowness = factor;
  }

  /** Each request of a kind is held back for up to so long, for a while. */
  delay(kind: ObjectOperation['kind'], delayMsMax: number, forMs: number): void {
    this.#held.set(kind, { delayMsMax, untilMs: this.#cluster.world.nowMs + forMs });
  }

  get isBlind(): boolean {
    return this.#plan.blind.some(({ node, untilMs }) => node === this.#nodeId && this.#cluster.world.nowMs < untilMs);
  }

  /** Whether something is wrong with the repository for this node alone. */
  get hasFaultOfItsOwn(): boolean {
    const { world, objectsOutage } = this.#cluster;
    // The end of a run ends a common outage early, but not the requests that hang in it.
    const untilMs = Math.max(this.outage?.untilMs ?? 0, objectsOutage === undefined ? this.#hangsUntilMs : 0);
    return this.#wasBlindAtStart || this.#copy !== undefined || untilMs > world.nowMs;
  }

  /** A common outage does not reach a copy, so the node then tells the others that it can use the repository. */
  get isSparedByOutage(): boolean {
    const { world, objectsOutage } = this.#cluster;
    return this.#copy !== undefined && this.#connection !== undefined && (objectsOutage?.untilMs ?? 0) > world.nowMs;
  }

  /** A cluster of one node pins that node's repository, also a mistaken one. Then the shared one is wrong for those that join. */
  get hasPinnedItsOwn(): boolean {
    return this.#wasBlindAtStart && this.#connection?.isPinned === true;
  }

  get connection(): RepositoryAccess | undefined {
    return this.#connection;
  }

  get problem(): Cause | undefined {
    return this.#connection && connectionProblem(this.#connection);
  }

  /** For a command that runs without a server. */
  find(environment: Environment, nodeClock: NodeClock): Promise<SnapshotRepository> {
    this.#mounted = this.#shared.mount(nodeClock.inProcess);
    return SnapshotRepository.find({ ...environment, store: this.#mounted, sizes: sizesOf(this.#plan) });
  }

  /** For a process that starts. */
  connect(
    environment: Environment,
    nodeClock: NodeClock,
    clusterId: string,
    pin?: () => RepositoryPin,
  ): RepositoryAccess {
    const { mutant } = this.#cluster;
    const { isBlind } = this;
    this.#wasBlindAtStart = isBlind;
    const inProcess = (callback: () => void): void => nodeClock.inProcess(callback);
    const mounted = (isBlind ? this.#own : this.#shared).mount(inProcess);
    this.#mounted = mounted;
    const seen = isBlind ? mounted : this.#orCopy(mounted, inProcess);
    const store = mutatedObjects(this.#noting(seen, isBlind), mutant, environment.clock);
    const { clock, random, crc32, sha256, compressor, logger } = environment;
    const { graceMs, checkEveryMs } = this.#plan;
    const connection = new RepositoryConnection(environment, {
      clusterId,
      pin,
      open: (signal) =>
        SnapshotRepository.open(
          {
            store,
            clock,
            random,
            crc32,
            sha256,
            compressor,
            logger,
            graceMs,
            sizes: sizesOf(this.#plan),
          },
          { signal },
        ),
      checkEveryMs,
      retryMsMin: 100,
      retryMsMax: 2000,
      snapshotsMax: 1,
    });
    this.#connection = connection;
    connection.run();
    return mutatedRepository(connection, mutant);
  }

  async stop(): Promise<void> {
    await this.#connection?.stop();
  }

  /** The process is gone. */
  crash(): void {
    this.#mounted?.crash();
    for (const copy of this.#mountedCopies) copy.crash();
    this.#mountedCopies = [];
    this.#mounted = undefined;
    this.#mountedCopy = undefined;
    this.#connection = undefined;
  }

  #orCopy(mounted: MountedObjectStore, inProcess: (callback: () => void) => void): ObjectStore {
    const there = (): ObjectStore => {
      if (this.#copy === undefined) return mounted;
      if (this.#mountedCopy === undefined) {
        this.#mountedCopy = this.#copy.store.mount(inProcess);
        this.#mountedCopies.push(this.#mountedCopy);
      }
      return this.#mountedCopy;
    };
    return {
      description: mounted.description,
      putIfAbsent: (...args) => there().putIfAbsent(...args),
      get: (...args) => there().get(...args),
      list: (...args) => there().list(...args),
      delete: (...args) => there().delete(...args),
      close: () => mounted.close(),
    };
  }

  #noting(mounted: ObjectStore, isBlind: boolean): ObjectStore {
    return {
      ...mounted,
      get: async (name, options) => {
        const bytes = await mounted.get(name, options);
        if (name !== repositoryObject) return bytes;
        if (!isBlind) this.hasSeenIt = true;
        this.recordedId = idIn(bytes) ?? this.recordedId;
        return bytes;
      },
    };
  }

  #intercept({ kind, name }: ObjectOperation): ObjectFault | undefined {
    this.#cluster.segments?.request(this.#nodeId, kind, name);
    const ofOutage = this.#ofOutage(kind);
    if (!this.#cluster.faultsOn) return ofOutage;
    const fault = this.#draw(kind) ?? this.#heldBack(kind) ?? (kind === 'put' ? this.#lostRace(name) : undefined);
    if (fault !== undefined) this.#cluster.count(countOf[fault.kind] ?? fault.kind);
    if (kind === 'list' && name.endsWith('/chunks/')) this.onChunksListed?.(Number(name.split('/')[1]));
    this.onRequest();
    return ofOutage ?? fault;
  }

  /** The node's own trouble with the store comes before everybody's. */
  #ofOutage(kind: ObjectOperation['kind']): ObjectFault | undefined {
    const { world, objectsOutage } = this.#cluster;
    const period = [this.outage, objectsOutage].find((each) => each !== undefined && world.nowMs < each.untilMs);
    this.#shared.available = period?.how !== 'unreachable';
    if (period === undefined) return undefined;
    if (period.how === 'hanging') this.#hangsUntilMs = period.untilMs;
    const fault = outageFault(period, kind, world.nowMs, () => this.#outages.chance(0.5));
    if (fault !== undefined || !this.#shared.available) this.#cluster.count(outageCounts[period.how]);
    return fault;
  }

  /** Nobody else uses the name of a chunk or a manifest: what is there is the same, of an earlier try that had arrived. */
  #lostRace(name: string): ObjectFault | undefined {
    const { loseRacePerMillion } = this.#plan.objects;
    const random = this.#races;
    if (name === repositoryObject) {
      if (loseRacePerMillion === 0 || random.chance(0.5)) return undefined;
      const id = Array.from({ length: 4 }, () => random.nextUint32().toString(16).padStart(8, '0')).join('');
      this.#cluster.count('races for the identity of a repository lost');
      return { kind: 'lose-race', content: encodeRepository(id, epochMs) };
    }
    return random.chance(loseRacePerMillion / 1_000_000) ? { kind: 'lose-race', content: undefined } : undefined;
  }

  #heldBack(kind: ObjectOperation['kind']): ObjectFault | undefined {
    const held = this.#held.get(kind);
    if (held === undefined) return undefined;
    if (held.untilMs > this.#cluster.world.nowMs)
      return { kind: 'delay', delayMs: this.#random.between(0, held.delayMsMax) };
    this.#held.delete(kind);
    return undefined;
  }

  #draw(kind: ObjectOperation['kind']): ObjectFault | undefined {
    const weather = this.#plan.objects;
    const random = this.#random;
    const strikes = (perMillion: number): boolean => perMillion > 0 && random.nextUint32() % 1_000_000 < perMillion;
    if (strikes(weather.failPerMillion)) return { kind: 'fail', code: 'UNAVAILABLE' };
    // What is deleted late is deleted when others may have come to need it.
    const often = kind === 'delete' ? 10 : 1;
    if (strikes(often * weather.delayPerMillion)) {
      return { kind: 'delay', delayMs: random.between(0, weather.delayMsMax) };
    }
    const changes = kind === 'put' || kind === 'delete';
    if (changes && strikes(weather.loseAnswerPerMillion)) return { kind: 'lose-answer' };
    if (changes && strikes(often * weather.happenLaterPerMillion)) {
      return { kind: 'happen-later', delayMs: random.between(0, weather.happenLaterMsMax) };
    }
    if (kind === 'get' && strikes(weather.misreadPerMillion)) {
      return { kind: random.pick(misreadings) };
    }
    return undefined;
  }
}

/** Undefined when it was misread. */
function idIn(bytes: Uint8Array): string | undefined {
  try {
    return parseRepository(bytes);
  } catch {
    return undefined;
  }
}

const misreadings = ['corrupt', 'truncate', 'overlook'] as const;

const countOf: Partial<Record<ObjectFault['kind'], string>> = {
  fail: 'object store errors',
  delay: 'object store operations delayed',
  'lose-answer': 'object store answers lost',
  'happen-later': 'object store operations that arrived late',
  'lose-race': 'object store races lost',
  corrupt: 'objects read corrupt',
  truncate: 'objects read cut short',
  overlook: 'objects read as missing',
};
