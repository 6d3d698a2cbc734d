/**
 * A page is a chunk that names the objects of a range of segments. Its entries have the layout of index entries:
 *
 *     key      the last part of the object's name
 *     value    size u64 | place u8 (0 local, 1 remote, 2 missing)
 *
 * Ids sort as text, like the names that begin with them, so the objects of a page are neighbours in a listing.
 */
import { decodeUtf8, encodeUtf8, readUint64, writeUint64 } from '../../../lib/base/bytes.js';
import { corrupt } from '../common/failures.js';
import type { ChunkRange, ManifestSegment, SegmentPage } from '../common/types.js';
import { ChunkBuilder, decodeIndexChunk } from './chunk.js';
import { fileBytesOf, isLocal } from './manifest.js';
import { countBelow, parseSegmentObjectName } from './names.js';

const places = [undefined, 'remote', 'missing'] as const;
const valueBytes = 9;

/** @param segments in the order of their names */
export function buildPage(segments: readonly ManifestSegment[]): ChunkBuilder {
  const builder = new ChunkBuilder('segments');
  const value = new Uint8Array(valueBytes);
  for (const { name, fileBytes, place } of segments) {
    writeUint64(value, 0, fileBytes);
    value[8] = places.indexOf(place);
    builder.addIndex({ key: encodeUtf8(name), value });
  }
  return builder;
}

/** Returns what a manifest says about the page of these segments. */
export const describePage = (segments: readonly ManifestSegment[]): ChunkRange<SegmentPage> => ({
  kind: 'segments',
  firstId: segments[0]?.id ?? 0,
  lastId: segments.at(-1)?.id ?? 0,
  fileBytes: fileBytesOf(segments),
  localBytes: fileBytesOf(segments.filter(isLocal)),
  missing: segments.filter(({ place }) => place === 'missing').map(({ id }) => id),
});

/** @throws LogboomError SNAPSHOT_CORRUPT */
export function decodePage(object: string, page: SegmentPage, content: Uint8Array): ManifestSegment[] {
  const segments = decodeIndexChunk(object, content, 'segments').map(({ key, value }): ManifestSegment => {
    const name = decodeUtf8(key);
    const parsed = parseSegmentObjectName(name);
    const code = value[8] ?? 0;
    if (parsed === undefined || value.length !== valueBytes || code >= places.length)
      throw corrupt(object, 'is damaged: an entry names no segment');
    const segment = { id: parsed.id, sha256: parsed.sha256, fileBytes: readUint64(value, 0), name };
    const place = places[code];
    return place === undefined ? segment : Object.assign(segment, { place });
  });
  const found = { ...page, ...describePage(segments), entries: segments.length };
  if (JSON.stringify(found) === JSON.stringify(page)) return segments;
  throw corrupt(object, 'does not hold the entries that its manifest describes');
}

/** The names of all objects of a segment sort between these two texts, and no others do. */
export const beforeObjectsOf = (id: number): string => `${id}-`;
export const behindObjectsOf = (id: number): string => `${id}.`;

/** Returns the position of the only page that can have the segment. */
export const pageIndexOf = (pages: readonly SegmentPage[], id: number): number =>
  countBelow(`${id}`, pages.length - 1, (at) => `${pages[at]?.lastId}`);
