/** A replica's reads. Linearizable reads see every acknowledged append; bounded reads wait for a given LSN. */
import { asLsn, type Lsn, type PartitionId } from '../../../lib/base/ids.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import type { Random } from '../../../lib/base/ports/random.js';
import type { ConfirmedRead, Leadership, RequestResult } from '../../raft/types.js';
import type { PartitionLog } from '../../wal/types.js';
import { AppliedReads } from '../apply/applied-reads.js';
import { LinearizableReads, readableLsn } from '../apply/linearizable-reads.js';
import { notLeader, refused } from '../common/errors.js';
import type { ReplicaOptions } from './replica-options.js';
import type { WatermarkValues } from '../common/watermarks.js';

export interface ReplicaReadsParts {
  readonly partitionId: PartitionId;
  readonly options: Pick<ReplicaOptions, 'readsMax' | 'electionTicks'>;
  readonly random: Random;
  readonly log: Pick<PartitionLog, 'termAt'>;
  readonly watermarks: WatermarkValues;
  readonly leadership: () => Leadership;
  readonly isOnlyMember: () => boolean;
  /** Sends a ReadIndex request to the Raft core. Throws if the replica has stopped. */
  readonly request: (context: number) => RequestResult;
  readonly forget: (context: number) => void;
  /** The error that currently blocks applies, if any. */
  readonly heldUp: () => LogboomError | undefined;
  readonly isBootstrapping: () => boolean;
}

export class ReplicaReads {
  readonly #parts: ReplicaReadsParts;
  readonly #linearizable: LinearizableReads;
  readonly #bounded: AppliedReads;

  constructor(parts: ReplicaReadsParts) {
    this.#parts = parts;
    const { partitionId, options, random, watermarks, leadership, request, forget, heldUp, isBootstrapping } = parts;
    const readersMax = options.readsMax;
    this.#linearizable = new LinearizableReads({
      readersMax,
      // A leader without a quorum steps down within two election timeouts, so no response comes later than that.
      answerTicksMax: 2 * options.electionTicks,
      random,
      request,
      forget,
      appliedLsn: () => this.#readableLsn,
      heldUp,
      refused: (refusal) => refused(partitionId, refusal),
      notLeader: () => notLeader(partitionId, leadership().leader),
    });
    const appliedLsn = (): Lsn => watermarks.applied;
    this.#bounded = new AppliedReads({ partitionId, readersMax, appliedLsn, heldUp, isBootstrapping });
  }

  /** The number of waiting reads of each kind. Each kind is limited to `readsMax`. */
  get waiting(): { readonly linearizable: number; readonly bounded: number } {
    return { linearizable: this.#linearizable.waiting, bounded: this.#bounded.waiting };
  }

  /** See {@link LinearizableReads.wait}. */
  linearizable(signal?: AbortSignal): Promise<void> {
    return this.#linearizable.wait(signal);
  }

  /** See {@link AppliedReads.wait}. */
  atLeast(lsn: Lsn, signal?: AbortSignal): Promise<void> {
    return this.#bounded.wait(lsn, signal);
  }

  confirmed(read: ConfirmedRead): void {
    this.#linearizable.confirmed(read);
  }

  dropped(context: number): void {
    this.#linearizable.dropped(context);
  }

  tick(): void {
    this.#linearizable.tick();
  }

  /** Call when the applied LSN advances, or when applies become blocked. */
  applied(): void {
    this.#linearizable.applied();
    this.#bounded.applied();
  }

  rejectAll(error: Error): void {
    this.#linearizable.rejectAll(error);
    this.#bounded.rejectAll(error);
  }

  get #readableLsn(): Lsn {
    const { watermarks, leadership, log, heldUp, isOnlyMember } = this.#parts;
    const { applied, commit } = watermarks;
    const { role, term } = leadership();
    return readableLsn({
      applied,
      commit,
      isHeldUp: heldUp() !== undefined,
      isOnlyMember: isOnlyMember(),
      isOfThisTerm: () => role === 'leader' && log.termAt(asLsn(applied + 1)) === term,
    });
  }
}
