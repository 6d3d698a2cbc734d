/**
 * Reconciles a group's Raft configuration with the placement in the metadata. The functions are pure. The leader takes
 * one step at a time and derives each from applied state, so any new leader can continue at any point.
 */
import type { NodeId, ReplicaId } from '../../lib/base/ids.js';
import type { PartitionView, ReplicaView } from './common/types.js';

/** A group's configuration, as of the leader's applied LSN. */
export interface ActualConfiguration {
  readonly voters: readonly ReplicaId[];
  /** The configuration is joint if this list is not empty. */
  readonly votersOutgoing: readonly ReplicaId[];
  readonly learners: readonly ReplicaId[];
  readonly learnersNext: readonly ReplicaId[];
  /** The group leaves the joint configuration by itself. */
  readonly autoLeave: boolean;
  /** The highest replica id that the group's configuration ever had. */
  readonly highestReplicaId: number;
}

/** State that only the leader has. */
export interface GroupStatus {
  /** The leader's own id. */
  readonly leader: ReplicaId;
  /**
   * The configuration may be about to change. Either a change is in the log and not yet applied, or the leader has not
   * applied the first entry of its term and so cannot rule that out.
   */
  readonly changePending: boolean;
  /** Recently responsive members, including the leader. A voter counts only if it also stores committed entries. */
  readonly healthy: ReadonlySet<ReplicaId>;
  /** Members close enough to the end of the log that they would not delay commits as voters. */
  readonly caughtUp: ReadonlySet<ReplicaId>;
  /** Members that were recently asked to lead and did not take over. */
  readonly declined: ReadonlySet<ReplicaId>;
}

export interface ConfigurationOperation {
  readonly type: 'add-voter' | 'add-learner' | 'remove';
  readonly replicaId: ReplicaId;
  readonly nodeId: NodeId | undefined;
}

export type WaitReason =
  /** A change is in progress, or the group is about to leave a joint configuration. */
  | 'change-pending'
  /** The group has a member that this table does not know of yet: the table is older than the configuration. */
  | 'table-outdated'
  /** The new replica has not caught up with the log yet. */
  | 'catching-up'
  /** The new replica does not respond. */
  | 'unreachable'
  /** The next removal would leave no majority of healthy voters. A voter that stores nothing is not healthy. */
  | 'quorum-at-risk'
  /** The leader must be removed, and no remaining voter is ready to lead. */
  | 'no-successor'
  /** A desired replica was already removed from the group, so it must be rebuilt under a new id. */
  | 'replica-spent';

export type ReconcileStep =
  | { readonly type: 'done' }
  | { readonly type: 'wait'; readonly reason: WaitReason; readonly replicaId: ReplicaId | undefined }
  /** One configuration change. With several operations it is a joint change, which the group leaves automatically. */
  | { readonly type: 'change'; readonly operations: readonly ConfigurationOperation[] }
  | { readonly type: 'leave-joint' }
  | { readonly type: 'transfer-leadership'; readonly to: ReplicaId };

/**
 * Returns the leader's next step.
 *
 * Why it is safe:
 * - A replica id that has left the configuration never returns, because only ids above `highestReplicaId` are added. A
 *   leader with an outdated table may still want a replica that a newer table has dropped. The configuration is in the
 *   log, and overrules the table.
 * - A leader with an outdated table removes no replica that its table does not know. An id at or above `nextReplicaId`
 *   was allocated by a newer table, so the leader waits.
 * - A voter is removed only if a majority of the remaining voters is healthy, and only after its replacement has become
 *   a voter or in the same joint change. So a configuration with a healthy majority is followed by another such one.
 * - A replica becomes a voter only after it has caught up, so commits never have to wait for it to copy the log.
 * - A single voter that is growing to three or more stays alone until two others have caught up. A group of two voters
 *   stops when either fails, and the copy to the third may take hours.
 */
export function nextReconcileStep(
  desired: PartitionView,
  actual: ActualConfiguration,
  facts: GroupStatus,
): ReconcileStep {
  if (facts.changePending) return wait('change-pending');
  if (actual.votersOutgoing.length > 0) return actual.autoLeave ? wait('change-pending') : { type: 'leave-joint' };
  const outdated = [...actual.voters, ...actual.learners].find((id) => id >= desired.nextReplicaId);
  if (outdated !== undefined) return wait('table-outdated', outdated);
  const plan = new Plan(desired, actual, facts);
  return (
    plan.replaceLostLeader() ??
    plan.dropLearner() ??
    plan.addOrPromote() ??
    plan.retireId() ??
    plan.removeVoter() ??
    plan.rest()
  );
}

export interface PlacementReport {
  readonly type: 'replica-joined' | 'replica-removed' | 'replace-replica';
  readonly replicaId: ReplicaId;
}

/**
 * Returns the reports that the leader must send to the metadata. There are none while the configuration may change:
 * once the metadata drops a replica, its node deletes the data, so the replica must certainly not be a voter.
 */
