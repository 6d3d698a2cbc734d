/** Tracks node heartbeats, which replace the Raft heartbeats of quiesced groups. src/core/raft/quiet.ts has the argument. */
import type { NodeId } from '../../../lib/base/ids.js';
import type { Random } from '../../../lib/base/ports/random.js';

export interface NodeHeartbeatsParts {
  readonly random: Random;
  /** A node is silent if no heartbeat has arrived for more than this many ticks. */
  readonly silentAfterTicks: number;
  /** Called when a node has sent no heartbeat for `ticks`, or with 0 when its epoch has changed. */
  readonly onSilence: (nodeId: NodeId, ticks: number) => void;
}

interface Heard {
  readonly epoch: number;
  readonly atTick: number;
}

/** The number of epoch changes that a process can make before it could reuse an epoch of another process of this node. */
const epochsOfOneProcess = 2 ** 20;

/** Whether two epochs of a node come from one process. */
export const isSameProcess = (one: number, other: number): boolean =>
  Math.floor(one / epochsOfOneProcess) === Math.floor(other / epochsOfOneProcess);

export class NodeHeartbeats {
  readonly #parts: NodeHeartbeatsParts;
  readonly #heard = new Map<NodeId, Heard>();
  #ticks = 0;
  #epoch: number;

  constructor(parts: NodeHeartbeatsParts) {
    this.#parts = parts;
    this.#epoch = 1 + parts.random.nextUint32() * epochsOfOneProcess;
  }

  /** This node's epoch. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Changes this node's epoch, which wakes quiesced replicas on other nodes. */
  withdraw(): void {
    this.#epoch += 1;
  }

  /** The epoch of the node's last heartbeat; undefined if that heartbeat has expired, or none was received. */
  epochOf(nodeId: NodeId): number | undefined {
    return this.#heard.get(nodeId)?.epoch;
  }

  /** Records a heartbeat from another node. */
  hear(nodeId: NodeId, epoch: number): void {
    const before = this.#heard.get(nodeId);
    this.#heard.set(nodeId, { epoch, atTick: this.#ticks });
    if (before !== undefined && before.epoch !== epoch) this.#parts.onSilence(nodeId, 0);
  }

  tick(): void {
    this.#ticks += 1;
    for (const [nodeId, { atTick }] of this.#heard) {
      const ticks = this.#ticks - atTick;
      if (ticks <= this.#parts.silentAfterTicks) continue;
      this.#heard.delete(nodeId);
      this.#parts.onSilence(nodeId, ticks);
    }
  }
}
