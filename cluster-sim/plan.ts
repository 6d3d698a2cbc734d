/**
 * Everything that a run is made of, decided beforehand from the seed and written down: so that a run can be repeated,
 * stored as JSON, and shrunk by leaving things out.
 */
import type { LoadRule } from '../src/server/api/topics/shard-load.js';
import type { LoadScale } from '../src/server/cluster/leadership/append-load.js';
import type { Configuration } from '../src/server/config/index.js';
import type { NetworkWeather } from './network/network.js';
import type { Topology } from './network/topologies.js';
import type { SimulatedStoreFaults } from './simulated-ordered-store.js';

/**
 * The whole server runs in `swarm`, with every kind of fault, in `calm`, with none, and in `cluster`, with more nodes and partitions and operators who
 * never rest. In the others the simulator wires replicas together, and so reaches configurations that placement never asks for. `wired`:
 * every kind of fault; `bootstrap`: logs that are trimmed all the time, nodes that are away for long, replaced or added;
 * `churn`: spare nodes, configurations that change; `single`: one node alone, which may trim; `lease`: reads by lease, clocks that drift as
 * far as is allowed, leaders that are cut off; `quiet`: long lulls, and no fault but leaders that step down unheard.
 * `groups` is `swarm` with a consumer group in place of most other clients, `exports` with an export, and `alerts` with alerting rules.
 * `access` is `swarm` with an operator who creates and revokes tokens.
 * `state` is `swarm` with instances of the key-value store in examples/.
 * `sealing` is `swarm` with tiny segments and the faults that are aimed at them, and `tiering` is `sealing` with streams whose files leave the disks.
 * `erasure` is either of these with an operator who erases records, in place of most other clients.
 * `merging` is `erasure` with slow merges of segments, and faults that are aimed at them.
 * `operator` is a short run of `tiering`, after which an operator makes mistakes with disks and the repository, and restores the cluster.
 * `bad-node` is a short run of `swarm` in which one node is up but wrong, and the others only crash or lag.
 * `congestion` has bulk loads on slow links whose rates change, nodes that return or join, and few other faults.
 * `large` has as many nodes as a cluster may have, a few faults, and a restore.
 */
export const profiles = [
  'swarm',
  'cluster',
  'wired',
  'calm',
  'bootstrap',
  'churn',
  'single',
  'lease',
  'quiet',
  'groups',
  'exports',
  'alerts',
  'access',
  'state',
  'sealing',
  'tiering',
  'erasure',
  'merging',
  'operator',
  'bad-node',
  'congestion',
  'large',
] as const;
export type Profile = (typeof profiles)[number];

export const isAboutSegments = (profile: Profile): boolean =>
  ['sealing', 'tiering', 'erasure', 'merging', 'operator'].includes(profile);

/** Odds a million operations. */
export interface DiskWeather {
  readonly operationMsMax: number;
  readonly syncMsMax: number;
  readonly tornSectorsPerMille: number;
  /** The process is killed at an operation; ten times likelier while writes are pending. */
  readonly crashPerMillion: number;
  /** Of those crashes, how many of a thousand are power losses. */
  readonly powerLossPerMille: number;
}

export interface ClockWeather {
  readonly skewMs: number;
  readonly drift: number;
}

export interface ClientPlan {
  /** Appends a second, of all clients together. */
  readonly appendsPerSecond: number;
  readonly producers: number;
  readonly conditionalAppenders: number;
  readonly readers: number;
  readonly walkers: number;
  /** Loss of requests, and of answers: each makes an outcome unknown. */
  readonly loss: number;
  readonly recordsMax: number;
  readonly recordBytesMax: number;
  /** The deadline of a call, where the whole server runs. */
  readonly timeoutMs?: number;
  /** All clients leave the cluster alone for so long, at the start of each period; a period of 0: never. */
  readonly lullMs: number;
  readonly lullEveryMs: number;
}

export interface StreamPlan {
  readonly name: string;
  readonly partition: number;
  readonly retentionBytes: number;
  readonly retentionAgeMs: number;
  /** May be deleted and created again during the run. */
  readonly mayBeDeleted: boolean;
}

/** Odds a million operations of the object store, each fault by itself; the others of a store that is as it should be. */
export interface ObjectWeather {
  readonly networkMsMax: number;
  readonly unavailableMsMax: number;
  readonly failPerMillion: number;
  readonly loseAnswerPerMillion: number;
  /** A put or a deletion that failed is carried out up to so long afterwards. */
  readonly happenLaterPerMillion: number;
  readonly happenLaterMsMax: number;
  readonly delayPerMillion: number;
  readonly delayMsMax: number;
  /** An answer is damaged, cut short or incomplete on its way; what is stored stays as it is. */
  readonly misreadPerMillion: number;
  /** Another process has stored the same right before a put; or its own identity, where the repository had none. */
  readonly loseRacePerMillion: number;
}

