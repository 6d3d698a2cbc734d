/**
 * The content of a chunk. Integers are big-endian; docs/formats/snapshots.md has the drawing.
 *
 *     header   "LBSC" | version u8 = 1 | kind u8 (1 records, 2 index, 3 page) | zero u16
 *     records  LSN u64 | value length u32 | value          ascending LSNs
 *     index    key length u16 | key | value length u32 | value      ascending keys
 *     page     like index; see segment-page.ts
 *
 * An object is the content as one zstd frame. Equal entries give equal content.
 */
import { assert } from '../../../lib/base/assert.js';
import { readUint32, readUint64, writeUint32, writeUint64 } from '../../../lib/base/bytes.js';
import { asLsn } from '../../../lib/base/ids.js';
import type { IndexEntry } from '../../../lib/base/state-machine.js';
import type { RecordsEntry } from '../../state-store/index.js';
import { corrupt } from '../common/failures.js';
import type { IndexChunk, ManifestChunk, RecordsChunk } from '../common/types.js';

export type ChunkKind = ManifestChunk['kind'];

const magic = 0x4c425343;
const version = 1;
const kinds: Readonly<Record<ChunkKind, number>> = { records: 1, index: 2, segments: 3 };
export const chunkHeaderBytes = 8;

export const chunkRecordsEntryBytes = (valueBytes: number): number => 12 + valueBytes;
export const chunkIndexEntryBytes = (key: Uint8Array, value: Uint8Array): number => 6 + key.length + value.length;

const firstCapacity = 64 * 1024;

export class ChunkBuilder {
  readonly kind: ChunkKind;
  entries = 0;
  #content: Uint8Array;
  #bytes = chunkHeaderBytes;

