import { assert } from '../../base/assert.js';
import { asLsn, type Lsn } from '../../base/ids.js';
import type { IndexEntry, IndexWrite } from '../../base/state-machine.js';
import { keyString } from '../common/key-strings.js';
import { memtableEntryCharge, type StoreEntry } from '../common/ordered-store.js';
import { bytesOfAll } from '../common/pieces.js';
import {
  type AppliedMark,
  deletionEntryBytes,
  indexEntryBytes,
  logicalIndexKey,
  markCharge,
} from '../common/sealed-values.js';
import { SortedKeys } from '../common/sorted-keys.js';
import type { RecordsWrite } from '../common/types.js';

/** Effects that become part of the state together. */
export interface HeldBatch {
  readonly records: readonly RecordsWrite[];
  readonly index: readonly IndexWrite[];
  /** Requests of physical deletions that are made by it. */
  readonly requested: readonly Lsn[];
  /** Requests that are carried out, and go. */
  readonly doneWith: readonly Lsn[];
  /** As of these effects. */
  readonly mark: AppliedMark;
}

/** Of the index. */
export interface HeldRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly limit: number;
  readonly reverse?: boolean;
}

/** Beside a records value in memory: its place in a map, and the objects around it. */
const recordsOverheadBytes = 128;

/**
 * Index writes of consecutive batches, which reach the database together: of several writes to one key only the newest.
 * The database holds a state of the replica only when all of one is written.
 */
export class Generation {
  readonly number: number;
  readonly sinceMs: number;
  readonly index = new Map<string, IndexWrite>();
  /** Requests of physical deletions: made, or done with. */
  readonly requests = new Map<Lsn, 'made' | 'done'>();
  mark: AppliedMark;
  /** Upper bound of the memtable bytes that it takes. */
  charge: number = markCharge;
  dirtyBytes = 0;
  /** Takes no further batch. */
  isCut = false;
  /** In the order of their keys; made when somebody asks for a range. */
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

  /** The first `count` keys with `from <= key < to` in scan order. */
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
 * {@link Generation}s. Readers check the buffer first. A value is removed only once its database has it, and a
 * generation once the index has all of it. So a reader never misses a write.
 */
export class HeldWrites {
  readonly #generationChargeMax: number;
  /** In the order of their LSNs, without those that the database has. */
  readonly #records = new Map<Lsn, RecordsWrite>();
  /** Oldest first; only the newest may still take batches. */
  readonly #generations: Generation[] = [];
  #number = 0;
  #recordsBytes = 0;
  #newestRecordsLsn = asLsn(0);

  constructor(generationChargeMax: number) {
    this.#generationChargeMax = generationChargeMax;
  }

  get isEmpty(): boolean {
    return this.#generations.length === 0;
  }

  /** Of records that wait for their database. */
  get recordsBytes(): number {
    return this.#recordsBytes;
  }

  /** Upper bound of the memtable bytes that the index writes will take. */
  get indexCharge(): number {
    let charge = 0;
    for (const generation of this.#generations) charge += generation.charge;
    return charge;
  }

  get bytes(): number {
    return this.#recordsBytes + this.indexCharge;
  }

  /** What the generations count as unflushed. */
  get dirtyBytes(): number {
    return this.#generations.reduce((sum, generation) => sum + generation.dirtyBytes, 0);
  }

  get sinceMs(): number | undefined {
    return this.#generations[0]?.sinceMs;
  }

  /** Requests of physical deletions that the index database does not hold. */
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

  /** Of all records that were ever held; 0 before there were any. */
  get newestRecordsLsn(): Lsn {
    return this.#newestRecordsLsn;
  }

  #begin(nowMs: number, mark: AppliedMark): Generation {
    const last = this.#generations.at(-1);
    if (last !== undefined) last.isCut = true;
    const generation = new Generation(++this.#number, nowMs, mark);
    this.#generations.push(generation);
    return generation;
  }

  /** What comes from here on is of a later generation. Answers the number of the last one; undefined when nothing is held. */
  cut(): number | undefined {
    const last = this.#generations.at(-1);
    if (last !== undefined) last.isCut = true;
    return last?.number;
  }

  /** Which the index database is to take next: it does not change any more. */
  cutOldest(): Generation | undefined {
    const [oldest] = this.#generations;
    if (oldest !== undefined) oldest.isCut = true;
    return oldest;
  }

  /** Whether the generation of this number has not been released. */
  holds(number: number): boolean {
    const [oldest] = this.#generations;
    return oldest !== undefined && oldest.number <= number;
  }

  /** The index database has all of the oldest generation. */
  release(): void {
    this.#generations.shift();
  }

  /** The oldest records up to `lsn`: at least one when there is any, and no more than these bounds with more than one. */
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

  /** The database has these. */
  releaseRecords(writes: readonly RecordsWrite[]): void {
    for (const write of writes) {
      this.#records.delete(write.lsn);
      this.#recordsBytes -= heldBytesOf(write);
    }
  }

  records(lsn: Lsn): RecordsWrite | undefined {
    return this.#records.get(lsn);
  }

  /** The newest held write of a key; undefined when none is held. */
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
   * The newest held writes with `from <= key < to`, in scan order, as far as the `limit`-th that is no deletion at least; a copy
   * that later writes do not touch.
   */
  range({ from, to, limit, reverse = false }: HeldRange): IndexWrite[] {
    if (this.#generations.length === 0) return [];
    const [fromText, toText] = [keyString(from), keyString(to)];
    for (let count = limit; ; count *= 4) {
      const { writes, isWhole } = this.#firstWrites(fromText, toText, count, reverse);
      if (isWhole || writes.length - deletionsOf(writes) >= limit) return writes;
    }
  }

  /** What the first `count` keys of each generation tell: nothing is missing before the last write, nor after it with `isWhole`. */
  #firstWrites(
    from: string,
    to: string,
    count: number,
    reverse: boolean,
  ): { readonly writes: IndexWrite[]; readonly isWhole: boolean } {
    const isAfter = (one: string, other: string): boolean => (reverse ? one < other : one > other);
    const newest = new Map<string, IndexWrite>();
    /** Where the first generation stops that has more. */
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

const heldBytesOf = ({ pieces }: RecordsWrite): number => bytesOfAll(pieces) + recordsOverheadBytes;

const indexCharge = ({ key, value }: IndexWrite): number => memtableEntryCharge(indexEntryBytes(key, value));
const requestCharge = memtableEntryCharge(deletionEntryBytes);

/** Upper bound of the memtable bytes that the index part of a batch takes, without the mark. */
function chargeOf({ index, requested, doneWith }: HeldBatch): number {
  let charge = (requested.length + doneWith.length) * requestCharge;
  for (const write of index) charge += indexCharge(write);
  return charge;
}

/** How many entries a scan below `held` must ask for, to have `limit` left when the held deletions are taken out. */
export const limitBelow = (held: readonly IndexWrite[], limit: number): number => limit + deletionsOf(held);

function deletionsOf(writes: readonly IndexWrite[]): number {
  let deletions = 0;
  for (const { value } of writes) if (value === undefined) deletions++;
  return deletions;
}

/**
 * The entries of a scan as seen through held writes of the same range: the first `limit` of both, the held one where both
 * have a key. `stored` holds the first {@link limitBelow} entries in scan order, so it ends no sooner than the answer.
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
