/** Handles a hung or full disk and stalled applies on one replica. See the core's `onStorageFault`. */
import { noReplica, type Lsn, type ReplicaId } from '../../../lib/base/ids.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { isQuorum, type RaftCore } from '../../raft/index.js';
import type { RaftStatus, StorageFault } from '../../raft/types.js';
import type { StateAgreement } from '../checkpoint/state-agreement.js';
import type { WatermarkValues } from '../common/watermarks.js';
import type { ReplicaHost } from '../common/replica-host.js';

export interface StorageFaultsParts {
  readonly core: Pick<
    RaftCore,
    'role' | 'leader' | 'status' | 'transferLeader' | 'onStorageFault' | 'onStorageFaultCleared'
  >;
  readonly host: Pick<ReplicaHost, 'storageFault' | 'isShortOfSpace'>;
  readonly watermarks: Pick<WatermarkValues, 'commit' | 'applied'>;
  /** The agreement asks the other replicas for their applied LSNs. */
  readonly agreement: Pick<StateAgreement, 'askApplied' | 'reports'>;
  readonly electionTicks: number;
  readonly logger: Logger;
  readonly onSteppedDown: (fault: StorageFault) => void;
}

/**
 * A replica is stalled if it applies no committed entry for this many election timeouts. The limits below have the same
 * unit.
 */
const stallTimeouts = 5;
/** How long a group must be leaderless before a replica with a full disk or stalled applies rejoins elections. */
const leaderlessTimeouts = 3;
/** How long a leader waits for its chosen successor before it tries another transfer. */
const transferTimeouts = 4;
/** How long a leader that is short of space keeps leading after it has tried all successors, or was elected again. */
const shortOfSpaceTimeouts = 120;

/**
 * Reports storage faults to the core, once per tick, but only if the other voters form a quorum. Otherwise stepping
 * down would gain nothing, and would stop reads, which need no disk writes.
 *
 * - A leader steps down only if the others respond and hold all committed entries. Followers with the same disk fault
 *   accept no entries, so they fall behind and do not qualify.
 * - A replica with a disk fault neither votes nor campaigns. If all disks fill up while nothing is appended, no
 *   follower falls behind, and the group loses its leader. Replicas with a full disk, which can still store a vote,
 *   then take part in elections again until the fault clears. Reads continue and appends are rejected, as on a single
 *   node.
 * - A replica whose applies are stalled has a working log. It votes and accepts entries, so it still counts toward the
 *   quorum. It campaigns only if the group stays without a leader. A stalled leader transfers leadership only to a
 *   replica that has applied more, so an entry that stalls every replica causes no transfers.
 */
export class StorageFaults {
  readonly #parts: StorageFaultsParts;
  readonly #applies: ApplyWatch;
  #reported: StorageFault | undefined;
  #leaderlessTicks = 0;
  /** The fault despite which this replica takes part in elections, because the group found no leader without it. */
  #partInSpiteOf: StorageFault | undefined;
  /** Successors tried for lack of disk space, since this replica last followed another leader. */
  #namedForSpace: ReplicaId[] = [];
  /** Ticks since the last transfer for lack of disk space. */
  #namedTicks = Number.POSITIVE_INFINITY;
  /** Ticks since this leader started a transfer because its applies stalled. */
  #transferTicks: number | undefined;
  #asksInTicks = 0;

  constructor(parts: StorageFaultsParts) {
    this.#parts = parts;
    const { watermarks, electionTicks, logger } = parts;
    this.#applies = new ApplyWatch({ watermarks, stallTicks: stallTimeouts * electionTicks, logger });
  }

  /** The reason why this replica neither leads nor stores; undefined if the WAL's disk is healthy or the group needs it. */
  get diskFault(): string | undefined {
    const fault = this.#reported;
    return fault === undefined || fault === 'stall' ? undefined : describeStorageFault(fault);
  }

  /** Whether the disk fault is a lack of space, which can clear without a restart. */
  get isFull(): boolean {
    return this.#reported === 'full';
  }

  /** Describes the stall; undefined if applies make progress. */
  get stall(): string | undefined {
    return this.#applies.isStalled ? describeStorageFault('stall') : undefined;
  }

