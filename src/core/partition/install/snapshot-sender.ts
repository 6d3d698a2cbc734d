/**
 * Sends a replica's state to members of its group that find no usable snapshot in the repository. The other side is
 * snapshot-receiver.ts.
 *
 * The leader pins its state at one LSN (the offer) and has the other replicas check it, as for a snapshot in the
 * repository. The replica keeps serving that state even if it loses leadership, and releases it after a period without
 * requests. The receiver pulls every part, so a receiver that dies leaves nothing here but the pinned state, until that
 * period ends.
 */
import { asError, isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn, type NodeId } from '../../../lib/base/ids.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { isQuorum } from '../../raft/index.js';
import type { RaftStatus } from '../../raft/types.js';
import { PinnedSnapshot, type SnapshotProgress, type SnapshotSizes } from '../../snapshot/index.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import { isFencing } from '../common/state-errors.js';
import type { PinnedCheckpoint } from '../consensus/partition-commands.js';
import { decodePeerRequest, encodeOpenResponse, manifestPartBytes } from './peer-messages.js';

export interface SnapshotSenderParts extends ArchivingContext {
  readonly clusterId: string;
  /** Limits how many states the node offers at once. */
  readonly offerSlots: Semaphore;
  readonly snapshotSizes: SnapshotSizes;
}

/**
 * Idle timeout of an offer without a receiver. A waiting replica polls twice a second, and retries a failed attempt
 * within a minute.
 */
const unclaimedMsMax = 90_000;

interface Preparing {
  readonly abort: AbortController;
  lsn: Lsn;
  progress: SnapshotProgress;
}

interface Offered {
  readonly snapshot: PinnedSnapshot;
  /** Releases the node's offer slot, and the segments. */
  readonly release: () => void;
  /** Limits how many chunks are built at once. */
  readonly making: Semaphore;
  readonly abort: AbortController;
  inProgress: number;
  /** Nodes that received the offer and have not closed it. It is released when the last one closes it, or when idle. */
  readonly receivers: Set<NodeId>;
  readonly sinceMs: number;
}

export class SnapshotSender {
  readonly #parts: SnapshotSenderParts;
  #preparing: Preparing | undefined;
  #offered: Offered | undefined;
  /** The error of the last preparation, which the next `open` request receives. */
  #failure: Error | undefined;
  #usedMs = 0;

  constructor(parts: SnapshotSenderParts) {
    this.#parts = parts;
    parts.signal.addEventListener('abort', () => {
      this.#preparing?.abort.abort(parts.signal.reason);
      this.#withdraw();
    });
  }

