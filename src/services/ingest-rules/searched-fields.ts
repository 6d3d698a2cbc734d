/**
 * Finds the values of a field as a search does, in a record that is not stored yet. It is the twin of `SentValues` in
 * src/services/query, which decodes every attribute and would slow ingest down. test/services/ingest-rules/where.test.ts compares the two.
 */
import { messageFieldKey, usualLineNames, wrapperNames } from '../../lib/base/marks.js';
import { fieldKey, indexOfByte, KnownKeys, type FieldKey } from '../../lib/parsers/common/fields.js';
import { JsonError, JsonScanner } from '../../lib/parsers/common/json-scanner.js';
import { LogfmtPairs, valuesOfPair } from '../../lib/parsers/common/logfmt.js';
import { JsonFields } from '../../lib/parsers/json-fields.js';
import { jsonNestingMax } from '../../server/pipelines/check-parsing.js';
import type { EncodedLabelSet } from '../ingest/label-sets.js';
import { pairsOf, type RecordView } from './record-view.js';
import { isAmong } from './rule-set.js';

interface FieldName extends FieldKey {
  /** `http_status` also finds `http.status`. Two words of another script have only their length in common. */
  readonly hasOtherSpellings: boolean;
}

const namesMax = 10_000;
const noValues: readonly string[] = [];

const names = new Map<string, FieldName>();
const keys = new KnownKeys();
const json = new JsonFields(jsonNestingMax);
const logfmt = new LogfmtPairs('skipping');
const itemScanner = new JsonScanner(jsonNestingMax);
const labelFields = new WeakMap<EncodedLabelSet, readonly (readonly [FieldKey, string])[]>();

export class SearchedFields {
  readonly #view: RecordView;
  /** The record's JSON has these keys, once it is parsed. */
  readonly #jsonKeys: FieldKey[] = [];
  #jsonOfRecord = -1;
  #logfmtOfRecord = -1;
  #values: string[] | undefined;

  constructor(view: RecordView) {
    this.#view = view;
  }

  /** Returns whether one of the field's values is among the choices. In a record without the field, a name such as `message` means the line. */
  has(name: string, choices: readonly string[]): boolean {
    const values = this.valuesOf(name);
    for (const value of values) if (isAmong(choices, value)) return true;
    if (values.length > 0) return false;
    const isWrapper = wrapperNames.includes(name);
    if (!usualLineNames.includes(name)) return false;
    const line = this.#view.line();
    const isObject = /^\s*\{\s*"/.test(line);
    return choices.some((choice) =>
      choice === '*' ? isWrapper && !isObject : (isWrapper || !isObject) && isAmong([choice], line),
    );
  }

  /**
   * Returns the values of the first origin that has the name: labels, attributes, JSON, logfmt. No value is empty. A search also
   * looks at the other origins, but what a line says must not drop or route a record against its label.
   */
  valuesOf(text: string): readonly string[] {
    const name = nameOf(text);
    this.#values = undefined;
    if (!this.#find(name, true) && name.hasOtherSpellings) this.#find(name, false);
    return this.#values ?? noValues;
  }

  #find(name: FieldName, isExact: boolean): boolean {
    const view = this.#view;
    const { labels } = view.record;
    view.isFoundInLine = false;
    if (labels !== undefined) {
      for (const [key, value] of fieldsOf(labels))
        if (leadsTo(key, name, isExact)) this.#add(key, value, name, isExact);
      if (this.#values !== undefined) return true;
    }
    view.hasReadFields = true;
    for (let index = 0; index < view.attributeCount; index += 1) {
      const key = view.keyAt(index);
      if (leadsTo(key, name, isExact)) this.#add(key, view.textAt(index), name, isExact);
      else if (key.text === messageFieldKey) this.#findAsLine(fieldKey(view.textAt(index)), name, isExact);
    }
    if (this.#values !== undefined) return true;
    view.isFoundInLine = true;
    this.#findInJson(name, isExact);
    if (this.#values === undefined) this.#findInLogfmt(name, isExact);
    return this.#values !== undefined;
  }

  /** @param key that of the field which became the line */
  #findAsLine(key: FieldKey, name: FieldName, isExact: boolean): void {
    if (leadsTo(key, name, isExact)) this.#add(key, this.#view.line(), name, isExact);
  }

  #findInJson(name: FieldName, isExact: boolean): void {
    if (this.#jsonOfRecord !== this.#view.recordCount) this.#readJson();
    for (let index = 0; index < json.count; index += 1) {
      const key = this.#jsonKeys[index] as FieldKey;
      if (!leadsTo(key, name, isExact) || json.isNull(index)) continue;
      const bytes = json.valueBytes(index);
      const start = json.valueStart(index);
      const isString = bytes !== json.scanner.input || bytes[start - 1] === 0x22;
      const text = json.valueText(index);
      if (!isString && text.startsWith('[')) this.#add(key, text, name, isExact);
      else if (isKey(key, name, isExact) && (isString || !text.startsWith('{'))) this.#push(key, text);
    }
  }

  /** The fields before a mistake count. */
  #readJson(): void {
    const { fields, valueEnd } = this.#view.record;
    const start = this.#textStart();
    this.#jsonOfRecord = this.#view.recordCount;
    json.clear();
    let first = start;
    while (first < valueEnd && (fields.bytes[first] as number) <= 0x20) first += 1;
    if (first === valueEnd || fields.bytes[first] !== 0x7b) return;
    try {
      json.scanner.reset(fields.bytes, start, valueEnd);
      json.read();
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
    }
    for (let index = 0; index < json.count; index += 1)
      this.#jsonKeys[index] = keys.of(json.keyBytes(index), json.keyStart(index), json.keyEnd(index));
  }

  #findInLogfmt(name: FieldName, isExact: boolean): void {
    const { fields, valueEnd } = this.#view.record;
    const { bytes } = fields;
    if (this.#logfmtOfRecord !== this.#view.recordCount) {
      this.#logfmtOfRecord = this.#view.recordCount;
      const start = this.#textStart();
      // Most lines have no `=`, and looking for one costs less than parsing.
      logfmt.read(bytes, start, indexOfByte(bytes, 0x3d, start, valueEnd) < 0 ? start : valueEnd);
    }
    for (let index = 0; index < logfmt.count; index += 1) {
      if (isExact && logfmt.keyEnd(index) - logfmt.keyStart(index) !== name.bytes) continue;
      const key = keys.of(bytes, logfmt.keyStart(index), logfmt.keyEnd(index));
      if (!isKey(key, name, isExact)) continue;
      for (const value of valuesOfPair(logfmt.value(index))) this.#push(key, value);
    }
  }

  /** The first line of a file may begin with a byte order mark. */
  #textStart(): number {
    const { fields, valueStart: at, valueEnd } = this.#view.record;
    const { bytes } = fields;
    return valueEnd - at >= 3 && bytes[at] === 0xef && bytes[at + 1] === 0xbb && bytes[at + 2] === 0xbf ? at + 3 : at;
  }

