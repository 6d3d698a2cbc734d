/** The Raft core's view of the log. Requested entries that are not in memory are loaded in the background. */
import { asError } from '../../../lib/base/errors.js';
import type { Lsn, Term } from '../../../lib/base/ids.js';
import type { RaftEntry, LogReader } from '../../raft/types.js';
import type { PartitionLog } from '../../wal/index.js';

interface Wanted {
  readonly from: Lsn;
  readonly to: Lsn;
  readonly maxBytes: number;
}

/**
 * Runs one load at a time, for the most recent request. After each load the leader requests any missing entries again.
 * Followers that lag at different positions are all served, because each load wakes all of them.
 */
export class LoadingLog implements LogReader {
  readonly #log: PartitionLog;
  readonly #onLoaded: () => void;
  readonly #onFailed: (error: Error) => void;
  #wanted: Wanted | undefined;
  #isLoading = false;

  constructor(log: PartitionLog, events: { onLoaded: () => void; onFailed: (error: Error) => void }) {
    this.#log = log;
    this.#onLoaded = events.onLoaded;
    this.#onFailed = events.onFailed;
  }

  get firstLsn(): Lsn {
    return this.#log.firstLsn;
  }

  get lastLsn(): Lsn {
    return this.#log.lastLsn;
  }

  termAt(lsn: Lsn): Term | undefined {
    return this.#log.termAt(lsn);
  }

  entriesInMemory(from: Lsn, to: Lsn, maxBytes: number): readonly RaftEntry[] | undefined {
    const entries = this.#log.entriesInMemory(from, to, maxBytes);
    if (entries === undefined) this.#want({ from, to, maxBytes });
    return entries;
  }

  #want(wanted: Wanted): void {
    this.#wanted = wanted;
    if (this.#isLoading) return;
    this.#isLoading = true;
    void this.#load();
  }

  async #load(): Promise<void> {
    // The core is still executing. Yield, so that it is not called back re-entrantly.
    await Promise.resolve();
    for (let wanted = this.#wanted; wanted !== undefined; wanted = this.#wanted) {
      this.#wanted = undefined;
      try {
        await this.#log.load(wanted.from, wanted.to, wanted.maxBytes);
      } catch (error) {
        // Not a failure if the entries were trimmed or overwritten meanwhile. The core asks again for those it needs.
        const isGone = wanted.from < this.#log.firstLsn || wanted.from > this.#log.lastLsn;
        if (!isGone) {
          this.#isLoading = false;
          return this.#onFailed(asError(error));
        }
      }
      this.#onLoaded();
    }
    this.#isLoading = false;
  }
}
