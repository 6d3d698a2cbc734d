/** Runs in a worker thread, and renders stored batches as the JSON or the lines of a response. */
import { isUtf8 } from 'node:buffer';
import { BatchRecords, type LogRecord, type RecordAttribute } from '../../../../client/wire/records.js';
import type { Task } from '../../../../lib/platform/worker-pool.js';
import { decompressRecordSet } from '../../../../lib/zstd/sync.js';
import { asBuffer } from '../../../../lib/base/byte-buffer.js';
import type { RenderedChunk, RecordsRenderJob, RenderTask } from './rendered-records.js';

const lineFeed = Buffer.from('\n');

export const renderTask: Task<RecordsRenderJob, RenderedChunk> & RenderTask = {
  name: 'render',
  run(job) {
    const parts: Buffer[] = [];
    let bytes = 0;
    let recordCount = 0;
    for (const record of recordsOf(job)) {
      const comma = job.isFirst && recordCount === 0 ? '' : ',';
      const rendered = job.format === 'lines' ? [record.value, lineFeed] : [Buffer.from(comma + jsonOf(record))];
      for (const part of rendered) bytes += part.length;
      parts.push(...rendered);
      recordCount++;
      if (bytes >= job.bytesEnough) break;
    }
    return { bytes: Buffer.concat(parts, bytes), recordCount };
  },
};

function* recordsOf({ slices, isBackward }: RecordsRenderJob): Generator<LogRecord> {
  for (const { slice, payload } of slices) {
    const bytes = slice.batch
      ? decompressRecordSet(slice.batch, payload, (size) => Buffer.allocUnsafe(size))
      : asBuffer(payload);
    yield* new BatchRecords(slice, bytes).records(isBackward);
  }
}

/** The result is one line, because `JSON.stringify` escapes line breaks. Undefined fields are omitted. */
function jsonOf({
  shard,
  seq,
  appendTimeMs,
  value,
  timestampNanos,
  labels,
  ownAttributes,
  producer,
  erased,
  lost,
}: LogRecord): string {
  return JSON.stringify({
    shard,
    seq,
    time: new Date(appendTimeMs),
    ...(isUtf8(value) ? { value: value.toString() } : { value_base64: value.toString('base64') }),
    erased: erased || undefined,
    lost: lost || undefined,
    // This is a string, because most JSON parsers would round the number.
    timestamp_unix_nanos: timestampNanos?.toString(),
    labels: objectOf(labels),
    attributes: objectOf(ownAttributes),
    producer: producer && { id: producer.id, epoch: producer.epoch, record_number: producer.recordNumber },
  });
}

/** A key that comes more than once has the list of its values. */
function objectOf(attributes: readonly RecordAttribute[]): object | undefined {
  if (attributes.length === 0) return undefined;
  const values = new Map<string, string | string[]>();
  for (const { key, value } of attributes) {
    const earlier = values.get(key);
    values.set(key, earlier === undefined ? value : [earlier, value].flat());
  }
  return Object.fromEntries(values);
}
