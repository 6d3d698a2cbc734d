/**
 * Gives up segments through the log, at the operator's request. That destroys whatever is left of their records, so the leader
 * first has every replica and the repository say that they have no copy, and cannot rebuild one.
 */
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { fourthFeatureLevel, requireFeatureLevel } from '../../lib/base/feature-level.js';
import { membersOf } from '../raft/index.js';
import { encodeSegmentValue, expectResult, type SealedSegment } from '../streams/index.js';
import { hasNoCopy, type FileReconciler } from './file-reconciler.js';
import { propose } from './seal.js';
import type { ReplicaSealingParts } from './types.js';

export interface GiveUpRequest {
  /** Without any id, all segments are examined that the leader knows to be missing, damaged or lost. */
  readonly segmentIds: readonly number[];
  readonly dryRun: boolean;
  /** Whether to give up a segment although a source has not answered. */
  readonly force: boolean;
}

export interface ExaminedSegment {
  readonly segment: SealedSegment;
  /** `in-doubt` means that a source has not answered. In a dry run, `given-up` means that it would be. */
  readonly outcome: 'recovered' | 'given-up' | 'in-doubt';
  readonly problem: string;
}

/** @throws LogboomError NOT_LEADER, FEATURE_LEVEL_UNSUPPORTED, INVALID_ARGUMENT; the signal's reason */
export async function giveUpSegments(
  parts: ReplicaSealingParts,
  reconciler: FileReconciler,
  { segmentIds, dryRun, force }: GiveUpRequest,
  signal: AbortSignal,
): Promise<ExaminedSegment[]> {
  requireFeatureLevel('giving up a segment', fourthFeatureLevel, parts.featureLevel());
  const examined: ExaminedSegment[] = [];
  for (const segment of segmentIds.length > 0 ? namedSegments(parts, segmentIds) : await suspects(parts, reconciler)) {
    signal.throwIfAborted();
    const found = await examine(parts, reconciler, segment, signal);
    const outcome = force && found.outcome === 'in-doubt' ? 'given-up' : found.outcome;
    if (outcome === 'given-up' && !dryRun) await giveUp(parts, segment);
    examined.push({ ...found, outcome, segment });
  }
  return examined;
}

function namedSegments({ replica }: ReplicaSealingParts, ids: readonly number[]): SealedSegment[] {
  return [...new Set(ids)].map((id) => {
    const segment = replica.machine.segments.byId(id);
    if (segment !== undefined) return segment;
    const message = `partition ${replica.partitionId} has no segment ${id}, or has given it up already: \`logboom status\` names those without a copy`;
    throw new LogboomError('INVALID_ARGUMENT', message, { facts: { partition: replica.partitionId } });
  });
}

async function suspects({ replica }: ReplicaSealingParts, reconciler: FileReconciler): Promise<SealedSegment[]> {
  const { files, remote } = replica.segments;
  await files.noteMissing(replica.machine.segments.all());
  const here = [...reconciler.missing, ...files.damaged].map(({ segment }) => segment.id);
  const ids = [...new Set([...here, ...remote.lost.keys()])].sort((one, other) => one - other);
  return ids.flatMap((id) => replica.machine.segments.byId(id) ?? []);
}

async function examine(
  { replica }: ReplicaSealingParts,
  reconciler: FileReconciler,
  segment: SealedSegment,
  signal: AbortSignal,
): Promise<Omit<ExaminedSegment, 'segment'>> {
  const { segments, replicaId } = replica;
  const sources = new Map<string, () => Promise<unknown>>([
    [`replica ${replicaId}`, () => reconciler.recover(segment)],
  ]);
  for (const id of membersOf(replica.confState).filter((member) => member !== replicaId))
    sources.set(`replica ${id}`, () => segments.askToCopy(id, encodeSegmentValue(segment), signal));
  const fromRepository = (): Promise<unknown> =>
    segments.fromRepository(segment, signal).catch(async (error: unknown) => {
      await replica.requireOwnRepository(signal);
      throw error;
    });
  if (segments.hasRepository || segments.remote.holds(segment)) sources.set(repository, fromRepository);
  const [problems, doubts] = [[] as string[], [] as string[]];
  for (const [source, find] of sources) {
    try {
      await find();
      return { outcome: 'recovered', problem: '' };
    } catch (error) {
      signal.throwIfAborted();
      if (!isLogboomError(error)) throw error;
      const isCertain = source === repository ? lacksObject(error) : hasNoCopy(error);
      if (isCertain) problems.push(error.message);
      else doubts.push(`${source}: ${error.message}`);
    }
  }
  return doubts.length > 0
    ? { outcome: 'in-doubt', problem: doubts.join('; ') }
    : { outcome: 'given-up', problem: problems[0] ?? '' };
}

const repository = 'the repository';

const lacksObject = ({ reason }: LogboomError): boolean =>
  reason === 'SNAPSHOT_NOT_FOUND' || reason === 'SNAPSHOT_CORRUPT';

async function giveUp(parts: ReplicaSealingParts, { id, streamId, fromSeq, toSeq }: SealedSegment): Promise<void> {
  const { replica, environment } = parts;
  expectResult(await propose(parts, { type: 'lose-segment', streamId, id }), 'segment-lost');
  const stream = replica.machine.streamById(streamId)?.name;
  environment.logger.warn('a segment was given up', {
    partition: replica.partitionId,
    segment: id,
    stream,
    fromSeq,
    toSeq,
  });
}
