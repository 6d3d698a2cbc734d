/** What a replica needs of the node that hosts it. */
import type { LogboomError } from '../../base/errors.js';
import type { NodeId, PartitionId, ReplicaId } from '../../base/ids.js';
import type { WireMessage, StorageFault } from '../../raft/types.js';
import type { ReplicaTransport } from './types.js';

/** What a replica needs from the node around it. */
export interface ReplicaHost {
  /** Sends to the replicas named in the messages; may drop. */
  send(partitionId: PartitionId, messages: readonly WireMessage[]): void;
  ask: ReplicaTransport['ask'];
  /** Calls back once, in this turn of the event loop, after those that were given before. */
  atEndOfTurn(work: () => void): void;
  /** Waits until the node's memory for unflushed state has room. */
  awaitRoom(): Promise<void> | undefined;
  nodesKnown(): number;
  /** Why appends are refused now; undefined when they are not. */
  appendsRefused(): LogboomError | undefined;
  /** What is wrong with the disk of the node's log. */
  storageFault(): StorageFault | undefined;
  /** Whether the node takes no appends, to keep the space that is left for what frees some. */
  isShortOfSpace(): boolean;
  /** Neither of the two before: nothing is wrong with the disk. */
  isSound(): boolean;
  /** Of this node; undefined where groups do not fall quiet. */
  readonly nodeHeartbeats: ReplicaNodeHeartbeats | undefined;
  /** The replica has fallen quiet, and needs no ticks, or has woken. One that starts is awake. */
  onQuiet(partitionId: PartitionId, isQuiet: boolean): void;
  onFault(partitionId: PartitionId, error: Error): void;
}

/** What a replica knows of the nodes that the others of its group are on. */
export interface ReplicaNodeHeartbeats {
  readonly epoch: number;
  /** What the node promises with its epoch cannot be kept: it takes another. */
  withdraw(): void;
  nodeOf(replicaId: ReplicaId): NodeId | undefined;
  epochOf(nodeId: NodeId): number | undefined;
}
