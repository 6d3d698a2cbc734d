/** One machine of the cluster, and the server process on it: started, killed, paused, restarted by a supervisor. */
import { crc32 } from 'node:zlib';
import { isLogboomError } from '../../src/lib/base/errors.js';
import { withShortCrc32 } from '../../src/lib/base/short-crc32.js';
import { isDiskError } from '../../src/lib/base/ports/disk.js';
import type { Environment } from '../../src/lib/base/ports/environment.js';
import type { Random } from '../../src/lib/base/ports/random.js';
import { StoreFailure } from '../../src/core/state-store/index.js';
import { isOfSegments } from '../checkers/segment-places.js';
import { RealityError } from '../engine/guards.js';
import { SimulatedDisk, type DiskFault, type DiskOperation } from '../simulated-disk.js';
import { appliesLittlePerFlush, describeSettings, initialSettings } from '../node-settings.js';
import type { NodeSettings, OperationCrash } from '../plan.js';
import { SimulatedStoreProvider } from '../simulated-ordered-store.js';
import { mutatedDisk, mutateLogBeforeStart } from './mutant-adapters.js';
import { NodeClock } from './node-clock.js';
import { NodeRepository } from './node-repository.js';
import { loggedBug, nodeLogger } from './node-logger.js';
import { MemberProgram } from './member-program.js';
import { dataDirectory, type ServerProgram } from './server-program.js';
import { SimulatedCompressor } from '../simulated-compressor.js';
import { simulatedSha256 } from '../simulated-sha256.js';
import { quietMetrics } from './quiet-groups.js';
import { WiredProgram } from './wired-program.js';
import type { Machine, Manager, Surroundings } from './surroundings.js';

export type NodeState = 'down' | 'starting' | 'up' | 'stopping';
export type CrashKind = 'process' | 'power';

const shortOrNativeCrc32 = withShortCrc32(crc32);
/** Behind the header block of a segment. */
const groupsFrom = 8192;
/** How long a supervisor waits before it starts a process that ended by itself. */
const supervisorMs = 1000;

export class SimulatedNode implements Machine {
  readonly id: number;
  /** How many deletions the sweeps of each partition have executed here. */
  readonly swept = new Map<number, number>();
  readonly clock: NodeClock;
  readonly disk: SimulatedDisk;
  readonly stores: SimulatedStoreProvider;
  /** Undefined where nothing is archived. */
  readonly repository: NodeRepository | undefined;
  /** Replica id of this node's replicas; a new one after the disk was lost. */
  replicaId: number;
  state: NodeState = 'down';
  /** Of the process that runs, or ran last. */
  settings: NodeSettings;
  /** Of the next one. */
  #configured: NodeSettings;
  manager: Manager | undefined;
  /** Its data was damaged on purpose: it may refuse to serve, and what it promised is void. */
  damaged = false;
  /** An operator has given it an old disk. */
  wasPutBack = false;
  /** Simulated time at which its damaged data was last discarded. */
  damageEndedMs = Number.NEGATIVE_INFINITY;
  /** It is not started again until this is undefined; why. */
  keptDown: string | undefined;
  /** Faults to come, each for the next operation of its kind. */
  readonly nextFaults = new Map<DiskOperation['kind'], DiskFault>();
  /** False after a power loss, until it is started again: the machine answers nobody, not even that no process is there. */
  hasPower = true;
  /** Simulated time until which the disk does nothing. */
  hangsUntilMs = 0;
  /** The same of the databases alone: the log goes on. */
  storesHangUntilMs = 0;
  /** Where the newest synced write to the log began. */
  lastLogSync: { readonly path: string; readonly position: number } | undefined;
  /** And the one before it. */
  logSyncBefore: { readonly path: string; readonly position: number } | undefined;
  readonly #cluster: Surroundings;
  readonly #program: ServerProgram;
  /** The same; undefined where the simulator wires replicas together. */
  readonly memberProgram: MemberProgram | undefined;
  /** Where a group of the log should have been that was written somewhere else, until two more are there. */
  #astray: { readonly path: string; later: number } | undefined;
  #misdirect: number | undefined;
  #lastLogWrite: { readonly path: string; readonly position: number } | undefined;
  /** Still to come; undefined where chance decides. */
  readonly #plannedCrashes: OperationCrash[] | undefined;
  #life = 0;
  #restartScheduled = false;

