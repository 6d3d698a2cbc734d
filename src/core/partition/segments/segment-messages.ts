/**
 * Requests about segments between the replicas of a group. They share a call with those of install/peer-messages.ts, and continue
 * their kinds. docs/formats/links.md has the layout.
 *
 * ```
 * range  u8 version = 1 | u8 5 | u64 id | u64 bytes of the file | text SHA-256 | u64 offset
 * copy   u8 version = 1 | u8 6 | u64 replica that has the file | the state machine's descriptor
 * ```
 *
 * `range` is answered with up to {@link rangeBytes} of the file, and `copy` with nothing, once the file is synced.
 */
import { encodeUtf8 } from '../../../lib/base/bytes.js';
import { LayoutReader, LayoutWriter, textBytes } from '../../../lib/base/fixed-layout.js';
import { asReplicaId, type ReplicaId } from '../../../lib/base/ids.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';

const version = 1;
const kinds = { range: 5, copy: 6 } as const;

export const rangeBytes = 4 << 20;

export type SegmentRequest =
  | { readonly type: 'range'; readonly segment: SegmentRef; readonly offset: number }
  | { readonly type: 'copy'; readonly holder: ReplicaId; readonly descriptor: Uint8Array };

export const isSegmentRequest = (bytes: Uint8Array): boolean => bytes[1] === kinds.range || bytes[1] === kinds.copy;

export function encodeSegmentRequest(request: SegmentRequest): Uint8Array {
  if (request.type === 'copy') {
    const { holder, descriptor } = request;
    return new LayoutWriter(version, 10 + descriptor.length).uint8(kinds.copy).uint64(holder).raw(descriptor).finish();
  }
  const { id, fileBytes, sha256 } = request.segment;
  const hash = encodeUtf8(sha256);
  const writer = new LayoutWriter(version, 26 + textBytes(hash)).uint8(kinds.range);
  return writer.uint64(id).uint64(fileBytes).text(hash).uint64(request.offset).finish();
}

/** @throws LogboomError DATA_CORRUPT */
export function decodeSegmentRequest(bytes: Uint8Array): SegmentRequest {
  const reader = new LayoutReader('request about a segment', bytes, version);
  if (reader.uint8() === kinds.copy)
    return { type: 'copy', holder: asReplicaId(reader.uint64()), descriptor: reader.rest() };
  const segment = { id: reader.uint64(), fileBytes: reader.uint64(), sha256: reader.text() };
  const offset = reader.uint64();
  reader.end();
  return { type: 'range', segment, offset };
}
