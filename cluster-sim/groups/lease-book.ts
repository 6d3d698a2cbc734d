/** Checks who owns one shard of a consumer group, by what its members were told and which of their commits were accepted. */
import type { Verdict } from '../checkers/verdict.js';

export class LeaseBook {
  readonly #verdict: Verdict;
  readonly #name: string;
  /** By generation. */
  readonly #owners = new Map<number, string>();
  #newest = 0;
  #inForce = 0;

  constructor(verdict: Verdict, shardName: string) {
    this.#verdict = verdict;
    this.#name = shardName;
  }

  /** The highest generation that a member was given. Take it before a reset is sent. */
  get newest(): number {
    return this.#newest;
  }

  /** The least generation whose commits may count. Take it before a commit is sent. */
  get inForce(): number {
    return this.#inForce;
  }

  ownerOf(generation: number): string | undefined {
    return this.#owners.get(generation);
  }

  given(member: string, generation: number): void {
    const owner = this.#owners.get(generation) ?? member;
    this.#require(owner === member, () => `generation ${generation} is given to ${member}, and was given to ${owner}`);
    this.#owners.set(generation, owner);
    this.#newest = Math.max(this.#newest, generation);
    this.#inForce = Math.max(this.#inForce, generation);
  }

  /** @param newestBefore what `newest` was when the reset was sent */
  reset(newestBefore: number): void {
    this.#inForce = Math.max(this.#inForce, newestBefore + 1);
  }

  /** @param inForceBefore what `inForce` was when the commit was sent */
  accepted(member: string, generation: number, inForceBefore: number): void {
    const owner = this.#owners.get(generation);
    this.#require(owner === member, () => `${member} commits with generation ${generation}, which ${owner} was given`);
    this.#require(
      generation >= inForceBefore,
      () => `${member} commits with generation ${generation}, although ${inForceBefore} was in force before it asked`,
    );
  }

  #require(holds: boolean, what: () => string): void {
    this.#verdict.require(holds, 'one-owner-a-shard', () => `${this.#name}: ${what()}`);
  }
}
