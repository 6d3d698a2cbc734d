/** Of the bare relay. A message is `records u32 | batches`, its answer the count of the records stored so far. */

const asIs = (bytes: Buffer): Buffer => bytes;

const bidirectional = (path: string) => ({
  path,
  requestStream: true,
  responseStream: true,
  requestSerialize: asIs,
  requestDeserialize: asIs,
  responseSerialize: asIs,
  responseDeserialize: asIs,
});

export const methods = { append: bidirectional('/bare/Append'), tail: bidirectional('/bare/Tail') };

export const countBytes = 4;

/** Their number, then each behind its length. @param count in the place of their number */
export function pack(pieces: readonly Uint8Array[], count = pieces.length): Buffer {
  const packed = Buffer.allocUnsafe(pieces.reduce((sum, { length }) => sum + countBytes + length, countBytes));
  let at = packed.writeUInt32LE(count);
  for (const piece of pieces) {
    at = packed.writeUInt32LE(piece.length, at);
    packed.set(piece, at);
    at += piece.length;
  }
  return packed;
}

export function* unpack(bytes: Uint8Array): Generator<Buffer> {
  const packed = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = countBytes; at < packed.length;) {
    const end = at + countBytes + packed.readUInt32LE(at);
    yield packed.subarray(at + countBytes, end);
    at = end;
  }
}
