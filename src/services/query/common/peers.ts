/** Knows the other replicas that a large scan may give shares to. Search and SQL use one instance. */
import { fifthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Counter } from '../../../lib/base/ports/metrics.js';
import type { NodeServiceParts } from '../../../server/api/index.js';
import type { RemoteNode } from '../../../server/cluster/index.js';

export interface SharingRule {
  /** A shard with fewer sealed blocks is never shared. */
  readonly blocksMin: number;
  /** A scan stays on its node until it has taken this long, and unless the rest would take as long again. */
  readonly largeMs: number;
  /** A share of several segments is sized to take at most this long. */
  readonly shareMsMax: number;
  /** A share is late once the scan has waited for it this much longer than it would take on this node. */
  readonly graceMs: number;
}

const defaultRule: SharingRule = { blocksMin: 64, largeMs: 50, shareMsMax: 500, graceMs: 500 };

/** A node gets no shares for this long after two late ones in a row. A single one may only have waited for a worker to start. */
const restMs = 10_000;

export type ShareOutcome = 'done' | 'failed' | 'late' | 'unneeded';

type Parts = Pick<NodeServiceParts, 'environment' | 'services' | 'cluster'>;

export class Peers {
  readonly rule: SharingRule;
  readonly clock: Clock;
  readonly #parts: Parts;
  readonly #shares: Counter;
  /** The nodes whose last share was late, with the time from which they get another. */
  readonly #late = new Map<NodeId, number>();

  constructor(parts: Parts, rule = defaultRule) {
    this.rule = rule;
    this.clock = parts.environment.clock;
    this.#parts = parts;
    this.#shares = parts.environment.metrics.counter(
      'logboom_query_shares_total',
      'Shares of large searches and SQL scans that this node gave to other replicas, by outcome: done, failed, late or unneeded.',
    );
  }

  /** The partition must have a replica on this node. */
  of(partition: PartitionId, streamId: number): RemoteNode[] {
    const { nodes, levelOfNode } = this.#parts.cluster;
    const { replicas = [] } = nodes.partitions.find(({ id }) => id === partition) ?? {};
    if (replicas.length < 2) return [];
    const sealed = this.#parts.services.router.replica(partition).machine.segments.of(streamId).total;
    if ((sealed?.blockCount ?? 0) < this.rule.blocksMin) return [];
    const nowMs = this.clock.monotonicMs();
    return nodes.known.flatMap(({ id, advertisedAddresses: [address] }) => {
      const hasReplica = replicas.some(({ nodeId, state }) => nodeId === id && state !== 'joining');
      // Release 0.4.0 would search the records between a share's ranges too.
      const isFit = levelOfNode(id) >= fifthFeatureLevel && nodes.isLinked(id) && (this.#late.get(id) ?? 0) <= nowMs;
      return hasReplica && isFit && address !== undefined ? [{ nodeId: id, address }] : [];
    });
  }

  note(nodeId: NodeId, outcome: ShareOutcome): void {
    this.#shares.add(1, { outcome });
    if (outcome === 'done') this.#late.delete(nodeId);
    if (outcome === 'late') this.#late.set(nodeId, this.#late.has(nodeId) ? this.clock.monotonicMs() + restMs : 0);
  }
}
