/**
 * Puts deleted records back at their seqs: before a stream's first record, or in the place of lost ones. Only these commands
 * lower a first seq. The records come as a sealed segment, so no key of a deleted batch is written again.
 */
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { HeaderReader } from '../../../lib/base/header-reader.js';
import { lostPart } from '../common/recovery.js';
import { appendTimeOf } from '../common/time-reset.js';
import type { SealedSegment, StreamsResult } from '../common/types.js';
import { encodeSegmentValue } from '../format/segment-values.js';
import { viewOf, type StreamState } from '../state/stream-table.js';
import {
  onStream,
  refused,
  storeUpdated,
  streamGone,
  type ApplyContext,
  type CommandDefinition,
} from './apply-context.js';
import type { LowerFirstSeqCommand, RecoverSegmentCommand } from './commands.js';
import { decodeSealSegment, endBegun, noteOtherRecords } from './segment-commands.js';

export const lowerFirstSeq: CommandDefinition<LowerFirstSeqCommand> = {
  type: 37,
  version: 1,
  sinceFeatureLevel: sixthFeatureLevel,
  encode: ({ streamId, firstSeq, bytesBefore }) => [streamId, firstSeq, bytesBefore],
  decode: decodeLowerFirstSeq,
  /** Shows the deleted records that the stream's first segment still holds. */
  apply: onStream((stream, command, context) => {
    if (stream.erasures.marks.length > 0) return erasureUnderWay(stream);
    const frontSeq = context.segments.applying(stream.id).runs[0]?.fromSeq ?? stream.firstSeq;
    if (command.firstSeq < frontSeq || command.firstSeq >= stream.firstSeq) return misplaced(stream, command.firstSeq);
    noteOtherRecords(stream, context);
    return lowerTo(stream, command, context);
  }),
};

function decodeLowerFirstSeq(header: HeaderReader): LowerFirstSeqCommand {
  const streamId = header.integer();
  return { type: 'lower-first-seq', streamId, firstSeq: header.integer(), bytesBefore: header.integer() };
}

export const recoverSegment: CommandDefinition<RecoverSegmentCommand> = {
  type: 36,
  version: 1,
  sinceFeatureLevel: sixthFeatureLevel,
  encode: ({ segment }) => [encodeSegmentValue(segment)],
  decode: (header) => ({ type: 'recover-segment', segment: decodeSealSegment(header).segment }),
  apply: applyRecoverSegment,
};

/** A lost segment has no file to begin, and gets the entry's LSN as its id. */
function applyRecoverSegment(command: RecoverSegmentCommand, context: ApplyContext): StreamsResult {
  const { lsn, streams, segments, transaction } = context;
  const segment = { ...command.segment, sealLsn: lsn, ...(command.segment.isLost && { id: lsn }) };
  const { id, streamId, fromSeq, toSeq, isLost } = segment;
  const stream = streams.applyingById(streamId);
  if (stream === undefined) return streamGone(streamId);
  if (stream.erasures.marks.length > 0) return erasureUnderWay(stream);
  const next = segments.applying(streamId).above(fromSeq);
  const isFront = toSeq === stream.firstSeq && toSeq === (next?.fromSeq ?? toSeq);
  const isHole = !isLost && next?.isLost && Math.max(next.fromSeq, stream.firstSeq) <= fromSeq && toSeq <= next.toSeq;
  if (!(isFront || isHole) || !(isLost || segments.isBegun(id))) return misplaced(stream, fromSeq);

  if (!isLost) endBegun(id, context);
  noteOtherRecords(stream, context);
  if (next === undefined || isFront) {
    segments.prepend(segment, transaction);
    if (toSeq === stream.nextSeq && !isLost)
      stream.lastAppendMs = appendTimeOf(stream, toSeq - 1, segment.last.appendTimeMs);
    return lowerTo(stream, { firstSeq: fromSeq, bytesBefore: segment.bytesBefore }, context);
  }
  segments.split(piecesOf(next, segment), transaction);
  segments.retire(streamId, stream.firstSeq);
  return { type: 'stream-updated', stream: viewOf(stream) };
}

/** What the segment leaves of the lost one stays lost. The LSNs of the last batches must go on ascending. */
function piecesOf(lost: SealedSegment, segment: SealedSegment): SealedSegment[] {
  const { sealLsn, fromSeq, toSeq, last } = segment;
  const before = { ...lost, sealLsn, toSeq: fromSeq, bytesThrough: segment.bytesBefore };
  const behind = { ...lost, id: sealLsn, sealLsn, fromSeq: toSeq, bytesBefore: segment.bytesThrough };
  return [
    lostPart({ ...before, last: { lsn: Math.min(lost.last.lsn, last.lsn), appendTimeMs: segment.firstAppendTimeMs } }),
    segment,
    lostPart({ ...behind, firstAppendTimeMs: last.appendTimeMs, last: { ...lost.last, lsn: last.lsn } }),
  ].filter((piece) => piece.fromSeq < piece.toSeq);
}

function lowerTo(
  stream: StreamState,
  { firstSeq, bytesBefore }: Pick<LowerFirstSeqCommand, 'firstSeq' | 'bytesBefore'>,
  context: ApplyContext,
): StreamsResult {
  const { belowSeq = 0, beganMs = 0, manifest = '' } = stream.recovery ?? {};
  context.clearing.sealedAgainBelow(stream.id, stream.firstSeq);
  stream.recovery = { belowSeq: Math.max(belowSeq, stream.firstSeq), beganMs, manifest };
  stream.firstSeq = firstSeq;
  stream.bytesBefore = Math.min(stream.bytesBefore, bytesBefore);
  return storeUpdated(stream, context);
}

function misplaced({ name, firstSeq }: StreamState, seq: number): StreamsResult {
  const message = `The records from seq ${seq} do not fit into ${JSON.stringify(name)}, which has changed meanwhile.`;
  return refused('SEQ_MISMATCH', message, { first_seq: firstSeq });
}

/** A mark covers the deleted records too. */
function erasureUnderWay({ name }: StreamState): StreamsResult {
  return refused('ERASURE_PENDING', `An erasure is removing records of ${JSON.stringify(name)}.`);
}
