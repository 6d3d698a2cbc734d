/** Stored batches for the tests of search. */
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { compressZstd } from '../../../../src/lib/zstd/sync.js';
import { RecordSet } from '../../../../src/lib/proto/generated/logboom/v1/streams.js';
import type { QueryBatch } from '../../../../src/services/query/common/records.js';

export interface TestRecord {
  readonly line: string | Uint8Array;
  readonly timeNanos?: bigint | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly attributes?: Readonly<Record<string, string>> | undefined;
}

export const appendTimeMs = 1_700_000_000_000;

const pairs = (fields = {}): { key: string; value: string }[] =>
  Object.entries<string>(fields).map(([key, value]) => ({ key, value }));

/** Labels need the codec `zstdLabels`. */
export function batchOf(firstSeq: number, records: readonly TestRecord[], codec: Codec = Codec.zstdLabels): QueryBatch {
  const sets: string[] = ['[]'];
  const parts = records.flatMap(({ line, timeNanos, labels, attributes }) => {
    const key = JSON.stringify(pairs(labels));
    const labelSets = sets.includes(key) ? [] : [{ labels: pairs(labels) }];
    if (labelSets.length > 0) sets.push(key);
    const record = {
      value: Buffer.from(line),
      // The generated type is too narrow for nanoseconds; its writer takes any int64 as text.
      timestampUnixNanos: timeNanos?.toString() as unknown as number | undefined,
      attributes: pairs(attributes),
      labelSet: sets.indexOf(key),
    };
    return [
      RecordSet.encode({ records: [], labelSets }).finish(),
      RecordSet.encode({ records: [record], labelSets: [] }).finish(),
    ];
  });
  return batchOfBytes(firstSeq, records.length, Buffer.concat(parts), codec);
}

export function batchOfBytes(firstSeq: number, recordCount: number, content: Uint8Array, codec: Codec): QueryBatch {
  const payload = codec === Codec.none ? new Uint8Array(content) : compressZstd(content);
  return { firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes: content.length, payload };
}
