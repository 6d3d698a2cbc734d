/** OTLP's typed and nested values (`AnyValue`) as text. */
import { LogboomError } from '../../../lib/base/errors.js';
import { isUtf8, ProtobufReader } from '../../../lib/base/protobuf.js';

export const AnyValue = { none: 0, string: 1, bool: 2, int: 3, double: 4, array: 5, map: 6, bytes: 7 } as const;

export type AttributePair = readonly [key: string, value: string];

/** Reads values of one request. Methods throw ProtobufError, and LogboomError beyond a limit. */
export class AnyValueReader {
  /** The member of AnyValue that `locate` found. For strings and bytes, `start` and `end` give its range. */
  kind: number = AnyValue.none;
  start = 0;
  end = 0;
  /** A string that was read since `allow` was not UTF-8. */
  hasReplaced = false;
  #scalar = '';
  readonly #bytes: Buffer;
  readonly #nestingMax: number;
  #charactersMax = 0;
  #characters = 0;

  constructor(bytes: Buffer, nestingMax: number) {
    this.#bytes = bytes;
    this.#nestingMax = nestingMax;
  }

  /** Begins another record, scope or resource, whose text may have `charactersMax` characters. */
  allow(charactersMax: number): void {
    this.#characters = 0;
    this.hasReplaced = false;
    this.#charactersMax = charactersMax;
  }

  string(start: number, end: number): string {
    this.#count(end - start);
    return this.#decode(start, end);
  }

  /** Locates the AnyValue in this range. If it has several members the last one counts, as protobuf specifies. */
  locate(start: number, end: number): void {
    this.kind = AnyValue.none;
    for (const reader = new ProtobufReader(this.#bytes, start, end); reader.next();) {
      switch (reader.field) {
        case AnyValue.string:
        case AnyValue.array:
        case AnyValue.map:
        case AnyValue.bytes:
          this.start = reader.range();
          this.end = reader.position;
          break;
        case AnyValue.bool:
          this.#scalar = String(reader.bool());
          break;
        case AnyValue.int:
          this.#scalar = int64Text(this.#bytes, reader);
          break;
        case AnyValue.double:
          this.#scalar = doubleText(this.#bytes.readDoubleLE(reader.fixed64()));
          break;
        default:
          reader.skip();
          continue;
      }
      this.kind = reader.field;
    }
  }

  /** Returns the located value as text: a string as it is, bytes in base64, arrays and maps as JSON. */
  text(depth = 0): string {
    switch (this.kind) {
      case AnyValue.none:
        return '';
      case AnyValue.string:
        return this.#decode(this.start, this.end);
      case AnyValue.bytes:
        return this.#bytes.toString('base64', this.start, this.end);
      case AnyValue.array:
      case AnyValue.map:
        return this.#json(depth);
      default:
        return this.#scalar;
    }
  }

  /** Adds the KeyValue in this range to `pairs`. The members of a map are added one by one, with dots in their keys. */
  flatten(start: number, end: number, prefix: string, pairs: AttributePair[], depth = 0): void {
    const key = prefix + this.#locatePair(start, end);
    if (this.kind !== AnyValue.map || this.start === this.end) {
      const text = this.text(depth);
      this.#count(key.length + text.length + 1);
      pairs.push([key, text]);
      return;
    }
    this.#eachMember(depth, (from, to) => this.flatten(from, to, `${key}.`, pairs, depth + 1));
  }

  #decode(start: number, end: number): string {
    this.hasReplaced ||= !isUtf8(this.#bytes, start, end);
    return this.#bytes.toString('utf8', start, end);
  }

  #json(depth: number): string {
    if (this.kind !== AnyValue.array && this.kind !== AnyValue.map) {
      const text = this.kind === AnyValue.none ? 'null' : this.text();
      const isQuoted = this.kind === AnyValue.string || this.kind === AnyValue.bytes || notFinite.has(text);
      this.#count(text.length + 1);
      return isQuoted ? JSON.stringify(text) : text;
    }
    const isMap = this.kind === AnyValue.map;
    const members: string[] = [];
    this.#count(2);
    this.#eachMember(depth, (from, to) => {
      let name = '';
      if (isMap) name = `${JSON.stringify(this.#locatePair(from, to))}:`;
      else this.locate(from, to);
      this.#count(name.length);
      members.push(name + this.#json(depth + 1));
    });
    return isMap ? `{${members.join(',')}}` : `[${members.join(',')}]`;
  }

  #eachMember(depth: number, visit: (start: number, end: number) => void): void {
    if (depth >= this.#nestingMax) {
      throw new LogboomError(
        'INVALID_ARGUMENT',
        `has a value of more levels than the ${this.#nestingMax} of ingest.nesting`,
      );
    }
    for (const reader = new ProtobufReader(this.#bytes, this.start, this.end); reader.next();) {
      if (reader.field === 1) visit(reader.range(), reader.position);
      else reader.skip();
    }
  }

  /** Returns the key of a KeyValue, and locates its value. */
  #locatePair(start: number, end: number): string {
    let key = '';
    this.kind = AnyValue.none;
    for (const reader = new ProtobufReader(this.#bytes, start, end); reader.next();) {
      if (reader.field === 1) key = this.#decode(reader.range(), reader.position);
      else if (reader.field === 2) this.locate(reader.range(), reader.position);
      else reader.skip();
    }
    return key;
  }

  /** Limits the generated text. Flattening repeats keys, so a small request could otherwise produce a huge amount of it. */
  #count(characters: number): void {
    this.#characters += characters;
    if (this.#characters <= this.#charactersMax) return;
    throw new LogboomError('RECORD_TOO_LARGE', `takes more than the limit of ${this.#charactersMax} bytes as text`);
  }
}

/** JSON has no such numbers. */
const notFinite = new Set(['NaN', 'Infinity', '-Infinity']);

const doubleText = (value: number): string => (Object.is(value, -0) ? '-0' : String(value));

function int64Text(bytes: Buffer, reader: ProtobufReader): string {
  // Seven bytes hold 49 bits, which need no bigint.
  for (let at = reader.position; at < reader.position + 7; at++) {
    if ((bytes[at] ?? 0) < 0x80) return String(reader.int64());
  }
  return String(BigInt.asIntN(64, reader.bigUint64()));
}
