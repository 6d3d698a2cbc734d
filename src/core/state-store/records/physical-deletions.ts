import type { Lsn } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Semaphore } from '../../../lib/async/semaphore.js';
import { RangeReclaimer } from './range-reclaimer.js';
import type { RecordsStore } from './records-store.js';

/** A few small deletions wait for more, or for the store to be idle. After this long, the next flush sweeps them. */
const sweepAgeMs = 60_000;
/** This many bytes of deleted blobs trigger a sweep without further waiting. */
const sweepBlobBytesMin = 16 << 20;
/** The maximum number of requests per sweep. */
const sweepDeletionsMax = 16_384;
const sweptMax = 4 * sweepDeletionsMax;
/** The number of executed requests removed per index write. */
const requestsPerWrite = 128;
/** A flush of the records that is this quick found little to write, and so will the next one. */
const quickFlushMs = 30;
const quickFlushAttempts = 4;

/**
 * Records values that await physical deletion. A deletion request is an entry in the index database. It is written
 * atomically with the index's part of the deletion, so a crash keeps both or neither. A *sweep* later executes many
 * requests at once:
 *
 * - It executes only requests that a completed flush covers. The entry that allowed the deletion was applied before the
 *   request was written, so it is persisted too. A crash cannot restore the pointer to the value, and replay, which
 *   starts above that flush, does not write the value again.
 * - It puts tombstones in a table of their own. They have old LSNs, so a table shared with new records would overlap
 *   all tables in between, and compaction would rewrite those. Writes wait while the memtable is flushed, filled with
 *   tombstones and flushed again. Earlier flushes shrink the memtable first, which keeps that wait short.
 * - It removes a request only after its tombstones are flushed.
 */
export class PhysicalDeletions {
  readonly #records: RecordsStore;
  readonly #gate: Semaphore;
  readonly #clock: Clock;
  readonly #onDone: (lsns: readonly Lsn[]) => void;
  readonly #onSwept: (count: number) => void;
  readonly #onFailure: (error: unknown) => void;
  readonly #reclaimer: RangeReclaimer;
  readonly #sweepDeletionsMin: number;
  /** The set keeps the order in which the deletions were requested. */
  readonly #requested = new Set<Lsn>();
  /** How many requests, oldest first, the running flush covers, and how many completed flushes cover. */
  #flushing = 0;
  #covered = 0;
  #coveredSinceMs = 0;
  #sweeping: Promise<void> | undefined;
  /**
   * Whether a sweep became due during the current one, or the current one leaves requests over. The next sweep would
   * otherwise wait for a flush that may never come.
   */
  #isDueAgain = false;
  /** The LSNs that were swept, but not yet passed to the reclaimer. */
  #swept: Lsn[] = [];
  #measuring = false;
  #closed = false;

  constructor(parts: {
    records: RecordsStore;
    gate: Semaphore;
    clock: Clock;
    /** This many requests justify the short write stall of a sweep. */
    sweepDeletionsMin: number;
    /** Deleted bytes that are worth a compaction. */
    reclaimBytesMin: number;
    /** Requests that the index held when it was opened. */
    requested: Iterable<Lsn>;
    /** Called when the tombstones of these requests are durable, so that the requests can be removed. */
    onDone: (lsns: readonly Lsn[]) => void;
    onSwept: (count: number) => void;
    onFailure: (error: unknown) => void;
  }) {
    this.#records = parts.records;
    this.#gate = parts.gate;
    this.#clock = parts.clock;
    this.#sweepDeletionsMin = parts.sweepDeletionsMin;
    this.#onDone = parts.onDone;
    this.#onSwept = parts.onSwept;
    this.#onFailure = parts.onFailure;
    this.#reclaimer = new RangeReclaimer(parts.records, parts.reclaimBytesMin, parts.onFailure);
    for (const lsn of parts.requested) this.#requested.add(lsn);
    this.#covered = this.#requested.size;
    this.#coveredSinceMs = this.#clock.monotonicMs();
  }

  has(lsn: Lsn): boolean {
    return this.#requested.has(lsn);
  }

  get count(): number {
    return this.#requested.size;
  }

