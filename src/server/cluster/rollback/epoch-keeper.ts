/**
 * Has the streams of a partition begin new epochs when the cluster learns that they may have gone back (safety rule "A position
 * names one record"). The cut is where a log ended before that, so it does not matter what was appended since.
 */
import * as z from 'zod';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import { asPartitionId, type PartitionId } from '../../../lib/base/ids.js';
import { sleep, untilNextRoundMs } from '../../../lib/base/ports/clock.js';
import { lastEpochsOf } from '../../../core/streams/index.js';
import {
  asStreamsReplica,
  holdsStreams,
  metadataPartition,
  type LocalReplicas,
  type NodeReplica,
  type OwnStreamsReplica,
} from '../common/replicas.js';
import { serveJsonCall, type JsonCall } from '../peers/json-call.js';
import { logEndSchema, type LogEnds, type MarksFile } from './marks-file.js';
import { beginEpochs, cutsAfter } from './new-epochs.js';
import { serveOnLeader, type LeaderCall, type OnLeaderParts } from './on-leader.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { LogEnd, RepositoryAccess } from '../../../core/partition/index.js';
import { orAborted } from '../../../lib/async/abort.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { LeaderGossip } from '../leadership/leader-gossip.js';
import type { Leaders } from '../leadership/leaders.js';
import type { ClusterLinks } from '../peers/cluster-links.js';

const checkEveryMs = 1000;
/** A repository that is away delays a leader by `ms`, and only within `afterStartMs` of its node's start. */
const startWait = { ms: 1000, afterStartMs: 30_000 };
/** A leader that cannot begin the epochs in this time serves without them, and tries again. */
const beginWaitMs = 3000;
const checkMsMax = 10_000;

const requestSchema = z.object({
  partitionId: z.int(),
  /** Where the sender's log ended when a rollback was accepted. */
  end: logEndSchema.optional(),
  /** The prefix in the repository that the cluster shares with another copy. */
  history: z.string().optional(),
});
type EpochsRequest = z.infer<typeof requestSchema>;

export interface EpochKeeperParts extends OnLeaderParts {
  readonly environment: Pick<Environment, 'clock' | 'random' | 'logger'>;
  readonly file: MarksFile;
  readonly view: Pick<ClusterView, 'state' | 'featureLevel' | 'repository'>;
  readonly replicas: Pick<LocalReplicas, 'all' | 'find' | 'metadata'>;
  readonly links: Pick<ClusterLinks, 'hellos' | 'call' | 'handle'>;
  readonly gossip: Pick<LeaderGossip, 'leaderOf'>;
  readonly leaders: Pick<Leaders, 'run' | 'routeOf' | 'notLeader'>;
}

export class EpochKeeper {
  readonly #parts: EpochKeeperParts;
  readonly #askToBegin: LeaderCall<EpochsRequest, void>;
  readonly #askToOwe: JsonCall<number[], void>;
  readonly #turns = new WeakMap<OwnStreamsReplica, Semaphore>();
  #start: StartCheck | undefined;
  #repository: RepositoryAccess | undefined;
  #startedMs = 0;
  #hasFoundRollback = false;

