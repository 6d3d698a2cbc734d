/** Records with everything that they can have, between a model, stored batches and pages. */
import { Codec } from '../../src/lib/base/ports/compressor.js';
import { BatchRecords } from '../../src/client/wire/records.js';
import { decompressZstd } from '../../src/lib/zstd/sync.js';
import { asBuffer } from '../../src/lib/base/byte-buffer.js';
import { RecordSet } from '../../src/lib/proto/generated/logboom/v1/streams.js';
import type { BatchSliceMessage } from '../../src/lib/proto/hot-messages.js';
import type { QueryBatch } from '../../src/services/query/common/records.js';
import { batchOfBytes } from '../services/query/records/batches.js';

type Pairs = readonly { readonly key: string; readonly value: string }[];

export interface ModelRecord {
  /** The value's bytes, one character each: such text compares far quicker than a Buffer. */
  readonly latin1: string;
  readonly nanos: bigint | undefined;
  readonly labels: Pairs;
  readonly attributes: Pairs;
}

export interface PlacedRecord extends ModelRecord {
  readonly shard: number;
  readonly seq: number;
  readonly appendTimeMs: number;
}

export function recordOf(line: string | Uint8Array, more: Partial<ModelRecord> = {}): ModelRecord {
  return { latin1: Buffer.from(line).toString('latin1'), nanos: undefined, labels: [], attributes: [], ...more };
}

/** With labels it has the codec for them, whichever was asked for. */
export function storedBatch(
  firstSeq: number,
  appendTimeMs: number,
  records: readonly ModelRecord[],
  codec: Codec = Codec.zstd,
): QueryBatch {
  const sets = ['[]'];
  const parts = records.flatMap(({ latin1, nanos, labels, attributes }) => {
    const key = JSON.stringify(labels);
    const labelSets = sets.includes(key) ? [] : [{ labels }];
    if (labelSets.length > 0) sets.push(key);
    // The generated type is too narrow for nanoseconds; its writer takes any int64 as text.
    const timestampUnixNanos = nanos?.toString() as unknown as number | undefined;
    const record = {
      value: Buffer.from(latin1, 'latin1'),
      timestampUnixNanos,
      attributes,
      labelSet: sets.indexOf(key),
    };
    return [
      RecordSet.encode({ records: [], labelSets }).finish(),
      RecordSet.encode({ records: [record], labelSets: [] }).finish(),
    ];
  });
  return {
    ...batchOfBytes(firstSeq, records.length, Buffer.concat(parts), sets.length > 1 ? Codec.zstdLabels : codec),
    appendTimeMs,
  };
}

/** In reading order, decoded by the client library. */
export function recordsOfPage(
  page: { readonly batches: readonly BatchSliceMessage[] },
  isBackward = false,
): PlacedRecord[] {
  return page.batches.flatMap((slice) => {
    const { records, compressed, uncompressedBytes } = slice.batch!;
    const bytes = compressed === undefined ? records! : decompressZstd(compressed, uncompressedBytes)!;
    return Array.from(new BatchRecords(slice, asBuffer(bytes)).records(isBackward), (record) => ({
      latin1: record.value.toString('latin1'),
      nanos: record.timestampNanos,
      labels: record.labels,
      attributes: record.ownAttributes,
      shard: record.shard,
      seq: record.seq,
      appendTimeMs: record.appendTimeMs,
    }));
  });
}

/** The message of a whole batch, as appends and slices have it. */
export function messageOfBatch({
  codec,
  recordCount,
  uncompressedBytes,
  payload,
}: QueryBatch): NonNullable<BatchSliceMessage['batch']> {
  const [records, compressed] = codec === Codec.none ? [asBuffer(payload), undefined] : [undefined, asBuffer(payload)];
  return { codec, recordCount, uncompressedBytes, records, compressed };
}

export function recordsOfBatches(batches: readonly QueryBatch[], shard = 0): PlacedRecord[] {
  return recordsOfPage({
    batches: batches.map((batch) => ({
      firstSeq: batch.firstSeq,
      appendTimeUnixMs: batch.appendTimeMs,
      lsn: 0,
      batch: messageOfBatch(batch),
      windowOffset: 0,
      windowCount: batch.recordCount,
      producer: undefined,
      shard,
    })),
  });
}
