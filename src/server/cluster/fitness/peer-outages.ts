/**
 * Finds the nodes that keep dropping out. A node's peers keep this record, because a crash would wipe its own, and
 * because it cannot tell its own outage from theirs. Node heartbeats arrive even while all partitions are idle.
 */
import type { NodeId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { isSameProcess } from '../../../core/partition/index.js';
import type { UnfitCause } from './fitness.js';
import { Probation } from './probation.js';

/** A silence of this many election timeouts usually costs a leader its leadership. */
const outageTimeouts = 1.5;
/** A node may falter while it starts or reconnects, so outages that end within this time count as one. */
const sameOutageMs = 5000;

export const outage: UnfitCause = {
  code: 'UNSTEADY',
  message: 'it has crashed, stalled or lost its network repeatedly',
};

export interface PeerOutagesParts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly electionTimeoutMs: number;
  /** The number of nodes in the cluster, with this one. */
  readonly memberCount: () => number;
  readonly onOutage: () => void;
}

interface Peer {
  readonly probation: Probation;
  epoch: number;
  heardMs: number;
  /** The time since which its heartbeats have arrived without a gap. */
  steadySinceMs: number;
  countedMs: number;
}

export class PeerOutages {
  readonly #parts: PeerOutagesParts;
  readonly #outageMs: number;
  /** A stall of this node may leave one peer just above `outageMs` and another just below, so a witness must stay well below. */
  readonly #gapMs: number;
  readonly #peers = new Map<NodeId, Peer>();

  constructor(parts: PeerOutagesParts) {
    this.#parts = parts;
    this.#outageMs = outageTimeouts * parts.electionTimeoutMs;
    this.#gapMs = this.#outageMs / 2;
  }

  /** The peers that have not been steady for long enough, each with a clause that says so. */
  get unsteady(): ReadonlyMap<NodeId, string> {
    const nowMs = this.#parts.clock.monotonicMs();
    return new Map(
      [...this.#peers].flatMap(([nodeId, { probation }]) =>
        probation.apply([], nowMs).map(({ message }) => [nodeId, message] as const),
      ),
    );
  }

  hear(nodeId: NodeId, epoch: number): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const peer = this.#peers.get(nodeId);
    if (peer === undefined) {
      const probation = new Probation();
      this.#peers.set(nodeId, { probation, epoch, heardMs: nowMs, steadySinceMs: nowMs, countedMs: -Infinity });
      return;
    }
    if (nowMs - peer.heardMs >= this.#outageMs || !isSameProcess(peer.epoch, epoch)) this.#returned(peer, nowMs);
    if (nowMs - peer.heardMs >= this.#gapMs) peer.steadySinceMs = nowMs;
    peer.epoch = epoch;
    peer.heardMs = nowMs;
  }

  forget(nodeId: NodeId): void {
    this.#peers.delete(nodeId);
  }

  /** Unless this node has heard a majority throughout the peer's absence, the outage may have been its own. */
  #returned(peer: Peer, nowMs: number): void {
    peer.steadySinceMs = nowMs;
    const heardThroughout = [...this.#peers.values()].filter(
      (other) => other !== peer && other.steadySinceMs <= peer.heardMs && nowMs - other.heardMs < this.#gapMs,
    );
    const hadMajority = 2 * (heardThroughout.length + 1) > this.#parts.memberCount();
    if (!hadMajority || nowMs - peer.countedMs < sameOutageMs) return;
    peer.countedMs = nowMs;
    peer.probation.begin(outage, nowMs);
    this.#parts.onOutage();
  }
}

/**
 * Judges this node by its peers' records. One peer is not enough, because the fault may be in the link between the two.
 * But one keeps the verdict up, because the others may have restarted and lost their records.
 *
 * @param complaints has an element for each peer, which is undefined if that peer finds this node steady
 */
export function unsteadiness(complaints: readonly (string | undefined)[], wasUnsteady: boolean): UnfitCause[] {
  const [message, ...others] = complaints.filter((complaint) => complaint !== undefined);
  const isMost = 2 * (others.length + 1) > complaints.length;
  return message !== undefined && (isMost || wasUnsteady) ? [{ code: 'UNSTEADY', message }] : [];
}