export interface SnapshotPlan {
  readonly logBytes: number;
  readonly ageMs: number;
  /** Applied by a node: from then on its snapshots give way to appends. */
  readonly busyBytesPerSecond: number;
  readonly marginEntries: number;
  readonly delayMs: number;
  readonly bootstrapHoldMs: number;
  readonly manifestsKept: number;
  readonly recoverableMs?: number;
  readonly graceMs: number;
  readonly collectEveryMs: number;
  /** Each node reads the identity of the repository this often. */
  readonly checkEveryMs: number;
  readonly recordsChunkBytes: number;
  readonly indexChunkBytes: number;
  /** Without it, no partition of a run has enough segments for a manifest with pages. */
  readonly pageSegments?: number;
  /** Content between two points from which an interrupted restore goes on. */
  readonly checkpointBytes: number;
  readonly objects: ObjectWeather;
  /** Nodes that have a repository of their own, by mistake, until somebody corrects their configuration. */
  readonly blind: readonly { readonly node: number; readonly untilMs: number }[];
}

/**
 * What operators configure of a node, and may configure otherwise on the next one. The period of grace before chunks are collected is
 * not among them, nor the sizes of chunks: the one has to be the same on all nodes (docs/reference/configuration.md), the others no operator sets.
 */
export interface NodeSettings {
  /** The highest that its build supports. */
  readonly featureLevel: number;
  readonly electionTicks: number;
  readonly segmentBytes: number;
  /** Of the log's entries in memory: the newest ones, and, a quarter of it, those that were read again. */
  readonly cacheBytes: number;
  readonly flushAgeMs: number;
  /** Unflushed bytes of one store, at which it is flushed. */
  readonly flushBytes: number;
  /** Unflushed bytes of all stores together, above which some are flushed; applies wait at twice as many. */
  readonly dirtyBudgetBytes: number;
  /** Applied entries that wait for the databases, of one store. */
  readonly heldBytesMax: number;
  /** Records values from this size on are kept in blob files. */
  readonly blobBytesMin: number;
  /** Proposals that are under way, of one replica. */
  readonly proposalBytesMax: number;
  readonly messageBytesMax: number;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
  /** Entries that are applied together. */
  readonly groupEntriesMax: number;
  readonly snapshots: ArchivingSettings | undefined;
}

type ArchivingSettings = Pick<
  SnapshotPlan,
  'logBytes' | 'ageMs' | 'busyBytesPerSecond' | 'marginEntries' | 'delayMs' | 'bootstrapHoldMs' | 'manifestsKept'
>;

/**
 * What is the matter with an object store: nobody reaches it; it has no space; it denies all that is asked of it, as when credentials have
 * expired; or it answers nothing, and gives nobody a sign of that.
 */
export type Outage = 'unreachable' | 'full' | 'denied' | 'hanging';

/** A process that ends at the first operation of its kind from a moment on. */
export interface OperationCrash {
  readonly atMs: number;
  readonly node: number;
  readonly where: 'disk' | 'databases' | 'requests';
  readonly kind: 'process' | 'power';
  readonly downMs: number;
}

/** Whom an action strikes: a node by number, or whoever leads a partition at that moment. */
export type Target = { readonly node: number } | { readonly leaderOf: number };

