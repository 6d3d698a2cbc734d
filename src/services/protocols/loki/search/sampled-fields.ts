/**
 * Collects the fields of a sample of hits, under the names that `| json` and `| logfmt` give them. Keys and values stay
 * bytes, because a sample has thousands of each.
 */
import { isAscii } from 'node:buffer';
import { asBuffer } from '../../../../lib/base/byte-buffer.js';
import { ProtobufReader } from '../../../../lib/base/protobuf.js';
import { JsonError, JsonScanner } from '../../../../lib/parsers/common/json-scanner.js';
import { labelName } from '../../../query/common/records.js';
import { detectedLevelLabel } from '../../../query/pipeline/detected-level.js';
import { jsonParser } from '../../../query/pipeline/json.js';
import { logfmtPairsParser } from '../../../query/pipeline/logfmt.js';
import { nameOfKey, textStart, type MutableLine } from '../../../query/pipeline/parser.js';
import { extractedSuffix } from '../../../query/pipeline/stage.js';
import { Dictionary } from '../../../query/segment/dictionary.js';

type ParserName = 'json' | 'logfmt';

export class Field {
  readonly values = new Dictionary();
  /** The number of the last hit in which each parser has found the field, from 1. */
  readonly lastHits: Record<ParserName, number> = { json: 0, logfmt: 0 };
  /**
   * The keys that lead to the field in the first line of JSON that has it. Logs Drilldown extracts the field by this
   * path.
   */
  jsonPath: readonly string[] | undefined = undefined;

  get parsers(): ParserName[] {
    return (['json', 'logfmt'] as const).filter((parser) => this.lastHits[parser] > 0);
  }

  /** Returns the distinct values. Different bytes give the same text where they are not UTF-8. */
  texts(): string[] {
    const { values } = this;
    const content = values.content.written;
    const ascii = isAscii(content) ? content.toString('latin1') : undefined;
    const texts: string[] = [];
    for (let entry = 0; entry < values.size; entry += 1) {
      const start = values.start(entry);
      texts.push(ascii?.slice(start, values.end(entry)) ?? content.toString('utf8', start, values.end(entry)));
    }
    return ascii === undefined ? [...new Set(texts)] : texts;
  }
}

/** Where keys are ids, a sample has millions of fields, which would fill the heap. */
const fieldsMax = 20_000;
const valuesMax = 500_000;
/** The caches of keys and of stored names start afresh at this size. */
const cachedBytesMax = 2 ** 20;
const nestingMax = 200;

const parsers = { json: jsonParser({ text: '' }), logfmt: logfmtPairsParser(false) };
const hitFields = { line: 5, labels: 6, attributes: 7, parsed: 8 };
const hitsField = 2;

const isHidden = (name: string): boolean => name.startsWith('__error');

export class SampledFields {
  readonly fields = new Map<string, Field>();
  isCut = false;
  readonly #only: string | undefined;
  #values = 0;
  #hits = 0;
  #keys = new Dictionary();
  #namesOfKeys: string[] = [];
  /** The encoded labels and attributes of hits, and the names in each. */
  #stored = new Dictionary();
  #storedNames: ReadonlySet<string>[] = [];
  readonly #line: MutableLine = { bytes: Buffer.alloc(0), start: 0, end: 0 };
  readonly #piece: MutableLine = { ...this.#line };

  /** @param only the one field that is asked for, if any */
  constructor(only: string | undefined) {
    this.#only = only;
  }

  /** Adds the hits of a QueryResponse, until there are too many fields or values. */
  add(response: Uint8Array): void {
    const bytes = asBuffer(response);
    for (const reader = new ProtobufReader(bytes); !this.isCut && reader.next();) {
      if (reader.field !== hitsField) reader.skip();
      else if (this.fields.size > fieldsMax || this.#values > valuesMax) this.isCut = true;
      else this.#addHit(bytes, reader.message());
    }
  }

  /** A hit ends with its line, its labels and attributes, and the fields that the query has parsed. */
  #addHit(bytes: Buffer, reader: ProtobufReader): void {
    const line = this.#line;
    let storedEnd = 0;
    while (reader.next()) {
      if (reader.field === hitFields.line) {
        line.bytes = bytes;
        line.start = reader.range();
        line.end = reader.position;
      } else reader.skip();
      if (reader.field < hitFields.parsed) storedEnd = reader.position;
    }
    this.#hits += 1;
    const taken = this.#addStored(bytes, line.end, storedEnd);
    const queried = storedEnd < reader.position ? this.#addQueried(bytes, storedEnd, reader.position) : undefined;
    if (!beginsAsObject(line)) return this.#parse('logfmt', taken);
    this.#parse('json', taken);
    // A query with both parsers also finds pairs inside the strings. Without a parser they would pass for attributes.
    const others = queried?.filter((field) => field.lastHits.json < this.#hits);
    if (others !== undefined && others.length > 0) this.#findPairs(others, taken);
  }

  /** Adds the attributes, and returns the names that a parser cannot use. */
  #addStored(bytes: Buffer, start: number, end: number): ReadonlySet<string> {
    if (this.#stored.content.length > cachedBytesMax) [this.#stored, this.#storedNames] = [new Dictionary(), []];
    const known = this.#storedNames[this.#stored.add(bytes, start, end)];
    if (known !== undefined) return known;
    const names = new Set<string>();
    visitPairs(bytes, start, end, (field, name, valueStart, valueEnd) => {
      names.add(name);
      if (field === hitFields.attributes) this.#addValue(name, bytes, valueStart, valueEnd);
    });
    this.#storedNames.push(names);
    return names;
  }

  #addQueried(bytes: Buffer, start: number, end: number): Field[] {
    const fields: Field[] = [];
    visitPairs(bytes, start, end, (_, name, valueStart, valueEnd) => {
      const field = this.#addValue(name, bytes, valueStart, valueEnd);
      if (field !== undefined) fields.push(field);
    });
    return fields;
  }

