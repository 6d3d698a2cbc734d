/** Rows of a segment as typed arrays, for SQL. A worker makes them, and a process that runs a statement reads them. */
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import { topicLabel, type Labels } from '../common/records.js';
import { decompressPart } from '../segment/split/decompress.js';

export interface WantedColumns {
  readonly time: boolean;
  readonly appendTime: boolean;
  readonly line: boolean;
  readonly attributes: boolean;
  /** If this list is set, `attributes` need only contain these names. */
  readonly attributeNames?: readonly string[] | undefined;
}

/** Some rows of one block, in no order, with the columns that were wanted. */
export interface RowColumns {
  /** The seqs, relative to the `fromSeq` of the requested range. */
  readonly seqs: Uint32Array;
  /** Times are 64-bit microseconds, stored as two words per row, low word first. */
  readonly times: Int32Array | undefined;
  readonly appendTimes: Int32Array | undefined;
  readonly lines: Lines | undefined;
  readonly attributes: Attributes | undefined;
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

export const endAfter = (beginning: string, attributes: Labels, names: WantedColumns['attributeNames']): string =>
  `${membersOf(attributes, names).slice(beginning === '{' ? 1 : 0)}}`;

/** Each member has a comma before it. LogQL's names need no escapes. */
function membersOf(fields: Labels, names: WantedColumns['attributeNames']): string {
  let json = '';
  for (const name of names ?? fields.keys()) {
    const value = name === topicLabel ? undefined : fields.get(name);
    if (value !== undefined) json += `,"${name}":${JSON.stringify(value)}`;
  }
  return json;
}
