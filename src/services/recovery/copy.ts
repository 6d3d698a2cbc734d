/**
 * Appends recovered records exactly once. The progress changes atomically with each append, so it does not matter which snapshots or
 * which time another run has chosen.
 */
import type { StreamsLimits } from '../../core/streams/index.js';
import { asBuffer } from '../../lib/base/byte-buffer.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { Codec, type Compressor } from '../../lib/base/ports/compressor.js';
import type { RecoverRecordsResponse } from '../../lib/proto/generated/logboom/v1/recovery.js';
import type { RequestInit, ResponseOf } from '../../lib/proto/methods.js';
import { checkpointOf, producerOf, type Detour, type Progress, type ProgressReader } from './progress.js';
import { rebatch, type RecoveredBatch } from './rebatch.js';
import { covers, difference, overlaps, union, type SeqRange } from './seq-ranges.js';
import type { SnapshotShard } from './snapshot-shard.js';

export interface CopyParts {
  readonly compressor: Compressor;
  readonly limits: StreamsLimits;
  readonly source: SnapshotShard;
  readonly readProgress: ProgressReader;
  readonly readNextSeq: () => Promise<number>;
  readonly append: (request: RequestInit<'Append'>) => Promise<ResponseOf<'Append'>>;
}

export interface CopyStep extends RecoverRecordsResponse {
  /** The pause that a rate limit asks for. */
  readonly throttleMs: number;
}

/** These mean that another run has appended since the progress was read. */
const overtaken = ['PRODUCER_OVERLAP', 'PRODUCER_CONFLICT', 'CHECKPOINT_MISMATCH'] as const;

/** Copies what one read of the source gives of the range. */
export async function copySome(parts: CopyParts, wanted: SeqRange): Promise<CopyStep> {
  const { source, compressor, limits } = parts;
  await noteDetours(parts, wanted);
  const saved = await parts.readProgress(producerOf(source.stream));
  const [range] = difference(wanted, saved.copied);
  const nextSeq = range?.fromSeq ?? wanted.toSeq;
  const step = { nextSeq, bytes: 0, erasedRecords: 0, untimedRecords: 0, throttleMs: 0, gap: undefined };
  if (range === undefined) return step;
  const found = await source.read(range);
  if (!Array.isArray(found)) return { ...step, nextSeq: found.toSeq, gap: found };
  let progress = saved.nextRecordNumber === 0 ? { ...saved, startSeq: await parts.readNextSeq() } : saved;
  for await (const batch of rebatch(found, range, compressor, limits)) {
    const after: Progress = {
      ...progress,
      nextRecordNumber: progress.nextRecordNumber + batch.records.recordCount,
      version: progress.version + 1,
      copied: union([...progress.copied, batch]),
    };
    const answer = await parts.append(await appendOf(batch, after, compressor)).catch(unlessOvertaken);
    if (answer === undefined || answer.repeated) break;
    progress = after;
    step.nextSeq = batch.toSeq;
    step.bytes += batch.records.payloadBytes;
    step.erasedRecords += batch.erasedRecords;
    step.untimedRecords += batch.untimedRecords;
    step.throttleMs = answer.throttleMs ?? 0;
    if (step.throttleMs > 0) break;
  }
  return step;
}

/** A detour is noted before its records are copied, so that no interruption leaves the target with copies that it does not know of. */
async function noteDetours({ source, readProgress, append }: CopyParts, wanted: SeqRange): Promise<void> {
  const via = producerOf(source.stream);
  for (const { producerId, seqs, span, isWhole } of source.copies) {
    if (!overlaps([wanted], [span])) continue;
    const detour: Detour = { via, seqs, span, isWhole };
    let saved = await readProgress(producerId);
    while (!saved.detours.some((other) => isSameDetour(other, detour))) {
      const checkpoint = checkpointOf({ ...saved, version: saved.version + 1, detours: [...saved.detours, detour] });
      const producer = { id: producerId, firstRecordNumber: saved.nextRecordNumber };
      await append({ producer, checkpoint }).catch(unlessOvertaken);
      saved = await readProgress(producerId);
    }
  }
}

const isSameDetour = (one: Detour, other: Detour): boolean =>
  one.via === other.via &&
  one.isWhole === other.isWhole &&
  one.span.toSeq === other.span.toSeq &&
  covers(one.seqs, other.seqs);

function unlessOvertaken(error: unknown): undefined {
  if (!overtaken.some((reason) => isLogboomError(error, reason))) throw error;
  return undefined;
}

async function appendOf(
  { records: { recordCount, payload } }: RecoveredBatch,
  after: Progress,
  compressor: Compressor,
): Promise<RequestInit<'Append'>> {
  const request = {
    producer: { id: after.producerId, firstRecordNumber: after.nextRecordNumber - recordCount },
    checkpoint: checkpointOf(after),
    paced: true,
  };
  if (recordCount === 0) return request;
  const codec = Codec.zstdLabels;
  const compressed = asBuffer(await compressor.compress(codec, payload));
  return { ...request, checkpointedBatch: { codec, recordCount, uncompressedBytes: payload.length, compressed } };
}