export type Action = { readonly atMs: number } & (
  | { readonly kind: 'cut'; readonly topology: Topology; readonly order: readonly number[]; readonly forMs: number }
  | {
      readonly kind: 'slow-link';
      readonly from: number;
      readonly to: number;
      readonly extraMs: number;
      readonly bytesPerMs: number;
      readonly forMs: number;
    }
  /** The rate holds until the next one. This is no fault. */
  | { readonly kind: 'link-rate'; readonly from: number; readonly to: number; readonly bytesPerMs: number }
  | { readonly kind: 'crash'; readonly target: Target; readonly downMs: number }
  | { readonly kind: 'power-loss'; readonly target: Target; readonly downMs: number }
  | { readonly kind: 'power-loss-all'; readonly downMs: readonly number[] }
  | { readonly kind: 'restart'; readonly target: Target; readonly downMs: number }
  | {
      readonly kind: 'rolling-restart';
      readonly order: readonly number[];
      readonly everyMs: number;
      /** Of each node in the order of their ids, from this restart on; without them nodes keep what they have. */
      readonly settings?: readonly NodeSettings[];
    }
  | { readonly kind: 'pause'; readonly target: Target; readonly forMs: number }
  | { readonly kind: 'clock-jump'; readonly node: number; readonly byMs: number }
  /** The wall clock is a year ahead, and is then set right. */
  | { readonly kind: 'clock-leap'; readonly node: number; readonly forMs: number }
  | { readonly kind: 'clock-drift'; readonly node: number; readonly drift: number }
  | { readonly kind: 'disk-slow'; readonly target: Target; readonly factor: number; readonly forMs: number }
  /** With `onlyStores` the databases alone, for ten seconds longer: the log goes on. */
  | { readonly kind: 'disk-hang'; readonly target: Target; readonly forMs: number; readonly onlyStores?: boolean }
  | { readonly kind: 'disk-full'; readonly target: Target; readonly forMs: number }
  | { readonly kind: 'disk-error'; readonly target: Target; readonly operation: 'write' | 'read' | 'datasync' }
  | { readonly kind: 'store-failures'; readonly target: Target; readonly perMille: number; readonly forMs: number }
  | { readonly kind: 'bit-rot'; readonly node: number; readonly where: 'log' | 'store'; readonly pick: number }
  /** Of the leader, in what no snapshot has yet; it is asked for one at once. */
  | { readonly kind: 'rot-before-snapshot'; readonly partition: number }
  | { readonly kind: 'misdirected-write'; readonly target: Target; readonly pick: number }
  | { readonly kind: 'wipe'; readonly node: number; readonly downMs: number }
  | { readonly kind: 'node-joins'; readonly node: number }
  | { readonly kind: 'node-leaves'; readonly node: number }
  | { readonly kind: 'node-drained'; readonly node: number; readonly forMs: number }
  | { readonly kind: 'replica-moves'; readonly partition: number; readonly pick: number }
  | { readonly kind: 'zone-changes'; readonly node: number; readonly zone: string }
  | { readonly kind: 'setting-changes'; readonly name: string; readonly value: string }
  | { readonly kind: 'transfer-leader'; readonly partition: number; readonly to: number }
  | { readonly kind: 'change-voters'; readonly partition: number; readonly pick: number }
  | { readonly kind: 'flush'; readonly target: Target }
  /** Asked for by an operator; with `dryRun` only how far it would go. */
  | { readonly kind: 'trim-log'; readonly partition: number; readonly dryRun: boolean }
  | { readonly kind: 'delete-stream'; readonly stream: number }
  /** Down for so long that the log of its groups is trimmed meanwhile. */
  | { readonly kind: 'away'; readonly target: Target; readonly downMs: number }
  | { readonly kind: 'objects-unavailable'; readonly how: Outage; readonly forMs: number }
  | { readonly kind: 'objects-slow'; readonly factor: number; readonly forMs: number }
  /** The same for one node alone. */
  | { readonly kind: 'objects-cut-off'; readonly target: Target; readonly how: Outage; readonly forMs: number }
  /** The node finds a copy of the repository in its place, with the same identity, to which chunks are copied no more. */
  | { readonly kind: 'objects-copied'; readonly target: Target; readonly forMs: number }
  | {
      readonly kind: 'objects-damage';
      readonly partition: number;
      readonly what: 'manifest-damaged' | 'manifest-missing' | 'chunk-damaged' | 'chunk-cut' | 'chunk-missing';
      readonly pick: number;
    }
);
export type ActionKind = Action['kind'];

/** What operators of a cluster do; a disk that is lost is replaced by the cluster's own means. */
export type MembershipAction = Extract<
  Action,
  {
    readonly kind:
      'node-joins' | 'node-leaves' | 'node-drained' | 'replica-moves' | 'zone-changes' | 'setting-changes' | 'wipe';
  }
>;

/** What waits for its moment, and so is no action: in the other profiles, the profile says which there are. */
export const disturbances = [
  'archive-races',
  'elections',
  'starvation',
  'unflushed-rot',
  'unheard-step-downs',
] as const;
export type Disturbance = (typeof disturbances)[number];

/** The server's own cluster code, formed of the nodes that vote from the start. */
export interface MembershipPlan {
  readonly strictZones?: boolean;
  readonly disturbances?: readonly Disturbance[];
  readonly replicationFactor: number;
  /** Streams that applications use through the product's client. They know no lulls: only without them all groups fall quiet. */
  readonly applicationStreams: number;
  /** By node. */
  readonly zones: readonly string[];
}