  /** As in a query, the first value of a name wins that is not empty. */
  #parse(parserName: ParserName, taken: ReadonlySet<string>): void {
    const parser = parsers[parserName];
    const piece = this.#piece;
    let lacksPath = false;
    parser.read(this.#line);
    for (let index = 0, count = parser.count(); index < count; index += 1) {
      parser.showKey(index, piece);
      const name = this.#nameOf(piece, taken);
      if (name === undefined || this.fields.get(name)?.lastHits[parserName] === this.#hits) continue;
      parser.showValue(index, piece);
      const field = this.#addValue(name, piece.bytes, piece.start, piece.end);
      if (field === undefined) continue;
      field.lastHits[parserName] = this.#hits;
      lacksPath ||= field.jsonPath === undefined;
    }
    if (lacksPath && parserName === 'json' && this.#only === undefined) this.#addPaths();
  }

  #findPairs(fields: readonly Field[], taken: ReadonlySet<string>): void {
    const { logfmt } = parsers;
    const wanted = new Set(fields);
    logfmt.read(this.#line);
    for (let index = 0, count = logfmt.count(); index < count; index += 1) {
      logfmt.showKey(index, this.#piece);
      const field = this.fields.get(this.#nameOf(this.#piece, taken) ?? '');
      if (field !== undefined && wanted.has(field) && logfmt.value(index) !== '') field.lastHits.logfmt = this.#hits;
    }
  }

  /** Returns undefined if the hit has no name left for the key. */
  #nameOf({ bytes, start, end }: MutableLine, taken: ReadonlySet<string>): string | undefined {
    if (this.#keys.content.length > cachedBytesMax) [this.#keys, this.#namesOfKeys] = [new Dictionary(), []];
    const name = (this.#namesOfKeys[this.#keys.add(bytes, start, end)] ??= nameOfKey(bytes, start, end));
    if (!taken.has(name) && name !== detectedLevelLabel) return name;
    return taken.has(name + extractedSuffix) ? undefined : name + extractedSuffix;
  }

  /** Returns undefined if the value is not collected. */
  #addValue(name: string, bytes: Buffer, start: number, end: number): Field | undefined {
    if (start >= end || name !== (this.#only ?? name)) return undefined;
    let field = this.fields.get(name);
    if (field === undefined) {
      if (isHidden(name)) return undefined;
      this.fields.set(name, (field = new Field()));
    }
    const { size } = field.values;
    if (field.values.add(bytes, start, end) === size) this.#values += 1;
    return field;
  }

  #addPaths(): void {
    const scanner = new JsonScanner(nestingMax);
    const visit = (parents: readonly string[]): void => {
      for (scanner.enterObject(); scanner.nextKey();) {
        const path = [...parents, scanner.text()];
        if (scanner.peek() === 'object') {
          visit(path);
          continue;
        }
        scanner.readValue();
        const plain = labelName(path.join('_'));
        const field = [plain, plain + extractedSuffix]
          .map((name) => this.fields.get(name))
          .find((each) => each?.lastHits.json === this.#hits);
        if (field !== undefined) field.jsonPath ??= path;
      }
    };
    try {
      scanner.reset(this.#line.bytes, textStart(this.#line), this.#line.end);
      visit([]);
    } catch (error) {
      // The fields before a syntax error keep their paths.
      if (!(error instanceof JsonError)) throw error;
    }
  }
}

function beginsAsObject({ bytes, start, end }: MutableLine): boolean {
  const first = start < end ? (bytes[start] as number) : 0x21;
  if (first > 0x20 && first < 0x80) return first === 0x7b;
  return /^\s*\{/.test(bytes.toString('utf8', start, Math.min(end, start + 100)));
}

/** Visits the Attributes in `bytes[start, end)` with the number of their field in the hit. */
function visitPairs(
  bytes: Buffer,
  start: number,
  end: number,
  visit: (field: number, name: string, valueStart: number, valueEnd: number) => void,
): void {
  for (const reader = new ProtobufReader(bytes, start, end); reader.next();) {
    const pair = reader.message();
    pair.next();
    const name = bytes.toString('utf8', pair.range(), pair.position);
    if (pair.next()) visit(reader.field, name, pair.range(), pair.position);
  }
}
