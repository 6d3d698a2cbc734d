/** The server's view of a partition replica. */
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Lsn, NodeId, PartitionId, ReplicaId, Term } from '../../../lib/base/ids.js';
import type { LinkBacklog } from '../../../lib/base/link-backlog.js';
import type { PurgeProgress, VersionsProgress } from '../../../lib/base/ports/purge.js';
import type { ColdSegments, SegmentReader, SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import type { StateMachine, StateReader } from '../../../lib/base/state-machine.js';
import type { WireMessage, Role } from '../../raft/types.js';
import type { SnapshotProgress } from '../../snapshot/index.js';
import type { StateHash, StateStoreVerification } from '../../state-store/index.js';
import type { ArchiveState } from './archive-state.js';
import type { TrimHold } from './trim-holds.js';
import type { WatermarkValues } from './watermarks.js';

export type TrimMode = 'archived' | 'persisted' | 'none';

/** The last entry of a replica's log at some moment. */
export interface LogEnd {
  readonly lsn: number;
  readonly term: number;
}

/** A snapshot that is being taken. */
export interface SnapshotInProgress {
  readonly lsn: Lsn | undefined;
  readonly progress: SnapshotProgress | undefined;
}

export type BootstrapProblemCode =
  'DISK_FULL' | 'LEADER_DAMAGED' | 'NO_MAJORITY' | 'NO_REPOSITORY' | 'NO_SNAPSHOT' | 'OTHER';

/** A replica that is fetching a snapshot. */
export interface BootstrapStatus {
  /** The leader's log begins after this LSN. */
  readonly neededLsn: Lsn;
  /** The LSN of the snapshot that is being fetched; undefined between attempts. */
  readonly snapshotLsn: Lsn | undefined;
  readonly progress: SnapshotProgress | undefined;
  /** The replica whose state is being fetched; undefined if the snapshot comes from the repository. */
  readonly fromReplica: ReplicaId | undefined;
  /** The sending replica is still scanning its state to build the manifest. `progress` then refers to that scan. */
  readonly isPreparing: boolean;
  /** Whether the replica is waiting for one of its node's import permits. */
  readonly isWaiting: boolean;
  /** The reason why the last attempt failed; empty if none has failed. */
  readonly problem: string;
  readonly problemCode: BootstrapProblemCode | undefined;
}

/** The age of the data that a restore from the repository would lose. */
export interface Unarchived {
  /** Age of the oldest applied command that is in no snapshot; undefined if there is none. */
  readonly ageMs: number | undefined;
  /** The limit below which automatic snapshots keep `ageMs`; undefined if they are off. */
  readonly ageMsMax: number | undefined;
}

/** The committed entries that a replica has not stored, or the rest of a snapshot that it fetches. */
export interface ReplicaLag {
  readonly replicaId: ReplicaId;
  readonly ageMs: number;
  readonly bytes: number;
  /** How fast `bytes` shrinks; undefined until it has been watched for long enough. */
  readonly gainBytesPerSecond: number | undefined;
}

export interface ReplicaStatus {
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
  readonly nodeId: NodeId;
  readonly role: Role | 'stopped';
  readonly leader: ReplicaId;
  readonly term: Term;
  /** First LSN of the log in use. It also reflects a trim that is not durable yet. */
  readonly firstLsn: Lsn;
  readonly durableLsn: Lsn;
  readonly commitLsn: Lsn;
  readonly appliedLsn: Lsn;
  readonly persistedLsn: Lsn;
  /** The LSN is undefined if no archived snapshot is known. A cluster then does not trim. */
  readonly archivedLsn: Lsn | undefined;
  /** The durable trim point. It never decreases, even across restarts. */
  readonly trimPoint: Lsn;
  readonly trimMode: TrimMode;
  readonly trimHolds: readonly TrimHold[];
  /** The messages of `trimHolds`, for display. */
  readonly trimHeldBecause: string;
  /** The group's trim point, as applied on this replica. The replica's own log may begin earlier. */
  readonly groupTrimPoint: Lsn;
  /** The name of the manifest of the newest archived snapshot; empty if there is none. */
  readonly archivedManifest: string;
  /** A snapshot that this replica, as the leader, is taking. */
  readonly snapshot: SnapshotInProgress | undefined;
  /** The reason why the last snapshot of this leader failed; empty when it did not. */
  readonly snapshotFailure: string;
  /** A snapshot that this replica is fetching, because its group no longer has the entries that it lacks. */
  readonly bootstrap: BootstrapStatus | undefined;
  /** This is undefined without a repository. */
  readonly unarchived: Unarchived | undefined;
  /** The lags that this replica has measured: those of its followers, or its own while it fetches a snapshot. */
  readonly lags: readonly ReplicaLag[];
  readonly stateHash: StateHash;
  readonly dirtyBytes: number;
  /** The reason why the replica has stopped, cannot lead or store entries, or has stalled applies; undefined if it is healthy. */
  readonly fault: string | undefined;
}

export interface TrimOutcome {
  /** The group's trim point after the call. For a dry run, the trim point that it would have. */
  readonly trimPoint: Lsn;
  readonly archivedLsn: Lsn;
  readonly mode: TrimMode;
  /** The reasons why the log is not trimmed further; empty if there are none. */
  readonly holds: readonly TrimHold[];
  /** The messages of `holds`, for display. */
  readonly heldBecause: string;
}

export interface AskOptions {
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
  readonly answerBytesMax: number;
}

/** Transport between the replicas of a group. */
export interface ReplicaTransport {
  /** The transport may lose, delay, repeat and reorder messages. */
  send(partitionId: PartitionId, messages: readonly WireMessage[]): void;
  /** What waits for the link to a replica's node; undefined if that is next to nothing. */
  backlog?(partitionId: PartitionId, to: ReplicaId): LinkBacklog | undefined;
  /**
   * Sends a request, and resolves with the response of `PartitionManager.answer` on the other replica's node. The
   * request may arrive more than once. The timeout does not cover the time for which a large response travels.
   *
   * @throws LogboomError the remote error; NODE_UNREACHABLE, LINK_CORRUPT, QUEUE_FULL, DEADLINE_EXCEEDED, CANCELLED
   */
  ask(partitionId: PartitionId, to: ReplicaId, request: Uint8Array, options: AskOptions): Promise<Uint8Array>;
}

/** Transport for node heartbeats. They may be lost, delayed or duplicated. */
export interface NodeHeartbeatTransport {
  /** The node that a replica is on; undefined when that is not known here. */
  nodeOf(partitionId: PartitionId, replicaId: ReplicaId): NodeId | undefined;
  /** Sends this node's heartbeat to every other node. */
  send(epoch: number): void;
}

export interface ProposalOptions {
  /** The command is small and gives disk space back, so it may use the rest of the WAL's segment when there is no space for another. */
  readonly freesSpace?: boolean;
}

export interface Applied<Result> {
  readonly lsn: Lsn;
  readonly result: Result;
}

/** A replica's sealed segments, as its readers see them. */
export interface ReadableSegments {
  readonly reads: SegmentReader;
  readonly cold: ColdSegments;
  readonly batchTools: Pick<Environment, 'compressor' | 'crc32'>;
  readonly files: {
    /** Whether the file is here, and not known to be damaged. */
    has(segment: SegmentRef): boolean;
    pathOf(segment: SegmentRef): string;
    /** Whether a file with the id is here, damaged or not. */
    hasId(id: number): boolean;
    /** Marks the file as damaged, which schedules its repair. */
    noteDamage(segment: SegmentRef, problem: string): void;
    /** Returns undefined if the file is not here, or has another hash, which is noted as damage. */
    readChecked(segment: SegmentRef): Promise<Uint8Array | undefined>;
    readonly damaged: readonly { readonly segment: SegmentRef }[];
    readonly directory: string;
  };
}

/** The operations of a replica that the server uses, for any state machine. */
export interface PartitionReplica<Result, Machine extends StateMachine<Result>> {
  readonly partitionId: PartitionId;
  /**
   * The state machine, for reads of its published in-memory state. The getter throws like `reader`, so use it for each
   * request.
   */
  readonly machine: Machine;
  /** The reader of the applied state. The object changes when the store is reopened, so get it for each request. */
  readonly reader: StateReader;
  readonly segments: ReadableSegments;
  /** Records bytes sent to clients, which count as load when snapshots are throttled. */
  served(bytes: number): void;
  readonly status: ReplicaStatus;
  readonly isLeader: boolean;
  /** Whether this replica leads or hears from its leader. A disconnected replica does not learn of new appends. */
  readonly hearsLeader: boolean;
  /** The monotonic time at which the last successful `awaitLinearizable` began; -Infinity if there was none. */
  readonly confirmedAtMs: number;
  /** The readable state is at least as new as `applied`. */
  readonly lsns: Pick<WatermarkValues, 'applied'>;
  /**
   * Proposes a command and resolves when it is durable on a quorum and applied here.
   *
   * @throws LogboomError NOT_LEADER, LEADERSHIP_LOST (outcome unknown), QUEUE_FULL, DISK_FULL, PARTITION_STOPPED,
   * SHUTTING_DOWN
   */
  propose(command: Uint8Array, options?: ProposalOptions): Promise<Applied<Result>>;
  /** How many more bytes the links to the followers take now. An append of `bytes` should wait while this is not positive. */
  linkRoom(bytes: number): number;
  /**
   * Calls back whenever the state machine publishes a change to `topic` (see `Watchers`). Returns a function that
   * unsubscribes.
   */
  watch(topic: number, onChange: () => void): () => void;
  /** Calls back when role, leader or term change, and when the replica stops. Returns a function that unsubscribes. */
  watchLeadership(onChange: () => void): () => void;
  /** Resolves when the applied state is confirmed to be at least as new as any append acknowledged before the call. */
  awaitLinearizable(signal?: AbortSignal): Promise<void>;
  /**
   * Resolves when this replica has applied the LSN. It needs no leader, and does not check that the LSN exists: for an
   * LSN that the partition never reaches, it waits until the signal aborts.
   *
   * @throws LogboomError REPLICA_LAGGING, STATE_STORE_FAILED, QUEUE_FULL, PARTITION_STOPPED; the signal's reason
   */
  awaitApplied(lsn: Lsn, signal?: AbortSignal): Promise<void>;
  verify(onProgress?: (progress: VerificationProgress) => void, signal?: AbortSignal): Promise<ReplicaVerification>;
  /** Describes a corrupt value that a read has met in the state store; undefined if there is none. */
  findCorruption(): Promise<string | undefined>;
  storeBytes(): Promise<number>;
  /**
   * Takes a snapshot of all that is committed, and has it confirmed by a quorum and committed. Joins a snapshot in
   * progress only if its checkpoint is yet to come.
   *
   * @throws LogboomError NOT_LEADER, REPOSITORY_NOT_CONFIGURED, REPOSITORY_UNAVAILABLE, SNAPSHOT_NOT_CONFIRMED, ...
   */
  snapshot(): Promise<ArchiveState>;
  /**
   * Trims the log as far as is safe now; `dryRun` only computes how far. Also returns the reasons why it is not trimmed
   * further, as the status does.
   *
   * @throws LogboomError NOT_LEADER
   */
  trim(options: { readonly dryRun: boolean }): Promise<TrimOutcome>;
  /**
   * Starts or continues a purge on the leader; poll until it is done. The log is then trimmed to the LSN, and the
   * repository holds no data that the partition had hidden by that LSN: no older snapshot, and no object that is
   * unreferenced or that only older snapshots referenced.
   */
  purgeArchive(lsn: Lsn): PurgeProgress;
  /**
   * Deletes the old versions that a bucket keeps of the purged objects, as far as it may. Poll it on the leader, after
   * every node has purged.
   */
  purgeVersions(lsn: Lsn): VersionsProgress;
  /** Stops the replica, after a broken invariant. */
  fail(error: unknown): void;
}

export interface VerificationProgress {
  readonly values: number;
  readonly bytes: number;
  /** The total is known once the store has been read, and only segments are left. */
  readonly totalBytes?: number;
}

export interface ReplicaVerification extends Omit<StateStoreVerification, 'damaged'> {
  /** The number of sealed segments. `bytes` includes their files. */
  readonly segments: number;
  /** A damaged segment is listed with the database `segments`, and its id as the key. */
  readonly damaged: readonly { readonly database: string; readonly keyHex: string; readonly problem: string }[];
}
