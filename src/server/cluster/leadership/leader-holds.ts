/**
 * Keeps leader balancing from undoing an operator's transfer. The new leader has the hold, in memory, so it outlasts a
 * change of the metadata leader and a restart of the former leader.
 */
import * as z from 'zod';
import { isLogboomError } from '../../../lib/base/errors.js';
import { asPartitionId, type NodeId, type PartitionId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { PeerCalls } from '../peers/cluster-links.js';
import { serveJsonCall, type JsonCall } from '../peers/json-call.js';

const requestSchema = z.object({ partitionId: z.int().min(0).transform(asPartitionId), holdMs: z.int().min(0) });
type HoldRequest = z.infer<typeof requestSchema>;

export class LeaderHolds {
  readonly #clock: Clock;
  readonly #nodeId: NodeId;
  readonly #untilMs = new Map<PartitionId, number>();
  readonly #askPeer: JsonCall<HoldRequest, void>;

  constructor(clock: Clock, nodeId: NodeId, peers: PeerCalls) {
    this.#clock = clock;
    this.#nodeId = nodeId;
    this.#askPeer = serveJsonCall(peers, {
      name: 'hold-leader',
      request: requestSchema,
      answer: z.void(),
      handle: async (request) => this.#setHere(request),
    });
  }

  has(partitionId: PartitionId): boolean {
    return this.#clock.monotonicMs() < (this.#untilMs.get(partitionId) ?? Number.NEGATIVE_INFINITY);
  }

  /** A time of 0 ends the hold. Returns false if the node does not answer, or is of release 0.4.0. */
  async set(nodeId: NodeId, partitionId: PartitionId, holdMs: number): Promise<boolean> {
    try {
      if (nodeId === this.#nodeId) this.#setHere({ partitionId, holdMs });
      else await this.#askPeer(nodeId, { partitionId, holdMs });
      return true;
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return false;
    }
  }

  #setHere({ partitionId, holdMs }: HoldRequest): void {
    this.#untilMs.set(partitionId, this.#clock.monotonicMs() + holdMs);
  }
}
