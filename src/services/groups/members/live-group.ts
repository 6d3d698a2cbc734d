/**
 * The native members of one group, and how their leases follow the assignment. This is soft state: a new coordinator rebuilds
 * it from the stored leases and from heartbeats. It does no I/O.
 */
import { assert } from '../../../lib/base/assert.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import { shardIndexOf, shardName, topicOfStream } from '../../../lib/base/shards.js';
import type { AssignedShard, ShardLease } from '../../../lib/proto/generated/logboom/v1/groups.js';
import { leaseStartOf, moveCheckpoint } from '../shards/positions.js';
import type { ShardCache } from '../shards/shard-cache.js';
import { isReport, type ShardReport } from '../shards/shard-probe.js';
import { leaseOf, requireCapacityFor, type GroupDraft, type GroupsState } from '../table/draft.js';
import type { StoredLease } from '../table/group-entries.js';
import { requireCapacity } from '../table/limits.js';
import { assign } from './assignment.js';

/** The properties that a Kafka consumer declares when it joins, and may change later. */
export interface KafkaProfile {
  readonly clientId: string;
  readonly clientHost: string;
  /** The member is fenced if it keeps a revoked shard for this long. */
  readonly rebalanceTimeoutMs: number;
  readonly assignor: string;
  readonly topicNames: readonly string[];
  /** The regular expression of the subscription; '' if the member subscribes only by name. */
  readonly pattern: string;
  /** The topics that match the pattern. The member gets those that it may read. */
  readonly matches: readonly string[];
}

export interface NativeMember {
  readonly id: string;
  clientId: string;
  /** The topics are sorted. */
  topics: readonly string[];
  isFromNewest: boolean;
  timeoutMs: number;
  /** The monotonic time of the last heartbeat. */
  heardMs: number;
  /** The time is 0 for an owner that has sent this coordinator no heartbeat yet. */
  heardUnixMs: number;
  /** Whether the member's topics are known and were looked up. Until then it keeps its leases, and gets no new ones. */
  isReady: boolean;
  /**
   * The generations, by stream, that the member may be working on: those in its last heartbeat, and those sent to it
   * since.
   */
  held: Map<string, number>;
  /** The generations, by stream, in which the member is known to have read no record that a backup lacks. */
  readonly verified: Map<string, number>;
  /** The limit that the member's topics would have exceeded, if it was removed for that reason. */
  refusal?: LogboomError;
  /** See `isGuestOf`. It is unknown for an owner that has sent this coordinator no heartbeat yet. */
  isGuest?: boolean | undefined;
  /** The member is a Kafka consumer that leaves the assignment to the coordinator. */
  kafka?: KafkaState | undefined;
}

export interface KafkaState {
  readonly instanceId: string | undefined;
  epoch: number;
  /** The profile is undefined while this coordinator knows the member only from its stored leases. */
  readonly profile: KafkaProfile | undefined;
  /** An estimate of the memory that the profile takes. */
  readonly bytes: number;
  /** The streams of the last response. */
  told: ReadonlySet<string>;
  /** The member is fenced, or is a static one that has stopped. Its shards wait until it joins again, or its session ends. */
  isAway: boolean;
}

/** Whether the member is a Kafka consumer that this coordinator knows to be running. */
export const isPresent = ({ kafka }: NativeMember): boolean => kafka?.profile !== undefined && !kafka.isAway;

export type KnownShards = Pick<ShardCache, 'get' | 'shardsOf'>;

export const heldOf = (leases: readonly ShardLease[]): Map<string, number> =>
  new Map(leases.map(({ topic, shard, generation }) => [shardName(topic, shard), generation]));

function topicsOfAll(members: Iterable<NativeMember>): Set<string> {
  const all = new Set<string>();
  for (const { topics } of members) for (const topic of topics) all.add(topic);
  return all;
}