/** One export of one topic, to a store of its own. */
export interface ExportPlan {
  /** At the start. */
  readonly shards: number;
  readonly shardsMax: number;
  readonly retentionBytes: number;
  readonly hasHold: boolean;
  readonly fileBytes: number;
  readonly fileAgeMs: number;
  /** When the topic is deleted and created again. */
  readonly recreatesAtMs?: number;
  readonly networkMsMax: number;
  /** Of each request to the store: that it fails or is late, and that the store goes away for seconds or minutes. */
  readonly faultChance: number;
  readonly outageChance: number;
}

/** Two log rules, a metric rule and two receivers. */
export interface AlertPlan {
  /** No clock is skewed, drifts or jumps. */
  readonly hasTrueClocks: boolean;
  /** Of a new topic. */
  readonly shards: number;
  /** Of each record. */
  readonly matchChance: number;
  /** `keep_firing_for` of the log rules. */
  readonly quietMs: number;
  readonly intervalMs: number;
  readonly forMs: number;
  /** Of each notification: that it fails or hangs, and that its receiver goes away for seconds or minutes. */
  readonly faultChance: number;
  readonly outageChance: number;
}

/** One consumer group on one topic. */
export interface GroupPlan {
  /** At the start. */
  readonly shards: number;
  readonly shardsMax: number;
  /** Processes that run `client.consume`. */
  readonly members: number;
  /** Processes that make the calls themselves, and go on committing with leases that they have lost. */
  readonly rawMembers: number;
  /** Consumers of Kafka's consumer protocol. A group that has them has no other members. */
  readonly kafkaMembers?: number;
  /** A run of a member meets its end or a mishap after so long, on average. */
  readonly mishapEveryMs: number;
  readonly startsAtNewest: boolean;
  /** 0: the operator never resets the group, so no checkpoint may ever go back. */
  readonly resetEveryMs: number;
  /** Of each shard; 0 keeps everything. */
  readonly retentionBytes: number;
  /** Whether the group holds back retention by more than is ever written. */
  readonly hasHold: boolean;
  /** If set, the topic is automatic and grows by itself, and agents write to it too. */
  readonly growth?: GrowthPlan;
}

export interface GrowthPlan {
  /** The setting `newTopics.maxShards`. The operator grows the topic beyond it. */
  readonly maxShards: number;
  /** The time after which a keyed writer appends once. The operator then never grows the topic. */
  readonly keyedAfterMs?: number;
}

/** `write` is the leader's, `copy` a follower's, and `install` that of a replica which is about to take a snapshot as its state. */
export const sealingSteps = [
  'begin',
  'write',
  'copy',
  'rename',
  'seal',
  'release',
  'sweep',
  'upload',
  'install',
  'eviction',
] as const;
export type SealingStep = (typeof sealingSteps)[number];

/** The settings `sealing.*` of all nodes, and the faults that are aimed at segments. */
export interface SealingPlan {
  readonly segmentBytes: number;
  readonly segmentBatches: number;
  readonly tailBatches: number;
  readonly intervalMs: number;
  readonly scrubIntervalMs: number;
  readonly builds: number;
  /** Undefined: all files are plain, which takes less of the processor than columns. */
  readonly blockBytes: number | undefined;
  /** Files are first built with this outdated index, so the leaders reindex them. */
  readonly firstSearchVersion?: number;
  /** Undefined: no segments are merged. */
  readonly mergeIntervalMs?: number;
  /** The build of a merged file takes up to so much longer. */
  readonly mergeDelayMsMax?: number;
  /** The chance that a merge's leader is killed or deposed. */
  readonly mergeStrikeChance?: number;
  /** Each is struck after so long on average, when a node next takes it. */
  readonly struckSteps: readonly SealingStep[];
  readonly strikeEveryMs: number;
  /** Each write and sync of a follower's copy takes up to so much longer. */
  readonly copyDelayMsMax?: number;
  /** On average; 0: never. */
  readonly fileDamageEveryMs: number;
  readonly objectDamageEveryMs: number;
}

/** 0 sets no limit. */
export interface LocalLimits {
  readonly localAgeMs: number;
  readonly localBytes: number;
}

export interface TieringPlan {
  /** What an operator chooses from, beside no limits. */
  readonly limits: readonly LocalLimits[];
  /** On average. */
  readonly changeEveryMs: number;
  /** An object is harmed although it may be the only copy, and is put back later. On average; 0: never. */
  readonly objectLossEveryMs: number;
}

/** Two topics that are written all the time, and some that are deleted again. */
export interface ErasurePlan {
  /** Both on average; the first of each shard. */
  readonly appendEveryMs: number;
  readonly eraseEveryMs: number;
  /** Of one of the topics. */
  readonly retentionBytes: number;
  /** Of both; 0 sets no limit. */
  readonly localBytes: number;
  /** On average. Without it, nobody searches, as in the stored seeds. */
  readonly searchEveryMs?: number;
}