  /** The pending request that will be swept last. */
  get newest(): Lsn | undefined {
    return [...this.#requested].at(-1);
  }

  /** Registers requests that were just buffered for the index database. */
  requested(lsns: readonly Lsn[]): void {
    for (const lsn of lsns) this.#requested.add(lsn);
  }

  /** @param heldCount how many of the newest requests are still buffered, and so not covered by the flush */
  flushStarted(heldCount: number): void {
    this.#flushing = Math.max(0, this.#requested.size - heldCount);
  }

  /** @param idle nothing was written since that flush began, so a sweep delays no writes */
  flushCompleted(idle: boolean): void {
    if (this.#covered === 0) this.#coveredSinceMs = this.#clock.monotonicMs();
    this.#covered = Math.max(this.#covered, this.#flushing);
    this.#flushing = 0;
    if (this.#covered === 0) return;
    const isDue =
      this.#covered >= this.#sweepDeletionsMin || this.#clock.monotonicMs() - this.#coveredSinceMs >= sweepAgeMs;
    if (idle || isDue) this.#startSweep();
    else void this.#sweepIfLarge();
  }

  /** A few deletions can free many bytes, because a batch can have megabytes. */
  async #sweepIfLarge(): Promise<void> {
    if (this.#measuring || this.#sweeping !== undefined || this.#closed) return;
    this.#measuring = true;
    try {
      const covered = [...this.#requested].slice(0, this.#covered);
      const blobBytes = covered.reduce((sum: number, lsn) => sum + this.#records.blobBytes(lsn, lsn + 1), 0);
      const isLarge = blobBytes >= sweepBlobBytesMin || (await this.#reclaimer.isWorthwhile(covered));
      if (isLarge && this.#covered > 0) this.#startSweep();
    } catch (error) {
      if (!this.#closed) this.#onFailure(error);
    } finally {
      this.#measuring = false;
    }
  }

  /** Sweeps the requests that a completed flush covers now, and waits for the sweep. */
  async sweep(): Promise<void> {
    if (this.#covered > 0) this.#startSweep();
    await this.#sweeping;
  }

  /** Sweeps all requests that a completed flush covers, and reclaims their space. */
  async reclaim(): Promise<void> {
    do await this.sweep();
    while (this.#sweeping !== undefined);
    await Promise.all([this.#reclaimer.reclaimNow(), this.#records.collectBlobs()]);
  }

  #startSweep(): void {
    if (this.#closed) return;
    if (this.#sweeping !== undefined) {
      this.#isDueAgain = true;
      return;
    }
    this.#isDueAgain = false;
    this.#sweeping = this.#sweep()
      .catch((error: unknown) => {
        this.#isDueAgain = false;
        if (!this.#closed) this.#onFailure(error);
      })
      .finally(() => {
        this.#sweeping = undefined;
        if (this.#isDueAgain && this.#covered > 0) this.#startSweep();
      });
  }

  async #sweep(): Promise<void> {
    const lsns = [...this.#requested].slice(0, Math.min(this.#covered, sweepDeletionsMax));
    this.#isDueAgain ||= lsns.length < this.#covered;
    for (let attempt = 0; attempt < quickFlushAttempts; attempt++) {
      const startedMs = this.#clock.monotonicMs();
      await this.#records.flush();
      if (this.#clock.monotonicMs() - startedMs < quickFlushMs) break;
    }
    await this.#gate.run(async () => {
      await this.#records.flush();
      await this.#records.delete(lsns);
    });
    for (let at = 0; at < lsns.length; at += requestsPerWrite) {
      const step = lsns.slice(at, at + requestsPerWrite);
      this.#onDone(step);
      for (const lsn of step) this.#requested.delete(lsn);
      this.#covered -= step.length;
      this.#flushing = Math.max(0, this.#flushing - step.length);
    }
    // Consecutive sweeps share one compaction, so that the surviving values are rewritten only once.
    this.#swept = this.#swept.concat(lsns);
    if (this.#covered === 0 || !this.#isDueAgain || this.#swept.length >= sweptMax)
      this.#reclaimer.deleted(this.#swept.splice(0));
    this.#onSwept(lsns.length);
  }

  /** Starts no further sweep and waits for the one in progress. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#reclaimer.stop();
    await this.#sweeping;
  }
}
