/** Reads the encoded record that the rules are looking at. */
import { asBuffer, type ByteBuffer } from '../../lib/base/byte-buffer.js';
import { KnownKeys, fieldKey, ParsedFields, type FieldKey } from '../../lib/parsers/common/fields.js';
import { jsonFields } from '../../lib/parsers/json-fields.js';
import { readAttributes, RecordReader, visitAttributes, type AttributeVisitor } from '../../lib/records/reader.js';
import { RecordSetWriter } from '../../lib/records/writer.js';
import { jsonNestingMax } from '../../server/pipelines/check-parsing.js';
import type { EncodedLabelSet, LabelPair } from '../ingest/label-sets.js';
import type { OpenRecord } from '../ingest/rules.js';
import type { PairTest } from './json-pairs.js';

const keys = new KnownKeys();
const parseJson = jsonFields(jsonNestingMax);
const json = new ParsedFields();
const labelValues = new WeakMap<EncodedLabelSet, ReadonlyMap<string, LabelPair>>();

export const pairsOf = (encoded: Uint8Array): LabelPair[] =>
  readAttributes(asBuffer(encoded), 0, encoded.length).map(({ key, value }) => [key, value]);

/** Returns a copy of the value of an encoded record. */
export function valueOf(fields: ByteBuffer): Buffer {
  const set = new RecordSetWriter(fields.length);
  set.begin(0, fields.length);
  set.out.append(fields);
  const reader = new RecordReader().open(set.payload, true);
  reader.next();
  reader.enter();
  return set.payload.subarray(reader.valueStart, reader.valueEnd);
}

function valuesOf(labels: EncodedLabelSet): ReadonlyMap<string, LabelPair> {
  let values = labelValues.get(labels);
  if (values === undefined) {
    const pairs = pairsOf(labels.encoded);
    values = new Map([
      ...pairs.map((pair) => [fieldKey(pair[0]).queryName, pair] as const),
      ...pairs.map((pair) => [pair[0], pair] as const),
    ]);
    labelValues.set(labels, values);
  }
  return values;
}

/** A longer attribute seldom repeats. */
const rememberedBytesMax = 128;

/** The attribute at one position of a record. It often equals that of the record before, and then keeps what is known of it. */
class Slot {
  keyStart = 0;
  keyEnd = 0;
  start = 0;
  end = 0;
  key: FieldKey | undefined;
  text: string | undefined;
  /** This test is known to be false for the attribute. */
  failed: PairTest | undefined;
  readonly #copy = Buffer.allocUnsafe(rememberedBytesMax);

  set(bytes: Buffer, keyStart: number, keyEnd: number, start: number, end: number): void {
    const copy = this.#copy;
    const length = Math.min(end - keyStart, rememberedBytesMax);
    let same = 0;
    if (keyEnd - keyStart === this.keyEnd - this.keyStart)
      while (same < length && copy[same] === bytes[keyStart + same]) same += 1;
    // The bytes between key and value have the value's length, so a prefix of the earlier value differs too.
    if (same < end - keyStart) {
      if (same <= keyEnd - keyStart) this.key = undefined;
      this.text = this.failed = undefined;
      for (; same < length; same += 1) copy[same] = bytes[keyStart + same] as number;
    }
    this.keyStart = keyStart;
    this.keyEnd = keyEnd;
    this.start = start;
    this.end = end;
  }
}

export class RecordView implements AttributeVisitor {
  /** This many records were opened so far. */
  recordCount = 0;
  attributeCount = 0;
  /** This is set when a look-up goes beyond the labels, so that its result holds only for this record. */
  hasReadFields = false;
  /** The last look-up has found this name, as the sender spells it. */
  foundName = '';
  /** The last look-up has gone beyond the labels and attributes. */
  isFoundInLine = false;
  record!: OpenRecord;
  readonly #slots: Slot[] = [];
  #isParsed = false;

  open(record: OpenRecord): void {
    this.record = record;
    this.recordCount += 1;
    this.attributeCount = 0;
    this.#isParsed = this.hasReadFields = false;
    visitAttributes(record.fields.bytes, 0, record.fields.length, this);
  }

  attribute(bytes: Buffer, keyStart: number, keyEnd: number, start: number, end: number): void {
    (this.#slots[this.attributeCount++] ??= new Slot()).set(bytes, keyStart, keyEnd, start, end);
  }

  attributeText(name: string): string | undefined {
    for (let index = this.attributeCount - 1; index >= 0; index -= 1)
      if (this.keyAt(index).text === name) return this.textAt(index);
    return undefined;
  }

  testAttribute(index: number, test: PairTest): boolean {
    const slot = this.#slots[index] as Slot;
    if (slot.failed === test) return false;
    if (test(this.record.fields.bytes, slot.keyStart, slot.keyEnd, slot.start, slot.end)) return true;
    slot.failed = test;
    return false;
  }

  /**
   * Returns the value of a label, or else of an attribute, or else of a field of a value that is a JSON object. Release 0.4.0
   * read fields so, and the sets that it stored must go on matching the same records.
   */
  lookUp(name: string): string | undefined {
    const { labels, fields, valueStart, valueEnd } = this.record;
    const label = labels && valuesOf(labels).get(name);
    this.isFoundInLine = false;
    if (label !== undefined) {
      this.foundName = label[0];
      return label[1];
    }
    this.hasReadFields = true;
    const { bytes } = fields;
    for (let index = this.attributeCount - 1; index >= 0; index -= 1)
      if (this.#isNamed(this.keyAt(index), name)) return this.textAt(index);
    this.isFoundInLine = true;
    if (valueStart === valueEnd || bytes[valueStart] !== 0x7b) return undefined;
    if (!this.#isParsed) {
      json.clear();
      parseJson(bytes, valueStart, valueEnd, json);
      this.#isParsed = true;
    }
    for (let index = json.count - 1; index >= 0; index -= 1)
      if (this.#isNamed(json.keys[index] as FieldKey, name)) return json.text(index);
    return undefined;
  }

  line(): string {
    const { fields, valueStart, valueEnd } = this.record;
    return fields.bytes.toString('utf8', valueStart, valueEnd);
  }

  keyAt(index: number): FieldKey {
    const slot = this.#slots[index] as Slot;
    return (slot.key ??= keys.of(this.record.fields.bytes, slot.keyStart, slot.keyEnd));
  }

  textAt(index: number): string {
    const slot = this.#slots[index] as Slot;
    return (slot.text ??= this.record.fields.bytes.toString('utf8', slot.start, slot.end));
  }

  /** A rule may spell a name as its sender does, or as a query does. */
  #isNamed({ text, queryName }: FieldKey, name: string): boolean {
    this.foundName = text;
    return text === name || queryName === name;
  }
}
