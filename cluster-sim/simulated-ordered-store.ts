/**
 * {@link OrderedStore} in memory, with the faults that a database and its disk have, deterministic by its random numbers
 * and clock. It keeps the port's contract as unkindly as the contract allows: what may be lost in a crash is lost at
 * random, what may survive survives at random.
 */
import { crc32 } from 'node:zlib';
import { assert } from '../src/lib/base/assert.js';
import { type Clock, sleep } from '../src/lib/base/ports/clock.js';
import { nextInteger, type Random } from '../src/lib/base/ports/random.js';
import { keyString } from '../src/core/state-store/common/key-strings.js';
import {
  type InclusiveKeyRange,
  memtableEntryCharge,
  type OrderedStore,
  type OrderedStoreOptions,
  type OrderedStoreProvider,
  type PurgeStep,
  type StoreEntry,
  StoreFailure,
  type StoreOperation,
  type StoreRange,
  type StoreSnapshot,
} from '../src/core/state-store/common/ordered-store.js';
import { checksumBytes, seal } from '../src/core/state-store/common/sealed-values.js';
import { SortedKeys } from '../src/core/state-store/common/sorted-keys.js';

export interface SimulatedStoreFaults {
  /** Of 1,000 writes, how many fail. */
  writeFailuresPerMille: number;
  /** Of 1,000 flushes, how many fail; the database then has a background error until it is reopened. */
  flushFailuresPerMille: number;
  /** Of 1,000 reads, how many fail (EIO, no file descriptor); the database goes on, and the next one may succeed. */
  readFailuresPerMille: number;
  writeMsMax: number;
  readMsMax: number;
  flushMsMin: number;
  flushMsMax: number;
  /** Deleted and replaced values stay in the files until they are purged. */
  keepsDeleted?: boolean;
  /** A deliberate bug: a database opens with what its own log replays after a power loss, holes and all. */
  keepsLog?: boolean;
  /** A deliberate bug: what rots has a right checksum all the same, as if nobody looked at it. */
  sealsRot?: boolean;
}

/** What the disk under the databases does to their writes and flushes. */
export interface StoreDisk {
  /** They take so many times as long, but no more than `slowerMsMax` longer. */
  readonly slowness: number;
  /** So long nothing is done yet. */
  readonly hangMs: number;
  /** Writes and flushes fail. */
  readonly isFull?: boolean;
}

const soundDisk: StoreDisk = { slowness: 1, hangMs: 0 };
/** What outlasts the fault by minutes would show nothing more, and stores have slow writes of their own beside a slow disk. */
const slowerMsMax = 5000;
const slower = (ms: number, slowness: number): number => Math.min(slowness * ms, ms + slowerMsMax);

export const noStoreFailures = { writeFailuresPerMille: 0, flushFailuresPerMille: 0, readFailuresPerMille: 0 };

export const noStoreFaults: SimulatedStoreFaults = {
  ...noStoreFailures,
  writeMsMax: 0.2,
  readMsMax: 0.2,
  flushMsMin: 5,
  flushMsMax: 400,
};

/**
 * A copy of the operations of one write. Keys and values are kept as strings of one byte a unit: a string is a good deal
 * less for the garbage collector than a buffer is, and nobody can change it.
 */
interface NamedOperations {
  readonly names: readonly string[];
  /** Undefined of a deletion. */
  readonly values: readonly (string | undefined)[];
}

/** A batch that is not known to be durable, with what it takes to take it back. */
interface Batch {
  readonly operations: NamedOperations;
  /** What each operation replaced; undefined where there was nothing. */
  readonly replaced: (string | undefined)[];
  readonly charge: number;
}

/** A value in its place: replacing it takes one search for the key, not two. */
interface Cell {
  value: string;
}

interface NamedRange {
  readonly from: string;
  readonly to: string;
  readonly limit: number;
  readonly reverse: boolean;
}

type OnEntry = (name: string, value: string) => boolean;

