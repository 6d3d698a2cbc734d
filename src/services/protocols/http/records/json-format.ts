/** JSON Lines, and what people send in its place: arrays of objects, objects over several lines, objects without line ends. */
import { LogboomError } from '../../../../lib/base/errors.js';
import type { Format } from '../../../ingest/format.js';
import type { RecordWriter } from '../../../ingest/record-writer.js';
import { JsonError, JsonScanner, skippedNestingMax } from '../../../../lib/parsers/json-scanner.js';
import { countMalformed } from '../../common/malformed.js';
import { JsonRecords, type JsonOptions } from './json-records.js';
import { encodingOfBody } from './lines-format.js';

const lineFeed = 10;
const openingBrace = 0x7b;
const openingBracket = 0x5b;
const closingBrace = 0x7d;
const comma = 0x2c;
const quote = 0x22;
const notAnObject = 'a record must be a JSON object; send other text as plain lines';

export const jsonFormat: Format<JsonOptions> = {
  name: 'json',
  decode: (body, out, options) => new JsonBody(asUtf8(body, options.encoding), out, options).decode(),
};

function asUtf8(body: Buffer, declared: string | undefined): Buffer {
  const { name } = encodingOfBody(body, declared);
  if (name === 'utf-8') return body;
  try {
    const decoder = new TextDecoder(name, { fatal: true });
    // Without `stream`, some versions of Node.js decode windows-1252 as ISO 8859-1.
    return Buffer.from(decoder.decode(body, { stream: true }) + decoder.decode());
  } catch (cause) {
    throw new LogboomError('INVALID_ARGUMENT', `the body is not valid ${name}`, { cause });
  }
}

class JsonBody {
  readonly #body: Buffer;
  readonly #out: RecordWriter;
  readonly #records: JsonRecords;
  /** Apart from the scanner of records, so that an item that is nested too deeply costs only itself. */
  readonly #arrays = new JsonScanner(skippedNestingMax);
  /** The line that `out.line` counts, without its line feed. */
  #lineStart = 0;
  #lineEnd = -1;
  /** Up to here, reading across lines has failed already. Trying again from each line could take quadratic time. */
  #failedUntil = 0;
  /** What those failures have read. */
  #wastedBytes = 0;
  /** The items of a broken array are taken one by one, and have commas between them. */
  #skipsCommas = false;

  constructor(body: Buffer, out: RecordWriter, options: JsonOptions) {
    this.#body = body;
    this.#out = out;
    this.#records = new JsonRecords(out, options);
  }

  decode(): void {
    const body = this.#body;
    for (let at = 0; at < body.length;) {
      const byte = body[at];
      if (byte === lineFeed || byte === 13 || byte === 0x20 || byte === 9) at += 1;
      else if (byte === comma && this.#skipsCommas) at += 1;
      // A byte order mark may begin any line, since files are joined with cat.
      else if (byte === 0xef && body[at + 1] === 0xbb && body[at + 2] === 0xbf) at += 3;
      else at = this.#take(at);
    }
  }

  /** Writes or rejects the value at `start`, and answers where to go on. */
  #take(start: number): number {
    this.#moveTo(start);
    const first = this.#body[start];
    if (first !== openingBrace && first !== openingBracket) {
      this.#out.reject('INVALID_ARGUMENT', notAnObject);
      return this.#lineEnd;
    }
    const error = this.#read(start, this.#lineEnd);
    if (error === undefined) return this.#write(start);
    const mayTry = start >= this.#failedUntil || this.#wastedBytes < 2 * this.#body.length;
    if (error.position < this.#lineEnd || !mayTry) return this.#rejectLine(start, error);
    const laterError = this.#read(start, this.#body.length);
    if (laterError === undefined) return this.#write(start);
    this.#noteFailure(start, laterError.position);
    if (first === openingBracket) this.#skipsCommas = true;
    const isPrettyPrinted = this.#restOfLine(start + 1) === undefined;
    return isPrettyPrinted ? this.#rejectDocument(start, laterError) : this.#rejectLine(start, error);
  }

  #noteFailure(start: number, end: number): void {
    this.#failedUntil = Math.max(this.#failedUntil, end);
    this.#wastedBytes += end - start;
  }

