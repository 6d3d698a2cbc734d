/**
 * Splits the bytes into chunks of `chunkBytes`. The last chunk may be shorter, and no chunk is empty. Nothing is
 * copied: each chunk is a list of views.
 */
export function* splitIntoChunks(parts: readonly Uint8Array[], chunkBytes: number): Generator<Uint8Array[]> {
  let chunk: Uint8Array[] = [];
  let remainingBytes = chunkBytes;
  for (const part of parts) {
    for (let at = 0; at < part.length;) {
      const taken = part.subarray(at, at + remainingBytes);
      chunk.push(taken);
      at += taken.length;
      remainingBytes -= taken.length;
      if (remainingBytes > 0) continue;
      yield chunk;
      chunk = [];
      remainingBytes = chunkBytes;
    }
  }
  if (chunk.length > 0) yield chunk;
}
