/**
 * Whether a replica leaves the ends of its streams to the sealer. Searches go to the leader, so a follower that indexed them would
 * build every record for nothing. It has about a segment of each stream at most to make up when it comes to lead.
 */
export class Standby {
  readonly #remembersMs: number;
  #searchedAtMs = -Infinity;
  #isOn = true;

  /** @param remembersMs how long a follower goes on indexing after a search; SQL reads the replica of the node that was asked */
  constructor(remembersMs: number) {
    this.#remembersMs = remembersMs;
  }

  /** As of the last survey. */
  get isOn(): boolean {
    return this.#isOn;
  }

  noteSearch(nowMs: number): void {
    this.#searchedAtMs = nowMs;
  }

  /** It is told once a survey, and answers whether the standby has just ended. */
  survey(isLeader: boolean, nowMs: number): boolean {
    const wasOn = this.#isOn;
    this.#isOn = !isLeader && nowMs - this.#searchedAtMs >= this.#remembersMs;
    return wasOn && !this.#isOn;
  }
}
