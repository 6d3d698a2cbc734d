/** The metadata leader's record of when each node was last seen, and since when it has been up. See `Liveness`. */
import type { NodeId } from '../../../lib/base/ids.js';
import type { Liveness } from '../../../core/metadata/index.js';

interface Seen {
  readonly lastSeenMs: number;
  readonly upSinceMs: number;
  readonly mayLead: boolean;
}

export class LivenessTracker {
  readonly #seen = new Map<NodeId, Seen>();

  /** Forgets all nodes, so that a new leader treats every node as last seen when its leadership began. */
  reset(): void {
    this.#seen.clear();
  }

  /** @param alive the nodes that are alive now, and whether they may be given leaderships */
  observe(nodes: Iterable<NodeId>, alive: ReadonlyMap<NodeId, { readonly mayLead: boolean }>, nowMs: number): Liveness {
    const known = new Set(nodes);
    for (const nodeId of this.#seen.keys()) if (!known.has(nodeId)) this.#seen.delete(nodeId);
    for (const nodeId of known) {
      const before = this.#seen.get(nodeId);
      const mayLead = alive.get(nodeId)?.mayLead !== false;
      if (before === undefined) this.#seen.set(nodeId, { lastSeenMs: nowMs, upSinceMs: nowMs, mayLead });
      else if (!alive.has(nodeId)) this.#seen.set(nodeId, { ...before, upSinceMs: nowMs, mayLead });
      // A node that is short of disk space or about to stop is treated like one that has just returned.
      else if (!mayLead) this.#seen.set(nodeId, { lastSeenMs: nowMs, upSinceMs: nowMs, mayLead });
      else this.#seen.set(nodeId, { lastSeenMs: nowMs, upSinceMs: before.upSinceMs, mayLead });
    }
    return { nowMs, nodes: new Map(this.#seen) };
  }
}
