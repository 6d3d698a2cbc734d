/** Handles checkpoint messages on every replica. Reports its state hash and the repository that it can read. */
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { backoffMs } from '../../../lib/async/backoff.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Lsn, ReplicaId } from '../../../lib/base/ids.js';
import { membersOf } from '../../raft/index.js';
import { equalStateHashes } from '../../state-store/index.js';
import { decodeCheckpointMessage, type CheckpointRequest } from '../checkpoint/checkpoint-messages.js';
import { diverged, noMajority } from '../common/state-errors.js';
import type { ArchivingContext } from './archiving-context.js';
import type { BootstrapHolds } from './bootstrap-holds.js';
import type { RepositoryAccess } from './repository-access.js';
import type { SpacePressure } from './space-pressure.js';
import { isTrimmedToMargin } from './trim.js';

export interface CheckpointResponderParts extends ArchivingContext {
  readonly bootstrapHolds: Pick<BootstrapHolds, 'suspend'>;
  readonly pressure: Pick<SpacePressure, 'onAsked'>;
}

export class CheckpointResponder {
  readonly #parts: CheckpointResponderParts;
  readonly #probe: RepositoryProbe;

  constructor(parts: CheckpointResponderParts) {
    this.#parts = parts;
    this.#probe = new RepositoryProbe(parts);
  }

  onMessage(from: ReplicaId, payload: Uint8Array): void {
    const message = decodeCheckpointMessage(payload);
    const { replica, environment, partitionId } = this.#parts;
    if (message?.type === 'disputed') {
      if (replica.raftStatus.leader === from) replica.fail(noMajority(partitionId, message.lsn));
    } else if (message?.type === 'report') {
      // Accept reports from members only, so that the group's size bounds the stored reports.
      if (membersOf(replica.confState).includes(from))
        this.#parts.agreement.reports.add(from, message, environment.clock.monotonicMs());
    } else if (message?.type === 'short-of-space' || message?.type === 'purging') {
      if (membersOf(replica.confState).includes(from))
        this.#parts.pressure.onAsked(message.lsn, message.type === 'purging');
    } else if (message?.type === 'no-room') {
      this.#parts.bootstrapHolds.suspend(from, environment.clock.monotonicMs());
    } else if (message?.type === 'request' || message?.type === 'compare') {
      this.#respond(from, message);
    }
  }

  /** Reports this replica's state hash at a checkpoint, and the repository that it can read. */
  #respond(to: ReplicaId, request: CheckpointRequest): void {
    const { replica } = this.#parts;
    const hashBefore = this.#parts.agreement.hashBefore(request.lsn);
    // Only the current leader may report the majority's hash. A deposed leader must not fence this replica.
    const agreed = replica.raftStatus.leader === to ? request.agreed : undefined;
    if (hashBefore !== undefined && agreed !== undefined && !equalStateHashes(hashBefore, agreed)) {
      replica.fail(diverged(this.#parts.partitionId, request.lsn, hashBefore, agreed));
      return;
    }
    this.#parts.agreement.send(to, {
      type: 'report',
      lsn: request.lsn,
      hashBefore,
      appliedLsn: replica.raftStatus.applied,
      persistedLsn: replica.lsns.persisted,
      repositoryId: request.type === 'compare' ? '' : this.#reportOn(to, request),
    });
  }

  #reportOn(to: ReplicaId, request: CheckpointRequest): string {
    const isTrimmed = isTrimmedToMargin(this.#parts.committed.state, this.#parts.options.trimMarginEntries);
    const use = request.lsn !== this.#parts.committed.state.archivedLsn ? 'none' : isTrimmed ? 'trimmed' : 'archived';
    return this.#probe.reportOn(request.lsn, use, () => this.#respond(to, request));
  }
}

/** An older result is checked again: a leader may ask long after archiving the snapshot, when its trim becomes due. */
const seenMsMax = 120_000;
/** Once no further trim relies on a snapshot, only its manifest is checked, for this long after a full check. */
const wholeMsMax = 3_600_000;
/** Exponential backoff before a missing snapshot is checked again. A waiting leader asks every second. */
const retryLimits = { minMs: 1000, maxMs: 30_000 };

/**
 * How far the group relies on a snapshot. `none`: not yet, and it may still be uploading. `archived`: the group has
 * committed that it exists. `trimmed`: the log is trimmed to it, or to the margin below it, so no further trim will
 * rely on it.
 */
