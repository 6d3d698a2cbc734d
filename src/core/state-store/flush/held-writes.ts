import { assert } from '../../../lib/base/assert.js';
import { totalBytes } from '../../../lib/base/bytes.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import type { IndexEntry, IndexWrite } from '../../../lib/base/state-machine.js';
import { keyString } from '../common/key-strings.js';
import { type KeyRange, memtableEntryCharge, type StoreEntry } from '../common/ordered-store.js';
import {
  type AppliedMark,
  deletionEntryBytes,
  storedIndexBytes,
  logicalIndexKey,
  markCharge,
} from '../common/sealed-values.js';
import { SortedKeys } from '../common/sorted-keys.js';
import type { RecordsWrite } from '../common/types.js';

/** Effects that become part of the state together. */
export interface HeldBatch {
  readonly records: readonly RecordsWrite[];
  readonly index: readonly IndexWrite[];
  /** New physical deletion requests. */
  readonly requested: readonly Lsn[];
  /** Deletion requests that have been executed, and are removed by this batch. */
  readonly doneWith: readonly Lsn[];
  /** The applied mark after these effects. */
  readonly mark: AppliedMark;
}

/** Memory overhead per buffered records value: its map entry and wrapper objects. */
const recordsOverheadBytes = 128;

/**
 * The index writes of consecutive batches, written to the database together. Only the newest write to each key is kept.
 * The database holds a consistent state only once a whole generation is written.
 */
export class IndexGeneration {
  readonly number: number;
  readonly sinceMs: number;
  readonly index = new Map<string, IndexWrite>();
  /** Physical deletion requests to add ('made') or remove ('done'). */
  readonly requests = new Map<Lsn, 'made' | 'done'>();
  mark: AppliedMark;
  /** An upper bound on the memtable bytes that the generation takes. */
  charge: number = markCharge;
  dirtyBytes = 0;
  /** Whether the generation is closed to further batches. */
  isCut = false;
  /** The keys in sorted order; built at the first range query. */
  #keys: SortedKeys | undefined;

  constructor(number: number, sinceMs: number, mark: AppliedMark) {
    this.number = number;
    this.sinceMs = sinceMs;
    this.mark = mark;
  }

  add({ index, requested, doneWith, mark }: HeldBatch, dirtyBytes: number): void {
    for (const write of index) this.#write(keyString(write.key), write);
    for (const lsn of requested) this.#request(lsn, 'made');
    for (const lsn of doneWith) this.#request(lsn, 'done');
    this.mark = mark;
    this.dirtyBytes += dirtyBytes;
  }

  #write(text: string, write: IndexWrite): void {
    const before = this.index.get(text);
    if (before === undefined) this.#keys?.add(text);
    else this.charge -= indexCharge(before);
    this.charge += indexCharge(write);
    this.index.set(text, write);
  }

  #request(lsn: Lsn, what: 'made' | 'done'): void {
    if (!this.requests.has(lsn)) this.charge += requestCharge;
    this.requests.set(lsn, what);
  }

  /** Returns the first `count` keys with `from <= key < to` in scan order. */
  firstKeys(from: string, to: string, count: number, reverse: boolean): string[] {
    if (this.#keys === undefined) {
      this.#keys = new SortedKeys();
      for (const text of this.index.keys()) this.#keys.add(text);
    }
    return reverse ? this.#keys.reversedRange(from, to, count) : this.#keys.range(from, to, count);
  }
}

/**
 * Buffers the writes that are applied but not yet in the databases: records values by LSN, and index writes in
 * {@link IndexGeneration}s. Readers check the buffer first. A value is removed only once its database has it, and a
 * generation once the index has all of it. So a reader never misses a write.
 */
export class HeldWrites {
  readonly #generationChargeMax: number;
  /** The records not yet in the database, in LSN order. */
  readonly #records = new Map<Lsn, RecordsWrite>();
  /** The generations, oldest first. Only the newest may still take batches. */
  readonly #generations: IndexGeneration[] = [];
  #number = 0;
  #recordsBytes = 0;
  #newestRecordsLsn = asLsn(0);

  constructor(generationChargeMax: number) {
    this.#generationChargeMax = generationChargeMax;
  }

  get isEmpty(): boolean {
    return this.#generations.length === 0;
  }

  get recordsBytes(): number {
    return this.#recordsBytes;
  }