export class LiveGroup {
  readonly name: string;
  readonly members = new Map<string, NativeMember>();
  /** The member that is to own each stream. */
  #target = new Map<string, string>();
  /** Caches the inverse of `#target`. */
  #targets: Map<string, string[]> | undefined;
  /** The leases that heartbeat responses no longer list, by stream. A revocation is never undone. */
  readonly #revoked = new Map<string, { readonly generation: number; readonly sinceMs: number }>();
  /**
   * Caches the streams of each owner at one state, so that the heartbeats that a change wakes do not each go through
   * all leases.
   */
  #owned: { readonly state: GroupsState; readonly streams: ReadonlyMap<string, readonly string[]> } | undefined;

  constructor(name: string) {
    this.name = name;
  }

  get topics(): Set<string> {
    return topicsOfAll(this.members.values());
  }

  /** Returns the streams that the member is to own. */
  targetOf(id: string): readonly string[] {
    if (this.#targets === undefined) {
      this.#targets = new Map([...this.#target.values()].map((owner) => [owner, []]));
      for (const [stream, owner] of this.#target) this.#targets.get(owner)?.push(stream);
    }
    return this.#targets.get(id) ?? [];
  }

  /** The owners that an earlier coordinator has stored get one session timeout to send a heartbeat. */
  adopt(state: GroupsState, nowMs: number, fencesKafka: boolean): void {
    for (const stream of state.entries.group(this.name).lease.keys()) {
      const lease = leaseOf(state, this.name, stream);
      if (lease === undefined) continue;
      const member = this.members.get(lease.member) ?? this.add(lease.member, lease.timeoutMs, nowMs);
      const topic = topicOfStream(stream);
      if (!member.topics.includes(topic)) member.topics = [...member.topics, topic].sort();
      member.held.set(stream, lease.generation);
      if (lease.kafka === undefined) continue;
      const { instanceId, memberEpoch } = lease.kafka;
      const epoch = Math.max(memberEpoch, member.kafka?.epoch ?? 0);
      member.kafka = { instanceId, epoch, profile: undefined, bytes: 0, told: new Set(), isAway: fencesKafka };
    }
  }

  add(id: string, timeoutMs: number, heardMs: number): NativeMember {
    const unknown = { clientId: '', topics: [], isFromNewest: false, heardUnixMs: 0, isReady: false };
    const member: NativeMember = { id, timeoutMs, heardMs, held: new Map(), verified: new Map(), ...unknown };
    this.members.set(id, member);
    return member;
  }

  /** Returns the member's current assignment. */
  shardsOf(member: NativeMember, state: GroupsState): AssignedShard[] {
    const { checkpoint } = state.entries.group(this.name);
    const shards: AssignedShard[] = [];
    for (const stream of this.#streamsOf(member, state)) {
      const lease = leaseOf(state, this.name, stream);
      if (lease?.member !== member.id) continue;
      const { generation } = lease;
      const topic = topicOfStream(stream);
      // A Kafka consumer asks for its checkpoints itself.
      const start = lease.kafka ? { seq: 0, epoch: lease.kafka.streamEpoch } : checkpoint.get(stream);
      const isRevoked = this.#revoked.get(stream)?.generation === generation;
      if (isRevoked || start === undefined || !member.topics.includes(topic)) continue;
      const own = { topic, shard: shardIndexOf(stream), generation };
      shards.push({ lease: own, stream, nextSeq: start.seq, streamEpoch: start.epoch });
    }
    return shards.sort((one, other) => (one.stream < other.stream ? -1 : 1));
  }

  /** Whether a revoked lease can go to its next owner now. */
  hasLeaseToPass(state: GroupsState, nowMs: number): boolean {
    return [...this.#revoked.keys()].some((stream) => {
      const lease = leaseOf(state, this.name, stream);
      return lease === undefined || this.#isGivenUp(stream, lease, nowMs);
    });
  }