export type SnapshotUse = 'none' | 'archived' | 'trimmed';

interface ProbeResult {
  readonly repositoryId: string;
  readonly lsn: Lsn;
  readonly atMs: number;
  /** Time of the last full check, which includes the chunks. */
  readonly wholeAtMs: number;
}

/**
 * Checks, for a leader that wants to trim the log, that this node can read the snapshot on which the trim relies. The
 * result is the id of the repository in which the snapshot was found. The id alone is not enough, because a copy of the
 * repository at another location has the same id.
 */
export class RepositoryProbe {
  readonly #parts: ArchivingContext;
  readonly #probing: SingleFlight<boolean>;
  #seen: ProbeResult | undefined;
  #missed: { readonly lsn: Lsn; readonly count: number; readonly untilMs: number } | undefined;

  constructor(parts: ArchivingContext) {
    this.#parts = parts;
    this.#probing = new SingleFlight(parts.jobs);
  }

  /**
   * The repository id if the snapshot of `lsn` was recently found there. Otherwise empty, and a check starts in the
   * background, one at a time.
   *
   * @param onSeen called when the check finds the snapshot, so that the replica can report it at once. When snapshots
   * follow each other quickly, the leader's next request would already be about a newer one
   */
  reportOn(lsn: Lsn, use: SnapshotUse, onSeen: () => void): string {
    const { repository, environment, replica, signal } = this.#parts;
    const repositoryId = repository?.verifiedId ?? '';
    if (repository === undefined || repositoryId === '' || signal.aborted) return '';
    const seen = this.#seenOf(repositoryId, lsn);
    const nowMs = environment.clock.monotonicMs();
    if (seen !== undefined && nowMs - seen.atMs < seenMsMax) return repositoryId;
    if (this.#probing.isRunning || (this.#missed?.lsn === lsn && nowMs < this.#missed.untilMs)) return '';
    this.#probing
      .run(() => this.#probe(repository, lsn, use))
      .then((isThere) => {
        if (isThere && !signal.aborted) onSeen();
      })
      .catch((error: unknown) => replica.fail(error));
    return '';
  }

  #seenOf(repositoryId: string, lsn: Lsn): ProbeResult | undefined {
    return this.#seen?.repositoryId === repositoryId && this.#seen.lsn === lsn ? this.#seen : undefined;
  }

  async #probe(repository: RepositoryAccess, lsn: Lsn, use: SnapshotUse): Promise<boolean> {
    const isThere = await this.#find(repository, lsn, use);
    const count = this.#missed?.lsn === lsn ? this.#missed.count + 1 : 1;
    // A snapshot that is not archived yet gets no backoff, because it may appear at any moment.
    const isMissed = !isThere && use !== 'none';
    this.#missed = isMissed
      ? { lsn, count, untilMs: this.#parts.environment.clock.monotonicMs() + backoffMs(retryLimits, count) }
      : undefined;
    return isThere;
  }

  async #find(repository: RepositoryAccess, lsn: Lsn, use: SnapshotUse): Promise<boolean> {
    const { partitionId, environment, replica, signal } = this.#parts;
    const repositoryId = repository.verifiedId;
    const options = { signal };
    try {
      const atMs = environment.clock.monotonicMs();
      const archive = repository.archive(partitionId);
      const wholeAtMs = this.#seenOf(repositoryId, lsn)?.wholeAtMs ?? Number.NEGATIVE_INFINITY;
      const isBrief = use === 'trimmed' && atMs - wholeAtMs < wholeMsMax;
      const isThere = await (isBrief ? archive.hasManifestOf(lsn, options) : archive.hasSnapshotOf(lsn, options));
      // The result is dated at the end of the check, which can take minutes on a large repository, so that it does not
      // expire at once.
      const seenAtMs = environment.clock.monotonicMs();
      this.#seen = isThere
        ? { repositoryId, lsn, atMs: seenAtMs, wholeAtMs: isBrief ? wholeAtMs : seenAtMs }
        : undefined;
      if (isThere || use !== 'none') repository.noteArchived(partitionId, isThere);
      return isThere;
    } catch (error) {
      // An unreachable repository counts as "not found". The node has already logged the problem.
      if (!signal.aborted && !isLogboomError(error)) replica.fail(error);
      return false;
    }
  }
}
