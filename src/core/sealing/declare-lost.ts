/**
 * Declares segments lost through the log, at the operator's request. That destroys whatever is left of their records,
 * so the leader first has every replica and the repository say that they have no copy, and cannot rebuild one.
 */
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { fourthFeatureLevel, requireFeatureLevel } from '../../lib/base/feature-level.js';
import { membersOf } from '../raft/index.js';
import { encodeSegmentValue, expectResult, type SealedSegment } from '../streams/index.js';
import { hasNoCopy, type FileReconciler } from './file-reconciler.js';
import { lacksObject } from './old-batches.js';
import { propose } from './seal.js';
import type { TailRepair } from './tail-repair.js';
import type { Takeover } from './takeover.js';
import type { DeclareLostRequest, ExaminedSegment, ReplicaSealingParts } from './types.js';

export interface Remedies {
  readonly reconciler: FileReconciler;
  readonly takeover: Takeover;
  readonly tailRepair: TailRepair;
}

/** @throws LogboomError NOT_LEADER, FEATURE_LEVEL_UNSUPPORTED, INVALID_ARGUMENT, DATA_CORRUPT; the signal's reason */
export async function declareSegmentsLost(
  parts: ReplicaSealingParts,
  remedies: Remedies,
  request: DeclareLostRequest,
  signal: AbortSignal,
): Promise<ExaminedSegment[]> {
  const { segmentIds, dryRun, force } = request;
  const { reconciler, tailRepair } = remedies;
  requireFeatureLevel('declaring a segment lost', fourthFeatureLevel, parts.featureLevel());
  const examined: ExaminedSegment[] = [];
  for (const segment of segmentIds.length > 0 ? namedSegments(parts, segmentIds) : await suspects(parts, reconciler)) {
    signal.throwIfAborted();
    const found = await examine(parts, remedies, segment, request, signal);
    const outcome = force && found.outcome === 'in-doubt' ? 'declared-lost' : found.outcome;
    if (outcome === 'declared-lost' && !dryRun) await declareLost(parts, segment);
    examined.push({ ...found, outcome, segment });
  }
  const { replica } = parts;
  if (segmentIds.length > 0 || (await replica.findCorruption()) === undefined) return examined;
  examined.push(...(await tailRepair.run(request, signal)));
  const left = examined.length === 0 ? await replica.findCorruption() : undefined;
  if (left === undefined) return examined;
  const message = `partition ${replica.partitionId} has a corrupt value that is no batch of a topic or stream, and cannot be declared lost: ${left}`;
  throw new LogboomError('DATA_CORRUPT', message, { facts: { partition: replica.partitionId } });
}

function namedSegments({ replica }: ReplicaSealingParts, ids: readonly number[]): SealedSegment[] {
  return [...new Set(ids)].map((id) => {
    const segment = replica.machine.segments.byId(id);
    if (segment !== undefined) return segment;
    const message = `partition ${replica.partitionId} has no segment ${id}, or has already declared it lost: \`logboom status\` names those without a copy`;
    throw new LogboomError('INVALID_ARGUMENT', message, { facts: { partition: replica.partitionId } });
  });
}

async function suspects({ replica }: ReplicaSealingParts, reconciler: FileReconciler): Promise<SealedSegment[]> {
  const { files, remote } = replica.segments;
  await files.noteMissing((ids) => replica.machine.segments.withIds(ids));
  const here = [...reconciler.missing, ...files.damaged].map(({ segment }) => segment.id);
  return replica.machine.segments
    .withIds(new Set([...here, ...remote.lost.keys()]))
    .sort((one, other) => one.id - other.id);
}

async function examine(
  { replica }: ReplicaSealingParts,
  { reconciler, takeover }: Remedies,
  segment: SealedSegment,
  { dryRun, force }: DeclareLostRequest,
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
      await replica.repair.requireOwnRepository(signal);
      throw error;
    });
  if (segments.hasRepository || segments.remote.holds(segment)) sources.set(repository, fromRepository);
  const problems: string[] = [];
  const doubts: string[] = [];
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
  // A takeover may destroy records too, so a doubt stops it whenever that would stop a declaration of loss.
  const mayTakeOver = doubts.length === 0 || (force && !dryRun);
  try {
    if (mayTakeOver && (await takeover.takeOver(segment, { asksReplicas: false }, signal)))
      return { outcome: 'recovered', problem: '' };
  } catch (error) {
    signal.throwIfAborted();
    if (!isLogboomError(error)) throw error;
    doubts.push(`the history before the fork: ${error.message}`);
  }
  return doubts.length > 0
    ? { outcome: 'in-doubt', problem: doubts.join('; ') }
    : { outcome: 'declared-lost', problem: problems[0] ?? '' };
}

const repository = 'the repository';

async function declareLost(parts: ReplicaSealingParts, { id, streamId, fromSeq, toSeq }: SealedSegment): Promise<void> {
  const { replica, environment } = parts;
  expectResult(await propose(parts, { type: 'lose-segment', streamId, id }), 'segment-lost');
  const stream = replica.machine.streamById(streamId)?.name;
  environment.logger.warn('a segment was declared lost', {
    partition: replica.partitionId,
    segment: id,
    stream,
    fromSeq,
    toSeq,
  });
}
