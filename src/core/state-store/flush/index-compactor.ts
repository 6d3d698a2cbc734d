import type { OrderedStore } from '../common/ordered-store.js';
import { endOfKeys, startOfKeys } from '../common/sealed-values.js';

interface Parts {
  readonly index: Pick<OrderedStore, 'approximateBytes' | 'compactRange'>;
  readonly tableBytes: number;
  /** Whether requests for physical deletion are pending. Their sweep will delete more keys. */
  readonly hasRequests: () => boolean;
  /** Flushes all deletions, in a table that spans the whole index. LevelDB rewrites its last level only below such a table. */
  readonly flushAcross: () => Promise<void>;
  /** Runs the work directly after a flush, while nothing is written to the index. */
  readonly whileFlushed: (work: () => Promise<void>) => Promise<void>;
  /** Resolves when the snapshots that are open now are closed. A compaction would keep the values that they can see. */
  readonly snapshotsEnded: () => Promise<void>;
  readonly onFailure: (error: unknown) => void;
}

/** The approximate size of a deleted entry and its tombstone. */
const deadKeyBytes = 64;
/** The share of the index that must be dead to justify rewriting the rest. */
const deadShareMin = 1 / 2;
/**
 * These sizes are multiples of the table size. Less garbage than `deadMin` is not worth a compaction. One step covers
 * at most `stepMax`, because writes wait for it.
 */
const tables = { deadMin: 1 / 16, stepMax: 4 };
/** A key prefix of this length is enough to distinguish any two batches. */
const boundaryBytes = 32;

/**
 * Drops the tombstones of physical deletion from the index database. A scan walks over every tombstone in its range, and over
 * those that follow it, and LevelDB by itself compacts only a level that is full. A restart forgets the count, but each
 * compaction covers the whole index.
 */
export class IndexCompactor {
  readonly #parts: Parts;
  #deadBytes = 0;
  /** The last compaction came before the end of a large deletion, whose rest may be too small to start another. */
  #expectsRest = false;
  #isRunning = false;
  #isStopped = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  deleted(keys: number): void {
    this.#deadBytes += keys * deadKeyBytes;
  }

  flushCompleted(): void {
    if (!this.#isRunning && this.#hasEnoughDead) void this.#run();
  }

  /** Starts no further step. */
  stop(): void {
    this.#isStopped = true;
  }

  get #hasEnoughDead(): boolean {
    return !this.#isStopped && (this.#hasManyDead || (this.#expectsRest && this.#deadBytes > 0));
  }

  get #hasManyDead(): boolean {
    return this.#deadBytes >= tables.deadMin * this.#parts.tableBytes;
  }

  async #run(): Promise<void> {
    const { index, snapshotsEnded, hasRequests, flushAcross, onFailure } = this.#parts;
    this.#isRunning = true;
    try {
      while (this.#hasEnoughDead) {
        const bytes = await index.approximateBytes(startOfKeys, endOfKeys);
        if (this.#deadBytes < deadShareMin * bytes) break;
        await snapshotsEnded();
        if (this.#isStopped) break;
        this.#expectsRest = this.#hasManyDead && hasRequests();
        this.#deadBytes = 0;
        await flushAcross();
        await this.#compact();
      }
    } catch (error) {
      if (!this.#isStopped) onFailure(error);
    }
    this.#isRunning = false;
  }

  async #compact(): Promise<void> {
    const { index, whileFlushed } = this.#parts;
    for (let next: Uint8Array = startOfKeys; next !== endOfKeys && !this.#isStopped;) {
      const from = next;
      const to = await this.#endOfStep(next);
      await whileFlushed(() => index.compactRange(from, to));
      next = to;
    }
  }

  /** Bisects the keys, read as numbers, until the step is neither too large nor very small. */
  async #endOfStep(from: Uint8Array): Promise<Uint8Array> {
    const { index, tableBytes } = this.#parts;
    const bytesMax = tables.stepMax * tableBytes;
    if ((await index.approximateBytes(from, endOfKeys)) <= bytesMax) return endOfKeys;
    let low = numberOf(from);
    let high = numberOf(endOfKeys);
    while (high - low > 1n) {
      const middle = (low + high) / 2n;
      const bytes = await index.approximateBytes(from, keyOf(middle));
      if (bytes > bytesMax) high = middle;
      else if (bytes < bytesMax / 2) low = middle;
      else return keyOf(middle);
    }
    return keyOf(high);
  }
}

const numberOf = (key: Uint8Array): bigint => BigInt(`0x${Buffer.concat([key], boundaryBytes).toString('hex')}`);
const keyOf = (number: bigint): Uint8Array => Buffer.from(number.toString(16).padStart(2 * boundaryBytes, '0'), 'hex');