  constructor(parts: EpochKeeperParts) {
    this.#parts = parts;
    this.#askToBegin = serveOnLeader(parts, {
      name: 'begin-epochs',
      request: requestSchema,
      answer: z.void(),
      handle: (replica, request) => this.#begin(replica, request),
    });
    this.#askToOwe = serveJsonCall(parts.links, {
      name: 'owe-epochs',
      request: z.array(z.int()),
      answer: z.void(),
      handle: (ids) => this.#owe(ids, (replica) => replica.logEnd),
    });
  }

  /** Call it before the replicas get a message or a request. It ends when the signal aborts. */
  async run(repository: RepositoryAccess | undefined, tableKnown: Promise<void>): Promise<void> {
    const { environment, file, replicas, signal } = this.#parts;
    const { clock } = environment;
    const start = (this.#start = new StartCheck({ file, replicas, repository, tableKnown }));
    this.#repository = repository;
    this.#startedMs = clock.monotonicMs();
    while (!signal.aborted) {
      await this.#step(start).catch((error: unknown) => this.#logFailure(error));
      await sleep(clock, untilNextRoundMs(clock, checkEveryMs), signal);
    }
  }

  /** A new leader calls this before it serves, so that it appends no record under an epoch that is about to end. */
  async beforeServing(replica: NodeReplica, signal: AbortSignal): Promise<void> {
    const { clock } = this.#parts.environment;
    const start = this.#start;
    if (start === undefined || !holdsStreams(replica)) return;
    if (!start.hasPassed && clock.monotonicMs() < this.#startedMs + startWait.afterStartMs)
      await ifInTime(clock, { ms: startWait.ms, signal }, (limit) => start.check(replica, limit));
    const own = asStreamsReplica(replica);
    if (this.#isDue(own)) await ifInTime(clock, { ms: beginWaitMs, signal }, () => this.#beginDue(own));
  }

  /** Resolves when every partition has begun its epochs for leaving the present prefix. @throws LogboomError */
  async beforeFork(): Promise<void> {
    const { state, repository } = this.#parts.view;
    if (!this.#isSupported) return;
    const ids = [...(state?.partitions.keys() ?? [])].filter((id) => id !== metadataPartition);
    await Promise.all(ids.map((partitionId) => this.#askToBegin({ partitionId, history: repository.histories[0] })));
  }

  /**
   * Call it before this node votes with its old disk. The groups that wait for that vote may then elect a leader that lacks
   * entries. Each running node notes where its own log ends, so the winner knows the exact cut.
   */
  async beforeAccepting(): Promise<void> {
    const { replicas, links, gossip } = this.#parts;
    if (!this.#isSupported) return;
    // A group of two voters loses nothing, because the other has every committed entry.
    const ids = replicas.all
      .filter(({ partitionId, confState }) => confState.voters.length > 2 && gossip.leaderOf(partitionId) === undefined)
      .map(({ partitionId }) => partitionId);
    await this.#owe(ids, (replica) => replica.logEnd);
    await Promise.allSettled([...links.hellos.keys()].map((peer) => this.#askToOwe(peer, ids)));
  }

  /** This disk went back, and so did the partitions that have no other voter. */
  onRollback(): void {
    this.#hasFoundRollback = true;
  }

  get #isSupported(): boolean {
    return this.#parts.view.featureLevel >= sixthFeatureLevel;
  }

  async #step(start: StartCheck): Promise<void> {
    const { environment, file, view, replicas, leaders, signal } = this.#parts;
    if (!start.hasPassed) await ifInTime(environment.clock, { ms: checkMsMax, signal }, (limit) => start.step(limit));
    if (this.#hasFoundRollback && view.state !== undefined) {
      this.#hasFoundRollback = false;
      const ids = replicas.all.filter(({ confState }) => confState.voters.length === 1).map((each) => each.partitionId);
      if (this.#isSupported) await this.#owe(ids, ({ partitionId }) => start.endOf(partitionId));
    }
    const led = replicas.all.filter((replica) => replica.isLeader && holdsStreams(replica)).map(asStreamsReplica);
    const work = led.filter((replica) => this.#isDue(replica)).map((replica) => this.#beginDue(replica));
    // The leader may be a node that was away when the rollback was accepted.
    for (const [key, end] of Object.entries(file.content.owed ?? {})) {
      const partitionId = asPartitionId(Number(key));
      if (leaders.routeOf(partitionId)?.type === 'remote')
        work.push(this.#askToBegin({ partitionId, end }).then(() => this.#forget(partitionId, end)));
    }
    await Promise.all(work.map((each) => each.catch((error: unknown) => this.#logFailure(error))));
  }

  #isDue(replica: OwnStreamsReplica): boolean {
    if (!this.#isSupported) return false;
    return (
      this.#parts.file.content.owed?.[replica.partitionId] !== undefined || this.#sharedHistory(replica) !== undefined
    );
  }

  async #beginDue(replica: OwnStreamsReplica): Promise<void> {
    const { replicas, signal } = this.#parts;
    // An old table may name a prefix that the cluster has left long ago.
    if (this.#sharedHistory(replica) !== undefined) await replicas.metadata?.awaitLinearizable(signal);
    await replica.awaitLinearizable(signal);
    await this.#begin(replica, { history: this.#sharedHistory(replica) });
  }

  /** Returns the prefix in which another copy has gone further, unless the replica has dealt with that, or need not. */
  #sharedHistory(replica: OwnStreamsReplica): string | undefined {
    if ((this.#repository?.divergence ?? '') === '' || this.#isOvertaken) return undefined;
    const [history] = this.#parts.view.repository.histories;
    return lastEpochsOf(replica.reader).history === history ? undefined : history;
  }

  /** Whether the node was up to date at its start, and has lost the prefix to a clone since. Its own holders have lost nothing. */
  get #isOvertaken(): boolean {
    return this.#repository?.divergence !== '' && this.#start?.hasPassed === true;
  }

  /** Runs on the leader, which has applied the entries of earlier terms. @throws LogboomError as a proposal does */
  #begin(replica: OwnStreamsReplica, { end, history }: Omit<EpochsRequest, 'partitionId'>): Promise<void> {
    const { environment, file, signal } = this.#parts;
    const turns = this.#turns.get(replica) ?? new Semaphore(1);
    this.#turns.set(replica, turns);
    return turns.run(async () => {
      const last = lastEpochsOf(replica.reader);
      const own = file.content.owed?.[replica.partitionId];
      const owed = own ?? end;
      const isNewHistory = history !== undefined && history !== last.history;
      const lsns = [owed ? replica.lastLsnWithin(owed) : -1, isNewHistory ? this.#copiedAt(replica) : -1];
      // Epochs that began after an LSN have dealt with it.
      const open = lsns.filter((lsn) => lsn >= last.lsn);
      const cuts = open.length > 0 ? await cutsAfter(replica, Math.min(...open), signal) : [];
      if (open.length > 0 || isNewHistory) await beginEpochs(environment, replica, cuts, history ?? last.history);
      if (own !== undefined) await this.#forget(replica.partitionId, own);
    });
  }

  /** Returns the last LSN that the replica is taken to share with the other copy. That copy has known the archived snapshot. */
  #copiedAt(replica: OwnStreamsReplica): number {
    const end = this.#start?.endOf(replica.partitionId);
    return end === undefined || this.#isOvertaken ? (replica.status.archivedLsn ?? 0) : replica.lastLsnWithin(end);
  }

  /** An end that is owed already is the earlier one, and stays. */
  async #owe(partitionIds: readonly number[], endOf: (replica: NodeReplica) => LogEnd | undefined): Promise<void> {
    const { file, replicas } = this.#parts;
    for (const replica of replicas.all.filter(
      (each) => holdsStreams(each) && partitionIds.includes(each.partitionId),
    )) {
      const end = endOf(replica);
      if (end !== undefined) file.change({ owed: { [replica.partitionId]: end, ...file.content.owed } });
    }
    await file.save();
  }

  async #forget(partitionId: PartitionId, end: LogEnd): Promise<void> {
    const { file } = this.#parts;
    const left = Object.entries(file.content.owed ?? {}).filter(
      ([key, each]) => key !== `${partitionId}` || each !== end,
    );
    file.change({ owed: left.length > 0 ? Object.fromEntries(left) : undefined });
    await file.save();
  }

  #logFailure(error: unknown): void {
    if (this.#parts.signal.aborted) return;
    if (!isLogboomError(error)) throw error;
    this.#parts.environment.logger.debug('new epochs cannot begin yet', { error });
  }
}

const readsMax = 8;

interface StartCheckParts {
  readonly file: MarksFile;
  readonly replicas: Pick<LocalReplicas, 'all'>;
  readonly repository: RepositoryAccess | undefined;
  readonly tableKnown: Promise<void>;
}

/**
 * Any start may be that of a backup or a clone. So a node notes where its logs ended, and asks the repository whether another
 * copy of the cluster has gone further. The note outlasts restarts until the repository has answered.
 */
export class StartCheck {
  readonly #parts: StartCheckParts;
  readonly #ends: LogEnds;
  readonly #unchecked: Set<NodeReplica>;

  /** Construct it before the replicas get a message or a request. */
  constructor(parts: StartCheckParts) {
    this.#parts = parts;
    const { file, replicas, repository } = parts;
    const found = replicas.all.filter(({ replayed }) => replayed.to > 0);
    const ends = Object.fromEntries(found.map(({ partitionId, logEnd }) => [partitionId, logEnd]));
    this.#ends = { ...ends, ...file.content.unchecked };
    this.#unchecked = new Set(repository === undefined ? [] : found);
    if (!this.hasPassed) file.change({ unchecked: this.#ends });
    else if (file.content.unchecked !== undefined) file.change({ unchecked: undefined });
  }

  /** Whether the repository has shown no other history, or there is nothing to ask it. */
  get hasPassed(): boolean {
    return this.#unchecked.size === 0;
  }

  /** Returns undefined for a partition that the disk did not have. */
  endOf(partitionId: PartitionId): LogEnd | undefined {
    return this.#ends[partitionId];
  }

  /** Checks the replicas that know a leader, which the others would have to wait for. `repository.divergence` has the result. */
  async step(signal: AbortSignal): Promise<void> {
    if (this.hasPassed || (await this.#usableRepository(signal)) === undefined) return;
    const { all } = this.#parts.replicas;
    for (const replica of this.#unchecked)
      if (!all.includes(replica) || replica.stopped !== undefined) await this.#pass(replica);
    const led = [...this.#unchecked].filter(({ leader }) => leader !== 0);
    await inParallel(led, { width: readsMax, signal }, (replica) => this.check(replica, signal));
  }

  /** Checks one replica, unless it has passed. It waits for no other, because the check of a lagging follower takes long. */
  async check(replica: NodeReplica, signal: AbortSignal): Promise<void> {
    if (!this.#unchecked.has(replica)) return;
    const repository = await this.#usableRepository(signal);
    if (repository === undefined || !this.#unchecked.has(replica)) return;
    try {
      await replica.verifyHistory(repository.archive(replica.partitionId), signal);
    } catch (error) {
      if (isLogboomError(error)) return;
      throw error;
    }
    await this.#pass(replica);
  }

  async #usableRepository(signal: AbortSignal): Promise<RepositoryAccess | undefined> {
    const { file, repository, tableKnown } = this.#parts;
    await file.save();
    await orAborted(Promise.all([tableKnown, repository?.firstCheck]), signal);
    return repository?.problem === '' ? repository : undefined;
  }

  async #pass(replica: NodeReplica): Promise<void> {
    const { file } = this.#parts;
    if (!this.#unchecked.delete(replica) || !this.hasPassed) return;
    file.change({ unchecked: undefined });
    await file.save();
  }
}
