/**
 * Decides whether a follower whose disk is short of space stores its leader's entries. The leader sends dropped entries
 * again, as it does after any lost message.
 *
 * Below its floor, a follower falls behind rather than use up the space that it needs to recover. It still stores a few
 * entries, which may be the deletion that frees its disk, and those that the group cannot commit without it.
 */
import type { Lsn, ReplicaId } from '../../../lib/base/ids.js';
import type { AppendEntriesRequest, RaftEntry, RaftStatus } from '../../raft/types.js';
import { decodeCheckpointMessage } from '../checkpoint/checkpoint-messages.js';
import type { StateAgreement } from '../checkpoint/state-agreement.js';
import type { CoreDependencies } from './core-start.js';

interface FollowerSpaceParts extends CoreDependencies {
  readonly agreement: Pick<StateAgreement, 'send'>;
  readonly raftStatus: () => RaftStatus;
}

const allowanceBytes = 256 * 1024;
/** If the leader commits nothing for this long while entries are dropped, the group may need this replica. */
const neededAfterMs = 1000;

export class FollowerSpace {
  readonly #parts: FollowerSpaceParts;
  #allowedBytes = allowanceBytes;
  #dropped: { readonly commit: Lsn; readonly atMs: number } | undefined;
  /** The leader has said that it cannot get past this commit LSN. */
  #neededAt: Lsn | undefined;

  constructor(parts: FollowerSpaceParts) {
    this.#parts = parts;
  }

  accepts(message: AppendEntriesRequest): boolean {
    const { host, log, space } = this.#parts;
    const isBelowFloor = space.isBelow('follower');
    if (!isBelowFloor) this.#allowedBytes = allowanceBytes;
    if (!host.isShortOfSpace()) return true;
    // Entries that the log already holds need no space.
    const entries = message.entries.filter(({ lsn, term }) => lsn >= log.firstLsn && log.termAt(lsn) !== term);
    return (!isBelowFloor || this.#allows(entries, message)) && host.takeSpaceFor(entries);
  }

  /** Handles a follower's question whether it is needed, and the leader's answer. */
  onMessage(from: ReplicaId, payload: Uint8Array): void {
    const message = decodeCheckpointMessage(payload);
    if (message?.type === 'needed') this.#neededAt = message.lsn;
    if (message?.type !== 'behind') return;
    const { role, commit, lastLsn, progress } = this.#parts.raftStatus();
    const isVoter = progress.some(({ replica, learner }) => replica === from && !learner);
    if (role === 'leader' && isVoter && commit === message.lsn && commit < lastLsn)
      this.#parts.agreement.send(from, { type: 'needed', lsn: commit });
  }

  #allows(entries: readonly RaftEntry[], { from, commit }: AppendEntriesRequest): boolean {
    const { environment, log, agreement } = this.#parts;
    if (commit === this.#neededAt) return true;
    const bytes = entries.reduce((sum, { data }) => sum + data.length, 0);
    if (bytes <= this.#allowedBytes) {
      this.#allowedBytes -= bytes;
      return true;
    }
    const nowMs = environment.clock.monotonicMs();
    if (this.#dropped?.commit !== commit) this.#dropped = { commit, atMs: nowMs };
    if (nowMs - this.#dropped.atMs < neededAfterMs) return false;
    if (commit <= log.lastLsn) {
      this.#allowedBytes = allowanceBytes;
      return true;
    }
    // This replica is sent committed entries first, so only the leader can tell an idle group from a stuck one.
    agreement.send(from, { type: 'behind', lsn: commit });
    this.#dropped = { commit, atMs: nowMs };
    return false;
  }
}
