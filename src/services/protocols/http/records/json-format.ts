/** JSON Lines, and what people send in its place: arrays of objects, objects over several lines, objects without line ends. */
import { LogboomError } from '../../../../lib/base/errors.js';
import type { RecordWriter } from '../../../ingest/record-writer.js';
import { JsonError, JsonScanner, skippedNestingMax } from '../../../../lib/parsers/common/json-scanner.js';
import { emptyListProblem, isBareWrapper } from '../../../../lib/parsers/json-events.js';
import { countMalformed } from '../../common/malformed.js';
import { JsonRecords, type JsonOptions } from './json-records.js';
import { encodingOfBody, resume, type TextFormat, type TextReport } from './text-body.js';

const lineFeed = 10;
const openingBrace = 0x7b;
const openingBracket = 0x5b;
const closingBrace = 0x7d;
const comma = 0x2c;
const quote = 0x22;
const closingBracket = 0x5d;
const backslash = 0x5c;
const notAnObject = 'not a JSON object; send other text as plain lines';
const listOfObjects = /^\[\s*\{\s*["}]/;
const wrappedList = /^\s*\{\s*"([\w@.-]+)"\s*:\s*\[\s*\{/;
/** In place of a position, it says that only the next piece can tell what a value is. */
const undecided = -1;

/** The pieces of a streamed request must be UTF-8 already, because the format reports positions in them. */
export const jsonFormat: TextFormat<JsonOptions> = {
  name: 'json',
  decode(body, out, options) {
    const encoding = options.piece?.after?.encoding ?? encodingOfBody(body, options.encoding);
    return new JsonBody(options.piece ? body : utf8Converter(encoding)(body, true), out, options).decode();
  },
};

/** The function throws LogboomError INVALID_ARGUMENT. */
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

class JsonBody {
  readonly #body: Buffer;
  readonly #out: RecordWriter;
  readonly #options: JsonOptions;
  readonly #records: JsonRecords;
  /** It passes over values, also over those that are nested too deeply for a record. */
  readonly #skipper = new JsonScanner(skippedNestingMax);
  /** A failure from here on may be due to the end of the piece. */
  readonly #unfinishedFrom: number;
  /** The line that `out.line` counts, without its line feed. */
  #lineStart = 0;
  #lineEnd = -1;
  /** Up to here, reading across lines has failed already. Trying again from each line could take quadratic time. */
  #failedUntil = 0;
  /** What those failures have read. */
  #wastedBytes = 0;
  /** Within a list of records, it counts the objects around the list. */
  #listDepth: number | undefined;
  #objects = 0;

  constructor(body: Buffer, out: RecordWriter, options: JsonOptions) {
    const { piece } = options;
    resume(out, piece?.after);
    this.#body = body;
    this.#out = out;
    this.#options = options;
    this.#records = new JsonRecords(out, options);
    this.#listDepth = piece?.after?.listDepth;
    this.#unfinishedFrom = piece?.end === 'open' ? body.lastIndexOf(lineFeed) + 1 : Infinity;
  }

  decode(): TextReport {
    const [body, out] = [this.#body, this.#out];
    let at = 0;
    while (at < body.length) {
      const byte = body[at];
      if (byte === lineFeed || byte === 13 || byte === 0x20 || byte === 9) at += 1;
      else if (byte === comma && this.#listDepth !== undefined) at += 1;
      // A byte order mark may begin any line, since files are joined with cat.
      else if (byte === 0xef && body[at + 1] === 0xbb && body[at + 2] === 0xbf) at += 3;
      else {
        const next = this.#take(at);
        if (next === undecided) break;
        at = next;
      }
    }
    if (this.#options.piece === undefined) out.rejectIfNoneRead();
    this.#moveTo(at);
    const times = out.times.finder.memory;
    const progress = { lines: out.line - 1, encoding: 'utf-8', times, listDepth: this.#listDepth };
    return { consumedBytes: this.#withIndentation(at), progress, hints: this.#hints() };
  }

  #hints(): string[] {
    const { hints } = this.#records.timeHint;
    const { piece, recordsField } = this.#options;
    const mayBeWrapper = this.#objects === 1 && recordsField === undefined && piece?.after === undefined;
    const name = mayBeWrapper ? wrappedList.exec(this.#body.toString('utf8', 0, 100))?.[1] : undefined;
    if (name !== undefined) hints.push(`records_field=${name} gives a record for each item of that list`);
    if (this.#listDepth !== undefined && piece?.end !== 'open')
      hints.push('a list is not closed, so the body may have been cut off');
    return hints;
  }

  /** Takes what begins at `start`, and answers where to go on. */
  #take(start: number): number {
    this.#moveTo(start);
    const first = this.#body[start];
    // A list that was cut off must not swallow the next one.
    const mayOpenList = this.#listDepth === undefined || this.#body[start - 1] === lineFeed;
    if (first === openingBrace) return (mayOpenList ? this.#openWrapper(start) : undefined) ?? this.#takeObject(start);
    if (first === closingBracket && this.#listDepth !== undefined) return this.#closeList(start, this.#listDepth);
    if (first === openingBracket && mayOpenList) return this.#openList(start);
    return this.#keep(start, this.#listDepth === undefined ? undefined : this.#endOfValue(start), notAnObject);
  }

  /** A list of objects is not checked ahead: its items are taken one by one, so that a broken one costs only itself. */
  #openList(start: number): number {
    if (!listOfObjects.test(this.#body.toString('latin1', start, start + 64))) {
      const end = this.#endOfValue(start);
      if (end === undefined || end === undecided) return this.#keep(start, end, notAnObject);
    }
    this.#listDepth = 0;
    return start + 1;
  }

  #openWrapper(start: number): number | undefined {
    const { recordsField } = this.#options;
    if (recordsField === undefined) return undefined;
    const scanner = this.#skipper;
    const depthOf = (path: string): number => {
      for (scanner.enterObject(); scanner.nextKey();) {
        const key = scanner.text();
        const kind = scanner.peek();
        if (key === path && kind === 'array') return 1;
        if (kind === 'object' && path.startsWith(`${key}.`)) {
          const depth = depthOf(path.slice(key.length + 1));
          if (depth > 0) return depth + 1;
        } else scanner.readValue();
      }
      return 0;
    };
    let depth = 0;
    this.#skip(start, () => (depth = depthOf(recordsField)));
    if (depth === 0) return undefined;
    let first = this.#afterBlanks(scanner.position + 1);
    while (this.#body[first] === lineFeed) first = this.#afterBlanks(first + 1);
    if (first === this.#body.length) return undefined;
    if (this.#body[first] === closingBracket) return this.#takeEmptyWrapper(start);
    this.#listDepth = depth;
    return scanner.position + 1;
  }

  #takeEmptyWrapper(start: number): number {
    this.#listDepth = undefined;
    const end = this.#endOfValue(start);
    if (end === undecided || (end !== undefined && isBareWrapper(this.#body.subarray(start, end)))) return end;
    return this.#takeObject(start, emptyListProblem);
  }

  #closeList(start: number, depth: number): number {
    const scanner = this.#skipper;
    const end = this.#skip(start + 1, () => {
      for (let open = depth; open > 0; open -= 1) while (scanner.nextKey()) scanner.readValue();
    });
    if (end !== undecided) this.#listDepth = undefined;
    return end ?? start + 1;
  }

  #takeObject(start: number, problem?: string): number {
    const error = this.#read(start, this.#lineEnd);
    if (error === undefined) return this.#write(problem);
    const goesOn = error.position >= this.#lineEnd && this.#mayReadOn(start);
    const laterError = goesOn ? this.#read(start, this.#body.length) : error;
    if (laterError === undefined) return this.#write(problem);
    if (goesOn && laterError.position >= this.#unfinishedFrom) return undecided;
    if (goesOn) this.#noteFailure(start, laterError.position);
    countMalformed(this.#out);
    if (laterError.kind === 'limit') return this.#keep(start, this.#endOfValue(start), laterError.message);
    const isPrettyPrinted = this.#restOfLine(start + 1) === undefined;
    const prettyEnd = goesOn && isPrettyPrinted ? this.#endOfPrettyObject(start) : undefined;
    const { message, position } = prettyEnd === undefined ? error : laterError;
    const cause = `invalid JSON at byte ${position - start + 1}: ${message}`;
    return this.#keep(start, prettyEnd ?? this.#endByBraces(start), cause);
  }

  #read(start: number, end: number): JsonError | undefined {
    const { scanner } = this.#records;
    scanner.reset(this.#body, start, end);
    try {
      this.#records.read();
      if (!this.#mayEndAt(scanner.position)) scanner.finish();
      return undefined;
    } catch (error) {
      if (error instanceof JsonError) return error;
      throw error;
    }
  }

  #write(problem: string | undefined): number {
    const { recordsField } = this.#options;
    const lacksList = recordsField !== undefined && this.#listDepth === undefined;
    this.#records.write(problem ?? (lacksList ? `the object has no list ${recordsField}` : undefined));
    this.#objects += 1;
    return this.#records.scanner.position;
  }

  /** Stores a marked record. Without a known end, it is the rest of the line. */
  #keep(start: number, knownEnd: number | undefined, cause: string): number {
    const end = knownEnd ?? this.#lineEnd;
    if (end === undecided || (end === this.#body.length && end >= this.#unfinishedFrom)) return undecided;
    this.#records.keep(this.#body.subarray(knownEnd === undefined ? this.#withIndentation(start) : start, end), cause);
    return end;
  }

  #mayEndAt(position: number): boolean {
    const next = this.#restOfLine(position);
    if (next === undefined || next === openingBrace) return true;
    return this.#listDepth !== undefined && (next === comma || next === closingBracket);
  }

  #mayReadOn(start: number): boolean {
    return start >= this.#failedUntil || this.#wastedBytes < 2 * this.#body.length;
  }

  #noteFailure(start: number, end: number): void {
    this.#failedUntil = Math.max(this.#failedUntil, end);
    this.#wastedBytes += end - start;
  }

  /** Answers where `read` leaves the skipper, or undefined when the JSON is broken. */
  #skip(start: number, read: () => unknown): number | undefined {
    if (!this.#mayReadOn(start)) return undefined;
    this.#skipper.reset(this.#body, start);
    try {
      read();
      return this.#skipper.position;
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      countMalformed(this.#out);
      if (error.position >= this.#unfinishedFrom) return undecided;
      this.#noteFailure(start, error.position);
      return undefined;
    }
  }

  #endOfValue(start: number): number | undefined {
    const end = this.#skip(start, () => this.#skipper.readValue());
    if (end === undefined || end === undecided) return end;
    if (end >= this.#unfinishedFrom && this.#afterBlanks(end) === this.#body.length) return undecided;
    if (this.#mayEndAt(end)) return end;
    this.#noteFailure(start, end);
    return undefined;
  }

  /** Finds the end of a broken object that has neighbours in its line. */
  #endByBraces(start: number): number | undefined {
    const body = this.#body;
    let [depth, isInString] = [0, false];
    for (let at = start; at < this.#lineEnd; at += 1) {
      const byte = body[at];
      if (byte === backslash) at += 1;
      else if (byte === quote) isInString = !isInString;
      else if (!isInString && byte === openingBrace) depth += 1;
      else if (!isInString && byte === closingBrace) depth -= 1;
      if (depth === 0) return this.#restOfLine(at + 1) !== undefined && this.#mayEndAt(at + 1) ? at + 1 : undefined;
    }
    return undefined;
  }

  /** Goes by the layout: a line with a key, lines that are indented further than the first, and one with the closing brace. */
  #endOfPrettyObject(start: number): number | undefined {
    const body = this.#body;
    if (this.#restOfLine(this.#lineEnd + 1) !== quote) return undefined;
    const indentation = this.#afterBlanks(this.#lineStart) - this.#lineStart;
    for (let lineStart = this.#lineEnd + 1; lineStart > 0; lineStart = body.indexOf(lineFeed, lineStart) + 1) {
      const at = this.#afterBlanks(lineStart);
      if (at === body.length || body[at] === lineFeed || at - lineStart > indentation) continue;
      if (body[at] === closingBrace) return at + 1;
      this.#noteFailure(start, at);
      return undefined;
    }
    this.#noteFailure(start, body.length);
    return this.#options.piece?.end === 'open' ? undecided : undefined;
  }

  #withIndentation(position: number): number {
    return this.#afterBlanks(this.#lineStart) === position ? this.#lineStart : position;
  }

  /** The first byte from `from` on that is not blank; undefined when the line has none. */
  #restOfLine(from: number): number | undefined {
    const byte = this.#body[this.#afterBlanks(from)];
    return byte === lineFeed ? undefined : byte;
  }

  #afterBlanks(from: number): number {
    const body = this.#body;
    let at = from;
    while (body[at] === 0x20 || body[at] === 13 || body[at] === 9) at += 1;
    return at;
  }

  #moveTo(position: number): void {
    while (this.#lineEnd < position) {
      this.#lineStart = this.#lineEnd + 1;
      const found = this.#body.indexOf(lineFeed, this.#lineStart);
      this.#lineEnd = found < 0 ? this.#body.length : found;
      this.#out.line += 1;
    }
  }
}
