/** Records as simulated clients write and read them: each has content of its own, which names it. */
import { encodeUtf8 } from '../../src/lib/base/bytes.js';
import { Codec } from '../../src/lib/base/ports/compressor.js';
import { ProtobufReader, ProtobufWriter } from '../../src/lib/base/protobuf.js';
import type { PageSlice } from '../../src/core/streams/index.js';
import { compressRuns, expandRuns } from '../simulated-compressor.js';

const text = new TextDecoder();
const recordSetBytesMax = 1 << 24;

export interface ReadRecord {
  readonly seq: number;
  readonly value: string;
  /** Its labels and then its own attributes, as `pairsText` writes them. */
  readonly attributes?: string;
  /** Some of them came as labels. */
  readonly hasLabels?: boolean;
}

type Pair = readonly [key: string, value: string];

export const pairsText = (pairs: readonly Pair[]): string => pairs.map((pair) => pair.join('=')).join();

/** They follow from the value, so that a reader knows what they must be: a few sets in turn, and none for some. Sorted by key. */
export function labelsOf(value: string): Record<string, string> {
  const source = value.charCodeAt(value.length - 1) % 4;
  return source === 0 ? {} : { host: `host-${source}`, service: `service-${source}-of-the-simulation` };
}

/** An encoded RecordBatch message of these values; one with labels is compressed. */
export function encodeBatch(values: readonly string[], compressed: boolean, labelled: boolean): Uint8Array {
  const set = new ProtobufWriter();
  const labelSets = [''];
  for (const value of values) {
    const record = new ProtobufWriter().bytes(1, encodeUtf8(value));
    if (labelled) {
      const labels = Object.entries(labelsOf(value));
      if (!labelSets.includes(pairsText(labels))) {
        labelSets.push(pairsText(labels));
        const fields = new ProtobufWriter();
        for (const [key, label] of labels) fields.message(3, new ProtobufWriter().string(1, key).string(2, label));
        set.message(2, fields);
      }
      record.uint64(4, labelSets.indexOf(pairsText(labels)));
    }
    set.message(1, record);
  }
  const batch = new ProtobufWriter();
  if (!compressed) return batch.uint64(1, Codec.none).uint64(2, values.length).message(4, set).finish();
  const records = set.finish();
  batch.uint64(1, labelled ? Codec.zstdLabels : Codec.zstd);
  return batch.uint64(2, values.length).uint64(3, records.length).bytes(5, compressRuns(records)).finish();
}

/** The records of a page, in the order of the page's slices, ascending within each. */
export function recordsOf(slices: readonly PageSlice[]): ReadRecord[] {
  const records: ReadRecord[] = [];
  for (const slice of slices) {
    const window = decode(slice).slice(slice.windowOffset, slice.windowOffset + slice.windowCount);
    const firstSeq = slice.firstSeq + slice.windowOffset;
    window.forEach((record, index) => records.push({ seq: firstSeq + index, ...record }));
  }
  return records;
}

/** Of all records of a stored batch. */
export const valuesOf = (batch: Pick<PageSlice, 'codec' | 'payload'>): string[] =>
  decode(batch).map(({ value }) => value);

function decode({ codec, payload }: Pick<PageSlice, 'codec' | 'payload'>): Omit<ReadRecord, 'seq'>[] {
  const reader = new ProtobufReader(codec === Codec.none ? payload : expandRuns(payload, recordSetBytesMax));
  const records: Omit<ReadRecord, 'seq'>[] = [];
  const labelSets: Pair[][] = [[]];
  while (reader.next()) {
    const isLabelSet = reader.field === 2;
    const { value, pairs, labelSet } = decodeFields(reader.message());
    const labels = labelSets[codec === Codec.zstdLabels ? labelSet : 0] ?? [['missing label set', String(labelSet)]];
    if (isLabelSet) labelSets.push(pairs);
    else if (labels.length + pairs.length === 0) records.push({ value });
    else records.push({ value, attributes: pairsText([...labels, ...pairs]), hasLabels: labels.length > 0 });
  }
  return records;
}

/** Of a Record or a LabelSet. */
function decodeFields(reader: ProtobufReader): { value: string; pairs: Pair[]; labelSet: number } {
  const fields = { value: '', pairs: [] as Pair[], labelSet: 0 };
  while (reader.next()) {
    if (reader.field === 1) fields.value = text.decode(reader.bytes());
    else if (reader.field === 4) fields.labelSet = reader.uint32();
    else if (reader.field !== 3) reader.skip();
    else {
      const pair = reader.message();
      const next = (): string => (pair.next() ? pair.string() : '');
      fields.pairs.push([next(), next()]);
    }
  }
  return fields;
}
