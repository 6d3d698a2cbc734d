/**
 * Quiescence: an idle group stops its heartbeats and ticks, and is then called quiet. An idle leader sends `quiet`
 * instead of a heartbeat. A follower that is idle too quiesces and says so. The leader quiesces when all followers
 * have. Any message, request or event from the host wakes a replica.
 *
 * A follower does not stay quiet under a leader that is gone:
 *
 * - Each node sends one node heartbeat for all of its groups. It carries an epoch that no two of the node's processes
 *   share.
 * - A follower quiesces only if the epoch that its leader named is the one that it currently hears from the leader's
 *   node. It wakes when the node of any member misses its heartbeats or changes its epoch. Its election timer then
 *   counts from the last node heartbeat, as it would from the last Raft heartbeat.
 * - While a node keeps its epoch, each of its replicas that led under that epoch is in one of three states. It still
 *   leads. Or it follows a new leader, which wakes every member before the group can quiesce again. Or its election
 *   timer runs, and on expiry its vote requests wake the voters.
 * - If such a replica cannot request votes, because its disk hangs, it is no longer a voter or it has stopped, the node
 *   changes its epoch.
 *
 * A quiet leader hears from no quorum, so it may have been deposed without knowing it, as any leader may for an
 * election timeout. That is safe: a request wakes it, and it commits entries and confirms reads only from responses
 * that arrive afterwards. Groups with lease reads never quiesce, because a lease needs the leader to know how much time
 * has passed.
 *
 * A quiet replica treats a vote request as if it had just heard from its leader. Waking does not free it to vote.
 */
import type { ReplicaProgress } from './progress.js';
import type { RaftState } from './raft-state.js';
import type { QuietRequest } from './types.js';

/** Whether the leader is idle: its whole log is durable on every member, and committed and applied here. */
export function leaderMayQuiesce(state: RaftState): boolean {
  const { log, tracker, reads, storageFault, leases, id } = state;
  const { quiet } = state.options;
  if (quiet === undefined || leases || storageFault !== undefined) return false;
  if (log.commit !== log.lastLsn || reads.waiting > 0 || !isSettled(state)) return false;
  for (const [replica, progress] of tracker.progress) {
    if (replica === id) continue;
    if (lags(state, progress) || quiet.epochOf(replica) === undefined) return false;
  }
  return quiet.isIdle();
}

/** Whether a follower may quiesce, and so stop its election timer, in response to its leader's `quiet` message. */
export function followerMayQuiesce(state: RaftState, { from, commit, epoch }: QuietRequest): boolean {
  const { log, storageFault, leases, installing, installBegun, forwardedReads, tracker, id } = state;
  const { quiet } = state.options;
  if (quiet === undefined || leases || storageFault !== undefined) return false;
  if (installing !== undefined || installBegun !== undefined || forwardedReads.size > 0) return false;
  if (log.lastLsn !== commit || log.commit !== commit) return false;
  if (!isSettled(state) || quiet.epochOf(from) !== epoch) return false;
  // Every member's node must be sending heartbeats: leadership may move to any member, and the old leader's node keeps
  // sending its heartbeats when that happens.
  for (const replica of tracker.progress.keys()) {
    if (replica !== id && quiet.epochOf(replica) === undefined) return false;
  }
  return quiet.isIdle();
}

/** Whether the whole log is durable here and every committed entry is applied. */
function isSettled({ log }: RaftState): boolean {
  return !log.hasUnstable && log.durable === log.lastLsn && log.applied === log.commit;
}

function lags({ log }: RaftState, progress: ReplicaProgress): boolean {
  return progress.state !== 'replicate' || progress.match !== log.lastLsn;
}
