/** Turns the entries of Fluent Forward, each a time and a map, into records. */
import { JsonScanner, skippedNestingMax } from '../../../../lib/parsers/common/json-scanner.js';
import { TimeParser } from '../../../../lib/parsers/time/time.js';
import { countMalformed } from '../../common/malformed.js';
import { JsonRecordMapper, type Envelope } from '../../http/records/json-records.js';
import { jsonProblemOf, usualFields } from '../common/documents.js';
import { JsonWriter } from './json-writer.js';
import { partIdKey, type JoinedLine, type LineParts } from './line-parts.js';
import { Kind, PackReader } from './message-pack.js';
import { packedJson, packedNumber } from './packing.js';
import type { LabelPair } from '../../../ingest/label-sets.js';
import type { RecordWriter } from '../../../ingest/record-writer.js';

const tagBytesMax = 1024;
const notAnEntry = 'expected a time and a map in MessagePack, within ingest.nesting and limits.recordBytes';
/** Fluent Bit puts the records of one OpenTelemetry scope between two entries with these times, as 32-bit integers. */
const groupStart = -1;
const groupEnd = -2;
const resourcePrefix = 'resource.attributes.';

interface Group {
  readonly labels: readonly LabelPair[];
  readonly attributes: readonly LabelPair[];
}

export class EntryWriter implements Envelope {
  start = 0;
  end = 0;
  firstField = 0;
  endField = 0;
  /** This is set while the entries may be parts of Docker's lines. */
  parts: LineParts | undefined;
  readonly #out: RecordWriter;
  readonly #records: JsonRecordMapper;
  readonly #writer: JsonWriter;
  readonly #time = new TimeParser();
  #tag: Buffer | undefined;
  #group: Group | undefined;
  #seconds = 0;
  #nanos = 0;

  constructor(out: RecordWriter) {
    this.#out = out;
    this.#records = new JsonRecordMapper(out, { ...usualFields, timeFields: [], cutsRecords: true });
    // Escapes make JSON larger than the record that it gives.
    this.#writer = new JsonWriter(8 * out.limits.records.recordBytesMax);
  }

