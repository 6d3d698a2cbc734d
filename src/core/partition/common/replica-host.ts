import type { LogboomError } from '../../../lib/base/errors.js';
import type { Lsn, NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { LinkBacklog } from '../../../lib/base/link-backlog.js';
import type { RaftEntry, WireMessage, StorageFault } from '../../raft/types.js';
import type { PartitionLog } from '../../wal/index.js';
import type { ReplicaTransport } from './types.js';

/** The services that a node provides to its replicas. */
export interface ReplicaHost {
  /** Sends each message to the replica that it names. May drop messages. */
  send(partitionId: PartitionId, messages: readonly WireMessage[]): void;
  ask: ReplicaTransport['ask'];
  /** See `ReplicaTransport.backlog`. */
  readonly backlogTo: (replicaId: ReplicaId) => LinkBacklog | undefined;
  /** Runs `work` once, at the end of this event loop turn, after the work that was queued earlier. */
  atEndOfTurn(work: () => void): void;
  /** Backpressure: returns a promise to await while unflushed state exceeds the node's memory budget. */
  awaitCapacity(): Promise<void> | undefined;
  nodesKnown(): number;
  /** Whether another node is known to have gone on with a disk that went back in time. */
  hasSeenFork(): boolean;
  /** See manager/trimmed-terms.ts. */
  readonly trimmedTerms: {
    beforeTrim(log: PartitionLog, trimPoint: Lsn): void;
    lowerBound(log: PartitionLog, lsn: Lsn): number;
  };
  /** The reason why appends are rejected now; undefined if they are accepted. */
  appendsRefused(): LogboomError | undefined;
  /** The current fault of the WAL's disk, if any. */
  storageFault(): StorageFault | undefined;
  /** Reserves WAL space for entries from a leader. Returns false if there is not enough. */
  takeSpaceFor(entries: readonly RaftEntry[]): boolean;
  /** Whether the node rejects appends to keep its remaining disk space for operations that free space. */
  isShortOfSpace(): boolean;
  /** Returns true if there is no storage fault and the node is not short of space. */
  isSound(): boolean;
  /** This is undefined if quiescence is disabled. */
  readonly nodeHeartbeats: ReplicaNodeHeartbeats | undefined;
  /** The replica has quiesced and needs no ticks, or has woken. A replica starts awake. */
  onQuiet(partitionId: PartitionId, isQuiet: boolean): void;
  onFault(partitionId: PartitionId, error: Error): void;
}

/** A replica's view of the node heartbeats: this node's epoch, and those of the other members' nodes. */
export interface ReplicaNodeHeartbeats {
  readonly epoch: number;
  /** Changes this node's epoch, which wakes quiesced replicas on other nodes. See src/core/raft/quiet.ts. */
  withdraw(): void;
  nodeOf(replicaId: ReplicaId): NodeId | undefined;
  epochOf(nodeId: NodeId): number | undefined;
}
