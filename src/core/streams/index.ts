/**
 * Streams: the state machine of a partition, and the code that reads its state.
 *
 * An append, on the leader (apply decides; the leader checks only conditions that no in-flight entry can change):
 *
 *     const batch = await verifyBatch(parseRecordBatch(batchBytes), { compressor, crc32, limits });
 *     const stream = requireStream(machine, name);
 *     const command = appendCommand(stream, batch, { producer, expectedNextSeq, fencingToken, expectedEpoch }, limits);
 *     const { lsn, result } = await replica.propose(encodeCommand(command, { timeMs: clock.wallMs() }));
 *     const appended = expectResult(result, 'appended');
 *
 * A read, on any replica that may serve it:
 *
 *     const pages = new PageReader({ machine, compressor, crc32 });
 *     const page = await pages.readPage(historyReader(replica), name, { start, direction, limit, maxBytes, acceptCodecs });
 *
 * A tail: `readPage` once, then `readPageAt` from `page.next` whenever the topic `stream.id` changes.
 *
 * In the background, the leader proposes the commands that `retentionCommand` and `expiredProducers` return for each
 * stream, and every replica runs the `nextPhysicalDeletion` loop.
 */
export { checkpointLimitsOf, defaultStreamsLimits, readLimits } from './common/limits.js';
export type { StreamsLimits } from './common/limits.js';
export { isTiered } from '../../lib/base/topic-settings.js';
export type * from './common/types.js';

export { acceptOwnBatch, parseRecordBatch, verifyBatch, type RecordBatch } from './format/record-batch.js';
export type { VerifiedBatch } from './format/record-batch.js';

export { encodeCommand, requireCheckpointsLevel } from './commands/codec.js';
export type {
  AppendCommand,
  ConfigChange,
  StreamCut,
  StreamsCommand,
  UpdateProducerCommand,
} from './commands/commands.js';
export { isEmptySince } from './commands/empty-topic-commands.js';
export { protectionError } from './commands/protection.js';
export { judgeAppendId, receiptsOf } from './commands/receipts.js';
export { isSameConfig } from './commands/stream-config.js';
export { replayAppend, replayRange } from './stream-replay.js';
export { expectResult, StreamsStateMachine } from './streams-state-machine.js';

export {
  appendCommand,
  createStreamCommand,
  deleteStreamCommand,
  resetTimeCommand,
  updateProducerCommand,
  updateStreamCommand,
  verifyCheckpointChange,
  type AppendConditions,
  type CreateStreamRequest,
} from './admission.js';
export { hiddenError, isHidden, requireEpoch, requireStream, requireStreamById } from './state/stream-table.js';
export { forkSeqOf, restoreSalt, restoreTimeMs } from './common/fork.js';
export { isCreating, isOfPartialTopic } from './common/creation.js';
export { isRecovering, lostPart } from './common/recovery.js';
export { lastEpochsOf } from './format/epoch-values.js';
export type { StreamFork } from './common/fork.js';
export { erasureLimits, isMarkedForErasure } from './common/erasures.js';
export type { ErasureMark } from './common/erasures.js';
export { isRewritten, markedSegment } from './state/marked-bytes.js';
export { erasedContent, type BatchTools } from './read/erased-batches.js';
export { appendTimeOf, clockToleranceMs } from './common/time-reset.js';
export { slotOf } from '../../lib/base/hash-slot.js';
export { validateStreamName, validateTopicName } from '../../lib/base/stream-name.js';

export { readShortRanges, type ShortRange } from './read/short-ranges.js';
export { readBatches, readBatchesBackward } from './read/batch-loader.js';
export { PageReader, resolveReadStart, type PageReaderOptions, type ReadPageRequest } from './read/read-page.js';
export { encodePageToken, parsePageToken, requireDirection, requireReadable } from './read/page-token.js';
export { boundOrStamp, hasLostPrevious, stampAfter, stampAtEnd } from './read/stamp.js';
export { sliceBytes, SliceCutter } from './read/slice-cutter.js';
export type { LoadedBatch } from './read/slice-cutter.js';
export { pageBytes, pageLimit } from './read/read-options.js';
export { batchHolding, batchNear, findBatch, seqAtTime } from './read/batch-search.js';
export { historyReader } from './read/history.js';
export type { HistoryReader } from './read/history.js';
export { asSent, findProducerBatch, findSealedRepeat } from './read/producer-batches.js';
export { hasCheckpointAcross, producerEntriesAt } from './read/past-producers.js';
export { batchCountOf, indexFrom } from './read/sealed-batches.js';
export { readBatchesToSeal, readTailBatches } from './read/tail-batches.js';
export { scanStoredBatches, scanStoredBatchesBackward } from './state/batch-index.js';
export type { BatchEntry } from './state/batch-index.js';
export { decodeSegmentValue, encodeSegmentValue } from './format/segment-values.js';
export { segmentKey } from './format/keys.js';
export { recordSetOf, type StoredRecords } from './format/stored-records.js';
export {
  checkpointsByPrefix,
  lastChangeMsOf,
  narrowToStream,
  outlineStreams,
  type StreamOutline,
} from './state/stream-excerpt.js';
export { listStreams } from './read/list.js';
export { checkpointPageBytesMax, readCheckpointPage } from './state/checkpoint-entries.js';
export { awayMarkOf, getProducer } from './state/producer-table.js';

export {
  countIdleProducers,
  expiredProducers,
  firstSeqCommand,
  firstSeqHeld,
  retentionCommand,
} from './retention/retention.js';
export type { Hold, OldestBatches } from './retention/retention.js';
export { nextPhysicalDeletion } from './retention/physical-deletion.js';
export { isUnreadable, scanBatchesBackward } from './read/batch-source.js';
export { firstIndexWhere } from '../../lib/base/binary-search.js';
export { indexAbove, type SegmentList } from './state/segment-list.js';
export { forEachDescriptor } from './state/load-segments.js';
export { eventMsOf, joinSummaries, someId, summaryOf, type SegmentSummary } from './common/segment-summary.js';
export { refusesRemote, RemoteNeeded, waitsBriefly, type RemoteGate } from './read/remote-gates.js';
export type { VerifyInWorker } from './format/record-batch.js';
