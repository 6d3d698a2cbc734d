/** What a node sees of the cluster around it. */
import type { Environment } from '../../src/lib/base/ports/environment.js';
import type { Cause } from '../../src/lib/proto/generated/logboom/v1/cluster.js';
import type {
  PartitionManager,
  ReplicaObserver,
  ReplicaStart,
  RepositoryAccess,
  RepositoryPin,
} from '../../src/core/partition/index.js';
import type { WireMessage } from '../../src/core/raft/types.js';
import type { StreamsResult } from '../../src/core/streams/index.js';
import type { ClusterChecker } from '../checkers/cluster-checker.js';
import type { TableChecker } from '../checkers/table-checker.js';
import type { Verdict } from '../checkers/verdict.js';
import type { ObservedMachine } from '../clients/observed-machine.js';
import type { RandomStream } from '../engine/random.js';
import type { World } from '../engine/world.js';
import type { SimulationMutant } from '../mutants/adapter-mutants.js';
import type { Network } from '../network/network.js';
import type { LinkFabric } from '../network/simulated-links.js';
import type { Sockets } from '../network/sockets.js';
import type { StaleMessages } from '../network/stale-messages.js';
import type { NodeSettings, OperationCrash, Plan } from '../plan.js';
import type { DiskFault, DiskOperation } from '../simulated-disk.js';
import type { SimulatedStoreProvider } from '../simulated-ordered-store.js';
import type { NodeClock } from './node-clock.js';
import type { AccessBook } from '../access/access-book.js';
import type { AlertWorld } from '../alerts/alert-world.js';
import type { ExportWorld } from '../exports/export-world.js';
import type { OutagePeriod } from './object-outages.js';
import type { SharedObjects } from './shared-objects.js';

/** The server's partitions, as one process runs them. */
export type Manager = PartitionManager<StreamsResult, ObservedMachine>;

/** The file of a segment that a node builds, with its first seq and the LSN of its last batch. */
export interface Build {
  readonly id: number;
  readonly fromSeq: number;
  readonly lastLsn: number;
}

/** Sees what nodes do to the files and objects of segments. */
interface SegmentWatcher {
  /** It may answer a fault of the operation. */
  diskOperation(node: Machine, operation: DiskOperation): DiskFault | undefined;
  /** Returns the time that the build takes. */
  builds(nodeId: number, build: Build): number;
  request(nodeId: number, kind: string, name: string): void;
}

/** A machine, as the server's process on it and those who send it messages see it. */
export interface Machine {
  readonly id: number;
  readonly clock: NodeClock;
  readonly stores: SimulatedStoreProvider;
  /** Undefined where nothing is archived. */
  readonly repository:
    | {
        /** The repository that its process has seen last. */
        readonly recordedId: string;
        /** What the node reports about it. */
        readonly problem: Cause | undefined;
        whyUnseen(partitionId: number, lsn: number): string | undefined;
        connect(
          environment: Environment,
          clock: NodeClock,
          clusterId: string,
          pin?: () => RepositoryPin,
        ): RepositoryAccess;
        stop(): Promise<void>;
      }
    | undefined;
  /** Of all its replicas, where the simulator wires them together. */
  readonly replicaId: number;
  readonly state: 'down' | 'starting' | 'up' | 'stopping';
  /** Of the process that runs, or ran last. */
  readonly settings: NodeSettings;
  readonly manager: Manager | undefined;
}

export interface Surroundings {
  readonly world: World;
  readonly plan: Plan;
  readonly network: Network;
  /** Undefined where no old messages are delivered. */
  readonly staleMessages: StaleMessages | undefined;
  readonly verdict: Verdict;
  readonly checker: ClusterChecker;
  readonly failovers: {
    fault(forMs?: number): void;
    connectionBroke(from: number, to: number, why: string): void;
  };
  readonly mutant: SimulationMutant | undefined;
  readonly faultsOn: boolean;
  /** That have happened. */
  readonly operationCrashes: OperationCrash[];
  /** What this replica sends gets lost. */
  readonly unheard: { readonly nodeId: number; readonly partitionId: number } | undefined;
  readonly fabric: LinkFabric;
  readonly sockets: Sockets;
  readonly tables: TableChecker;
  /** Undefined in a run without sealing. */
  readonly segments: SegmentWatcher | undefined;
  /** What the snapshot repository holds. */
  readonly objects: SharedObjects;
  /** Undefined in a run without an export. */
  readonly exports: ExportWorld | undefined;
  readonly alerts: AlertWorld | undefined;
  readonly access: AccessBook | undefined;
  /** For everybody; the last one, over or not. */
  readonly objectsOutage: OutagePeriod | undefined;
  /** One stream a subsystem: asking for it again goes on with it. */
  random(subsystem: string): RandomStream;
  readonly nodes: readonly Machine[];
  nodeOfReplica(partitionId: number, replicaId: number): Machine | undefined;
  createMachine(nodeId: number, partitionId: number): ObservedMachine;
  /** The node was told that it was removed, and has ended. */
  nodeExpelled(nodeId: number): void;
  /** The node refuses its data: someone is to replace it. */
  replaceLater(nodeId: number): void;
  count(what: string, by?: number): void;
  /** An event for the time line; node 0 is the cluster. */
  note(nodeId: number, text: string): void;
  /** Whether a time line is made: what nothing else needs is collected then. */
  readonly isWatched: boolean;
  /** As `note`, for the time line alone: it is no part of the trace. */
  remark(nodeId: number, text: string): void;
  /** The same of a step of a replica: one of very many. */
  tell(nodeId: number, partitionId: number, text: string): void;
  /** For `PartitionManagerOptions.observe`. */
  observe(nodeId: number, start: ReplicaStart): ReplicaObserver;
  /** A message as it is sent. */
  checkSent(partitionId: number, message: WireMessage): void;
  /** A message as it is delivered. */
  trace(nodeId: number, partitionId: number, message: WireMessage): void;
}
