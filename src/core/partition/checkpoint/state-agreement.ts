/**
 * The replicas of a group report their state hashes at a checkpoint, and the leader compares them (safety rule
 * "Replicas are deterministic and compared").
 */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import { membersOf, isQuorum } from '../../raft/index.js';
import type { ConfState, Leadership } from '../../raft/types.js';
import { equalStateHashes, formatStateHash, type StateHash } from '../../state-store/index.js';
import { checkpointsKey, decodeCheckpoints } from '../common/archive-state.js';
import {
  encodeCheckpointMessage,
  type CheckpointMessage,
  type CheckpointRequest,
  type CheckpointReport,
} from './checkpoint-messages.js';
import type { ReplicaHost } from '../common/replica-host.js';
import { diverged, noMajority, snapshotNotConfirmed } from '../common/state-errors.js';

export interface StateAgreementParts {
  readonly partitionId: PartitionId;
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly host: Pick<ReplicaHost, 'send'>;
  readonly replica: {
    readonly replicaId: ReplicaId;
    readonly confState: ConfState;
    readonly group: { readonly leadership: Leadership };
    readonly processor: { readonly lastStore: StateReader };
    /** Stops the replica, for example because its state is wrong. */
    fail(error: unknown): void;
  };
  /** How long a quorum may take to report its state hashes. */
  readonly agreementMs: number;
}

/** Requests for reports are repeated this often. */
export const askEveryMs = 250;
/** The number of requests sent when no quorum can answer (`requireNoOther`). */
const quorumlessAsks = 4;
const pollsPerAsk = 5;
const disputeSends = 3;
const agreementSends = 10;
const agreementResendMs = 1000;

export class StateAgreement {
  readonly reports = new CheckpointReports();
  readonly #parts: StateAgreementParts;
  /** Serializes `confirmState` and `requireNoOther`, so that they ask about one checkpoint at a time. */
  readonly #agreeing = new Semaphore(1);

  constructor(parts: StateAgreementParts) {
    this.#parts = parts;
  }

  /** This replica's state hash just before a checkpoint; undefined if it is unknown or cannot be read now. */
  hashBefore(lsn: Lsn): StateHash | undefined {
    try {
      const marks = decodeCheckpoints(this.#parts.replica.processor.lastStore.getIndex(checkpointsKey));
      return marks.find((mark) => mark.lsn === lsn)?.hashBefore;
    } catch (error) {
      // The store is being reopened; the leader asks again.
      if (isLogboomError(error, 'STATE_STORE_FAILED')) return undefined;
      throw error;
    }
  }

  send(to: ReplicaId, message: CheckpointMessage): void {
    const { host, partitionId, replica } = this.#parts;
    const { term } = replica.group.leadership;
    const payload = encodeCheckpointMessage(message);
    host.send(partitionId, [{ type: 'host', from: replica.replicaId, to, term, payload }]);
  }

  /**
   * Resolves when a quorum reports the same state hash at the checkpoint as this replica has.
   *
   * @throws LogboomError STATE_DIVERGED, STATE_DISPUTED, SNAPSHOT_NOT_CONFIRMED
   */
  confirmState(lsn: Lsn, signal: AbortSignal): Promise<void> {
    return this.#agreeing.run(() => this.#agree(lsn, signal));
  }

  /**
   * Like `confirmState`, for a checkpoint without a snapshot. It then repeats the agreed hash for a few seconds, so
   * that replicas which apply the checkpoint late compare theirs too.
   *
   * @throws LogboomError STATE_DIVERGED, STATE_DISPUTED, SNAPSHOT_NOT_CONFIRMED
   */
  async compareStates(lsn: Lsn, signal: AbortSignal): Promise<void> {
    await this.#agree(lsn, signal, 'compare');
    const { replica, environment } = this.#parts;
    const others = membersOf(replica.confState).filter((member) => member !== replica.replicaId);
    for (let sent = 1; sent < agreementSends; sent += 1) {
      const heard = this.reports.hashesAt(lsn);
      if (others.every((member) => heard.has(member))) return;
      await sleep(environment.clock, agreementResendMs, signal);
      signal.throwIfAborted();
      this.ask(lsn, this.hashBefore(lsn), 'compare');
    }
  }

  /**
   * A weaker check, for when no quorum can confirm the state because it would have to include the replica that waits
   * for this state. Requires that no responding replica had a different hash at the newest checkpoint.
   *
   * @throws LogboomError SNAPSHOT_NOT_CONFIRMED
   */
  requireNoOther(signal: AbortSignal): Promise<void> {
    return this.#agreeing.run(() => this.#hearOthers(signal));
  }

  async #hearOthers(signal: AbortSignal): Promise<void> {
    const { replica, environment, partitionId } = this.#parts;
    const mark = decodeCheckpoints(replica.processor.lastStore.getIndex(checkpointsKey)).at(-1);
    if (mark === undefined) return;
    // The set is updated at every poll, because reports on other checkpoints can evict the reports on this one.
    const differing = new Set<ReplicaId>();
    for (let asked = 0; asked < quorumlessAsks; asked += 1) {
      this.ask(mark.lsn, undefined);
      for (let polled = 0; polled < pollsPerAsk; polled += 1) {
        await sleep(environment.clock, askEveryMs / pollsPerAsk, signal);
        signal.throwIfAborted();
        for (const [other, hash] of this.reports.hashesAt(mark.lsn)) {
          if (!equalStateHashes(hash, mark.hashBefore)) differing.add(other);
        }
      }
    }
    if (differing.size === 0) return;
    throw new LogboomError(
      'SNAPSHOT_NOT_CONFIRMED',
      `replica ${[...differing].join(', ')} of partition ${partitionId} has a different state than this replica ` +
        `at LSN ${mark.lsn}, and no quorum has confirmed either state`,
      { facts: { partition: partitionId, lsn: mark.lsn }, retryAfterMs: 1000 },
    );
  }

