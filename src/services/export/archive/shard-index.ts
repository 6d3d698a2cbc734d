/** The index entries of one history of one shard, found by listing their names. */
import { LogboomError } from '../../../lib/base/errors.js';
import { isObjectStoreError, type ObjectStore } from '../../../core/object-store/index.js';
import { decodeIndexEntry, entryBytesMax, indexVersion, type ExportIndexEntry } from '../files/index-entry.js';
import { indexBefore, indexName, indexPrefix, parseIndexName, type IndexedRange } from '../files/names.js';
import { damagedObject, missingObject, type ArchivePlace } from './errors.js';
import type { LruCache } from '../../../lib/base/lru-cache.js';

/** The entries whose last seq is `fromSeq` or above, in order. */
export interface IndexListing {
  readonly fromSeq: number;
  readonly ranges: readonly IndexedRange[];
  /** Whether the listing reaches the last entry. */
  readonly isWhole: boolean;
}

export interface ShardIndexParts {
  readonly store: ObjectStore;
  readonly place: ArchivePlace;
  readonly signal: AbortSignal;
  readonly listings: LruCache<IndexListing>;
  readonly entries: LruCache<ExportIndexEntry>;
}

/**
 * The key has both parts, because a store's description omits the endpoint, and an export's name can be reused for
 * another location.
 */
export const cacheKey = ({ place, store }: ShardIndexParts, name: string): string =>
  `${place.archive} ${store.description} ${name}`;

const listLimit = 100;
/** Successive writers can leave several entries for one range. A listing must show up to this many together. */
const variantsMax = 16;
const listedBytes = 128;

export class ShardIndex {
  readonly #parts: ShardIndexParts;
  readonly #history: { readonly shard: number; readonly epoch: number };
  readonly #key: string;

  /** @param nextSeq every entry below this seq is already stored, so that cached listings stay valid */
  constructor(parts: ShardIndexParts, history: { readonly shard: number; readonly epoch: number }, nextSeq: number) {
    this.#parts = parts;
    this.#history = history;
    this.#key = cacheKey(parts, indexBefore(history, nextSeq));
  }

  /** Returns the next few entries, from the one that holds `seq` or comes after it. */
  async from(seq: number): Promise<readonly IndexedRange[]> {
    const { store, signal, listings } = this.#parts;
    // Every call asks for the oldest entry, wherever it then reads.
    const oldest = `${this.#key} oldest`;
    const latest = `${this.#key} read last`;
    for (const known of [listings.get(oldest), listings.get(latest)]) {
      if (known === undefined || known.fromSeq > seq) continue;
      const ranges = known.ranges.filter(({ toSeq }) => toSeq > seq);
      if (known.isWhole || ranges.length >= variantsMax) return ranges;
    }
    const after = indexBefore(this.#history, seq);
    const found = await store.list(indexPrefix(this.#history), { after, limit: listLimit, signal });
    const ranges = found.flatMap(({ name }) => parseIndexName(name) ?? []);
    const listing = { fromSeq: Math.min(seq, ranges[0]?.fromSeq ?? seq), ranges, isWhole: found.length < listLimit };
    listings.set(seq === 0 ? oldest : latest, listing, listedBytes * ranges.length);
    return ranges;
  }

  /**
   * Yields the data objects whose range has one of these seqs below `endSeq`.
   * @param seqs has ascending half-open ranges, as flat pairs
   */
  async *objectsWith(seqs: readonly number[], endSeq = Infinity): AsyncGenerator<string> {
    let at = 0;
    let seq = 0;
    for (;;) {
      while ((seqs[at + 1] ?? Infinity) <= seq) at += 2;
      const fromSeq = seqs[at];
      if (fromSeq === undefined) return;
      seq = Math.max(seq, fromSeq);
      if (seq >= endSeq) return;
      const next = await this.from(seq);
      if (next.length === 0) return;
      const holding = next.filter((range) => range.fromSeq <= seq);
      for (const range of holding) {
        const { object, pieces } = await this.entry(range);
        if (pieces.some(({ rows }) => rows > 0)) yield object;
      }
      seq = Math.min(...next.map((range) => (holding.includes(range) ? range.toSeq : range.fromSeq)));
    }
  }

  /**
   * Returns the end of the last entry for which `isBefore` holds, or `fromSeq` if there is none. All such entries must
   * come first.
   */
  async endOfLast(fromSeq: number, toSeq: number, isBefore: (range: IndexedRange) => boolean): Promise<number> {
    let low = fromSeq;
    for (let high = toSeq; low < high;) {
      const middle = Math.floor((low + high) / 2);
      const [range] = await this.from(middle);
      if (range !== undefined && isBefore(range)) low = range.toSeq;
      else high = Math.max(low, Math.min(middle, range?.fromSeq ?? middle));
    }
    return Math.min(low, toSeq);
  }

  /** @throws LogboomError ARCHIVE_INCOMPLETE, ARCHIVE_CORRUPT, ARCHIVE_REFUSED */
  async entry(range: IndexedRange): Promise<ExportIndexEntry> {
    const { store, place, signal, entries } = this.#parts;
    const name = indexName(this.#history, range);
    const key = cacheKey(this.#parts, name);
    const known = entries.get(key);
    if (known !== undefined) return known;
    const bytes = await store.get(name, { bytesMax: entryBytesMax, signal }).catch((error: unknown) => {
      if (isObjectStoreError(error, 'NOT_FOUND')) throw missingObject(place, range, name);
      const isDamaged = isObjectStoreError(error, 'CORRUPT') || isObjectStoreError(error, 'TOO_LARGE');
      throw isDamaged ? damagedObject(place, range, name) : error;
    });
    const entry = decodeIndexEntry(bytes, range.checksum);
    if (entry === undefined) throw damagedObject(place, range, name);
    if (entry.version !== indexVersion) {
      const message = `The object ${name} has version ${entry.version}, and this node reads ${indexVersion}. Upgrade the node.`;
      throw new LogboomError('ARCHIVE_REFUSED', message, { facts: { archive: place.archive } });
    }
    return entries.set(key, entry, 2 * bytes.length);
  }
}