  /**
   * @param from the node of the requesting replica
   * @throws LogboomError NOT_LEADER if this replica has no offer and is not the leader; SNAPSHOT_NOT_FOUND if the
   * requested snapshot is not, or no longer, offered; DATA_CORRUPT, SNAPSHOT_NOT_CONFIRMED, ... if no state can be
   * pinned
   */
  async answer(from: NodeId, bytes: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    this.#parts.signal.throwIfAborted();
    const request = decodePeerRequest(bytes);
    this.#usedMs = this.#parts.environment.clock.monotonicMs();
    switch (request.type) {
      case 'open':
        return this.#open(from, request.minLsn);
      case 'manifest':
        return this.#of(request.id).snapshot.encodedManifest.subarray(
          request.offset,
          request.offset + manifestPartBytes,
        );
      case 'chunk':
        return this.#chunk(this.#of(request.id), request.name, signal);
      case 'close':
        this.#done(from, request.id);
        return new Uint8Array(0);
    }
  }

  /** Call about once a second. */
  tick(): void {
    const { offerIdleMs, offerMaxAgeMs } = this.#parts.options;
    const nowMs = this.#parts.environment.clock.monotonicMs();
    // The age limit applies even to a slow fetch in progress: a pinned state keeps the store from reclaiming deleted
    // data.
    if (this.#offered !== undefined && nowMs - this.#offered.sinceMs >= offerMaxAgeMs) this.#withdraw();
    const idleMs = nowMs - this.#usedMs;
    // An offer without a receiver expires sooner, because other partitions may be waiting for the node's slot.
    const isClaimed = this.#offered !== undefined && this.#offered.receivers.size > 0;
    if (idleMs < (isClaimed ? offerIdleMs : Math.min(offerIdleMs, unclaimedMsMax))) return;
    this.#preparing?.abort.abort(new Error('no replica is requesting the snapshot any more'));
    if (this.#offered?.inProgress === 0) this.#withdraw();
  }

  #open(from: NodeId, minLsn: Lsn): Uint8Array {
    const offered = this.#offered;
    if (offered !== undefined && offered.snapshot.manifest.lsn >= minLsn) {
      const { id, manifest, encodedManifest } = offered.snapshot;
      // The receivers are a set, so that a restarted receiver counts once. Counted twice, it would hold the node's slot
      // for minutes.
      offered.receivers.add(from);
      return encodeOpenResponse({ type: 'ready', id, lsn: manifest.lsn, manifestBytes: encodedManifest.length });
    }
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure;
    this.#preparing ??= this.#prepare();
    const { lsn, progress } = this.#preparing;
    return encodeOpenResponse({ type: 'preparing', lsn, ...progress });
  }

  #prepare(): Preparing {
    const { partitionId, replica, jobs } = this.#parts;
    if (!replica.isLeader) {
      throw new LogboomError(
        'NOT_LEADER',
        `this replica of partition ${partitionId} is not the leader and has no snapshot to send`,
        {
          facts: { partition: partitionId },
          retryAfterMs: 1000,
        },
      );
    }
    // An offer that is too old for this requester is below the trim point, so no other replica can use it either.
    this.#withdraw();
    const preparing: Preparing = {
      abort: new AbortController(),
      lsn: asLsn(0),
      progress: { bytesDone: 0, bytesTotal: 0 },
    };
    const prepared = this.#pinAndMeasure(preparing)
      .catch((error: unknown) => {
        if (!preparing.abort.signal.aborted) this.#failure = asError(error);
      })
      .finally(() => (this.#preparing = undefined));
    void jobs.track(prepared);
    return preparing;
  }

  async #pinAndMeasure(preparing: Preparing): Promise<void> {
    const { partitionId, clusterId, environment, options, replica, machine, segments, committed } = this.#parts;
    const { nodeId, softwareVersion, offerSlots, snapshotSizes: sizes } = this.#parts;
    const { signal } = preparing.abort;
    const releaseSlot = await offerSlots.acquire(1, signal);
    // The receivers must be able to fetch all segments that are live from now on.
    const unpin = segments.files.pin(replica.raftStatus.applied);
    const release = (): void => {
      unpin();
      releaseSlot();
    };
    try {
      const { state, lsn, term, confState } = await pinOfferedState(this.#parts, signal);
      preparing.lsn = lsn;
      const snapshot = await PinnedSnapshot.of({
        environment,
        clusterId,
        partitionId,
        state,
        logicalView: (scan) => machine.logicalView(scan),
        remoteLsn: committed.remoteLsn,
        facts: {
          lsn,
          term,
          confState,
          stateHash: state.stateHash,
          replicaId: replica.replicaId,
          nodeId,
          softwareVersion,
        },
        sizes,
        signal,
        bytesPerSecondMax: options.bytesPerSecondMax,
        onProgress: (progress) => (preparing.progress = progress),
      });
      if (signal.aborted) await snapshot.close();
      signal.throwIfAborted();
      environment.logger.info('snapshot ready to send to other replicas', {
        lsn,
        chunks: snapshot.manifest.chunks.length,
      });
      this.#offered = {
        snapshot,
        release,
        making: new Semaphore(sizes.chunksInFlightMax),
        abort: new AbortController(),
        inProgress: 0,
        receivers: new Set(),
        sinceMs: environment.clock.monotonicMs(),
      };
    } catch (error) {
      release();
      throw error;
    }
  }

  #done(from: NodeId, id: string): void {
    const offered = this.#offered;
    if (offered?.snapshot.id !== id) return;
    offered.receivers.delete(from);
    if (offered.receivers.size === 0) this.#withdraw();
  }

  #of(id: string): Offered {
    const offered = this.#offered;
    if (offered?.snapshot.id === id) return offered;
    const { partitionId } = this.#parts;
    throw new LogboomError('SNAPSHOT_NOT_FOUND', `partition ${partitionId} offers no snapshot ${id}, or not any more`, {
      facts: { partition: partitionId, snapshot: id },
    });
  }

  async #chunk(offered: Offered, name: string, signal: AbortSignal): Promise<Uint8Array> {
    offered.inProgress += 1;
    const ending = AbortSignal.any([signal, offered.abort.signal]);
    try {
      const release = await offered.making.acquire(1, ending);
      try {
        return await offered.snapshot.chunk(name);
      } catch (error) {
        // Withdraw the offer if its state has changed or can no longer be read: no receiver can use it.
        const isOfNoUse = !isLogboomError(error, 'SNAPSHOT_NOT_FOUND') && this.#offered === offered;
        if (isOfNoUse) this.#withdraw();
        throw error;
      } finally {
        release();
      }
    } finally {
      offered.inProgress -= 1;
      this.#usedMs = this.#parts.environment.clock.monotonicMs();
    }
  }

  /** Starts no further chunks, and closes the offer when the chunks in progress are done. */
  #withdraw(): void {
    const offered = this.#offered;
    if (offered === undefined) return;
    this.#offered = undefined;
    const { partitionId, environment, jobs } = this.#parts;
    const gone = new LogboomError(
      'SNAPSHOT_NOT_FOUND',
      `the snapshot of partition ${partitionId} is not offered any more`,
    );
    offered.abort.abort(gone);
    const close = async (): Promise<void> => {
      await offered.making.drained();
      await offered.snapshot.close();
    };
    const closing = close()
      .catch((error: unknown) =>
        environment.logger.warn('state store view of a sent snapshot could not be closed', { error: String(error) }),
      )
      .finally(offered.release);
    void jobs.track(closing);
  }
}

/**
 * Decides which state a leader may send to a replica that finds no usable snapshot in the repository.
 *
 * Pins a state, and checks it against the other replicas.
 *
 * @throws LogboomError NOT_LEADER, SNAPSHOT_NOT_CONFIRMED, STATE_DIVERGED, ...
 */
async function pinOfferedState(context: ArchivingContext, signal: AbortSignal): Promise<PinnedCheckpoint> {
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
