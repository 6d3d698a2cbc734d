/**
 * Checks one stream whose writers replace each other. A generation is a producer's epoch, or the number of a fencing token: once
 * a later one is in force, no earlier one may store anything, and until one was asked for, nobody may be locked out.
 */
import type { Verdict } from './verdict.js';

export class FenceBook {
  readonly #verdict: Verdict;
  readonly #name: string;
  /** By generation: the least and the greatest seq at which one of its batches begins. */
  readonly #spans = new Map<number, { first: number; last: number }>();
  #claimed = 0;
  #inForce = 0;

  constructor(verdict: Verdict, streamName: string) {
    this.#verdict = verdict;
    this.#name = streamName;
  }

  /** The latest generation that the server has acknowledged. Take it before an append is sent. */
  get inForce(): number {
    return this.#inForce;
  }

  /** A request is about to be sent that may put this generation in force. */
  claimed(generation: number): void {
    this.#claimed = Math.max(this.#claimed, generation);
  }

  established(generation: number): void {
    this.#inForce = Math.max(this.#inForce, generation);
  }

  /** @param inForceBefore what `inForce` was when the append was sent */
  stored(generation: number, firstSeq: number, inForceBefore: number): void {
    this.#require(
      generation >= inForceBefore,
      () => `generation ${generation} stores seq ${firstSeq}, although ${inForceBefore} was in force before it asked`,
    );
    for (const [other, { first, last }] of this.#spans) {
      this.#require(
        other === generation || (other < generation ? last < firstSeq : first > firstSeq),
        () => `generation ${generation} stores seq ${firstSeq}, and generation ${other} has seq ${first} to ${last}`,
      );
    }
    const { first = firstSeq, last = firstSeq } = this.#spans.get(generation) ?? {};
    this.#spans.set(generation, { first: Math.min(first, firstSeq), last: Math.max(last, firstSeq) });
    this.established(generation);
  }

  fenced(generation: number): void {
    this.#require(this.#claimed > generation, () => `generation ${generation} is locked out, and has no successor`);
  }

  #require(holds: boolean, what: () => string): void {
    this.#verdict.require(holds, 'fences-hold', () => `${this.#name}: ${what()}`);
  }
}