/**
 * What a directory holds. What a reader of the open database sees is in cells; batches that are not durable are
 * taken back in a crash, which happens far less often than writes do.
 */
class Contents {
  readonly #cells = new Map<string, Cell>();
  readonly #keys = new SortedKeys();
  /** Oldest first. */
  readonly recent: Batch[] = [];
  /** The values that no key has any more, and that the files still hold. Undefined if they are not kept. */
  readonly deleted: Set<{ readonly name: string; readonly value: string }> | undefined;

  constructor(keepsDeleted: boolean) {
    this.deleted = keepsDeleted ? new Set() : undefined;
  }

  get(name: string): string | undefined {
    return this.#cells.get(name)?.value;
  }

  /** Names of the range, as {@link OrderedStore.scan} is asked for it. */
  namesIn(from: string, to: string, limit = Number.POSITIVE_INFINITY, reverse = false): string[] {
    return reverse ? this.#keys.reversedRange(from, to, limit) : this.#keys.range(from, to, limit);
  }

  /** As {@link OrderedStore.scan}, until `onEntry` answers false. */
  visit({ from, to, limit, reverse }: NamedRange, onEntry: OnEntry): void {
    for (const name of this.namesIn(from, to, limit, reverse)) {
      const value = this.get(name);
      if (value !== undefined && !onEntry(name, value)) return;
    }
  }

  write(operations: NamedOperations, charge: number): void {
    const replaced = this.#apply(operations);
    this.recent.push({ operations, replaced, charge });
    if (this.deleted === undefined) return;
    for (const [at, value] of replaced.entries())
      if (value !== undefined) this.deleted.add({ name: operations.names[at] as string, value });
  }

  /** The `count` oldest recent batches become durable. */
  persist(count: number): void {
    this.recent.splice(0, count);
  }

  /** Takes back what is not durable. Answers the batches, oldest first. */
  forgetRecent(): readonly Batch[] {
    const batches = this.recent.splice(0);
    for (const { operations, replaced } of batches.toReversed()) {
      const { names } = operations;
      for (let at = names.length - 1; at >= 0; at -= 1) this.#set(names[at] as string, replaced[at]);
    }
    return batches;
  }

  /** Returns what a crash is sure to leave. */
  durableCopy(): Contents {
    const copy = new Contents(this.deleted !== undefined);
    for (const name of this.namesIn('', endOfNames)) copy.#set(name, this.get(name));
    copy.recent.push(...this.recent);
    copy.forgetRecent();
    return copy;
  }

  /** Durable at once. */
  applyDurably(operations: NamedOperations): void {
    this.#apply(operations);
  }

  /** Damages every version of a value that there is. */
  replaceValue(name: string, damaged: string): void {
    this.#set(name, damaged);
    for (const { operations, replaced } of this.recent) {
      operations.names.forEach((other, at) => {
        if (other === name && replaced[at] !== undefined) replaced[at] = damaged;
      });
    }
  }

  /** Answers what was there before. */
  #apply({ names, values }: NamedOperations): (string | undefined)[] {
    const replaced: (string | undefined)[] = [];
    for (let at = 0; at < names.length; at += 1) replaced.push(this.#set(names[at] as string, values[at]));
    return replaced;
  }

  /** Answers what was there before. */
  #set(name: string, value: string | undefined): string | undefined {
    const cell = this.#cells.get(name);
    if (cell === undefined) {
      if (value === undefined) return undefined;
      this.#cells.set(name, { value });
      this.#keys.add(name);
      return undefined;
    }
    const before = cell.value;
    if (value !== undefined) cell.value = value;
    else {
      this.#cells.delete(name);
      this.#keys.delete(name);
    }
    return before;
  }
}

/** All entries of one moment, in order. */
class View {
  readonly #names: readonly string[];
  readonly #values: readonly string[];

  constructor(contents: Contents) {
    this.#names = contents.namesIn('', endOfNames);
    this.#values = this.#names.map((name) => contents.get(name) as string);
  }

