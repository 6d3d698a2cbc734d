/** The commands of sealing. They touch no file: the state has only the names and the descriptors of segments. */
import { InvariantViolation } from '../../../lib/base/assert.js';
import { fourthFeatureLevel, thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import type { HeaderReader } from '../../../lib/base/header-reader.js';
import { onStream, refused, streamGone, type ApplyContext, type CommandDefinition } from './apply-context.js';
import type { AbortSegmentsCommand, BeginSegmentCommand, LoseSegmentCommand, SealSegmentCommand } from './commands.js';
import { someId } from '../common/segment-summary.js';
import type { SealedSegment, StreamsResult } from '../common/types.js';
import { decodeBatchValue, encodeNumberValue } from '../format/index-values.js';
import { batchKey, begunSegmentKey, lastErasureKey } from '../format/keys.js';
import { decodeSegmentValue, encodeSegmentValue } from '../format/segment-values.js';
import type { StreamState } from '../state/stream-table.js';

export const sealSegment: CommandDefinition<SealSegmentCommand> = {
  type: 21,
  version: 1,
  sinceFeatureLevel: thirdFeatureLevel,
  encode: ({ segment }) => [encodeSegmentValue(segment)],
  decode: decodeSealSegment,
  apply: applySealSegment,
};

export function decodeSealSegment(header: HeaderReader): SealSegmentCommand {
  const bytes = header.bytes();
  try {
    return { type: 'seal-segment', segment: decodeSegmentValue(bytes) };
  } catch (error) {
    throw new InvariantViolation(`entry cannot be decoded: ${(error as Error).message}`);
  }
}

export const beginSegment: CommandDefinition<BeginSegmentCommand> = {
  type: 20,
  version: 1,
  sinceFeatureLevel: thirdFeatureLevel,
  encode: (command) => [command.streamId],
  decode: (header) => ({ type: 'begin-segment', streamId: header.integer() }),
  apply: onStream((stream, _command, context) => {
    const { lsn, segments, transaction } = context;
    transaction.putIndex(begunSegmentKey(lsn), encodeNumberValue(stream.id));
    segments.setBegun(lsn, true);
    return { type: 'segment-begun', id: lsn };
  }),
};

/** Takes the segment's batches out of the state. Each replica deletes its own later, once it has the file. */
function applySealSegment(command: SealSegmentCommand, context: ApplyContext): StreamsResult {
  const { lsn, streams, segments, transaction, clearing } = context;
  const segment = { ...command.segment, sealLsn: lsn };
  const stream = streams.applyingById(segment.streamId);
  if (stream === undefined) return streamGone(segment.streamId);
  const isRewrite = segment.generation > 0;
  const misfit = isRewrite ? misfitOfRewrite(segment, context) : misfitOf(segment, stream, context);
  if (misfit !== undefined) {
    return refused('SEQ_MISMATCH', `Segment ${segment.id} cannot be sealed: ${misfit}.`, { next_seq: stream.nextSeq });
  }
  endBegun(segment.id, context);
  if (isRewrite) {
    segments.replace(segment, transaction);
    // Readers that cache a stream's segments watch the stream, and must learn of the replacement.
    streams.changed(stream);
    return { type: 'segment-sealed' };
  }
  segments.add(segment, transaction);
  if (segment.isLost) noteOtherRecords(stream, context);
  // A load takes the next seq from the newest batch, which may be gone from now on.
  streams.store(stream, transaction);
  clearing.sealedBelow(stream.id, segment.toSeq);
  return { type: 'segment-sealed' };
}

function misfitOfRewrite(segment: SealedSegment, { segments }: ApplyContext): string | undefined {
  if (!segments.isBegun(segment.id)) return 'it was aborted, or is sealed already';
  const old = segments.applying(segment.streamId).above(segment.fromSeq);
  const isSuccessor =
    old?.fromSeq === segment.fromSeq && old.toSeq === segment.toSeq && old.generation + 1 === segment.generation;
  return isSuccessor ? undefined : `the stream has another segment at seq ${segment.fromSeq}, or none`;
}

function misfitOf(segment: SealedSegment, stream: StreamState, context: ApplyContext): string | undefined {
  const { segments, transaction } = context;
  const { fromSeq, toSeq, last } = segment;
  if (!segments.isBegun(segment.id)) return 'it was aborted, or is sealed already';
  const tailSeq = segments.tailSeq(stream);
  // Only a first segment may begin with batches that retention has deleted while it was built.
  const follows = segments.applying(stream.id).length === 0 ? fromSeq <= tailSeq : fromSeq === tailSeq;
  const lastSeq = toSeq - last.recordCount;
  if (!follows || lastSeq < tailSeq) return `the unsealed records begin at seq ${tailSeq}`;
  const stored = transaction.getIndex(batchKey(stream.id, lastSeq));
  const batch = stored && decodeBatchValue(stored);
  const isSame =
    batch?.lsn === last.lsn && batch.recordCount === last.recordCount && batch.bytesThrough === segment.bytesThrough;
  return isSame ? undefined : `the stream has another batch at seq ${lastSeq}`;
}

export const abortSegments: CommandDefinition<AbortSegmentsCommand> = {
  type: 22,
  version: 1,
  sinceFeatureLevel: thirdFeatureLevel,
  encode: (command) => [command.ids],
  decode: (header) => ({ type: 'abort-segments', ids: header.integers() }),
  apply: applyAbortSegments,
};

function applyAbortSegments({ ids }: AbortSegmentsCommand, context: ApplyContext): StreamsResult {
  for (const id of ids) if (context.segments.isBegun(id)) endBegun(id, context);
  return { type: 'segments-aborted' };
}

export function endBegun(id: number, { segments, transaction }: ApplyContext): void {
  transaction.deleteIndex(begunSegmentKey(id));
  segments.setBegun(id, false);
}

export const loseSegment: CommandDefinition<LoseSegmentCommand> = {
  type: 25,
  version: 1,
  sinceFeatureLevel: fourthFeatureLevel,
  encode: (command) => [command.streamId, command.id],
  decode: (header) => ({ type: 'lose-segment', streamId: header.integer(), id: header.integer() }),
  apply: onStream((stream, { id }, context) => {
    if (loseSegments(stream, new Set([id]), context)) return { type: 'segment-lost' };
    return refused('SEQ_MISMATCH', `Segment ${id} was deleted, rewritten or declared lost meanwhile.`);
  }),
};

/** Marks those of the stream's segments as lost that have one of the ids, and returns whether there were any. */
export function loseSegments(
  stream: StreamState,
  ids: ReadonlySet<number>,
  { lsn, streams, segments, transaction }: Pick<ApplyContext, 'lsn' | 'streams' | 'segments' | 'transaction'>,
): boolean {
  const isChosen = (id: number, isLost: boolean): boolean => ids.has(id) && !isLost;
  const list = segments.applying(stream.id);
  const chosen = [...list.where((span) => someId(span, (id) => isChosen(id, span.lostCount === span.count)))];
  if (chosen.length === 0) return false;
  for (const segment of chosen) {
    // The new generation refuses a rewrite that is under way.
    const lost = { ...segment, isLost: true, fileBytes: 0, sealLsn: lsn, generation: segment.generation + 1 } as const;
    segments.replace(lost, transaction);
  }
  noteOtherRecords(stream, { lsn, streams, transaction });
  return true;
}

/** Whoever keeps a copy of records compares the last erasure, and so learns of lost and recovered ones too. */
export function noteOtherRecords(
  stream: StreamState,
  { lsn, streams, transaction }: Pick<ApplyContext, 'lsn' | 'streams' | 'transaction'>,
): void {
  stream.erasures = { ...stream.erasures, lastLsn: lsn };
  transaction.putIndex(lastErasureKey(stream.id), encodeNumberValue(lsn));
  streams.changed(stream);
}
