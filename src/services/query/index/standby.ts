/**
 * Whether a replica leaves the tails of its streams to the sealer. Searches go to the leader, so a follower that indexed them would
 * build every record for nothing. When it comes to lead, it has about a segment of each stream to make up, and the
 * incompressible tails, which the sealer usually skips.
 */
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import { tailOf } from '../../../core/sealing/seal-choice.js';
import type { StreamView } from '../../../core/streams/index.js';
import type { SeqRange } from '../common/records.js';

export class Standby {
  readonly #replica: StreamsReplica;
  readonly #remembersMs: number;
  #searchedAtMs = -Infinity;
  /** As of the last survey. */
  #isOn = true;

  /** @param remembersMs how long a follower goes on indexing after a search; SQL reads the replica of the node that was asked */
  constructor(replica: StreamsReplica, remembersMs: number) {
    this.#replica = replica;
    this.#remembersMs = remembersMs;
  }

  noteSearch(nowMs: number): void {
    this.#searchedAtMs = nowMs;
  }

  /** It is told once a survey, and answers whether the standby has just ended. */
  survey(nowMs: number): boolean {
    const wasOn = this.#isOn;
    this.#isOn = !this.#replica.isLeader && nowMs - this.#searchedAtMs >= this.#remembersMs;
    return wasOn && !this.#isOn;
  }

  /** Sealed records that cannot be searched are never left, because the sealer does not come back to them. */
  leftOf(stream: StreamView): SeqRange[] {
    const tail = this.#isOn ? tailOf(stream, this.#replica.machine.segments.of(stream.id).at(-1)) : undefined;
    return tail === undefined ? [] : [{ fromSeq: tail.fromSeq, toSeq: stream.nextSeq }];
  }
}
