/**
 * Passes plain data between two processes. As between threads, each typed array arrives with a buffer of its own, and a
 * Buffer as a Uint8Array.
 *
 * A frame has the length of its head and the number of its large arrays, their lengths, the head, and those arrays. The
 * head is the value in V8's serialization. Large arrays are written from where they are, and read to where they stay.
 */
import type { Duplex } from 'node:stream';
import { DefaultDeserializer, DefaultSerializer } from 'node:v8';

const largeBytes = 16 * 1024;

const kinds = [
  Uint8Array,
  Float64Array,
  BigInt64Array,
  Uint32Array,
  Int32Array,
  Uint16Array,
  Int16Array,
  Int8Array,
  Float32Array,
  BigUint64Array,
  Uint8ClampedArray,
  DataView,
] as readonly (new (buffer: ArrayBufferLike) => ArrayBufferView)[];

const bytesOf = ({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array =>
  new Uint8Array(buffer, byteOffset, byteLength);

class Writer extends DefaultSerializer {
  readonly large: Uint8Array[] = [];

  _writeHostObject(view: ArrayBufferView): void {
    const kind = kinds.findIndex((each) => view instanceof each);
    if (kind < 0) throw new TypeError('only plain data passes between processes');
    this.writeUint32(kind);
    this.writeUint32(view.byteLength);
    if (view.byteLength < largeBytes) this.writeRawBytes(bytesOf(view));
    else this.large.push(bytesOf(view));
  }
}

class Reader extends DefaultDeserializer {
  large: Uint8Array[] = [];

  _readHostObject(): ArrayBufferView {
    const Kind = kinds[this.readUint32()] as (typeof kinds)[number];
    const length = this.readUint32();
    const bytes = length < largeBytes ? new Uint8Array(this.readRawBytes(length)) : (this.large.shift() as Uint8Array);
    return new Kind(bytes.buffer);
  }
}

/** @param onSent is called when the arrays of `message` are needed no more */
export function sendMessage(channel: Duplex, message: unknown, onSent: () => void): void {
  const writer = new Writer();
  writer.writeHeader();
  writer.writeValue(message);
  const head = writer.releaseBuffer();
  const { large } = writer;
  const lengths = new Uint32Array([head.length, large.length, ...large.map(({ length }) => length)]);
  const parts = [Buffer.concat([bytesOf(lengths), head]), ...large];
  for (const [index, part] of parts.entries()) channel.write(part, index === large.length ? onSent : undefined);
}

/** Yields the memory that the next bytes belong in. */
function* places(onMessage: (message: unknown) => void): Generator<Uint8Array, never> {
  const counts = new Uint32Array(2);
  for (;;) {
    yield bytesOf(counts);
    const lengths = new Uint32Array(counts[1] ?? 0);
    if (lengths.length > 0) yield bytesOf(lengths);
    const head = Buffer.allocUnsafe(counts[0] ?? 0);
    yield head;
    const large = Array.from(lengths, (length) => Buffer.allocUnsafeSlow(length));
    yield* large;
    const reader = new Reader(head);
    reader.large = large;
    reader.readHeader();
    onMessage(reader.readValue());
  }
}

export class MessageReader {
  readonly #places: Generator<Uint8Array, never>;
  readonly #scratch = Buffer.allocUnsafeSlow(4 * largeBytes);
  /** The unfilled part of the current target buffer. */
  #rest: Uint8Array;

  constructor(onMessage: (message: unknown) => void) {
    this.#places = places(onMessage);
    this.#rest = this.#places.next().value;
  }

  /** The buffer for the next read. Reading into it saves `add` from copying a large array. */
  get readBuffer(): Uint8Array {
    return this.#rest.length >= largeBytes ? this.#rest : this.#scratch;
  }

  /** @throws if a frame cannot be read, or there is no memory for it */
  add(bytes: Uint8Array, length = bytes.length): void {
    for (let at = 0; at < length;) {
      const count = Math.min(length - at, this.#rest.length);
      if (bytes !== this.#rest) this.#rest.set(bytes.subarray(at, at + count));
      at += count;
      this.#rest = count < this.#rest.length ? this.#rest.subarray(count) : this.#places.next().value;
    }
  }
}
