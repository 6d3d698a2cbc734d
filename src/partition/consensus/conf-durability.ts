/**
 * Knows whether a configuration that a leader has applied is one for good.
 *
 * Each replica learns by itself that a configuration is committed, and may forget it in a power loss; it then counts votes by the one
 * before. As long as that one's voters are there, they elect a leader, who finds the newer one in the log. But when a replica was
 * given up for good because a new configuration does without it, they may be no majority any more. So nobody is told of a
 * configuration before a majority has it durably that it is committed: before an entry was committed that the leader has appended
 * since it applied the configuration, for each entry takes the commit LSN along, in messages as in the log.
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