export function placementReports(
  desired: PartitionView,
  actual: ActualConfiguration,
  { changePending }: Pick<GroupStatus, 'changePending'>,
): readonly PlacementReport[] {
  if (changePending || actual.votersOutgoing.length > 0) return [];
  const reports: PlacementReport[] = [];
  for (const { replicaId, role, state } of desired.replicas) {
    if ((state === 'joining' || state === 'settled') && isOut(replicaId, actual)) {
      // The metadata wants to keep this replica, but the group had already removed it.
      reports.push({ type: 'replace-replica', replicaId });
    } else if (state === 'joining') {
      const members = role === 'voter' ? actual.voters : actual.learners;
      if (members.includes(replicaId)) reports.push({ type: 'replica-joined', replicaId });
    } else if (state !== 'settled' && isOut(replicaId, actual)) {
      reports.push({ type: 'replica-removed', replicaId });
    }
  }
  return reports;
}

/**
 * Whether a replica has left the group. This is permanent, so it is true even if a deposed leader reports it. A replica
 * that was never a member is not out, because a leader with an older table may still add it.
 */
function isOut(replicaId: ReplicaId, { voters, learners, highestReplicaId }: ActualConfiguration): boolean {
  return replicaId <= highestReplicaId && !voters.includes(replicaId) && !learners.includes(replicaId);
}

class Plan {
  readonly #wanted: readonly ReplicaView[];
  readonly #leaving: readonly ReplicaId[];
  readonly #isLeaderLost: boolean;
  readonly #nodeOf: ReadonlyMap<ReplicaId, NodeId>;
  readonly #actual: ActualConfiguration;
  readonly #facts: GroupStatus;

