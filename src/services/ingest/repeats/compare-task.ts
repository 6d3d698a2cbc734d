/** Compares a producer's batch with its stored records, apart from what the node has done to them: times, marks and masks. */
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import { parseErrorKey } from '../../../lib/base/marks.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import { readAttributes, RecordReader } from '../../../lib/records/reader.js';
import { beginValue, writeAttributes } from '../../../lib/records/writer.js';
import { compressZstd, decompressRecordSet } from '../../../lib/zstd/sync.js';
import { BatchMaker, type EncodedBatch } from '../batch-maker.js';
import { LabelSets, type LabelPair } from '../label-sets.js';
import type { StreamsLimits } from '../../../core/streams/index.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import type { OpenRules, RequestRules, RulePlan } from '../rules.js';

export interface StoredBatch {
  readonly codec: number;
  readonly uncompressedBytes: number;
  readonly payload: Uint8Array;
  readonly firstRecordNumber: number;
}

export interface CompareJob {
  readonly sent: EncodedBatch;
  readonly firstRecordNumber: number;
  /** The number of the sent records whose numbers are taken. */
  readonly storedCount: number;
  readonly stored: readonly StoredBatch[];
  /** The rules with which the sent batch was made. */
  readonly plan: RulePlan | undefined;
  /** The request's times have only one reading. */
  readonly statesOffsets: boolean;
  readonly limits: StreamsLimits;
}

export interface Comparison {
  readonly isRepeat: boolean;
  /** The sent records after `storedCount`, if there are any. */
  readonly rest?: EncodedBatch | undefined;
}

interface Content {
  readonly value: Buffer;
  /** Labels count as attributes, which they are in a cluster below feature level 2. */
  readonly fields: readonly LabelPair[];
}

interface ComparedRecord extends Content {
  readonly nanos: bigint | undefined;
}

/** Another zone, year or order of day and month moves a time by a multiple of a quarter of an hour. */
const zoneStepNanos = 900_000_000_000n;
/** A mask puts its text in quotes where it replaces a number of JSON. */
const maskText = /"?\*\*\*"?/;

export function compareTask(loadRules?: () => Promise<OpenRules>): Task<CompareJob, Comparison> {
  return {
    name: 'compare',
    async run(job) {
      const { sent, storedCount, plan, limits } = job;
      const rules = plan && (await loadRules?.())?.(plan, new LabelSets(), limits.recordBytesMax);
      const payload = unpacked({ ...sent, codec: Codec.zstdLabels, payload: sent.compressed });
      const stored = storedRecords(job);
      let left = storedCount;
      for (const record of recordsOf(payload, 0)) {
        const earlier = stored.next().value;
        if (earlier === undefined || !isRepeatOf(earlier, record, job, rules)) return { isRepeat: false };
        if (--left === 0) break;
      }
      return { isRepeat: true, rest: storedCount < sent.recordCount ? restOf(payload, job) : undefined };
    },
  };
}

function unpacked(batch: Omit<StoredBatch, 'firstRecordNumber'>): Buffer {
  return decompressRecordSet(batch, batch.payload, (bytes) => Buffer.allocUnsafe(bytes));
}

function* storedRecords({ stored, firstRecordNumber }: CompareJob): Generator<ComparedRecord, undefined> {
  // Retention may have deleted the first of the records.
  if ((stored[0]?.firstRecordNumber ?? 0) > firstRecordNumber) return;
  for (const batch of stored) yield* recordsOf(unpacked(batch), firstRecordNumber - batch.firstRecordNumber);
}

function* recordsOf(payload: Buffer, firstIndex: number): Generator<ComparedRecord> {
  for (const reader = new RecordReader().open(payload, true); reader.next(firstIndex);) {
    reader.enter();
    const labels = pairsOf(payload, reader.labelsStart(), reader.labelsEnd());
    yield {
      value: payload.subarray(reader.valueStart, reader.valueEnd),
      fields: [...labels, ...pairsOf(payload, reader.attributesStart, reader.attributesEnd)],
      nanos: reader.timestampNanos(),
    };
  }
}

function pairsOf(bytes: Buffer, start: number, end: number): LabelPair[] {
  return readAttributes(bytes, start, end).flatMap(({ key, value }): LabelPair[] =>
    key === parseErrorKey ? [] : [[key, value]],
  );
}

function isRepeatOf(stored: ComparedRecord, sent: ComparedRecord, job: CompareJob, rules?: RequestRules): boolean {
  const shift = stored.nanos === undefined || sent.nanos === undefined ? 0n : stored.nanos - sent.nanos;
  if (job.statesOffsets ? shift !== 0n : shift % zoneStepNanos !== 0n) return false;
  return covers(stored, sent) || (rules !== undefined && covers(masked(stored, rules), sent));
}

/** Whether the two are equal, where masks have left anything of the stored record. */
function covers(stored: Content, sent: Content): boolean {
  return (
    coversText(stored.value.toString('latin1'), sent.value.toString('latin1')) &&
    stored.fields.length === sent.fields.length &&
    stored.fields.every(([key, value], index) => {
      const [sentKey, sentValue] = sent.fields[index] as LabelPair;
      return coversText(key, sentKey) && coversText(value, sentValue);
    })
  );
}

function coversText(stored: string, sent: string): boolean {
  if (stored === sent) return true;
  const [first = '', ...pieces] = stored.split(maskText);
  const last = pieces.pop();
  if (last === undefined || !sent.startsWith(first)) return false;
  let at = first.length;
  for (const piece of pieces) {
    const found = sent.indexOf(piece, at);
    if (found < 0) return false;
    at = found + piece.length;
  }
  return sent.length - last.length >= at && sent.endsWith(last);
}

/** Returns a stored record as today's masks would have stored it. */
function masked(stored: Content, rules: RequestRules): Content {
  const fields = new ByteBuffer(1024);
  beginValue(fields, stored.value.length);
  const valueStart = fields.length;
  fields.copy(stored.value, 0, stored.value.length);
  const valueEnd = fields.length;
  writeAttributes(fields, stored.fields);
  rules.judge({ fields, valueStart, valueEnd, labels: undefined, cutBytes: 0, isUnfinished: false, isUnread: false });
  const reader = new RecordReader().open(fields.written, false);
  reader.enter(0, fields.length);
  return {
    value: fields.bytes.subarray(reader.valueStart, reader.valueEnd),
    fields: pairsOf(fields.bytes, reader.attributesStart, reader.attributesEnd),
  };
}

function restOf(payload: Buffer, { storedCount, limits }: CompareJob): EncodedBatch {
  const maker = new BatchMaker(limits, true, compressZstd);
  const writer = maker.begin();
  for (const reader = new RecordReader().open(payload, true); reader.next(storedCount);) {
    reader.enter();
    const labels = payload.subarray(reader.labelsStart(), reader.labelsEnd());
    const number = reader.labelSet && writer.labelSet(labels, reader.labelSet);
    writer.begin(number, reader.numberStart - reader.start);
    writer.out.copy(payload, reader.start, reader.numberStart);
    writer.end(number);
  }
  const batch = maker.cut(writer);
  maker.release(writer);
  return batch;
}
