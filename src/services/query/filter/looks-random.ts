import { isAscii } from 'node:buffer';

const samples = 1024;
/** UTF-8 has no more byte values than this. Among 1024 random bytes, 251 different ones are expected. */
const valuesOfTextMax = 243;

/** Whether most of the bytes are compressed or encrypted data, in which nobody searches for text. */
export function looksRandom(bytes: Uint8Array): boolean {
  // The step is odd, so that the samples do not all hit the same field of records whose size is a power of two.
  const step = (Math.floor(bytes.length / samples) - 1) | 1;
  // For a small batch, the native test of all bytes costs less than the samples.
  if (step < 1 || (step < 32 && isAscii(bytes))) return false;
  const isSeen = new Uint8Array(256);
  let count = 0;
  for (let sample = 0; sample < samples; sample += 1) {
    const byte = bytes[sample * step] as number;
    count += 1 - (isSeen[byte] as number);
    isSeen[byte] = 1;
  }
  return count > valuesOfTextMax;
}