  /** An upper bound of the memtable bytes that the index writes will take. */
  get indexCharge(): number {
    let charge = 0;
    for (const generation of this.#generations) charge += generation.charge;
    return charge;
  }

  get bytes(): number {
    return this.#recordsBytes + this.indexCharge;
  }

  /** The buffered generations' share of the unflushed bytes. */
  get dirtyBytes(): number {
    return this.#generations.reduce((sum, generation) => sum + generation.dirtyBytes, 0);
  }

  get sinceMs(): number | undefined {
    return this.#generations[0]?.sinceMs;
  }

  /** The number of new deletion requests that are not in the index database yet. */
  get requestsMade(): number {
    let made = 0;
    for (const { requests } of this.#generations) for (const what of requests.values()) if (what === 'made') made += 1;
    return made;
  }

  add(batch: HeldBatch, dirtyBytes: number, nowMs: number): void {
    const charge = chargeOf(batch);
    assert(
      markCharge + charge <= this.#generationChargeMax,
      () =>
        `one write to the index takes ${markCharge + charge} bytes of memory, at most ${this.#generationChargeMax} are possible`,
    );
    const last = this.#generations.at(-1);
    const fits = last !== undefined && !last.isCut && last.charge + charge <= this.#generationChargeMax;
    (fits ? last : this.#begin(nowMs, batch.mark)).add(batch, dirtyBytes);
    for (const write of batch.records) {
      this.#records.set(write.lsn, write);
      this.#recordsBytes += heldBytesOf(write);
      this.#newestRecordsLsn = write.lsn;
    }
  }

  /** The highest LSN of any records value ever buffered; 0 if there was none. */
  get newestRecordsLsn(): Lsn {
    return this.#newestRecordsLsn;
  }

  #begin(nowMs: number, mark: AppliedMark): IndexGeneration {
    const last = this.#generations.at(-1);
    if (last !== undefined) last.isCut = true;
    const generation = new IndexGeneration(++this.#number, nowMs, mark);
    this.#generations.push(generation);
    return generation;
  }

  /**
   * Closes the newest generation, so that later batches start a new one. Returns its number, or undefined if the buffer
   * is empty.
   */
  cut(): number | undefined {
    const last = this.#generations.at(-1);
    if (last !== undefined) last.isCut = true;
    return last?.number;
  }

  /** Closes and returns the oldest generation, the next one to be written to the index database. */
  cutOldest(): IndexGeneration | undefined {
    const [oldest] = this.#generations;
    if (oldest !== undefined) oldest.isCut = true;
    return oldest;
  }

  /** Whether the generation of this number has not been released. */
  holds(number: number): boolean {
    const [oldest] = this.#generations;
    return oldest !== undefined && oldest.number <= number;
  }

  /** Drops the oldest generation. Call once the index database has all of it. */
  release(): void {
    this.#generations.shift();
  }

  /** Returns the oldest buffered records up to `lsn`, within the limits. The first one may exceed `bytesMax`. */
  peekRecords(lsn: Lsn, bytesMax: number, countMax: number): RecordsWrite[] {
    const writes: RecordsWrite[] = [];
    let bytes = 0;
    for (const write of this.#records.values()) {
      bytes += heldBytesOf(write);
      if (write.lsn > lsn || (writes.length > 0 && bytes > bytesMax) || writes.length >= countMax) break;
      writes.push(write);
    }
    return writes;
  }

  /** Drops these records from the buffer. Call once the database has them. */
  releaseRecords(writes: readonly RecordsWrite[]): void {
    for (const write of writes) {
      this.#records.delete(write.lsn);
      this.#recordsBytes -= heldBytesOf(write);
    }
  }

  records(lsn: Lsn): RecordsWrite | undefined {
    return this.#records.get(lsn);
  }

  /** Returns the newest buffered write of a key, or undefined if there is none. */
  index(key: Uint8Array): IndexWrite | undefined {
    if (this.#generations.length === 0) return undefined;
    const text = keyString(key);
    for (let at = this.#generations.length - 1; at >= 0; at -= 1) {
      const write = this.#generations[at]?.index.get(text);
      if (write !== undefined) return write;
    }
    return undefined;
  }

  /**
   * Returns the newest buffered write of each key with `from <= key < to`, in scan order. Includes at least `limit`
   * writes that are not deletions, if there are that many. The result is a copy, unaffected by later writes.
   */
  range({ from, to, limit, reverse = false }: KeyRange): IndexWrite[] {
    if (this.#generations.length === 0) return [];
    const fromText = keyString(from);
    const toText = keyString(to);
    for (let count = limit; ; count *= 4) {
      const { writes, isWhole } = this.#firstWrites(fromText, toText, count, reverse);
      if (isWhole || writes.length - deletionsOf(writes) >= limit) return writes;
    }
  }

  /**
   * Merges the first `count` keys of each generation. The result has no gaps up to its last write. With `isWhole`, it
   * covers the whole range.
   */
  #firstWrites(
    from: string,
    to: string,
    count: number,
    reverse: boolean,
  ): { readonly writes: IndexWrite[]; readonly isWhole: boolean } {
    const isAfter = (one: string, other: string): boolean => (reverse ? one < other : one > other);
    const newest = new Map<string, IndexWrite>();
    /** The earliest key at which a generation's list was cut off. Keys after it may be missing. */
    let end: string | undefined;
    for (const generation of this.#generations) {
      const keys = generation.firstKeys(from, to, count, reverse);
      const last = keys.length < count ? undefined : keys.at(-1);
      if (last !== undefined && (end === undefined || isAfter(end, last))) end = last;
      for (const text of keys) {
        const write = generation.index.get(text);
        if (write !== undefined) newest.set(text, write);
      }
    }
    const isWhole = end === undefined;
    if (this.#generations.length === 1) return { writes: [...newest.values()], isWhole };
    const writes = [...newest.entries()]
      .filter(([text]) => end === undefined || !isAfter(text, end))
      .sort(([one], [other]) => (isAfter(one, other) ? 1 : -1))
      .map(([, write]) => write);
    return { writes, isWhole };
  }
}

const heldBytesOf = ({ buffers }: RecordsWrite): number => totalBytes(buffers) + recordsOverheadBytes;

const indexCharge = ({ key, value }: IndexWrite): number => memtableEntryCharge(storedIndexBytes(key, value));
const requestCharge = memtableEntryCharge(deletionEntryBytes);

/** Returns an upper bound of the memtable bytes that the index part of a batch takes, without the mark. */
function chargeOf({ index, requested, doneWith }: HeldBatch): number {
  let charge = (requested.length + doneWith.length) * requestCharge;
  for (const write of index) charge += indexCharge(write);
  return charge;
}

/** Returns how many entries to read from the database, so that `limit` remain after the deletions in `held` are applied. */
export const limitBelow = (held: readonly IndexWrite[], limit: number): number => limit + deletionsOf(held);

function deletionsOf(writes: readonly IndexWrite[]): number {
  let deletions = 0;
  for (const { value } of writes) if (value === undefined) deletions++;
  return deletions;
}

/**
 * Merges a database scan with the buffered writes of the same range, and returns the first `limit` entries. A buffered
 * write overrides a stored entry with the same key. `stored` holds the first {@link limitBelow} entries in scan order,
 * so it reaches at least as far as the result.
 *
 * @param open verifies a stored value, given its physical key
 */
export function mergeHeld(
  stored: readonly StoreEntry[],
  held: readonly IndexWrite[],
  { limit, reverse }: { readonly limit: number; readonly reverse: boolean },
  open: (key: Uint8Array, sealed: Uint8Array) => Uint8Array,
): IndexEntry[] {
  const opened = ({ key, value }: StoreEntry): IndexEntry => ({ key: logicalIndexKey(key), value: open(key, value) });
  if (held.length === 0) return stored.slice(0, limit).map(opened);
  const direction = reverse ? -1 : 1;
  const merged: IndexEntry[] = [];
  let s = 0;
  let h = 0;
  while (merged.length < limit) {
    const below = stored[s];
    const above = held[h];
    if (below === undefined && above === undefined) break;
    const order =
      below === undefined
        ? 1
        : above === undefined
          ? -1
          : Buffer.compare(logicalIndexKey(below.key), above.key) * direction;
    if (order <= 0) s++;
    if (order >= 0) h++;
    if (order < 0 && below !== undefined) merged.push(opened(below));
    else if (above?.value !== undefined) merged.push({ key: above.key, value: above.value });
  }
  return merged;
}
