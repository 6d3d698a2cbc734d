/**
 * Joins the parts into which Docker cuts a line of more than 16 KiB. Each part is an event of its own, with the fields
 * `partial_message`, `partial_id`, `partial_ordinal` (from 1) and `partial_last` beside `log`.
 */
import { Kind, PackReader } from './message-pack.js';
import { mapHead, packed, packedMessage } from './packing.js';

/** The end of such a line has not arrived, so its first parts are held. */
export interface OpenLine {
  readonly id: string;
  /** The parts are kept as messages of Fluent Forward, and decoded again before the following ones. */
  readonly messages: Uint8Array;
  /** If rules apply, this takes the place of `messages` on a disk. */
  readonly maskedCopy?: Uint8Array | undefined;
}

interface Part {
  /** These bytes have the event's time and record, as they were sent. */
  readonly pair: Buffer;
  readonly time: Buffer;
  /** These are the keys and values other than `log` and Docker's marks, as they were sent. */
  readonly fields: readonly Buffer[];
  readonly log: Buffer;
  readonly id: string;
  readonly ordinal: number;
  readonly isLast: boolean;
}

interface Line {
  readonly tag: Buffer;
  readonly parts: Part[];
  bytes: number;
}

export interface JoinedLine {
  readonly tag: Buffer;
  /** Its time and its record, in MessagePack. */
  readonly pair: Buffer;
  readonly hasBeginning: boolean;
  readonly hasEnd: boolean;
}

type OnLine = (line: JoinedLine) => void;

const idName = 'partial_id';
export const partIdKey = Buffer.from(idName);
const jsonId = /"partial_id"\s*:\s*(?:"([^"]+)"|(\d+))/g;
const idBytesMax = 256;
const openLinesMax = 1024;
/** The arrays and the tag of a held part's message have heads of this size. */
const messageHeadBytes = 8;

export class LineParts {
  readonly #lineBytesMax: number;
  readonly #onLine: OnLine;
  readonly #open = new Map<string, Line>();

  constructor(lineBytesMax: number, onLine: OnLine) {
    this.#lineBytesMax = lineBytesMax;
    this.#onLine = onLine;
  }

  /** Takes the time and the record that the reader is at, if they are a part. Otherwise the reader stays. */
  take(reader: PackReader, tag: Buffer): boolean {
    const part = readPart(new PackReader(reader.bytes, reader.position));
    if (part === undefined) return false;
    reader.position += part.pair.length;
    const { id, ordinal } = part;
    const bytes = messageHeadBytes + tag.length + part.pair.length;
    let line = this.#open.get(id);
    if (line !== undefined) {
      const earlier = line.parts[ordinal - (line.parts[0] as Part).ordinal];
      // A sender repeats a part whose acknowledgement it has missed.
      if (earlier?.log.equals(part.log)) return true;
      const follows = ordinal === (line.parts.at(-1) as Part).ordinal + 1 && tag.equals(line.tag);
      if (!follows || line.bytes + bytes > this.#lineBytesMax) line = this.#end(id);
    } else if (this.#open.size === openLinesMax) this.#end(this.#open.keys().next().value as string);
    if (line === undefined) this.#open.set(id, (line = { tag, parts: [], bytes: 0 }));
    line.parts.push(part);
    line.bytes += bytes;
    if (part.isLast || line.bytes > this.#lineBytesMax) this.#end(id);
    return true;
  }

  /** Passes the unfinished lines on as they are. */
  flush(): void {
    for (const id of this.#open.keys()) this.#end(id);
  }

  openLines(copyOf?: (line: JoinedLine) => Uint8Array | undefined): OpenLine[] {
    return [...this.#open].map(([id, { tag, parts }]) => {
      const messages = parts.flatMap(({ pair }) => packedMessage(tag, [pair]));
      // A Buffer would keep a whole slab of Node's pool alive.
      return { id, messages: new Uint8Array(Buffer.concat(messages)), maskedCopy: copyOf?.(this.#joined(id)) };
    });
  }

  #end(id: string): undefined {
    const line = this.#joined(id);
    this.#open.delete(id);
    this.#onLine(line);
  }

  /** A piece that is not a whole line keeps its id and its ordinal, by which a reader finds the other pieces. */
  #joined(id: string): JoinedLine {
    const { tag, parts } = this.#open.get(id) as Line;
    const { time, fields, ordinal } = parts[0] as Part;
    const { isLast } = parts.at(-1) as Part;
    const added = [
      'log',
      Buffer.concat(parts.map(({ log }) => log)),
      ...(isLast && ordinal === 1 ? [] : [idName, Buffer.from(id, 'latin1'), 'partial_ordinal', String(ordinal)]),
      ...(isLast ? [] : ['unfinished', 'true']),
    ];
    const record = [mapHead(fields.length + added.length / 2), ...fields, ...added.flatMap(packed)];
    return { tag, pair: Buffer.concat([time, ...record]), hasBeginning: ordinal === 1, hasEnd: isLast };
  }
}

function readPart(reader: PackReader): Part | undefined {
  const { bytes, position: start } = reader;
  if (reader.skip() > 0) return undefined;
  const time = bytes.subarray(start, reader.position);
  if (reader.next() !== Kind.map) return undefined;
  const fields: Buffer[] = [];
  const marks = new Map<string, string | undefined>();
  let log: Buffer | undefined;
  for (let left = reader.length; left > 0; left -= 1) {
    const fieldStart = reader.position;
    const key = reader.nextBytes()?.toString('latin1', 0, 20);
    const kind = reader.peek();
    if (key === undefined || reader.skip() > 0) return undefined;
    if (key === 'log' && kind === Kind.bytes) log = bytes.subarray(reader.start, reader.position);
    else if (/^partial_(?:message|id|ordinal|last)$/.test(key)) marks.set(key, textOf(reader, kind));
    else fields.push(bytes.subarray(fieldStart, reader.position));
  }
  const id = marks.get(idName);
  const ordinal = Number(marks.get('partial_ordinal'));
  if (log === undefined || !id || !Number.isSafeInteger(ordinal)) return undefined;
  const isLast = marks.get('partial_last') === 'true';
  return { pair: bytes.subarray(start, reader.position), time, fields, log, id, ordinal, isLast };
}

/** Returns the scalar that was read last. Docker sends strings, and a relay may have converted them. */
function textOf(reader: PackReader, kind: number): string | undefined {
  if (kind === Kind.number) return String(reader.number());
  if (kind === Kind.boolean) return String(reader.head === 0xc3);
  const isText = kind === Kind.bytes && reader.length <= idBytesMax;
  return isText ? reader.bytes.toString('latin1', reader.start, reader.position) : undefined;
}

/** Yields the ids of the parts in uncompressed messages. */
export function* partIdsOf(messages: Buffer): Generator<string> {
  const reader = new PackReader(messages);
  for (let at = messages.indexOf(partIdKey); at >= 0; at = messages.indexOf(partIdKey, at + 1)) {
    reader.position = at + partIdKey.length;
    const id = textOf(reader, reader.next());
    if (id !== undefined) yield id;
  }
}

/** Returns the ids of the parts in messages that are written as JSON. */
export const partIdsOfJson = (messages: Buffer): string[] =>
  messages.includes(partIdKey)
    ? Array.from(messages.toString('latin1').matchAll(jsonId), ([, quoted, bare]) => (quoted ?? bare) as string)
    : [];
