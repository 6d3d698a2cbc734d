/**
 * Requests and responses with which a replica fetches a snapshot from another replica of its group.
 * docs/formats/links.md has the layout.
 *
 * ```
 * open      u8 version = 1 | u8 1 | u64 lowest LSN
 * manifest  u8 version = 1 | u8 2 | text id | u64 offset
 * chunk     u8 version = 1 | u8 3 | text id | text name
 * close     u8 version = 1 | u8 4 | text id
 *
 * open is answered   u8 version = 1 | u8 1 (being prepared) | u64 LSN, 0: unknown | u64 bytes done | u64 bytes in all
 *                 or u8 version = 1 | u8 2 (there) | u64 LSN | text id | u64 bytes of the manifest
 * ```
 *
 * The other responses are raw bytes. `manifest` returns up to {@link manifestPartBytes} from the offset, `chunk`
 * returns the chunk as stored, and `close` returns nothing.
 */
import { encodeUtf8 } from '../../../lib/base/bytes.js';
import { LayoutReader, LayoutWriter, readLayout, textBytes } from '../../../lib/base/fixed-layout.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';

const version = 1;
const kinds = { open: 1, manifest: 2, chunk: 3, close: 4 } as const;
const states = { preparing: 1, ready: 2 } as const;

export const manifestPartBytes = 1 << 20;

export type PeerRequest =
  | { readonly type: 'open'; readonly minLsn: Lsn }
  | { readonly type: 'manifest'; readonly id: string; readonly offset: number }
  | { readonly type: 'chunk'; readonly id: string; readonly name: string }
  | { readonly type: 'close'; readonly id: string };

export type OpenResponse =
  | { readonly type: 'preparing'; readonly lsn: Lsn; readonly bytesDone: number; readonly bytesTotal: number }
  | { readonly type: 'ready'; readonly lsn: Lsn; readonly id: string; readonly manifestBytes: number };

export function encodePeerRequest(request: PeerRequest): Uint8Array {
  if (request.type === 'open') {
    return new LayoutWriter(version, 10).uint8(kinds.open).uint64(request.minLsn).finish();
  }
  const id = encodeUtf8(request.id);
  const name = encodeUtf8(request.type === 'chunk' ? request.name : '');
  const tail = request.type === 'manifest' ? 8 : request.type === 'chunk' ? textBytes(name) : 0;
  const writer = new LayoutWriter(version, 2 + textBytes(id) + tail).uint8(kinds[request.type]).text(id);
  if (request.type === 'manifest') writer.uint64(request.offset);
  if (request.type === 'chunk') writer.text(name);
  return writer.finish();
}

/** @throws LogboomError DATA_CORRUPT */
export function decodePeerRequest(bytes: Uint8Array): PeerRequest {
  return readLayout('request for a snapshot', bytes, version, decodeKind);
}

function decodeKind(reader: LayoutReader): PeerRequest {
  const kind = reader.uint8();
  switch (kind) {
    case kinds.open:
      return { type: 'open', minLsn: asLsn(reader.uint64()) };
    case kinds.manifest:
      return { type: 'manifest', id: reader.text(), offset: reader.uint64() };
    case kinds.chunk:
      return { type: 'chunk', id: reader.text(), name: reader.text() };
    case kinds.close:
      return { type: 'close', id: reader.text() };
    default:
      throw reader.corrupt(`kind ${kind}`);
  }
}

export function encodeOpenResponse(response: OpenResponse): Uint8Array {
  if (response.type === 'preparing') {
    const { lsn, bytesDone, bytesTotal } = response;
    return new LayoutWriter(version, 26)
      .uint8(states.preparing)
      .uint64(lsn)
      .uint64(bytesDone)
      .uint64(bytesTotal)
      .finish();
  }
  const id = encodeUtf8(response.id);
  return new LayoutWriter(version, 18 + textBytes(id))
    .uint8(states.ready)
    .uint64(response.lsn)
    .text(id)
    .uint64(response.manifestBytes)
    .finish();
}

/** @throws LogboomError DATA_CORRUPT */
export function decodeOpenResponse(bytes: Uint8Array): OpenResponse {
  const reader = new LayoutReader('offer of a snapshot', bytes, version);
  const state = reader.uint8();
  const lsn = asLsn(reader.uint64());
  let response: OpenResponse;
  if (state === states.preparing) {
    response = { type: 'preparing', lsn, bytesDone: reader.uint64(), bytesTotal: reader.uint64() };
  } else if (state === states.ready) {
    response = { type: 'ready', lsn, id: reader.text(), manifestBytes: reader.uint64() };
  } else {
    throw reader.corrupt(`state ${state}`);
  }
  reader.end();
  return response;
}