  #read(start: number, end: number): JsonError | undefined {
    const scanner = this.#scannerOf(start);
    scanner.reset(this.#body, start, end);
    try {
      if (this.#body[start] === openingBrace) this.#records.read();
      else scanner.readValue();
      const next = this.#restOfLine(scanner.position);
      if (next !== undefined && next !== openingBrace && !(next === comma && this.#skipsCommas)) scanner.finish();
      return undefined;
    } catch (error) {
      if (error instanceof JsonError) return error;
      throw error;
    }
  }

  #scannerOf(start: number): JsonScanner {
    return this.#body[start] === openingBrace ? this.#records.scanner : this.#arrays;
  }

  #write(start: number): number {
    const { scanner } = this.#records;
    const end = this.#scannerOf(start).position;
    if (this.#body[start] === openingBrace) {
      this.#records.write();
      return end;
    }
    scanner.reset(this.#body, start + 1, end - 1);
    while (!scanner.isAtEnd()) {
      // The array was found valid, so a comma follows each item but the last.
      scanner.reset(this.#body, this.#writeItem(end) + 1, end - 1);
    }
    return end;
  }

  /** Answers the position of the comma or bracket after the item. */
  #writeItem(arrayEnd: number): number {
    let { scanner } = this.#records;
    const start = scanner.position;
    this.#moveTo(start);
    let problem = this.#body[start] === openingBrace ? undefined : notAnObject;
    try {
      if (problem === undefined) this.#records.read();
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      countMalformed(this.#out);
      problem = error.message;
    }
    if (problem === undefined) this.#records.write();
    else {
      this.#out.reject('INVALID_ARGUMENT', problem);
      scanner = this.#arrays;
      scanner.reset(this.#body, start, arrayEnd);
      scanner.readValue();
    }
    scanner.isAtEnd();
    return scanner.position;
  }

  #rejectLine(start: number, { kind, message, position }: JsonError): number {
    countMalformed(this.#out);
    const where = `at byte ${position - this.#lineStart + 1}`;
    const problem = kind === 'syntax' ? `invalid JSON ${where}: ${message}` : message;
    // Nothing tells for sure where a next record begins in a broken line, so the sender is told how much is lost.
    const mayHoldSeveral = /}[\s,]*{/.test(this.#body.toString('latin1', start, this.#lineEnd));
    const extent = `; the last ${this.#lineEnd - start} bytes of the line, with all objects in them, are not stored`;
    this.#out.reject('INVALID_ARGUMENT', mayHoldSeveral ? problem + extent : problem);
    return this.#lineEnd;
  }

  /** Only a pretty-printed object is one record of several lines. After anything else, each line is stored or counted. */
  #rejectDocument(start: number, { kind, message, position }: JsonError): number {
    const body = this.#body;
    countMalformed(this.#out);
    let [line, lineStart] = [this.#out.line, this.#lineStart];
    for (let at = this.#lineEnd; at < position; at += 1)
      if (body[at] === lineFeed) [line, lineStart] = [line + 1, at + 1];
    const what = kind === 'syntax' ? `is invalid at byte ${position - lineStart + 1} of line ${line}` : 'is not taken';
    this.#out.reject('INVALID_ARGUMENT', `the JSON that begins here ${what}: ${message}`);
    return this.#endOfPrettyObject(start) ?? this.#lineEnd;
  }

  /** Goes by the layout: a line with a key, lines that are indented further than the first, and one with the closing brace. */
  #endOfPrettyObject(start: number): number | undefined {
    const body = this.#body;
    if (body[start] !== openingBrace || this.#restOfLine(this.#lineEnd + 1) !== quote) return undefined;
    const indentation = this.#afterBlanks(this.#lineStart) - this.#lineStart;
    for (let lineStart = this.#lineEnd + 1; lineStart > 0; lineStart = body.indexOf(lineFeed, lineStart) + 1) {
      const at = this.#afterBlanks(lineStart);
      if (body[at] === lineFeed || at - lineStart > indentation) continue;
      if (body[at] === closingBrace) return at + 1;
      this.#noteFailure(start, at);
      return undefined;
    }
    this.#noteFailure(start, body.length);
    return undefined;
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
