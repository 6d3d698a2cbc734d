/** OTLP in JSON. It is rewritten as protobuf and decoded as that, so that both give the same records by construction. */
import { LogboomError } from '../../../lib/base/errors.js';
import { WireType } from '../../../lib/base/protobuf.js';
import { bigVarintBytes, writeBigVarint } from '../../../lib/base/varint.js';
import type { Format } from '../../ingest/format.js';
import type { RecordWriter } from '../../ingest/record-writer.js';
import { copyBytes, JsonError, JsonScanner } from '../../../lib/parsers/common/json-scanner.js';
import { countMalformed, keepUnread } from '../common/malformed.js';
import {
  anyValue,
  logRecord,
  exportRequest,
  resourceLogs,
  scopeLogs,
  parseJsonScalar,
  type JsonField,
  type JsonMessage,
} from './json-schema.js';
import { decodeExport, type UnparsedPart } from './protobuf-format.js';
import { AnyValue } from './values.js';

export const otlpJson: Format<undefined> = {
  name: 'otlp-json',
  decode(body, out) {
    const transcoder = new Transcoder(body, out);
    decodeExport(transcoder.request(), out, transcoder.unread);
  },
};

/**
 * This limit prevents a stack overflow. One level of a value takes four levels of JSON, and the limit on a value's
 * levels is applied to the protobuf.
 */
const jsonNestingMax = 1200;
/** Lengths are written when their message has ended, into a varint that is padded to this size. It holds up to 32 GiB. */
const lengthBytes = 5;
const descriptionCharactersMax = 4096;

class Transcoder {
  /** The key is the offset in the protobuf at which the LogRecord, ScopeLogs or ResourceLogs starts. */
  readonly unread = new Map<number, UnparsedPart>();
  readonly #out: RecordWriter;
  readonly #requestScanner = new JsonScanner(jsonNestingMax);
  /**
   * With a second scanner, `#requestScanner` is still at the start of a record, resource or scope that turns out to be
   * malformed.
   */
  readonly #recordScanner = new JsonScanner(jsonNestingMax);
  #target: Buffer;
  #length = 0;
  #hasForeignKey = false;
  /** The number of record lists so far, including unreadable parts that were stored in place of one. */
  #recordLists = 0;
  /** The start of the record or group to which the current value belongs. */
  #ownerStart = 0;

  constructor(body: Buffer, out: RecordWriter) {
    this.#out = out;
    this.#requestScanner.reset(body);
    this.#target = Buffer.allocUnsafe(body.length);
  }

