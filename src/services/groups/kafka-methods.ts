/**
 * Implements `KafkaMembers`: the consumers of KIP-848 are members of the native coordinator. They know one epoch in place of the
 * generations of their leases, so each lease stores the epoch in which it began. See docs/decisions/0037-consumer-groups.md.
 */
import type { CallContext } from '../../server/api/index.js';
import type { Caller } from '../../server/auth/authenticator.js';
import { LogboomError } from '../../lib/base/errors.js';
import { requireFeatureLevel, sixthFeatureLevel } from '../../lib/base/feature-level.js';
import { shardIndexOf, shardName, topicOfStream } from '../../lib/base/shards.js';
import type { CommitResult, ShardLease } from '../../lib/proto/generated/logboom/v1/groups.js';
import { isGuestOf, requireOnTopics, requireToRead } from './access.js';
import type { Commit } from './commits.js';
import type { ConsumerMethods } from './consumer-methods.js';
import type { Coordination } from './coordination.js';
import type { Expiry } from './expiry.js';
import type { ExternalCommit, HeartbeatRefusal, KafkaAssignment, KafkaGroup, Shard } from './external-groups.js';
import type { KafkaHeartbeat, KafkaIdentity, KafkaMember, KafkaProfile } from './external-groups.js';
import { isPresent, type KafkaState, type NativeMember } from './members/live-group.js';
import { leaseOf, type GroupsState } from './table/draft.js';
import { topicsOfGroup } from './table/group-entries.js';
import { requireGroupName, requireId } from './table/limits.js';

export class KafkaMethods {
  readonly #coordination: Coordination;
  readonly #consumers: ConsumerMethods;
  readonly #expiry: Expiry;
  readonly #featureLevel: () => number;

  constructor(coordination: Coordination, consumers: ConsumerMethods, expiry: Expiry, featureLevel: () => number) {
    this.#coordination = coordination;
    this.#consumers = consumers;
    this.#expiry = expiry;
    this.#featureLevel = featureLevel;
  }

  async find(group: string, id: string, { caller, signal }: CallContext): Promise<KafkaMember | undefined> {
    const coordinator = this.#coordination.require();
    // A new coordinator learns of the owners with its first read.
    if (coordinator.member(group, id) === undefined) await coordinator.read(signal);
    const member = coordinator.member(group, id);
    requireToRead(caller, group, member?.topics);
    return member?.kafka && viewOf(member, member.kafka);
  }

  peek(group: string): KafkaGroup | undefined {
    const coordinator = this.#coordination.require();
    const all = coordinator.membersOf(group);
    if (all[0]?.kafka === undefined) return undefined;
    const targetOf = ({ id }: NativeMember): readonly string[] => coordinator.targetOf(group, id);
    return {
      isStable: all.every((member) => member.isReady && hasTarget(member, targetOf(member))),
      members: all.flatMap((member) =>
        member.kafka ? [{ ...viewOf(member, member.kafka), target: targetOf(member).map(shardOf) }] : [],
      ),
    };
  }

