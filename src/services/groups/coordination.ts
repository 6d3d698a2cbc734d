/** Gives access to this node's coordinator, and combines a group's native members with those of other protocols. */
import { LeaderTerm, type CallContext, type NodeServiceParts } from '../../server/api/index.js';
import type { Caller } from '../../server/auth/authenticator.js';
import { requireFeatureLevel, secondFeatureLevel } from '../../lib/base/feature-level.js';
import { shardName, systemStreams } from '../../lib/base/shards.js';
import { GroupProtocol } from '../../lib/proto/generated/logboom/v1/groups.js';
import { guestsExpelled, otherTopicsDenied, requireOnName, rightsToSee } from './access.js';
import type { ExternalMember, ExternalMembership } from './external-groups.js';
import { NativeCoordinator, type NativeCoordinatorParts } from './members/coordinator.js';
import { leaseOf, type GroupsState } from './table/draft.js';
import { isReserved, topicsOfGroup } from './table/group-entries.js';
import { requireGroupName } from './table/limits.js';

export type CoordinationParts = NodeServiceParts & Omit<NativeCoordinatorParts, 'stopIfBroken' | 'hasFollowed'>;

/** A group as the coordinator knows it at one moment. */
export interface GroupView {
  readonly name: string;
  readonly protocol: GroupProtocol;
  readonly members: readonly Omit<ExternalMember, 'shards' | 'isConsumer'>[];
  /** The topics of the group's entries and members, sorted. */
  readonly topics: readonly string[];
  /** The id of the member, by stream. */
  readonly owners: ReadonlyMap<string, string>;
}

export class Coordination {
  readonly term: LeaderTerm<NativeCoordinator>;
  readonly #parts: CoordinationParts;
  #external: ExternalMembership | undefined;
  #hasFollowed = false;

  constructor(parts: CoordinationParts) {
    this.#parts = parts;
    this.term = new LeaderTerm(systemStreams.groups, parts, {
      begin: () =>
        new NativeCoordinator({
          ...parts,
          stopIfBroken: (error) => this.term.stopIfBroken(error),
          hasFollowed: () => this.#hasFollowed,
        }),
      onEnded: () => this.#external?.forgetAll(),
      outlastsDrain: true,
    });
  }

  /** The coordinator is undefined unless this node leads `@groups`. */
  get coordinator(): NativeCoordinator | undefined {
    return this.term.current();
  }

  /** @throws LogboomError NOT_LEADER */
  require(): NativeCoordinator {
    return this.term.require();
  }

  /** @throws LogboomError GROUP_NAME_INVALID, FEATURE_LEVEL_UNSUPPORTED, NOT_LEADER */
  toChange(group: string): NativeCoordinator {
    requireGroupName(group);
    requireFeatureLevel('a consumer group', secondFeatureLevel, this.#parts.cluster.featureLevel());
    return this.require();
  }

  read({ signal }: CallContext): Promise<GroupsState> {
    return this.require().read(signal);
  }

  /** See `NativeCoordinatorParts.hasFollowed`. */
  noteOtherCoordinator(): void {
    this.#hasFollowed = true;
  }

  attach(membership: ExternalMembership): void {
    this.#external = membership;
  }

  externalMembers(group: string): readonly ExternalMember[] {
    return this.#external?.membersOf(group) ?? [];
  }

  hasNativeMembers(group: string): boolean {
    return this.require()
      .membersOf(group)
      .some(({ kafka }) => kafka === undefined);
  }

  /** The members may use either of Kafka's protocols. */
  hasKafkaMembers(group: string): boolean {
    return this.externalMembers(group).length > 0 || this.require().membersOf(group)[0]?.kafka !== undefined;
  }

  hasMembers(group: string): boolean {
    return this.require().membersOf(group).length > 0 || this.externalMembers(group).length > 0;
  }

  /** Removes the members of the native coordinator if all of them are guests. */
  async expelGuests(group: string): Promise<void> {
    const coordinator = this.require();
    const members = coordinator.membersOf(group);
    if (members.length === 0 || !members.every(({ isGuest }) => isGuest)) return;
    this.#parts.environment.logger.warn(guestsExpelled, { group, members: members.length });
    await Promise.all(members.map(({ id }) => coordinator.leave(group, id)));
  }

  /**
   * A Kafka consumer needs a right on each topic of its group. So only a caller that sees all of a group may give it another
   * topic: otherwise any reader could lock the group's consumers out.
   *
   * @throws LogboomError PERMISSION_DENIED
   */
  requireToAddTopics(caller: Caller, { entries }: GroupsState, group: string, topics: readonly string[]): void {
    if (caller.isUnlimited) return;
    const stored = entries.group(group);
    if (isReserved(stored) || this.externalMembers(group).some(({ isConsumer }) => !isConsumer))
      requireOnName(caller, group);
    if (topics.every((topic) => stored.checkpointTopics.has(topic) || stored.subscribed.has(topic))) return;
    const members = [...this.require().membersOf(group), ...this.externalMembers(group)];
    const own = new Set([...topicsOfGroup(stored), ...members.flatMap((member) => member.topics)]);
    if (topics.every((topic) => own.has(topic))) return;
    if (![...own].every((topic) => caller.mayOn(topic, rightsToSee))) throw otherTopicsDenied(group, 'read');
  }

  /** Returns undefined if the group has neither entries nor members. */
  view(state: GroupsState, name: string): GroupView | undefined {
    const stored = state.entries.group(name);
    const external = this.externalMembers(name);
    const native = this.require()
      .membersOf(name)
      .map(({ id, clientId, topics, heardUnixMs }) => ({
        memberId: id,
        clientId,
        topics,
        lastHeartbeatUnixMs: heardUnixMs,
      }));
    const members = [...native, ...external];
    if (members.length === 0 && !state.entries.hasGroup(name)) return undefined;
    const owners = new Map<string, string>();
    for (const stream of stored.lease.keys()) owners.set(stream, leaseOf(state, name, stream)?.member ?? '');
    for (const { memberId, shards } of external) {
      for (const { topic, shard } of shards) owners.set(shardName(topic, shard), memberId);
    }
    const topics = [...new Set([...topicsOfGroup(stored), ...members.flatMap((member) => member.topics)])].sort();
    const otherwise = members.length > 0 ? GroupProtocol.GROUP_PROTOCOL_KAFKA : GroupProtocol.GROUP_PROTOCOL_NONE;
    const protocol = this.hasNativeMembers(name) ? GroupProtocol.GROUP_PROTOCOL_NATIVE : otherwise;
    return { name, protocol, members, topics, owners };
  }

  groupNames(state: GroupsState): string[] {
    return [...new Set([...state.entries.groupNames(), ...this.require().groupNames])].sort();
  }
}
