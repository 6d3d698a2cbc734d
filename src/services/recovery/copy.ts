/**
 * Appends recovered records exactly once. Each source shard has a producer in the target, whose checkpoint lists the seqs that were
 * copied and changes atomically with each append. So it does not matter which snapshots or which time another run has chosen.
 */
import * as z from 'zod';
import type { StreamOutline, StreamsLimits } from '../../core/streams/index.js';
import { asBuffer } from '../../lib/base/byte-buffer.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { Codec, type Compressor } from '../../lib/base/ports/compressor.js';
import type { RecoverRecordsResponse } from '../../lib/proto/generated/logboom/v1/recovery.js';
import type { RequestInit, ResponseOf } from '../../lib/proto/methods.js';
import type { Api, RequestContext } from '../../server/api/api.js';
import { decodeMessage, encodeMessage } from '../../server/cluster/peers/json-call.js';
import { rebatch, type RecoveredBatch } from './rebatch.js';
import { difference, union, type SeqRange } from './seq-ranges.js';
import type { SnapshotShard } from './snapshot-shard.js';

export interface Progress {
  readonly producerId: string;
  readonly nextRecordNumber: number;
  readonly version: number;
  readonly copied: readonly SeqRange[];
}

export interface CopyParts {
  readonly compressor: Compressor;
  readonly limits: StreamsLimits;
  readonly source: SnapshotShard;
  readonly append: (request: RequestInit<'Append'>) => Promise<ResponseOf<'Append'>>;
}

export interface CopyStep extends RecoverRecordsResponse {
  /** The pause that a rate limit asks for. */
  readonly throttleMs: number;
}

const copiedKey = 'copied';
const copiedSchema = z.array(z.tuple([z.number(), z.number()]));
/** These mean that another run has appended since the progress was read. */
const overtaken = ['PRODUCER_OVERLAP', 'PRODUCER_CONFLICT', 'CHECKPOINT_MISMATCH'] as const;

export async function readProgress(
  api: Api,
  source: StreamOutline,
  target: string,
  context: RequestContext,
): Promise<Progress> {
  // A restore changes the epoch, and must not make the records look uncopied.
  const producerId = `recovery/${source.forks[0]?.epoch ?? source.epoch}`;
  const saved = await api.call('ReadCheckpoint', { stream: target, producerId }, context);
  const entry = saved.entries.find(({ key }) => key === copiedKey);
  const pairs = entry === undefined ? [] : decodeMessage(producerId, copiedSchema, entry.value);
  const copied = pairs.map(([fromSeq, toSeq]) => ({ fromSeq, toSeq }));
  return { producerId, nextRecordNumber: saved.nextRecordNumber, version: saved.version, copied };
}

/** Copies what one read of the source gives of the range. */
export async function copySome(parts: CopyParts, wanted: SeqRange, saved: Progress): Promise<CopyStep> {
  const { source, compressor, limits } = parts;
  const [range] = difference(wanted, saved.copied);
  const nextSeq = range?.fromSeq ?? wanted.toSeq;
  const step = { nextSeq, bytes: 0, erasedRecords: 0, untimedRecords: 0, throttleMs: 0, gap: undefined };
  if (range === undefined) return step;
  const found = await source.read(range);
  if (!Array.isArray(found)) return { ...step, nextSeq: found.toSeq, gap: found };
  let progress = saved;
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

function unlessOvertaken(error: unknown): undefined {
  if (!overtaken.some((reason) => isLogboomError(error, reason))) throw error;
  return undefined;
}

async function appendOf(
  { records: { recordCount, payload } }: RecoveredBatch,
  after: Progress,
  compressor: Compressor,
): Promise<RequestInit<'Append'>> {
  const pairs = after.copied.map(({ fromSeq, toSeq }) => [fromSeq, toSeq]);
  const request = {
    producer: { id: after.producerId, firstRecordNumber: after.nextRecordNumber - recordCount },
    checkpoint: { version: after.version, set: [{ key: copiedKey, value: asBuffer(encodeMessage(pairs)) }] },
    paced: true,
  };
  if (recordCount === 0) return request;
  const codec = Codec.zstdLabels;
  const compressed = asBuffer(await compressor.compress(codec, payload));
  return { ...request, checkpointedBatch: { codec, recordCount, uncompressedBytes: payload.length, compressed } };
}
