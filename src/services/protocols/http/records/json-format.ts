/** Parses JSON Lines and its common variants: arrays of objects, objects that span lines, and objects without line ends. */
import { LogboomError } from '../../../../lib/base/errors.js';
import type { RecordWriter } from '../../../ingest/record-writer.js';
import { JsonError } from '../../../../lib/parsers/common/json-scanner.js';
import { emptyListProblem, JsonEvents, type JsonEventSink } from '../../../../lib/parsers/json-events.js';
import { countMalformed } from '../../common/malformed.js';
import { JsonRecordMapper, type JsonOptions } from './json-records.js';
import { encodingOfBody, resume, type TextFormat, type TextReport } from './text-body.js';

const lineFeed = 10;
const openingBrace = 0x7b;
const notAnObject = 'not a JSON object; send other text as plain lines';
const wrappedList = /^\s*\{\s*"([\w@.-]+)"\s*:\s*\[\s*\{/;

/** The pieces of a streamed request must be UTF-8 already, because the format reports positions in them. */
export const jsonFormat: TextFormat<JsonOptions> = {
  name: 'json',
  decode(body, out, options) {
    const encoding = options.piece?.after?.encoding ?? encodingOfBody(body, options.encoding);
    return new JsonBody(options.piece ? body : utf8Converter(encoding)(body, true), out, options).decode();
  },
};

/** The returned function throws LogboomError INVALID_ARGUMENT. */
export function utf8Converter(encoding: string): (chunk: Buffer, isLast: boolean) => Buffer {
  if (encoding === 'utf-8') return (chunk) => chunk;
  const decoder = new TextDecoder(encoding, { fatal: true });
  return (chunk, isLast) => {
    try {
      // Without `stream`, some versions of Node.js decode windows-1252 as ISO 8859-1.
      return Buffer.from(decoder.decode(chunk, { stream: true }) + (isLast ? decoder.decode() : ''));
    } catch (cause) {
      throw new LogboomError('INVALID_ARGUMENT', `the body is not valid ${encoding}`, { cause });
    }
  };
}

/** Makes a record of each event that the splitter finds, and of the text between them. */
class JsonBody {
  readonly #body: Buffer;
  readonly #out: RecordWriter;
  readonly #options: JsonOptions;
  readonly #records: JsonRecordMapper;
  readonly #events: JsonEvents;
  readonly #lastLineFeed: number;
  /** The end of the line that `out.line` counts. */
  #lineEnd = -1;
  /** The start of the object that `#records` has read ahead, or -1. */
  #readStart = -1;
  /** Up to here, reading ahead has failed already. Trying again from each line could take quadratic time. */
  #failedUntil = 0;
  #objects = 0;

  constructor(body: Buffer, out: RecordWriter, options: JsonOptions) {
    const { piece, recordsField } = options;
    resume(out, options);
    this.#body = body;
    this.#out = out;
    this.#options = options;
    this.#records = new JsonRecordMapper(out, options);
    this.#lastLineFeed = body.lastIndexOf(lineFeed);
    const takeLines = recordsField === undefined ? this.#takeLines : undefined;
    // The body is in memory, and an object may be larger than the record that its fields make.
    this.#events = new JsonEvents(
      { eventBytesMax: Infinity, recordsField, endOfObject: this.#readAhead, takeLines },
      this.#take,
    );
    this.#events.restore(structuredClone(piece?.after?.events), body);
  }

  decode(): TextReport {
    const out = this.#out;
    const events = this.#events;
    const { piece } = this.#options;
    events.catchUp();
    if (piece?.end !== 'open') events.flush();
    if (piece === undefined) out.rejectIfNoneRead();
    const consumedBytes = this.#body.length - events.heldBytes;
    this.#moveTo(consumedBytes);
    const times = out.times.finder.memory;
    const progress = { lines: out.line - 1, encoding: 'utf-8', times, events: events.save().state };
    return { consumedBytes, progress, hints: this.#hints() };
  }

  #hints(): string[] {
    const { hints } = this.#records.timeHint;
    const { piece, recordsField } = this.#options;
    const mayBeWrapper = this.#objects === 1 && recordsField === undefined && piece?.after === undefined;
    const name = mayBeWrapper ? wrappedList.exec(this.#body.toString('utf8', 0, 100))?.[1] : undefined;
    if (name !== undefined) hints.push(`records_field=${name} gives a record for each item of that list`);
    if (this.#events.isInList && piece?.end !== 'open')
      hints.push('a list is not closed, so the body may have been cut off');
    return hints;
  }

  readonly #takeLines = (bytes: Buffer, start: number): number => {
    if (bytes !== this.#body || start < this.#failedUntil) return start;
    this.#moveTo(start - 1);
    // A byte order mark comes before the start.
    if (this.#lineEnd >= start) return start;
    while (this.#lineEnd < this.#lastLineFeed) {
      const end = this.#records.tryUsualLine(bytes, this.#lineEnd + 1, this.#lastLineFeed);
      if (end < 0) break;
      this.#lineEnd = end;
      this.#out.line += 1;
      this.#objects += 1;
    }
    return this.#lineEnd + 1;
  };

  readonly #readAhead = (bytes: Buffer, start: number, end: number): number => {
    if (bytes !== this.#body || start < this.#failedUntil) return -1;
    const error = this.#read(bytes, start, end, false);
    this.#readStart = error === undefined ? start : -1;
    if (error === undefined) return this.#records.scanner.position;
    this.#failedUntil = error.position;
    return -1;
  };

  /** A valid object becomes a record even if it is among the lines of an invalid one. */
  readonly #take: JsonEventSink = (bytes, start, end, problem) => {
    // The splitter passes the last line in a copy of its buffered bytes, not in the body.
    const isInBody = bytes === this.#body;
    const position = isInBody ? start : this.#body.length + 1 - this.#events.heldBytes;
    this.#moveTo(position);
    let first = start;
    while (first < end && (bytes[first] === 0x20 || bytes[first] === 9 || bytes[first] === 13)) first += 1;
    const isRead = isInBody && problem === undefined && first === this.#readStart;
    this.#readStart = -1;
    if (isRead) return this.#write(undefined);
    if (bytes[first] !== openingBrace)
      return this.#records.keep(bytes.subarray(this.#events.isInList ? first : start, end), notAnObject);
    const error = this.#read(bytes, first, end, true);
    if (error === undefined) return this.#write(problem === emptyListProblem ? problem : undefined);
    countMalformed(this.#out);
    const cause =
      error.kind === 'limit' ? error.message : `invalid JSON at byte ${error.position - first + 1}: ${error.message}`;
    this.#records.keep(bytes.subarray(problem === undefined || this.#events.isInList ? first : start, end), cause);
  };

  #read(bytes: Buffer, start: number, end: number, isAll: boolean): JsonError | undefined {
    const { scanner } = this.#records;
    scanner.reset(bytes, start, end);
    try {
      this.#records.read();
      if (isAll) scanner.finish();
      return undefined;
    } catch (error) {
      if (error instanceof JsonError) return error;
      throw error;
    }
  }

  #write(problem: string | undefined): void {
    const { recordsField } = this.#options;
    const isListMissing = recordsField !== undefined && !this.#events.isInList;
    this.#records.write(problem ?? (isListMissing ? `the object has no list ${recordsField}` : undefined));
    this.#objects += 1;
  }

  #moveTo(position: number): void {
    while (this.#lineEnd < position) {
      const found = this.#body.indexOf(lineFeed, this.#lineEnd + 1);
      this.#lineEnd = found < 0 ? this.#body.length : found;
      this.#out.line += 1;
    }
  }
}
