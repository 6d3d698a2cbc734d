/** Writes the `key` of a label set as UTF-8, so that a series is found from a column's bytes without making a string. */
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import type { LineBytes } from '../pipeline/needle.js';

const quote = 0x22;

/** Whether JSON writes the character as this one byte. */
const isPlain = (unit: number): boolean => unit >= 0x20 && unit < 0x80 && unit !== quote && unit !== 0x5c;

/** Labels must be added in ascending order of their names. An empty value adds nothing. */
export class SeriesKey {
  readonly #out = new ByteBuffer(256);
  /** The first name of the last key is still in the buffer, up to where its value begins. */
  #firstName: string | undefined;
  #firstValueStart = 0;

  begin(): void {
    this.#out.length = 0;
  }

  addText(name: string, value: string): void {
    if (value === '') return;
    this.#open(name);
    this.#text(value);
    this.#close();
  }

  addBytes(name: string, { bytes, start, end }: LineBytes): void {
    if (start === end) return;
    this.#open(name);
    const out = this.#out;
    out.reserve(end - start);
    const target = out.bytes;
    let to = out.length;
    let at = start;
    for (; at < end && isPlain(bytes[at] as number); at += 1) target[to++] = bytes[at] as number;
    if (at === end) out.length = to;
    else this.#escaped(bytes.toString('utf8', start, end));
    this.#close();
  }

  /** The key is `bytes[0, length)` of the result, until `begin` is called. */
  finish(): ByteBuffer {
    const out = this.#out;
    out.reserve(2);
    if (out.length === 0) {
      this.#firstName = undefined;
      out.bytes[out.length++] = 0x5b;
    }
    out.bytes[out.length++] = 0x5d;
    return out;
  }

  #open(name: string): void {
    const out = this.#out;
    const isFirst = out.length === 0;
    if (isFirst && name === this.#firstName) return void (out.length = this.#firstValueStart);
    this.#three(isFirst ? 0x5b : 0x2c, 0x5b, quote);
    this.#text(name);
    this.#three(quote, 0x2c, quote);
    if (!isFirst) return;
    this.#firstName = name;
    this.#firstValueStart = out.length;
  }

  #close(): void {
    this.#three(quote, 0x5d, 0);
    this.#out.length -= 1;
  }

  #three(first: number, second: number, third: number): void {
    const out = this.#out;
    out.reserve(3);
    const { bytes, length } = out;
    bytes[length] = first;
    bytes[length + 1] = second;
    bytes[length + 2] = third;
    out.length = length + 3;
  }

  #text(text: string): void {
    const out = this.#out;
    out.reserve(text.length);
    const { bytes, length } = out;
    for (let at = 0; at < text.length; at += 1) {
      const unit = text.charCodeAt(at);
      if (!isPlain(unit)) return this.#escaped(text);
      bytes[length + at] = unit;
    }
    out.length += text.length;
  }

  #escaped(text: string): void {
    const json = JSON.stringify(text).slice(1, -1);
    const size = Buffer.byteLength(json);
    this.#out.reserve(size);
    this.#out.text(json, size);
  }
}
