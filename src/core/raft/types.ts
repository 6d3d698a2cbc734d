/**
 * The contract between the consensus core and its host. The core has no I/O, no clock and no randomness of its own: the
 * host feeds it events, then takes one {@link RaftOutput} and carries it out in the order written on its fields.
 */
import type { Lsn, ReplicaId, Term } from '../../lib/base/ids.js';
import type { Random } from '../../lib/base/ports/random.js';

/** The type of an entry's payload. The numbers are part of the disk and wire formats. */
export const EntryKind = { normal: 0, confChange: 1, confChangeV2: 2 } as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];

export interface RaftEntry {
  readonly term: Term;
  readonly lsn: Lsn;
  readonly kind: EntryKind;
  /** The data is empty in the entry that every new leader appends. It must not change once it is passed to the core. */
  readonly data: Uint8Array;
}

/** Raft state, besides the log, that must survive a restart. A change of `commit` alone needs no sync of its own. */
export interface HardState {
  readonly term: Term;
  /** The vote is 0 if this replica has not voted in `term`. */
  readonly vote: ReplicaId;
  readonly commit: Lsn;
}

/**
 * A group's configuration; `votersOutgoing` is non-empty only while a joint configuration is in force. Lists ascend.
 */
export interface ConfState {
  readonly voters: readonly ReplicaId[];
  readonly votersOutgoing: readonly ReplicaId[];
  readonly learners: readonly ReplicaId[];
  readonly learnersNext: readonly ReplicaId[];
  readonly autoLeave: boolean;
}

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/** The start of the log. Entries up to `lsn` are trimmed; `confState` and the state store hold their effects. */
export interface LogStart {
  readonly lsn: Lsn;
  readonly term: Term;
  readonly confState: ConfState;
}

/**
 * The stored log as the core reads it; the WAL's handle of a partition implements it. All calls are synchronous and
 * see everything that was handed to the WAL, durable or not.
 */
export interface LogReader {
  /** The first LSN that can be read, which is the trim point + 1. */
  readonly firstLsn: Lsn;
  /** The last stored LSN, or `firstLsn - 1` if the log is empty. */
  readonly lastLsn: Lsn;
  /**
   * Returns the term of an entry in [firstLsn - 1, lastLsn], and undefined for any other LSN. Terms are always in
   * memory.
   */
  termAt(lsn: Lsn): Term | undefined;
  /**
   * Returns the entries of [from, to) that are in memory, up to `maxBytes` of data but at least one. Returns undefined
   * if `from` is not in memory; the host then loads it and calls `onLogLoaded`.
   */
  entriesInMemory(from: Lsn, to: Lsn, maxBytes: number): readonly RaftEntry[] | undefined;
}

/** A read that is confirmed: it may be served once `lsn` is applied. */
export interface ConfirmedRead {
  readonly lsn: Lsn;
  readonly context: number;
}

/** Identifies one {@link RaftOutput.persist} write. Increases by one per write; a core never reuses a token. */
export type DurabilityToken = number;

export interface Persist {
  readonly token: DurabilityToken;
  /** The hard state, if it has changed since the last output. */
  readonly hardState: HardState | undefined;
  /**
   * The entries are contiguous. `entries[0].lsn` may be at or below the last stored LSN: the stored entries from that
   * LSN on are then replaced.
   */
  readonly entries: readonly RaftEntry[];
  /**
   * This is false when only `hardState.commit` changed. The write may then wait for the next sync, and the core does
   * not wait for its token. If the host reports the token anyway, the report still means that all lower tokens are
   * synced.
   */
  readonly mustSync: boolean;
}

/** A configuration change of one replica. `update` changes nothing here; it carries a context through the log. */
export interface ConfChangeStep {
  readonly type: 'add-voter' | 'add-learner' | 'remove' | 'update';
  readonly replica: ReplicaId;
}

