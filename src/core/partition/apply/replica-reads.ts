/** Everyone who waits for a replica's applied state: linearizable reads, reads from a given LSN on, tails, and the node's start. */
import type { LogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn, type PartitionId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Leadership, RequestResult } from '../../raft/types.js';
import type { PartitionLog } from '../../wal/index.js';
import { notLeader, refused } from '../common/errors.js';
import { Watchers } from '../common/watchers.js';
import type { WatermarkValues } from '../common/watermarks.js';
import { AppliedReads, AppliedWaiters } from './applied-reads.js';
import { LinearizableReads, readableLsn } from './linearizable-reads.js';
import type { ApplyProcessor } from './processor.js';

export interface ReplicaReadsParts {
  readonly partitionId: PartitionId;
  readonly environment: Pick<Environment, 'random'>;
  readonly options: { readonly readsMax: number; readonly electionTicks: number };
  readonly log: Pick<PartitionLog, 'termAt' | 'lastLsn'>;
  readonly watermarks: WatermarkValues;
  readonly group: {
    readonly leadership: Leadership;
    readonly isSoleVoter: boolean;
    readonly isOnlyMember: boolean;
    /** Sends a ReadIndex request to the Raft core. Throws if the replica has stopped. */
    readIndex(context: number): RequestResult;
    forgetRead(context: number): void;
  };
  readonly processor: Pick<ApplyProcessor<unknown>, 'heldUp'>;
  readonly isBootstrapping: () => boolean;
}

export class ReplicaReads {
  /** These reads see every acknowledged append. */
  readonly linearizable: LinearizableReads;
  /** These reads wait for a given LSN. */
  readonly bounded: AppliedReads;
  readonly watchers = new Watchers();
  readonly #parts: ReplicaReadsParts;
  readonly #caughtUp = new AppliedWaiters();
  #hasEnded = false;

  constructor(parts: ReplicaReadsParts) {
    this.#parts = parts;
    const { partitionId, environment, options, watermarks, group, processor, isBootstrapping } = parts;
    const readersMax = options.readsMax;
    const heldUp = (): LogboomError | undefined => processor.heldUp;
    this.linearizable = new LinearizableReads({
      readersMax,
      // A leader without a quorum steps down within two election timeouts, so no response comes later than that.
      answerTicksMax: 2 * options.electionTicks,
      random: environment.random,
      request: (context) => group.readIndex(context),
      forget: (context) => group.forgetRead(context),
      appliedLsn: () => this.#readableLsn,
      heldUp,
      refused: (refusal) => refused(partitionId, refusal),
      notLeader: () => notLeader(partitionId, group.leadership.leader),
    });
    const appliedLsn = (): Lsn => watermarks.applied;
    this.bounded = new AppliedReads({ partitionId, readersMax, appliedLsn, heldUp, isBootstrapping });
  }

  /**
   * Resolves when all entries that were in the log at startup are applied and a leader is known. Also resolves if the
   * replica stops, or if the replay reveals other voters, because further progress then depends on them.
   */
  caughtUp(): Promise<void> {
    const { log, watermarks, group } = this.#parts;
    // The replica may have stopped while other partitions were being opened.
    if (this.#hasEnded || (watermarks.applied >= log.lastLsn && group.leadership.leader !== 0))
      return Promise.resolve();
    return this.#caughtUp.wait(log.lastLsn);
  }

  /** The applied LSN has advanced, and the state machine has changed these topics. */
  applied(topics: Iterable<number>): void {
    this.recheck();
    this.watchers.changed(topics);
    this.settleCaughtUp();
  }

  /** A snapshot has replaced the state, so every topic may have changed. */
  installed(): void {
    this.recheck();
    this.watchers.wakeAll();
    this.settleCaughtUp();
  }

  /** Answers the reads that need not wait any longer, also because applies have become blocked. */
  recheck(): void {
    this.linearizable.applied();
    this.bounded.applied();
  }

  /** Call also when leadership changes. */
  settleCaughtUp(): void {
    const { group, watermarks } = this.#parts;
    if (!group.isSoleVoter) this.#caughtUp.releaseAll();
    else if (group.leadership.leader !== 0) this.#caughtUp.applied(watermarks.applied);
  }

  /** The replica has stopped. */
  end(error: Error): void {
    this.#hasEnded = true;
    this.linearizable.rejectAll(error);
    this.bounded.rejectAll(error);
    this.#caughtUp.releaseAll();
    this.watchers.wakeAll();
  }

  get #readableLsn(): Lsn {
    const { watermarks, group, log, processor } = this.#parts;
    const { applied, commit } = watermarks;
    const { role, term } = group.leadership;
    return readableLsn({
      applied,
      commit,
      isHeldUp: processor.heldUp !== undefined,
      isOnlyMember: group.isOnlyMember,
      isOfThisTerm: () => role === 'leader' && log.termAt(asLsn(applied + 1)) === term,
    });
  }
}
