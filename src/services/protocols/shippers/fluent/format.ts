/**
 * Turns whole messages of Fluent Forward into records. Each of these forms may end with a map of options:
 *
 *     [tag, time, record]
 *     [tag, [entry, ...]]      an entry is [time, record], or [[time, metadata], record]
 *     [tag, bytes]             entries one after the other, in gzip if the options say so
 */
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import { TimeParser } from '../../../../lib/parsers/time/time.js';
import { decompressBody } from '../../../ingest/content-encoding.js';
import { bodyTooLarge } from '../../../ingest/errors.js';
import { countMalformed } from '../../common/malformed.js';
import { JsonRecordMapper, type Envelope } from '../../http/records/json-records.js';
import { jsonProblemOf, usualFields } from '../common/documents.js';
import { JsonWriter } from './json-writer.js';
import { Kind, PackReader } from './message-pack.js';
import type { Format } from '../../../ingest/format.js';
import type { RecordWriter } from '../../../ingest/record-writer.js';

const tagBytesMax = 1024;
/** The response is a map of one pair, with the key `ack`. */
const ackHead = '\x81\xa3ack';
const notAnEntry = 'expected a time and a map in MessagePack, within ingest.nesting and limits.recordBytes';

/** The report is the responses that the messages have asked for, in Latin-1. */
export const fluentFormat: Format<undefined, RecordWriter, string> = {
  name: 'fluent',
  decode(body, out) {
    const messages = new MessageWriter(out);
    for (const reader = new PackReader(body); !reader.isAtEnd;) messages.write(reader);
    return messages.acks;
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
  readonly #records: JsonRecordMapper;
  readonly #entries: EntryWriter;
  #tag: Buffer | undefined;
  #inflatedBytes = 0;

  constructor(out: RecordWriter) {
    this.#out = out;
    this.#records = new JsonRecordMapper(out, { ...usualFields, timeFields: [], cutsRecords: true });
    this.#entries = new EntryWriter(out, this.#records);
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
      this.#setTag(undefined);
      return this.#entries.keep(reader, start, 1, 'expected a message of Fluent Forward: a tag and its events');
    }
    this.#setTag(tag);
    const packed = form === Kind.bytes ? reader.nextBytes() : undefined;
    if (form === Kind.array) this.#entries.writeArray(reader);
    else if (packed === undefined) this.#entries.writePair(reader);
    const options = this.#readOptions(reader, count - used);
    if (packed !== undefined) this.#writePacked(packed, options);
  }

  #setTag(tag: Buffer | undefined): void {
    if (tag === this.#tag || (tag !== undefined && this.#tag?.equals(tag))) return;
    this.#tag = tag;
    this.#records.setLabels(tag === undefined ? [] : [['tag', tag.toString('utf8', 0, tagBytesMax)]]);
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
      return content;
    } catch (error) {
      if (!isLogboomError(error, 'INVALID_ARGUMENT')) throw error;
      // Without an acknowledgement, the sender would repeat the damaged chunk for ever.
      this.#records.keep(packed, error.message);
      return undefined;
    }
  }
}

class EntryWriter implements Envelope {
  start = 0;
  end = 0;
  firstField = 0;
  endField = 0;
  readonly #out: RecordWriter;
  readonly #records: JsonRecordMapper;
  readonly #writer: JsonWriter;
  readonly #time = new TimeParser();
  #seconds = 0;
  #nanos = 0;

  constructor(out: RecordWriter, records: JsonRecordMapper) {
    this.#out = out;
    this.#records = records;
    // Escapes make JSON larger than the record that it gives.
    this.#writer = new JsonWriter(8 * out.limits.records.recordBytesMax);
  }

  writeArray(reader: PackReader): void {
    if (reader.next() === Kind.array) this.write(reader, reader.length);
  }