  constructor(cluster: Surroundings, id: number) {
    const { world, plan } = cluster;
    this.id = id;
    this.replicaId = id;
    this.#cluster = cluster;
    this.#plannedCrashes = plan.operationCrashes?.filter(({ node }) => node === id);
    this.settings = initialSettings(plan);
    this.#configured = this.settings;
    const weather = plan.clocks[id - 1] ?? { skewMs: 0, drift: 0 };
    this.clock = new NodeClock(world, weather.skewMs, weather.drift, id * 173);
    this.disk = new SimulatedDisk(this.clock, cluster.random(`disk-${id}`), {
      ...plan.disk,
      onTornSector: () => cluster.count('torn sectors'),
      onLostName: () => cluster.count('changes of directories lost'),
    });
    this.disk.intercept = (operation) => this.#intercept(operation);
    this.stores = new SimulatedStoreProvider({
      clock: this.clock,
      random: cluster.random(`stores-${id}`),
      faults: {
        ...plan.stores,
        keepsLog: cluster.mutant === 'store-keeps-own-log',
        sealsRot: cluster.mutant === 'damage-is-served',
      },
    });
    this.stores.disk = () => ({
      slowness: this.disk.slowness,
      hangMs: Math.max(0, this.hangsUntilMs - world.nowMs, this.storesHangUntilMs - world.nowMs),
      isFull: this.disk.capacityBytes < Number.POSITIVE_INFINITY,
    });
    this.stores.onOperation = () => void this.#crashesAt('databases', 10);
    this.stores.onReadFailure = () => cluster.count('reads of databases that failed');
    this.repository = plan.snapshots && new NodeRepository(cluster, plan.snapshots, id);
    if (this.repository !== undefined) this.repository.onRequest = () => void this.#crashesAt('requests', 10);
    this.memberProgram = plan.membership && new MemberProgram(cluster, this, plan.membership);
    this.#program = this.memberProgram ?? new WiredProgram(cluster, this);
  }

  get isUp(): boolean {
    return this.state === 'up';
  }

  /** Random numbers of the server process. */
  get serviceRandom(): Random {
    return this.#cluster.random(`node-${this.id}`);
  }

  /** Id of this node's replica of a partition; 0: none. */
  replicaIdIn(partitionId: number): number {
    return this.#program.replicaIdIn(partitionId);
  }

