/**
 * Reports a configuration change as pending until a majority has durably recorded that it is committed.
 *
 * The hazard: each replica learns separately that a change is committed, and can forget that in a power loss. It then
 * counts votes under the previous configuration. That is harmless while the previous voters exist: they elect a leader,
 * which finds the change in its log. But if a removed replica has already deleted its data, the previous voters may no
 * longer have a majority.
 *
 * The rule: the leader reports the change as complete only after it has applied an entry that it appended after
 * applying the change. Every entry carries the commit LSN, both in messages and in the WAL. So once that entry is
 * committed, a majority has synced a commit LSN that covers the change.
 */
import { asLsn, type Lsn } from '../../base/ids.js';
import type { RaftCore } from '../../raft/index.js';
import type { RaftStatus } from '../../raft/types.js';

const noData = new Uint8Array(0);

export class ConfDurability {
  readonly #core: () => RaftCore;
  /** The first entry that seals it; 0 when nothing is to be sealed. */
  #fromLsn: Lsn = asLsn(0);

  constructor(core: () => RaftCore) {
    this.#core = core;
  }

  /** The status of the core, as others are to see it. */
  shown(status: RaftStatus): RaftStatus {
    return this.#fromLsn > 0 ? { ...status, confChangePending: true } : status;
  }

  /** This replica has applied a configuration. */
  changed(): void {
    const { role, lastLsn } = this.#core();
    if (role === 'leader') this.#fromLsn = asLsn(lastLsn + 1);
  }

  tick(applied: Lsn): void {
    if (this.#fromLsn === 0) return;
    const core = this.#core();
    // Another leader's first entry takes along what it knows, and what it applies later it seals itself.
    if (core.role !== 'leader' || applied >= this.#fromLsn) this.#fromLsn = asLsn(0);
    // May be refused; then it is tried again at the next tick.
    else if (core.lastLsn < this.#fromLsn) core.propose([noData]);
  }
}
