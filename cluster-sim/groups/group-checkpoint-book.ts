/** Checks that the checkpoint of one shard of a consumer group goes back only where a reset explains it. */
import type { Verdict } from '../checkers/verdict.js';

/** The checkpoint was at least `nextSeq` at some moment from `sinceMs` on. */
export interface CheckpointFloor {
  readonly nextSeq: number;
  readonly sinceMs: number;
}

/** One attempt at a reset. Without an answer it may take effect at any later time. */
export interface Reset {
  /** The least and the greatest position that it may set. */
  least: number;
  greatest: number;
  /** Infinity without an answer. */
  answeredMs: number;
}

export class GroupCheckpointBook {
  readonly #verdict: Verdict;
  readonly #name: string;
  readonly #resets: readonly Reset[];
  #floor: CheckpointFloor = { nextSeq: 0, sinceMs: 0 };

  /** @param resets all that were sent for the shard so far; the caller keeps them up to date */
  constructor(verdict: Verdict, shardName: string, resets: readonly Reset[]) {
    this.#verdict = verdict;
    this.#name = shardName;
    this.#resets = resets;
  }

  /** Take it before a call is sent that reads the checkpoint. */
  get floor(): CheckpointFloor {
    return this.#floor;
  }

  /** A call that was sent at `sentMs` has stored or read this position. */
  reached(nextSeq: number, sentMs: number): void {
    // A lower position says more than a floor that a reset may have undone.
    if (nextSeq >= this.#least(this.#floor)) this.#floor = { nextSeq, sinceMs: sentMs };
  }

  /** @param before what `floor` was when the call was sent */
  read(nextSeq: number, before: CheckpointFloor): void {
    this.#verdict.require(
      nextSeq >= before.nextSeq || nextSeq >= this.#least(before),
      'group-checkpoints-never-regress',
      () =>
        `${this.#name}: the checkpoint is ${nextSeq}; it was ${before.nextSeq}, and no reset since goes back so far`,
    );
  }

  #least({ nextSeq, sinceMs }: CheckpointFloor): number {
    return this.#resets.reduce(
      (lowest, { least, answeredMs }) => (answeredMs >= sinceMs ? Math.min(lowest, least) : lowest),
      nextSeq,
    );
  }
}
