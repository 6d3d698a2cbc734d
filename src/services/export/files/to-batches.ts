/** Turns rows back into batches of the stored form. Runs in a worker thread. */
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import { RecordSetWriter } from '../../../lib/records/writer.js';
import { compressZstd } from '../../../lib/zstd/sync.js';
import type { QueryBatch } from '../../query/common/records.js';
import { PairEncoder } from './pairs.js';
import type { ExportRow } from './rows.js';

/** A page that takes a part of a batch decompresses all of it. */
const batchBytesMax = 256 * 1024;
/** A smaller batch is not worth compressing. */
const compressedBytesMin = 1024;

/** A batch has rows of consecutive seqs and one append time. */
export function batchesOf(rows: readonly ExportRow[]): QueryBatch[] {
  const batches: QueryBatch[] = [];
  const set = new RecordSetWriter(2 * batchBytesMax);
  const pairs = new PairEncoder();
  const fields = new ByteBuffer(1024);
  let first: ExportRow | undefined;
  for (const row of rows) {
    if (first !== undefined) {
      const follows = row.seq === first.seq + set.recordCount && row.appendTimeMs === first.appendTimeMs;
      if (!follows || set.payloadBytes + row.line.length > batchBytesMax) batches.push(take(set, first));
    }
    if (set.recordCount === 0) first = row;
    const labels = pairs.labelsOf(row);
    const attributes = pairs.attributesOf(row);
    fields.length = 0;
    fields.reserve(attributes.length);
    fields.copy(attributes, 0, attributes.length);
    set.write(
      labels.length === 0 ? 0 : set.labelSet(labels),
      row.line,
      0,
      row.line.length,
      fields,
      row.nanos ?? undefined,
    );
  }
  if (first !== undefined) batches.push(take(set, first));
  return batches;
}

/** Leaves the writer empty. */
function take(set: RecordSetWriter, { seq, appendTimeMs }: ExportRow): QueryBatch {
  const { payload: content, recordCount } = set;
  const plain = content.length < compressedBytesMin ? Codec.none : Codec.zstd;
  const codec = set.hasLabelSets ? Codec.zstdLabels : plain;
  const payload = codec === Codec.none ? Buffer.from(content) : compressZstd(content);
  set.reset();
  return { firstSeq: seq, recordCount, appendTimeMs, codec, uncompressedBytes: content.length, payload };
}