  tick(): void {
    const { host } = this.#parts;
    this.#applies.tick();
    // A disk fault is more severe than a stall, and takes precedence.
    const fault = host.storageFault() ?? (this.#applies.isStalled ? 'stall' : undefined);
    if (fault !== this.#partInSpiteOf) this.#partInSpiteOf = undefined;
    if (fault !== undefined || this.#reported !== undefined || this.#transferTicks !== undefined) this.#see(fault);
    this.#tickSpace(host.isShortOfSpace());
  }

  /**
   * A node that is short of disk space rejects appends, but can still write entries and votes, so its replica has no
   * fault. Its leader transfers leadership to the next able voter in id order, and to the one after it if that transfer
   * fails. Transfers are rate-limited, so that leadership does not circle quickly when all nodes are short of space.
   * The limit resets once this node has had space again, because the others may then have space too.
   */
  #tickSpace(isShort: boolean): void {
    const { core, logger, onSteppedDown } = this.#parts;
    if (!this.#mayNameForSpace(isShort) || this.#reported !== undefined || core.role !== 'leader') return;
    const status = core.status();
    if (!othersCanGoOn(status)) return;
    const able = ableOthers(status)
      .filter((replica) => !this.#namedForSpace.includes(replica))
      .sort((a, b) => a - b);
    const next = able.find((replica) => replica > status.id) ?? able[0];
    if (next === undefined || !core.transferLeader(next).ok) return;
    this.#namedForSpace.push(next);
    this.#namedTicks = 0;
    onSteppedDown('full');
    logger.warn('stepping down as leader, because the node is short of disk space', { term: status.term, to: next });
  }

  #mayNameForSpace(isShort: boolean): boolean {
    const { core, electionTicks } = this.#parts;
    this.#namedTicks = isShort ? this.#namedTicks + 1 : Number.POSITIVE_INFINITY;
    if (!isShort) return false;
    const isRested = this.#namedTicks >= shortOfSpaceTimeouts * electionTicks;
    const isHandedOver = core.role !== 'leader' && core.leader !== noReplica;
    if (isRested || isHandedOver) this.#namedForSpace = [];
    const isRefused = this.#namedForSpace.length > 0 && this.#namedTicks >= transferTimeouts * electionTicks;
    return isRested || isRefused;
  }

  #see(fault: StorageFault | undefined): void {
    const status = this.#parts.core.status();
    if (status.role !== 'leader') this.#settleTransfer(status);
    if (fault === 'stall' && status.role === 'leader') this.#handOver(status);
    else if (fault === undefined || !othersAreQuorum(status)) this.#clear();
    else if (fault !== this.#reported) this.#report(fault, status);
    else if (fault !== 'hang') this.#awaitLeader(fault, status);
  }

  #report(fault: StorageFault, status: RaftStatus): void {
    const { core, logger, onSteppedDown } = this.#parts;
    if (this.#partInSpiteOf !== undefined) return;
    const leads = status.role === 'leader';
    if (leads && !othersCanGoOn(status)) return;
    this.#reported = fault;
    this.#leaderlessTicks = 0;
    core.onStorageFault(fault);
    if (!leads) return;
    onSteppedDown(fault);
    logger.warn(`stepping down as leader, because ${describeStorageFault(fault)}`, { term: status.term });
  }

  #clear(): void {
    this.#transferTicks = undefined;
    if (this.#reported === undefined) return;
    this.#reported = undefined;
    this.#parts.core.onStorageFaultCleared();
  }

  #awaitLeader(fault: StorageFault, { leader }: RaftStatus): void {
    const { electionTicks, logger } = this.#parts;
    this.#leaderlessTicks = leader === 0 ? this.#leaderlessTicks + 1 : 0;
    if (this.#leaderlessTicks <= leaderlessTimeouts * electionTicks) return;
    this.#partInSpiteOf = fault;
    this.#clear();
    const why = describeStorageFault(fault);
    logger.warn(`the partition has no leader; this replica takes part in elections again, although ${why}`);
  }

  /** A stalled leader keeps leading until a successor takes over, because its log still works. */
  #handOver(status: RaftStatus): void {
    const { core, logger, electionTicks } = this.#parts;
    if (this.#transferTicks !== undefined) {
      this.#transferTicks += 1;
      if (this.#transferTicks < transferTimeouts * electionTicks) return;
      this.#transferTicks = undefined;
    }
    const next = othersCanGoOn(status) ? this.#furthestOf(ableOthers(status)) : undefined;
    if (next === undefined || !core.transferLeader(next).ok) return;
    this.#transferTicks = 0;
    const why = describeStorageFault('stall');
    logger.warn(`stepping down as leader, because ${why}`, { term: status.term, to: next });
  }

  /** The replica that has applied the most; undefined if none is known to be ahead of this one. */
  #furthestOf(others: readonly ReplicaId[]): ReplicaId | undefined {
    const { agreement, watermarks, electionTicks } = this.#parts;
    this.#asksInTicks -= 1;
    if (this.#asksInTicks <= 0) {
      this.#asksInTicks = electionTicks;
      agreement.askApplied();
    }
    const { reports } = agreement;
    let best: { readonly replica: ReplicaId; readonly applied: Lsn } | undefined;
    for (const replica of others) {
      const applied = reports.appliedBy(replica);
      if (applied > (best?.applied ?? watermarks.applied)) best = { replica, applied };
    }
    return best?.replica;
  }

  #settleTransfer(status: RaftStatus): void {
    if (this.#transferTicks === undefined || status.leader === 0) return;
    this.#transferTicks = undefined;
    this.#partInSpiteOf = undefined;
    this.#parts.onSteppedDown('stall');
  }
}

function describeStorageFault(fault: StorageFault): string {
  if (fault === 'stall') return 'committed entries are not being applied';
  return fault === 'hang' ? "the node's disk hangs" : "the node's disk is full";
}

/** Whether the group can elect, and commit, without this replica. */
function othersAreQuorum({ id, confState }: RaftStatus): boolean {
  return isQuorum(confState, (voter) => voter !== id);
}

/** Like `othersAreQuorum`, but counts only voters that respond and have stored all committed entries. */
function othersCanGoOn(status: RaftStatus): boolean {
  const able = new Set(ableOthers(status));
  return isQuorum(status.confState, (voter) => able.has(voter));
}

function ableOthers({ id, commit, progress }: RaftStatus): ReplicaId[] {
  return progress
    .filter(
      ({ replica, learner, recentActive, match }) => replica !== id && !learner && recentActive && match >= commit,
    )
    .map(({ replica }) => replica);
}

interface ApplyWatchParts {
  readonly watermarks: Pick<WatermarkValues, 'commit' | 'applied'>;
  /** A replica is stalled if it has had entries to apply for this many ticks, and has applied none. */
  readonly stallTicks: number;
  readonly logger: Logger;
}

/** The maximum multiple of `stallTicks` allowed to a replica that was reported as stalled but was only slow. */
const timeoutFactorMax = 8;
/** The timeout factor is halved after this many ticks without a stall. */
const calmTicks = 1200;

/**
 * Detects, once per tick, a replica that has committed entries to apply and applies none.
 *
 * Any applied entry counts as progress, so a long replay is not a stall. A replica that resumes after a stall was only
 * slow, and its timeout doubles, like the WAL's (wal-stall-detector.ts). This keeps leadership from circling when all
 * replicas are slow.
 */
class ApplyWatch {
  readonly #parts: ApplyWatchParts;
  #applied = -1;
  #stillTicks = 0;
  #calmTicks = 0;
  #timeoutFactor = 1;
  #isStalled = false;

  constructor(parts: ApplyWatchParts) {
    this.#parts = parts;
  }

  /** The value is updated once per tick. */
  get isStalled(): boolean {
    return this.#isStalled;
  }

  tick(): void {
    const { watermarks, stallTicks, logger } = this.#parts;
    const { applied, commit } = watermarks;
    const isStill = applied < commit && applied === this.#applied;
    this.#applied = applied;
    this.#stillTicks = isStill ? this.#stillTicks + 1 : 0;
    const wasStalled = this.#isStalled;
    this.#isStalled = this.#stillTicks >= this.#timeoutFactor * stallTicks;
    if (this.#isStalled && !wasStalled) {
      logger.error('apply stalled: committed entries are not being applied', {
        appliedLsn: applied,
        commitLsn: commit,
      });
    }
    if (wasStalled && !this.#isStalled) {
      this.#timeoutFactor = Math.min(timeoutFactorMax, 2 * this.#timeoutFactor);
      logger.info('apply resumed', { appliedLsn: applied, commitLsn: commit });
    }
    this.#calmTicks = this.#stillTicks >= stallTicks ? 0 : this.#calmTicks + 1;
    if (this.#calmTicks % calmTicks === 0 && this.#calmTicks > 0)
      this.#timeoutFactor = Math.max(1, this.#timeoutFactor / 2);
  }
}
