/**
 * The structure of a zstd frame (RFC 8878, section 3.1.1), read without decompressing it.
 *
 * ```
 * frame   magic 28 B5 2F FD | header | blocks | checksum (4, optional)
 * header  descriptor (1) | window (0-1) | dictionary id (0-4) | content size (0-8)
 * block   3 bytes, little-endian: last (bit 0), type (bits 1-2), size (bits 3-23) | content
 * ```
 */
import { CompressionError } from '../base/ports/compressor.js';
import { joinWords } from '../base/whole-numbers.js';

export const magic = 0xfd2fb528;
const blockBytesMax = 128 * 1024;
export const blockType = { raw: 0, rle: 1, compressed: 2, reserved: 3 } as const;

/**
 * Returns the size of the content that the frame declares, after checking that `bytes` are exactly one frame: all of
 * its blocks, and nothing behind them.
 *
 * @throws CompressionError when they are not, or the frame declares no size or more than `maxBytes`, or needs a
 *   dictionary
 */
export function zstdContentBytes(bytes: Uint8Array, maxBytes = Infinity): number {
  if (bytes.byteLength < 6) throw new CompressionError(`${bytes.byteLength} bytes are too few for a zstd frame`);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(0, true) !== magic) throw new CompressionError('not a zstd frame: its magic number is missing');
  const header = readHeader(view);
  const end = endOfBlocks(view, header.endsAt, header.contentBytes) + (header.hasChecksum ? 4 : 0);
  if (end !== bytes.byteLength) {
    throw new CompressionError(
      `the zstd frame ends at byte ${end} of ${bytes.byteLength}; exactly one frame is allowed`,
    );
  }
  if (header.contentBytes <= maxBytes) return header.contentBytes;
  throw new CompressionError(
    `the zstd frame declares ${header.contentBytes} bytes of content; ${maxBytes} are allowed`,
  );
}

/** @throws CompressionError */
export function requireContentBytes(found: number, declared: number): void {
  if (found !== declared) throw new CompressionError(`the zstd frame declares ${declared} bytes and holds ${found}`);
}

/** A stored frame is a single segment, with its size in four bytes and without a checksum. */
const storedDescriptor = 0xa0;
const storedHeaderBytes = 9;

/** The raw blocks of a stored frame, each behind a header of three bytes. */
function* storedBlocks(
  contentBytes: number,
): Generator<{ header: number; headerAt: number; from: number; to: number }> {
  for (let from = 0, headerAt = storedHeaderBytes, isLast = false; !isLast;) {
    const to = Math.min(from + blockBytesMax, contentBytes);
    isLast = to === contentBytes;
    yield { header: ((to - from) << 3) | (blockType.raw << 1) | (isLast ? 1 : 0), headerAt, from, to };
    headerAt += 3 + to - from;
    from = to;
  }
}

const storedFrameBytes = (contentBytes: number): number =>
  storedHeaderBytes + 3 * Math.max(1, Math.ceil(contentBytes / blockBytesMax)) + contentBytes;

/** The largest frame that zstd makes of so much content. */
export const zstdBytesMax = (contentBytes: number): number => contentBytes + Math.ceil(contentBytes / 256) + 64;

/**
 * Returns a frame that holds `content` uncompressed, for data that cannot be made smaller: one segment, raw blocks, no
 * checksum.
 *
 * @param content of less than 4 GiB
 */
export function storedZstdFrame(content: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(storedFrameBytes(content.length));
  writeStoredFrame(frame, 0, content);
  return frame;
}

/** Writes the frame of `storedZstdFrame`, which has at most `zstdBytesMax`, and returns where it ends. */
export function writeStoredFrame(target: Buffer, at: number, content: Uint8Array): number {
  target.writeUInt32LE(magic, at);
  target.writeUInt8(storedDescriptor, at + 4);
  target.writeUInt32LE(content.length, at + 5);
  for (const { header, headerAt, from, to } of storedBlocks(content.length)) {
    target.writeUIntLE(header, at + headerAt, 3);
    target.set(to - from === content.length ? content : content.subarray(from, to), at + headerAt + 3);
  }
  return at + storedFrameBytes(content.length);
}

/**
 * Returns the content of a frame made by `storedZstdFrame`, or undefined for any other frame, which needs the decoder.
 *
 * @param contentBytes the result of `zstdContentBytes` for this frame
 */
export function contentOfStoredFrame(frame: Uint8Array, contentBytes: number): Uint8Array | undefined {
  if (frame[4] !== storedDescriptor || frame.length !== storedFrameBytes(contentBytes)) return undefined;
  const content = Buffer.allocUnsafeSlow(contentBytes);
  for (const { header, headerAt, from, to } of storedBlocks(contentBytes)) {
    const found = (frame[headerAt] ?? 0) | ((frame[headerAt + 1] ?? 0) << 8) | ((frame[headerAt + 2] ?? 0) << 16);
    if (found !== header) return undefined;
    content.set(frame.subarray(headerAt + 3, headerAt + 3 + to - from), from);
  }
  return content;
}