  get(name: string): string | undefined {
    const at = lowerBound(this.#names, name);
    return this.#names[at] === name ? this.#values[at] : undefined;
  }

  visit({ from, to, limit, reverse }: NamedRange, onEntry: OnEntry): void {
    const [begin, end] = [lowerBound(this.#names, from), lowerBound(this.#names, to)];
    const count = Math.min(end - begin, limit);
    for (let nth = 0; nth < count; nth += 1) {
      const at = reverse ? end - 1 - nth : begin + nth;
      if (!onEntry(this.#names[at] as string, this.#values[at] as string)) return;
    }
  }
}

/** Above every string of one byte a unit. */
const endOfNames = '\u0100';

/** One per simulated node: its databases, by directory. They survive `crash`. */
export class SimulatedStoreProvider implements OrderedStoreProvider {
  readonly faults: SimulatedStoreFaults;
  /** As it is now. What is read comes from the page cache. */
  disk: () => StoreDisk = () => soundDisk;
  /** Told of each write and flush that begins; the process may end by it. */
  onOperation: () => void = () => {};
  onReadFailure: () => void = () => {};
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #contents = new Map<string, Contents>();
  readonly #open = new Map<string, SimulatedStore>();

  constructor(parts: { clock: Clock; random: Random; faults?: SimulatedStoreFaults }) {
    this.#clock = parts.clock;
    this.#random = parts.random;
    this.faults = parts.faults ?? { ...noStoreFaults };
  }

  /** A name for a database that is made in a directory: the directory, unless there is one of that name, open or not. */
  unusedName(directory: string): string {
    let name = directory;
    for (let again = 2; this.has(name); again += 1) name = `${directory}~${again}`;
    return name;
  }

  /** A database exists from its first opening on. */
  has(name: string): boolean {
    return this.#contents.has(name);
  }

  /** The keys and values in a database's files, live or not. */
  bytesInFiles(name: string): Uint8Array[] {
    const contents = this.#contents.get(name);
    const live = contents?.namesIn('', endOfNames).map((key) => key + contents.get(key)) ?? [];
    return [...live, ...Array.from(contents?.deleted ?? [], (entry) => entry.name + entry.value)].map(bytesOf);
  }

  async open(directory: string, options: OrderedStoreOptions): Promise<OrderedStore> {
    if (this.#open.has(directory)) throw new StoreFailure(`${directory} is open already`);
    let contents = this.#contents.get(directory);
    if (contents === undefined) {
      contents = new Contents(this.faults.keepsDeleted === true);
      this.#contents.set(directory, contents);
    }
    const store = new SimulatedStore({
      directory,
      contents,
      options,
      faults: this.faults,
      disk: () => this.disk(),
      onOperation: () => this.onOperation(),
      onReadFailure: () => this.onReadFailure(),
      clock: this.#clock,
      random: this.#random,
      onClose: () => this.#open.delete(directory),
    });
    this.#open.set(directory, store);
    await sleep(this.#clock, this.faults.readMsMax);
    return store;
  }

  /** The process dies, or the power fails: every open database stops in the middle of what it does; nothing of it settles any more. */
  crash(): void {
    for (const store of [...this.#open.values()]) store.crash();
  }

  /** Replaces all databases by what a crash would leave of another node's; to be preceded by a crash. */
  fillFrom(other: SimulatedStoreProvider): void {
    this.#contents.clear();
    this.addFrom(other, '');
  }

  /** Adds what a crash would leave of another node's databases, with a prefix before their names. */
  addFrom(other: SimulatedStoreProvider, prefix: string): void {
    for (const [name, contents] of other.#contents) this.#contents.set(prefix + name, contents.durableCopy());
  }

  copy(from: string, to: string): void {
    const contents = this.#contents.get(from);
    if (contents !== undefined) this.#contents.set(to, contents.durableCopy());
  }

  /** Moves a database, as a restorer does that built it beside its place. */
  rename(from: string, to: string): void {
    const contents = this.#contents.get(from);
    assert(contents !== undefined && !this.#open.has(from), () => `${from} is no closed database`);
    this.#contents.delete(from);
    this.#contents.set(to, contents);
  }

  /** Deletes the closed databases at and below a directory. */
  remove(directory: string): void {
    for (const path of [...this.#contents.keys()]) {
      if (path !== directory && !path.startsWith(`${directory}/`)) continue;
      assert(!this.#open.has(path), () => `${path} is open`);
      this.#contents.delete(path);
    }
  }

  /** Flips a random bit of a random value, of a key in [from, to). @returns the key, or undefined when there is none */
  rot(directory: string, from?: Uint8Array, to?: Uint8Array): Uint8Array | undefined {
    const contents = this.#contents.get(directory);
    const first = from === undefined ? '' : keyString(from);
    const names = contents?.namesIn(first, to === undefined ? endOfNames : keyString(to)) ?? [];
    const name = names[names.length === 0 ? 0 : nextInteger(this.#random, names.length)];
    const sound = name === undefined ? undefined : contents?.get(name);
    if (contents === undefined || name === undefined || sound === undefined || sound.length === 0) return undefined;
    const value = bytesOf(sound);
    const at = nextInteger(this.#random, value.length);
    value[at] = (value[at] ?? 0) ^ (1 << nextInteger(this.#random, 8));
    const key = bytesOf(name);
    const served = this.faults.sealsRot === true ? seal(crc32, key, value.subarray(checksumBytes)) : value;
    contents.replaceValue(name, keyString(served));
    return key;
  }
}

interface Parts {
  readonly directory: string;
  readonly contents: Contents;
  readonly options: OrderedStoreOptions;
  readonly faults: SimulatedStoreFaults;
  readonly disk: () => StoreDisk;
  readonly onOperation: () => void;
  readonly onReadFailure: () => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly onClose: () => void;
}

class SimulatedStore implements OrderedStore {
  readonly #parts: Parts;
  readonly #contents: Contents;
  /** Undefined when no write is under way. */
  #lastWrite: Promise<void> | undefined;
  /** Recent batches at the start of the oldest flush under way; they and later ones may be durable. */
  #flushesUnderWay: { batches: number }[] = [];
  readonly #views = new Set<View>();
  #failed: StoreFailure | undefined;
  #crashed = false;
  #closed = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#contents = parts.contents;
  }

  write(operations: readonly StoreOperation[]): Promise<void> {
    this.#parts.onOperation();
    const copy = namedOf(operations);
    const charge = memtableCharge(operations);
    if (this.#writesAtOnce()) {
      this.#contents.write(copy, charge);
      return done;
    }
    const write =
      this.#lastWrite === undefined ? this.#write(copy, charge) : this.#lastWrite.then(() => this.#write(copy, charge));
    const settled = (): void => {
      if (this.#lastWrite === last) this.#lastWrite = undefined;
    };
    const last = write.then(settled, settled);
    this.#lastWrite = last;
    return write;
  }

  /** Nothing is to be waited for, and nothing can go wrong. */
  #writesAtOnce(): boolean {
    const { writeMsMax, writeFailuresPerMille } = this.#parts.faults;
    const { hangMs, isFull = false } = this.#parts.disk();
    const isSound = writeMsMax === 0 && hangMs === 0 && !isFull && !this.#crashed;
    return isSound && writeFailuresPerMille === 0 && this.#lastWrite === undefined && this.#failed === undefined;
  }

  async #write(operations: NamedOperations, charge: number): Promise<void> {
    const { writeMsMax, writeFailuresPerMille } = this.#parts.faults;
    const { slowness, hangMs } = this.#parts.disk();
    if (writeMsMax > 0 || hangMs > 0 || this.#crashed) await this.#delay(0, slower(writeMsMax, slowness), hangMs);
    this.#throwFailure();
    this.#requireSpace();
    if (this.#strikes(writeFailuresPerMille)) throw this.#fail('a write failed');
    this.#contents.write(operations, charge);
  }

  get(key: Uint8Array): Uint8Array | undefined {
    this.#beforeRead();
    return valueIn(this.#contents, key);
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    this.#beforeRead();
    const values = keys.map((key) => valueIn(this.#contents, key));
    await this.#delay(0, this.#parts.faults.readMsMax);
    return values;
  }

  async scan(range: StoreRange): Promise<StoreEntry[]> {
    this.#beforeRead();
    const entries = scanOf(this.#contents, range);
    await this.#delay(0, this.#parts.faults.readMsMax);
    return entries;
  }

  snapshot(): StoreSnapshot {
    this.#throwClosed();
    const view = new View(this.#contents);
    this.#views.add(view);
    return {
      get: (key) => {
        this.#beforeRead();
        return valueIn(view, key);
      },
      scan: async (range) => {
        this.#beforeRead();
        const entries = scanOf(view, range);
        await this.#delay(0, this.#parts.faults.readMsMax);
        return entries;
      },
      close: () => Promise.resolve(void this.#views.delete(view)),
    };
  }

  async flush(): Promise<void> {
    this.#throwFailure();
    this.#parts.onOperation();
    const { contents, faults } = this.#parts;
    const underWay = { batches: contents.recent.length };
    this.#flushesUnderWay.push(underWay);
    const { slowness, hangMs } = this.#parts.disk();
    await this.#delay(slower(faults.flushMsMin, slowness), slower(faults.flushMsMax, slowness), hangMs);
    this.#throwFailure();
    this.#requireSpace();
    if (this.#strikes(faults.flushFailuresPerMille)) throw this.#fail('a flush failed');
    this.#flushesUnderWay.splice(this.#flushesUnderWay.indexOf(underWay), 1);
    const { batches } = underWay;
    contents.persist(batches);
    for (const other of this.#flushesUnderWay) other.batches = Math.max(0, other.batches - batches);
  }

  compactRange(): Promise<void> {
    return this.flush();
  }

  async planPurge(ranges: readonly InclusiveKeyRange[]): Promise<PurgeStep[]> {
    const { deleted } = this.#contents;
    if (deleted === undefined) return [];
    const unseen = [...deleted].filter(({ name, value }) => [...this.#views].every((view) => view.get(name) !== value));
    const within = unseen.filter(({ name }) =>
      ranges.some(({ from, to }) => keyString(from) <= name && name <= keyString(to)),
    );
    await this.flush();
    const step = async (): Promise<void> => {
      await this.flush();
      for (const entry of within) deleted.delete(entry);
    };
    return [step];
  }

  async approximateBytes(from: Uint8Array, to: Uint8Array): Promise<number> {
    this.#beforeRead();
    let bytes = 0;
    for (const name of this.#contents.namesIn(keyString(from), keyString(to)))
      bytes += name.length + (this.#contents.get(name)?.length ?? 0);
    await this.#delay(0, this.#parts.faults.readMsMax);
    return bytes;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#failed ??= new StoreFailure(`${this.#parts.directory} is closed`);
    await this.#lastWrite;
    await this.#delay(0, this.#parts.faults.readMsMax);
    this.#end();
  }

  crash(): void {
    this.#crashed = true;
    this.#failed ??= new StoreFailure(`${this.#parts.directory} crashed`);
    this.#end();
  }

  /** What is not durable is lost, unless the database may have made it durable by itself. */
  #end(): void {
    if (this.#closed) return;
    this.#closed = true;
    const { contents, options, random } = this.#parts;
    let survivorsMin = contents.recent.length;
    const charge = contents.recent.reduce((sum, batch) => sum + batch.charge, 0);
    if (charge > options.writeBufferBytes) survivorsMin = 0;
    for (const { batches } of this.#flushesUnderWay) survivorsMin = Math.min(survivorsMin, batches);
    const mayPersist = charge > options.writeBufferBytes || this.#flushesUnderWay.length > 0;
    if (mayPersist && nextInteger(random, 2) === 1) {
      contents.persist(survivorsMin + nextInteger(random, contents.recent.length - survivorsMin + 1));
    }
    const lost = contents.forgetRecent();
    if (this.#parts.faults.keepsLog === true) {
      for (const { operations } of lost) if (nextInteger(random, 4) > 0) contents.applyDurably(operations);
    }
    this.#parts.onClose();
  }

  async #delay(msMin: number, msMax: number, hangMs = 0): Promise<void> {
    const { clock, random } = this.#parts;
    if (hangMs > 0) await sleep(clock, hangMs);
    if (msMax > 0) await sleep(clock, msMin + ((msMax - msMin) * nextInteger(random, 1024)) / 1024);
    // A promise of its own: one that all waited for would keep every crashed process of every run in memory.
    if (this.#crashed) await new Promise<never>(() => {});
  }

  #strikes(perMille: number): boolean {
    return perMille > 0 && nextInteger(this.#parts.random, 1000) < perMille;
  }

  #requireSpace(): void {
    if (this.#parts.disk().isFull === true) throw this.#fail('the disk is full');
  }

  #throwFailure(): void {
    if (this.#failed !== undefined) throw this.#failed;
  }

  /** One that fails says nothing about the next: unlike a write, it leaves no hole. */
  #beforeRead(): void {
    this.#throwClosed();
    const { faults, directory, onReadFailure } = this.#parts;
    if (!this.#strikes(faults.readFailuresPerMille)) return;
    onReadFailure();
    throw new StoreFailure(`a read failed (${directory}, simulated)`);
  }

  #throwClosed(): void {
    if (this.#closed) throw new StoreFailure(`${this.#parts.directory} is closed`);
  }

  #fail(what: string): StoreFailure {
    this.#failed ??= new StoreFailure(`${what} (${this.#parts.directory}, simulated)`);
    return this.#failed;
  }
}

const done = Promise.resolve();

function namedOf(operations: readonly StoreOperation[]): NamedOperations {
  const names: string[] = [];
  const values: (string | undefined)[] = [];
  for (const operation of operations) {
    const { key } = operation;
    assert(key.length > 0 && key[0] !== 0, () => 'a key begins with a byte above 0x00');
    names.push(keyString(key));
    values.push(operation.type === 'put' ? keyString(operation.value) : undefined);
  }
  return { names, values };
}

function bytesOf(text: string): Uint8Array {
  return Buffer.from(text, 'latin1');
}

function lowerBound(names: readonly string[], name: string): number {
  let low = 0;
  let high = names.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((names[middle] as string) < name) low = middle + 1;
    else high = middle;
  }
  return low;
}

function valueIn(entries: Contents | View, key: Uint8Array): Uint8Array | undefined {
  const value = entries.get(keyString(key));
  return value === undefined ? undefined : bytesOf(value);
}

function scanOf(entries: Contents | View, { from, to, limit, reverse = false, maxBytes }: StoreRange): StoreEntry[] {
  const bytesMax = maxBytes ?? Number.POSITIVE_INFINITY;
  const found: StoreEntry[] = [];
  let bytes = 0;
  if (bytesMax <= 0) return found;
  entries.visit({ from: keyString(from), to: keyString(to), limit, reverse }, (name, value) => {
    found.push({ key: bytesOf(name), value: bytesOf(value) });
    bytes += name.length + value.length;
    return bytes < bytesMax;
  });
  return found;
}

/** Returns the total {@link memtableEntryCharge} of the operations. */
export function memtableCharge(operations: readonly StoreOperation[]): number {
  let charge = 0;
  for (const operation of operations) {
    charge += memtableEntryCharge(operation.key.length + (operation.type === 'put' ? operation.value.length : 0));
  }
  return charge;
}
