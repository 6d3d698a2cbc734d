/** What must hold of the cluster's table, whichever node shows it: looked at each time that one does. */
import { crc32 } from 'node:zlib';
import type { NodeId } from '../../src/lib/base/ids.js';
import {
  encodePartitionTable,
  type ClusterState,
  type NodeView,
  type PartitionView,
} from '../../src/core/metadata/index.js';
import type { Verdict } from './verdict.js';

/**
 * Who has an incarnation, and from which version of the table on the cluster does not take it any more. Versions come in any order: a
 * node that lags, and applies few entries at a time, shows some that nobody has shown before.
 */
interface Incarnation {
  readonly nodeId: number;
  retiredSince: number;
}

export class TableChecker {
  /** A node from another history may show other tables up to this version. */
  forkedUpTo = 0;
  readonly #verdict: Verdict;
  readonly #onFeatureLevel: (level: number) => void;
  /** CRC-32 of the table of each version. */
  readonly #digests = new Map<number, number>();
  readonly #incarnations = new Map<string, Incarnation>();
  /** The node of each replica id, by partition. */
  readonly #holders = new Map<number, Map<number, number>>();
  /** Replica ids that were members of their groups, by partition, each with the first version of the table that says so. */
  readonly #settled = new Map<number, Map<number, number>>();
  #newest: ClusterState | undefined;

  /** @param onFeatureLevel called when the cluster's feature level has risen */
  constructor(verdict: Verdict, onFeatureLevel: (level: number) => void) {
    this.#verdict = verdict;
    this.#onFeatureLevel = onFeatureLevel;
  }

  /** Undefined before there is one. */
  get newest(): ClusterState | undefined {
    return this.#newest;
  }

  /** As the newest table has it. */
  node(id: number): NodeView | undefined {
    return this.#newest?.nodes.get(id as NodeId);
  }

  /** A node shows the table as it has applied it, or as others gave it to it. */
  see(nodeId: number, state: ClusterState): void {
    const { tableVersion } = state;
    const digest = crc32(encodePartitionTable(state));
    const known = this.#digests.get(tableVersion);
    this.#verdict.require(
      known === undefined || known === digest || tableVersion <= this.forkedUpTo,
      'one-table-a-version',
      () => `node ${nodeId} shows another table of version ${tableVersion} than a node before`,
    );
    if (known !== undefined) return;
    this.#digests.set(tableVersion, digest);
    this.#checkIncarnations(state);
    for (const partition of state.partitions.values()) {
      this.#checkHolders(partition);
      this.#checkMoves(partition, state);
    }
    if (tableVersion <= (this.#newest?.tableVersion ?? 0)) return;
    const before = this.#newest?.featureLevel ?? state.featureLevel;
    this.#newest = state;
    this.#checkFeatureLevel(state, before);
  }

  /** It never goes back, and every member's build supports it. */
  #checkFeatureLevel({ featureLevel, nodes }: ClusterState, before: number): void {
    const older = [...nodes.values()].find((node) => node.state !== 'removed' && node.featureLevel < featureLevel);
    this.#verdict.require(
      featureLevel >= before && older === undefined,
      'builds-support-the-feature-level',
      () =>
        `the cluster goes from feature level ${before} to ${featureLevel}; node ${older?.id} supports ${older?.featureLevel}`,
    );
    if (featureLevel > before) this.#onFeatureLevel(featureLevel);
  }

  #checkIncarnations({ nodes, tableVersion }: ClusterState): void {
    for (const { id, incarnation, retiredIncarnations } of nodes.values()) {
      const known = this.#incarnations.get(incarnation);
      this.#verdict.require(
        known === undefined || (known.nodeId === id && tableVersion < known.retiredSince),
        'one-owner-of-an-incarnation',
        () =>
          `node ${id} has incarnation ${incarnation}, which ${known?.nodeId === id ? 'was retired' : `node ${known?.nodeId} has`}`,
      );
      if (known === undefined)
        this.#incarnations.set(incarnation, { nodeId: id, retiredSince: Number.POSITIVE_INFINITY });
      for (const retired of retiredIncarnations) {
        const retiredSince = Math.min(tableVersion, this.#incarnations.get(retired)?.retiredSince ?? tableVersion);
        this.#incarnations.set(retired, { nodeId: id, retiredSince });
      }
    }
  }

  /** A replica id stands for one log and its votes, on one node. */
  #checkHolders({ id, replicas, nextReplicaId }: PartitionView): void {
    const holders = this.#holders.get(id) ?? new Map<number, number>();
    this.#holders.set(id, holders);
    for (const { replicaId, nodeId } of replicas) {
      const known = holders.get(replicaId);
      this.#verdict.require(
        replicaId < nextReplicaId && (known === undefined || known === nodeId),
        'one-node-a-replica-id',
        () => `partition ${id}: replica ${replicaId} is on node ${nodeId}, and was on node ${known}`,
      );
      holders.set(replicaId, nodeId);
    }
  }

  /**
   * Besides those that a lost disk has taken, one voter comes and one that was there goes at a time (one that never arrived
   * may be sent elsewhere, and to a single voter two come together); and none is on a node that was removed.
   */
  #checkMoves({ id, replicas }: PartitionView, { nodes, tableVersion }: ClusterState): void {
    if (id === 0) return;
    const lost = replicas.filter(({ state }) => state === 'lost').length;
    const settled = this.#settled.get(id) ?? new Map<number, number>();
    this.#settled.set(id, settled);
    const settledSince = (replicaId: number): number => settled.get(replicaId) ?? Number.POSITIVE_INFINITY;
    for (const { state, replicaId } of replicas)
      if (state === 'settled') settled.set(replicaId, Math.min(tableVersion, settledSince(replicaId)));
    const voters = replicas.filter(({ role }) => role === 'voter');
    const isAlone = voters.filter(({ state }) => state === 'settled').length === 1;
    for (const state of ['joining', 'leaving'] as const) {
      const moving = voters.filter((replica) => {
        return replica.state === state && (state === 'joining' || settledSince(replica.replicaId) < tableVersion);
      }).length;
      this.#verdict.require(
        moving <= (isAlone && state === 'joining' ? 2 : 1) + lost,
        'one-replica-of-a-group-moves',
        () => `partition ${id}: ${moving} replicas are ${state}, and ${lost} lost`,
      );
    }
    const astray = replicas.find(({ nodeId, state }) => state !== 'lost' && nodes.get(nodeId)?.state === 'removed');
    this.#verdict.require(
      astray === undefined,
      'removed-nodes-hold-nothing',
      () => `partition ${id}: replica ${astray?.replicaId} is on node ${astray?.nodeId}, which was removed`,
    );
  }
}