  /** An array gives its text and its items. */
  #add(key: FieldKey, text: string, name: FieldName, isExact: boolean): void {
    const isOwn = isKey(key, name, isExact);
    const isArray = text.startsWith('[') && text.endsWith(']');
    if (isOwn && !/^\[\s*\]$/.test(text)) this.#push(key, text);
    if (isArray)
      for (const item of itemsOf(text, isOwn ? undefined : pathBelow(key.text, name.text))) this.#push(key, item);
  }

  #push(key: FieldKey, value: string): void {
    if (value === '') return;
    if (this.#values === undefined) this.#view.foundName = key.text;
    (this.#values ??= []).push(value);
  }
}

function nameOf(text: string): FieldName {
  let name = names.get(text);
  if (name === undefined) {
    if (names.size === namesMax) names.clear();
    const key = fieldKey(text);
    const hasOtherSpellings = key.queryName.includes('_') && key.bytes === text.length;
    names.set(text, (name = { ...key, hasOtherSpellings }));
  }
  return name;
}

function fieldsOf(labels: EncodedLabelSet): readonly (readonly [FieldKey, string])[] {
  let fields = labelFields.get(labels);
  if (fields === undefined)
    labelFields.set(labels, (fields = pairsOf(labels.encoded).map(([key, value]) => [fieldKey(key), value] as const)));
  return fields;
}

const isKey = (key: FieldKey, name: FieldName, isExact: boolean): boolean =>
  isExact ? key.text === name.text : key.queryName === name.queryName;

/** Returns whether the key is that of the field, or of a parent, which may be an array of objects. */
const leadsTo = (key: FieldKey, name: FieldName, isExact: boolean): boolean =>
  isKey(key, name, isExact) || (isExact && key.bytes < name.bytes && pathBelow(key.text, name.text) !== undefined);

/** Returns `b.c` for the parent `a` and the path `a.b.c`, and undefined for another parent. */
const pathBelow = (parent: string, path: string): string | undefined =>
  path[parent.length] === '.' && path.startsWith(parent) ? path.slice(parent.length + 1) : undefined;

/** Returns the scalars of an array, or those at a path within its objects. Text such as `[1] of [2]` has none. */
function itemsOf(array: string, wanted: string | undefined): string[] {
  const items: string[] = [];
  const read = (path: string | undefined): void => {
    const kind = itemScanner.peek();
    if (kind === 'array') for (itemScanner.enterArray(); itemScanner.nextItem();) read(path);
    else if (kind === 'object' && path !== undefined) {
      for (itemScanner.enterObject(); itemScanner.nextKey();) {
        const key = itemScanner.text();
        const rest = pathBelow(key, path);
        if (key === path || rest !== undefined) read(rest);
        else itemScanner.readValue();
      }
    } else if (itemScanner.readValue() !== 'null' && kind !== 'object' && path === undefined)
      items.push(itemScanner.text());
  };
  try {
    itemScanner.reset(Buffer.from(array));
    read(wanted);
    return itemScanner.isAtEnd() ? items : [];
  } catch (error) {
    if (error instanceof JsonError) return [];
    throw error;
  }
}
