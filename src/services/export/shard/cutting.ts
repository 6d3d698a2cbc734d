/** Decides when a shard's next file begins and where it ends, and builds the file. */
import { assert } from '../../../lib/base/assert.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import { seqIn } from '../../groups/shards/positions.js';
import { localShard } from '../../query/for-services.js';
import type { QueryBatch, SeqRange } from '../../query/common/records.js';
import { batchHolding, batchNear, historyReader, waitsBriefly, type StreamView } from '../../../core/streams/index.js';
import type { ShardPollRequest } from '../common/calls.js';
import { hasEnded, needsRecovery, type Definition } from '../common/state.js';
import { objectName, prefixEndMs } from '../files/names.js';
import type { ExportFileWriter, ExportFileWriters, FinishedFile } from '../files/types.js';
import { hasGoneBack } from './fingerprints.js';
import type { ShardHistory } from './histories.js';

/** One shard of one export. */
export interface ShardExportTask extends ShardPollRequest {
  readonly definition: Definition;
  readonly tableEpoch: number;
}

export interface ExportInput {
  readonly replica: StreamsReplica;
  readonly stream: StreamView;
  readonly definition: Definition;
  readonly writers: ExportFileWriters;
  readonly signal: AbortSignal;
}

/** The limit on the stored batches of one read. */
const readBytesMax = 2 * 1024 * 1024;
/** A filter that leaves little would never fill a file. So a file also ends after scanning this multiple of `fileBytes`. */
const scannedFilesMax = 16;

interface Assessment {
  /** There is a step to take. */
  readonly isDue: boolean;
  /** How long ago the oldest record that is not exported was appended. */
  readonly lagMs: number;
  /** The position may not fit the stream. */
  readonly isInDoubt?: boolean;
}

/** @param idleMs how long this node has taken no step for the shard */
export async function assess(
  replica: StreamsReplica,
  stream: StreamView | undefined,
  { definition, state, until, tableEpoch }: ShardExportTask,
  clock: Clock,
  idleMs: number,
): Promise<Assessment> {
  const hasIntent = state.progress.intent !== undefined;
  // A recovery may yet replace an empty stream of the same name, so the export moves there only with the first record.
  if (
    stream === undefined ||
    (stream.nextSeq === 0 && state.position !== undefined && seqIn(stream, state.position) === undefined)
  )
    return { isDue: hasIntent || !hasEnded(state), lagMs: 0 };
  const position = seqIn(stream, state.position) ?? 0;
  // A shard without a position gets one at once, so that its deletion would be reported.
  const isUnsettled = hasIntent || state.position === undefined || position < stream.firstSeq;
  const seq = Math.max(position, stream.firstSeq);
  const untilSeq = seqIn(stream, until);
  // An idle shard is assessed every second, so its last batch is not looked up while the times agree.
  const isAsLeft = seq === stream.nextSeq && state.progress.lastRecord?.appendMs === stream.lastAppendMs;
  const seemsDone = seq >= (untilSeq ?? stream.nextSeq);
  const isInDoubt =
    needsRecovery(state, stream.epoch, tableEpoch) ||
    (seemsDone && !isAsLeft && (await hasGoneBack({ replica, stream }, state)));
  if (seq >= stream.nextSeq) return { isDue: isUnsettled || isInDoubt, lagMs: 0, isInDoubt };
  const nowMs = clock.wallMs();
  const history = historyReader(replica, { gate: waitsBriefly(clock) });
  const oldest = await batchNear(history, stream, seq);
  const newest = await batchHolding(history, stream, stream.nextSeq - 1);
  // Retention has deleted the batch meanwhile.
  if (oldest === undefined || newest === undefined) return { isDue: true, lagMs: 0, isInDoubt };
  const { fileBytes, fileAgeMs, holdBytes, spec } = definition;
  const waitingBytes = newest.bytesThrough - oldest.bytesThrough + oldest.storedBytes;
  const ageMs = Math.floor(nowMs) - oldest.appendTimeMs;
  const isDue =
    isUnsettled ||
    isInDoubt ||
    seq < (untilSeq ?? 0) ||
    ageMs >= fileAgeMs ||
    // After the clock has gone back, append times are in the future and say nothing about age.
    (ageMs <= -fileAgeMs && idleMs >= fileAgeMs) ||
    waitingBytes >= fileBytes ||
    (holdBytes > 0 && waitingBytes >= holdBytes / 2) ||
    newest.appendTimeMs >= prefixEndMs(spec, oldest.appendTimeMs);
  return { isDue, lagMs: Math.max(0, ageMs), isInDoubt };
}