function readHeader(view: DataView): { contentBytes: number; hasChecksum: boolean; endsAt: number } {
  const descriptor = view.getUint8(4);
  const singleSegment = (descriptor & 0x20) !== 0;
  if ((descriptor & 0x08) !== 0) throw new CompressionError('the reserved bit of the zstd frame header is set');
  if ((descriptor & 0x03) !== 0) throw new CompressionError('the zstd frame needs a dictionary');
  const sizeFlag = descriptor >> 6;
  const sizeBytes = sizeFlag === 0 ? (singleSegment ? 1 : 0) : 1 << sizeFlag;
  if (sizeBytes === 0) throw new CompressionError('the zstd frame does not declare its content size');
  const at = 5 + (singleSegment ? 0 : 1);
  if (at + sizeBytes > view.byteLength) throw new CompressionError('the zstd frame header is cut short');
  const contentBytes = readSize(view, at, sizeBytes);
  if (!Number.isSafeInteger(contentBytes)) throw new CompressionError('the zstd frame declares an impossible size');
  return { contentBytes, hasChecksum: (descriptor & 0x04) !== 0, endsAt: at + sizeBytes };
}

function readSize(view: DataView, at: number, sizeBytes: number): number {
  if (sizeBytes === 1) return view.getUint8(at);
  // Two bytes count from 256: smaller sizes fit into one.
  if (sizeBytes === 2) return view.getUint16(at, true) + 256;
  if (sizeBytes === 4) return view.getUint32(at, true);
  return joinWords(view.getUint32(at + 4, true), view.getUint32(at, true));
}

function endOfBlocks(view: DataView, start: number, contentBytes: number): number {
  let at = start;
  for (let last = false; !last;) {
    if (at + 3 > view.byteLength) throw new CompressionError('the zstd frame is cut short');
    const header = view.getUint16(at, true) | (view.getUint8(at + 2) << 16);
    last = (header & 1) === 1;
    const type = (header >> 1) & 3;
    const size = header >> 3;
    if (type === blockType.reserved) throw new CompressionError('the zstd frame has a block of a reserved type');
    if (size > blockBytesMax) throw new CompressionError('the zstd frame has a block above the largest size');
    if (type === blockType.raw && size > contentBytes) {
      throw new CompressionError('the zstd frame holds more than the content size it declares');
    }
    at += 3 + (type === blockType.rle ? 1 : size);
  }
  return at;
}

/**
 * Inserts the content size into a frame from a streaming encoder, which did not know it when it wrote the header. This
 * adds four bytes and sets their flag in the descriptor. The encoder's frames have a window, no dictionary and no size;
 * other frames are returned unchanged.
 */
export function declareContentBytes(frame: Uint8Array, contentBytes: number): Uint8Array {
  if (!hasWindow(frame) || ((frame[4] as number) & 0b1100_0011) !== 0) return frame;
  const declared = Buffer.allocUnsafe(frame.length + 4);
  declared.set(frame.subarray(0, windowEndsAt));
  declared.writeUInt8((frame[4] as number) | 0x80, 4);
  declared.writeUInt32LE(contentBytes, windowEndsAt);
  declared.set(frame.subarray(windowEndsAt), windowEndsAt + 4);
  return declared;
}

const windowAt = 5;
const windowEndsAt = windowAt + 1;
/** The window size that RFC 8878 asks every decoder to support. */
const portableWindowBytes = 8 * 1024 * 1024;

/** Whether the bytes begin like a frame that names its window. That of a single segment is its content. */
function hasWindow(bytes: Uint8Array): boolean {
  const isFrame = bytes[0] === 0x28 && bytes[1] === 0xb5 && bytes[2] === 0x2f && bytes[3] === 0xfd;
  return isFrame && bytes.length > windowAt && ((bytes[4] as number) & 0x20) === 0;
}

/** The descriptor of the smallest power of two that holds so many bytes. A larger descriptor is a larger window. */
const windowFor = (bytes: number): number => (32 - Math.clz32(Math.max(bytes, blockBytesMax) - 1) - 10) << 3;

/**
 * Returns the frame with a window that every decoder accepts; other input is returned unchanged. Encoders that do not
 * know the size of their input ask for up to 2 GiB, which streaming decoders refuse, but no match reaches further back
 * than the content is long. The checksum of a frame covers its content alone, and stays right.
 */
export function limitWindow(frame: Uint8Array, contentBytes: number): Uint8Array {
  if (!hasWindow(frame)) return frame;
  if ((frame[windowAt] as number) <= windowFor(Math.max(contentBytes, portableWindowBytes))) return frame;
  const limited = Buffer.from(frame);
  limited[windowAt] = windowFor(contentBytes);
  return limited;
}

/**
 * Splits the frame in two for a streaming decoder, with a window over all of its content. Such a decoder then reads
 * whatever a one-call decoder has read, which ignores the window, and allocates no more than the content takes.
 */
export function splitWithWholeWindow(frame: Uint8Array, contentBytes: number): [head: Uint8Array, rest: Uint8Array] {
  const head = Buffer.from(frame.subarray(0, windowEndsAt));
  if (hasWindow(frame)) head[windowAt] = windowFor(contentBytes);
  return [head, frame.subarray(windowEndsAt)];
}
