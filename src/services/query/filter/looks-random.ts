const samples = 1024;
/** UTF-8 has no more byte values than this. Among 1024 random bytes, 251 different ones are expected. */
const valuesOfTextMax = 243;
const isSeen = new Uint8Array(256);

/** Whether most of the bytes are compressed or encrypted data, in which nobody searches for text. */
export function looksRandom(bytes: Uint8Array): boolean {
  // The step is odd, so that the samples do not all hit the same field of records whose size is a power of two.
  const step = (Math.floor(bytes.length / samples) - 1) | 1;
  if (step < 1) return false;
  isSeen.fill(0);
  for (let at = 0, end = samples * step; at < end; at += step) isSeen[bytes[at] as number] = 1;
  let count = 0;
  for (let byte = 0; byte < 256; byte += 1) count += isSeen[byte] as number;
  return count > valuesOfTextMax;
}