/**
 * How to get from one configuration to the next (Raft dissertation, 4.3): `auto` takes a single step when one voter
 * changes and a joint configuration, left automatically, otherwise; `implicit` forces a joint configuration that is
 * left automatically; `explicit` one that is left by an empty change. No steps and `auto` means: leave it.
 */
export interface ConfChange {
  readonly transition: 'auto' | 'implicit' | 'explicit';
  readonly steps: readonly ConfChangeStep[];
  /** The context is opaque to the core. */
  readonly context: Uint8Array;
}

interface MessageBase {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The sender's term, or for a pre-vote the term it would campaign in; 0 for forwarded requests, which have none. */
  readonly term: Term;
}

export interface AppendEntriesRequest extends MessageBase {
  readonly type: 'append';
  readonly previousLsn: Lsn;
  readonly previousTerm: Term;
  readonly commit: Lsn;
  readonly entries: readonly RaftEntry[];
}

export interface AppendEntriesResponse extends MessageBase {
  readonly type: 'append-response';
  /**
   * If the append was accepted, the follower's log durably matches the leader's up to here. If it was rejected, this is
   * the request's `previousLsn`.
   */
  readonly lsn: Lsn;
  readonly rejected: boolean;
  /** For a rejection: the last LSN at which the follower's log may match (dissertation 5.3, fast backtracking). */
  readonly hintLsn: Lsn;
  readonly hintTerm: Term;
}

export interface HeartbeatRequest extends MessageBase {
  readonly type: 'heartbeat';
  /** This LSN is never above the receiver's match LSN. */
  readonly commit: Lsn;
  /** The number of this heartbeat broadcast. A response confirms leadership as of the time the heartbeat was sent. */
  readonly round: number;
}

export interface HeartbeatResponse extends MessageBase {
  readonly type: 'heartbeat-response';
  readonly round: number;
}

/** The message that is sent instead of a heartbeat when the group is idle and its whole log is committed; see quiet.ts. */
export interface QuietRequest extends MessageBase {
  readonly type: 'quiet';
  /** The last LSN of the leader's log, all of which the receiver is known to store. */
  readonly commit: Lsn;
  readonly round: number;
  /** From now on, node heartbeats with this epoch from the leader's node replace the group's Raft heartbeats. */
  readonly epoch: number;
}

/** The follower has quiesced. A follower that stays awake sends a heartbeat response instead. */
export interface QuietResponse extends MessageBase {
  readonly type: 'quiet-response';
  readonly round: number;
}

export interface VoteRequest extends MessageBase {
  readonly type: 'vote' | 'pre-vote';
  readonly lastLsn: Lsn;
  readonly lastTerm: Term;
  /** Whether the leader requested this election. Voters then respond even if they have a live leader. */
  readonly leadershipTransfer: boolean;
}

export interface VoteResponse extends MessageBase {
  readonly type: 'vote-response' | 'pre-vote-response';
  readonly rejected: boolean;
}

/** Tells a follower to install a snapshot at or above `start.lsn`. The message does not carry the snapshot's data. */
export interface SnapshotRequest extends MessageBase {
  readonly type: 'snapshot';
  readonly start: LogStart;
}

/** The leader tells its successor to campaign at once (dissertation 3.10). */
export interface TimeoutNowRequest extends MessageBase {
  readonly type: 'timeout-now';
}

/** A leadership transfer request, forwarded by a follower. `from` is the transfer's target. */
export interface TransferLeaderRequest extends MessageBase {
  readonly type: 'transfer-leader';
}

/** Proposals forwarded by a follower. The leader assigns term and LSN. */
export interface ProposeRequest extends MessageBase {
  readonly type: 'propose';
  readonly proposals: readonly Proposal[];
}

export interface ReadIndexRequest extends MessageBase {
  readonly type: 'read-index';
  readonly context: number;
}

export interface ReadIndexResponse extends MessageBase {
  readonly type: 'read-index-response';
  readonly lsn: Lsn;
  readonly context: number;
}

