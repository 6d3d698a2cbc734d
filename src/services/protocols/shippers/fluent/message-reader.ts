/** Cuts the bytes of a connection into whole messages. They have no length, so it walks their values. */
import { ByteBuffer } from '../../../../lib/base/byte-buffer.js';
import { LogboomError } from '../../../../lib/base/errors.js';
import { freeBytes } from '../../../../lib/platform/free-bytes.js';
import { Kind, PackReader } from './message-pack.js';

export interface MessageReaderParts {
  /** Returns the next bytes, or undefined at the end of the stream. */
  readonly read: (isInMessage: boolean) => Promise<Buffer | undefined>;
  /** The reader calls this before it takes `bytes` more of memory. */
  readonly reserve: (bytes: number) => Promise<void>;
}

export interface Messages {
  readonly bytes: Buffer;
  /** The end of each message. */
  readonly ends: readonly number[];
  readonly isJson?: boolean;
}

const nothing: Buffer = Buffer.alloc(0);
/** A connection buffers about this much anyway. */
const unreservedBytes = 64 * 1024;

export class MessageReader {
  readonly #parts: MessageReaderParts;
  #unread = nothing;
  /** As in Fluentd, the first byte of a connection decides its syntax. */
  #isJson: boolean | undefined;

  constructor(parts: MessageReaderParts) {
    this.#parts = parts;
  }

  /**
   * Returns the messages that have arrived, at least one, or undefined if the stream ends between messages. Whatever is
   * wrong after a whole message is left for the next call.
   *
   * @throws LogboomError INVALID_ARGUMENT, REQUEST_TOO_LARGE
   */
  async next(bytesMax: number, countMax: number = Infinity): Promise<Messages | undefined> {
    const first = this.#unread.length > 0 ? this.#unread : await this.#parts.read(false);
    if (first === undefined) return undefined;
    this.#isJson ??= first[0] === 0x5b;
    if (this.#isJson) return this.#nextJson(first, bytesMax);
    let reader = new PackReader(first.subarray(0, bytesMax));
    if (!isAtMessage(reader)) throw notForward(reader);
    const held = new ByteBuffer(first);
    held.length = first.length;
    for (let left = reader.skip(); left > 0; left = reader.skip(left)) {
      if (!reader.isAtEnd && reader.peek() === Kind.invalid) throw notForward(reader);
      if (held.length >= bytesMax) throw tooLarge(bytesMax);
      const { position } = reader;
      await this.#readMore(held, first);
      reader = new PackReader(held.written.subarray(0, bytesMax), position);
    }
    const ends = [reader.position];
    while (ends.length < countMax && isAtMessage(reader) && reader.skip() === 0) ends.push(reader.position);
    // The rest is copied, so that it does not keep a large buffer alive.
    this.#unread = Buffer.from(held.written.subarray(ends.at(-1)));
    return { bytes: held.bytes.subarray(0, ends.at(-1)), ends };
  }

  async #nextJson(start: Buffer, bytesMax: number): Promise<Messages | undefined> {
    let first: Buffer | undefined = start;
    // A line end after a message begins no other one, for which the sender would have a time limit.
    while (first?.every((byte) => byte <= 0x20)) first = await this.#parts.read(false);
    if (first === undefined) return undefined;
    const held = new ByteBuffer(first);
    held.length = first.length;
    const arrays = new ArrayEnds();
    const { ends } = arrays;
    for (;;) {
      const isValid = arrays.scan(held.written.subarray(0, bytesMax));
      if (ends.length > 0) break;
      if (!isValid) throw new LogboomError('INVALID_ARGUMENT', 'expected a JSON array of a tag and its events');
      if (held.length >= bytesMax) throw tooLarge(bytesMax);
      await this.#readMore(held, first);
    }
    this.#unread = Buffer.from(held.written.subarray(ends.at(-1)));
    return { bytes: held.bytes.subarray(0, ends.at(-1)), ends, isJson: true };
  }

  /** Memory is taken as bytes arrive, not when they are announced. */
  async #readMore(held: ByteBuffer, first: Buffer): Promise<void> {
    const chunk = await this.#parts.read(true);
    if (chunk === undefined) throw new LogboomError('INVALID_ARGUMENT', 'the connection ended within a message');
    const { bytes } = held;
    const needed = held.length + chunk.length;
    if (needed > Math.max(bytes.length, unreservedBytes))
      await this.#parts.reserve(Math.max(bytes.length, chunk.length));
    held.reserve(chunk.length);
    held.length += chunk.copy(held.bytes, held.length);
    if (held.bytes !== bytes && bytes !== first) freeBytes(bytes);
  }
}

const isAtMessage = (reader: PackReader): boolean => reader.peek() === Kind.array || reader.peek() === Kind.nil;

function notForward({ bytes, position }: PackReader): LogboomError {
  const found = bytes.toString('hex', position, position + 1);
  return new LogboomError(
    'INVALID_ARGUMENT',
    `unexpected byte 0x${found}: the sender must speak Fluent Forward, in MessagePack or JSON`,
  );
}

function tooLarge(max: number): LogboomError {
  const message = `a message exceeds ${max} bytes (ingest.bodyBytes): lower the sender's chunk size, or raise the limit`;
  return new LogboomError('REQUEST_TOO_LARGE', message, { facts: { limit: 'ingest.bodyBytes', max } });
}

/** Finds the ends of JSON arrays by their brackets, in bytes that arrive piece by piece. */
class ArrayEnds {
  readonly ends: number[] = [];
  #position = 0;
  #depth = 0;
  #isInString = false;

  /** Scans the bytes that are new since the last call. Returns false if anything but white space lies between two arrays. */
  scan(bytes: Buffer): boolean {
    for (; this.#position < bytes.length; this.#position += 1) {
      const byte = bytes[this.#position] as number;
      if (this.#isInString) {
        if (byte === 0x5c) this.#position += 1;
        else if (byte === 0x22) this.#isInString = false;
      } else if (byte === 0x5b) this.#depth += 1;
      else if (this.#depth === 0 && byte > 0x20) return false;
      else if (byte === 0x22) this.#isInString = true;
      else if (byte === 0x5d && --this.#depth === 0) this.ends.push(this.#position + 1);
    }
    return true;
  }
}
