/** Implements the methods that list, describe, update, reset and delete groups. */
import type { CallContext } from '../../server/api/index.js';
import type { Caller } from '../../server/auth/authenticator.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { shardIndexOf, shardName, topicOfStream } from '../../lib/base/shards.js';
import { GroupStart } from '../../lib/proto/generated/logboom/v1/groups.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/groups.js';
import { otherTopicsDenied, requireOnName, requireOnTopics, rightsToSee, visibleTopics } from './access.js';
import type { Coordination, GroupView } from './coordination.js';
import type { TopicShards } from './external-groups.js';
import { measureLag, totalLag } from './lag.js';
import { seqIn } from './shards/positions.js';
import { requireReport, type ShardProbe, type ShardReport } from './shards/shard-probe.js';
import { leaseOf, requireCapacityFor, type GroupDraft, type GroupsState } from './table/draft.js';
import { isReserved } from './table/group-entries.js';
import { commitsMax, groupInUse, groupNotFound, invalid, requireGroupName } from './table/limits.js';
import { requireCapacity, requireTopicName, requireWithin } from './table/limits.js';

const pageSize = { default: 100, max: 1000 };

export class OperatorMethods {
  readonly #coordination: Coordination;
  readonly #probe: ShardProbe;

  constructor(coordination: Coordination, probe: ShardProbe) {
    this.#coordination = coordination;
    this.#probe = probe;
  }

