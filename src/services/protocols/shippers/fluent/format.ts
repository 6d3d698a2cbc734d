/**
 * Turns whole messages of Fluent Forward into records. Each of these forms may end with a map of options:
 *
 *     [tag, time, record]
 *     [tag, [entry, ...]]      an entry is [time, record], or [[time, metadata], record]
 *     [tag, bytes]             entries one after the other, in gzip if the options say so
 */
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import { JsonScanner, skippedNestingMax } from '../../../../lib/parsers/common/json-scanner.js';
import { decompressBody } from '../../../ingest/content-encoding.js';
import { bodyTooLarge } from '../../../ingest/errors.js';
import type { RecordWriter } from '../../../ingest/record-writer.js';
import type { PreviewedRecord } from '../../../ingest/rules.js';
import { jsonProblemOf } from '../common/documents.js';
import { EntryWriter } from './entry-writer.js';
import { LineParts, partIdKey, type JoinedLine, type OpenLine } from './line-parts.js';
import { Kind, PackReader } from './message-pack.js';
import type { Format } from '../../../ingest/format.js';
import { mapHead, packed, packedMessage, packedNil } from './packing.js';

export interface ForwardOptions {
  /** The parts of a line are joined up to this size. */
  readonly lineBytesMax: number;
  /** No further parts will come, so unfinished lines are stored. */
  readonly isFinal: boolean;
  /** Parts in the body have been acknowledged before, so their lines need a file even if no message asks for a response. */
  readonly hasFiles?: boolean;
  /** From `start` on the messages are JSON, and end at these offsets from there. */
  readonly json?: { readonly start: number; readonly ends: readonly number[] } | undefined;
}

export interface ForwardReport {
  /** The messages have asked for these responses, which are in Latin-1. */
  readonly acks: string;
  /** These parts are not stored. */
  readonly openLines: readonly OpenLine[];
}

/** The response is a map of one pair, with the key `ack`. */
const ackHead = '\x81\xa3ack';

export const fluentFormat: Format<ForwardOptions, RecordWriter, ForwardReport> = {
  name: 'fluent',
  decode(body, out, { lineBytesMax, isFinal, hasFiles, json }) {
    const entries = new EntryWriter(out);
    const parts = new LineParts(lineBytesMax, (line) => entries.writeLine(line));
    // One search of the bytes costs less than a look at each entry, and few bodies have parts.
    const watchForParts = (bytes: Buffer): void =>
      void (entries.parts ??= bytes.includes(partIdKey) ? parts : undefined);
    watchForParts(body);
    const messages = new MessageWriter(out, entries, watchForParts);
    for (const reader = new PackReader(body.subarray(0, json?.start)); !reader.isAtEnd;) messages.write(reader);
    const acks = json ? writeJsonMessages(body.subarray(json.start), json.ends, entries) : messages.acks;
    if (isFinal) parts.flush();
    const needsFiles = hasFiles === true || acks !== '';
    return { acks, openLines: parts.openLines(needsFiles ? (line) => maskedCopyOf(line, out) : undefined) };
  },
};

interface MessageOptions {
  compressed?: string | undefined;
  /** Fluent Bit also forwards metrics and traces. */
  isOtherSignal?: boolean;
}

class MessageWriter {
  acks = '';
  readonly #out: RecordWriter;
  readonly #entries: EntryWriter;
  readonly #onInflated: (content: Buffer) => void;
  #inflatedBytes = 0;

  constructor(out: RecordWriter, entries: EntryWriter, onInflated: (content: Buffer) => void) {
    this.#out = out;
    this.#entries = entries;
    this.#onInflated = onInflated;
  }

  write(reader: PackReader): void {
    const start = reader.position;
    const kind = reader.next();
    // A nil is a heartbeat.
    if (kind === Kind.nil) return;
    const count = kind === Kind.array ? reader.length : 0;
    const tag = count < 2 ? undefined : reader.nextBytes();
    const form = reader.peek();
    const used = form === Kind.array || form === Kind.bytes ? 2 : 3;
    if (tag === undefined || count < used) {
      this.#entries.setTag(undefined);
      return this.#entries.keep(reader, start, 1, 'expected a message of Fluent Forward: a tag and its events');
    }
    this.#entries.setTag(tag);
    const packed = form === Kind.bytes ? reader.nextBytes() : undefined;
    if (form === Kind.array) this.#entries.writeArray(reader);
    else if (packed === undefined) this.#entries.writePair(reader);
    const options = this.#readOptions(reader, count - used);
    if (packed !== undefined) this.#writePacked(packed, options);
  }

