/** The ReadBound of a request: field 15 of every request that may have one. */
import { ProtobufError, ProtobufReader } from '../../../lib/base/protobuf.js';

export const readBoundField = 15;

/**
 * The LSN that a replica must have applied before it responds; 0 accepts any state. Undefined means that the response
 * must include everything that was acknowledged before the call.
 */
export type MinLsn = number | undefined;

export function decodeReadBound(reader: ProtobufReader): MinLsn {
  let minLsn: MinLsn;
  while (reader.next()) {
    if (reader.field === 1) minLsn = reader.uint64();
    else if (reader.field === 2) minLsn = reader.bool() ? 0 : undefined;
    else reader.skip();
  }
  return minLsn;
}

/** Reads only the bound, for code that forwards a request. Returns undefined for a malformed request too. */
export function readBoundOf(request: Uint8Array): MinLsn {
  try {
    let minLsn: MinLsn;
    const reader = new ProtobufReader(request);
    while (reader.next()) {
      if (reader.field === readBoundField) minLsn = decodeReadBound(reader.message());
      else reader.skip();
    }
    return minLsn;
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    return undefined;
  }
}