  async list(request: messages.ListGroupsRequest, context: CallContext): Promise<messages.ListGroupsResponse> {
    const { caller, signal } = context;
    const { topic, withLag } = request;
    const size = request.pageSize || pageSize.default;
    requireWithin('page_size', size, 1, pageSize.max);
    const after = nameOfToken(request.pageToken);
    if (topic !== '') requireOnTopics(caller, [topic], ...rightsToSee);
    const state = await this.#coordination.read(context);
    const found: GroupView[] = [];
    for (const name of this.#coordination.groupNames(state)) {
      const group = name > after ? this.#visible(state, name, caller) : undefined;
      if (group !== undefined && (topic === '' || group.topics.includes(topic))) found.push(group);
      if (found.length > size) break;
    }
    const groups = found.slice(0, size);
    const shards = withLag ? await measureLag(this.#probe, state.entries, groups, { signal, isConfirmed: true }) : [];
    return {
      groups: groups.map((group, index) => summaryOf(group, shards[index])),
      nextPageToken: found.length > size ? tokenOf(groups.at(-1)?.name ?? '') : '',
    };
  }

  async describe(
    request: messages.DescribeGroupRequest,
    context: CallContext,
  ): Promise<messages.DescribeGroupResponse> {
    const { caller, signal } = context;
    requireGroupName(request.group);
    const state = await this.#coordination.read(context);
    const group = this.#visible(state, request.group, caller);
    if (group === undefined) throw groupNotFound(request.group);
    const holds = holdsOf(state.entries.group(group.name).hold, caller);
    const [shards = []] = await measureLag(this.#probe, state.entries, [group], { signal, isConfirmed: true });
    return { group: summaryOf(group, shards), members: group.members, shards, holds };
  }

  async update(
    { group, hold }: messages.UpdateGroupRequest,
    { caller, signal }: CallContext,
  ): Promise<messages.UpdateGroupResponse> {
    if (hold === undefined) throw invalid('hold', 'is missing');
    const { topic, bytes } = hold;
    requireTopicName(topic);
    requireOnTopics(caller, [topic], 'admin');
    const coordinator = this.#coordination.toChange(group);
    if (bytes > 0) requireReport(topic, await coordinator.shards.refresh(topic));
    return coordinator.change(group, signal, (draft) => {
      const { entries } = draft.state;
      if (this.#coordination.view(draft.state, group) === undefined) throw groupNotFound(group);
      const holds = new Map(draft.stored.hold);
      if (bytes > 0 && !holds.has(topic)) {
        this.#coordination.requireToAddTopics(caller, draft.state, group, [topic]);
        requireCapacityFor(entries, group, [topic], 0);
        requireCapacity('holds', entries.counts.hold, 1);
      }
      if (bytes !== (holds.get(topic) ?? 0)) draft.set('hold', topic, bytes === 0 ? undefined : bytes);
      return { holds: holdsOf(holds.set(topic, bytes), caller) };
    });
  }

  async reset(request: messages.ResetGroupRequest, context: CallContext): Promise<messages.ResetGroupResponse> {
    const { group, dryRun, timeUnixMs: sinceUnixMs } = request;
    const { caller, signal } = context;
    if ([request.seq, sinceUnixMs, request.end].filter((to) => to !== undefined).length !== 1)
      throw invalid('to', 'must be one of seq, time_unix_ms and end');
    requireWithin('end', request.end ?? 0, GroupStart.GROUP_START_OLDEST, GroupStart.GROUP_START_NEWEST);
    const coordinator = this.#coordination.toChange(group);
    const streams = await this.#streamsToReset(request, context);
    const answers = await this.#probe.ask(
      streams.map((stream) => ({ stream, sinceUnixMs })),
      signal,
    );
    const targets = streams.map((stream, index) => {
      const shard = requireReport(stream, answers[index]);
      return { stream, shard, seq: targetOf(stream, shard, request) };
    });
    // The refresh keeps the coordinator from validating the new checkpoints against an earlier stream of the same name.
    await Promise.all(streams.map(async (stream) => requireReport(stream, await coordinator.shards.refresh(stream))));
    const resets = await coordinator.change(group, signal, (draft) => {
      this.#coordination.requireToAddTopics(caller, draft.state, group, streams.map(topicOfStream));
      if (this.#coordination.hasKafkaMembers(group))
        throw groupInUse(group, 'has Kafka consumers as members, which would not notice a reset; stop them first');
      const planned = targets.map(({ stream, shard, seq }) => resetShard(draft, stream, shard, seq));
      if (request.shards.length === 0) noteShardCounts(draft, streams);
      draft.endExternalGeneration();
      draft.requireCapacity(streams);
      if (dryRun) draft.edits.clear();
      return planned;
    });
    if (!dryRun) coordinator.leasesChanged(group);
    return { resets };
  }

  /** A group that is too large for one change is removed in several. */
  async delete(
    { group }: messages.DeleteGroupRequest,
    { caller, signal }: CallContext,
  ): Promise<messages.DeleteGroupResponse> {
    const coordinator = this.#coordination.toChange(group);
    for (let step = 0, isRemoved = false; !isRemoved; step++) {
      isRemoved = await coordinator.change(group, signal, (draft) => {
        if (step === 0) this.#requireAdmin(draft.state, group, caller);
        if (this.#coordination.hasMembers(group)) throw groupInUse(group, 'has members; stop them first');
        return draft.removeGroup();
      });
    }
    return {};
  }

  /** See `ExternalGroups.removeCheckpoints`. */
  async removeCheckpoints(
    name: string,
    topics: readonly TopicShards[],
    { caller, signal }: CallContext,
  ): Promise<(LogboomError | undefined)[]> {
    const count = topics.reduce((sum, { shards }) => sum + Math.max(1, shards.length), 0);
    requireWithin('the number of checkpoints', count, 0, commitsMax);
    return this.#coordination.toChange(name).change(name, signal, (draft) => {
      const group = this.#visible(draft.state, name, caller);
      if (group === undefined) throw groupNotFound(name);
      const leased = [...draft.stored.lease.keys()].map(topicOfStream);
      const inUse = new Set([...leased, ...group.members.flatMap((member) => member.topics)]);
      return topics.map(({ topic, shards }) => {
        try {
          requireTopicName(topic);
          requireOnTopics(caller, [topic], 'admin');
          if (inUse.has(topic)) throw groupInUse(name, `has members that read ${topic}; stop them first`);
        } catch (error) {
          if (!isLogboomError(error)) throw error;
          return error;
        }
        for (const stream of shards.map((shard) => shardName(topic, shard)))
          if (draft.checkpoint(stream) !== undefined) draft.set('checkpoint', stream, undefined);
        return undefined;
      });
    });
  }

  /** Returns the group with only the topics that the caller may see, and their members. */
  #visible(state: GroupsState, name: string, caller: Caller): GroupView | undefined {
    const group = this.#coordination.view(state, name);
    const topics = group && this.#visibleTopics(state, name, group.topics, caller);
    if (group === undefined || topics === undefined) return undefined;
    const shown = new Set(topics);
    const members = group.members.flatMap(({ memberId, clientId, lastHeartbeatUnixMs, topics: own }) => {
      const visible = own.filter((topic) => shown.has(topic));
      const isHidden = visible.length === 0 && own.length > 0;
      return isHidden ? [] : [{ memberId, clientId, lastHeartbeatUnixMs, topics: visible }];
    });
    return { ...group, topics, members };
  }

  #visibleTopics(state: GroupsState, name: string, topics: readonly string[], caller: Caller): string[] | undefined {
    const ownsName = isReserved(state.entries.group(name)) && caller.mayOn(name, ['admin']);
    return visibleTopics(caller, topics) ?? (ownsName ? [] : undefined);
  }

