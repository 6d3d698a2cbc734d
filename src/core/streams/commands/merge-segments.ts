/** Replaces neighbouring segments of a stream with one that holds the same batches. */
import { fourthFeatureLevel } from '../../../lib/base/feature-level.js';
import { refused, streamGone, type ApplyContext, type CommandDefinition } from './apply-context.js';
import type { MergeSegmentsCommand } from './commands.js';
import type { StreamsResult } from '../common/types.js';
import { encodeSegmentValue } from '../format/segment-values.js';
import { decodeSealSegment, endBegun } from './segment-commands.js';

export const mergeSegments: CommandDefinition<MergeSegmentsCommand> = {
  type: 26,
  version: 1,
  sinceFeatureLevel: fourthFeatureLevel,
  encode: ({ segment, partIds }) => [encodeSegmentValue(segment), partIds],
  decode: (header) => ({
    type: 'merge-segments',
    segment: decodeSealSegment(header).segment,
    partIds: header.integers(),
  }),
  apply: applyMergeSegments,
};

function applyMergeSegments(command: MergeSegmentsCommand, context: ApplyContext): StreamsResult {
  const { lsn, streams, segments, transaction } = context;
  const segment = { ...command.segment, sealLsn: lsn };
  const stream = streams.applyingById(segment.streamId);
  if (stream === undefined) return streamGone(segment.streamId);
  const misfit = misfitOfMerge(command, context);
  if (misfit !== undefined) return refused('SEQ_MISMATCH', `Segment ${segment.id} cannot be sealed: ${misfit}.`);
  endBegun(segment.id, context);
  segments.replace(segment, transaction);
  streams.changed(stream);
  return { type: 'segment-sealed' };
}

/**
 * A file replaces only the segments that it was made from, so it brings back no record that was erased, retired or
 * declared lost since.
 */
function misfitOfMerge({ segment, partIds }: MergeSegmentsCommand, { segments }: ApplyContext): string | undefined {
  const { id, streamId, fromSeq, toSeq } = segment;
  if (!segments.isBegun(id)) return 'it was aborted, or is sealed already';
  const parts = [...segments.applying(streamId).between(fromSeq, toSeq)];
  const areSame = parts.length === partIds.length && parts.every((part, at) => part.id === partIds[at] && !part.isLost);
  if (!areSame) return 'one of its parts was deleted, rewritten or declared lost meanwhile';
  return parts[0]?.fromSeq === fromSeq && parts.at(-1)?.toSeq === toSeq ? undefined : 'its parts have another range';
}