/**
 * A message between the hosts of two replicas, sent over the same channel as Raft messages. The core never sends or
 * receives one. `term` is the sender's term at the time of sending.
 */
export interface HostMessage extends MessageBase {
  readonly type: 'host';
  readonly payload: Uint8Array;
}

export type RaftMessage =
  | AppendEntriesRequest
  | AppendEntriesResponse
  | HeartbeatRequest
  | HeartbeatResponse
  | QuietRequest
  | QuietResponse
  | VoteRequest
  | VoteResponse
  | SnapshotRequest
  | TimeoutNowRequest
  | TransferLeaderRequest
  | ProposeRequest
  | ReadIndexRequest
  | ReadIndexResponse;

/** Any message between two replicas. */
export type WireMessage = RaftMessage | HostMessage;

export interface Proposal {
  readonly kind: EntryKind;
  readonly data: Uint8Array;
}

/** Why a proposal, read or transfer was rejected. Nothing was appended. */
export type RefusalReason =
  /** Another replica leads, see `leader`. */
  | 'not-leader'
  | 'no-leader'
  /** A leadership transfer to `leader` is in progress. */
  | 'transferring'
  /** The leader has reached its limit of uncommitted bytes. Retry when some are committed. */
  | 'uncommitted-limit'
  /** One entry is larger than `limits.entryBytesMax`. */
  | 'too-large'
  /** This replica's disk hangs, is full or failed. */
  | 'storage-fault'
  /** This leader is no longer a member of the configuration. */
  | 'removed'
  /**
   * The request was forwarded to `leader`; whether and at which LSN it is appended is unknown. Proposals are forwarded
   * only if `disableProposalForwarding` is false.
   */
  | 'forwarded'
  /** A read was rejected because too many reads are unconfirmed. */
  | 'reads-limit'
  /** The target of a leadership transfer is not a voter. */
  | 'not-a-voter';

export interface RaftRefusal {
  readonly ok: false;
  readonly reason: RefusalReason;
  /** The leader's id, or 0 if no leader is known. */
  readonly leader: ReplicaId;
}

/**
 * The proposals were appended, in order, at `firstLsn` ... `lastLsn`. They may be lost if the leader is deposed before
 * they commit.
 */
export interface Appended {
  readonly ok: true;
  readonly term: Term;
  readonly firstLsn: Lsn;
  readonly lastLsn: Lsn;
}

export type ProposeResult = Appended | RaftRefusal;
export type RequestResult = { readonly ok: true } | RaftRefusal;

export interface Leadership {
  readonly role: Role;
  /** The leader's id, or 0 if no leader is known. */
  readonly leader: ReplicaId;
  readonly term: Term;
}

export interface RaftLimits {
  /** The limit on the data bytes of one append message, which still holds at least one entry. */
  readonly messageBytesMax: number;
  /** The limit on the data bytes of a probe, which may be in vain, and is repeated at every heartbeat until it is answered. */
  readonly probeBytesMax: number;
  /** The limit on append messages in flight to one follower. */
  readonly inflightMessagesMax: number;
  /** The limit on data bytes in flight to one follower. The last message may exceed the limit. */
  readonly inflightBytesMax: number;
  /** The limit on uncommitted data bytes on a leader. A larger proposal is accepted if no other data is uncommitted. */
  readonly uncommittedBytesMax: number;
  /** The limit on the data bytes of one entry. */
  readonly entryBytesMax: number;
  /** The limit on the unconfirmed reads that a leader holds. */
  readonly pendingReadsMax: number;
}

export const defaultRaftLimits: RaftLimits = {
  messageBytesMax: 1 << 20,
  probeBytesMax: 4 << 10,
  inflightMessagesMax: 256,
  inflightBytesMax: 16 << 20,
  uncommittedBytesMax: 64 << 20,
  entryBytesMax: 32 << 20,
  pendingReadsMax: 4096,
};

export type ReadMode =
  /** Each read waits for a quorum to confirm leadership (dissertation 6.4). */
  | 'read-index'
  /** Reads are confirmed at once while a quorum has responded within election timeout / drift bound (6.4.1). */
  | 'lease';

