/** Manages the native members of all groups, for one term in which this node leads `@groups`. */
import { setMaxListeners } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { withAnySignal } from '../../../lib/async/abort.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Counter } from '../../../lib/base/ports/metrics.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import type { AssignedShard, ShardLease } from '../../../lib/proto/generated/logboom/v1/groups.js';
import { ShardCache } from '../shards/shard-cache.js';
import type { ShardProbe } from '../shards/shard-probe.js';
import { GroupDraft, leaseOf, requireCapacityFor, type GroupsState, type GroupTable } from '../table/draft.js';
import { requireCapacity } from '../table/limits.js';
import { heldOf, LiveGroup, type NativeMember } from './live-group.js';

export interface NativeCoordinatorParts {
  readonly environment: Environment;
  readonly table: GroupTable;
  readonly probe: ShardProbe;
  readonly cluster: { readonly featureLevel: () => number };
  /** See `LeaderTerm.stopIfBroken`. */
  readonly stopIfBroken: (error: unknown) => void;
  /**
   * Whether this process has seen another node coordinate. If not, the cluster may have started from a backup. A Kafka consumer
   * would not notice that, so it is fenced and continues from the checkpoints. It may be reading until it joins again.
   */
  readonly hasFollowed: () => boolean;
}

export interface MemberHeartbeat extends Pick<
  NativeMember,
  'id' | 'clientId' | 'topics' | 'isFromNewest' | 'timeoutMs' | 'isGuest' | 'kafka'
> {
  readonly owned: readonly ShardLease[];
  readonly waitMs: number;
}

interface Running {
  readonly group: LiveGroup;
  /** Heartbeats that wait for a change. */
  readonly waiters: Set<AbortController>;
  /** Something has changed since the last rebalance began. */
  isDue: boolean;
  rebalancing: Promise<void> | undefined;
}

/** A joining member waits this long for the leaders of its shards. A shard that responds later is assigned later. */
const lookUpMs = 500;
/**
 * A tick checks at most this many topics for changes, to keep the event loop responsive. The others wait for later
 * ticks.
 */
const topicsPerTick = 2000;

export class NativeCoordinator {
  readonly shards: ShardCache;
  readonly #parts: NativeCoordinatorParts;
  readonly #ended = new AbortController();
  readonly #running = new Map<string, Running>();
  readonly #expired: Counter;
  /** The topics whose check is in progress. */
  readonly #watched = new Set<string>();
  /** The queue of topics to check. */
  #toWatch: string[] = [];
  readonly #changedTopics = new Set<string>();
  #hasAdopted = false;

  constructor(parts: NativeCoordinatorParts) {
    this.#parts = parts;
    setMaxListeners(0, this.signal);
    this.shards = new ShardCache(parts.probe, this.signal, (stream) => this.#onShardChange(stream));
    this.#expired = parts.environment.metrics.counter(
      'logboom_group_expired_members_total',
      'Native members that lost their shards because they sent no heartbeat for a session timeout.',
    );
  }

  /** Aborts with NOT_LEADER when the term is over. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** The groups with native members, or whose last leases are being removed. */
  get groupNames(): Iterable<string> {
    return this.#running.keys();
  }

  end(reason: LogboomError): void {
    this.#ended.abort(reason);
  }

