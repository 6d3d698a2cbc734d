/**
 * Finds the values that a record's sender gave a name, for `field("name")`.
 *
 * They are those of its labels, its attributes and its line, which is read as JSON or else as logfmt. Where one of these lacks
 * the name, another spelling counts, so `http_status` finds `http.status`. An array gives its text and its items.
 */
import { messageFieldKey } from '../../../lib/base/marks.js';
import { JsonError, JsonScanner } from '../../../lib/parsers/common/json-scanner.js';
import { valuesOfPair } from '../../../lib/parsers/common/logfmt.js';
import { isBeyondAscii, labelName, type Labels, type RecordView, type SentField } from '../common/records.js';
import type { FieldName } from '../common/syntax.js';
import { jsonParser, nestingMax, notAnObject, type JsonParser } from './json.js';
import { logfmtPairsParser } from './logfmt.js';
import type { BytesParser } from './parser.js';

/** Returns the LogQL names of the field and of its parents, each of which may be an array of objects. */
export const namesOnPath = (key: string): string[] => [
  labelName(key),
  ...Array.from(key.matchAll(/\./g), ({ index }) => labelName(key.slice(0, index))),
];

/** The conditions of a query share one instance, so that a line is parsed once. */
export class SentValues {
  #json: JsonParser | undefined;
  #logfmt: BytesParser | undefined;
  #logfmtWithEmpty: BytesParser | undefined;
  #hasReadJson = false;
  #hasReadLogfmt = false;
  #isJsonBroken = false;

  /** This must be called for each new record. */
  forget(): void {
    this.#hasReadJson = this.#hasReadLogfmt = false;
  }

  /** Returns the first value that passes the test. The line is parsed only if no label or attribute has one. */
  find(record: RecordView, field: FieldName, passes: (value: string) => boolean = () => true): string | undefined {
    return (
      storedValues(record.labels, field).find(passes) ??
      valuesAmong(attributesOf(record, field), field).find(passes) ??
      this.#inLine(record, field).find(passes)
    );
  }

  /** Returns whether the sender gave the name an empty string. JSON's `null`, `[]` and `{}` are none. */
  hasEmpty(record: RecordView, field: FieldName): boolean {
    const isOwn = (key: string): boolean =>
      key === field.key || (!isBeyondAscii(field.key) && isKey(key, field, false));
    const isIn = (parser: BytesParser, isEmpty: (index: number) => boolean): boolean => {
      for (let index = 0; index < parser.count(); index += 1)
        if (parser.hasName(index, field.name) && isEmpty(index) && isOwn(parser.key(index))) return true;
      return false;
    };
    const stored = [...sentFieldsOf(record.labels), ...attributesOf(record, field)];
    const hasEmptyItem = (key: string, textOf: () => string): boolean => {
      const items: string[] = [];
      addArray(items, key, textOf, field, key === field.key || !isOwn(key));
      return items.includes('');
    };
    if (
      stored.some(({ key, value }) => (mayBeArray(value) ? hasEmptyItem(key, () => value) : value === '' && isOwn(key)))
    )
      return true;
    const json = this.#jsonOf(record);
    for (let index = 0; index < json.count(); index += 1)
      if (json.isArray(index) && hasEmptyItem(json.key(index), () => json.array(index))) return true;
    if (json.count() > 0) return isIn(json, (index) => json.isEmptyString(index));
    const logfmt = (this.#logfmtWithEmpty ??= logfmtPairsParser(false, true));
    logfmt.read(record);
    return isIn(logfmt, (index) => logfmt.value(index) === '');
  }

  /** Returns whether the line begins as JSON and is not valid to its end, so that any field may stand behind the mistake. */
  isJsonBroken(record: RecordView): boolean {
    this.#jsonOf(record);
    return this.#isJsonBroken;
  }

  /** A pair within a string of JSON is text where the JSON has the field itself. */
  #inLine(record: RecordView, field: FieldName): string[] {
    const json = this.#jsonOf(record);
    const values = inAnySpelling(field, (isExact) => valuesInJson(json, field, isExact));
    if (values.length > 0) return values;
    const logfmt = this.#logfmtOf(record);
    return inAnySpelling(field, (isExact) => parsedValues(logfmt, field, isExact)).flatMap(valuesOfPair);
  }

