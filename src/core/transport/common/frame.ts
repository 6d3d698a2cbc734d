/**
 * The unit of everything that links carry, in both directions. All numbers are little-endian.
 *
 * ```
 * 0   u32 crc      CRC-32 of all that follows
 * 4   u32 length   of the whole frame
 * 8   u8  version = 1
 * 9   u8  kind     messages 1, payload 2, end 3, error 4, presence 5, piece 6, mark 7, deferred 8
 * 10  u16 zero
 * 12  u32 count    messages: how many; otherwise 0
 * 16  body
 *
 * messages  count x (varint partition | varint length | Raft message, see raft/message-codec.ts)
 * payload   the request or the response of a call: any bytes
 * end       nothing; marks a call's response as complete
 * error     see error-codec.ts
 * presence  varint epoch: a node heartbeat; sent only to nodes whose hello announces support
 * piece     varint lane | the next bytes of a frame of that lane; see pieces.ts
 * mark      varint time: 0 from a sender, and the microseconds of its arrival in the answer; see send-window.ts
 * deferred  nothing; says that a call's response comes over the data connection
 * ```
 */
import { assert } from '../../../lib/base/assert.js';
import { asPartitionId, type PartitionId } from '../../../lib/base/ids.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { readVarint, varintBytes, varintBytesMax, writeVarint } from '../../../lib/base/varint.js';
import { decodeMessage, RaftDecodeError, writeMessage, type ByteSink, type WireMessage } from '../../raft/index.js';

export const FrameKind = {
  messages: 1,
  payload: 2,
  end: 3,
  error: 4,
  presence: 5,
  piece: 6,
  mark: 7,
  deferred: 8,
} as const;
export type FrameKind = (typeof FrameKind)[keyof typeof FrameKind];

export const frameVersion = 1;
export const linkFrameHeaderBytes = 16;
/** The CRC itself is not covered. */
const crcBytes = 4;
const frameKinds: readonly number[] = Object.values(FrameKind);

export interface LinkFrame {
  readonly kind: FrameKind;
  /** The number of Raft messages in the body, which is 0 for other kinds. */
  readonly count: number;
  readonly body: Uint8Array;
}

/** A frame as chunks to be written one after another; large data is referenced, not copied. */
export interface EncodedFrame {
  readonly chunks: readonly Uint8Array[];
  readonly bytes: number;
}

/** A Raft message and the group it belongs to. */
export interface PartitionMessage {
  readonly partitionId: PartitionId;
  readonly message: WireMessage;
}

export type LinkFormatFault = 'length' | 'checksum' | 'version' | 'kind' | 'header' | 'message' | 'truncated';

/** Bytes that are invalid in this format version. The only error that decoders in this folder throw. */
export class LinkFormatError extends Error {
  override readonly name = 'LinkFormatError';
  readonly fault: LinkFormatFault;

  constructor(fault: LinkFormatFault, message: string) {
    super(message);
    this.fault = fault;
  }
}

const blockBytes = 64 * 1024;
/** Below this, a copy is cheaper than one more chunk. */
const gatherBytesMin = 4096;

/**
 * The unused rest of the previous frame's block, reused by the next frame. Most frames are a few dozen bytes, and V8
 * would count a separate allocation for each toward its next full GC.
 */
let restOfBlock: Buffer | undefined;

function takeBlock(): Buffer {
  const block = restOfBlock ?? Buffer.allocUnsafeSlow(blockBytes);
  restOfBlock = undefined;
  return block;
}

/** Copies small buffers into blocks, and references large ones without copying. */
class ChunkSink implements ByteSink {
  readonly chunks: Uint8Array[] = [];
  #block = takeBlock();
  /** The start of the block's bytes that are not in a chunk yet. */
  #start = 0;
  #at = linkFrameHeaderBytes;
  #bytesBefore = 0;

  /** The header is written at the start of the first chunk. */
  readonly header = this.#block;

  get bytes(): number {
    return this.#bytesBefore + this.#at - this.#start;
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#block[this.#at++] = value;
  }

  varint(value: number): void {
    this.#reserve(varintBytesMax);
    this.#at = writeVarint(this.#block, this.#at, value);
  }

  blob(value: Uint8Array): void {
    this.varint(value.length);
    this.raw(value);
  }

  raw(value: Uint8Array): void {
    if (value.length >= gatherBytesMin) {
      this.#flush();
      this.chunks.push(value);
      this.#bytesBefore += value.length;
      return;
    }
    this.#reserve(value.length);
    this.#block.set(value, this.#at);
    this.#at += value.length;
  }

