/**
 * Decides when the metadata leader chooses the preferred leaders of busy partitions anew. Idle partitions even out the
 * counts (`nextMove`), so the two rules never undo each other's work.
 */
import { fifthFeatureLevel } from '../../../lib/base/feature-level.js';
import {
  clusterSettings,
  leadersByLoad,
  meanLoad,
  preferredLeaderMove,
  presentNodes,
  verdictOn,
  type ClusterState,
  type Liveness,
  type LoadedPartition,
  type LoadSample,
  type Move,
  type PartitionView,
} from '../../../core/metadata/index.js';
import { handicapOf } from '../fitness/fitness.js';
import { loadSamplesMax } from '../leadership/append-load.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { Leaders } from '../leadership/leaders.js';
import type { NodeLeadership } from '../leadership/node-leadership.js';
import type { TransferPauses } from '../leadership/transfer-pauses.js';

/** An imbalance must show in each of this many equal periods, and a period has at least one sample. */
const periods = 4;
/** A node that has just started knows the load after this many samples. */
const startSamples = 3;

export interface LoadBalancerParts {
  readonly leadership: Pick<NodeLeadership, 'causesOf' | 'isHeld' | 'load'>;
  readonly leaders: Pick<Leaders, 'leaderOf'>;
  readonly pauses: Pick<TransferPauses, 'of'>;
}

export class LoadBalancer {
  readonly #parts: LoadBalancerParts;
  /** The nodes that could lead at the last check, as a key. It is undefined while this node is not the metadata leader. */
  #candidates: string | undefined;
  /** Only samples after this one count, because the nodes or the leaders have changed then. */
  #sinceSample = 0;
  #checkedSample = 0;
  /** This doubles with each change, so a load that keeps shifting is followed ever more slowly. */
  #samplesNeeded = periods;
  #hasSeenMoves = false;

  constructor(parts: LoadBalancerParts) {
    this.#parts = parts;
  }

  reset(): void {
    this.#candidates = undefined;
  }

  /** Returns the partitions whose preferred leaders must not change for the sake of the counts. */
  pinned(state: ClusterState): ReadonlySet<PartitionId> {
    const { load } = this.#parts.leadership;
    if (!balancesLoad(state)) return new Set();
    // After a restart of all nodes, uneven counts may be due to a load that is about to return.
    if (load.samplesTaken < startSamples) {
      this.#hasSeenMoves ||= ![...state.partitions.values()].every(isAtRest);
      if (!this.#hasSeenMoves) return new Set(state.partitions.keys());
    }
    return load.busy;
  }

  /** Returns the changes of preferred leaders that are due. They help only together, so all are to be proposed. */
  moves(state: ClusterState, liveness: Liveness): readonly Move[] {
    const { samplesTaken } = this.#parts.leadership.load;
    const candidates = this.#steadyCandidates(state, liveness);
    const key = candidates?.join();
    if (key === undefined || key !== this.#candidates) {
      this.#sinceSample = samplesTaken;
      this.#samplesNeeded = periods;
    }
    this.#candidates = key;
    const available = Math.min(samplesTaken - this.#sinceSample, loadSamplesMax);
    if (candidates === undefined || available < this.#samplesNeeded || samplesTaken === this.#checkedSample) return [];
    this.#checkedSample = samplesTaken;
    if (available === loadSamplesMax) this.#samplesNeeded = periods;
    const moves = this.#plan(state, new Set(candidates), available);
    if (moves.length > 0) {
      this.#sinceSample = samplesTaken;
      this.#samplesNeeded = Math.min(2 * this.#samplesNeeded, loadSamplesMax);
    }
    return moves;
  }

  /**
   * Returns undefined while a node is away or has just returned. It will get its leaderships back, so balancing the
   * others meanwhile would have to be undone. A dead node, or an unfit one, may stay so for long.
   */
  #steadyCandidates(state: ClusterState, liveness: Liveness): NodeId[] | undefined {
    if (!balancesLoad(state)) return undefined;
    const settings = clusterSettings(state.settings);
    const candidates: NodeId[] = [];
    for (const { id } of presentNodes(state).filter((node) => node.state === 'active')) {
      const verdict = verdictOn(id, liveness, settings);
      if (verdict === 'steady') candidates.push(id);
      else if (verdict !== 'dead' && liveness.nodes.get(id)?.isFit !== false) return undefined;
    }
    return candidates;
  }

  /** The last samples show a new imbalance soonest, and all of them together show one of a load that comes in bursts. */
  #plan(state: ClusterState, candidates: ReadonlySet<NodeId>, available: number): readonly Move[] {
    const { load } = this.#parts.leadership;
    const busy = [...load.busy].flatMap((id) => state.partitions.get(id) ?? []);
    const loaded = busy.flatMap((partition) => this.#loaded(partition, candidates) ?? []);
    for (const count of new Set([this.#samplesNeeded, available - (available % periods)])) {
      const chosen = leadersByLoad(loaded, inPeriods(load.recent(count)), load.scale.busyLoad);
      if (chosen.size === 0) continue;
      return busy.flatMap((partition) => {
        const to = chosen.get(partition.id);
        return to === undefined ? [] : preferredLeaderMove('leader-load', partition, to);
      });
    }
    return [];
  }

  /**
   * A partition counts for its preferred leader, unless that cannot take it. This also holds during an operator's
   * transfer, so that the balancer neither fills the node that the operator has emptied, nor has to undo anything later.
   */
  #loaded(partition: PartitionView, candidates: ReadonlySet<NodeId>): LoadedPartition | undefined {
    const { leadership, leaders, pauses } = this.#parts;
    const { id, replicas } = partition;
    const voters = replicas.filter(({ role, state }) => role === 'voter' && state === 'settled');
    const able = voters.filter(
      ({ nodeId, replicaId }) =>
        candidates.has(nodeId) && !pauses.of(id).has(replicaId) && handicapOf(leadership.causesOf(nodeId), id) === 0,
    );
    const leader = able[0] === voters[0] ? able[0]?.nodeId : leaders.leaderOf(id);
    const targets = isAtRest(partition) && !leadership.isHeld(id) ? able.map(({ nodeId }) => nodeId) : [];
    return leader === undefined ? undefined : { id, leader, nodes: replicas.map(({ nodeId }) => nodeId), targets };
  }
}

/** A node of 0.4.0 reports no load, and as the metadata leader it would restore the balance by count. */
const balancesLoad = ({ featureLevel }: ClusterState): boolean => featureLevel >= fifthFeatureLevel;

const isAtRest = ({ replicas }: PartitionView): boolean => replicas.every(({ state }) => state === 'settled');

function inPeriods(samples: readonly LoadSample[]): LoadSample[] {
  const length = samples.length / periods;
  return Array.from({ length: periods }, (_, index) => meanLoad(samples.slice(index * length, (index + 1) * length)));
}
