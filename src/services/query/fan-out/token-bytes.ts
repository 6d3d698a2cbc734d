/** Page tokens and tail tokens are the base64url of `| kind | varints and names ... | CRC-32 of all before it |`. */
import { crc32 } from '@node-rs/crc32';
import { LogboomError } from '../../../lib/base/errors.js';
import { readVarint, varintBytes, varintBytesMax, writeVarint } from '../../../lib/base/varint.js';
import { defaultStreamsLimits } from '../../../core/streams/index.js';
import { shardsMax } from './shards.js';
import { ByteBuffer, utf8Bytes } from '../../../lib/base/byte-buffer.js';

/** 1 and 2 are the page tokens of streams and topics. Releases up to 0.5.0 know only the plain kinds, without append times. */
const kinds = { page: { plain: 3, timed: 5 }, tail: { plain: 4, timed: 6 } } as const;
type Kind = keyof typeof kinds;

const checksumBytes = 4;
const nameBytesMax = defaultStreamsLimits.streamNameBytesMax;

export class TokenWriter {
  readonly #isTimed: boolean;
  readonly #out = new ByteBuffer(256);
  /** The last name, and the one before it. */
  #name = new ByteBuffer(64);
  #nameBefore = new ByteBuffer(64);

  constructor(kind: Kind, shards: readonly { readonly lastAppendMs?: number | undefined }[]) {
    this.#isTimed = shards.some(({ lastAppendMs }) => lastAppendMs !== undefined);
    this.numbers(this.#isTimed ? kinds[kind].timed : kinds[kind].plain);
  }

  /** The values must be non-negative safe integers. */
  numbers(...values: number[]): void {
    const out = this.#out;
    out.reserve(values.length * varintBytesMax);
    for (const value of values) out.length = writeVarint(out.bytes, out.length, value);
  }

  appendTime(timeMs = 0): void {
    if (this.#isTimed) this.numbers(timeMs);
  }

  /** A list begins with its length. */
  list<Item>(items: readonly Item[], write: (item: Item, at: number) => void): void {
    this.numbers(items.length);
    items.forEach(write);
  }

  /** The prefix shared with the previous name is omitted, so the shards of a topic cost a few bytes each. */
  name(text: string): void {
    const before = this.#name;
    const name = (this.#name = this.#nameBefore);
    this.#nameBefore = before;
    const length = utf8Bytes(text);
    name.reset(0);
    name.reserve(length);
    name.text(text, length);
    let at = 0;
    while (at < length && at < before.length && name.bytes[at] === before.bytes[at]) at += 1;
    this.numbers(at, length - at);
    this.#out.reserve(length);
    this.#out.copy(name.bytes, at, length);
  }

  finish(): string {
    const out = this.#out;
    out.reserve(checksumBytes);
    return out.bytes.toString('base64url', 0, out.bytes.writeUInt32BE(crc32(out.written), out.length));
  }
}

/**
 * The checksum detects accidental changes. Anyone can compute it, so a token grants nothing. All methods throw
 * PAGE_TOKEN_INVALID.
 */
export class TokenReader {
  readonly #kind: Kind;
  readonly #bytes: Buffer;
  #position = 1;
  #names = 0;
  #name = Buffer.alloc(0);

  constructor(kind: Kind, token: string) {
    const bytes = Buffer.from(token, 'base64url');
    this.#kind = kind;
    this.#bytes = bytes.subarray(0, -checksumBytes);
    const { length } = this.#bytes;
    if (bytes[0] !== kinds[kind].plain && bytes[0] !== kinds[kind].timed)
      throw this.invalid(`it is no ${kind} token of a query`);
    const isWhole = length > 0 && bytes.toString('base64url') === token;
    if (!isWhole || bytes.readUInt32BE(length) !== crc32(this.#bytes)) {
      throw this.invalid('it was cut or altered');
    }
  }

  get hasMore(): boolean {
    return this.#position < this.#bytes.length;
  }

  number(): number {
    const value = readVarint(this.#bytes, this.#position, (problem) => this.invalid(problem));
    this.#position += varintBytes(value);
    return value;
  }

  appendTime(): number | undefined {
    return this.#bytes[0] === kinds[this.#kind].timed ? this.number() || undefined : undefined;
  }

  list<Item>(lengthMax: number, read: () => Item): Item[] {
    const length = this.number();
    if (length > Math.min(lengthMax, this.#bytes.length)) throw this.invalid('it has an impossible list');
    return Array.from({ length }, read);
  }

  name(): string {
    this.#names += 1;
    if (this.#names > shardsMax) throw this.invalid('it has more shards than a query can have');
    const shared = this.number();
    const added = this.number();
    const end = this.#position + added;
    if (shared > this.#name.length || shared + added > nameBytesMax || end > this.#bytes.length) {
      throw this.invalid('it has an impossible name');
    }
    this.#name = Buffer.concat([this.#name.subarray(0, shared), this.#bytes.subarray(this.#position, end)]);
    this.#position = end;
    return this.#name.toString();
  }

  invalid(why: string): LogboomError {
    return new LogboomError('PAGE_TOKEN_INVALID', `The ${this.#kind} token is not valid: ${why}. Begin without one.`);
  }
}
