/** Reconciles every group that this node leads with its placement in the metadata, and reports the progress. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { nextReconcileStep, placementReports } from '../../../core/metadata/index.js';
import type { PartitionView, ReconcileStep, GroupStatus } from '../../../core/metadata/index.js';
import { TransferPauses } from '../leadership/transfer-pauses.js';
import { asLsn, type PartitionId, type ReplicaId, type Term, type Lsn } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { ConfState, ProgressStatus, RaftStatus } from '../../../core/raft/types.js';
import type { LocalReplicas, NodeReplica } from '../common/replicas.js';
import type { MetadataProposals, ReplicaReport } from '../common/metadata-proposals.js';
import type { ClusterView } from '../common/cluster-view.js';

const checkEveryMs = 100;
/** The interval while idle. New work comes from the placement controller, which checks no more often than this. */
const checkAtRestEveryMs = 500;
/** The minimum interval between repeats of a report, whose response or effect may still be in flight. */
const reportAgainMs = 1000;
const transferPauseMsMax = 60_000;

export interface GroupReconcilerParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly electionTimeoutMs: number;
  readonly view: Pick<ClusterView, 'partition'>;
  readonly replicas: Pick<LocalReplicas, 'all'>;
  readonly proposals: Pick<MetadataProposals, 'report'>;
}

/** State kept for a group while this node leads it. */
interface LedGroup {
  readonly activity: MemberActivity;
  waitsFor: Extract<ReconcileStep, { type: 'wait' }> | undefined;
  transferUntilMs: number;
  settled: Settled | undefined;
}

/**
 * The inputs with which a group last needed no change and no report. While they stay the same, the full check is
 * skipped: it reads the store, and a node with hundreds of groups would run thousands per second.
 */
interface Settled {
  readonly term: Term;
  readonly desired: PartitionView;
  readonly confState: ConfState;
}

/** Every step is derived from applied state, so a new leader can continue at any point. */
export class GroupReconciler {
  readonly #parts: GroupReconcilerParts;
  readonly #rounds: PeriodicTask;
  readonly #pauses: TransferPauses;
  readonly #groups = new Map<PartitionId, LedGroup>();
  readonly #reportedMs = new Map<string, number>();
  #isSettled = false;

