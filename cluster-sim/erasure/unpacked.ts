/** What somebody with a zstd decoder can get out of a file, without knowing its format. */
import { CompressionError } from '../../src/lib/base/ports/compressor.js';
import { decompressZstd } from '../../src/lib/zstd/sync.js';

const magic = Buffer.from([0x28, 0xb5, 0x2f, 0xfd]);
const contentBytesMax = 1 << 26;

/**
 * The content of every zstd frame in the bytes, that of the frames in those, and what lies between frames. A frame's own bytes are
 * left out, because its literals may happen to spell a text that it does not hold.
 */
export function* unpacked(bytes: Uint8Array): Generator<Buffer> {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  let searched = 0;
  for (let at = buffer.indexOf(magic); at >= 0; at = buffer.indexOf(magic, Math.max(at + 1, searched))) {
    const end = endOfFrame(buffer, at);
    const content = contentOf(buffer.subarray(at, end));
    if (content === undefined) continue;
    yield buffer.subarray(searched, at);
    yield* unpacked(content);
    searched = end;
  }
  yield buffer.subarray(searched);
}

/** Whether the bytes give the text away. A segment's list of words has a word in lower case, with zeros for its digits. */
export function hasTrace(bytes: Uint8Array, text: string): boolean {
  const listed = /^[a-z\d]+$/i.test(text) ? `\n${text.toLowerCase().replaceAll(/\d/g, '0')}\n` : text;
  return [...unpacked(bytes)].some((content) => content.includes(text) || content.includes(listed));
}

/** RFC 8878, section 3.1.1. */
function endOfFrame(bytes: Buffer, start: number): number {
  const descriptor = bytes[start + 4] ?? 0;
  const singleSegment = (descriptor >> 5) & 1;
  const sizeBytes = descriptor >> 6 === 0 ? singleSegment : 1 << (descriptor >> 6);
  let at = start + 6 - singleSegment + sizeBytes;
  for (let isLast = false; !isLast && at + 3 <= bytes.length;) {
    const header = bytes.readUIntLE(at, 3);
    isLast = (header & 1) === 1;
    at += 3 + (((header >> 1) & 3) === 1 ? 1 : header >> 3);
  }
  return at + (descriptor & 4);
}

function contentOf(frame: Uint8Array): Uint8Array | undefined {
  try {
    return decompressZstd(frame, contentBytesMax);
  } catch (error) {
    if (error instanceof CompressionError) return undefined;
    throw error;
  }
}
