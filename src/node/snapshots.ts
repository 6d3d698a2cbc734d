/** Connects a node to the snapshot repository that its settings name. */
import { stat } from 'node:fs/promises';
import {
  openGuardedObjectStore,
  parseObjectStoreLocation,
  type GuardedObjectStore,
} from '../core/object-store/index.js';
import { RepositoryConnection, repositoryProblemOf, type RepositoryAccess } from '../core/partition/index.js';
import { folderLevels, onObjectStore, SnapshotRepository } from '../core/snapshot/index.js';
import { BackgroundJobs, SingleFlight } from '../lib/async/background-jobs.js';
import { PeriodicTask } from '../lib/async/periodic-task.js';
import type { Environment } from '../lib/base/ports/environment.js';
import { secondMs } from '../lib/base/units.js';
import type { Configuration } from '../server/config/index.js';
import type { NodeFacts } from '../server/api/for-node.js';
import type { ClusterRepository } from '../server/cluster/index.js';
import type { Clock } from '../lib/base/ports/clock.js';
import type { RepositoryProbe } from '../server/cluster/for-node.js';

const checkEveryMs = 60 * secondMs;
const retryMs = { min: secondMs, max: 60 * secondMs };
/** A node that has just started is not degraded while it connects. */
const connectGraceMs = 10 * secondMs;
const clustersNamedMax = 5;
const notShared = 'the nodes see different snapshot repositories';
const leftBehind = 'the repository still has histories from which this cluster has forked';
const besideOthers = 'this cluster is new to a repository that has snapshots of other clusters';
const emptyBesideOthers = 'this cluster has no streams, and its repository has snapshots of other clusters';

export interface NodeRepository {
  readonly connection: RepositoryAccess;
  readonly writes?: Pick<WriteCheck, 'problem' | 'check'>;
  /** Returns the problem for the node's report. */
  problem?(): NodeFacts['repositoryProblem'];
  /** Returns the problem to report if `problem` has none and the node has no streams. */
  problemIfEmpty?(): NodeFacts['repositoryProblem'];
  /** Returns whether the repository is on the file system of the data directory. */
  sharesDisk?(): boolean;
  stop(): Promise<void>;
}

/**
 * Returns undefined if no repository is configured. An unreachable repository is retried in the background, and the
 * node starts without it.
 */
export function connectRepository(
  environment: Environment,
  { snapshots, dataDir }: Configuration,
  clusterId: string,
  pin?: () => ClusterRepository,
): NodeRepository | undefined {
  if (snapshots.repository === '') return undefined;
  const location = parseObjectStoreLocation('snapshots.repository', snapshots.repository, process.cwd());
  const { clock, random, crc32, sha256, compressor, logger } = environment;
  let store: GuardedObjectStore | undefined;
  let others: OtherClusters | undefined;
  const lookForOthers = async (repository: SnapshotRepository, signal: AbortSignal): Promise<void> => {
    // A warning must not keep the repository from being used. The next check looks again.
    others = await otherClusters(repository, clusterId, signal).catch(() => undefined);
    if (others?.isNew !== true || others.ids.length === 0) return;
    logger.warn(`${besideOthers}; if you meant to restore one, see "All nodes are lost" in docs/operate/restore.md`, {
      clusters: others.ids,
    });
  };
  let sharesDisk = false;
  let left: readonly string[] = [];
  const writes = new WriteCheck(environment);
  const connection = new RepositoryConnection(environment, {
    clusterId,
    pin,
    location: snapshots.repository,
    open: async (signal) => {
      store ??= await onObjectStore(snapshots.repository, () =>
        openGuardedObjectStore(location, environment, { signal, linkLevels: folderLevels }),
      );
      const graceMs = snapshots.collectGraceMs;
      const options = { store, clock, random, crc32, sha256, compressor, logger, graceMs };
      const repository = await SnapshotRepository.open(options, { signal });
      writes.watch(store);
      sharesDisk = location.kind === 'file' && (await isSameFileSystem(location.directory, dataDir).catch(() => false));
      // This check must run before this node can write a snapshot, after which its cluster no longer looks new.
      if (others === undefined) await lookForOthers(repository, signal);
      left = await stillThere(repository, pin?.().histories.slice(1) ?? [], signal).catch(() => left);
      return repository;
    },
    checkEveryMs,
    retryMsMin: retryMs.min,
    retryMsMax: retryMs.max,
    snapshotsMax: snapshots.concurrent,
  });
  const startedMs = clock.monotonicMs();
  connection.run();
  return {
    connection,
    writes,
    problem: () => {
      if (connection.isConnecting && clock.monotonicMs() - startedMs < connectGraceMs) return undefined;
      if (connection.problem !== '') return connectionProblem(connection);
      const { readProblem } = connection;
      if (readProblem !== '') return { code: 'UNUSABLE', message: `a read failed: ${readProblem}`, details: {} };
      if (writes.problem !== '') return { code: 'UNUSABLE', message: writes.problem, details: { readable: 'true' } };
      if (pin?.().isPrivate === true) return { code: 'PRIVATE', message: notShared, details: {} };
      if (left.length > 0)
        return { code: 'HISTORIES_LEFT', message: leftBehind, details: { histories: left.join(',') } };
      return others?.isNew === true ? causeOf('OTHER_CLUSTERS', besideOthers, others) : undefined;
    },
    problemIfEmpty: () => causeOf('EMPTY_BESIDE_OTHERS', emptyBesideOthers, others),
    sharesDisk: () => sharesDisk,
    stop: async () => {
      await connection.stop();
      await writes.stop();
      await store?.close();
    },
  };
}