  /** Reads the last `count` values of a message. */
  #readOptions(reader: PackReader, count: number): MessageOptions {
    const options: MessageOptions = {};
    const hasMap = count > 0 && reader.peek() === Kind.map && reader.next() === Kind.map;
    for (let left = hasMap ? reader.length : 0; left > 0; left -= 1) {
      const key = reader.nextBytes()?.toString('latin1', 0, 20);
      const start = reader.position;
      const kind = reader.peek();
      const value = reader.nextBytes();
      if (reader.position === start) break;
      if (key === 'chunk' && kind !== Kind.nil)
        this.acks += ackHead + reader.bytes.toString('latin1', start, reader.position);
      else if (key === 'compressed') options.compressed = value?.toString('latin1', 0, 20);
      else if (key === 'fluent_signal') options.isOtherSignal = kind === Kind.number && Number(reader.number()) !== 0;
    }
    reader.skip(hasMap ? count - 1 : count);
    return options;
  }

  #writePacked(packed: Buffer, { compressed = 'text', isOtherSignal }: MessageOptions): void {
    if (isOtherSignal) return this.#out.reject('INVALID_ARGUMENT', 'it has metrics or traces; send only logs');
    if (compressed !== 'text' && compressed !== 'gzip')
      throw new LogboomError(
        'CODEC_NOT_SUPPORTED',
        `events are compressed with ${JSON.stringify(compressed)}: use gzip`,
      );
    const content = compressed === 'gzip' ? this.#gunzip(packed) : packed;
    if (content !== undefined) this.#entries.write(new PackReader(content), Infinity);
  }

  #gunzip(packed: Buffer): Buffer | undefined {
    const { bodyBytes } = this.#out.limits;
    try {
      const content = decompressBody(packed, ['gzip'], bodyBytes, () => undefined);
      this.#inflatedBytes += content.length;
      if (this.#inflatedBytes > bodyBytes) throw bodyTooLarge(bodyBytes, 'decompressed ');
      this.#onInflated(content);
      return content;
    } catch (error) {
      if (!isLogboomError(error, 'INVALID_ARGUMENT')) throw error;
      // Without an acknowledgement, the sender would repeat the damaged chunk for ever.
      this.#entries.keepText(packed, error.message);
      return undefined;
    }
  }
}

/**
 * Fluentd also takes its messages as JSON: `[tag, time, record]` and `[tag, [[time, record], ...]]`, with optional options.
 */
interface JsonMessage {
  readonly tag: string;
  /** Each event has three numbers: its time in seconds, and the start and end of its record. */
  readonly events: number[];
  readonly chunk: string | undefined;
}

const notAMessage = 'expected a message of Fluent Forward: a tag and its events';

/** Returns the responses that the messages ask for, in Latin-1. */
function writeJsonMessages(body: Buffer, ends: readonly number[], entries: EntryWriter): string {
  const scanner = new JsonScanner(skippedNestingMax);
  let acks = '';
  for (const [place, end] of ends.entries()) {
    const start = ends[place - 1] ?? 0;
    let message: JsonMessage | string;
    try {
      scanner.reset(body, start, end);
      message = readMessage(scanner) ?? notAMessage;
    } catch (error) {
      message = jsonProblemOf(error, start);
    }
    entries.setTag(typeof message === 'string' ? undefined : Buffer.from(message.tag));
    if (typeof message === 'string') {
      entries.keepText(body.subarray(start, end), message);
      continue;
    }
    const { events, chunk } = message;
    for (let at = 0; at < events.length; at += 3)
      entries.writeJson(events[at] as number, body.subarray(events[at + 1], events[at + 2]));
    if (chunk !== undefined) acks += Buffer.from(JSON.stringify({ ack: chunk })).toString('latin1');
  }
  return acks;
}

/** @throws JsonError */
function readMessage(scanner: JsonScanner): JsonMessage | undefined {
  scanner.enterArray();
  if (!scanner.nextItem() || scanner.readValue() !== 'string') return undefined;
  const tag = scanner.text();
  const events: number[] = [];
  const readEvent = (): boolean => {
    const kind = scanner.readValue();
    const seconds = kind === 'number' ? Number(scanner.text()) : kind === 'null' ? 0 : NaN;
    if (!scanner.nextItem() || scanner.readValue() !== 'object') return false;
    events.push(seconds, scanner.start, scanner.end);
    return true;
  };
  if (!scanner.nextItem()) return undefined;
  if (scanner.peek() !== 'array') {
    if (!readEvent()) return undefined;
  } else {
    for (scanner.enterArray(); scanner.nextItem();) {
      scanner.enterArray();
      if (!scanner.nextItem() || !readEvent() || scanner.nextItem()) return undefined;
    }
  }
  let chunk: string | undefined;
  if (scanner.nextItem() && scanner.peek() === 'object') {
    for (scanner.enterObject(); scanner.nextKey();) {
      const key = scanner.text();
      if (scanner.readValue() === 'string' && key === 'chunk') chunk = scanner.text();
    }
  }
  return { tag, events, chunk };
}

/**
 * Makes the copy of an unfinished line that may lie on a disk. After a crash such a line is stored as it is, so the
 * copy needs no more than what the rules would leave of it then. Only the parts in memory are joined with the rest.
 *
 * Returns a message of Fluent Forward, or undefined if no rules apply. A dropped line gives a heartbeat.
 */
function maskedCopyOf(line: JoinedLine, out: RecordWriter): Uint8Array | undefined {
  let message = [packedNil];
  const preview = out.preview((record) => (message = messageOf(record, timeOf(line))));
  if (preview === undefined) return undefined;
  new EntryWriter(preview).writeLine(line);
  // A Buffer would be sent to the main thread with its whole slab of Node's pool.
  return new Uint8Array(Buffer.concat(message));
}

/** The names of the fields decide again which of them are labels, and `message` is the first choice for the value. */
function messageOf({ value, fields }: PreviewedRecord, time: Buffer): Buffer[] {
  const tag = fields.find(([name]) => name === 'tag');
  const others = fields.filter((field) => field !== tag);
  const members = [...others.flat(), 'message', value].flatMap(packed);
  return packedMessage(tag?.[1] ?? '', [time, mapHead(others.length + 1), ...members]);
}

/** Returns the time without its metadata, which are among the record's fields. */
function timeOf({ pair }: JoinedLine): Buffer {
  const reader = new PackReader(pair);
  if (reader.peek() === Kind.array) reader.next();
  const start = reader.position;
  const kind = reader.next();
  return kind === Kind.number || (kind === Kind.extension && reader.isEventTime)
    ? pair.subarray(start, reader.position)
    : packedNil;
}
