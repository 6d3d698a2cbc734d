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
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import type { RaftCore } from '../../raft/index.js';
import type { RaftStatus } from '../../raft/types.js';

const noData = new Uint8Array(0);

export class ConfDurability {
  readonly #core: () => RaftCore;
  /** The change is complete once an entry at or above this LSN is applied. 0 if no change is pending. */
  #fromLsn: Lsn = asLsn(0);

  constructor(core: () => RaftCore) {
    this.#core = core;
  }

  /** The core's status, with `confChangePending` set until the change is durably committed. */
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
    // The wait also ends with the leadership. A new leader's first entry carries the commit LSN that it knows, and that
    // leader runs this same wait for any change that it applies later.
    if (core.role !== 'leader' || applied >= this.#fromLsn) this.#fromLsn = asLsn(0);
    // If the proposal is rejected, the next tick retries it.
    else if (core.lastLsn < this.#fromLsn) core.propose([noData]);
  }
}