/**
 * Builds a file from `fromSeq` up to the file's size, the end of its prefix, a fork, lost records or the end of the stream. @throws
 * LogboomError RECORD_TRIMMED
 */
export async function buildFile(
  source: ExportInput,
  history: ShardHistory,
  fromSeq: number,
): Promise<FinishedFile & { readonly name: string; readonly lastAppendMs: number }> {
  const { stream, definition, writers, signal } = source;
  const { spec, fileBytes } = definition;
  const endSeq = Math.min(stream.nextSeq, history.endSeq, lostFrom(source, fromSeq)?.fromSeq ?? Infinity);
  assert(fromSeq < endSeq, () => `a file of ${stream.name} begins at ${fromSeq}, and the records end at ${endSeq}`);
  const writer = writers.open(spec, history, fromSeq, signal);
  let batches = await read(source, fromSeq, endSeq);
  const firstMs = (batches[0] as QueryBatch).appendTimeMs;
  let lastMs = firstMs;
  const isInPrefix = ({ appendTimeMs }: QueryBatch): boolean =>
    prefixEndMs(spec, appendTimeMs) === prefixEndMs(spec, firstMs);
  for (let scannedBytes = 0; batches[0] !== undefined && isInPrefix(batches[0]);) {
    const taken = takeBatches(batches, fileBytes, isInPrefix);
    scannedBytes += taken.reduce((sum, { payload }) => sum + payload.length, 0);
    lastMs = (taken.at(-1) as QueryBatch).appendTimeMs;
    await writer.add(taken, endSeq);
    if (writer.nextSeq >= endSeq || writer.bytes >= fileBytes || scannedBytes >= scannedFilesMax * fileBytes) break;
    if (batches.length === 0) batches = await readUnlessTrimmed(source, writer, endSeq);
  }
  assert(writer.nextSeq > fromSeq, () => `the file of ${stream.name} at ${fromSeq} has no records`);
  assert(writer.nextSeq <= endSeq, () => `a file of ${stream.name} ends at ${writer.nextSeq}, beyond ${endSeq}`);
  const name = objectName(spec, history, { fromSeq, toSeq: writer.nextSeq }, firstMs);
  return { ...(await writer.finish(name)), name, lastAppendMs: Math.floor(lastMs) };
}

/** Builds the file of a stored intent again. Returns undefined if some of its records were deleted, or are lost. */
export async function rebuildFile(
  source: ExportInput,
  history: ShardHistory,
  fromSeq: number,
  { toSeq, name }: { readonly toSeq: number; readonly name: string },
): Promise<FinishedFile | undefined> {
  const { definition, writers, signal } = source;
  if ((lostFrom(source, fromSeq)?.fromSeq ?? Infinity) < toSeq) return undefined;
  const writer = writers.open(definition.spec, history, fromSeq, signal);
  while (writer.nextSeq < toSeq) {
    const batches = await readUnlessTrimmed(source, writer, toSeq);
    if (batches.length === 0) return undefined;
    await writer.add(batches, toSeq);
  }
  return writer.finish(name);
}

/** Returns the first lost records at or above a seq. */
export const lostFrom = ({ replica, stream }: ExportInput, fromSeq: number): SeqRange | undefined =>
  localShard(replica, stream.id).lostIn({ fromSeq, toSeq: stream.nextSeq });

/** Removes the first batches, of about `bytes` of text, so that a small file ends near its size. */
function takeBatches(batches: QueryBatch[], bytes: number, belongs: (batch: QueryBatch) => boolean): QueryBatch[] {
  let count = 0;
  let taken = 0;
  for (const batch of batches) {
    if (taken >= bytes || !belongs(batch)) break;
    taken += batch.uncompressedBytes;
    count += 1;
  }
  return batches.splice(0, count);
}

function read({ replica, stream, signal }: ExportInput, fromSeq: number, toSeq: number): Promise<QueryBatch[]> {
  signal.throwIfAborted();
  return localShard(replica, stream.id).load({ fromSeq, toSeq }, readBytesMax);
}

async function readUnlessTrimmed(source: ExportInput, writer: ExportFileWriter, toSeq: number): Promise<QueryBatch[]> {
  try {
    return await read(source, writer.nextSeq, toSeq);
  } catch (error) {
    if (isLogboomError(error, 'RECORD_TRIMMED')) return [];
    throw error;
  }
}
