/** Decides which state a leader may send to a replica that finds no usable snapshot in the repository. */
import { LogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { isQuorum } from '../../raft/index.js';
import type { RaftStatus } from '../../raft/types.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import { isFencing } from '../common/state-errors.js';
import type { PinnedCheckpoint } from '../consensus/partition-commands.js';

/**
 * Pins a state, and checks it against the other replicas.
 *
 * @throws LogboomError NOT_LEADER, SNAPSHOT_NOT_CONFIRMED, STATE_DIVERGED, ...
 */
export async function pinOfferedState(context: ArchivingContext, signal: AbortSignal): Promise<PinnedCheckpoint> {
  const { replica, agreement, commands } = context;
  const asOfCheckpoint = canCommit(context, () => true) ? await pinCheckpoint(context, signal) : undefined;
  signal.throwIfAborted();
  // No checkpoint was committed. Fail if the responding replicas could commit one. Otherwise the others may be gone
  // permanently, and the group needs the replica that waits for this state, so pin the state without a checkpoint.
  if (asOfCheckpoint === undefined && canCommit(context, ({ recentActive }) => recentActive))
    throw notCommitted(context);
  const checkpoint = asOfCheckpoint ?? (await commands.pinWithoutCheckpoint());
  try {
    if (asOfCheckpoint === undefined) await agreement.requireNoOther(signal);
    else await agreement.confirmState(checkpoint.lsn, signal);
    return checkpoint;
  } catch (error) {
    await checkpoint.state.close();
    if (isFencing(error)) replica.fail(error);
    throw error;
  }
}

/** Whether there is a quorum without the replicas that wait for a snapshot, which accept no entries until then. */
function canCommit(context: ArchivingContext, isThere: (progress: RaftStatus['progress'][number]) => boolean): boolean {
  const { replicaId, confState, raftStatus } = context.replica;
  const able = raftStatus.progress.filter((each) => each.state !== 'snapshot' && isThere(each));
  const ids = new Set([replicaId, ...able.map(({ replica }) => replica)]);
  return isQuorum(confState, (each) => ids.has(each));
}

/** Returns undefined if the checkpoint is not committed in time. */
async function pinCheckpoint(context: ArchivingContext, signal: AbortSignal): Promise<PinnedCheckpoint | undefined> {
  const { environment, options, commands } = context;
  const checkpoint = commands.checkpoint();
  const isThere = new AbortController();
  const limit = AbortSignal.any([signal, isThere.signal]);
  const late = sleep(environment.clock, options.agreementMs, limit).then(() => undefined);
  const first = await Promise.race([checkpoint, late]).finally(() => isThere.abort());
  // The checkpoint may still commit later. Its view must then be closed.
  if (first === undefined) checkpoint.then(({ state }) => state.close()).catch(() => {});
  return first;
}

function notCommitted({ partitionId, options }: ArchivingContext): LogboomError {
  return new LogboomError(
    'SNAPSHOT_NOT_CONFIRMED',
    `nothing was committed in partition ${partitionId} within ${options.agreementMs} ms: the ` +
      'leader needs a quorum before it can send a snapshot',
    { facts: { partition: partitionId }, retryAfterMs: 1000 },
  );
}
