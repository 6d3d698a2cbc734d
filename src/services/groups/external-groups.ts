/**
 * The interface for a protocol that manages the members of its groups itself, as Kafka's does. Such a protocol runs on
 * the node that coordinates groups, and stores generations and checkpoints where native groups do.
 */
import type { LogboomError } from '../../lib/base/errors.js';
import type { CommitResult, GroupCheckpoint } from '../../lib/proto/generated/logboom/v1/groups.js';
import type { RequestContext } from '../../server/api/index.js';

export interface ExternalMember {
  readonly memberId: string;
  readonly clientId: string;
  /** Other members, such as the workers of Kafka Connect, name no topics, and reserve their group. */
  readonly isConsumer: boolean;
  readonly topics: readonly string[];
  readonly shards: readonly { readonly topic: string; readonly shard: number }[];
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

export interface ExternalGroups {
  /** Returns the id of the node that coordinates all groups. @throws LogboomError if none is known in time */
  coordinator(signal: AbortSignal): Promise<string>;
  readonly isCoordinator: boolean;
  attach(membership: ExternalMembership): void;
  /**
   * @param reserves whether the request or the group has a member that is not a consumer
   * @throws LogboomError unless the name is valid, the caller may read these topics and those that the group has stored, and it has
   *   `admin` on the name of a reserved group
   */
  authorize(group: string, topics: readonly string[], context: RequestContext, reserves?: boolean): Promise<void>;
  /**
   * Stores a generation above all earlier ones of the group, which fits 31 bits. It creates the group if it is missing.
   *
   * @param reserves stores the group as reserved, so that nobody else takes its name while its members are away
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
