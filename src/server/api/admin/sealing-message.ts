/** A replica's sealing, as ListPartitions reports it. */
import type { SealingStatus } from '../../../core/sealing/sealing.js';
import { isTiered, type SealedSegment } from '../../../core/streams/index.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { StreamsReplica } from '../../cluster/index.js';

const namedMax = 10;

export function sealingMessage(
  { missing, lost, ...same }: SealingStatus,
  { machine }: StreamsReplica,
): messages.Sealing {
  const lostIds = new Set(lost.map(({ segment }) => segment.id));
  // A segment whose fetch has failed at most once will most likely arrive soon.
  const failed = missing.filter(({ segment, failures }) => failures > 1 && !lostIds.has(segment.id));
  const named = (all: SealingStatus['lost']): messages.MissingSegment[] =>
    all.slice(0, namedMax).map((each) => segmentMessage(each, machine));
  const declaredLost = declaredLostSegmentsOf(machine);
  return {
    ...same,
    missingCount: failed.length,
    missing: named(failed),
    lostCount: lost.length,
    lost: named(lost.toSorted((left, right) => left.segment.id - right.segment.id)),
    givenUpCount: declaredLost.length,
    givenUp: named(declaredLost),
    tieredStreams: [...machine.streams()].filter(({ config }) => isTiered(config)).length,
  };
}

export function declaredLostSegmentsOf({ segments }: StreamsReplica['machine']): SealingStatus['lost'] {
  return [...segments.streamIds()].flatMap((id) => segments.lostOf(id)).map((segment) => ({ segment, problem: '' }));
}

export function segmentMessage(
  { segment, problem }: { readonly segment: SealedSegment; readonly problem: string },
  machine: StreamsReplica['machine'],
): messages.MissingSegment {
  const { id, streamId, fromSeq, toSeq, firstAppendTimeMs, appendTimeMsMax } = segment;
  const stream = machine.streamById(streamId)?.name ?? '';
  return {
    id,
    stream,
    fromSeq,
    toSeq,
    problem,
    firstAppendUnixMs: firstAppendTimeMs,
    lastAppendUnixMs: appendTimeMsMax,
  };
}
