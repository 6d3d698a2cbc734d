/**
 * Decides whether a follower whose disk is short of space stores its leader's entries. The leader sends dropped entries
 * again, as it does after any lost message.
 *
 * Below its floor, a follower falls behind rather than use up the space that it needs to recover. It still stores a few
 * entries, which may be the deletion that frees its disk, and those that the group cannot commit without it.
 */
import type { AppendEntriesRequest, RaftEntry } from '../../raft/types.js';
import type { CoreDependencies } from './core-start.js';

const allowanceBytes = 256 * 1024;
/** If a dropped entry is still not committed after this time, the group needs this replica. */
const neededAfterMs = 1000;

export class FollowerSpace {
  readonly #parts: CoreDependencies;
  #allowedBytes = allowanceBytes;
  #dropped: { readonly lsn: number; readonly atMs: number } | undefined;

  constructor(parts: CoreDependencies) {
    this.#parts = parts;
  }

  accepts(message: AppendEntriesRequest): boolean {
    const { host, log, space } = this.#parts;
    const isBelowFloor = space.isBelow('follower');
    if (!isBelowFloor) this.#allowedBytes = allowanceBytes;
    if (!host.isShortOfSpace()) return true;
    // Entries that the log already holds need no space.
    const entries = message.entries.filter(({ lsn, term }) => lsn >= log.firstLsn && log.termAt(lsn) !== term);
    return (!isBelowFloor || this.#allows(entries, message.commit)) && host.takeSpaceFor(entries);
  }

  #allows(entries: readonly RaftEntry[], commit: number): boolean {
    const { environment, log } = this.#parts;
    const bytes = entries.reduce((sum, { data }) => sum + data.length, 0);
    if (bytes <= this.#allowedBytes) {
      this.#allowedBytes -= bytes;
      return true;
    }
    const [lsn, nowMs] = [log.lastLsn + 1, environment.clock.monotonicMs()];
    if (this.#dropped?.lsn !== lsn) this.#dropped = { lsn, atMs: nowMs };
    const isNeeded = commit < lsn && nowMs - this.#dropped.atMs >= neededAfterMs;
    if (isNeeded) this.#allowedBytes = allowanceBytes;
    return isNeeded;
  }
}