  /** Checks the permission to change a whole group, and returns the group's topics. */
  #requireAdmin(state: GroupsState, name: string, caller: Caller): readonly string[] {
    const topics = this.#coordination.view(state, name)?.topics;
    const visible = topics && this.#visibleTopics(state, name, topics, caller);
    if (topics === undefined || visible === undefined) throw groupNotFound(name);
    if (isReserved(state.entries.group(name))) requireOnName(caller, name);
    else if (topics.length === 0) caller.require({ on: 'cluster', anyOf: ['admin'] }, '');
    requireOnTopics(caller, visible, 'admin');
    if (visible.length < topics.length) throw otherTopicsDenied(name, 'admin');
    return topics;
  }

  async #streamsToReset({ group, topic, shards }: messages.ResetGroupRequest, context: CallContext): Promise<string[]> {
    if (topic === '' && shards.length > 0) throw invalid('shards', 'can be given only with a topic');
    if (topic !== '') {
      requireTopicName(topic);
      requireOnTopics(context.caller, [topic], 'admin');
    }
    const topics =
      topic === '' ? this.#requireAdmin(await this.#coordination.read(context), group, context.caller) : [topic];
    const firsts = await this.#probe.ask(
      topics.map((stream) => ({ stream })),
      context.signal,
    );
    return topics.flatMap((name, index) => {
      if (topic === '' && firsts[index] === 'missing') return [];
      const { shardCount } = requireReport(name, firsts[index]);
      for (const shard of shards) requireWithin(`a shard of ${name}`, shard, 0, shardCount - 1);
      const all = Array.from({ length: shardCount }, (_, shard) => shard);
      return all
        .filter((shard) => shards.length === 0 || shards.includes(shard))
        .map((shard) => shardName(name, shard));
    });
  }
}

function summaryOf(group: GroupView, shards: readonly messages.GroupShard[] | undefined): messages.GroupSummary {
  const { name, protocol, members, topics } = group;
  return { name, protocol, memberCount: members.length, topics, ...(shards && totalLag(shards)) };
}

const holdsOf = (holds: ReadonlyMap<string, number>, caller: Caller): messages.RetentionHold[] =>
  [...holds]
    .filter(([topic, bytes]) => bytes > 0 && caller.mayOn(topic, rightsToSee))
    .map(([topic, bytes]) => ({ topic, bytes }))
    .sort((one, other) => (one.topic < other.topic ? -1 : 1));

function targetOf(stream: string, shard: ShardReport, { seq, end }: messages.ResetGroupRequest): number {
  const { firstSeq, endSeq, seqSince } = shard;
  if (seq === undefined) return seqSince ?? (end === GroupStart.GROUP_START_NEWEST ? endSeq : firstSeq);
  if (seq >= firstSeq && seq <= endSeq) return seq;
  const message = `${stream} has the positions ${firstSeq} to ${endSeq}, and not ${seq}`;
  throw new LogboomError(seq < firstSeq ? 'RECORD_TRIMMED' : 'SEQ_BEYOND_END', message, {
    facts: { stream, first_seq: firstSeq, next_seq: endSeq },
  });
}

/**
 * Stores the shard counts as a first member does, so that the shards which these topics gain from now on are read from
 * their beginning.
 */
function noteShardCounts(draft: GroupDraft, streams: readonly string[]): void {
  // The last shard of each topic counts.
  const counts = new Map(streams.map((stream) => [topicOfStream(stream), shardIndexOf(stream) + 1]));
  const added = [...counts].filter(([topic]) => !draft.stored.subscribed.has(topic));
  requireCapacity('subscriptions', draft.state.entries.counts.subscribed, added.length);
  for (const [topic, count] of added) draft.set('subscribed', topic, count);
}

/** The owner keeps the shard under a new generation, which fences the commits that it has in flight. */
function resetShard(draft: GroupDraft, stream: string, shard: ShardReport, seq: number): messages.CheckpointReset {
  const oldNextSeq = seqIn(shard, draft.checkpoint(stream));
  draft.set('checkpoint', stream, { seq, epoch: shard.epoch, timeMs: draft.nowUnixMs });
  const lease = leaseOf(draft.state, draft.name, stream);
  if (lease !== undefined) draft.grant(stream, lease);
  return { topic: topicOfStream(stream), shard: shardIndexOf(stream), oldNextSeq, newNextSeq: seq };
}

const tokenOf = (name: string): string => Buffer.from(name).toString('base64url');

function nameOfToken(token: string): string {
  const name = Buffer.from(token, 'base64url').toString();
  if (tokenOf(name) === token) return name;
  throw new LogboomError('PAGE_TOKEN_INVALID', 'The page token did not come from ListGroups, or it was altered.');
}
