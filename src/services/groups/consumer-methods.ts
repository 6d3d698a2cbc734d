/**
 * Implements heartbeats, commits and checkpoint reads for native consumers, and their equivalents for members of
 * another protocol.
 */
import type { CallContext } from '../../server/api/index.js';
import { withAnySignal } from '../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { Counter, Metrics } from '../../lib/base/ports/metrics.js';
import { topicOfStream } from '../../lib/base/shards.js';
import { GroupStart } from '../../lib/proto/generated/logboom/v1/groups.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/groups.js';
import { isGuestOf, requireOnName, requireOnTopics, requireReservable, requireToRead, rightsToSee } from './access.js';
import { storeCommits, type Commits } from './commits.js';
import type { Coordination } from './coordination.js';
import type { Expiry } from './expiry.js';
import type { ExternalCommit } from './external-groups.js';
import { byShard, checkpointIn } from './lag.js';
import type { GroupsState } from './table/draft.js';
import { isReserved } from './table/group-entries.js';
import { groupInUse, invalid, requireGroupName, requireId, requireTopicName, requireWithin } from './table/limits.js';

const sessionTimeoutMs = { default: 10_000, min: 1000, max: 30 * 60_000 };
const waitMsMax = 30_000;
const topicsOfMemberMax = 100;

export class ConsumerMethods {
  readonly #coordination: Coordination;
  readonly #expiry: Expiry;
  readonly #drain: AbortSignal;
  readonly #commits: Counter;

