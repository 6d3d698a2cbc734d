/** The entries of the cold cache, each of which is one range of one segment. */
import type { ByteRange } from '../../../../lib/base/ports/segment-codec.js';
import type { EvictionList } from './eviction-lists.js';

/** A `scan` entry is a whole file, which a sequential reader uses many times and then never again. */
export type ColdEntryKind = 'index' | 'data' | 'scan';

export class ColdEntry implements ByteRange {
  readonly key: string;
  readonly name: string;
  readonly offset: number;
  readonly length: number;
  readonly diskBytes: number;
  readonly kind: ColdEntryKind;
  /** This becomes undefined once the entry's file is written. */
  bytes: Promise<Uint8Array> | undefined;
  /** Cancels the download while it is queued. */
  queued: AbortController | undefined;
  /** Whether the entry uses or has reserved disk space. */
  hasSpace = false;
  /** An entry with this function does not expire on the disk while it returns true. */
  isWanted: (() => boolean) | undefined;
  isReused = false;
  leases = 0;
  usedMs = 0;

  constructor(facts: Pick<ColdEntry, 'key' | 'name' | 'offset' | 'length' | 'diskBytes' | 'kind'>) {
    this.key = facts.key;
    this.name = facts.name;
    this.offset = facts.offset;
    this.length = facts.length;
    this.diskBytes = facts.diskBytes;
    this.kind = facts.kind;
  }

  get list(): EvictionList {
    if (this.kind === 'index') return this.isReused ? 'reusedIndex' : 'index';
    return this.isReused && this.kind === 'data' ? 'reusedData' : 'data';
  }
}

export class ColdEntries {
  readonly #byName = new Map<string, ColdEntry>();
  readonly #byKey = new Map<string, Set<ColdEntry>>();

  get size(): number {
    return this.#byName.size;
  }

  has({ name }: ColdEntry): boolean {
    return this.#byName.has(name);
  }

  named(name: string): ColdEntry | undefined {
    return this.#byName.get(name);
  }

  /** Returns the entries of one segment, or all entries if no key is given. */
  all(key?: string): Iterable<ColdEntry> {
    return key === undefined ? this.#byName.values() : (this.#byKey.get(key) ?? []);
  }

  covering(key: string, { offset, length }: ByteRange): ColdEntry | undefined {
    for (const entry of this.all(key))
      if (entry.offset <= offset && offset + length <= entry.offset + entry.length) return entry;
    return undefined;
  }

  add(entry: ColdEntry): void {
    this.#byName.set(entry.name, entry);
    this.#byKey.set(entry.key, (this.#byKey.get(entry.key) ?? new Set<ColdEntry>()).add(entry));
  }

  /** Returns whether the entry existed. */
  delete(entry: ColdEntry): boolean {
    const ofSegment = this.#byKey.get(entry.key);
    if (ofSegment?.delete(entry) === true && ofSegment.size === 0) this.#byKey.delete(entry.key);
    return this.#byName.delete(entry.name);
  }
}