export type Harm = 'damaged' | 'cut short' | 'gone missing';

/** What an operator does wrong, or runs into. cluster-sim/operator/mistakes.ts describes each. */
export type Mistake =
  | {
      readonly kind: 'old-disks';
      readonly isHot: boolean;
      readonly erases: boolean;
      /** The repository is full after the backup, so no snapshot tells the cluster that it has gone back. */
      readonly isUnnoticed?: boolean;
    }
  | { readonly kind: 'old-disk' }
  | { readonly kind: 'lost-entries' }
  | { readonly kind: 'clone'; readonly erases: boolean }
  | { readonly kind: 'cloned-node' }
  | { readonly kind: 'needless-fork' }
  | {
      readonly kind: 'deletion';
      /** A topic that is replaced has records of its own by then, and so gets copies. */
      readonly how: 'deleted' | 'replaced' | 'shortened';
      readonly shards: number;
      readonly erases: 'never' | 'before' | 'after' | 'midway';
    }
  | {
      readonly kind: 'unmounted';
      readonly finds: 'nothing' | 'another repository' | 'a copy';
      readonly isOnAll: boolean;
      readonly isAtStart: boolean;
    }
  | { readonly kind: 'new-repository'; readonly isCopy: boolean }
  | { readonly kind: 'harmed-segments'; readonly copies: 'files' | 'objects' | 'all but one' | 'all' }
  | { readonly kind: 'erasure'; readonly hasMatches: boolean }
  | { readonly kind: 'lost-majority'; readonly survivors: number; readonly nodes: number; readonly erases: boolean }
  | { readonly kind: 'restore'; readonly nodes: number; readonly harms: 'nothing' | 'segments' | 'the snapshot' };

export interface OperatorPlan {
  /** They are made one after another. */
  readonly mistakes: readonly Mistake[];
  /** The share of the usual crashes, cuts and outages that go with them. */
  readonly faultShare: number;
  readonly holders?: HoldersPlan;
}

/** A consumer group, an export and a replicated state run through the mistakes. The first two share a topic. */
export interface HoldersPlan {
  readonly members: number;
  readonly export: ExportPlan;
}

export interface BadNodePlan {
  /** The name of a row in cluster-sim/bad-node/defects.ts. */
  readonly defect: string;
  readonly node: number;
  readonly atMs: number;
}

/** The producers are steady, and their records are of one size. */
export interface BalancingPlan {
  readonly scale: LoadScale;
  readonly faultsUntilMs: number;
}

export interface Plan {
  readonly seed: number;
  readonly profile: Profile;
  /** Of the part with faults; the end of the run comes behind it. */
  readonly durationMs: number;
  readonly nodes: number;
  /** Nodes whose replicas vote from the start; the others wait to be added. */
  readonly initialVoters: readonly number[];
  /** Undefined: the simulator wires replicas together itself, without links and metadata. */
  readonly membership?: MembershipPlan;
  readonly partitions: number;
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly segmentBytes: number;
  readonly flushAgeMs: number;
  /** What need not be durable at once, such as a commit LSN alone, is written this late. */
  readonly lazySyncMs: number;
  /** Retention proposals and physical deletions are looked for this often. */
  readonly maintenanceMs: number;
  /** How reads are confirmed. */
  readonly readMode: 'read-index' | 'lease';
  readonly network: NetworkWeather;
  readonly disk: DiskWeather;
  readonly stores: SimulatedStoreFaults;
  readonly clocks: readonly ClockWeather[];
  readonly streams: readonly StreamPlan[];
  readonly clients: ClientPlan;
  readonly newTopics?: Partial<Configuration['newTopics']>;
  readonly loadRule?: LoadRule;
  readonly group?: GroupPlan;
  readonly export?: ExportPlan;
  readonly alerts?: AlertPlan;
  readonly erasure?: ErasurePlan;
  readonly operator?: OperatorPlan;
  readonly badNode?: BadNodePlan;
  readonly balancing?: BalancingPlan;
  /** Undefined: sealing is switched off. */
  readonly sealing?: SealingPlan;
  /** Undefined: no stream has local limits. */
  readonly tiering?: TieringPlan;
  /** Undefined: no node has a repository, and nothing is archived. */
  readonly snapshots?: SnapshotPlan;
  readonly actions: readonly Action[];
  /** Instead of those that chance would have (`DiskWeather.crashPerMillion`): as `shrink` has recorded them. */
  readonly operationCrashes?: readonly OperationCrash[];
}
