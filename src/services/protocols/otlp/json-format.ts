/** OTLP in JSON. It is rewritten as protobuf and decoded as that, so that both give the same records by construction. */
import { LogboomError } from '../../../lib/base/errors.js';
import { WireType } from '../../../lib/base/protobuf.js';
import { bigVarintBytes, writeBigVarint } from '../../../lib/base/varint.js';
import type { Format } from '../../ingest/format.js';
import type { RecordWriter } from '../../ingest/record-writer.js';
import { copyBytes, JsonError, JsonScanner } from '../../../lib/parsers/json-scanner.js';
import { countMalformed } from '../common/malformed.js';
import {
  logRecord,
  exportRequest,
  resourceLogs,
  scopeLogs,
  scalarOf,
  type JsonField,
  type JsonMessage,
} from './json-schema.js';
import { decodeExport } from './protobuf-format.js';

export const otlpJson: Format<undefined> = {
  name: 'otlp-json',
  decode(body, out) {
    const transcoder = new Transcoder(body, out);
    decodeExport(transcoder.request(), out, transcoder.problems);
  },
};

/** Guards the stack. A level of a value takes four of JSON, and the limit on those is applied to the protobuf. */
const jsonNestingMax = 1200;
/** Lengths are written when their message has ended, into a varint that is padded to this size. It holds up to 32 GiB. */
const lengthBytes = 5;

class Transcoder {
  /** Of malformed resources and scopes, by where their ResourceLogs or ScopeLogs starts in the protobuf. */
  readonly problems = new Map<number, string>();
  readonly #out: RecordWriter;
  readonly #requestScanner = new JsonScanner(jsonNestingMax);
  /** Apart from the other, which then still stands before a record, resource or scope that turns out to be bad. */
  readonly #recordScanner = new JsonScanner(jsonNestingMax);
  #target: Buffer;
  #length = 0;
  #hasForeignKey = false;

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
    const isGroup = message === resourceLogs || message === scopeLogs;
    for (scanner.enterObject(); scanner.nextKey();) {
      const field = message.find(scanner.bytes, scanner.start, scanner.end);
      this.#hasForeignKey ||= field === undefined;
      if (field === undefined || scanner.peek() === 'null') scanner.readValue();
      else if (isGroup && !field.isRepeated) this.#description(field, start);
      else if (!field.isRepeated) this.#value(scanner, field);
      else if (field.type === logRecord) for (scanner.enterArray(); scanner.nextItem();) this.#record(field);
      else for (scanner.enterArray(); scanner.nextItem();) this.#value(scanner, field);
    }
  }

  #description(field: JsonField, groupStart: number): void {
    const problem = this.#tryValue(field);
    if (problem !== undefined) this.problems.set(groupStart, problem);
  }

  #record(field: JsonField): void {
    const problem = this.#tryValue(field);
    if (problem !== undefined) this.#out.reject('INVALID_ARGUMENT', `it is malformed: ${problem}`);
  }

  /** Skips a value that does not fit its field, and answers why. */
  #tryValue(field: JsonField): string | undefined {
    const outer = this.#requestScanner;
    const length = this.#length;
    try {
      this.#recordScanner.reset(outer.input, outer.position);
      this.#value(this.#recordScanner, field);
      outer.position = this.#recordScanner.position;
      return undefined;
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      // Throws in its turn if it is the JSON itself that is broken, after which no next record can be found.
      outer.readValue();
      countMalformed(this.#out);
      this.#length = length;
      return `${error.message} at byte ${error.position}`;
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
    const value = scalarOf(type, scanner.text());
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

  /** Answers where the content starts. */
  #open(number: number, contentBytes = 0): number {
    this.#tag(number, WireType.lengthDelimited, lengthBytes + contentBytes);
    return (this.#length += lengthBytes);
  }

  #close(start: number): void {
    let rest = this.#length - start;
    for (let at = start - lengthBytes; at < start - 1; at += 1, rest >>>= 7) this.#target[at] = (rest & 0x7f) | 0x80;
    this.#target[start - 1] = rest;
  }

  /** Answers the target, with room for the value. All field numbers are below 16, so that a tag is one byte. */
  #tag(number: number, wireType: WireType, valueBytes: number): Buffer {
    const needed = this.#length + 1 + valueBytes;
    if (needed > this.#target.length) {
      const larger = Buffer.allocUnsafe(Math.ceil(needed * 1.5));
      this.#target.copy(larger, 0, 0, this.#length);
      this.#target = larger;
    }
    this.#target[this.#length++] = number * 8 + wireType;
    return this.#target;
  }
}