/**
 * A fault of a replica's storage. With `hang` or `full`, the disk under its log cannot make votes and entries durable.
 * With `stall`, only the state store makes no progress: the replica still votes and accepts entries, but avoids
 * leading.
 */
export type StorageFault = 'hang' | 'full' | 'stall';

/**
 * One batch of work for the host, which must act in this order: (1) pass `persist` to the WAL, so that the LogReader
 * shows it; (2) send `messages`; (3) the rest, in any order. The host may take the next output before this one is
 * durable.
 */
export interface RaftOutput {
  /**
   * These messages may be sent immediately, in order, even before `persist` is durable: a leader's appends go out in
   * parallel with its own WAL write (dissertation 10.2.1). None of them promises anything that is not durable yet.
   */
  readonly messages: readonly RaftMessage[];
  /**
   * Append this to the WAL, in token order, before anything else of this output is done. When it is synced, call
   * `onWalDurable(token)`; a report covers all lower tokens. The field is undefined when there is nothing to write.
   */
  readonly persist: Persist | undefined;
  /**
   * Messages that promise durability (votes, accepted appends). Send them in order, and only after the token
   * `durableAfter` has been reported durable, which may already be the case.
   */
  readonly messagesAfterDurable: readonly RaftMessage[];
  /** The token that `messagesAfterDurable` wait for; 0 when they wait for nothing. */
  readonly durableAfter: DurabilityToken;
  /**
   * Apply everything up to here, reading the entries from the WAL: min(commit, own durable index). Never decreases;
   * undefined when unchanged. The host calls `applyConfChange` for each configuration entry, and reports progress with
   * `onApplied`.
   */
  readonly appliable: Lsn | undefined;
  /** The confirmed reads, in order of confirmation. The host serves each one when its `lsn` is applied. */
  readonly confirmedReads: readonly ConfirmedRead[];
  /** Contexts of reads that will never be confirmed, because leadership or the leader was lost. The reader retries. */
  readonly droppedReads: readonly number[];
  /**
   * Asks the host to install a snapshot at or above `lsn`, because the leader has trimmed entries that this replica
   * needs. When the host is ready to replace the state and the log, it calls `beginSnapshot`, replaces them, and calls
   * `onSnapshotDone`. The host retries a failed fetch by itself, because the request is repeated only with a higher
   * LSN. `confState` is only the leader's view of the configuration.
   */
  readonly snapshotToInstall: LogStart | undefined;
  /** The role, leader and term, if any of them has changed. The host acts on this after the fields above. */
  readonly leadership: Leadership | undefined;
}

/** Flow control state of one follower as its leader sees it. */
export interface ProgressStatus {
  readonly replica: ReplicaId;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly match: Lsn;
  readonly next: Lsn;
  readonly learner: boolean;
  readonly paused: boolean;
  readonly recentActive: boolean;
  /** The LSN of the snapshot that the follower was told to install, or 0 if there is none. */
  readonly pendingSnapshot: Lsn;
  readonly inflightMessages: number;
  readonly inflightBytes: number;
  readonly inflightFull: boolean;
}

export interface RaftStatus {
  readonly id: ReplicaId;
  readonly role: Role;
  readonly leader: ReplicaId;
  readonly term: Term;
  readonly vote: ReplicaId;
  readonly commit: Lsn;
  readonly applied: Lsn;
  /** The last entry of the log, durable or not. */
  readonly lastLsn: Lsn;
  /** The last entry that a leader has offered to its followers. Later proposals wait for the next output. */
  readonly offeredLsn: Lsn;
  /** The last entry that is known to be durable on this replica. */
  readonly durableLsn: Lsn;
  readonly confState: ConfState;
  readonly transferee: ReplicaId;
  /**
   * On a leader: a configuration change may be pending. Either the log holds one that is not applied yet, or the leader
   * has not applied the first entry of its term and so cannot rule out an inherited one.
   */
  readonly confChangePending: boolean;
  /** The list is empty unless this replica leads. */
  readonly progress: readonly ProgressStatus[];
}