  /** In a damaged chunk each byte may be a value, so all values between two entries become one record. */
  write(reader: PackReader, count: number): void {
    for (let left = count; left > 0 && !reader.isAtEnd; left -= 1) {
      const start = reader.position;
      let end = start;
      for (; left > 0 && !reader.isAtEnd && (reader.next() !== Kind.array || reader.length !== 2); left -= 1)
        end = skipFrom(reader, end, 1);
      if (end > start) this.#keepText(reader.bytes.subarray(start, end), notAnEntry);
      const isInEntry = reader.position > end;
      if (isInEntry) this.writePair(reader);
    }
  }

  /** Writes the time and the record that the reader is at. */
  writePair(reader: PackReader): void {
    const start = reader.position;
    if (!this.#transcode(reader)) return this.keep(reader, start, 2, notAnEntry);
    const { json } = this.#writer;
    const { fields, scanner } = this.#records;
    try {
      scanner.reset(json.bytes, 0, json.length);
      fields.clear();
      if (this.start > 0) fields.addObject();
      this.firstField = fields.count;
      fields.addObject();
      this.endField = fields.count;
    } catch (error) {
      return this.#keepText(json.written, jsonProblemOf(error, 0));
    }
    this.#records.unwrap(this);
    this.#records.write();
  }

  /** Stores the `count` values from `start` on as a marked record. */
  keep(reader: PackReader, start: number, count: number, cause: string): void {
    this.#keepText(reader.bytes.subarray(start, skipFrom(reader, start, count)), cause);
  }

  #keepText(text: Buffer, cause: string): void {
    // This reason tells the listener that the message is at fault, so that it stops retrying.
    countMalformed(this.#out, 'REQUEST_TOO_LARGE');
    this.#records.keep(text, cause);
  }

  whole(): Buffer {
    return this.#writer.json.written;
  }

  writeTime(): void {
    const time = this.#time;
    const out = this.#out;
    if (!Number.isFinite(this.#seconds)) out.mark('time', 'the time is neither a number nor an EventTime');
    else if (time.set(this.#seconds, this.#nanos) && out.times.isUsual(time.high))
      out.timestampWords(time.low, time.high);
    // A sender writes 0 to leave the time to the server. A count beyond 32 bits is in a smaller unit.
    else if (this.#seconds >= 2 ** 32) out.statedTime(BigInt(this.#seconds));
    else if (this.#seconds !== 0) out.statedTime(BigInt(this.#seconds) * 1_000_000_000n + BigInt(this.#nanos));
  }

  /** Writes the metadata, if there are any, and then the record. */
  #transcode(reader: PackReader): boolean {
    const writer = this.#writer;
    const { nesting } = this.#out.limits;
    writer.json.length = 0;
    const hasMetadata = reader.peek() === Kind.array;
    if (hasMetadata && (reader.next() !== Kind.array || reader.length !== 2)) return false;
    if (!this.#readTime(reader)) return false;
    if (hasMetadata) {
      const start = reader.position;
      if (reader.next() !== Kind.map || reader.length > 0) {
        reader.position = start;
        writer.ascii('{"metadata":');
        if (!writer.value(reader, nesting)) return false;
        writer.ascii('}');
      }
    }
    this.start = writer.json.length;
    const isWritten = writer.value(reader, nesting);
    this.end = writer.json.length;
    return isWritten;
  }

  #readTime(reader: PackReader): boolean {
    const kind = reader.next();
    if (kind === Kind.extension && reader.isEventTime) {
      this.#seconds = reader.view.getUint32(reader.start);
      this.#nanos = reader.view.getUint32(reader.start + 4);
      return true;
    }
    const seconds = kind === Kind.number ? Number(reader.number()) : kind === Kind.nil ? 0 : NaN;
    this.#seconds = Math.floor(seconds);
    // A double holds today's time only to a microsecond.
    this.#nanos = Math.round((seconds - this.#seconds) * 1e6) * 1000;
    return kind !== Kind.invalid && kind < Kind.array;
  }
}

/** Skips the `count` values from `start` on, or all that is left if they have no end. Returns the new position. */
function skipFrom(reader: PackReader, start: number, count: number): number {
  reader.position = start;
  if (reader.skip(count) > 0) reader.position = reader.bytes.length;
  return reader.position;
}
