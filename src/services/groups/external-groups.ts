/**
 * The interface for Kafka's protocols, which run on the node that coordinates groups. The classic one manages the members of its
 * groups itself, and stores generations and checkpoints where native groups do. The consumer protocol uses `KafkaMembers`.
 */
import type { LogboomError } from '../../lib/base/errors.js';
import type { CommitResult, GroupCheckpoint } from '../../lib/proto/generated/logboom/v1/groups.js';
import type { RequestContext } from '../../server/api/index.js';
import type { KafkaProfile } from './members/live-group.js';

export { guestsExpelled } from './access.js';
export type { KafkaProfile };

export interface ExternalMember {
  readonly memberId: string;
  readonly clientId: string;
  /** Other members, such as the workers of Kafka Connect, name no topics, and reserve their group. */
  readonly isConsumer: boolean;
  readonly topics: readonly string[];
  readonly shards: readonly Shard[];
  readonly lastHeartbeatUnixMs: number;
}

export interface ExternalCommit {
  readonly checkpoint: GroupCheckpoint;
  /** If set, the group forgets its checkpoint of this shard. */
  readonly remove: boolean;
}

export interface TopicShards {
  readonly topic: string;
  readonly shards: readonly number[];
}

export interface ExternalMembership {
  /** A group with such members refuses native members, commits without a member, resets and deletion. */
  membersOf(group: string): readonly ExternalMember[];
  /** The node has ceased to coordinate. Members must find the new coordinator and join again. */
  forgetAll(): void;
}

export interface Shard {
  readonly topic: string;
  readonly shard: number;
}

export interface KafkaIdentity {
  readonly memberId: string;
  readonly instanceId: string | undefined;
}

export interface KafkaHeartbeat extends KafkaIdentity {
  /** With 0 the member joins, and owns nothing. */
  readonly epoch: number;
  readonly sessionTimeoutMs: number;
  /** The profile is undefined if the request names only what has changed, and the coordinator lacks the earlier values. */
  readonly profile: KafkaProfile | undefined;
  /** The shards that the member says it owns; undefined if the request does not list them. */
  readonly owned: readonly Shard[] | undefined;
}

export interface KafkaAssignment {
  readonly epoch: number;
  readonly shards: readonly (Shard & { readonly generation: number })[];
  /** The member has yet to give up a shard that is not among these. */
  readonly isRevoking: boolean;
  /** The member has shards to give up or to get. */
  readonly isReconciling: boolean;
}

export type HeartbeatRefusal =
  | 'unknown-member'
  | 'fenced-epoch'
  | 'fenced-instance'
  | 'unreleased-instance'
  | 'profile-missing'
  | 'classic-members'
  | 'native-members';

export interface KafkaMember extends KafkaIdentity {
  readonly epoch: number;
  readonly profile: KafkaProfile | undefined;
  /** The shards that the member may be reading. */
  readonly shards: readonly Shard[];
}

export interface KafkaGroup {
  /** Every member has its target. */
  readonly isStable: boolean;
  readonly members: readonly (KafkaMember & { readonly target: readonly Shard[] })[];
}

/** The consumers whose shards the coordinator assigns (KIP-848). Each method throws NOT_LEADER on any other node. */
export interface KafkaMembers {
  /** The caller must be allowed to read the member's topics. */
  find(group: string, memberId: string, context: RequestContext): Promise<KafkaMember | undefined>;
  /** Returns undefined unless the group has such members. Permissions are not checked. */
  peek(group: string): KafkaGroup | undefined;
  /** Returns the groups that have no members, and have last had such ones. Permissions are not checked. */
  emptyGroups(context: RequestContext): Promise<ReadonlySet<string>>;
  /** Returns what `peek` does, or one of the `emptyGroups`, if the caller may read the group's topics. */
  describe(group: string, context: RequestContext): Promise<KafkaGroup | undefined>;
  heartbeat(
    group: string,
    heartbeat: KafkaHeartbeat,
    context: RequestContext,
  ): Promise<KafkaAssignment | HeartbeatRefusal>;
  /**
   * Returns whether there was such a member. The member id of a static one may be ''.
   *
   * @param willReturn lets a static member keep its shards for the rest of its session
   */
  leave(group: string, member: KafkaIdentity, willReturn: boolean, context: RequestContext): Promise<boolean>;
  /** A commit gets MEMBER_FENCED unless the member has had the shard since that epoch, or its topic is not the group's to assign. */
  commit(
    group: string,
    member: Pick<KafkaMember, 'memberId' | 'epoch'>,
    commits: readonly ExternalCommit[],
    context: RequestContext,
  ): Promise<CommitResult[]>;
}

export interface ExternalGroups {
  readonly members: KafkaMembers;
  /** Returns the id of the node that coordinates all groups. @throws LogboomError if none is known in time */
  coordinator(signal: AbortSignal): Promise<string>;
  readonly isCoordinator: boolean;
  attach(membership: ExternalMembership): void;
  /**
   * Returns whether the caller is a guest, which lacks `admin` on the group's name.
   *
   * @param reserves whether the request or the group has a member that is not a consumer
   * @throws LogboomError unless the name is valid, the caller may read these topics and those that the group has stored, and it has
   *   `admin` on the name of a reserved group; GROUP_IN_USE if the group has a hold and is to be reserved
   */
  authorize(group: string, topics: readonly string[], context: RequestContext, reserves?: boolean): Promise<boolean>;
  /**
   * Stores a generation above all earlier ones of the group, which fits 31 bits. It creates the group if it is missing.
   *
   * @param reserves stores the group as reserved, so that nobody else takes its name while its members are away. If all
   *   of its native members are guests, they are removed.
   * @throws LogboomError NOT_LEADER; GROUP_IN_USE if the group has native members, or has a hold and is to be reserved
   */
  beginGeneration(group: string, context: RequestContext, reserves?: boolean): Promise<number>;
  /** Checkpoints may go back, as after a seek, or beyond the end. @throws LogboomError NOT_LEADER; MEMBER_FENCED if the generation is not the newest */
  commit(
    group: string,
    generation: number,
    commits: readonly ExternalCommit[],
    context: RequestContext,
  ): Promise<CommitResult[]>;
  /**
   * Returns, for each topic, undefined or the reason why its checkpoints stay: the caller lacks `admin` on it, or a
   * member reads it (GROUP_IN_USE).
   *
   * @throws LogboomError NOT_LEADER, GROUP_NOT_FOUND
   */
  removeCheckpoints(
    group: string,
    topics: readonly TopicShards[],
    context: RequestContext,
  ): Promise<(LogboomError | undefined)[]>;
}