/** Settings and host callbacks for quiescence; see quiet.ts. */
export interface QuietOptions {
  /** The number of idle ticks before a leader asks its followers to quiesce. */
  readonly afterTicks: number;
  /** The epoch that this replica's node currently sends in its node heartbeats. */
  readonly epoch: () => number;
  /** Returns the epoch last received from another replica's node, or undefined without a recent node heartbeat. */
  readonly epochOf: (replica: ReplicaId) => number | undefined;
  /** Whether the host also has no work that needs the group to be awake. */
  readonly isIdle: () => boolean;
}

export interface RaftOptions {
  readonly id: ReplicaId;
  /**
   * The number of ticks without a leader's message before an election, randomized between 1x and 2x. It must exceed
   * `heartbeatTicks`.
   */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly log: LogReader;
  /**
   * The hard state as read from the WAL. Everything in `log` at this moment counts as durable. A replica that starts
   * from an imported snapshot starts with at least the snapshot's term.
   */
  readonly hardState: HardState;
  /** The state store's applied LSN. The commit LSN starts at max(hardState.commit, applied). */
  readonly applied: Lsn;
  /** The configuration in force at `applied`. */
  readonly confState: ConfState;
  readonly random: Random;
  /**
   * The snapshot for a follower that needs trimmed entries: the newest one that it can fetch, at or above the trim
   * point. If this returns undefined, none is available and the follower waits. Default: any snapshot at or above the
   * trim point.
   */
  readonly snapshotPoint?: () => LogStart | undefined;
  /**
   * Whether the link to a follower takes more appends now; by default it always does. It is asked again at each response.
   * `isCommitted` says that the follower is catching up: its next entry is committed already.
   */
  readonly linkTakes?: (replica: ReplicaId, isCommitted: boolean) => boolean;
  readonly limits?: Partial<RaftLimits>;
  /** Whether an election begins with a pre-vote (dissertation 9.6). The default is true. */
  readonly preVote?: boolean;
  /**
   * If true (the default), a leader steps down when no quorum responds, and a replica with a live leader ignores
   * candidates (dissertation 6.2, 4.2.3).
   */
  readonly checkQuorum?: boolean;
  /** The default is 'read-index'. 'lease' needs `checkQuorum`. */
  readonly readMode?: ReadMode;
  /**
   * Lease reads assume that the fastest clock of the group runs at most this many times as fast as the slowest. The
   * bound must exceed 1. A lease lasts electionTicks / clockDriftBound of the leader's own ticks. The default is 2.
   */
  readonly clockDriftBound?: number;
  /**
   * A clock for lease reads, in ticks, that keeps running while the process is paused and `tick` is not called. The
   * default counts the `tick` calls, so a pause extends the lease.
   */
  readonly leaseClock?: () => number;
  /** Returns false while another replica may not honor a lease, because its options differ. A quorum then confirms reads. */
  readonly mayUseLeases?: () => boolean;
  /** If true (the default), `propose` on a follower is refused with the leader's id instead of being forwarded. */
  readonly disableProposalForwarding?: boolean;
  /** If true (the default), a leader steps down when it applies a configuration in which it is not a voter. */
  readonly stepDownOnRemoval?: boolean;
  /** If true, configuration changes are not checked when they are proposed. Only tests set this. */
  readonly disableConfChangeValidation?: boolean;
  /**
   * This option, off by default, serves to replay transcripts of etcd-io/raft. That library sends and acknowledges
   * each of a leader's appends separately, where this core needs one message per output and one acknowledgement per
   * sync. It also answers appends that carry only a commit LSN, where this core omits the redundant response.
   */
  readonly acknowledgeEachAppend?: boolean;
  /** Without these options, the group never quiesces. */
  readonly quiet?: QuietOptions;
}