  start(): void {
    if (this.state !== 'down' || this.keptDown !== undefined) return;
    this.state = 'starting';
    this.hasPower = true;
    this.#cluster.note(this.id, 'start');
    if (this.settings !== this.#configured) {
      const what = describeSettings(this.#configured, this.settings);
      this.#cluster.remark(this.id, `other settings: ${what || 'none'}`);
      this.settings = this.#configured;
    }
    const life = this.#life;
    this.#open(life).then(
      (manager) => {
        if (life === this.#life) this.#opened(manager);
      },
      (error: unknown) => {
        if (life === this.#life) this.#startFailed(error);
      },
    );
  }

  /** The process dies at this moment. It is started again after `downMs`, or not before someone does when undefined. */
  crash(kind: CrashKind, downMs: number | undefined): void {
    if (this.state !== 'down') {
      this.#cluster.count(kind === 'power' ? 'power losses' : 'crashes');
      if (this.disk.hasPendingWrites) this.#cluster.count('crashes with pending writes');
    }
    this.#countInterrupted();
    if (kind === 'power' && this.disk.unsyncedBytes > 0) this.#cluster.count('power losses with unsynced writes');
    this.#end();
    this.stores.crash();
    if (kind === 'power') this.disk.powerLoss();
    else this.disk.processCrash();
    this.hasPower = kind !== 'power';
    this.#cluster.note(this.id, kind === 'power' ? 'power loss' : 'crash');
    if (this.#astray !== undefined) return this.#countAsLost();
    this.startAfter(downMs);
  }

  /**
   * The next write to the log goes to an earlier place of the same file. A group behind it makes that damage for all to
   * see; before there is one, a restart would take it for a torn write, as would anyone with this disk alone: should the
   * process end by then, the node counts as lost.
   */
  misdirectNextWrite(pick: number): void {
    this.#misdirect = pick;
  }

  /** Settings of the processes that are started from here on. */
  configure(settings: NodeSettings | undefined): void {
    if (settings !== undefined) this.#configured = settings;
  }

  /** With the settings of now, or of its next start. */
  get appliesLittlePerFlush(): boolean {
    return [this.settings, this.#configured].some(appliesLittlePerFlush);
  }

  /** A clean stop and a start. */
  restart(downMs: number): void {
    const { manager } = this;
    if (this.state !== 'up' || manager === undefined) return;
    this.state = 'stopping';
    this.#cluster.note(this.id, 'clean stop');
    this.#cluster.count('clean restarts');
    const life = this.#life;
    const stopped = this.#program.stop(manager);
    const after = (): void => {
      if (life !== this.#life) return;
      this.#end();
      this.stores.crash();
      this.disk.processCrash();
      this.#cluster.remark(this.id, 'has stopped');
      this.startAfter(downMs);
    };
    stopped.then(after, after);
    // A stop that hangs is cut short, as a supervisor does.
    this.#cluster.world.after(15_000, () => {
      if (life === this.#life && this.state === 'stopping') this.crash('process', downMs);
    });
  }

  /** All that the disk held is gone. The node comes back as another replica, for what the old one promised is void. */
  wipe(downMs: number, keepsIdentity: boolean): void {
    // Before the crash, which would count a node with a write that went astray as lost: its disk is about to be.
    this.#astray = undefined;
    this.#misdirect = undefined;
    this.crash('power', undefined);
    this.disk.wipe();
    this.stores.remove(dataDirectory);
    this.#program.wiped();
    this.lastLogSync = undefined;
    this.logSyncBefore = undefined;
    this.nextFaults.clear();
    this.#cluster.checker.nodeLost(this.id);
    if (!keepsIdentity) this.replicaId += 100;
    this.endDamage();
    this.#cluster.count('wiped disks');
    this.#cluster.note(
      this.id,
      keepsIdentity ? 'disk wiped, same identity' : `disk wiped, now replica ${this.replicaId}`,
    );
    this.startAfter(downMs);
  }

  endDamage(): void {
    if (this.damaged) this.damageEndedMs = this.#cluster.world.nowMs;
    this.damaged = false;
  }

  startAfter(delayMs: number | undefined): void {
    if (delayMs === undefined || this.#restartScheduled) return;
    this.#restartScheduled = true;
    this.#cluster.world.after(delayMs, () => {
      this.#restartScheduled = false;
      this.start();
    });
  }

  pause(): void {
    this.clock.pause();
    this.#cluster.note(this.id, 'pause');
  }

  resume(): void {
    if (!this.clock.isPaused) return;
    this.clock.resume();
    this.#cluster.note(this.id, 'resume');
  }

  /** The ports of a process that starts now: the server, or a command while the server is down. A crash ends either. */
  newEnvironment(): Environment {
    const life = this.#life;
    const clock = this.clock.ofThisProcess();
    return {
      clock,
      random: this.serviceRandom,
      disk: mutatedDisk(this.disk.mount(), this.#cluster.mutant),
      compressor: new SimulatedCompressor(clock),
      crc32: shortOrNativeCrc32,
      sha256: simulatedSha256(clock),
      logger: nodeLogger((level, message) => {
        if (life !== this.#life) return;
        this.#cluster.note(this.id, `${level}: ${message}`);
        if (message.includes('went back in time') && !this.wasPutBack && !this.damaged)
          this.#cluster.verdict.broken('sound-disks-are-trusted', `node ${this.id}: ${message}`);
        if (message.includes('older than a snapshot') && this.#cluster.plan.operator === undefined && !this.damaged)
          this.#cluster.verdict.broken('sound-disks-are-trusted', `node ${this.id}: ${message}`);
        if (loggedBug.test(message)) this.#cluster.verdict.broken('assertion', `node ${this.id}: ${message}`);
      }),
      metrics: quietMetrics(this.#cluster, this.swept),
    };
  }

  async #open(life: number): Promise<Manager> {
    mutateLogBeforeStart(this.disk, this.#cluster.mutant);
    const environment = this.newEnvironment();
    return this.#program.start({
      environment,
      disk: environment.disk,
      isAlive: () => life === this.#life,
      onFatal: (error) => {
        if (life === this.#life) this.#processEnds(error);
      },
    });
  }

  #opened(manager: Manager): void {
    this.manager = manager;
    this.state = 'up';
    this.#cluster.note(this.id, 'up');
  }

  #processEnds(error: Error): void {
    if (isLogboomError(error, 'NODE_REMOVED')) return this.#expelled(error);
    this.#cluster.count('processes ended by a failed log');
    this.#cluster.note(this.id, `process ends: ${error.message}`);
    this.crash('process', supervisorMs);
  }

  /** The cluster does not take it any more: it is not started again with this data directory. */
  #expelled(error: Error): void {
    this.crash('process', undefined);
    this.keptDown = 'removed from the cluster';
    this.#cluster.note(this.id, `ends: ${error.message}`);
    this.#cluster.nodeExpelled(this.id);
  }

  #startFailed(error: unknown): void {
    if (isLogboomError(error, 'NODE_REMOVED')) return this.#expelled(error);
    this.#cluster.note(this.id, `start failed: ${String(error)}`);
    this.#cluster.count('failed starts');
    const refused = isLogboomError(error, 'WAL_CORRUPT') || isLogboomError(error, 'STATE_STORE_CORRUPT');
    this.#end();
    this.stores.crash();
    this.disk.processCrash();
    if (refused && this.damaged) return this.refusedToServe();
    const isBug = isProgrammingError(error) || (error instanceof Error && isProgrammingError(error.cause));
    const passes =
      !isBug && (isDiskError(error) || error instanceof StoreFailure || (isLogboomError(error) && !refused));
    if (!passes)
      this.#cluster.verdict.broken(
        refused ? 'sound-data-is-accepted' : 'assertion',
        `node ${this.id}: ${describe(error)}`,
      );
    this.startAfter(supervisorMs);
  }

