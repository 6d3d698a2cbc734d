/** The configuration in force at each LSN, back to the persisted LSN. A trim point is stored with its configuration. */
import { assert } from '../../../lib/base/assert.js';
import type { Lsn } from '../../../lib/base/ids.js';
import type { ConfState } from '../../raft/types.js';

export class ConfHistory {
  /** Ascending by LSN. The first element applies to every LSN that may be queried below the second. */
  #changes: { readonly lsn: Lsn; readonly confState: ConfState }[];

  constructor(lsn: Lsn, confState: ConfState) {
    this.#changes = [{ lsn, confState }];
  }

  get latest(): ConfState {
    return this.#at(this.#changes.length - 1).confState;
  }

  /** Whether a change at `lsn` has already taken effect, as it has when a reopened store replays the entry. */
  covers(lsn: Lsn): boolean {
    return lsn <= this.#at(this.#changes.length - 1).lsn;
  }

  changed(lsn: Lsn, confState: ConfState): void {
    assert(!this.covers(lsn), () => `configuration change at LSN ${lsn} is known already`);
    this.#changes.push({ lsn, confState });
  }

  at(lsn: Lsn): ConfState {
    for (let index = this.#changes.length - 1; index >= 0; index -= 1) {
      const change = this.#at(index);
      if (change.lsn <= lsn) return change.confState;
    }
    const first = this.#at(0);
    assert(false, () => `configuration at LSN ${lsn} is asked for, but history begins at ${first.lsn}`);
  }

  /**
   * The configuration to store with a trim point. After a restart this history begins at the state store's LSN, which
   * may be above the trim point. The earliest known configuration is then used. If there was no change in between, it
   * is correct. If there was one, the state store has it, and a start ignores the trim point's configuration
   * (`startState`).
   */
  atTrimPoint(lsn: Lsn): ConfState {
    const first = this.#at(0);
    return lsn < first.lsn ? first.confState : this.at(lsn);
  }

  /** Drops the history below `lsn`, which must not be queried afterwards. */
  forgetBelow(lsn: Lsn): void {
    while (this.#changes.length > 1 && this.#at(1).lsn <= lsn) this.#changes.shift();
  }

  #at(index: number): { readonly lsn: Lsn; readonly confState: ConfState } {
    const change = this.#changes[index];
    assert(change !== undefined, () => `configuration history has ${this.#changes.length} changes, not ${index + 1}`);
    return change;
  }
}