export function repositoryProbe(repository: NodeRepository | undefined, clock: Clock): RepositoryProbe {
  if (repository === undefined) return { problem: () => 'snapshots.repository is not set', check: async () => {} };
  const { connection, writes } = repository;
  const graceUntilMs = clock.monotonicMs() + connectGraceMs;
  return {
    problem: () => {
      if (connection.isConnecting && clock.monotonicMs() < graceUntilMs) return undefined;
      return connection.problem || (writes?.problem ?? '');
    },
    check: async () => {
      await connection.check();
      if (connection.problem === '') await writes?.check();
    },
  };
}

/** Returns why the node cannot use its repository now, or undefined if it can. */
export function connectionProblem({
  mismatch,
  divergence,
  problem,
}: RepositoryConnection): NodeFacts['repositoryProblem'] {
  if (mismatch !== '') return { code: 'MISMATCH', message: mismatch, details: {} };
  if (divergence !== '') return { code: 'OTHER_HISTORY', message: divergence, details: {} };
  return problem === '' ? undefined : { code: 'UNUSABLE', message: problem, details: {} };
}

async function isSameFileSystem(left: string, right: string): Promise<boolean> {
  return (await stat(left)).dev === (await stat(right)).dev;
}

async function stillThere(
  repository: SnapshotRepository,
  prefixes: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  const areThere = await Promise.all(prefixes.map((prefix) => repository.hasObjectsOf(prefix, { signal })));
  return prefixes.filter((_, at) => areThere[at]);
}

interface OtherClusters {
  /** The ids of a few other clusters that have snapshots. */
  readonly ids: readonly string[];
  /** Whether this cluster has stored nothing yet. */
  readonly isNew: boolean;
}

async function otherClusters(
  repository: SnapshotRepository,
  clusterId: string,
  signal: AbortSignal,
): Promise<OtherClusters> {
  const hasSnapshots = async (id: string): Promise<boolean> => (await repository.partitions(id, { signal })).length > 0;
  const all = await repository.clusters({ signal });
  const isOwn = (id: string): boolean => id === clusterId || id.startsWith(`${clusterId}.`);
  const isNew = !all.some(isOwn);
  const ids: string[] = [];
  // A cluster that has just been restored has stored only its plan.
  if (!isNew && !(await hasSnapshots(clusterId))) return { ids, isNew };
  for (const id of all) {
    if (!isOwn(id) && (await hasSnapshots(id))) ids.push(id);
    if (ids.length === clustersNamedMax) break;
  }
  return { ids, isNew };
}

function causeOf(code: string, message: string, others: OtherClusters | undefined): NodeFacts['repositoryProblem'] {
  if (others === undefined || others.ids.length === 0) return undefined;
  return { code, message, details: { clusters: others.ids.join(',') } };
}

/** Writes cost more than reads, and leave versions behind in some buckets, so they are rare while they succeed. */
const pauseMs = { well: 300_000, failing: 20_000 };

type CheckEnvironment = Pick<Environment, 'clock' | 'logger'>;
type CheckedStore = Pick<GuardedObjectStore, 'probe'>;

/**
 * Tests that the snapshot repository still takes writes and honours put-if-absent, so that a fault shows before a snapshot
 * needs it. Such a repository stays in use: it still serves reads and installations.
 */
export class WriteCheck {
  readonly #environment: CheckEnvironment;
  #rounds: PeriodicTask | undefined;
  readonly #jobs = new BackgroundJobs();
  readonly #checking = new SingleFlight(this.#jobs);
  #store: CheckedStore | undefined;
  #problem = '';

  constructor(environment: CheckEnvironment) {
    this.#environment = environment;
  }

  /** The error of the last write, or an empty string after a success. */
  get problem(): string {
    return this.#problem;
  }

  /** Checks now and then periodically. Later calls do nothing. */
  watch(store: CheckedStore): void {
    if (this.#rounds !== undefined) return;
    this.#store = store;
    const pause = (): number => (this.#problem === '' ? pauseMs.well : pauseMs.failing);
    this.#rounds = new PeriodicTask(this.#environment.clock, pause, () => this.check());
    this.#rounds.run();
  }

  /** Writes now, or joins the check in progress. */
  async check(): Promise<void> {
    const store = this.#store;
    if (store !== undefined) await this.#checking.run(() => this.#check(store, this.#jobs.signal));
  }

  async stop(): Promise<void> {
    await Promise.all([this.#jobs.stop(), this.#rounds?.stop()]);
  }

  async #check(store: CheckedStore, signal: AbortSignal): Promise<void> {
    const { logger } = this.#environment;
    try {
      await store.probe({ signal });
      if (this.#problem !== '') logger.info('the snapshot repository takes writes again');
      this.#problem = '';
    } catch (error) {
      if (signal.aborted) return;
      const problem = `a test write failed: ${repositoryProblemOf(error)}`;
      if (this.#problem === '') logger.warn('the snapshot repository cannot be written', { problem });
      this.#problem = problem;
    }
  }
}
