/**
 * Copies bytes that a source keeps for a long time. A small buffer is usually a slice of a large one, and keeps all of
 * that in memory: with thousands of sources, each would hold eight kilobytes for its few bytes.
 */
export function lastingCopy(bytes: Buffer): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  bytes.copy(copy);
  return copy;
}
