/** Handles checkpoint messages on every replica. Reports its state hash and the repository that it can read. */
import type { ReplicaId } from '../../../lib/base/ids.js';
import { membersOf } from '../../raft/index.js';
import { equalStateHashes } from '../../state-store/index.js';
import { decodeCheckpointMessage, type CheckpointRequest } from '../checkpoint/checkpoint-messages.js';
import { diverged, noMajority } from '../common/state-errors.js';
import type { ArchivingContext } from './archiving-context.js';
import type { BootstrapHolds } from './bootstrap-holds.js';
import { RepositoryProbe } from './repository-probe.js';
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
