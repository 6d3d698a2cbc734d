/** Checks that the members of a consumer group together get every record of one shard, and that each gets them in order. */
import type { Reset } from './group-checkpoint-book.js';
import type { Verdict } from '../checkers/verdict.js';

export class DeliveryBook {
  readonly #verdict: Verdict;
  readonly #name: string;
  readonly #resets: readonly Reset[];
  /** By member: the positions at which it may go on. Each lease adds a start, even if another one has the same. */
  readonly #positions = new Map<string, { next: number | undefined; readonly starts: number[] }>();
  #frontier = 0;
  #lostUpTo = 0;

  /** @param resets all that were sent for the shard so far; the caller keeps them up to date */
  constructor(verdict: Verdict, shardName: string, resets: readonly Reset[]) {
    this.#verdict = verdict;
    this.#name = shardName;
    this.#resets = resets;
  }

  /** Every record below it has reached a member, was reported as lost, or may have been skipped by a reset. */
  get frontier(): number {
    return this.#frontier;
  }

  /** The server has shown this checkpoint, or a member commits it. */
  checkpoint(nextSeq: number): void {
    if (nextSeq <= this.#frontier) return;
    this.#require(
      this.#resets.some(({ least, greatest }) => least <= nextSeq && nextSeq <= greatest),
      () => `the checkpoint moves to ${nextSeq}, and seq ${this.#frontier} has reached no member`,
    );
    this.#frontier = nextSeq;
  }

  /** The member was given a lease that it did not work on. */
  leased(member: string, nextSeq: number): void {
    const position = this.#positions.get(member) ?? { next: undefined, starts: [] };
    position.starts.push(nextSeq);
    this.#positions.set(member, position);
  }

  delivered(member: string, seq: number): void {
    this.#advance(member, seq, seq + 1);
  }

  /** The member was told that retention has deleted `fromSeq` up to, and without, `toSeq`. */
  lost(member: string, fromSeq: number, toSeq: number): void {
    this.#advance(member, fromSeq, toSeq);
    this.#lostUpTo = Math.max(this.#lostUpTo, toSeq);
  }

  /** When nobody writes any more, and the group has no lag. */
  ended(firstSeq: number, endSeq: number): void {
    this.checkpoint(endSeq);
    this.#require(
      this.#lostUpTo <= firstSeq,
      () => `records below ${this.#lostUpTo} were reported as lost, and the shard begins at ${firstSeq}`,
    );
  }

  #advance(member: string, fromSeq: number, toSeq: number): void {
    const position = this.#positions.get(member);
    this.#require(position !== undefined, () => `${member} gets seq ${fromSeq} without a lease`);
    if (position === undefined) return;
    const start = fromSeq === position.next ? -1 : position.starts.indexOf(fromSeq);
    if (start >= 0) position.starts.splice(start, 1);
    this.#require(
      fromSeq === position.next || start >= 0,
      () => `${member} gets seq ${fromSeq}; next is ${position.next}, or a new lease at ${position.starts.join()}`,
    );
    this.checkpoint(fromSeq);
    position.next = toSeq;
    this.#frontier = Math.max(this.#frontier, toSeq);
  }

  #require(holds: boolean, what: () => string): void {
    this.#verdict.require(holds, 'every-record-reaches-the-group', () => `${this.#name}: ${what()}`);
  }
}
