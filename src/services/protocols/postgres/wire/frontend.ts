/** Decodes the messages of clients, in version 3.0 of PostgreSQL's protocol. Every failure is a PostgresError. */
import { isUtf8 } from 'node:buffer';
import { notSupported, PostgresError, protocolViolation, shown, SqlState } from './sql-state.js';

/** The first message of a connection, which has no type byte. */
export type Greeting =
  | { readonly type: 'ssl' }
  | { readonly type: 'gss' }
  | { readonly type: 'cancel'; readonly id: number; readonly secret: number }
  | { readonly type: 'startup'; readonly minorVersion: number; readonly parameters: ReadonlyMap<string, string> };

/** Whether each value is binary. An empty list means that all are text, and a single entry applies to all. */
export type Formats = readonly boolean[];

export interface Bind {
  readonly type: 'bind';
  readonly portal: string;
  readonly statement: string;
  readonly parameterFormats: Formats;
  readonly values: readonly (Buffer | null)[];
  readonly resultFormats: Formats;
}

export type Request =
  | { readonly type: 'query'; readonly sql: string }
  | { readonly type: 'parse'; readonly name: string; readonly sql: string; readonly oids: readonly number[] }
  | Bind
  | { readonly type: 'describe' | 'close'; readonly isPortal: boolean; readonly name: string }
  /** A `rowsMax` of 0 means no limit. */
  | { readonly type: 'execute'; readonly portal: string; readonly rowsMax: number }
  | { readonly type: 'password'; readonly password: string }
  | { readonly type: 'sync' | 'flush' | 'terminate' };

const greetingCodes = { cancel: 80_877_102, ssl: 80_877_103, gss: 80_877_104 };

export const isBinaryAt = (formats: Formats, index: number): boolean =>
  formats[formats.length === 1 ? 0 : index] ?? false;

/** @param body the message without its length */
export function decodeGreeting(body: Buffer): Greeting {
  return PostgresReader.whole(body, (reader): Greeting => {
    const code = reader.int32();
    if (code === greetingCodes.ssl) return { type: 'ssl' };
    if (code === greetingCodes.gss) return { type: 'gss' };
    if (code === greetingCodes.cancel) return { type: 'cancel', id: reader.int32(), secret: reader.int32() };
    if (code >>> 16 !== 3) throw notSupported(`the client speaks version ${code >>> 16} of the protocol: use 3`);
    const parameters = new Map<string, string>();
    for (let name = reader.string(); name !== ''; name = reader.string()) parameters.set(name, reader.string());
    return { type: 'startup', minorVersion: code & 0xffff, parameters };
  });
}

/** @param body the message without its type and length */
export function decodeRequest(type: string, body: Buffer): Request {
  return PostgresReader.whole(body, (reader): Request => {
    switch (type) {
      case 'Q':
        return { type: 'query', sql: reader.string() };
      case 'P':
        return { type: 'parse', name: reader.string(), sql: reader.string(), oids: reader.list(() => reader.int32()) };
      case 'B':
        return {
          type: 'bind',
          portal: reader.string(),
          statement: reader.string(),
          parameterFormats: reader.formats(),
          values: reader.list(() => reader.value()),
          resultFormats: reader.formats(),
        };
      case 'D':
      case 'C':
        return { type: type === 'D' ? 'describe' : 'close', isPortal: reader.isPortal(), name: reader.string() };
      case 'E':
        return { type: 'execute', portal: reader.string(), rowsMax: Math.max(0, reader.int32()) };
      case 'p':
        return { type: 'password', password: reader.string() };
      case 'S':
        return { type: 'sync' };
      case 'H':
        return { type: 'flush' };
      case 'X':
        return { type: 'terminate' };
      default:
        throw protocolViolation(`messages of type ${shown(type)} are not supported`);
    }
  });
}

export function decodeText(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString();
  throw new PostgresError(
    SqlState.invalidEncoding,
    'the text is not valid UTF-8: set the encoding of the client to UTF8',
  );
}

/** Reads the fields of a message, or of a binary value, within its bounds. */
export class PostgresReader {
  readonly #bytes: Buffer;
  #at = 0;

  private constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  static whole<Value>(bytes: Buffer, read: (reader: PostgresReader) => Value): Value {
    const reader = new PostgresReader(bytes);
    const value = read(reader);
    if (reader.#at < bytes.length) throw protocolViolation('there are bytes after the last field');
    return value;
  }

  bytes(length: number): Buffer {
    if (length < 0 || length > this.#bytes.length - this.#at) throw protocolViolation('a field is cut short');
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  rest(): Buffer {
    return this.bytes(this.#bytes.length - this.#at);
  }

  int16(): number {
    return this.bytes(2).readInt16BE();
  }

  uint16(): number {
    return this.bytes(2).readUInt16BE();
  }

  int32(): number {
    return this.bytes(4).readInt32BE();
  }

  int64(): bigint {
    return this.bytes(8).readBigInt64BE();
  }

  string(): string {
    const text = this.bytes(this.#bytes.indexOf(0, this.#at) - this.#at);
    this.#at += 1;
    return decodeText(text);
  }

  value(): Buffer | null {
    const length = this.int32();
    return length === -1 ? null : this.bytes(length);
  }

  list<Item>(read: () => Item): Item[] {
    const items: Item[] = [];
    for (let left = this.uint16(); left > 0; left--) items.push(read());
    return items;
  }

  formats(): Formats {
    return this.list(() => {
      const code = this.int16();
      if (code > 1 || code < 0) throw protocolViolation(`a format is ${code}, and must be 0 (text) or 1 (binary)`);
      return code === 1;
    });
  }

  isPortal(): boolean {
    const kind = this.bytes(1).toString('latin1');
    if (kind !== 'P' && kind !== 'S') throw protocolViolation(`${shown(kind)} is neither a portal nor a statement`);
    return kind === 'P';
  }
}
