/** Decompresses the records of a Kafka batch, without ever holding much more than a given size. */
import { createRequire } from 'node:module';
import { gunzipSync } from 'node:zlib';
import type * as Lz4 from 'lz4-napi';
import type * as Snappy from 'snappy';
import { readVarint32 } from '../../../../lib/base/protobuf.js';
import { decompressZstd } from '../../../../lib/zstd/sync.js';
import { asBuffer } from '../../../../lib/base/byte-buffer.js';
import { ErrorCode, Refusal } from '../wire/error-codes.js';
import { batchTooLarge, invalidBatch } from './refusal.js';

// Native code, which only a worker that meets the codec has to load.
const require = createRequire(import.meta.url);
let snappyLibrary: typeof Snappy | undefined;
let lz4Library: typeof Lz4 | undefined;

/** Answers undefined when the content exceeds `bytesMax`. */
type Decompress = (bytes: Buffer, bytesMax: number) => Uint8Array | undefined;

/** By their number in a batch's attributes. */
const codecs: readonly (readonly [name: string, decompress: Decompress])[] = [
  ['none', (bytes, bytesMax) => (bytes.length > bytesMax ? undefined : bytes)],
  ['gzip', gunzip],
  ['snappy', unsnappy],
  ['lz4', unlz4],
  ['zstd', decompressZstd],
];
export const zstdCodec = 4;

/** @throws LogboomError */
export function decompress(codec: number, bytes: Buffer, bytesMax: number): Buffer {
  const [name, run] = codecs[codec] ?? [];
  if (run === undefined) {
    const message = `Compression type ${codec} is unknown; use gzip, snappy, lz4, zstd or none.`;
    throw new Refusal(ErrorCode.unsupportedCompressionType, message, 'CODEC_NOT_SUPPORTED');
  }
  // Outside the `try`: a library that cannot be loaded is not the batch's fault.
  if (name === 'snappy') snappyLibrary ??= require('snappy') as typeof Snappy;
  if (name === 'lz4') lz4Library ??= require('lz4-napi') as typeof Lz4;
  let content: Uint8Array | undefined;
  try {
    content = run(bytes, bytesMax);
  } catch (error) {
    throw invalidBatch(`its records cannot be decompressed as ${name}: ${(error as Error).message}`);
  }
  if (content === undefined) throw batchTooLarge(bytesMax);
  return asBuffer(content);
}

function gunzip(bytes: Buffer, maxOutputLength: number): Buffer | undefined {
  try {
    return gunzipSync(bytes, { maxOutputLength, chunkSize: 64 * 1024 });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') return undefined;
    throw error;
  }
}

const xerialMagic = Buffer.from('\x82SNAPPY\0', 'latin1');
/** The magic and two versions. */
const xerialHeaderBytes = 16;

/** One raw block, or xerial's framing, which Java writes: a header, and blocks that each follow their length. */
function unsnappy(bytes: Buffer, bytesMax: number): Buffer | undefined {
  if (!xerialMagic.equals(bytes.subarray(0, xerialMagic.length))) return snappyBlock(bytes, bytesMax);
  const content = new Pieces();
  for (let at = xerialHeaderBytes; at < bytes.length;) {
    const block = take(bytes, at + 4, bytes.readUInt32BE(at));
    const piece = snappyBlock(block, bytesMax - content.length);
    if (piece === undefined) return undefined;
    content.add(piece);
    at += 4 + block.length;
  }
  return content.joined();
}

function snappyBlock(block: Buffer, bytesMax: number): Buffer | undefined {
  const declared = readVarint32(block, 0, block.length);
  if (declared < 0) throw new Error('a block does not begin with its size');
  if (declared > bytesMax) return undefined;
  return (snappyLibrary as typeof Snappy).uncompressSync(block, { asBuffer: true }) as Buffer;
}

const lz4Magic = 0x184d_2204;
const lz4Flags = { independent: 0x20, blockChecksum: 0x10, contentSize: 0x08, contentChecksum: 0x04 } as const;
/** Version 1, and no dictionary. */
const lz4Fixed = { mask: 0xc3, value: 0x40 } as const;
const lz4WindowBytes = 64 * 1024;
/** No byte of a block stands for more. */
const lz4RatioMax = 255;

/**
 * The library's decoder of frames has no limit, so this hands it one block at a time. The frame's checksums are passed over,
 * because the batch's CRC covers the same bytes.
 */
function unlz4(bytes: Buffer, bytesMax: number): Buffer | undefined {
  const flags = bytes.readUInt8(4);
  if (bytes.readUInt32LE(0) !== lz4Magic || (flags & lz4Fixed.mask) !== lz4Fixed.value) throw new Error('no LZ4 frame');
  const blockBytesMax = 2 ** (8 + 2 * ((bytes.readUInt8(5) >> 4) & 7));
  const content = new Pieces();
  let window: Buffer | undefined;
  let at = flags & lz4Flags.contentSize ? 15 : 7;
  for (let head = bytes.readInt32LE(at); head !== 0; head = bytes.readInt32LE(at)) {
    const block = take(bytes, at + 4, head & 0x7fff_ffff);
    // The top bit marks a block that is stored as it is.
    const piece = head < 0 ? block : lz4Block(block, Math.min(blockBytesMax, lz4RatioMax * block.length), window);
    content.add(piece);
    if (content.length > bytesMax) return undefined;
    if (!(flags & lz4Flags.independent)) {
      window = Buffer.concat(window ? [window, piece] : [piece]).subarray(-lz4WindowBytes);
    }
    at += 4 + block.length + (flags & lz4Flags.blockChecksum ? 4 : 0);
  }
  if (at + (flags & lz4Flags.contentChecksum ? 8 : 4) !== bytes.length) throw new Error('the frame has a wrong end');
  return content.joined();
}

function lz4Block(block: Buffer, bytesMax: number, window: Buffer | undefined): Buffer {
  const sized = Buffer.allocUnsafe(4 + block.length);
  block.copy(sized, sized.writeUInt32LE(bytesMax));
  return (lz4Library as typeof Lz4).uncompressSync(sized, window);
}

function take(bytes: Buffer, start: number, length: number): Buffer {
  if (start + length > bytes.length) throw new Error('a block is cut short');
  return bytes.subarray(start, start + length);
}

/** A block costs a call and a buffer, however small it is. Encoders fill blocks of 32 KiB or more. */
const piecesMax = 16_384;

class Pieces {
  length = 0;
  readonly #pieces: Buffer[] = [];

  add(piece: Buffer): void {
    if (this.#pieces.push(piece) > piecesMax) throw new Error(`it has more than ${piecesMax} blocks`);
    this.length += piece.length;
  }

  joined(): Buffer {
    return this.#pieces.length === 1 ? (this.#pieces[0] as Buffer) : Buffer.concat(this.#pieces, this.length);
  }
}
