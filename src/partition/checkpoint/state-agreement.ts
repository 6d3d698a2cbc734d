/**
 * The replicas of a group report their state hashes at a checkpoint, and the leader compares them (safety rule
 * "Replicas are deterministic and compared").
 */
import { isLogboomError, LogboomError } from '../../base/errors.js';
import { asLsn, type Lsn, type PartitionId, type ReplicaId } from '../../base/ids.js';
import { sleep } from '../../base/ports/clock.js';
import type { Environment } from '../../base/ports/environment.js';
import type { StateReader } from '../../base/state-machine.js';
import { membersOf, isQuorum } from '../../raft/index.js';
import type { ConfState } from '../../raft/types.js';
import { equalStateHashes, formatStateHash } from '../../state-store/index.js';
import type { StateHash } from '../../state-store/common/types.js';
import { checkpointsKey, decodeCheckpoints } from '../common/archive-state.js';
import {
  encodeCheckpointMessage,
  type CheckpointMessage,
  type CheckpointRequest,
  type CheckpointReport,
} from './checkpoint-messages.js';
import { diverged, noMajority, notConfirmed } from '../common/state-errors.js';

export interface StateAgreementParts {
  readonly partitionId: PartitionId;
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly replica: {
    readonly replicaId: ReplicaId;
    readonly confState: ConfState;
    /** The instance that is, or was last, in use. */
    readonly store: StateReader;
    sendToHost(to: ReplicaId, payload: Uint8Array): void;
    /** Its state is wrong, and it must not serve any more. */
    fail(error: unknown): void;
  };
  /** How long a quorum may take to say what it has. */
  readonly agreementMs: number;
}

/** Requests for reports are repeated this often. */
export const askEveryMs = 250;
/** So often where no quorum can answer. */
const quorumlessAsks = 4;
const pollsPerAsk = 5;
const disputeTold = 3;
const agreementTold = 10;
const agreementToldEveryMs = 1000;

export class StateAgreement {
  readonly reports = new CheckpointReports();
  readonly #parts: StateAgreementParts;
  /** Of one checkpoint at a time: a report is about the one that was asked for last. */
  #agreeing: Promise<void> = Promise.resolve();

  constructor(parts: StateAgreementParts) {
    this.#parts = parts;
  }

