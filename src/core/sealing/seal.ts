/** The leader's steps for one segment: begin it, build it, have a quorum copy it, and seal it. */
import { assert, InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { fifthFeatureLevel } from '../../lib/base/feature-level.js';
import type { ReplicaId } from '../../lib/base/ids.js';
import type { SegmentDraft } from '../../lib/base/ports/segment-codec.js';
import { isQuorum, membersOf } from '../raft/index.js';
import { encodeCommand, encodeSegmentValue, expectResult, requireStreamById } from '../streams/index.js';
import type { SealedSegment, StreamsCommand, StreamsResult } from '../streams/index.js';
import type { RangeDescriptor } from './segment-loader.js';
import type { ReplicaSealingParts } from './types.js';

export async function propose(
  { replica, environment, featureLevel }: ReplicaSealingParts,
  command: StreamsCommand,
): Promise<StreamsResult> {
  const stamp = { timeMs: environment.clock.wallMs(), featureLevel: featureLevel() };
  return (await replica.propose(encodeCommand(command, stamp))).result;
}

/** A segment that this leader is about to seal, and so must not abort. */
export interface SealIntent {
  /** The LSN of the `begin-segment` entry; undefined until that entry is applied. */
  id: number | undefined;
  /** The applied LSN before the proposal. The id will be above it. */
  readonly afterLsn: number;
}

/**
 * Commits `begin-segment`, and returns the segment's id. A file must reflect all erasures below its id, so this fails
 * if there was another erasure since the batches were loaded.
 *
 * @param erasedLsn the LSN of the stream's last erasure when the batches were loaded
 */
export async function beginSegment(parts: ReplicaSealingParts, streamId: number, erasedLsn: number): Promise<number> {
  const appliedLsn = parts.replica.lsns.applied;
  const { id } = expectResult(await propose(parts, { type: 'begin-segment', streamId }), 'segment-begun');
  // The sealer relies on this order to distinguish its own begun segments from those that it must abort.
  assert(id > appliedLsn, () => `segment ${id} was begun after LSN ${appliedLsn} had been applied`);
  assert(id > erasedLsn, () => `segment ${id} was loaded with the later erasure of LSN ${erasedLsn}`);
  if (requireStreamById(parts.replica.machine, streamId).erasures.lastLsn === erasedLsn) return id;
  throw new LogboomError('SEQ_MISMATCH', `records were erased while segment ${id} was loaded`);
}

/** Resolves when this replica has the file synced. */
export async function buildSegment(
  parts: ReplicaSealingParts,
  id: number,
  {
    draft,
    facts,
    generation = 0,
  }: { readonly draft: SegmentDraft; readonly facts: RangeDescriptor; readonly generation?: number },
  signal: AbortSignal,
): Promise<SealedSegment> {
  // A follower applies the log up to the id, and then expects to have every batch of the file.
  assert(facts.last.lsn < id, () => `segment ${id} holds the later batch of LSN ${facts.last.lsn}`);
  const { bytes, search } = await draft.finish(id, signal);
  assert(bytes.length > 0, () => `segment ${id} has an empty file for its ${facts.batchCount} batches`);
  const sha256 = await parts.environment.sha256(bytes);
  const segment = { ...facts, id, sha256, fileBytes: bytes.length, search, sealLsn: 0, generation };
  await parts.space.reserve('sealing', bytes.length, () =>
    parts.replica.segments.files.store(segment, { bytes: () => Promise.resolve(bytes) }),
  );
  return segment;
}

/** These requests time out after an hour in all. */
const copyAsksMax = 30;

/**
 * Asks all other members to copy the file, and resolves when a quorum has it. The remaining copies continue.
 *
 * @throws LogboomError SEGMENT_UNAVAILABLE
 */
export function copyToQuorum(
  { replica }: ReplicaSealingParts,
  segment: SealedSegment,
  signal: AbortSignal,
): Promise<void> {
  const holders = new Set<ReplicaId>([replica.replicaId]);
  const descriptor = encodeSegmentValue(segment);
  const problems: string[] = [];
  return new Promise((resolve, reject) => {
    const hasQuorum = (): boolean => isQuorum(replica.confState, (id) => holders.has(id));
    const resolveAtQuorum = (): void => {
      if (hasQuorum()) resolve();
    };
    const copy = async (id: ReplicaId, asks = 1): Promise<void> => {
      try {
        await replica.segments.askToCopy(id, descriptor, signal);
        holders.add(id);
        resolveAtQuorum();
      } catch (error) {
        if (error instanceof InvariantViolation) replica.fail(error);
        // The member goes on fetching, over a link that may be full. A new segment would have to begin that anew.
        if (isLogboomError(error, 'DEADLINE_EXCEEDED') && asks < copyAsksMax && !hasQuorum()) return copy(id, asks + 1);
        problems.push(`replica ${id}: ${(error as Error).message}`);
      }
    };
    const others = membersOf(replica.confState).filter((id) => id !== replica.replicaId);
    resolveAtQuorum();
    void Promise.all(others.map((id) => copy(id))).then(() => {
      const why = problems.join('; ') || 'the members have changed';
      reject(new LogboomError('SEGMENT_UNAVAILABLE', `no quorum has copied segment ${segment.id}: ${why}`));
    });
  });
}

export async function commitSegment(parts: ReplicaSealingParts, segment: SealedSegment): Promise<void> {
  expectResult(await propose(parts, { type: 'seal-segment', segment }), 'segment-sealed');
}

export async function commitMerge(
  parts: ReplicaSealingParts,
  segment: SealedSegment,
  partIds: readonly number[],
): Promise<void> {
  expectResult(await propose(parts, { type: 'merge-segments', segment, partIds }), 'segment-sealed');
}

/**
 * Returns the version of the index that new files get, or undefined for the newest. Below feature level 5 a node of
 * release 0.4.0 may hold a file, and it can neither search by version 3 nor read the texts that such a build splits.
 */
export const heldSearchVersion = ({ featureLevel }: ReplicaSealingParts): number | undefined =>
  featureLevel() < fifthFeatureLevel ? 2 : undefined;

/** A file with an earlier version of the index than this is outdated. */
export const wantedSearchVersion = (parts: ReplicaSealingParts): number =>
  heldSearchVersion(parts) ?? parts.replica.segments.codec.searchVersion;