  /** The damage was detected: an operator will have to replace the node. */
  refusedToServe(): void {
    const { world, plan } = this.#cluster;
    // The end of a run damages so much that nobody would see whether anything was detected before.
    this.#cluster.count(world.nowMs > plan.durationMs ? 'damage detected at the end' : 'damage detected');
    this.#cluster.note(this.id, 'refuses to serve: damaged');
    this.#isToBeReplaced();
  }

  /** Nobody could detect this damage: the simulator knows of it, and keeps the server from taking it for a torn write. */
  #countAsLost(): void {
    this.#cluster.count('misdirected writes at the tail of a log');
    this.#cluster.note(this.id, 'counts as lost: the last write to its log went astray');
    this.#isToBeReplaced();
  }

  #isToBeReplaced(): void {
    this.keptDown = 'its data is damaged';
    this.#cluster.replaceLater(this.id);
  }

  /** A crash in the middle of an import. */
  #countInterrupted(): void {
    for (const replica of this.manager?.replicas ?? []) {
      if (replica.status.bootstrap === undefined) continue;
      this.#cluster.count('bootstraps interrupted');
      const record = this.#cluster.checker.record(replica.partitionId, this.replicaIdIn(replica.partitionId));
      if (record?.installing !== undefined) this.#cluster.count('crashes while a snapshot is put in place');
    }
  }

  #end(): void {
    this.#life += 1;
    this.repository?.crash();
    this.state = 'down';
    this.manager = undefined;
    this.clock.endProcess();
    this.#program.ended();
    this.#cluster.checker.nodeStopped(this.id);
    this.#cluster.failovers.fault();
  }

  /** Faults at the boundary of each disk operation. */
  #intercept(operation: DiskOperation): DiskFault | undefined {
    const { kind } = operation;
    const { world } = this.#cluster;
    const blobKind = /\.(blob|compacting)$/.exec(operation.path)?.[1];
    const blobCount = blobKind && blobCounts[`${kind} ${blobKind}`];
    if (blobCount) this.#cluster.count(blobCount);
    if (kind === 'write' && blobKind === undefined && !isOfSegments(operation.path)) {
      this.#noteLaterWrite(operation.path);
      this.#lastLogWrite = { path: operation.path, position: operation.position };
    }
    const ofSealing = this.#cluster.segments?.diskOperation(this, operation);
    if (ofSealing !== undefined) return ofSealing;
    const fault = this.nextFaults.get(kind);
    if (fault !== undefined) {
      this.nextFaults.delete(kind);
      this.#cluster.count(kind === 'datasync' ? 'failed syncs' : 'disk errors');
      this.#cluster.note(this.id, `disk: ${kind} fails`);
    }
    if (this.#crashesAt('disk', this.disk.hasPendingWrites ? 10 : 1)) return undefined;
    if (kind === 'datasync' && fault === undefined) {
      if (operation.path === this.#lastLogWrite?.path && this.lastLogSync !== this.#lastLogWrite) {
        this.logSyncBefore = this.lastLogSync;
        this.lastLogSync = this.#lastLogWrite;
      }
    }
    if (fault === undefined && this.hangsUntilMs > world.nowMs)
      return { kind: 'delay', delayMs: this.hangsUntilMs - world.nowMs };
    return fault ?? (kind === 'write' ? this.#misdirected(operation) : undefined);
  }

  /** The process may end at any operation that leaves it. */
  #crashesAt(where: OperationCrash['where'], factor: number): boolean {
    if (!this.#cluster.faultsOn || this.state === 'down') return false;
    const crash = this.#plannedCrashes === undefined ? this.#drawCrash(where, factor) : this.#nextPlannedCrash(where);
    if (crash === undefined) return false;
    this.#cluster.operationCrashes.push(crash);
    this.#cluster.count(crashCounts[where]);
    this.crash(crash.kind, crash.downMs);
    return true;
  }

  #drawCrash(where: OperationCrash['where'], factor: number): OperationCrash | undefined {
    const { plan, world } = this.#cluster;
    const { crashPerMillion, powerLossPerMille } = plan.disk;
    if (crashPerMillion === 0) return undefined;
    const random = this.#cluster.random(where === 'disk' ? `crashes-${this.id}` : `crashes-${where}-${this.id}`);
    if (random.nextUint32() % 1_000_000 >= factor * crashPerMillion) return undefined;
    const kind = random.nextUint32() % 1000 < powerLossPerMille ? 'power' : 'process';
    return { atMs: world.nowMs, node: this.id, where, kind, downMs: 50 + (random.nextUint32() % 3000) };
  }

  #nextPlannedCrash(where: OperationCrash['where']): OperationCrash | undefined {
    const planned = this.#plannedCrashes ?? [];
    const at = planned.findIndex((crash) => crash.where === where && crash.atMs <= this.#cluster.world.nowMs);
    return at < 0 ? undefined : planned.splice(at, 1)[0];
  }

  #misdirected({ path, position }: DiskOperation): DiskFault | undefined {
    if (this.#misdirect === undefined || !path.endsWith('.wal') || position <= groupsFrom) return undefined;
    const landsAt = groupsFrom + (this.#misdirect % (position - groupsFrom));
    this.#misdirect = undefined;
    this.#astray = { path, later: 0 };
    this.#cluster.count('misdirected writes');
    this.#cluster.note(this.id, `disk: a write to ${path} at ${position} goes to ${landsAt}`);
    return { kind: 'misdirect', position: landsAt };
  }

  /** The log writes no group before the last one is synced: with the second one, the first behind the hole is there. */
  #noteLaterWrite(path: string): void {
    if (this.#astray?.path !== path) return;
    this.#astray.later += 1;
    if (this.#astray.later === 2) this.#astray = undefined;
  }
}

/** By operation and kind of file. */
const blobCounts: Readonly<Record<string, string>> = {
  'write blob': 'writes to blob files',
  'removeFile blob': 'blob files removed',
  'rename compacting': 'blob files compacted',
};

const crashCounts = {
  disk: 'crashes at an I/O boundary',
  databases: 'crashes at a write or flush of a database',
  requests: 'crashes at a request to the object store',
} as const;

/** What no fault of a disk explains, however it was wrapped. */
function isProgrammingError(error: unknown): boolean {
  return (
    error instanceof TypeError ||
    error instanceof ReferenceError ||
    error instanceof RangeError ||
    error instanceof RealityError
  );
}

function describe(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