  /** What this replica had before a checkpoint; undefined when it does not know of it, or not now. */
  hashBefore(lsn: Lsn): StateHash | undefined {
    try {
      const marks = decodeCheckpoints(this.#parts.replica.store.getIndex(checkpointsKey));
      return marks.find((mark) => mark.lsn === lsn)?.hashBefore;
    } catch (error) {
      // The store is being reopened; the leader asks again.
      if (isLogboomError(error, 'STATE_STORE_FAILED')) return undefined;
      throw error;
    }
  }

  send(to: ReplicaId, message: CheckpointMessage): void {
    this.#parts.replica.sendToHost(to, encodeCheckpointMessage(message));
  }

  /**
   * Resolves when a quorum has what this replica has at the checkpoint.
   *
   * @throws LogboomError STATE_DIVERGED, STATE_DISPUTED, SNAPSHOT_NOT_CONFIRMED
   */
  confirmState(lsn: Lsn, signal: AbortSignal): Promise<void> {
    const agreed = this.#agreeing.then(() => this.#agree(lsn, signal));
    this.#agreeing = agreed.catch(() => {});
    return agreed;
  }

  /**
   * The same for a checkpoint of which there is no snapshot. Whoever applies it late hears of it, too, for as long as a few seconds.
   *
   * @throws LogboomError STATE_DIVERGED, STATE_DISPUTED, SNAPSHOT_NOT_CONFIRMED
   */
  async compareStates(lsn: Lsn, signal: AbortSignal): Promise<void> {
    await this.#agree(lsn, signal, 'compare');
    const { replica, environment } = this.#parts;
    const others = membersOf(replica.confState).filter((member) => member !== replica.replicaId);
    for (let told = 1; told < agreementTold; told += 1) {
      const heard = this.reports.hashesAt(lsn);
      if (others.every((member) => heard.has(member))) return;
      await sleep(environment.clock, agreementToldEveryMs, signal);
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
    const heard = this.#agreeing.then(() => this.#hearOthers(signal));
    this.#agreeing = heard.catch(() => {});
    return heard;
  }

  async #hearOthers(signal: AbortSignal): Promise<void> {
    const { replica, environment, partitionId } = this.#parts;
    const mark = decodeCheckpoints(replica.store.getIndex(checkpointsKey)).at(-1);
    if (mark === undefined) return;
    // Each time: a later report of another checkpoint takes the place of what was said of this one.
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
        // Also to those that were not heard yet: one of them may differ.
        this.ask(lsn, own, type);
        return;
      }
      if (judgement?.type === 'differs' && own !== undefined) {
        throw diverged(this.#parts.partitionId, lsn, own, judgement.agreed);
      }
      if (judgement?.type === 'no-majority') {
        const disputed = noMajority(this.#parts.partitionId, lsn);
        this.#sendAll({ type: 'disputed', lsn });
        // Before it is told again: whoever was told is fenced for good, and this one is to be no less so if its process is killed.
        replica.fail(disputed);
        await this.#tellDisputeAgain(lsn);
        throw disputed;
      }
      if (clock.monotonicMs() >= deadlineMs) {
        throw notConfirmed(this.#parts.partitionId, lsn, judgement?.type === 'open' ? judgement.unheard : []);
      }
      this.ask(lsn, undefined, type);
      await sleep(clock, askEveryMs, signal);
    }
  }

  /**
   * The notice may be lost. A replica that missed it would keep serving, under a new leader that knows of no dispute.
   */
  async #tellDisputeAgain(lsn: Lsn): Promise<void> {
    for (let told = 1; told < disputeTold; told += 1) {
      await sleep(this.#parts.environment.clock, askEveryMs);
      this.#sendAll({ type: 'disputed', lsn });
    }
  }

  /** Asks the others how far they have applied: `reports` has what they answer. */
  askApplied(): void {
    this.#sendAll({ type: 'compare', lsn: asLsn(0), agreed: undefined });
  }

  /** Asks the others what they have at a checkpoint; `agreed`: what the majority has. */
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
  /** A quorum has what this replica has; `differing` have something else. */
  | { readonly type: 'agreed'; readonly differing: readonly ReplicaId[] }
  /** Not enough is known. */
  | { readonly type: 'open'; readonly unheard: readonly ReplicaId[] }
  /** A quorum has something else than this replica. */
  | { readonly type: 'differs'; readonly agreed: StateHash }
  /** All voters were heard, and no state has a quorum: nobody knows what is right. */
  | { readonly type: 'no-majority' };

/**
 * Whether the replicas of a group have the same state at a checkpoint; pure.
 *
 * @param hashes what each replica has at the checkpoint, this one included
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
 * Of each replica: several checkpoints are asked about at a time: one to be archived, the one that was archived last, one at which
 * states are compared; and none, when the question is how far others have applied.
 */
const checkpointsMax = 6;

/** The newest reports of each replica, as their leader keeps them: bounded by the size of the group. */
class CheckpointReports {
  readonly #heard = new Map<ReplicaId, Map<Lsn, { readonly report: CheckpointReport; readonly atMs: number }>>();

  /** @param atMs now, monotonic */
  add(replica: ReplicaId, report: CheckpointReport, atMs: number): void {
    const heard = this.#heard.get(replica) ?? new Map<never, never>();
    // To the end: what was heard of last is kept.
    heard.delete(report.lsn);
    heard.set(report.lsn, { report, atMs });
    for (const lsn of [...heard.keys()].slice(0, -checkpointsMax)) heard.delete(lsn);
    this.#heard.set(replica, heard);
  }

  /** What each replica has at the checkpoint, as far as it is known. */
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

  /** How far the replica had applied at least, by all that it has said; 0: it has said nothing. */
  appliedBy(replica: ReplicaId): Lsn {
    const said = [...(this.#heard.get(replica)?.values() ?? [])].map(({ report }) => report.appliedLsn);
    return asLsn(Math.max(0, ...said));
  }

  /** Leadership begins or ends: what was said to an earlier leader is not asked for again. */
  clear(): void {
    this.#heard.clear();
  }
}
