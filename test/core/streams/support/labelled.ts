/** Batches with label sets for tests, and what a reader makes of their slices; decoded by the generated code. */
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import type { Compressor } from '../../../../src/lib/base/ports/compressor.js';
import { ProtobufWriter } from '../../../../src/lib/base/protobuf.js';
import { RecordSet } from '../../../../src/lib/proto/generated/logboom/v1/streams.js';
import { parseRecordBatch, verifyBatch } from '../../../../src/core/streams/index.js';
import type { PageSlice, StreamsLimits, VerifiedBatch } from '../../../../src/core/streams/index.js';
import { testCompressor, tools } from './records.js';

export type Pairs = readonly (readonly [string, string])[];

export interface LabelledRecord {
  readonly text: string;
  readonly labels: Pairs;
  readonly attributes: Pairs;
}

/** As the fields of a LabelSet, or the attributes of a Record. */
export function pairFields(pairs: Pairs): ProtobufWriter {
  const fields = new ProtobufWriter();
  for (const [key, value] of pairs) fields.message(3, new ProtobufWriter().string(1, key).string(2, value));
  return fields;
}

/** Records share a label set when their `labels` are the same array. `label_set` stands in the middle of a record. */
export function encodeLabelled(records: readonly LabelledRecord[]): Uint8Array {
  const writer = new ProtobufWriter();
  const sets: Pairs[] = [];
  for (const { text, labels, attributes } of records) {
    if (labels.length > 0 && !sets.includes(labels)) {
      sets.push(labels);
      writer.message(2, pairFields(labels));
    }
    const record = new ProtobufWriter().string(1, text);
    if (labels.length > 0) record.uint64(4, sets.indexOf(labels) + 1);
    writer.message(1, record.raw(pairFields(attributes)));
  }
  return writer.finish();
}

/** An encoded RecordBatch of the codec with labels. */
export async function labelledBatch(
  recordSet: Uint8Array,
  recordCount: number,
  compressor: Compressor = testCompressor,
): Promise<Uint8Array> {
  const batch = new ProtobufWriter().uint64(1, Codec.zstdLabels).uint64(2, recordCount).uint64(3, recordSet.length);
  return batch.bytes(5, await compressor.compress(Codec.zstdLabels, recordSet)).finish();
}

export async function verifyLabelled(
  recordSet: Uint8Array,
  recordCount: number,
  limits: Partial<StreamsLimits> = {},
): Promise<VerifiedBatch> {
  const batch = parseRecordBatch(await labelledBatch(recordSet, recordCount));
  return verifyBatch(batch, { ...tools, limits: { ...tools.limits, ...limits } });
}

/** The records of a slice's window. */
export async function sliceRecords(slice: PageSlice): Promise<LabelledRecord[]> {
  const isPlain = slice.codec === Codec.none;
  const bytes = isPlain ? slice.payload : await testCompressor.decompress(slice.codec, slice.payload, 1 << 30);
  const { records, labelSets } = RecordSet.decode(bytes);
  if (bytes.length !== slice.uncompressedBytes || records.length !== slice.recordCount) {
    throw new Error(`the slice holds ${records.length} records of ${bytes.length} bytes, and says otherwise`);
  }
  if (isPlain && (labelSets.length > 0 || records.some(({ labelSet }) => labelSet > 0))) {
    throw new Error('a plain slice has label sets');
  }
  if (!isPlain) await verifyLabelled(bytes, slice.recordCount);
  const pairs = (list: readonly { key: string; value: string }[]): Pairs => list.map(({ key, value }) => [key, value]);
  return records.slice(slice.windowOffset, slice.windowOffset + slice.windowCount).map((record) => ({
    text: Buffer.from(record.value).toString(),
    labels: pairs(labelSets[record.labelSet - 1]?.labels ?? []),
    attributes: pairs(record.attributes),
  }));
}
