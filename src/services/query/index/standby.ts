/**
 * Decides whether a replica leaves the tails of its streams to the sealer. Searches go to the leader, so a follower
 * that indexed them would build every record for nothing. When it becomes leader, it has about a segment of each stream
 * to index, and the incompressible tails, which the sealer usually skips.
 */
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import { tailOf } from '../../../core/sealing/seal-choice.js';
import type { StreamView } from '../../../core/streams/index.js';
import type { SeqRange } from '../common/records.js';

export class Standby {
  readonly #replica: StreamsReplica;
  readonly #remembersMs: number;
  #searchedAtMs = -Infinity;
  /** Whether the replica was on standby at the last poll. */
  #isOn = true;

  /**
   * @param remembersMs how long a follower continues indexing after a search; SQL reads the replica of the node that
   *   was asked
   */
  constructor(replica: StreamsReplica, remembersMs: number) {
    this.#replica = replica;
    this.#remembersMs = remembersMs;
  }

  noteSearch(nowMs: number): void {
    this.#searchedAtMs = nowMs;
  }

  /** The indexer calls this once per poll. Returns whether the standby has just ended. */
  poll(nowMs: number): boolean {
    const wasOn = this.#isOn;
    this.#isOn = !this.#replica.isLeader && nowMs - this.#searchedAtMs >= this.#remembersMs;
    return wasOn && !this.#isOn;
  }

  /**
   * Returns the ranges to skip. Sealed records without searchable columns are never skipped, because the sealer does
   * not revisit them.
   */
  leftOf(stream: StreamView): SeqRange[] {
    const tail = this.#isOn ? tailOf(stream, this.#replica.machine.segments.of(stream.id).at(-1)) : undefined;
    return tail === undefined ? [] : [{ fromSeq: tail.fromSeq, toSeq: stream.nextSeq }];
  }
}