  /** Begins a message. */
  setTag(tag: Buffer | undefined): void {
    if (this.#group === undefined && (tag === this.#tag || (tag !== undefined && this.#tag?.equals(tag)))) return;
    this.#setSource(tag, undefined);
  }

  /** Writes a joined line, which may belong to an earlier message. */
  writeLine({ tag, pair, hasBeginning, hasEnd }: JoinedLine): void {
    const out = this.#out;
    const [ownTag, group] = [this.#tag, this.#group];
    const isOther = ownTag?.equals(tag) !== true;
    if (isOther) this.#setSource(tag, undefined);
    out.beginsWithinLine = !hasBeginning;
    out.isBodyCut = !hasEnd;
    this.#writeWholePair(new PackReader(pair));
    out.beginsWithinLine = out.isBodyCut = false;
    if (isOther) this.#setSource(ownTag, group);
  }

  /** @param record valid JSON */
  writeJson(seconds: number, record: Buffer): void {
    if (this.parts !== undefined && record.includes(partIdKey)) {
      const scanner = new JsonScanner(skippedNestingMax);
      scanner.reset(record);
      const pair = Buffer.concat([packedNumber(seconds), ...packedJson(scanner)]);
      if (this.parts.take(new PackReader(pair), this.#tag as Buffer)) return;
    }
    this.#setTime(seconds);
    this.start = 0;
    this.end = record.length;
    this.#writeRecord(record, record.length);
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
      if (end > start) this.keepText(reader.bytes.subarray(start, end), notAnEntry);
      const isInEntry = reader.position > end;
      if (isInEntry) this.writePair(reader);
    }
  }

  /** Writes the time and the record that the reader is at. */
  writePair(reader: PackReader): void {
    if (this.parts?.take(reader, this.#tag as Buffer) !== true) this.#writeWholePair(reader);
  }

  #writeWholePair(reader: PackReader): void {
    const start = reader.position;
    if (!this.#transcode(reader)) return this.keep(reader, start, 2, notAnEntry);
    const { json } = this.#writer;
    this.#writeRecord(json.bytes, json.length);
  }

  #writeRecord(json: Buffer, length: number): void {
    const { fields, scanner } = this.#records;
    try {
      scanner.reset(json, 0, length);
      fields.clear();
      if (this.start > 0) fields.addObject();
      this.firstField = fields.count;
      fields.addObject();
      this.endField = fields.count;
    } catch (error) {
      return this.keepText(json.subarray(0, length), jsonProblemOf(error, 0));
    }
    if ((this.#seconds < 0 || this.#seconds >= 2 ** 32 + groupEnd) && this.#takeMarker()) return;
    this.#records.unwrap(this);
    this.#records.write();
  }

  /** A group's resource gives labels and its scope attributes, with the names that they get by OTLP. */
  #takeMarker(): boolean {
    const marker = this.#seconds < 2 ** 32 ? this.#seconds | 0 : 0;
    if (marker !== groupStart && marker !== groupEnd) return false;
    this.#setSource(this.#tag, undefined);
    const { fields } = this.#records;
    const labels: LabelPair[] = [];
    const attributes: LabelPair[] = [];
    for (let index = this.firstField; index < this.endField; index += 1) {
      const [key, value] = [fields.keyText(index), fields.valueText(index)];
      if (value === '{}' || value === '') continue;
      if (key.startsWith(resourcePrefix)) labels.push([key.slice(resourcePrefix.length), value]);
      else
        attributes.push([
          key.replace(/^scope\.(name|version)$/, 'scope_$1').replace(/^scope\.attributes\./, 'scope.'),
          value,
        ]);
    }
    const { labelsPerSetMax, labelBytesPerSetMax } = this.#out.limits.records;
    // A description that would take the records over a limit is stored as a record of its own.
    const fits =
      this.endField - this.firstField < labelsPerSetMax / 2 && this.end - this.start < labelBytesPerSetMax / 2;
    if (marker === groupEnd ? labels.length + attributes.length > 0 : !fits) {
      this.#setTime(0);
      return false;
    }
    if (marker === groupStart) this.#setSource(this.#tag, { labels, attributes });
    return true;
  }

  #setSource(tag: Buffer | undefined, group: Group | undefined): void {
    this.#tag = tag;
    this.#group = group;
    const own: LabelPair[] = tag === undefined ? [] : [['tag', tag.toString('utf8', 0, tagBytesMax)]];
    this.#records.setLabels(group === undefined ? own : [...new Map([...own, ...group.labels])]);
    this.#records.setAttributes(group?.attributes ?? []);
  }

  /** Stores the `count` values from `start` on as a marked record. */
  keep(reader: PackReader, start: number, count: number, cause: string): void {
    this.keepText(reader.bytes.subarray(start, skipFrom(reader, start, count)), cause);
  }

  keepText(text: Buffer, cause: string): void {
    // This reason tells the listener that the message is at fault, so that it stops retrying.
    countMalformed(this.#out, 'REQUEST_TOO_LARGE');
    this.#records.keep(text, cause);
  }

  whole(): Buffer {
    return this.#records.scanner.input.subarray(0, this.end);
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
    this.#setTime(kind === Kind.number ? Number(reader.number()) : kind === Kind.nil ? 0 : NaN);
    return kind !== Kind.invalid && kind < Kind.array;
  }

  #setTime(seconds: number): void {
    this.#seconds = Math.floor(seconds);
    // A double holds today's time only to a microsecond.
    this.#nanos = Math.round((seconds - this.#seconds) * 1e6) * 1000;
  }
}

/** Skips the `count` values from `start` on, or all that is left if they have no end. Returns the new position. */
function skipFrom(reader: PackReader, start: number, count: number): number {
  reader.position = start;
  if (reader.skip(count) > 0) reader.position = reader.bytes.length;
  return reader.position;
}