  /** @param bytesExpected the content size, if known; avoids repeated copying as the buffer grows */
  constructor(kind: ChunkKind, bytesExpected = firstCapacity) {
    this.kind = kind;
    this.#content = Buffer.allocUnsafe(Math.max(chunkHeaderBytes, bytesExpected));
    writeUint32(this.#content, 0, magic);
    this.#content[4] = version;
    this.#content[5] = kinds[kind];
    this.#content[6] = 0;
    this.#content[7] = 0;
  }

  get bytes(): number {
    return this.#bytes;
  }

  addRecords({ lsn, value }: RecordsEntry): void {
    assert(this.kind === 'records', () => 'records are added to a chunk of index entries');
    const at = this.#grow(chunkRecordsEntryBytes(value.length));
    writeUint64(this.#content, at, lsn);
    writeUint32(this.#content, at + 8, value.length);
    this.#content.set(value, at + 12);
    this.entries += 1;
  }

  addIndex({ key, value }: IndexEntry): void {
    assert(this.kind !== 'records', () => 'index entries are added to a chunk of records');
    const at = this.#grow(chunkIndexEntryBytes(key, value));
    writeIndexEntry(this.#content, at, key, value);
    this.entries += 1;
  }

  /** Returns the content. The builder must not be used afterwards. */
  seal(): Uint8Array {
    return this.#content.subarray(0, this.#bytes);
  }

  #grow(by: number): number {
    const at = this.#bytes;
    this.#bytes += by;
    if (this.#bytes > this.#content.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.#bytes, this.#content.length * 2));
      larger.set(this.#content.subarray(0, at));
      this.#content = larger;
    }
    return at;
  }
}

export function writeIndexEntry(target: Uint8Array, at: number, key: Uint8Array, value: Uint8Array): void {
  assert(key.length > 0 && key.length <= 0xffff, () => `an index key has ${key.length} bytes`);
  target[at] = key.length >>> 8;
  target[at + 1] = key.length;
  target.set(key, at + 2);
  writeUint32(target, at + 2 + key.length, value.length);
  target.set(value, at + 6 + key.length);
}

/**
 * Values are views of the content.
 *
 * @throws LogboomError SNAPSHOT_CORRUPT
 */
export function decodeRecordsChunk(object: string, content: Uint8Array): RecordsEntry[] {
  const entries: RecordsEntry[] = [];
  let at = requireHeader(object, content, 'records');
  let lastLsn = 0;
  while (at < content.length) {
    if (content.length - at < 12) throw corrupt(object, `is damaged: an entry is cut short at byte ${at}`);
    const lsn = readUint64(content, at);
    const length = readUint32(content, at + 8);
    if (!Number.isSafeInteger(lsn) || lsn <= lastLsn) {
      throw corrupt(object, `is damaged: LSN ${lsn} follows LSN ${lastLsn} at byte ${at}`);
    }
    at += 12;
    if (content.length - at < length) throw corrupt(object, `is damaged: the value of LSN ${lsn} is cut short`);
    entries.push({ lsn: asLsn(lsn), value: content.subarray(at, at + length) });
    at += length;
    lastLsn = lsn;
  }
  return entries;
}

/**
 * Keys and values are views of the content.
 *
 * @throws LogboomError SNAPSHOT_CORRUPT
 */
export function decodeIndexChunk(object: string, content: Uint8Array, kind: ChunkKind = 'index'): IndexEntry[] {
  const entries: IndexEntry[] = [];
  let at = requireHeader(object, content, kind);
  let lastKey = new Uint8Array(0);
  const take = (length: number): Uint8Array => {
    if (content.length - at < length) throw corrupt(object, `is damaged: an entry is cut short at byte ${at}`);
    at += length;
    return content.subarray(at - length, at);
  };
  while (at < content.length) {
    const start = at;
    const [high = 0, low = 0] = take(2);
    const key = take(high * 256 + low);
    const value = take(readUint32(take(4), 0));
    if (Buffer.compare(key, lastKey) <= 0) throw corrupt(object, `is damaged: keys do not ascend at byte ${start}`);
    entries.push({ key, value });
    lastKey = key as Uint8Array<ArrayBuffer>;
  }
  return entries;
}

function requireHeader(object: string, content: Uint8Array, kind: ChunkKind): number {
  if (content.length < chunkHeaderBytes || readUint32(content, 0) !== magic) {
    throw corrupt(object, 'is damaged: it is not a snapshot chunk');
  }
  if (content[4] !== version)
    throw corrupt(object, `has chunk format ${content[4]}; this build reads format ${version}`);
  if (content[5] !== kinds[kind] || content[6] !== 0 || content[7] !== 0) {
    throw corrupt(object, `is damaged: it is not a chunk of ${kind}`);
  }
  return chunkHeaderBytes;
}

/**
 * Decodes chunks, and checks their entry count and range against the manifest. The hash is checked elsewhere.
 *
 * @param object name of the chunk's object, for errors
 * @throws LogboomError SNAPSHOT_CORRUPT
 */
export function indexEntriesOf(object: string, chunk: IndexChunk, content: Uint8Array): IndexEntry[] {
  const entries = decodeIndexChunk(object, content);
  const range = [hexOf(entries[0]?.key), hexOf(entries.at(-1)?.key)];
  if (entries.length === chunk.entries && range[0] === chunk.firstKeyHex && range[1] === chunk.lastKeyHex)
    return entries;
  throw corrupt(object, 'does not hold the entries that its manifest describes');
}

/** @throws LogboomError SNAPSHOT_CORRUPT */
export function recordsEntriesOf(object: string, chunk: RecordsChunk, content: Uint8Array): RecordsEntry[] {
  const entries = decodeRecordsChunk(object, content);
  const range = [entries[0]?.lsn, entries.at(-1)?.lsn];
  if (entries.length === chunk.entries && range[0] === chunk.firstLsn && range[1] === chunk.lastLsn) return entries;
  throw corrupt(object, 'does not hold the entries that its manifest describes');
}

export const hexOf = (key: Uint8Array | undefined): string =>
  key === undefined ? '' : Buffer.from(key.buffer, key.byteOffset, key.length).toString('hex');
