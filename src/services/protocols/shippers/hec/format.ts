/** The events of Splunk's HTTP Event Collector: JSON objects, with or without anything between them. */
import { LogboomError } from '../../../../lib/base/errors.js';
import { JsonScanner } from '../../../../lib/parsers/common/json-scanner.js';
import { rangeEquals, type JsonFields } from '../../../../lib/parsers/json-fields.js';
import { countMalformed } from '../../common/malformed.js';
import { JsonRecordMapper, type Envelope, type JsonOptions } from '../../http/records/json-records.js';
import { jsonProblemOf, usualFields } from '../common/documents.js';
import { indexSetter, type ItemFormat, type Rejections } from '../common/split.js';

export const hecFields: JsonOptions = {
  ...usualFields,
  cutsRecords: true,
  // Docker's driver writes `line`. An event that is no object is read as a field named `event`.
  messageFields: [...usualFields.messageFields, 'line', 'event'],
  timeFields: ['time', '@timestamp', 'timestamp'],
  labelFields: ['host', 'source', 'sourcetype'],
};

/** The codes that senders know from Splunk. */
export const hecCodes = {
  success: 0,
  noToken: 2,
  badToken: 4,
  noData: 5,
  malformed: 6,
  badIndex: 7,
  busy: 9,
  noEvent: 12,
  healthy: 17,
} as const;

const eventKey = Buffer.from('event');
const indexKey = Buffer.from('index');
const fieldsKey = Buffer.from('fields');
const openingBrace = 0x7b;
const closingBrace = 0x7d;
/** Some senders put their events into an array. */
const separators = new Uint8Array(256);
for (const byte of Buffer.from(' \t\r\n,[]')) separators[byte] = 1;
/** This is the highest value of `ingest.nesting`, which `decode` enforces. */
const nestingMax = 1000;

const isAt = ({ bytes, start, end }: JsonScanner, text: Buffer): boolean => rangeEquals(bytes, start, end, text);

export const hecFormat: ItemFormat = {
  name: 'hec',
  split(body, from, items) {
    const events = new EventFinder(body);
    for (let at = from; at < body.length;) {
      if (separators[body[at] as number] === 1) at += 1;
      else {
        const end = events.endOf(at);
        items.add(events.index, at, end);
        at = end;
      }
    }
    if (events.hasEvent) return;
    const [code, problem] = events.problem ?? [hecCodes.noData, 'the body is empty'];
    const message = `${problem}; send objects such as {"event":"text"} in UTF-8, or lines to /services/collector/raw`;
    throw new LogboomError('INVALID_ARGUMENT', message, { facts: { hec_code: code } });
  },

  decode(body, out, { fields, ranges, indexes }) {
    const records = new JsonRecordMapper(out, fields);
    const setIndex = indexSetter(records, indexes);
    const envelope = new EventEnvelope(records.fields);
    const rejections: Rejections = [];
    for (let at = 0; at < ranges.length; at += 2) {
      const start = ranges[at] as number;
      const end = ranges[at + 1] as number;
      setIndex(at / 2);
      const cause = envelope.read(body, start, end);
      if (cause !== undefined) {
        countMalformed(out);
        records.keep(body.subarray(start, end), cause);
        continue;
      }
      records.unwrap(envelope);
      const problem = records.write();
      if (problem !== undefined) rejections.push([at / 2, problem.message]);
    }
    return rejections;
  },
};

