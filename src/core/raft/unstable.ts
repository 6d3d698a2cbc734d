import { at } from './at.js';
import { assert } from '../../lib/base/assert.js';
import { asLsn, type Lsn, type Term } from '../../lib/base/ids.js';
import type { RaftEntry } from './types.js';

const none: RaftEntry[] = [];

/**
 * The tail of the log that has not been passed to the host yet. If it starts at or below the last stored LSN, it hides
 * the stored entries from that LSN on. This is how a conflicting suffix is replaced.
 */
export class Unstable {
  #entries: RaftEntry[] = none;

  get empty(): boolean {
    return this.#entries.length === 0;
  }

  /** The LSN of the first entry. It has no meaning while there are no entries. */
  get firstLsn(): Lsn {
    return this.#entries[0]?.lsn ?? asLsn(0);
  }

  /** Whether `lsn` is at or above the first unstable entry, so that a stored entry at `lsn` is hidden. */
  covers(lsn: Lsn): boolean {
    return this.#entries.length > 0 && lsn >= at(this.#entries, 0).lsn;
  }

  termAt(lsn: Lsn): Term | undefined {
    return this.#entries[lsn - this.firstLsn]?.term;
  }

  /** Adds at `entry.lsn`, dropping the entries at or above that LSN. */
  put(entry: RaftEntry): void {
    if (this.#entries.length === 0) {
      this.#entries = [entry];
      return;
    }
    const place = entry.lsn - at(this.#entries, 0).lsn;
    assert(
      place <= this.#entries.length,
      () => `gap in log: ${entry.lsn} after ${this.firstLsn} + ${this.#entries.length}`,
    );
    if (place <= 0) {
      this.#entries = [entry];
      return;
    }
    if (place < this.#entries.length) this.#entries.length = place;
    this.#entries.push(entry);
  }

  /** Returns the unstable entries in [from, to). */
  slice(from: Lsn, to: Lsn): readonly RaftEntry[] {
    const first = this.firstLsn;
    return this.#entries.slice(Math.max(0, from - first), Math.max(0, to - first));
  }

  /** Removes and returns all entries. The host owns them from now on. */
  take(): readonly RaftEntry[] {
    const taken = this.#entries;
    this.#entries = none;
    return taken;
  }

  clear(): void {
    this.#entries = none;
  }
}