  /** @param drain aborts when the node drains */
  constructor(coordination: Coordination, expiry: Expiry, metrics: Metrics, drain: AbortSignal) {
    this.#coordination = coordination;
    this.#expiry = expiry;
    this.#drain = drain;
    this.#commits = metrics.counter(
      'logboom_group_commits_total',
      'Checkpoint commits, by result (OK or an error reason).',
    );
  }

  async heartbeat(
    request: messages.GroupHeartbeatRequest,
    { caller, signal }: CallContext,
  ): Promise<messages.GroupHeartbeatResponse> {
    const { group, memberId: id, clientId, owned } = request;
    const topics = [...new Set(request.topics)].sort();
    const timeoutMs = request.sessionTimeoutMs || sessionTimeoutMs.default;
    if (id === '') throw invalid('member_id', 'is empty; choose one that differs for each run of the member');
    requireId('member_id', id);
    requireId('client_id', clientId);
    requireWithin('the number of topics', topics.length, 1, topicsOfMemberMax);
    requireWithin('session_timeout_ms', timeoutMs, sessionTimeoutMs.min, sessionTimeoutMs.max);
    requireWithin('start', request.start, GroupStart.GROUP_START_OLDEST, GroupStart.GROUP_START_NEWEST);
    topics.forEach(requireTopicName);
    requireOnTopics(caller, topics, 'read');
    const coordinator = this.#coordination.toChange(group);
    const admit = (state: GroupsState): void => {
      requireToRead(caller, group, coordinator.member(group, id)?.topics);
      this.#coordination.requireToAddTopics(caller, state, group, topics);
      // If the group has native members, any Kafka consumer in it is about to be refused.
      if (!this.#coordination.hasNativeMembers(group) && this.#coordination.hasKafkaMembers(group))
        throw groupInUse(group, 'has Kafka consumers as members; stop them, or use another group');
      this.#expiry.noteUse(group);
    };
    const waitMs = Math.min(request.waitMs, Math.floor(timeoutMs / 3), waitMsMax);
    const isFromNewest = request.start === GroupStart.GROUP_START_NEWEST;
    const heartbeat = {
      id,
      clientId,
      topics,
      isFromNewest,
      timeoutMs,
      owned,
      waitMs,
      isGuest: isGuestOf(caller, group),
    };
    return {
      shards: await withAnySignal([signal, this.#drain], async (over) => {
        const state = await coordinator.read(over);
        over.throwIfAborted();
        admit(state);
        return (await coordinator.heartbeat(group, heartbeat, state, over)).shards;
      }),
    };
  }

  async leave(
    { group, memberId }: messages.LeaveGroupRequest,
    { caller, signal }: CallContext,
  ): Promise<messages.LeaveGroupResponse> {
    const coordinator = this.#coordination.toChange(group);
    await coordinator.read(signal);
    requireToRead(caller, group, coordinator.member(group, memberId)?.topics);
    await coordinator.leave(group, memberId);
    return {};
  }

  async commit(
    request: messages.CommitCheckpointsRequest,
    context: CallContext,
  ): Promise<messages.CommitCheckpointsResponse> {
    const { group, memberId: member, allowBeyondEnd } = request;
    const commits = request.commits.map(({ checkpoint, generation, remove, pageToken }) => {
      if (checkpoint === undefined) throw invalid('commits.checkpoint', 'is missing');
      if (remove && member !== '') throw invalid('commits.remove', 'cannot be set by a member');
      if (member === '') return { checkpoint, remove, allowBeyondEnd };
      return { checkpoint, lease: { member, generation }, pageToken };
    });
    const admit = (): void => {
      if (member === '' && this.#coordination.hasMembers(group))
        throw groupInUse(group, 'has members, so only they can commit; stop them, or use another group');
    };
    return { results: await this.store({ group, commits, admit }, context) };
  }

  async getCheckpoints(
    { group, topics }: messages.GetCheckpointsRequest,
    { caller, signal }: CallContext,
  ): Promise<messages.GetCheckpointsResponse> {
    requireGroupName(group);
    requireOnTopics(caller, topics, ...rightsToSee);
    const coordinator = this.#coordination.require();
    const asked = new Set(topics);
    const isAsked = (stream: string): boolean =>
      asked.size === 0 ? caller.mayOn(stream, rightsToSee) : asked.has(topicOfStream(stream));
    const stored = [...(await coordinator.read(signal)).entries.group(group).checkpoint];
    const lookUps = stored
      .filter(([stream]) => isAsked(stream))
      .map(async ([stream, checkpoint]) => {
        const shard = await coordinator.shards.refresh(stream);
        if (isLogboomError(shard)) throw shard;
        return shard === 'missing' ? undefined : checkpointIn(stream, shard, checkpoint);
      });
    return { checkpoints: (await Promise.all(lookUps)).filter((each) => each !== undefined).sort(byShard) };
  }

  async beginGeneration(group: string, reserves: boolean, { caller, signal }: CallContext): Promise<number> {
    const coordinator = this.#coordination.toChange(group);
    // The member that reserves the group is in it already, so the guests cannot come back.
    if (reserves) await this.#coordination.expelGuests(group);
    return coordinator.change(group, signal, (draft) => {
      if (this.#coordination.hasNativeMembers(group))
        throw groupInUse(group, 'has native members; stop them, or use another group');
      if (coordinator.membersOf(group).length > 0) {
        const option = 'group.protocol=consumer (ServerSideBalancer in franz-go)';
        throw groupInUse(group, `has members with ${option}; set that on all of its consumers, or on none`);
      }
      if (isReserved(draft.stored)) requireOnName(caller, group);
      if (reserves) requireReservable(group, draft.stored);
      const generation = draft.beginExternalGeneration(reserves ? { isReserved: true } : {});
      draft.requireCapacity();
      this.#expiry.noteUse(group);
      return generation;
    });
  }

  commitExternal(
    group: string,
    generation: number,
    offsets: readonly ExternalCommit[],
    context: CallContext,
  ): Promise<messages.CommitResult[]> {
    const admit: Commits['admit'] = (draft) => {
      if (!draft.isExternalGeneration(generation))
        throw new LogboomError('MEMBER_FENCED', `generation ${generation} of the group has ended; join it again`);
    };
    const commits = offsets.map((offset) => ({ ...offset, allowBeyondEnd: true }));
    return this.store({ group, commits, admit }, context);
  }

  async store(commits: Commits, { caller, signal }: CallContext): Promise<messages.CommitResult[]> {
    const topics = commits.commits.map(({ checkpoint }) => checkpoint.topic);
    requireOnTopics(caller, topics, 'read');
    const admit: Commits['admit'] = (draft) => {
      this.#coordination.requireToAddTopics(caller, draft.state, commits.group, topics);
      commits.admit(draft);
      this.#expiry.noteUse(commits.group);
    };
    const results = await storeCommits(this.#coordination.toChange(commits.group), { ...commits, admit }, signal);
    for (const { reason } of results) this.#commits.add(1, { result: reason || 'OK' });
    return results;
  }
}
