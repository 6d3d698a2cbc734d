import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import { type DeletedRun, joinRuns, runsOf } from './deleted-runs.js';
import type { RecordsStore } from './records-store.js';

type Compactable = Pick<RecordsStore, 'compact' | 'databaseBytes'>;

/** The fraction of a span's bytes that must be deleted to justify rewriting the rest of the span. */
const densityMin = 0.25;
/** The fraction of the whole database that must be deleted to justify rewriting all the rest. */
const storePartMin = 0.25;
/** Less than this is not worth a compaction, however small the database. */
const deletedBytesFloor = 1 << 20;
/** Above this many runs, the closest ones are merged. This bounds memory, and the size queries to LevelDB. */
const runsMax = 1024;
/** One compaction step covers at most about this multiple of `bytesMin`, because closing the store waits for it. */
const stepFactor = 4;

interface MeasuredRun extends DeletedRun {
  readonly deletedBytes: number;
}

/**
 * Reclaims the space of deleted records in the database. LevelDB drops a deleted value only in a compaction, and never
 * compacts a write-once range on its own. A compaction rewrites the live values of every table that it touches, so one
 * starts only if the deleted bytes reach either:
 *
 * - the size of a table, within a span of which they are at least a quarter. This suits large databases.
 * - a quarter of the database. This suits small databases, and deletions scattered among other streams' records.
 *
 * So above a minimum size, garbage is at most a quarter of the database. Compactions run one at a time, because they
 * share LevelDB's background thread with flushes. A restart forgets the pending spans, so a compaction of the second
 * kind begins at the first LSN.
 */
export class RangeReclaimer {
  readonly #records: Compactable;
  readonly #bytesMin: number;
  readonly #onFailure: (error: unknown) => void;
  /** The runs are ascending and disjoint. */
  #runs: readonly DeletedRun[] = [];
  #running: Promise<void> | undefined;
  #isUrgent = false;
  #isStopped = false;

  /** @param bytesMin deleted bytes of a span that make a compaction worthwhile */
  constructor(records: Compactable, bytesMin: number, onFailure: (error: unknown) => void) {
    this.#records = records;
    this.#bytesMin = bytesMin;
    this.#onFailure = onFailure;
  }

  deleted(lsns: readonly Lsn[]): void {
    if (lsns.length === 0) return;
    this.#runs = joinRuns([...this.#runs, ...runsOf(lsns)], runsMax);
    this.#running ??= this.#reclaim();
  }

  /**
   * Compacts even a small span, if it is dense and holds half of the deleted bytes. Rewriting other spans would need
   * more space than it frees.
   */
  async reclaimNow(): Promise<void> {
    if (this.#runs.length > 0) {
      this.#isUrgent = true;
      this.#running ??= this.#reclaim();
    }
    await this.#running;
  }

  /** Starts no more compactions. The step in progress ends soon. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Whether deleting only these LSNs would trigger a compaction. */
  async isWorthwhile(lsns: readonly Lsn[]): Promise<boolean> {
    // This check runs after every flush, so it settles for a rough estimate.
    return (await this.#worthwhile(joinRuns(runsOf(lsns), 64))) !== undefined;
  }

  async #reclaim(): Promise<void> {
    try {
      do {
        const runs = this.#runs;
        const wasUrgent = this.#isUrgent;
        const span = await this.#worthwhile(runs);
        if (span !== undefined) {
          this.#runs = this.#runs.filter(({ from, to }) => from < span.from || to > span.to);
          await this.#compact(span);
        } else if (runs === this.#runs && wasUrgent === this.#isUrgent) break;
      } while (!this.#isStopped);
    } catch (error) {
      if (!this.#isStopped) this.#onFailure(error);
    }
    this.#running = undefined;
    this.#isUrgent = false;
  }

  async #compact({ from, to }: { readonly from: number; readonly to: number }): Promise<void> {
    for (let next = from; next <= to && !this.#isStopped;) {
      let end = to;
      while (end > next && (await this.#bytesBetween({ from: next, to: end })) > stepFactor * this.#bytesMin)
        end = Math.floor((next + end) / 2);
      if (this.#isStopped) return;
      await this.#records.compact(asLsn(next), asLsn(end + 1));
      next = end + 1;
    }
  }

  /** Returns a span that is worth compacting, which ends with a run. */
  async #worthwhile(runs: readonly DeletedRun[]): Promise<{ from: number; to: number } | undefined> {
    const last = runs.at(-1);
    if (last === undefined) return undefined;
    const measured: MeasuredRun[] = [];
    for (const run of runs) {
      const bytes = await this.#bytesBetween(run);
      measured.push({ ...run, deletedBytes: (bytes * run.count) / (run.to + 1 - run.from) });
    }
    const deletedBytes = measured.reduce((sum, run) => sum + run.deletedBytes, 0);
    const bytesMin = this.#isUrgent ? Math.min(this.#bytesMin, Math.max(1, deletedBytes / 2)) : this.#bytesMin;
    const floor = Math.min(bytesMin, deletedBytesFloor);
    if (deletedBytes < floor) return undefined;
    if (deletedBytes >= (await this.#records.databaseBytes()) * storePartMin) return { from: 0, to: last.to };
    return deletedBytes < bytesMin ? undefined : this.#denseSpan(measured, bytesMin);
  }

  /** Returns the first span of adjacent runs that is dense and large enough. */
  async #denseSpan(runs: readonly MeasuredRun[], bytesMin: number): Promise<{ from: number; to: number } | undefined> {
    let span: MeasuredRun | undefined;
    for (const run of runs) {
      const longer = span && { ...run, from: span.from, deletedBytes: span.deletedBytes + run.deletedBytes };
      const isDense = longer && longer.deletedBytes >= (await this.#bytesBetween(longer)) * densityMin;
      span = isDense ? longer : run;
      const isDenseEnough = span.deletedBytes >= bytesMin && span.deletedBytes > 0;
      if (isDenseEnough && span.deletedBytes >= (await this.#bytesBetween(span)) * densityMin) return span;
    }
    return undefined;
  }

  #bytesBetween({ from, to }: { readonly from: number; readonly to: number }): Promise<number> {
    return this.#records.databaseBytes(asLsn(from), asLsn(to + 1));
  }
}