  async #agree(lsn: Lsn, signal: AbortSignal, type: CheckpointRequest['type'] = 'request'): Promise<void> {
    const { replica, environment, agreementMs } = this.#parts;
    const { clock, logger } = environment;
    const deadlineMs = clock.monotonicMs() + agreementMs;
    for (;;) {
      signal.throwIfAborted();
      const own = this.hashBefore(lsn);
      const hashes = this.reports.hashesAt(lsn);
      if (own !== undefined) hashes.set(replica.replicaId, own);
      const judgement = own === undefined ? undefined : judgeCheckpoint(replica.confState, own, hashes);
      if (judgement?.type === 'agreed' && own !== undefined) {
        for (const differing of judgement.differing) {
          logger.error('replica state differs from the majority; fencing the replica', {
            replica: differing,
            lsn,
          });
        }
        // Send the agreed hash to all replicas: one that has not reported yet may differ.
        this.ask(lsn, own, type);
        return;
      }
      if (judgement?.type === 'differs' && own !== undefined) {
        throw diverged(this.#parts.partitionId, lsn, own, judgement.agreed);
      }
      if (judgement?.type === 'no-majority') {
        const disputed = noMajority(this.#parts.partitionId, lsn);
        this.#sendAll({ type: 'disputed', lsn });
        // Fence this replica before repeating the notice. The notified replicas are fenced permanently, and this one
        // must be too, even if its process is killed during the repetitions.
        replica.fail(disputed);
        await this.#resendDispute(lsn);
        throw disputed;
      }
      if (clock.monotonicMs() >= deadlineMs) {
        throw snapshotNotConfirmed(this.#parts.partitionId, lsn, judgement?.type === 'open' ? judgement.unheard : []);
      }
      this.ask(lsn, undefined, type);
      await sleep(clock, askEveryMs, signal);
    }
  }

  /**
   * The notice may be lost. A replica that missed it would keep serving, under a new leader that knows of no dispute.
   */
  async #resendDispute(lsn: Lsn): Promise<void> {
    for (let sent = 1; sent < disputeSends; sent += 1) {
      await sleep(this.#parts.environment.clock, askEveryMs);
      this.#sendAll({ type: 'disputed', lsn });
    }
  }

  /** Asks the other replicas for their applied LSNs. The responses arrive in `reports`. */
  askApplied(): void {
    this.#sendAll({ type: 'compare', lsn: asLsn(0), agreed: undefined });
  }

  /** Asks the other replicas for their state hashes at a checkpoint. `agreed` is the majority's hash, if known. */
  ask(lsn: Lsn, agreed: StateHash | undefined, type: CheckpointRequest['type'] = 'request'): void {
    this.#sendAll({ type, lsn, agreed });
  }

  #sendAll(message: CheckpointMessage): void {
    const { replica } = this.#parts;
    for (const member of membersOf(replica.confState)) {
      if (member !== replica.replicaId) this.send(member, message);
    }
  }
}

type Agreement =
  /** A quorum has this replica's hash. The replicas in `differing` have another. */
  | { readonly type: 'agreed'; readonly differing: readonly ReplicaId[] }
  /** Too few replicas have reported to decide. */
  | { readonly type: 'open'; readonly unheard: readonly ReplicaId[] }
  /** A quorum agrees on a hash that differs from this replica's. */
  | { readonly type: 'differs'; readonly agreed: StateHash }
  /** All voters have reported and no hash has a quorum, so the correct state is unknown. */
  | { readonly type: 'no-majority' };

/**
 * Decides whether the replicas of a group have the same state at a checkpoint.
 *
 * @param hashes each replica's state hash at the checkpoint, including this replica's
 */
function judgeCheckpoint(
  conf: Pick<ConfState, 'voters' | 'votersOutgoing'>,
  own: StateHash,
  hashes: ReadonlyMap<ReplicaId, StateHash>,
): Agreement {
  const kinds = new Map<string, StateHash>();
  for (const hash of hashes.values()) kinds.set(formatStateHash(hash), hash);
  const has = (hash: StateHash) => (replica: ReplicaId) => {
    const other = hashes.get(replica);
    return other !== undefined && equalStateHashes(other, hash);
  };
  const agreed = [...kinds.values()].find((hash) => isQuorum(conf, has(hash)));
  if (agreed !== undefined) {
    if (!equalStateHashes(agreed, own)) return { type: 'differs', agreed };
    return { type: 'agreed', differing: [...hashes.keys()].filter((replica) => !has(own)(replica)) };
  }
  const unheard = [...new Set([...conf.voters, ...conf.votersOutgoing])].filter((voter) => !hashes.has(voter));
  return unheard.length > 0 ? { type: 'open', unheard } : { type: 'no-majority' };
}

/**
 * Reports kept per replica. The leader asks about several checkpoints at once: the one being archived, the last
 * archived one, one for a state comparison, and LSN 0 when it only wants the applied LSNs.
 */
const checkpointsMax = 6;

/** The newest reports of each replica, kept by the one that has asked. The size of the group bounds their number. */
class CheckpointReports {
  readonly #heard = new Map<ReplicaId, Map<Lsn, { readonly report: CheckpointReport; readonly atMs: number }>>();

