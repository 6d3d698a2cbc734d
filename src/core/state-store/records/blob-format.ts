/** The byte layouts and names of blob files, and of the pointers into them (docs/formats/state-store.md). */
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';

/** A byte range of a blob file, at its original offset. The offset remains its address after a compaction. */
export interface Extent {
  readonly offset: number;
  readonly bytes: number;
}

/**
 * A file spans at most this many LSNs, starting at the one in its name. This bounds the lookups needed to find its live
 * values.
 */
export const blobLsnsMax = 4096;

/**
 * A `blob` file holds the values. A `thinned` file is an empty marker, which says that some of them were deleted. A
 * `compacting` file is the compacted copy that will replace the `blob` file.
 */
export type BlobNameKind = 'blob' | 'thinned' | 'compacting';

export const blobName = (firstLsn: Lsn, kind: BlobNameKind): string => `${String(firstLsn).padStart(16, '0')}.${kind}`;

/** @returns undefined for the database's own files */
export function parseBlobName(name: string): { readonly firstLsn: Lsn; readonly kind: BlobNameKind } | undefined {
  const match = /^(\d{16})\.(blob|thinned|compacting)$/.exec(name);
  return match === null ? undefined : { firstLsn: asLsn(Number(match[1])), kind: match[2] as BlobNameKind };
}

const pointerBytes = 12;

/** A value's checksum, inverted, so that an intact value and a pointer are never mistaken for each other. */
const pointerChecksum = (crc32: Crc32, key: Uint8Array, pointer: Uint8Array): number =>
  ~crc32(key, crc32(pointer.subarray(4))) >>> 0;

/**
 * A pointer, `checksum u32 | offset u32 | bytes u32`, is stored in the database in place of a value that is in a blob
 * file.
 */
export function encodePointer(crc32: Crc32, key: Uint8Array, { offset, bytes }: Extent): Uint8Array {
  const pointer = Buffer.allocUnsafe(pointerBytes);
  pointer.writeUInt32BE(offset, 4);
  pointer.writeUInt32BE(bytes, 8);
  pointer.writeUInt32BE(pointerChecksum(crc32, key, pointer), 0);
  return pointer;
}

/** @returns undefined when the bytes are not a valid pointer: an inline value, or corrupt */
export function decodePointer(crc32: Crc32, key: Uint8Array, stored: Uint8Array): Extent | undefined {
  if (stored.length !== pointerBytes) return undefined;
  const view = new DataView(stored.buffer, stored.byteOffset, stored.length);
  if (view.getUint32(0) !== pointerChecksum(crc32, key, stored)) return undefined;
  return { offset: view.getUint32(4), bytes: view.getUint32(8) };
}

const version = 1;
/** The header begins with `checksum u32 | version u16 | count u16`, and `count` extents follow. */
export const fixedHeaderBytes = 8;
const headerBytesOf = (extents: number): number => fixedHeaderBytes + 8 * extents;

/**
 * @param kept in a compacted file, the extents that follow the header back to back; empty if all values are at their
 *   original offsets
 */
export function encodeHeader(crc32: Crc32, kept: readonly Extent[]): Uint8Array {
  const header = Buffer.allocUnsafe(headerBytesOf(kept.length));
  let at = header.writeUInt16BE(kept.length, header.writeUInt16BE(version, 4));
  for (const { offset, bytes } of kept) at = header.writeUInt32BE(bytes, header.writeUInt32BE(offset, at));
  header.writeUInt32BE(crc32(header.subarray(4)), 0);
  return header;
}

/** Returns the size of the whole header, computed from its fixed part. */
export const declaredHeaderBytes = (fixed: Buffer): number => headerBytesOf(fixed.readUInt16BE(6));

/** @returns undefined when the header is corrupt */
export function decodeHeader(crc32: Crc32, header: Buffer): Extent[] | undefined {
  if (header.readUInt32BE(0) !== crc32(header.subarray(4)) || header.readUInt16BE(4) !== version) return undefined;
  const kept: Extent[] = [];
  for (let at = fixedHeaderBytes; at < header.length; at += 8)
    kept.push({ offset: header.readUInt32BE(at), bytes: header.readUInt32BE(at + 4) });
  return kept;
}

/** Returns an extent's position in a file whose header lists `kept`, or undefined if the extent was not kept. */
export function extentPosition(kept: readonly Extent[], wanted: Extent): number | undefined {
  if (kept.length === 0) return wanted.offset;
  let position = headerBytesOf(kept.length);
  for (const extent of kept) {
    if (extent.offset <= wanted.offset && endOf(wanted) <= endOf(extent))
      return position + wanted.offset - extent.offset;
    position += extent.bytes;
  }
  return undefined;
}

/** Sorts the extents, and merges those that touch or overlap. */
export function joinExtents(extents: readonly Extent[]): Extent[] {
  const joined: Extent[] = [];
  for (const extent of extents.toSorted((a, b) => a.offset - b.offset)) {
    const last = joined.at(-1);
    if (last === undefined || extent.offset > endOf(last)) joined.push(extent);
    else joined[joined.length - 1] = { offset: last.offset, bytes: Math.max(endOf(last), endOf(extent)) - last.offset };
  }
  return joined;
}

/** Returns the size of a compacted file that keeps these extents. */
export const compactedBytes = (kept: readonly Extent[]): number =>
  kept.reduce((sum, { bytes }) => sum + bytes, headerBytesOf(kept.length));

export const endOf = ({ offset, bytes }: Extent): number => offset + bytes;
