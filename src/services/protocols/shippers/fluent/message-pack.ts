/**
 * Reads MessagePack in place. msgpackr cannot do this: it finds the end of a value only by building it, and it replaces
 * the bytes of a string that are not UTF-8, while senders put gzip data and salts into strings.
 */
import { viewOf } from '../../../../lib/base/byte-buffer.js';

/** Senders use strings and binaries alike, so both are `bytes`. */
export const Kind = { invalid: 0, nil: 1, boolean: 2, number: 3, bytes: 4, extension: 5, array: 6, map: 7 } as const;

/** These tables are indexed by a value's first byte. The length is either fixed by it, or follows in 1, 2 or 4 bytes. */
const kinds = new Uint8Array(256);
const fixedLengths = new Uint8Array(256);
const lengthSizes = new Uint8Array(256);

function define(first: number, kind: number, table: Uint8Array, values: readonly number[]): void {
  kinds.fill(kind, first, first + values.length);
  table.set(values, first);
}

const below = (length: number): number[] => Array.from({ length }, (_, index) => index);
kinds.fill(Kind.number, 0, 0x80).fill(Kind.number, 0xe0);
define(0x80, Kind.map, fixedLengths, below(16));
define(0x90, Kind.array, fixedLengths, below(16));
define(0xa0, Kind.bytes, fixedLengths, below(32));
define(0xc0, Kind.nil, fixedLengths, [0]);
define(0xc2, Kind.boolean, fixedLengths, [0, 0]);
define(0xc4, Kind.bytes, lengthSizes, [1, 2, 4]);
define(0xc7, Kind.extension, lengthSizes, [1, 2, 4]);
define(0xca, Kind.number, fixedLengths, [4, 8, 1, 2, 4, 8, 1, 2, 4, 8]);
define(0xd4, Kind.extension, fixedLengths, [1, 2, 4, 8, 16]);
define(0xd9, Kind.bytes, lengthSizes, [1, 2, 4]);
define(0xdc, Kind.array, lengthSizes, [2, 4]);
define(0xde, Kind.map, lengthSizes, [2, 4]);

export class PackReader {
  readonly bytes: Buffer;
  readonly view: DataView;
  position: number;
  /** The first byte of the value that was read last. */
  head = 0;
  /** Its content is `[start, position)`. The type of an extension is the byte before that. */
  start = 0;
  /** The number of its items, pairs or bytes. */
  length = 0;

  constructor(bytes: Buffer, position = 0) {
    this.bytes = bytes;
    this.view = viewOf(bytes);
    this.position = position;
  }

  get isAtEnd(): boolean {
    return this.position >= this.bytes.length;
  }

  peek(): number {
    return this.isAtEnd ? Kind.invalid : (kinds[this.bytes[this.position] as number] as number);
  }

  /** Reads a scalar, or the head of an array or a map. A value that is cut off is invalid, and is not consumed. */
  next(): number {
    const { bytes } = this;
    let at = this.position;
    if (at >= bytes.length) return Kind.invalid;
    const head = bytes[at++] as number;
    const kind = kinds[head] as number;
    const lengthEnd = at + (lengthSizes[head] as number);
    if (kind === Kind.invalid || lengthEnd > bytes.length) return Kind.invalid;
    let length = fixedLengths[head] as number;
    while (at < lengthEnd) length = length * 256 + (bytes[at++] as number);
    if (kind === Kind.extension) at += 1;
    const end = kind < Kind.array ? at + length : at;
    if (end > bytes.length) return Kind.invalid;
    this.head = head;
    this.start = at;
    this.length = length;
    this.position = end;
    return kind;
  }

  /** Skips whole values. Returns how many are left to skip if it meets an invalid one, and otherwise 0. */
  skip(count = 1): number {
    for (let left = count; left > 0; left -= 1) {
      const kind = this.next();
      if (kind === Kind.invalid) return left;
      if (kind >= Kind.array) left += kind === Kind.map ? 2 * this.length : this.length;
    }
    return 0;
  }

  /** Skips a value, and returns its content if it is a string or a binary. */
  nextBytes(): Buffer | undefined {
    const kind = this.peek();
    return this.skip() === 0 && kind === Kind.bytes ? this.bytes.subarray(this.start, this.position) : undefined;
  }

  /** Returns the number that was read last. */
  number(): number | bigint {
    const { bytes, head, start, length } = this;
    if (length === 0) return head < 0x80 ? head : head - 0x100;
    if (head < 0xcc) return length === 4 ? bytes.readFloatBE(start) : bytes.readDoubleBE(start);
    if (head < 0xd0) return length === 8 ? bytes.readBigUInt64BE(start) : bytes.readUIntBE(start, length);
    return length === 8 ? bytes.readBigInt64BE(start) : bytes.readIntBE(start, length);
  }

  /** Whether the extension that was read last is Fluentd's time: seconds and nanoseconds, of 32 bits each. */
  get isEventTime(): boolean {
    return this.length === 8 && this.bytes[this.start - 1] === 0;
  }
}
