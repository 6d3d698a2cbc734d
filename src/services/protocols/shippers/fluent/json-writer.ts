/** Rewrites MessagePack as JSON, so that an event gives the same record as it would in JSON Lines. */
import { ByteBuffer } from '../../../../lib/base/byte-buffer.js';
import { Kind, type PackReader } from './message-pack.js';

const quote = 0x22;
const escapes = Array.from({ length: 0x5d }, (_, byte) => JSON.stringify(String.fromCharCode(byte)).slice(1, -1));

export class JsonWriter {
  readonly json: ByteBuffer = new ByteBuffer(1024);
  readonly #bytesMax: number;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Appends the reader's next value. Returns false if it is invalid, has more than `levels` levels, or is too large. */
  value(reader: PackReader, levels: number): boolean {
    const kind = reader.next();
    if (kind === Kind.invalid || this.json.length + reader.length > this.#bytesMax) return false;
    if (kind >= Kind.array) return levels > 0 && this.#members(reader, kind === Kind.map, levels - 1);
    if (kind === Kind.bytes) this.#string(reader);
    else this.ascii(kind === Kind.extension ? `"${scalarText(reader, kind)}"` : scalarText(reader, kind));
    return true;
  }

  ascii(text: string): void {
    this.json.reserve(text.length);
    this.json.text(text, text.length);
  }

  #byte(byte: number): void {
    const { json } = this;
    json.reserve(1);
    json.bytes[json.length++] = byte;
  }

  #members(reader: PackReader, isMap: boolean, levels: number): boolean {
    this.#byte(isMap ? 0x7b : 0x5b);
    for (let left = reader.length; left > 0; left -= 1) {
      if ((isMap && !this.#key(reader)) || !this.value(reader, levels)) return false;
      if (left > 1) this.#byte(0x2c);
    }
    this.#byte(isMap ? 0x7d : 0x5d);
    return true;
  }

  #key(reader: PackReader): boolean {
    const kind = reader.next();
    if (kind === Kind.invalid || kind >= Kind.array || reader.length > this.#bytesMax) return false;
    if (kind === Kind.bytes) this.#string(reader);
    else this.ascii(`"${scalarText(reader, kind)}"`);
    this.#byte(0x3a);
    return true;
  }

  /** Bytes that are not UTF-8 are kept, as the JSON scanner keeps them. */
  #string({ view: source, start, position: end }: PackReader): void {
    const { json } = this;
    json.reserve(6 * (end - start) + 2);
    const { bytes, view } = json;
    let to = json.length;
    bytes[to++] = quote;
    for (let at = start; at < end;) {
      // This is the test of `JsonScanner` for a quote, a backslash or a control character among four bytes.
      for (; at + 4 <= end; at += 4, to += 4) {
        const word = source.getInt32(at, true);
        const below = ((word ^ 0x22222222) - 0x01010101) | ((word ^ 0x5c5c5c5c) - 0x01010101) | (word - 0x20202020);
        if ((below & ~word & 0x80808080) !== 0) break;
        view.setInt32(to, word, true);
      }
      for (const stop = Math.min(end, at + 4); at < stop; at += 1) {
        const byte = source.getUint8(at);
        if (byte >= 0x20 && byte !== quote && byte !== 0x5c) bytes[to++] = byte;
        else to = writeEscape(byte, bytes, to);
      }
    }
    bytes[to++] = quote;
    json.length = to;
  }
}

function writeEscape(byte: number, target: Buffer, at: number): number {
  const escape = escapes[byte] as string;
  for (let index = 0; index < escape.length; index += 1) target[at + index] = escape.charCodeAt(index);
  return at + escape.length;
}

function scalarText(reader: PackReader, kind: number): string {
  const { bytes, start, position } = reader;
  if (kind === Kind.number) return String(reader.number());
  if (kind !== Kind.extension) return kind === Kind.nil ? 'null' : String(reader.head === 0xc3);
  if (!reader.isEventTime) return bytes.toString('base64', start, position);
  return `${bytes.readUInt32BE(start)}.${String(bytes.readUInt32BE(start + 4)).padStart(9, '0')}`;
}
