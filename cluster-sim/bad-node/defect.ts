import type { RandomStream } from '../engine/random.js';
import type { Cluster } from '../nodes/cluster.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Plan } from '../plan.js';

export interface DefectParts {
  readonly cluster: Cluster;
  /** The node to spoil. Another fault may have stopped or paused it. */
  readonly node: SimulatedNode;
  readonly random: RandomStream;
}

/** One way in which a node is up but wrong. */
export interface Defect {
  readonly name: string;
  /** The counts that show the server's reaction. A range of seeds fails if one of them stays 0. */
  readonly required?: readonly string[];
  /** Adapts the seed's plan, which already has its `badNode`. */
  readonly adapt?: (plan: Plan, random: RandomStream) => Plan;
  /** Spoils the node. Returns the function that mends it when the faults end. */
  readonly spoil: (parts: DefectParts) => () => void;
}
