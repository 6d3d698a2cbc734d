import { assert } from '../../lib/base/assert.js';

/** Below this a loop is quicker than the way into Node's copy. */
const loopBytesMax = 256;

/** Lines in one buffer, each behind its length. */
export class Batch {
  count: number;
  #buffer: Buffer;
  #view: DataView;
  #length: number;
  #source: Buffer | undefined;
  #sourceView: DataView;

  /** @param encoded the `encoded` of another batch */
  constructor(encoded: Buffer = Buffer.alloc(0), count?: number) {
    this.#buffer = encoded;
    this.#view = this.#sourceView = viewOf(encoded);
    this.#length = encoded.length;
    this.count = count ?? this.values().length;
  }

  get encoded(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Makes room for that many bytes in all. */
  reserve(bytes: number): void {
    if (bytes <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafe(bytes);
    grown.set(this.encoded);
    this.#buffer = grown;
    this.#view = viewOf(grown);
  }

  add(source: Buffer, start: number, end: number): void {
    const length = this.#length + 4 + end - start;
    if (length > this.#buffer.length) this.reserve(2 * length);
    this.#view.setUint32(this.#length, end - start, true);
    if (end - start > loopBytesMax) source.copy(this.#buffer, this.#length + 4, start, end);
    else this.#copyShort(source, start, end);
    this.#length = length;
    this.count += 1;
  }

  forEach(use: (buffer: Buffer, start: number, end: number) => void): void {
    for (let at = 0; at < this.#length;) {
      const start = at + 4;
      at = start + this.#view.getUint32(at, true);
      use(this.#buffer, start, at);
    }
  }

  values(): Buffer[] {
    const values: Buffer[] = [];
    this.forEach((buffer, start, end) => values.push(buffer.subarray(start, end)));
    return values;
  }

  /** Views of its lines. Each is closed at `linesMax`, or by the line that takes it to `bytes`. */
  parts(linesMax: number, bytes: number): Batch[] {
    const parts: Batch[] = [];
    let from = 0;
    let count = 0;
    this.forEach((buffer, _, end) => {
      count += 1;
      if (count < linesMax && end - from < bytes && end < this.#length) return;
      parts.push(new Batch(buffer.subarray(from, end), count));
      [from, count] = [end, 0];
    });
    const total = parts.reduce((sum, part) => sum + part.count, 0);
    assert(total === this.count, () => `the parts have ${total} of the batch's ${this.count} lines`);
    return parts;
  }

  static joined(parts: readonly Batch[]): Batch {
    return new Batch(Buffer.concat(parts.map(({ encoded }) => encoded)));
  }

  #copyShort(source: Buffer, start: number, end: number): void {
    if (source !== this.#source) [this.#source, this.#sourceView] = [source, viewOf(source)];
    const target = this.#view;
    const view = this.#sourceView;
    let from = start;
    let to = this.#length + 4;
    for (; from + 4 <= end; from += 4, to += 4) target.setInt32(to, view.getInt32(from, true), true);
    for (; from < end; from += 1, to += 1) target.setUint8(to, view.getUint8(from));
  }
}

function viewOf({ buffer, byteOffset, length }: Buffer): DataView {
  return new DataView(buffer, byteOffset, length);
}