  /** @param atMs the current monotonic time */
  add(replica: ReplicaId, report: CheckpointReport, atMs: number): void {
    const heard = this.#heard.get(replica) ?? new Map<never, never>();
    // Reinsert at the end, so that the least recently reported checkpoint is evicted first.
    heard.delete(report.lsn);
    heard.set(report.lsn, { report, atMs });
    for (const lsn of [...heard.keys()].slice(0, -checkpointsMax)) heard.delete(lsn);
    this.#heard.set(replica, heard);
  }

  /** The state hashes that replicas have reported for the checkpoint. */
  hashesAt(lsn: Lsn): Map<ReplicaId, StateHash> {
    const hashes = new Map<ReplicaId, StateHash>();
    for (const [replica, heard] of this.#heard) {
      const hash = heard.get(lsn)?.report.hashBefore;
      if (hash !== undefined) hashes.set(replica, hash);
    }
    return hashes;
  }

  /**
   * The id of the repository in which the replica last reported seeing the snapshot of `lsn`. Empty if it does not see
   * the snapshot. Undefined if it has not reported on that snapshot since `sinceMs`.
   */
  repositoryOf(replica: ReplicaId, lsn: Lsn, sinceMs = Number.NEGATIVE_INFINITY): string | undefined {
    const heard = this.#heard.get(replica)?.get(lsn);
    return heard !== undefined && heard.atMs >= sinceMs ? heard.report.repositoryId : undefined;
  }

  /** The highest applied LSN in the replica's stored reports; 0 if there are none. */
  appliedBy(replica: ReplicaId): Lsn {
    const said = [...(this.#heard.get(replica)?.values() ?? [])].map(({ report }) => report.appliedLsn);
    return asLsn(Math.max(0, ...said));
  }

  /** Call when leadership changes, so that reports from an earlier leadership are not used. */
  clear(): void {
    this.#heard.clear();
  }
}
