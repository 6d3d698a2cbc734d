/** Compares a producer's batch with its stored records, apart from what the node has done to them: times, marks and masks. */
import { messageFieldKey, parseErrorKey } from '../../lib/base/marks.js';
import { Codec } from '../../lib/base/ports/compressor.js';
import { readAttributes, RecordReader } from '../../lib/records/reader.js';
import { compressZstd, decompressRecordSet } from '../../lib/zstd/sync.js';
import { BatchMaker, type EncodedBatch } from './batch-maker.js';
import { zoneNamed, type TakenTimes } from './record-times.js';
import type { LabelPair } from './label-sets.js';
import type { StreamsLimits } from '../../core/streams/index.js';
import type { Task } from '../../lib/platform/worker-pool.js';

export interface StoredBatch {
  readonly codec: number;
  readonly uncompressedBytes: number;
  readonly payload: Uint8Array;
  readonly firstRecordNumber: number;
}

export interface CompareJob {
  readonly sent: EncodedBatch;
  readonly firstRecordNumber: number;
  /** The numbers of this many sent records are taken. */
  readonly storedCount: number;
  readonly stored: readonly StoredBatch[];
  /** The leader would store the sent batch like this, if masks cover it. */
  readonly masked: Omit<StoredBatch, 'firstRecordNumber'> | undefined;
  readonly takenTimes: TakenTimes | undefined;
  readonly limits: StreamsLimits;
}

export interface Comparison {
  readonly isRepeat: boolean;
  /** This batch has the sent records after `storedCount`, if there are any. */
  readonly rest?: EncodedBatch | undefined;
}

interface ComparedRecord {
  readonly value: Buffer;
  /** Labels count as attributes, which they are in a cluster below feature level 2. */
  readonly fields: readonly LabelPair[];
  readonly nanos: bigint | undefined;
}

/** Another zone, year or order of day and month moves a time by a multiple of a quarter of an hour. */
const zoneStepNanos = 900_000_000_000n;

export const compareTask: Task<CompareJob, Comparison> = {
  name: 'compare',
  run(job) {
    const { sent, masked, storedCount } = job;
    const payload = unpacked({ ...sent, codec: Codec.zstdLabels, payload: sent.compressed });
    const forms = [payload, ...(masked ? [unpacked(masked)] : [])].map((form) => recordsOf(form, 0));
    const stored = storedRecords(job);
    for (let index = 0; index < storedCount; index += 1) {
      const earlier = stored.next().value;
      const [asSent, asMasked] = forms.map((form) => form.next().value as ComparedRecord);
      // A mask may have taken the text of the time, so two times must agree. A record without a time has none to differ in.
      const haveTimes = earlier?.nanos !== undefined && asMasked?.nanos !== undefined;
      const takenByMasks = job.takenTimes ?? (haveTimes ? {} : undefined);
      const isRepeat = isRepeatOf(earlier, asSent, job.takenTimes) || isRepeatOf(earlier, asMasked, takenByMasks);
      if (!isRepeat) return { isRepeat };
    }
    return { isRepeat: true, rest: storedCount < sent.recordCount ? restOf(payload, job) : undefined };
  },
};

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
    key === parseErrorKey || key === messageFieldKey ? [] : [[key, value]],
  );
}

function isRepeatOf(
  stored: ComparedRecord | undefined,
  sent: ComparedRecord | undefined,
  taken: TakenTimes | undefined,
): boolean {
  if (stored === undefined || sent === undefined || !isSameTime(stored.nanos, sent.nanos, taken)) return false;
  return stored.value.equals(sent.value) && JSON.stringify(stored.fields) === JSON.stringify(sent.fields);
}

/** A time may be read otherwise if its text is compared too. Without the text, another time may be another record. */
function isSameTime(stored: bigint | undefined, sent: bigint | undefined, taken: TakenTimes | undefined): boolean {
  if (stored === sent) return true;
  if (stored === undefined || sent === undefined) return taken === undefined;
  if (taken === undefined) return (stored - sent) % zoneStepNanos === 0n;
  const zone = taken.overruledZone === undefined ? undefined : zoneNamed(taken.overruledZone);
  const wallMs = Number(sent / 1_000_000n);
  return zone !== undefined && stored - sent === BigInt(zone(wallMs) - wallMs) * 1_000_000n;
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