  /** Brings the stored leases as near to the assignment as is safe now. Returns whether that fitted one change. */
  rebalance(draft: GroupDraft, shards: KnownShards, nowMs: number): boolean {
    const { stored, state } = draft;
    this.#removeLateConsumers(state, nowMs);
    this.#noteSubscriptions(draft, shards);
    this.#reassign(state, shards);
    for (const stream of this.#revoked.keys()) if (!stored.lease.has(stream)) this.#revoked.delete(stream);
    for (const stream of new Set([...stored.lease.keys(), ...this.#target.keys()])) {
      if (draft.isFull) return false;
      const lease = leaseOf(state, this.name, stream);
      if (lease !== undefined && this.#isKept(draft, stream, lease, shards)) continue;
      if (lease !== undefined && !this.#revoke(stream, lease, nowMs)) continue;
      const next = this.members.get(this.#target.get(stream) ?? '');
      const shard = shards.get(stream);
      if (next !== undefined && isReport(shard)) this.#grant(draft, stream, shard, next);
      else if (stored.lease.has(stream)) draft.set('lease', stream, undefined);
    }
    this.#assertLeases(draft);
    return !draft.isFull;
  }

  /** A lease without a member would never expire, and its shard would never be read again. */
  #assertLeases(draft: GroupDraft): void {
    for (const stream of draft.stored.lease.keys()) {
      const owner = draft.lease(stream)?.member;
      assert(
        owner === undefined || this.members.has(owner),
        () => `group ${this.name}: ${stream} stays with ${owner}, which is no member`,
      );
    }
  }

  #streamsOf({ id }: NativeMember, state: GroupsState): readonly string[] {
    if (this.#owned?.state !== state) {
      const streams = new Map<string, string[]>();
      for (const [stream, { member }] of state.entries.group(this.name).lease) {
        if (!streams.has(member)) streams.set(member, []);
        streams.get(member)?.push(stream);
      }
      this.#owned = { state, streams };
    }
    return this.#owned.streams.get(id) ?? [];
  }

  #readyMembers(): NativeMember[] {
    return [...this.members.values()].filter(({ isReady }) => isReady);
  }

  /** A Kafka consumer cannot be told that it has lost one shard, so it loses its membership, as in Kafka. */
  #removeLateConsumers(state: GroupsState, nowMs: number): void {
    for (const stream of this.#revoked.keys()) {
      const lease = leaseOf(state, this.name, stream);
      if (lease?.kafka === undefined || !this.#isGivenUp(stream, lease, nowMs)) continue;
      if (this.members.get(lease.member)?.held.get(stream) === lease.generation) this.members.delete(lease.member);
    }
  }

  /** The limits are checked in the change that stores the subscriptions, so members that join together cannot exceed them. */
  #noteSubscriptions(draft: GroupDraft, shards: KnownShards): void {
    const { stored, state } = draft;
    const { entries } = state;
    const noted = new Set<string>();
    let checkpoints = 0;
    const isNew = (topic: string): boolean =>
      !stored.subscribed.has(topic) && !noted.has(topic) && shards.shardsOf(topic) !== undefined;
    for (const member of this.#readyMembers()) {
      const topics = member.topics.filter(isNew);
      if (topics.length === 0 || draft.isFull) continue;
      const streams = topics.flatMap((topic) => shards.shardsOf(topic) ?? []);
      const added = streams.filter((stream) => !stored.checkpoint.has(stream)).length;
      try {
        requireCapacityFor(entries, this.name, [...noted, ...topics], checkpoints + added);
        requireCapacity('subscriptions', entries.counts.subscribed, noted.size + topics.length);
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        member.refusal = error;
        this.members.delete(member.id);
        continue;
      }
      checkpoints += added;
      for (const topic of topics) {
        noted.add(topic);
        if (!draft.isFull) draft.set('subscribed', topic, shards.shardsOf(topic)?.length);
      }
    }
  }

  /** A shard whose leader has not responded yet is assigned too, so that the others need not move when it does. */
  #reassign(state: GroupsState, shards: KnownShards): void {
    const successors = this.#replaceStaticMembers();
    const members = this.#readyMembers();
    const assignable = [...topicsOfAll(members)].sort().flatMap((topic) =>
      (shards.shardsOf(topic) ?? []).flatMap((stream) => {
        const holder = leaseOf(state, this.name, stream)?.member;
        const isOut = shards.get(stream) === 'missing' || this.members.get(holder ?? '')?.isReady === false;
        const owner = this.#target.get(stream) ?? holder;
        return isOut ? [] : [{ stream, topic, owner: successors.get(owner) ?? owner }];
      }),
    );
    this.#target = assign(members, assignable);
    this.#targets = undefined;
  }

  /** Removes the earlier runs of static members whose next run is ready, and returns the new id for each old one. */
  #replaceStaticMembers(): Map<string | undefined, string> {
    const running = new Map(
      this.#readyMembers()
        .filter(isPresent)
        .map(({ id, kafka }) => [kafka?.instanceId, id]),
    );
    const successors = new Map<string | undefined, string>();
    for (const { id, kafka } of this.members.values()) {
      const successor = kafka?.instanceId === undefined ? undefined : running.get(kafka.instanceId);
      if (successor === undefined || successor === id) continue;
      this.members.delete(id);
      successors.set(id, successor);
    }
    return successors;
  }