  async describe(group: string, context: CallContext): Promise<KafkaGroup | undefined> {
    requireGroupName(group);
    const state = await this.#coordination.read(context);
    const isEmpty = this.#isEmpty(state, group);
    const described = isEmpty ? { isStable: true, members: [] } : this.peek(group);
    if (described !== undefined) requireToRead(context.caller, group, this.#coordination.view(state, group)?.topics);
    return described;
  }

  async emptyGroups(context: CallContext): Promise<Set<string>> {
    const state = await this.#coordination.read(context);
    return new Set(state.entries.groupNames().filter((group) => this.#isEmpty(state, group)));
  }

  async heartbeat(
    group: string,
    heartbeat: KafkaHeartbeat,
    context: CallContext,
  ): Promise<KafkaAssignment | HeartbeatRefusal> {
    const { caller, signal } = context;
    const { memberId: id, epoch, profile } = heartbeat;
    requireId('member_id', id);
    requireId('group.instance.id', heartbeat.instanceId ?? '');
    requireFeatureLevel('group.protocol=consumer', sixthFeatureLevel, this.#featureLevel());
    const coordinator = this.#coordination.toChange(group);
    const state = await coordinator.read(signal);
    signal.throwIfAborted();
    const known = coordinator.member(group, id);
    const instanceId = heartbeat.instanceId ?? known?.kafka?.instanceId;
    const topics = this.#authorize(caller, state, group, heartbeat);
    const refusal = this.#refusalOf(group, { ...heartbeat, instanceId });
    if (refusal !== undefined || profile === undefined) return refusal ?? 'profile-missing';
    if (known?.kafka?.isAway === true && known.kafka.profile === undefined) {
      // The member has stopped reading. New leases fence the commits that it sent before the cluster started.
      await coordinator.leave(group, id);
      return this.heartbeat(group, heartbeat, context);
    }
    const owned = known === undefined || epoch === 0 ? [] : heldLeases(state, group, known, heartbeat);
    if (owned === undefined) {
      await coordinator.leave(group, id);
      return 'fenced-epoch';
    }
    this.#expiry.noteUse(group);
    const told = known?.kafka?.told ?? new Set();
    const kafka: KafkaState = { instanceId, epoch, profile, bytes: bytesOf(profile), told, isAway: false };
    const session = { clientId: profile.clientId, timeoutMs: heartbeat.sessionTimeoutMs, waitMs: 0 };
    const renewal = { id, topics, owned, kafka, isFromNewest: false, isGuest: isGuestOf(caller, group), ...session };
    const { shards, state: newest } = await coordinator.heartbeat(group, renewal, state, signal);
    const member = coordinator.member(group, id);
    if (member === undefined) return 'unknown-member';
    kafka.told = new Set(shards.map(({ stream }) => stream));
    kafka.epoch = shards.reduce(
      (highest, { stream }) => Math.max(highest, leaseOf(newest, group, stream)?.kafka?.memberEpoch ?? 0),
      Math.max(epoch, 1),
    );
    return {
      epoch: kafka.epoch,
      shards: shards.flatMap(({ lease }) => lease ?? []),
      isRevoking: member.held.size > shards.length,
      isReconciling: !hasTarget(member, coordinator.targetOf(group, id)),
    };
  }

  async leave(
    group: string,
    { memberId, instanceId }: KafkaIdentity,
    willReturn: boolean,
    { caller, signal }: CallContext,
  ): Promise<boolean> {
    const coordinator = this.#coordination.toChange(group);
    await coordinator.read(signal);
    const member =
      memberId === '' && instanceId !== undefined
        ? coordinator.membersOf(group).find(({ kafka }) => kafka?.instanceId === instanceId)
        : coordinator.member(group, memberId);
    if (member?.kafka === undefined) return false;
    requireToRead(caller, group, member.topics);
    if (willReturn && member.kafka.instanceId !== undefined) {
      member.kafka.isAway = true;
      member.held.clear();
    } else await coordinator.leave(group, member.id);
    return true;
  }

  commit(
    group: string,
    { memberId, epoch }: Pick<KafkaMember, 'memberId' | 'epoch'>,
    offsets: readonly ExternalCommit[],
    context: CallContext,
  ): Promise<CommitResult[]> {
    const memberOf = (): NativeMember => {
      const member = this.#coordination.require().member(group, memberId);
      if (member?.kafka?.isAway === false) return member;
      throw new LogboomError('MEMBER_FENCED', 'the group has no such member; join it again');
    };
    const mayCommit: Commit['mayCommit'] = (draft, stream, shard) => {
      const lease = draft.lease(stream);
      if (lease === undefined) return !memberOf().topics.includes(topicOfStream(stream));
      return lease.member === memberId && lease.kafka?.streamEpoch === shard.epoch && lease.kafka.memberEpoch <= epoch;
    };
    const commits = offsets.map((offset) => ({ ...offset, allowBeyondEnd: true, mayCommit }));
    return this.#consumers.store({ group, commits, admit: memberOf }, context);
  }

  #isEmpty({ entries }: GroupsState, group: string): boolean {
    const newest = entries.group(group).generation.get('external');
    return newest?.isConsumerProtocol === true && !this.#coordination.hasMembers(group);
  }

  /** Returns the member's topics. @throws LogboomError PERMISSION_DENIED */
  #authorize(
    caller: Caller,
    state: GroupsState,
    group: string,
    { memberId, epoch, profile }: KafkaHeartbeat,
  ): string[] {
    const { topicNames = [], matches = [] } = profile ?? {};
    requireOnTopics(caller, topicNames, 'read');
    requireToRead(caller, group, this.#coordination.require().member(group, memberId)?.topics);
    // Even a member without topics keeps the other protocols out, and a static one may replace another.
    if (epoch === 0) requireToRead(caller, group, topicsOfGroup(state.entries.group(group)));
    const topics = [...new Set([...topicNames, ...matches.filter((topic) => caller.mayOn(topic, ['read']))])].sort();
    this.#coordination.requireToAddTopics(caller, state, group, topics);
    return topics;
  }

  #refusalOf(group: string, { memberId, instanceId, epoch }: KafkaHeartbeat): HeartbeatRefusal | undefined {
    const coordinator = this.#coordination.require();
    const members = coordinator.membersOf(group);
    const isRival = (other: NativeMember): boolean =>
      other.id !== memberId && other.kafka?.instanceId === instanceId && isPresent(other);
    if (instanceId !== undefined && members.some(isRival))
      return epoch === 0 ? 'unreleased-instance' : 'fenced-instance';
    if (epoch !== 0) {
      const known = coordinator.member(group, memberId)?.kafka;
      if (known === undefined) return 'unknown-member';
      return known.isAway ? 'fenced-epoch' : undefined;
    }
    if (this.#coordination.hasNativeMembers(group)) return 'native-members';
    // If the group has members here, any classic one is about to be refused.
    return members.length === 0 && this.#coordination.hasKafkaMembers(group) ? 'classic-members' : undefined;
  }
}

/**
 * Returns the leases that the member may be working on, or undefined if one has ended without its consent.
 * A consumer reports a shard only when it has taken it up, so those of the last response count too.
 */
function heldLeases(
  state: GroupsState,
  group: string,
  member: NativeMember,
  { epoch, owned }: KafkaHeartbeat,
): ShardLease[] | undefined {
  const reported = owned && new Set(owned.map(({ topic, shard }) => shardName(topic, shard)));
  const leases: ShardLease[] = [];
  for (const [stream, generation] of member.held) {
    if (reported?.has(stream) === false && member.kafka?.told.has(stream) === false) continue;
    const lease = leaseOf(state, group, stream);
    if (lease?.generation !== generation) return undefined;
    // A lower epoch shows that the response with this lease was lost.
    if (epoch >= (lease.kafka?.memberEpoch ?? 0)) leases.push({ ...shardOf(stream), generation });
  }
  return leases;
}

/** A string takes about this much memory in addition to its characters. */
const stringBytes = 32;

function bytesOf({ topicNames, matches, pattern }: KafkaProfile): number {
  return [...topicNames, ...matches, pattern].reduce((sum, text) => sum + stringBytes + text.length, 0);
}

function hasTarget({ held, kafka }: NativeMember, target: readonly string[]): boolean {
  return kafka?.isAway === true || (held.size === target.length && target.every((stream) => held.has(stream)));
}

const shardOf = (stream: string): Shard => ({ topic: topicOfStream(stream), shard: shardIndexOf(stream) });

function viewOf({ id, held }: NativeMember, { instanceId, epoch, profile }: KafkaState): KafkaMember {
  return { memberId: id, instanceId, epoch, profile, shards: [...held.keys()].map(shardOf) };
}