  constructor(parts: GroupReconcilerParts) {
    this.#parts = parts;
    this.#pauses = new TransferPauses(parts.environment.clock, transferPauseMsMax);
    this.#rounds = new PeriodicTask(
      parts.environment.clock,
      () => this.#pauseMs,
      () => this.#checkAll(),
    );
  }

  run(): void {
    this.#rounds.run();
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  /** Returns the reason why the reconciliation of a group that this node leads is waiting, or an empty string. */
  waitReason(partitionId: PartitionId): string {
    const waitsFor = this.#groups.get(partitionId)?.waitsFor;
    if (waitsFor === undefined) return '';
    const { reason, replicaId } = waitsFor;
    return replicaId === undefined ? reason : `${reason}: replica ${replicaId}`;
  }

  get #pauseMs(): number {
    return this.#isSettled ? checkAtRestEveryMs : checkEveryMs;
  }

  #checkAll(): void {
    this.#isSettled = true;
    const { environment, replicas } = this.#parts;
    for (const replica of replicas.all) {
      try {
        if (replica.isLeader) this.#isSettled = this.#check(replica) && this.#isSettled;
        else this.#groups.delete(replica.partitionId);
      } catch (error) {
        // The cause is a leader change, a full queue, a reopening store or a stopping replica. The next check sees the
        // outcome.
        if (!isLogboomError(error)) throw error;
        this.#isSettled = false;
        environment.logger.debug('Raft membership change failed', { partition: replica.partitionId, error });
      }
    }
  }

  /** Returns true if the group needs no work. */
  #check(replica: NodeReplica): boolean {
    const { environment, view, electionTimeoutMs } = this.#parts;
    const { partitionId, confState } = replica;
    const { term } = replica.group.leadership;
    const desired = view.partition(partitionId);
    const known = this.#groups.get(partitionId);
    if (known?.settled !== undefined && isSame(known.settled, { term, desired, confState })) return true;
    const { raftStatus } = replica;
    const nowMs = environment.clock.monotonicMs();
    const group = known ?? {
      activity: new MemberActivity(electionTimeoutMs),
      waitsFor: undefined,
      transferUntilMs: 0,
      settled: undefined,
    };
    this.#groups.set(partitionId, group);
    group.activity.observe(raftStatus, nowMs);
    if (desired === undefined) return false;
    const actual = { ...raftStatus.confState, highestReplicaId: replica.highestReplicaId };
    const facts = { ...groupStatus(raftStatus, group.activity, nowMs), declined: this.#pauses.of(partitionId) };
    const step = nextReconcileStep(desired, actual, facts);
    group.waitsFor = step.type === 'wait' ? step : undefined;
    this.#carryOut(replica, group, step, nowMs);
    const reports = placementReports(desired, actual, facts);
    this.#report(partitionId, reports, nowMs);
    group.settled = step.type === 'done' && reports.length === 0 ? { term, desired, confState } : undefined;
    return group.settled !== undefined;
  }

  #carryOut(replica: NodeReplica, group: LedGroup, step: ReconcileStep, nowMs: number): void {
    const { environment, electionTimeoutMs } = this.#parts;
    const { partitionId } = replica;
    const context = new Uint8Array(0);
    switch (step.type) {
      case 'done':
      case 'wait':
        return;
      case 'change': {
        if (takesVoterOut(step, replica.confState) && !this.#isTested(replica, group)) return;
        const steps = step.operations.map(({ type, replicaId }) => ({ type, replica: replicaId }));
        const what = steps.map(({ type, replica: id }) => `${type} ${id}`).join(', ');
        environment.logger.info('changing Raft membership', { partition: partitionId, change: what });
        replica.proposals.proposeConfChange({ transition: 'auto', steps, context });
        return;
      }
      case 'leave-joint':
        replica.proposals.proposeConfChange({ transition: 'auto', steps: [], context });
        return;
      case 'transfer-leadership':
        // The Raft core abandons a transfer after an election timeout.
        if (nowMs < group.transferUntilMs) return;
        group.transferUntilMs = nowMs + 2 * electionTimeoutMs;
        environment.logger.info('transferring leadership before this replica is removed', {
          partition: partitionId,
          to: step.to,
        });
        this.#transferLeadership(replica, step.to);
        return;
    }
  }

  /**
   * An idle group does not show whether its remaining voters can still write. If they could not, the group would also
   * be unable to add the removed voter back. So before a voter is removed without a replacement, an empty entry is
   * appended. The next check counts only the voters that stored it.
   */
  #isTested(replica: NodeReplica, { activity }: LedGroup): boolean {
    if (activity.endTest()) return true;
    // Outside a joint configuration, a request to leave one just appends an entry that changes nothing.
    activity.beginTest(
      replica.proposals.proposeConfChange({ transition: 'auto', steps: [], context: new Uint8Array(0) }),
    );
    return false;
  }

  #transferLeadership(replica: NodeReplica, to: ReplicaId): void {
    const { environment, electionTimeoutMs } = this.#parts;
    const { partitionId } = replica;
    replica.group.handOver(to, { timeoutMs: 2 * electionTimeoutMs }).then(
      () => this.#pauses.transferred(partitionId),
      (error: unknown) => {
        if (!isLogboomError(error)) throw error;
        this.#pauses.failed(partitionId, to, error);
        environment.logger.debug('leadership transfer failed', { partition: partitionId, error });
      },
    );
  }

  #report(partitionId: PartitionId, reports: ReturnType<typeof placementReports>, nowMs: number): void {
    const due = reports.flatMap(({ type, replicaId }): ReplicaReport[] => {
      const key = `${partitionId} ${type} ${replicaId}`;
      if (nowMs - (this.#reportedMs.get(key) ?? Number.NEGATIVE_INFINITY) < reportAgainMs) return [];
      this.#reportedMs.set(key, nowMs);
      return [{ type, partitionId, replicaId }];
    });
    for (const [key, atMs] of this.#reportedMs) if (nowMs - atMs > 60_000) this.#reportedMs.delete(key);
    if (due.length === 0) return;
    this.#parts.proposals.report(due).catch((error: unknown) => {
      this.#parts.environment.logger.debug('metadata update failed', { error });
    });
  }
}

function takesVoterOut({ operations }: Extract<ReconcileStep, { type: 'change' }>, { voters }: ConfState): boolean {
  const [first, another] = operations;
  return first !== undefined && another === undefined && first.type !== 'add-voter' && voters.includes(first.replicaId);
}