  #isKept(draft: GroupDraft, stream: string, lease: StoredLease, shards: KnownShards): boolean {
    const owner = this.members.get(lease.member);
    const topic = topicOfStream(stream);
    if (owner === undefined || this.#revoked.get(stream)?.generation === lease.generation) return false;
    if (!owner.topics.includes(topic)) return false;
    if (!owner.isReady || shards.shardsOf(topic) === undefined) return true;
    const shard = shards.get(stream);
    const leasedEpoch = owner.kafka ? lease.kafka?.streamEpoch : draft.checkpoint(stream)?.epoch;
    const isCreatedAgain = isReport(shard) && shard.epoch !== leasedEpoch;
    return this.#target.get(stream) === owner.id && !isCreatedAgain;
  }

  /** Returns whether the shard is free already. */
  #revoke(stream: string, lease: StoredLease, nowMs: number): boolean {
    const { generation } = lease;
    if (this.#revoked.get(stream)?.generation !== generation) this.#revoked.set(stream, { generation, sinceMs: nowMs });
    return this.#isGivenUp(stream, lease, nowMs);
  }

  #isGivenUp(stream: string, { member, generation }: StoredLease, nowMs: number): boolean {
    const revoked = this.#revoked.get(stream);
    if (revoked?.generation !== generation) {
      // The shard has a new lease by now.
      this.#revoked.delete(stream);
      return false;
    }
    const owner = this.members.get(member);
    if (owner?.held.get(stream) !== generation) return true;
    return nowMs - revoked.sinceMs >= (owner.kafka?.profile?.rebalanceTimeoutMs ?? owner.timeoutMs);
  }

  /** The start is stored with the lease, so that the next owner begins there too if this one commits nothing. */
  #grant(
    draft: GroupDraft,
    stream: string,
    shard: ShardReport,
    { id, topics, timeoutMs, isFromNewest, kafka }: NativeMember,
  ): void {
    assert(
      topics.includes(topicOfStream(stream)),
      () => `group ${this.name}: ${id} gets ${stream} without a subscription`,
    );
    const before = draft.lease(stream);
    assert(
      before === undefined || this.#revoked.get(stream)?.generation === before.generation,
      () => `group ${this.name}: ${id} gets ${stream}, which was not revoked from ${before?.member}`,
    );
    // Without a checkpoint, a Kafka consumer begins where its `auto.offset.reset` says.
    if (kafka !== undefined)
      return draft.grant(stream, { member: id, timeoutMs }, { streamEpoch: shard.epoch, instanceId: kafka.instanceId });
    const checkpoint = draft.checkpoint(stream);
    const isNewShard = shardIndexOf(stream) >= (draft.stored.subscribed.get(topicOfStream(stream)) ?? Infinity);
    const seq = leaseStartOf(shard, { checkpoint, isNewShard, isFromNewest });
    assert(
      seq <= shard.endSeq,
      () => `group ${this.name}: ${stream} ends at ${shard.endSeq}, and its lease starts at ${seq}`,
    );
    if (checkpoint?.epoch !== shard.epoch || checkpoint.seq !== seq) moveCheckpoint(draft, stream, shard, seq);
    draft.grant(stream, { member: id, timeoutMs });
  }
}