const namedIndex = /"index" ?: ?"([^"\\]{1,255})"/;
const eventBeginning = /^\{\s*"(?:event|time|host|source|sourcetype|index|fields)"/;
const noEvent = 'the object has no field event';

class EventFinder {
  /** The index of the last event. */
  index: string | undefined;
  hasEvent = false;
  /** The first problem in the body. */
  problem: [code: number, message: string] | undefined;
  readonly #body: Buffer;
  readonly #scanner = new JsonScanner(nestingMax);
  #known = { bytes: Buffer.alloc(0), index: '' };
  #failedBytes = 0;

  constructor(body: Buffer) {
    this.#body = body;
  }

  /** Returns the end of the event that begins here, or of the malformed text. */
  endOf(start: number): number {
    const scanner = this.#scanner;
    let index: string | undefined;
    let hasEvent = false;
    try {
      scanner.reset(this.#body, start);
      for (scanner.enterObject(); scanner.nextKey();) {
        const isIndex = isAt(scanner, indexKey);
        hasEvent ||= isAt(scanner, eventKey);
        if (scanner.readValue() !== 'null' && isIndex) index = this.#indexName();
      }
    } catch (error) {
      const cause = jsonProblemOf(error, 0);
      this.problem ??= [hecCodes.malformed, cause];
      // An event that is cut off may have swallowed the next one. Going back for that every time could take quadratic time.
      this.#failedBytes += scanner.position - start;
      const end = this.#nextEvent(
        this.#failedBytes > 2 * this.#body.length ? Math.max(start, scanner.position - 1) : start,
      );
      // The index mostly follows the event, and so the fault. The text belongs with that topic's readers and masks.
      this.index = index ?? namedIndex.exec(this.#body.toString('utf8', start, end))?.[1];
      return end;
    }
    this.index = index;
    if (hasEvent) this.hasEvent = true;
    else this.problem ??= [hecCodes.noEvent, noEvent];
    return scanner.position;
  }

  #indexName(): string {
    const scanner = this.#scanner;
    if (!isAt(scanner, this.#known.bytes)) this.#known = { bytes: Buffer.from(scanner.text()), index: scanner.text() };
    return this.#known.index;
  }

  /** An object that begins a line or follows another one is taken for the next event. */
  #nextEvent(after: number): number {
    const body = this.#body;
    for (let at = body.indexOf(openingBrace, after + 1); at >= 0; at = body.indexOf(openingBrace, at + 1)) {
      let before = at - 1;
      while (before > after && separators[body[before] as number] === 1) before -= 1;
      if (body[at - 1] !== 10 && body[before] !== closingBrace) continue;
      // A cut at a list within the event would part its text from its index.
      const isInList = /[,[]/.test(body.toString('latin1', before + 1, at));
      if (!isInList || eventBeginning.test(body.toString('latin1', at, at + 64))) return before + 1;
    }
    return body.length;
  }
}

/** Reads the members of `event` and `fields` under their own names, beside `time`, `host` and the like. */
class EventEnvelope implements Envelope {
  start = 0;
  end = 0;
  firstField = 0;
  endField = 0;
  readonly #fields: JsonFields;
  /** The range of the members of `fields`. */
  #firstIndexed = 0;
  #endIndexed = 0;
  #wholeStart = 0;

  constructor(fields: JsonFields) {
    this.#fields = fields;
  }

  whole(): Buffer {
    const { input, position } = this.#fields.scanner;
    return input.subarray(this.#wholeStart, position);
  }

  hasPriority(index: number): boolean {
    return (
      (index < this.firstField || index >= this.endField) && (index < this.#firstIndexed || index >= this.#endIndexed)
    );
  }

  /** Returns the cause if the text is no event. */
  read(body: Buffer, start: number, end: number): string | undefined {
    const { scanner } = this.#fields;
    this.#fields.clear();
    this.#wholeStart = start;
    this.end = this.#endIndexed = 0;
    try {
      scanner.reset(body, start, end);
      for (scanner.enterObject(); scanner.nextKey();) this.#readMember();
      scanner.finish();
    } catch (error) {
      return jsonProblemOf(error, start);
    }
    return this.end === 0 ? noEvent : undefined;
  }

  #readMember(): void {
    const fields = this.#fields;
    const { scanner } = fields;
    if (isAt(scanner, eventKey)) {
      const isObject = scanner.peek() === 'object';
      this.start = scanner.position;
      this.firstField = fields.count;
      if (isObject) fields.addObject();
      else fields.addMember();
      this.end = scanner.position;
      this.endField = fields.count;
    } else if (isAt(scanner, fieldsKey) && scanner.peek() === 'object') {
      this.#firstIndexed = fields.count;
      fields.addObject();
      this.#endIndexed = fields.count;
    } else if (isAt(scanner, indexKey) || scanner.peek() === 'null') scanner.readValue();
    else fields.addMember();
  }
}