  request(): Buffer {
    const scanner = this.#requestScanner;
    try {
      if (!scanner.isAtEnd()) this.#members(scanner, exportRequest);
      scanner.finish();
      // Unknown fields are ignored, but a body of nothing else is some other JSON, whose sender would take it for stored.
      if (this.#length === 0 && this.#hasForeignKey)
        throw new JsonError('syntax', 'expected the key "resourceLogs"', scanner.position);
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      const message = `the body is not an ExportLogsServiceRequest in JSON: ${error.message} at byte ${error.position}`;
      throw new LogboomError('INVALID_ARGUMENT', message);
    }
    return this.#target.subarray(0, this.#length);
  }

  #members(scanner: JsonScanner, message: JsonMessage): void {
    const start = this.#length;
    const { position } = scanner;
    const recordLists = this.#recordLists;
    const isGroup = message === resourceLogs || message === scopeLogs;
    let foreignKey: string | undefined;
    let hasBody = false;
    if (message === logRecord) this.#ownerStart = start;
    for (scanner.enterObject(); scanner.nextKey();) {
      const field = message.find(scanner.bytes, scanner.start, scanner.end);
      if (field === undefined) foreignKey ??= scanner.text().slice(0, 40);
      hasBody ||= field?.type === anyValue;
      if (field?.type === logRecord) this.#recordLists += 1;
      if (field === undefined || scanner.peek() === 'null') scanner.readValue();
      else if (isGroup && !field.isRepeated) this.#description(field, start);
      else if (!field.isRepeated) this.#value(scanner, field);
      else if (field.type === logRecord) for (scanner.enterArray(); scanner.nextItem();) this.#record(field);
      else for (scanner.enterArray(); scanner.nextItem();) this.#value(scanner, field);
    }
    if (foreignKey === undefined) return;
    this.#hasForeignKey = true;
    // OTLP requires that unknown keys are ignored. But where the content is missing, it is probably under such a key.
    const cause = `the key "${foreignKey}" is unknown`;
    if (message === logRecord && !hasBody) throw new JsonError('syntax', cause, scanner.position);
    if (message === anyValue && this.#length === start) {
      this.#bytes(AnyValue.string, scanner.input, position, scanner.position);
      this.unread.set(this.#ownerStart, { cause: `a value is kept as JSON, because ${cause}`, attributes: [] });
    }
    if (!isGroup || this.#recordLists > recordLists) return;
    this.#recordLists += 1;
    countMalformed(this.#out);
    keepUnread(this.#out, scanner.input.subarray(position, scanner.position), `it has no logRecords, and ${cause}`);
  }

  #description(field: JsonField, groupStart: number): void {
    this.#ownerStart = groupStart;
    const cause = this.#tryValue(field);
    if (cause !== undefined) this.#note(groupStart, field.name, `its ${field.name} is malformed: ${cause}`);
  }

  /** A malformed record is read again field by field, so that a bad id, say, does not cost it its time and level. */
  #record(field: JsonField): void {
    const scanner = this.#requestScanner;
    const { position } = scanner;
    const cause = this.#tryValue(field);
    if (cause === undefined) return;
    const whole = scanner.input.subarray(position, scanner.position);
    const start = this.#open(field.number);
    const attributes: UnparsedPart['attributes'] = [];
    let value: Buffer | undefined = whole;
    scanner.position = position;
    if (scanner.peek() !== 'object') scanner.readValue();
    else
      for (scanner.enterObject(); scanner.nextKey();) {
        const member = logRecord.find(scanner.bytes, scanner.start, scanner.end);
        if (member === undefined || scanner.peek() === 'null') scanner.readValue();
        else if (this.#tryValue(member, member.isRepeated) === undefined) {
          if (member.type === anyValue) value = undefined;
        } else if (member.type === anyValue) value = Buffer.from(scanner.text());
        else attributes.push([`unparsed_${member.name}`, scanner.text()]);
      }
    this.#close(start);
    this.unread.set(start, { cause: `it is malformed: ${cause}`, attributes, value });
  }

  /** Keeps the value that was skipped last. Each record of the group repeats it, so it is cut. */
  #note(groupStart: number, name: string, cause: string): void {
    const attributes = this.unread.get(groupStart)?.attributes ?? [];
    attributes.push([`unparsed_${name}`, this.#requestScanner.text().slice(0, descriptionCharactersMax)]);
    this.unread.set(groupStart, { cause, attributes });
  }

  /** Transcodes a value. If the value does not fit its field, skips it and returns the reason. */
  #tryValue(field: JsonField, isList = false): string | undefined {
    const outer = this.#requestScanner;
    const length = this.#length;
    try {
      const inner = this.#recordScanner;
      inner.reset(outer.input, outer.position);
      if (isList) for (inner.enterArray(); inner.nextItem();) this.#value(inner, field);
      else this.#value(inner, field);
      outer.position = inner.position;
      return undefined;
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      // This throws too if the JSON itself is broken, because the next record cannot be found then.
      outer.readValue();
      countMalformed(this.#out);
      this.#length = length;
      return error.message;
    }
  }

  #value(scanner: JsonScanner, field: JsonField): void {
    const { number, type } = field;
    if (typeof type !== 'string') {
      const start = this.#open(number);
      if (scanner.peek() === 'null') scanner.readValue();
      else this.#members(scanner, type);
      return this.#close(start);
    }
    const kind = scanner.readValue();
    if (type === 'string' && kind === 'string') return this.#bytes(number, scanner.bytes, scanner.start, scanner.end);
    const value = parseJsonScalar(type, scanner.text());
    if (value === undefined || kind === 'object' || kind === 'array') {
      throw new JsonError('syntax', `${field.name} is no valid ${type}`, scanner.position);
    }
    if (Buffer.isBuffer(value)) this.#bytes(number, value, 0, value.length);
    else if (typeof value === 'number')
      this.#length = this.#tag(number, WireType.fixed64, 8).writeDoubleLE(value, this.#length);
    else if (type === 'fixed64')
      this.#length = this.#tag(number, WireType.fixed64, 8).writeBigUInt64LE(value, this.#length);
    else if (type === 'fixed32')
      this.#length = this.#tag(number, WireType.fixed32, 4).writeUInt32LE(Number(value), this.#length);
    else this.#length = writeBigVarint(this.#tag(number, WireType.varint, bigVarintBytes(value)), this.#length, value);
  }

  #bytes(number: number, bytes: Buffer, start: number, end: number): void {
    const opened = this.#open(number, end - start);
    this.#length = copyBytes(bytes, start, end, this.#target, this.#length);
    this.#close(opened);
  }

  /** Returns the offset at which the content starts. */
  #open(number: number, contentBytes = 0): number {
    this.#tag(number, WireType.lengthDelimited, lengthBytes + contentBytes);
    return (this.#length += lengthBytes);
  }

  #close(start: number): void {
    let rest = this.#length - start;
    for (let at = start - lengthBytes; at < start - 1; at += 1, rest >>>= 7) this.#target[at] = (rest & 0x7f) | 0x80;
    this.#target[start - 1] = rest;
  }

  /** Writes a tag, and returns the target buffer with space for the value. No tag has more than two bytes. */
  #tag(number: number, wireType: WireType, valueBytes: number): Buffer {
    const needed = this.#length + 2 + valueBytes;
    if (needed > this.#target.length) {
      const larger = Buffer.allocUnsafe(Math.ceil(needed * 1.5));
      this.#target.copy(larger, 0, 0, this.#length);
      this.#target = larger;
    }
    const tag = number * 8 + wireType;
    if (tag >= 0x80) this.#target[this.#length++] = (tag & 0x7f) | 0x80;
    this.#target[this.#length++] = tag >= 0x80 ? tag >> 7 : tag;
    return this.#target;
  }
}