  #jsonOf(record: RecordView): JsonParser {
    const parser = (this.#json ??= jsonParser({ text: '' }));
    if (!this.#hasReadJson) this.#isJsonBroken = (parser.read(record) ?? notAnObject) !== notAnObject;
    this.#hasReadJson = true;
    return parser;
  }

  #logfmtOf(record: RecordView): BytesParser {
    const parser = (this.#logfmt ??= logfmtPairsParser(false));
    if (!this.#hasReadLogfmt) parser.read(record);
    this.#hasReadLogfmt = true;
    return parser;
  }
}

/** @param find takes whether the key must be the same, or only its LogQL name */
function inAnySpelling(field: FieldName, find: (isExact: boolean) => string[]): string[] {
  const values = find(true);
  // Two words of another script have nothing in common but their length.
  return values.length === 0 && field.name.includes('_') && !isBeyondAscii(field.key) ? find(false) : values;
}

export const sentFieldsOf = (fields: Labels): readonly SentField[] =>
  fields.sent ?? Array.from(fields, ([key, value]) => ({ key, value }));

/** The field that became the line counts among the attributes. */
function attributesOf(record: RecordView, field: FieldName): readonly SentField[] {
  const attributes = record.attributes();
  const key = attributes.get(messageFieldKey);
  if (key === undefined || !namesOnPath(field.key).includes(labelName(key))) return sentFieldsOf(attributes);
  return [...sentFieldsOf(attributes), { key, value: record.bytes.toString('utf8', record.start, record.end) }];
}

export const storedValues = (fields: Labels, field: FieldName): string[] => valuesAmong(sentFieldsOf(fields), field);

export const mayBeArray = (value: string): boolean => value.startsWith('[') && value.endsWith(']');

export function valuesAmong(fields: readonly SentField[], field: FieldName): string[] {
  return inAnySpelling(field, (isExact) => {
    const values: string[] = [];
    for (const { key, value } of fields) {
      if (mayBeArray(value)) addArray(values, key, () => value, field, isExact);
      else if (isKey(key, field, isExact)) values.push(value);
    }
    return values.filter(Boolean);
  });
}

const isKey = (key: string, field: FieldName, isExact: boolean): boolean =>
  isExact ? key === field.key : key.length >= field.name.length - 1 && labelName(key) === field.name;

function parsedValues(parser: BytesParser, { key, name }: FieldName, isExact: boolean): string[] {
  const comparesKeys = isExact && name.includes('_');
  const values: string[] = [];
  for (let index = 0, count = parser.count(); index < count; index += 1) {
    if (!parser.hasName(index, name) || (comparesKeys && parser.key(index) !== key)) continue;
    const value = parser.value(index);
    if (value !== '') values.push(value);
  }
  return values;
}

function valuesInJson(parser: JsonParser, field: FieldName, isExact: boolean): string[] {
  const values = parsedValues(parser, field, isExact);
  for (let index = 0, count = parser.count(); index < count; index += 1)
    if (parser.isArray(index)) addArray(values, parser.key(index), () => parser.array(index), field, isExact);
  return values.includes('') ? values.filter(Boolean) : values;
}

/** Adds what an array under this key gives the field, with its empty strings. An empty array is no value. */
function addArray(values: string[], key: string, textOf: () => string, field: FieldName, isExact: boolean): void {
  const isOwn = isKey(key, field, isExact);
  const path = isOwn || !isExact ? undefined : pathBelow(key, field.key);
  if (!isOwn && path === undefined) return;
  const text = textOf();
  if (isOwn && !/^\[\s*\]$/.test(text)) values.push(text);
  const count = values.length;
  try {
    const bytes = Buffer.from(text);
    scanner.reset(bytes, 0, bytes.length);
    addItems(values, path);
    scanner.finish();
  } catch (error) {
    if (!(error instanceof JsonError)) throw error;
    // An attribute such as `[1] of [2]` is only text.
    values.length = count;
  }
}

const scanner = new JsonScanner(nestingMax);

/** Returns `b.c` for the parent `a` and the path `a.b.c`, and undefined for another parent. */
const pathBelow = (parent: string, path: string): string | undefined =>
  path[parent.length] === '.' && path.startsWith(parent) ? path.slice(parent.length + 1) : undefined;

/** @param path leads from the scanner's value to the wanted ones, and is undefined once it has been followed */
function addItems(values: string[], path: string | undefined): void {
  const kind = scanner.peek();
  if (kind === 'array') for (scanner.enterArray(); scanner.nextItem();) addItems(values, path);
  else if (kind === 'object' && path !== undefined) {
    for (scanner.enterObject(); scanner.nextKey();) {
      const key = scanner.text();
      const rest = pathBelow(key, path);
      if (key === path || rest !== undefined) addItems(values, rest);
      else scanner.readValue();
    }
  } else {
    scanner.readValue();
    if (path === undefined && kind !== 'object' && kind !== 'null') values.push(scanner.text());
  }
}
