/** Rows of a segment as typed arrays, for SQL. A worker makes them, and a process that runs a statement reads them. */
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { detectedLevelLabel, labelName, topicLabel, type Labels, type RecordView } from '../common/records.js';
import { isSearched } from '../common/searched-text.js';
import { keyOfShown, shownPairsOf, withoutAliases } from '../common/shown-fields.js';
import { StoredFields } from '../records/fields.js';
import { decompressPart } from '../segment/split/decompress.js';

export interface WantedColumns {
  readonly time: boolean;
  readonly appendTime: boolean;
  readonly line: boolean;
  readonly attributes: boolean;
  /** If this list is set, `attributes` need only contain these names. */
  readonly attributeNames?: readonly string[] | undefined;
  readonly reduction?: Reduction | undefined;
}

/** An expression of a statement whose value the scan computes in place of DuckDB. Each value is a text or NULL. */
export type RowInput =
  /** `attributes->>'name'`, or `logql_field`. */
  | { readonly kind: 'attribute' | 'field'; readonly name: string }
  /** `line->'a'->>'b'`. The flags say that the statement takes an error for NULL, and that it casts the text to a double. */
  | { readonly kind: 'member'; readonly keys: readonly string[]; readonly isTried: boolean; readonly isDouble: boolean }
  | { readonly kind: 'length'; readonly unit: 'characters' | 'bytes' }
  /** Whether the line passes the query's one line filter, which may agree with DuckDB only on ASCII. */
  | { readonly kind: 'test'; readonly query: string; readonly needsAscii: boolean }
  /** `logql_matches` with the query of the scan. */
  | { readonly kind: 'search'; readonly readsLevel: boolean };

/** A row whose inputs are all known is reduced to them. Any other row is sent whole, with all wanted columns. */
export interface Reduction {
  readonly inputs: readonly RowInput[];
  /** The statement also reads these columns outside of its inputs. */
  readonly kept: Pick<WantedColumns, 'line' | 'attributes'>;
  /** If this is set, reduced rows that the statement cannot tell apart become one, and rows have no order. */
  readonly grouping?: Grouping | undefined;
}

/** Says which times a statement can tell apart. */
export interface Grouping {
  /** The width of the buckets since 1970, or 0 for none. */
  readonly grainMs: number;
  /** The statement compares the time with constants within these milliseconds. */
  readonly cutsMs: readonly number[];
  /** The statement needs the least or the greatest time of its groups. */
  readonly hasExtremes: boolean;
}

/** Returns the log query of which `logql_field` gives a label. */
export const fieldQueryOf = (name: string): string =>
  name === detectedLevelLabel ? '{}' : '{} | json | logfmt | drop __error__';

/**
 * Returns a function that makes a record of a line, as SQL's functions see it. A row does not tell labels from attributes.
 * That matters for the labels that `anywhere` skips, so those names are labels.
 */
export function recordsWith(fields: readonly (readonly [string, unknown])[]): (line: Buffer) => RecordView {
  const labels = new Map<string, string>();
  const attributes = new StoredFields();
  let hasOdd = false;
  for (const [name, value] of fields) {
    if (typeof value !== 'string' || value === '') continue;
    (isSearched('labels', name) ? attributes : labels).set(name, value);
    hasOdd ||= /\W|^(?:\d|$)/.test(name);
  }
  if (hasOdd) restoreKeys(attributes);
  return (bytes) => ({
    seq: 0,
    bytes,
    start: 0,
    end: bytes.length,
    labels,
    timeNanos: () => 0n,
    attributes: () => attributes,
  });
}

/** Undoes what `membersOf` has done to the odd fields. */
function restoreKeys(fields: StoredFields): void {
  const shown = [...fields];
  fields.sent = withoutAliases(shown).map(([name, value]) => ({ key: keyOfShown(name), value }));
  fields.odd = shown
    .filter(([name]) => name !== labelName(name))
    .map(([name, value]) => ({ key: keyOfShown(name), name: labelName(keyOfShown(name)), value, isHidden: true }));
}

/** Some rows of one block, or groups of the rows of many, in no order, with the columns that were wanted. */
export interface RowColumns {
  /** The seqs, relative to the `fromSeq` of the requested range. Groups have none. */
  readonly seqs: Uint32Array;
  /** Times are 64-bit microseconds, stored as two words per row, low word first. */
  readonly times?: Int32Array | undefined;
  readonly appendTimes?: Int32Array | undefined;
  readonly lines?: Lines | undefined;
  readonly attributes?: Attributes | undefined;
  /** Only reduced rows have inputs. */
  readonly inputs?: readonly InputValues[] | undefined;
  /** Only groups have weights, which are the numbers of their records. */
  readonly weights?: Uint32Array | undefined;
}

export const nullId = 0;

export interface InputValues {
  /** The text with the id N is from `bounds[N - 1]` up to `bounds[N]`. */
  readonly texts: Uint8Array;
  readonly bounds: Uint32Array;
  /** The id of each row's value. */
  readonly ids: Uint32Array;
}

export interface Lines {
  /** The bytes are compressed unless their length equals `size`. */
  readonly stored: Uint8Array;
  readonly size: number;
  /** The start and end offset of each row's line. */
  readonly bounds: Uint32Array;
}

/** A row's JSON object is two texts, because many rows that differ in their attributes have the same labels. */
export interface Attributes {
  /** Text N is from `bounds[N]` up to `bounds[N + 1]`. */
  readonly texts: Uint8Array;
  readonly bounds: Uint32Array;
  /** The index of the text that ends each row's object. */
  readonly ends: Uint32Array;
  /** The index of the text that precedes each ending text. */
  readonly beginnings: Uint32Array;
}

/** Returns the text, decompressed into a new buffer if necessary. */
export function textOf({ stored, size }: Lines): Buffer {
  if (stored.length === size) return asBuffer(stored);
  const text = Buffer.allocUnsafeSlow(size);
  decompressPart(stored, text);
  return text;
}

/** Returns the JSON object of a record's labels and attributes, up to the attributes. */
export const beginningOf = (labels: Labels, names: WantedColumns['attributeNames']): string =>
  `{${membersOf(labels, names).slice(1)}`;

export const endAfter = (
  beginning: string,
  labels: Labels,
  attributes: Labels,
  names: WantedColumns['attributeNames'],
): string => `${membersOf(attributes, names, labels).slice(beginning === '{' ? 1 : 0)}}`;

/**
 * Each member has a comma before it. LogQL's names need no escapes.
 *
 * @param earlier the fields that the object has already
 */
function membersOf(fields: Labels, names: WantedColumns['attributeNames'], earlier?: Labels): string {
  let json = '';
  for (const name of names ?? fields.keys()) {
    const value = name === topicLabel ? undefined : fields.get(name);
    if (value !== undefined) json += `,"${name}":${JSON.stringify(value)}`;
  }
  if (names !== undefined || fields.odd === undefined) return json;
  const taken = new Set<string>();
  shownPairsOf(earlier?.odd ?? [], taken);
  for (const pair of shownPairsOf(fields.odd, taken)) json += `,${pair.map((text) => JSON.stringify(text)).join(':')}`;
  return json;
}

/** Sets a time of `RowColumns`. The sum may exceed 2^53, but the product is exact because 8 divides it. */
export function setMicros(words: Int32Array, at: number, ms: number, nanos: number): void {
  const whole = 1000 * ms;
  const high = Math.floor(whole / 2 ** 32);
  const low = whole - high * 2 ** 32 + Math.floor(nanos / 1000);
  words[2 * at] = low;
  words[2 * at + 1] = low < 2 ** 32 ? high : high + 1;
}