/** Compares by identity, because a changed view or configuration is a new object. */
function isSame(settled: Settled, now: { readonly [Field in keyof Settled]: Settled[Field] | undefined }): boolean {
  return settled.term === now.term && settled.desired === now.desired && settled.confState === now.confState;
}

/** A replica may lag by this many entries without delaying a commit that needs it. */
const lagMax = 1000;
/** After a longer gap between samples, tracking of the due LSN starts over. */
const forgottenAfterMs = 1000;

/**
 * Tracks which members have responded recently, and what they should have stored. The core resets its own record at
 * every quorum check, once per election timeout. So this samples it more often, and keeps a response for two timeouts.
 */
class MemberActivity {
  readonly #electionTimeoutMs: number;
  readonly #forMs: number;
  readonly #lastMs = new Map<ReplicaId, number>();
  #term = -1;
  #observedMs = Number.NEGATIVE_INFINITY;
  /** `nextLsn` was committed at `sinceMs`, and is due an election timeout later. */
  #due = { lsn: asLsn(0), nextLsn: asLsn(0), sinceMs: 0 };
  #testLsn: Lsn | undefined;

  constructor(electionTimeoutMs: number) {
    this.#electionTimeoutMs = electionTimeoutMs;
    this.#forMs = 2 * electionTimeoutMs;
  }

  observe({ term, progress, commit }: Pick<RaftStatus, 'term' | 'progress' | 'commit'>, nowMs: number): void {
    // Responses from an earlier term say nothing about this one.
    if (term !== this.#term) this.#lastMs.clear();
    // A commit LSN from an earlier term or from a much older sample is discarded too.
    const isNewPeriod = term !== this.#term || nowMs - this.#observedMs > Math.max(this.#forMs, forgottenAfterMs);
    const { nextLsn, sinceMs } = this.#due;
    if (isNewPeriod) this.#testLsn = undefined;
    if (isNewPeriod) this.#due = { lsn: commit, nextLsn: commit, sinceMs: nowMs };
    else if (nowMs - sinceMs >= this.#electionTimeoutMs) this.#due = { lsn: nextLsn, nextLsn: commit, sinceMs: nowMs };
    this.#term = term;
    this.#observedMs = nowMs;
    for (const { replica, recentActive } of progress) if (recentActive) this.#lastMs.set(replica, nowMs);
  }

  /** Every voter that can write has stored this LSN: it was committed long enough ago, or is the test entry. */
  get dueLsn(): Lsn {
    const testLsn = this.#testLsn ?? asLsn(0);
    return testLsn > this.#due.lsn ? testLsn : this.#due.lsn;
  }

  /** From now on, only voters that have stored this entry count as able to write. */
  beginTest(lsn: Lsn): void {
    this.#testLsn = lsn;
  }

  /** Returns whether a test was started. Each test is valid only once. */
  endTest(): boolean {
    const wasTested = this.#testLsn !== undefined;
    this.#testLsn = undefined;
    return wasTested;
  }

  active(nowMs: number): ReadonlySet<ReplicaId> {
    const active = [...this.#lastMs].filter(([, lastMs]) => nowMs - lastMs <= this.#forMs);
    return new Set(active.map(([replica]) => replica));
  }
}

/**
 * Returns the group's status at the leader's applied LSN. A replica with a full or hung disk still answers heartbeats,
 * so a voter counts as healthy only if it also stores entries.
 */
function groupStatus(status: RaftStatus, activity: MemberActivity, nowMs: number): Omit<GroupStatus, 'declined'> {
  const { id, progress, lastLsn, confChangePending } = status;
  const active = activity.active(nowMs);
  const others = progress.filter(({ replica }) => replica !== id);
  const stores = ({ match }: ProgressStatus): boolean => match >= activity.dueLsn;
  // A learner may still be far behind, so it only has to respond.
  const healthy = others.filter((one) => active.has(one.replica) && (one.learner || stores(one)));
  const caughtUp = others.filter((one) => {
    return one.state === 'replicate' && one.match + lagMax >= lastLsn && stores(one);
  });
  return {
    leader: id,
    changePending: confChangePending,
    healthy: new Set([id, ...healthy.map(({ replica }) => replica)]),
    caughtUp: new Set([id, ...caughtUp.map(({ replica }) => replica)]),
  };
}
