/** Since when the leader of the metadata hears of which node; see `Liveness`. */
import type { NodeId } from '../../base/ids.js';
import type { Liveness } from '../../metadata/index.js';

interface Seen {
  readonly lastSeenMs: number;
  readonly upSinceMs: number;
  readonly mayLead: boolean;
}

export class NodeLiveness {
  readonly #seen = new Map<NodeId, Seen>();

  /** Nobody was heard of before: a new leader begins with its own start as everybody's last sign of life. */
  reset(): void {
    this.#seen.clear();
  }

  /** @param alive nodes of which there is a sign of life now, and whether they may be given leaderships */
  observe(nodes: Iterable<NodeId>, alive: ReadonlyMap<NodeId, { readonly mayLead: boolean }>, nowMs: number): Liveness {
    const known = new Set(nodes);
    for (const nodeId of this.#seen.keys()) if (!known.has(nodeId)) this.#seen.delete(nodeId);
    for (const nodeId of known) {
      const before = this.#seen.get(nodeId);
      const mayLead = alive.get(nodeId)?.mayLead !== false;
      if (before === undefined) this.#seen.set(nodeId, { lastSeenMs: nowMs, upSinceMs: nowMs, mayLead });
      else if (!alive.has(nodeId)) this.#seen.set(nodeId, { ...before, upSinceMs: nowMs, mayLead });
      // As one that has just come back: it has no room for appends, or is about to stop.
      else if (!mayLead) this.#seen.set(nodeId, { lastSeenMs: nowMs, upSinceMs: nowMs, mayLead });
      else this.#seen.set(nodeId, { lastSeenMs: nowMs, upSinceMs: before.upSinceMs, mayLead });
    }
    return { nowMs, nodes: new Map(this.#seen) };
  }
}
