/** The metadata leader's record of when each node was last seen, and since when it has been up. See `Liveness`. */
import type { NodeId } from '../../../lib/base/ids.js';
import type { Liveness } from '../../../core/metadata/index.js';

interface Fitness {
  readonly isFit: boolean;
  readonly takesReplicas: boolean;
}

interface Seen extends Partial<Fitness> {
  readonly lastSeenMs: number;
  readonly upSinceMs: number;
}

export class LivenessTracker {
  readonly #seen = new Map<NodeId, Seen>();

  /** Forgets all nodes, so that a new leader treats every node as last seen when its leadership began. */
  reset(): void {
    this.#seen.clear();
  }

  /** @param alive the nodes that are alive now */
  observe(nodes: Iterable<NodeId>, alive: ReadonlyMap<NodeId, Fitness>, nowMs: number): Liveness {
    const known = new Set(nodes);
    for (const nodeId of this.#seen.keys()) if (!known.has(nodeId)) this.#seen.delete(nodeId);
    for (const nodeId of known) {
      const before = this.#seen.get(nodeId);
      const fitness = alive.get(nodeId);
      const lastSeenMs = fitness === undefined ? (before?.lastSeenMs ?? nowMs) : nowMs;
      // An unfit node is treated like one that has just returned.
      const upSinceMs = fitness?.isFit === true ? (before?.upSinceMs ?? nowMs) : nowMs;
      this.#seen.set(nodeId, { ...fitness, lastSeenMs, upSinceMs });
    }
    return { nowMs, nodes: new Map(this.#seen) };
  }
}