  constructor(desired: PartitionView, actual: ActualConfiguration, facts: GroupStatus) {
    this.#wanted = desired.replicas.filter(({ state }) => state === 'joining' || state === 'settled');
    this.#leaving = desired.replicas
      .filter(({ state }) => state === 'leaving' || state === 'lost')
      .map(({ replicaId }) => replicaId);
    this.#isLeaderLost = desired.replicas.some(
      ({ replicaId, state }) => replicaId === facts.leader && state === 'lost',
    );
    this.#nodeOf = new Map(desired.replicas.map(({ replicaId, nodeId }) => [replicaId, nodeId]));
    this.#actual = actual;
    this.#facts = facts;
  }

  /**
   * A lost replica runs until its node has compared it with another leader, and its replacement on that node is created only
   * then. So one that has won an election meanwhile must hand over, as soon as the group can do without it.
   */
  replaceLostLeader(): ReconcileStep | undefined {
    const to = this.#isLeaderLost && this.#isHealthyWithout(this.#facts.leader) ? this.#successor() : undefined;
    return to === undefined ? undefined : { type: 'transfer-leadership', to };
  }

  /** An unwanted learner can be removed at once, because it does not count toward the quorum. */
  dropLearner(): ReconcileStep | undefined {
    const surplus = this.#actual.learners.find((id) => !this.#isWanted(id));
    return surplus === undefined ? undefined : this.#change(this.#operation('remove', surplus));
  }

  /** Adds missing replicas as learners, one at a time, and promotes a desired voter once it has caught up. */
  addOrPromote(): ReconcileStep | undefined {
    const toPromote = ascending(this.#actual.learners.filter((id) => this.#isWantedVoter(id)));
    const ready = toPromote.filter((id) => this.#facts.healthy.has(id) && this.#facts.caughtUp.has(id));
    const late = toPromote.filter((id) => !ready.includes(id));
    const isTogether = this.#comeTogether();
    if (ready[0] !== undefined && (!isTogether || ready.length > 1)) return this.#promote(ready[0]);
    const coming = late.find((id) => this.#facts.healthy.has(id));
    if (coming !== undefined && !isTogether) return wait('catching-up', coming);
    // An unreachable learner must not block other additions. Ids are added in ascending order, because adding a higher
    // id would make the lower ones unusable.
    const missing = this.#missing().find((id) => id > this.#actual.highestReplicaId);
    if (missing !== undefined) return this.#change(this.#operation('add-learner', missing));
    if (coming !== undefined) return wait('catching-up', coming);
    return late[0] === undefined ? undefined : wait('unreachable', late[0]);
  }

  #comeTogether(): boolean {
    const wanted = this.#wanted.filter(({ role }) => role === 'voter');
    return this.#actual.voters.length === 1 && wanted.length > 2;
  }

  /**
   * Retires the id of a replica that was abandoned before it joined. Removing it only raises `highestReplicaId`, so
   * that no leader can add it later. Must run after `addOrPromote`, or the lower ids of desired replicas that are not added
   * yet would be retired too.
   */
  retireId(): ReconcileStep | undefined {
    const [never] = ascending(
      this.#leaving.filter(
        (id) => id > this.#actual.highestReplicaId && this.#missing().every((wanted) => wanted < id),
      ),
    );
    return never === undefined ? undefined : this.#change(this.#operation('remove', never));
  }

  /** Removes unwanted voters, once all desired replicas are members. */
  removeVoter(): ReconcileStep | undefined {
    const surplus = this.#surplusVoters();
    const [first] = surplus;
    if (first === undefined) return undefined;
    const spent = this.#missing()[0];
    if (spent !== undefined) return wait('replica-spent', spent);
    const removable = surplus.find((id) => id !== this.#facts.leader && this.#isHealthyWithout(id));
    if (removable !== undefined) return this.#change(this.#leaveOperation(removable));
    if (surplus.includes(this.#facts.leader)) return this.#transferLeadership();
    return wait('quorum-at-risk', first);
  }

  /** A desired replica that is still missing at this point was removed earlier, and cannot be added again. */
  rest(): ReconcileStep {
    const spent = this.#missing()[0];
    return spent === undefined ? { type: 'done' } : wait('replica-spent', spent);
  }

  /**
   * Promotes a learner. If a voter other than the leader must leave, the two are swapped in a joint change, which keeps
   * the number of voters. The new voter is healthy, so if the old voters have a healthy majority, so do the new ones.
   */
  #promote(replicaId: ReplicaId): ReconcileStep {
    const surplus = this.#surplusVoters();
    const replaced = surplus.find((id) => id !== this.#facts.leader);
    const add = this.#operation('add-voter', replicaId);
    if (replaced !== undefined) return this.#change(add, this.#leaveOperation(replaced));
    // If the leader itself must leave, it first transfers leadership to a voter that stays. If none is ready, it
    // promotes the new replica and transfers later.
    const successor = surplus.length > 0 ? this.#successor() : undefined;
    return successor === undefined ? this.#change(add) : { type: 'transfer-leadership', to: successor };
  }

  #transferLeadership(): ReconcileStep {
    const successor = this.#successor();
    return successor === undefined
      ? wait('no-successor', this.#facts.leader)
      : { type: 'transfer-leadership', to: successor };
  }

  /** Returns the first voter that is ready to lead, in the table's order of preference. */
  #successor(): ReplicaId | undefined {
    return this.#wanted
      .map(({ replicaId }) => replicaId)
      .find(
        (id) =>
          id !== this.#facts.leader &&
          !this.#facts.declined.has(id) &&
          this.#isWantedVoter(id) &&
          this.#actual.voters.includes(id) &&
          this.#facts.healthy.has(id) &&
          this.#facts.caughtUp.has(id),
      );
  }

  /** Returns the voters that are not desired as voters: unhealthy ones first, the leader last. */
  #surplusVoters(): readonly ReplicaId[] {
    const rank = (id: ReplicaId): number => (id === this.#facts.leader ? 2 : this.#facts.healthy.has(id) ? 1 : 0);
    return ascending(this.#actual.voters.filter((id) => !this.#isWantedVoter(id))).toSorted(
      (one, other) => rank(one) - rank(other),
    );
  }

  /** Returns the desired replicas that are not members, in id order. */
  #missing(): readonly ReplicaId[] {
    const { voters, learners } = this.#actual;
    return ascending(
      this.#wanted.map(({ replicaId }) => replicaId).filter((id) => !voters.includes(id) && !learners.includes(id)),
    );
  }

  #isHealthyWithout(replicaId: ReplicaId): boolean {
    const left = this.#actual.voters.filter((id) => id !== replicaId);
    const healthy = left.filter((id) => this.#facts.healthy.has(id)).length;
    return left.length > 0 && healthy >= Math.floor(left.length / 2) + 1;
  }

  #isWanted(replicaId: ReplicaId): boolean {
    return this.#wanted.some((replica) => replica.replicaId === replicaId);
  }

  #isWantedVoter(replicaId: ReplicaId): boolean {
    return this.#wanted.some((replica) => replica.replicaId === replicaId && replica.role === 'voter');
  }

  /** A voter that is wanted as a learner becomes one. */
  #leaveOperation(replicaId: ReplicaId): ConfigurationOperation {
    return this.#operation(this.#isWanted(replicaId) ? 'add-learner' : 'remove', replicaId);
  }

  #operation(type: ConfigurationOperation['type'], replicaId: ReplicaId): ConfigurationOperation {
    return { type, replicaId, nodeId: this.#nodeOf.get(replicaId) };
  }

  #change(...operations: readonly ConfigurationOperation[]): ReconcileStep {
    return { type: 'change', operations };
  }
}

function wait(reason: WaitReason, replicaId?: ReplicaId): ReconcileStep {
  return { type: 'wait', reason, replicaId };
}

function ascending(ids: readonly ReplicaId[]): ReplicaId[] {
  return ids.toSorted((one, other) => one - other);
}