  membersOf(group: string): NativeMember[] {
    return [...(this.#running.get(group)?.group.members.values() ?? [])];
  }

  member(group: string, id: string): NativeMember | undefined {
    return this.#running.get(group)?.group.members.get(id);
  }

  /** Returns the streams that the member is to own. */
  targetOf(group: string, id: string): readonly string[] {
    return this.#running.get(group)?.group.targetOf(id) ?? [];
  }

  /** See `ShardProbe.hasGoneBack`. */
  hasGoneBack(stream: string, pageToken: string): Promise<boolean> {
    return this.#parts.probe.hasGoneBack(stream, pageToken, this.signal);
  }

  /** The read is linearizable. */
  async read(signal: AbortSignal): Promise<GroupsState> {
    return this.#adopted(await this.#parts.table.read(signal));
  }

  /** Stores what `plan` drafts, as `SystemTable.change` does. A broken invariant stops this node's replica of `@groups`. */
  change<Result>(group: string, signal: AbortSignal, plan: (draft: GroupDraft) => Result): Promise<Result> {
    const { table, environment, cluster } = this.#parts;
    return table.change(signal, (state) => {
      const nowUnixMs = Math.floor(environment.clock.wallMs());
      const draft = new GroupDraft(
        this.#adopted(state),
        group,
        nowUnixMs,
        table.changeBytesMax,
        cluster.featureLevel(),
      );
      try {
        return { result: plan(draft), edits: draft.edits };
      } catch (error) {
        // The next tick would only try again. Another node takes over instead, and starts from what is stored.
        this.#parts.stopIfBroken(error);
        throw error;
      }
    });
  }

  /**
   * Every response is read linearizably, so a deposed coordinator renews no lease.
   *
   * @param state what `read` has returned in this turn of the event loop
   */
  async heartbeat(
    name: string,
    heartbeat: MemberHeartbeat,
    state: GroupsState,
    signal: AbortSignal,
  ): Promise<{ shards: AssignedShard[]; state: GroupsState }> {
    const { clock } = this.#parts.environment;
    const { running, member } = this.#recordHeartbeat(name, heartbeat, state);
    if (!member.isReady) await this.#subscribe(running, member);
    else if (running.group.hasLeaseToPass(state, clock.monotonicMs())) await this.#rebalance(running);

    const owned = heldOf(heartbeat.owned);
    const untilMs = clock.monotonicMs() + heartbeat.waitMs;
    for (;;) {
      // The waiter is registered before the read, so that no change is missed.
      const woken = new AbortController();
      running.waiters.add(woken);
      try {
        const newest = await this.read(signal);
        signal.throwIfAborted();
        if (member.refusal !== undefined) throw member.refusal;
        if (this.member(name, member.id) !== member) return { shards: [], state: newest };
        const shards = running.group.shardsOf(member, newest);
        const assigned = new Map(shards.map(({ stream, lease }) => [stream, lease?.generation ?? 0]));
        if (clock.monotonicMs() >= untilMs || !isDeepStrictEqual(assigned, owned)) {
          for (const [stream, generation] of assigned) member.held.set(stream, generation);
          return { shards, state: newest };
        }
        await withAnySignal([signal, this.signal, woken.signal], (over) =>
          sleep(clock, Math.ceil(untilMs - clock.monotonicMs()), over),
        );
      } finally {
        running.waiters.delete(woken);
      }
    }
  }

  async leave(name: string, id: string): Promise<void> {
    const running = this.#running.get(name);
    if (running === undefined) return;
    running.group.members.delete(id);
    await this.#rebalance(running);
  }

  /** Rebalances a group whose stored leases were changed from outside, as by a reset. */
  leasesChanged(name: string): void {
    const running = this.#running.get(name);
    if (running !== undefined) this.#inBackground(this.#rebalance(running));
  }

  /** Runs about once per second. Without members it sends no message. */
  async tick(): Promise<void> {
    const { environment, table } = this.#parts;
    const state = this.#hasAdopted ? this.#adopted(await table.readApplied()) : await this.#firstState();
    const nowMs = environment.clock.monotonicMs();
    for (const running of this.#running.values()) {
      const { group } = running;
      for (const { id, heardMs, timeoutMs } of group.members.values()) {
        if (nowMs - heardMs <= timeoutMs) continue;
        group.members.delete(id);
        running.isDue = true;
        this.#expired.add(1);
        environment.logger.info('group member session expired', { group: group.name, member: id, timeoutMs });
      }
      if (running.isDue || group.hasLeaseToPass(state, nowMs)) this.#inBackground(this.#rebalance(running));
    }
    if (this.#toWatch.length === 0)
      this.#toWatch = [...new Set([...this.#running.values()].flatMap(({ group }) => [...group.topics]))];
    for (const topic of this.#toWatch.splice(0, topicsPerTick)) this.#watch(topic);
  }

  /** A cluster that has never had a group does not confirm its leader for them. */
  async #firstState(): Promise<GroupsState> {
    const applied = await this.#parts.table.readApplied();
    return applied.epoch === 0 ? applied : this.read(this.signal);
  }

  #adopted(state: GroupsState): GroupsState {
    this.signal.throwIfAborted();
    if (this.#hasAdopted) return state;
    this.#hasAdopted = true;
    const nowMs = this.#parts.environment.clock.monotonicMs();
    for (const name of state.entries.groupNames()) {
      if (state.entries.group(name).lease.size > 0)
        this.#start(name).group.adopt(state, nowMs, !this.#parts.hasFollowed());
    }
    return state;
  }

  #start(name: string): Running {
    const running: Running = { group: new LiveGroup(name), waiters: new Set(), isDue: true, rebalancing: undefined };
    this.#running.set(name, running);
    return running;
  }

  #recordHeartbeat(
    name: string,
    heartbeat: MemberHeartbeat,
    state: GroupsState,
  ): { running: Running; member: NativeMember } {
    const { clock } = this.#parts.environment;
    const { id, clientId, topics, isFromNewest, timeoutMs, isGuest, kafka } = heartbeat;
    const known = this.member(name, id);
    if (known === undefined) {
      const all = [...this.#running.values()].reduce((sum, { group }) => sum + group.members.size, 0);
      requireCapacity('members', all, 1);
      requireCapacity('membersOfGroup', this.membersOf(name).length, 1);
    }
    const addedBytes = (kafka?.bytes ?? 0) - (known?.kafka?.bytes ?? 0);
    if (addedBytes > 0) requireCapacity('memberBytes', this.#kafkaBytes(), addedBytes);
    const isSame = known !== undefined && isDeepStrictEqual(known.topics, topics);
    if (!isSame) {
      const { entries } = state;
      const added = topics.filter((topic) => !entries.group(name).subscribed.has(topic));
      requireCapacityFor(entries, name, topics, 0);
      requireCapacity('subscriptions', entries.counts.subscribed, added.length);
    }
    const running = this.#running.get(name) ?? this.#start(name);
    const member = known ?? running.group.add(id, timeoutMs, 0);
    const heard = { heardMs: clock.monotonicMs(), heardUnixMs: Math.floor(clock.wallMs()) };
    // A request can name any number of leases, and only the stored ones mean anything.
    const held = new Map(
      [...heldOf(heartbeat.owned)].filter(([stream]) => leaseOf(state, name, stream)?.member === id),
    );
    Object.assign(member, { clientId, isFromNewest, timeoutMs, held, isGuest, kafka, ...heard });
    if (!isSame) Object.assign(member, { topics, isReady: false });
    return { running, member };
  }

  #kafkaBytes(): number {
    let bytes = 0;
    for (const { group } of this.#running.values())
      for (const { kafka } of group.members.values()) bytes += kafka?.bytes ?? 0;
    return bytes;
  }

  /** Refreshes the shards first, because a group that starts at the newest record needs their current ends. */
  async #subscribe(running: Running, member: NativeMember): Promise<void> {
    const { name } = running.group;
    const { topics } = member;
    const lookedUp = new AbortController();
    const lookUps = Promise.all(topics.map((topic) => this.shards.refreshTopic(topic, 'all')));
    this.#inBackground(lookUps.finally(() => lookedUp.abort()));
    await sleep(this.#parts.environment.clock, lookUpMs, lookedUp.signal);
    if (member.topics !== topics || this.member(name, member.id) !== member) return;
    member.isReady = true;
    await this.#rebalance(running);
  }

  /** Resolves when a rebalance that began after the call is stored. After a failure the next tick tries again. */
  #rebalance(running: Running): Promise<void> {
    running.isDue = true;
    running.rebalancing ??= this.#rebalanceWhileDue(running);
    return running.rebalancing;
  }

  async #rebalanceWhileDue(running: Running): Promise<void> {
    const { group } = running;
    const { clock } = this.#parts.environment;
    try {
      while (running.isDue) {
        const isComplete = await this.change(group.name, this.signal, (draft) => {
          running.isDue = false;
          return group.rebalance(draft, this.shards, clock.monotonicMs());
        });
        if (!isComplete) running.isDue = true;
        for (const waiter of running.waiters) waiter.abort();
      }
      if (group.members.size === 0 && this.#running.get(group.name) === running) this.#running.delete(group.name);
    } catch (error) {
      running.isDue = true;
      throw error;
    } finally {
      running.rebalancing = undefined;
    }
  }

  #watch(topic: string): void {
    if (this.#watched.has(topic)) return;
    this.#watched.add(topic);
    this.#inBackground(this.shards.refreshTopic(topic, 'changed').finally(() => this.#watched.delete(topic)));
  }

  /** One response brings many changes, so they are batched into one pass over the groups. */
  #onShardChange(stream: string): void {
    const topics = this.#changedTopics;
    const rebalanceAll = (): void => {
      for (const running of this.#running.values()) {
        const isAffected = [...running.group.topics].some((topic) => topics.has(topic));
        if (isAffected) this.#inBackground(this.#rebalance(running));
      }
      topics.clear();
    };
    if (topics.size === 0) queueMicrotask(rebalanceAll);
    topics.add(topicOfStream(stream));
  }

  #inBackground(work: Promise<unknown>): void {
    work.catch((error: unknown) => {
      if (isLogboomError(error) && error.retryable) return;
      this.#parts.environment.logger.warn('group rebalance failed', { error });
    });
  }
}