  /** Finishes the frame. Nothing may be written afterwards. */
  end(): void {
    this.#flush();
    if (this.#block.length - this.#at >= linkFrameHeaderBytes) restOfBlock = this.#block.subarray(this.#at);
  }

  #flush(): void {
    if (this.#at === this.#start) return;
    this.chunks.push(this.#block.subarray(this.#start, this.#at));
    this.#bytesBefore += this.#at - this.#start;
    this.#start = this.#at;
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= this.#block.length) return;
    this.#flush();
    this.#block = Buffer.allocUnsafeSlow(blockBytes);
    this.#start = 0;
    this.#at = 0;
  }
}

/** Returns the bytes that a message takes in a frame, of which `messageBytes` are its own. */
export function deliveryBytes(partitionId: PartitionId, messageBytes: number): number {
  return varintBytes(partitionId) + varintBytes(messageBytes) + messageBytes;
}

/** @param sizes the encoded sizes of the messages, in the same order */
export function encodeMessages(
  crc32: Crc32,
  deliveries: readonly PartitionMessage[],
  sizes: readonly number[],
): EncodedFrame {
  const sink = new ChunkSink();
  for (const [index, { partitionId, message }] of deliveries.entries()) {
    const size = sizes[index] ?? 0;
    sink.varint(partitionId);
    sink.varint(size);
    const before = sink.bytes;
    writeMessage(sink, message);
    assert(sink.bytes - before === size, () => `${message.type}: ${sink.bytes - before} bytes, ${size} announced`);
  }
  return finish(crc32, sink, FrameKind.messages, deliveries.length);
}

/** Encodes a payload, end, error or deferred frame. A large `body` is not copied. */
export function encodeFrame(crc32: Crc32, kind: Exclude<FrameKind, 1 | 5 | 6 | 7>, body: Uint8Array): EncodedFrame {
  const sink = new ChunkSink();
  sink.raw(body);
  return finish(crc32, sink, kind, 0);
}

/** Encodes a presence or a mark. */
export function encodeNumber(crc32: Crc32, kind: Extract<FrameKind, 5 | 7>, value: number): EncodedFrame {
  const sink = new ChunkSink();
  sink.varint(value);
  return finish(crc32, sink, kind, 0);
}

/**
 * Returns the number in a presence or a mark.
 *
 * @throws LinkFormatError
 */
export function decodeNumber({ kind, body }: LinkFrame): number {
  const cursor = { bytes: new Uint8Array(body.buffer, body.byteOffset, body.byteLength), at: 0 };
  const value = takeVarint(cursor);
  if (cursor.at !== body.length) {
    throw new LinkFormatError('message', `${body.length - cursor.at} bytes left over in a frame of kind ${kind}`);
  }
  return value;
}

export function encodePiece(crc32: Crc32, lane: number, chunks: readonly Uint8Array[]): EncodedFrame {
  const sink = new ChunkSink();
  sink.varint(lane);
  for (const chunk of chunks) sink.raw(chunk);
  return finish(crc32, sink, FrameKind.piece, 0);
}

/** @throws LinkFormatError */
export function decodePiece({ body }: LinkFrame): { readonly lane: number; readonly bytes: Uint8Array } {
  const cursor = { bytes: body, at: 0 };
  const lane = takeVarint(cursor);
  return { lane, bytes: body.subarray(cursor.at) };
}

function finish(crc32: Crc32, sink: ChunkSink, kind: FrameKind, count: number): EncodedFrame {
  sink.end();
  const { chunks, bytes, header } = sink;
  header.writeUInt32LE(bytes, 4);
  header[8] = frameVersion;
  header[9] = kind;
  header.writeUInt16LE(0, 10);
  header.writeUInt32LE(count, 12);
  let crc = 0;
  for (const [index, chunk] of chunks.entries()) crc = crc32(index === 0 ? chunk.subarray(crcBytes) : chunk, crc);
  header.writeUInt32LE(crc, 0);
  return { chunks, bytes };
}

/**
 * Cuts a stream of bytes into frames and checks them. A frame that arrives in one chunk is returned as a view of it;
 * one that arrives in several is copied once, into memory of its own.
 */
export class FrameAssembler {
  readonly #crc32: Crc32;
  readonly #frameBytesMax: number;
  readonly #header = Buffer.alloc(linkFrameHeaderBytes);
  #headerFilled = 0;
  #frame: Buffer | undefined;
  #filled = 0;

  /** @param frameBytesMax longer frames are refused as soon as their header is there */
  constructor(crc32: Crc32, frameBytesMax: number) {
    this.#crc32 = crc32;
    this.#frameBytesMax = frameBytesMax;
  }

  /**
   * Returns the frames that `chunk` completes.
   *
   * @throws LinkFormatError; nothing may be pushed afterwards
   */
  push(chunk: Uint8Array): LinkFrame[] {
    const frames: LinkFrame[] = [];
    let rest = asBuffer(chunk);
    while (rest.length > 0) {
      const whole = this.#wholeFrame(rest);
      if (whole === undefined) {
        rest = this.#collect(rest, frames);
      } else {
        frames.push(this.#check(whole));
        rest = rest.subarray(whole.length);
      }
    }
    return frames;
  }

  /** @throws LinkFormatError when the stream ended within a frame */
  end(): void {
    const pending = this.#frame === undefined ? this.#headerFilled : this.#filled;
    if (pending > 0) throw new LinkFormatError('truncated', `the stream ended after ${pending} bytes of a frame`);
  }

  #wholeFrame(bytes: Buffer): Buffer | undefined {
    if (this.#headerFilled > 0 || this.#frame !== undefined || bytes.length < linkFrameHeaderBytes) return undefined;
    const length = this.#lengthOf(bytes);
    return length <= bytes.length ? bytes.subarray(0, length) : undefined;
  }

  /** Consumes the bytes that belong to the incomplete frame, and returns the rest. */
  #collect(bytes: Buffer, frames: LinkFrame[]): Buffer {
    if (this.#frame === undefined) {
      const taken = bytes.copy(this.#header, this.#headerFilled);
      this.#headerFilled += taken;
      if (this.#headerFilled < linkFrameHeaderBytes) return bytes.subarray(taken);
      this.#frame = Buffer.allocUnsafeSlow(this.#lengthOf(this.#header));
      this.#filled = this.#header.copy(this.#frame);
      this.#headerFilled = 0;
      return this.#completed(frames, bytes.subarray(taken));
    }
    const taken = bytes.copy(this.#frame, this.#filled);
    this.#filled += taken;
    return this.#completed(frames, bytes.subarray(taken));
  }

  #completed(frames: LinkFrame[], rest: Buffer): Buffer {
    if (this.#frame !== undefined && this.#filled === this.#frame.length) {
      frames.push(this.#check(this.#frame));
      this.#frame = undefined;
      this.#filled = 0;
    }
    return rest;
  }

  #lengthOf(header: Buffer): number {
    const length = header.readUInt32LE(4);
    if (length < linkFrameHeaderBytes || length > this.#frameBytesMax) {
      throw new LinkFormatError('length', `a frame of ${length} bytes; at most ${this.#frameBytesMax} are allowed`);
    }
    return length;
  }

  #check(frame: Buffer): LinkFrame {
    const crc = this.#crc32(frame.subarray(crcBytes));
    if (crc !== frame.readUInt32LE(0)) throw new LinkFormatError('checksum', 'a frame fails its checksum');
    const version = frame.readUInt8(8);
    const kind = frame.readUInt8(9);
    const count = frame.readUInt32LE(12);
    if (version !== frameVersion) throw new LinkFormatError('version', `a frame of version ${version}`);
    if (!frameKinds.includes(kind)) throw new LinkFormatError('kind', `a frame of kind ${kind}`);
    if (frame.readUInt16LE(10) !== 0) throw new LinkFormatError('header', 'reserved bytes of a frame are set');
    if (kind !== FrameKind.messages && count !== 0) throw new LinkFormatError('header', `a count in kind ${kind}`);
    if (kind === FrameKind.end && frame.length > linkFrameHeaderBytes) {
      throw new LinkFormatError('header', 'an end frame has a body');
    }
    return { kind: kind as FrameKind, count, body: frame.subarray(linkFrameHeaderBytes) };
  }
}

/**
 * Returns the messages of a frame of kind `messages`. Data of entries are views of the frame.
 *
 * @throws LinkFormatError
 */
export function decodeMessages(frame: LinkFrame): PartitionMessage[] {
  const deliveries: PartitionMessage[] = [];
  const bytes = new Uint8Array(frame.body.buffer, frame.body.byteOffset, frame.body.byteLength);
  const cursor = { bytes, at: 0 };
  for (let left = frame.count; left > 0; left -= 1) {
    const partitionId = asPartitionId(takeVarint(cursor));
    const length = takeVarint(cursor);
    if (length > bytes.length - cursor.at) {
      throw new LinkFormatError('message', `a message of ${length} bytes, ${bytes.length - cursor.at} left`);
    }
    deliveries.push({ partitionId, message: messageOf(bytes.subarray(cursor.at, cursor.at + length)) });
    cursor.at += length;
  }
  if (cursor.at !== bytes.length) {
    throw new LinkFormatError('message', `${bytes.length - cursor.at} bytes left over after ${frame.count} messages`);
  }
  return deliveries;
}

function messageOf(bytes: Uint8Array): WireMessage {
  try {
    return decodeMessage(bytes);
  } catch (error) {
    if (error instanceof RaftDecodeError) throw new LinkFormatError('message', error.message);
    throw error;
  }
}

const messageError = (problem: string): Error => new LinkFormatError('message', problem);

function takeVarint(cursor: { readonly bytes: Uint8Array; at: number }): number {
  const value = readVarint(cursor.bytes, cursor.at, messageError);
  cursor.at += varintBytes(value);
  return value;
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
