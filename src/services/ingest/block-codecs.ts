/**
 * Decodes Snappy and LZ4. Each decoder returns undefined if the content exceeds `bytesMax`, and never holds much more
 * than that.
 */
import { createRequire } from 'node:module';
import { crc32c } from '@node-rs/crc32';
import type * as Lz4 from 'lz4-napi';
import type * as Snappy from 'snappy';
import { readVarint32 } from '../../lib/base/protobuf.js';

// The libraries are native code, so a worker loads one only when it meets the codec.
const require = createRequire(import.meta.url);
let snappyLibrary: typeof Snappy | undefined;
let lz4Library: typeof Lz4 | undefined;

/** Loads the library of the named codec. This must precede the first call of its decoder. */
export function loadCodec(name: string | undefined): void {
  if (name?.includes('snappy')) snappyLibrary ??= require('snappy') as typeof Snappy;
  if (name === 'lz4') lz4Library ??= require('lz4-napi') as typeof Lz4;
}

const framedMagic = Buffer.from('\xff\x06\0\0sNaPpY', 'latin1');
const chunkTypes = { compressed: 0, stored: 1, firstSkippable: 0x80 } as const;
const xerialMagic = Buffer.from('\x82SNAPPY\0', 'latin1');
/** The header has the magic and two version numbers. */
const xerialHeaderBytes = 16;

/**
 * Decodes a raw block, snappy's own framing, or the xerial framing that Java writes: a header, then length-prefixed
 * blocks.
 */
export function unsnappy(bytes: Buffer, bytesMax: number): Buffer | undefined {
  if (framedMagic.equals(bytes.subarray(0, framedMagic.length))) return unframe(bytes, bytesMax);
  if (!xerialMagic.equals(bytes.subarray(0, xerialMagic.length))) return snappyBlock(bytes, bytesMax);
  const content = new DecodedBlocks();
  for (let at = xerialHeaderBytes; at < bytes.length;) {
    const block = take(bytes, at + 4, bytes.readUInt32BE(at));
    const decoded = snappyBlock(block, bytesMax - content.length);
    if (decoded === undefined) return undefined;
    content.add(decoded);
    at += 4 + block.length;
  }
  return content.joined();
}

/** A chunk has a type and a length of three bytes. A data chunk then has the masked CRC-32C of its uncompressed content. */
function unframe(bytes: Buffer, bytesMax: number): Buffer | undefined {
  const content = new DecodedBlocks();
  for (let at = 0; at < bytes.length;) {
    const type = bytes.readUInt8(at);
    const chunk = take(bytes, at + 4, take(bytes, at + 1, 3).readUIntLE(0, 3));
    at += 4 + chunk.length;
    if (type >= chunkTypes.firstSkippable) continue;
    if (type !== chunkTypes.compressed && type !== chunkTypes.stored) throw new Error(`a chunk has the type ${type}`);
    const data = chunk.subarray(4);
    const decoded = type === chunkTypes.stored ? data : snappyBlock(data, bytesMax - content.length);
    if (decoded === undefined || content.length + decoded.length > bytesMax) return undefined;
    const crc = crc32c(decoded);
    if ((((crc >>> 15) | (crc << 17)) + 0xa282_ead8) >>> 0 !== take(chunk, 0, 4).readUInt32LE())
      throw new Error('a chunk has a wrong checksum');
    content.add(decoded);
  }
  return content.joined();
}

export function snappyBlock(block: Buffer, bytesMax: number): Buffer | undefined {
  const declared = readVarint32(block, 0, block.length);
  if (declared < 0) throw new Error('a block does not begin with its size');
  if (declared > bytesMax) return undefined;
  return (snappyLibrary as typeof Snappy).uncompressSync(block, { asBuffer: true }) as Buffer;
}

const lz4Magic = 0x184d_2204;
const lz4Flags = { independent: 0x20, blockChecksum: 0x10, contentSize: 0x08, contentChecksum: 0x04 } as const;
/** The flags must say version 1 and no dictionary. */
const lz4Fixed = { mask: 0xc3, value: 0x40 } as const;
const lz4WindowBytes = 64 * 1024;
/** One compressed byte expands to at most this many bytes. */
const lz4RatioMax = 255;

/** Skips the frame's checksums. This suits a Kafka batch, whose own CRC covers the same bytes. */
export const unlz4 = (bytes: Buffer, bytesMax: number): Buffer | undefined => lz4Frames(bytes, bytesMax, false);

export const unlz4Checked = (bytes: Buffer, bytesMax: number): Buffer | undefined => lz4Frames(bytes, bytesMax, true);

function lz4Frames(bytes: Buffer, bytesMax: number, checks: boolean): Buffer | undefined {
  const content = new DecodedBlocks();
  let rest = bytes;
  do {
    const frame = lz4Frame(rest, bytesMax, content);
    if (frame === undefined) return undefined;
    // Only the library's frame decoder verifies checksums. It has no size limit, but the frame's size has been checked
    // by now.
    if (checks && frame.readUInt8(4) & (lz4Flags.blockChecksum | lz4Flags.contentChecksum))
      (lz4Library as typeof Lz4).decompressFrameSync(frame);
    rest = rest.subarray(frame.length);
  } while (rest.length > 0);
  return content.joined();
}

/** Adds the content of the first frame, block by block, and returns the frame. */
function lz4Frame(bytes: Buffer, bytesMax: number, content: DecodedBlocks): Buffer | undefined {
  const flags = bytes.readUInt8(4);
  if (bytes.readUInt32LE(0) !== lz4Magic || (flags & lz4Fixed.mask) !== lz4Fixed.value) throw new Error('no LZ4 frame');
  const blockBytesMax = 2 ** (8 + 2 * ((bytes.readUInt8(5) >> 4) & 7));
  let window: Buffer | undefined;
  let at = flags & lz4Flags.contentSize ? 15 : 7;
  for (let head = bytes.readInt32LE(at); head !== 0; head = bytes.readInt32LE(at)) {
    const block = take(bytes, at + 4, head & 0x7fff_ffff);
    // The top bit marks a block that is stored as it is.
    const decoded = head < 0 ? block : lz4Block(block, Math.min(blockBytesMax, lz4RatioMax * block.length), window);
    content.add(decoded);
    if (content.length > bytesMax) return undefined;
    if (!(flags & lz4Flags.independent)) {
      window = Buffer.concat(window ? [window, decoded] : [decoded]).subarray(-lz4WindowBytes);
    }
    at += 4 + block.length + (flags & lz4Flags.blockChecksum ? 4 : 0);
  }
  return take(bytes, 0, at + (flags & lz4Flags.contentChecksum ? 8 : 4));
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
const blocksMax = 16_384;

class DecodedBlocks {
  length = 0;
  readonly #blocks: Buffer[] = [];

  add(decoded: Buffer): void {
    if (this.#blocks.push(decoded) > blocksMax) throw new Error(`it has more than ${blocksMax} blocks`);
    this.length += decoded.length;
  }

  joined(): Buffer {
    return this.#blocks.length === 1 ? (this.#blocks[0] as Buffer) : Buffer.concat(this.#blocks, this.length);
  }
}
