/**
 * Collects the fields of a sample of hits, under the names that `| json` and `| logfmt` give them. Keys and values stay
 * bytes, because a sample has thousands of each.
 */
import { isAscii } from 'node:buffer';
import { asBuffer } from '../../../../lib/base/byte-buffer.js';
import { ProtobufReader } from '../../../../lib/base/protobuf.js';
import { JsonError, JsonScanner } from '../../../../lib/parsers/common/json-scanner.js';
import { labelName } from '../../../query/common/records.js';
import {
  detectedLevelLabel,
  extractedSuffix,
  hasBytes,
  jsonParser,
  logfmtPairsParser,
  nameOfKey,
  textStart,
  type MutableLine,
} from '../../../query/for-tasks.js';
import { Dictionary } from '../../../query/for-any-thread.js';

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

/** A key as the lines have it. */
interface Key {
  readonly bytes: Buffer;
  readonly plainName: string;
  /** The key that has followed this one last. Lines mostly repeat their keys, and comparing is quicker than a look-up. */
  next: Key | undefined;
  /** `name` and `field` hold for hits that have these stored names. */
  taken: ReadonlySet<string> | undefined;
  /** The name is undefined if none is left for the key, or if its field is not collected. */
  name: string | undefined;
  field: Field | undefined;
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

export class SampledFields {
  readonly fields = new Map<string, Field>();
  isCut = false;
  readonly #only: string | undefined;
  #values = 0;
  #hits = 0;
  #keys = new Dictionary();
  #byKey: Key[] = [];
  #firstKeys: Record<ParserName, Key | undefined> = { json: undefined, logfmt: undefined };
  /** The encoded labels and attributes of hits, and the names in each. */
  #stored = new Dictionary();
  #storedNames: ReadonlySet<string>[] = [];
  /** Equal sets of stored names are one object. */
  readonly #nameSets = new Map<string, ReadonlySet<string>>();
  /** The current response, through which dictionaries compare whole words. */
  #view: DataView = new DataView(new ArrayBuffer(0));
  readonly #line: MutableLine = { bytes: Buffer.alloc(0), start: 0, end: 0 };
  readonly #piece: MutableLine = { ...this.#line };

  /** @param only the one field that is asked for, if any */
  constructor(only: string | undefined) {
    this.#only = only;
  }

  /** Adds the hits of a QueryResponse, until there are too many fields or values. */
  add(response: Uint8Array): void {
    const bytes = asBuffer(response);
    this.#line.bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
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
    if (this.#stored.content.length > cachedBytesMax) {
      [this.#stored, this.#storedNames] = [new Dictionary(), []];
      this.#nameSets.clear();
    }
    const known = this.#storedNames[this.#stored.add(bytes, start, end, this.#view)];
    if (known !== undefined) return known;
    const names: string[] = [];
    visitPairs(bytes, start, end, (field, name, valueStart, valueEnd) => {
      names.push(name);
      if (field === hitFields.attributes) this.#addValue(name, bytes, valueStart, valueEnd);
    });
    const key = names.join();
    const set = this.#nameSets.get(key) ?? new Set(names);
    this.#nameSets.set(key, set);
    this.#storedNames.push(set);
    return set;
  }

  #addQueried(bytes: Buffer, start: number, end: number): Field[] {
    const fields: Field[] = [];
    visitPairs(bytes, start, end, (_, name, valueStart, valueEnd) => {
      const field = this.#addValue(name, bytes, valueStart, valueEnd);
      if (field !== undefined) fields.push(field);
    });
    return fields;
  }

  /** If a line repeats a name, its first value that is not empty counts, as it does in a query. */
  #parse(parserName: ParserName, taken: ReadonlySet<string>): void {
    const parser = parsers[parserName];
    const piece = this.#piece;
    const isJson = parserName === 'json';
    const hit = this.#hits;
    let lacksPath = false;
    let previous: Key | undefined;
    parser.read(this.#line);
    for (let index = 0, count = parser.count(); index < count; index += 1) {
      parser.showKey(index, piece);
      const key = this.#keyOf(piece, previous === undefined ? this.#firstKeys[parserName] : previous.next, taken);
      if (previous === undefined) this.#firstKeys[parserName] = key;
      else previous.next = key;
      previous = key;
      if (key.name === undefined) continue;
      parser.showValue(index, piece);
      if (piece.start >= piece.end) continue;
      const field = (key.field ??= this.#fieldOf(key.name));
      const { lastHits } = field;
      if ((isJson ? lastHits.json : lastHits.logfmt) === hit) continue;
      if (isJson) lastHits.json = hit;
      else lastHits.logfmt = hit;
      this.#addTo(field, piece.bytes, piece.start, piece.end);
      lacksPath ||= field.jsonPath === undefined;
    }
    if (lacksPath && isJson && this.#only === undefined) this.#addPaths();
  }

  #findPairs(fields: readonly Field[], taken: ReadonlySet<string>): void {
    const { logfmt } = parsers;
    const wanted = new Set(fields);
    logfmt.read(this.#line);
    for (let index = 0, count = logfmt.count(); index < count; index += 1) {
      logfmt.showKey(index, this.#piece);
      const field = this.fields.get(this.#keyOf(this.#piece, undefined, taken).name ?? '');
      if (field !== undefined && wanted.has(field) && logfmt.value(index) !== '') field.lastHits.logfmt = this.#hits;
    }
  }

  #keyOf(piece: MutableLine, guess: Key | undefined, taken: ReadonlySet<string>): Key {
    const key = guess !== undefined && hasBytes(piece, guess.bytes) ? guess : this.#findKey(piece);
    if (key.taken === taken) return key;
    const { plainName } = key;
    const name = taken.has(plainName) || plainName === detectedLevelLabel ? plainName + extractedSuffix : plainName;
    key.taken = taken;
    key.name = !taken.has(name) && this.#collects(name) ? name : undefined;
    key.field = undefined;
    return key;
  }

  #findKey({ bytes, start, end }: MutableLine): Key {
    if (this.#keys.content.length > cachedBytesMax || this.#keys.size > fieldsMax) {
      [this.#keys, this.#byKey] = [new Dictionary(), []];
      this.#firstKeys = { json: undefined, logfmt: undefined };
    }
    return (this.#byKey[this.#keys.add(bytes, start, end)] ??= {
      bytes: Buffer.from(bytes.subarray(start, end)),
      plainName: nameOfKey(bytes, start, end),
      next: undefined,
      taken: undefined,
      name: undefined,
      field: undefined,
    });
  }

  #collects(name: string): boolean {
    return name === (this.#only ?? name) && !name.startsWith('__error');
  }

  #fieldOf(name: string): Field {
    let field = this.fields.get(name);
    if (field === undefined) this.fields.set(name, (field = new Field()));
    return field;
  }

  /** Returns undefined if the value is not collected. */
  #addValue(name: string, bytes: Buffer, start: number, end: number): Field | undefined {
    if (start >= end || !this.#collects(name)) return undefined;
    const field = this.#fieldOf(name);
    this.#addTo(field, bytes, start, end);
    return field;
  }

  #addTo({ values }: Field, bytes: Buffer, start: number, end: number): void {
    const { size } = values;
    if (values.add(bytes, start, end, bytes === this.#line.bytes ? this.#view : undefined) === size) this.#values += 1;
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
