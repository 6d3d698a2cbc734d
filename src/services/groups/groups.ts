/** Assembles consumer groups on one node, and runs their background work. See docs/decisions/0037-consumer-groups.md. */
import * as z from 'zod';
import { LocalCall, serveLeaderCall, shuttingDown, SystemTable } from '../../server/api/index.js';
import type {
  CallContext,
  NodeService,
  NodeServiceParts,
  RequestContext,
  ServiceMethods,
} from '../../server/api/index.js';
import { orAborted } from '../../lib/async/abort.js';
import { isLogboomError } from '../../lib/base/errors.js';
import type { PartitionId } from '../../lib/base/ids.js';
import { PeriodicTask } from '../../lib/async/periodic-task.js';
import { systemStreams } from '../../lib/base/shards.js';
import { isGuestOf, requireOnName, requireOnTopics, requireReservable, requireToRead } from './access.js';
import { ConsumerMethods } from './consumer-methods.js';
import { Coordination } from './coordination.js';
import { Expiry } from './expiry.js';
import type { ExternalGroups } from './external-groups.js';
import { Holds } from './holds.js';
import { KafkaMethods } from './kafka-methods.js';
import { LagMetrics } from './lag.js';
import { OperatorMethods } from './operator-methods.js';
import { ShardProbe } from './shards/shard-probe.js';
import type { GroupTable } from './table/draft.js';
import { GroupEntries, isReserved, topicsOfGroup } from './table/group-entries.js';
import { groupLimits, requireGroupName } from './table/limits.js';

/** The parts of consumer groups that exports use, because they store their positions in `@groups` too. */
export interface SharedGroupParts {
  readonly table: GroupTable;
  readonly probe: ShardProbe;
}

/** Asks the coordinator, from any node. */
type AskForTopics = (signal: AbortSignal) => Promise<readonly string[]>;

const tickMs = 1000;
const lagMs = 10_000;

export class GroupService implements NodeService<'GroupService'> {
  readonly methods: ServiceMethods<'GroupService'>;
  readonly external: ExternalGroups;
  readonly holds: Holds;
  /** The topics that consumer groups or exports read. */
  readonly consumedTopics: AskForTopics;
  /** The topics in which groups of Kafka consumers have offsets. */
  readonly kafkaTopics: AskForTopics;
  /** The topics of all consumer groups. Nodes answer this from feature level 6. */
  readonly groupTopics: AskForTopics;
  readonly shared: SharedGroupParts;
  readonly #parts: NodeServiceParts;
  readonly #stopping = new AbortController();
  readonly #coordination: Coordination;
  readonly #rounds: readonly PeriodicTask[];

  constructor(parts: NodeServiceParts) {
    this.#parts = parts;
    const { environment, cluster, drain } = parts;
    const { featureLevel } = cluster;
    const { router, hasReplica, tableParts } = parts.services;
    const { signal } = this.#stopping;
    const partitionId = (): PartitionId => router.partitionOf(systemStreams.groups);
    // The table is written below disk.lowWaterMarkBytes too: commits release holds, and so give space back.
    const table: GroupTable = new SystemTable(systemStreams.groups, tableParts, {
      newEntries: () => new GroupEntries(),
      waitingMax: 2 * groupLimits.members,
    });
    const probe = new ShardProbe({ ...parts, ...cluster, router });
    const coordination = new Coordination({ ...parts, table, probe });
    const expiry = new Expiry({
      environment,
      coordination,
      table,
      featureLevel,
      get expiryMs() {
        return cluster.settings.agreed.groups.expiryMs;
      },
    });
    const consumers = new ConsumerMethods(coordination, expiry, environment.metrics, drain);
    const operators = new OperatorMethods(coordination, probe);
    const lag = new LagMetrics(coordination, probe, environment.metrics);
    this.#coordination = coordination;
    this.holds = new Holds({ ...parts, ...cluster, table, partitionId, hasReplica, signal });
    const serveTopics = (name: string, topicsIn: (entries: GroupEntries) => string[]): AskForTopics => {
      const call = serveLeaderCall(cluster, {
        name,
        request: z.null(),
        answer: z.array(z.string()),
        handle: async (_, signal) => [...new Set(topicsIn((await table.read(signal)).entries))],
      });
      return (signal) => call(partitionId(), null, signal);
    };
    this.consumedTopics = serveTopics('consumed-topics', consumedTopicsIn);
    this.kafkaTopics = serveTopics('kafka-consumed-topics', kafkaTopicsIn);
    this.groupTopics = serveTopics('group-topics', groupTopicsIn);
    this.shared = { table, probe };
    this.methods = methodsOf(consumers, operators);
    this.external = this.#externalGroups(
      consumers,
      new KafkaMethods(coordination, consumers, expiry, featureLevel),
      operators,
      table,
      partitionId,
    );
    const reportLag = async (): Promise<void> => {
      const { coordinator } = coordination;
      if (coordinator === undefined) lag.clear();
      else await lag.report(await table.readApplied(), coordinator.signal);
    };
    const tick = async (): Promise<void> => {
      if (cluster.leaders.routeOf(partitionId())?.type === 'remote') coordination.noteOtherCoordinator();
      await coordination.coordinator?.tick();
    };
    this.#rounds = [
      this.#every(tickMs, tick),
      this.#every(tickMs, () => expiry.sweep()),
      this.#every(lagMs, () => Promise.all([reportLag(), this.holds.refresh()])),
    ];
  }

  run(): void {
    for (const rounds of this.#rounds) rounds.run();
  }

  async stop(): Promise<void> {
    this.#stopping.abort(shuttingDown());
    this.#coordination.term.stop();
    await Promise.all(this.#rounds.map((rounds) => rounds.stop()));
  }

  #every(pauseMs: number, work: () => Promise<unknown>): PeriodicTask {
    const { clock, logger } = this.#parts.environment;
    const onFailure = (error: unknown): void => {
      if (!isLogboomError(error) || !error.retryable) logger.warn('consumer group maintenance failed', { error });
    };
    // A node that stops does not wait for other nodes' responses.
    return new PeriodicTask(clock, pauseMs, () => orAborted(work(), this.#stopping.signal).then(() => {}, onFailure));
  }

  #externalGroups(
    consumers: ConsumerMethods,
    kafka: KafkaMethods,
    operators: OperatorMethods,
    table: GroupTable,
    partitionId: () => PartitionId,
  ): ExternalGroups {
    const { leaders } = this.#parts.cluster;
    const coordination = this.#coordination;
    return {
      members: {
        find: (group, id, context) => this.#call('GroupHeartbeat', context, (call) => kafka.find(group, id, call)),
        peek: (group) => kafka.peek(group),
        emptyGroups: (context) => this.#call('ListGroups', context, (call) => kafka.emptyGroups(call)),
        describe: (group, context) => this.#call('DescribeGroup', context, (call) => kafka.describe(group, call)),
        heartbeat: (group, heartbeat, context) =>
          this.#call('GroupHeartbeat', context, (call) => kafka.heartbeat(group, heartbeat, call)),
        leave: (group, member, willReturn, context) =>
          this.#call('LeaveGroup', context, (call) => kafka.leave(group, member, willReturn, call)),
        commit: (group, member, commits, context) =>
          this.#call('CommitCheckpoints', context, (call) => kafka.commit(group, member, commits, call)),
      },
      coordinator: async (signal) => {
        await leaders.await(partitionId(), signal);
        const nodeId = leaders.leaderOf(partitionId());
        if (nodeId === undefined) throw leaders.notLeader(partitionId());
        return String(nodeId);
      },
      get isCoordinator() {
        return coordination.coordinator !== undefined;
      },
      attach: (membership) => coordination.attach(membership),
      authorize: (group, topics, context, reserves = false) =>
        this.#call('GroupHeartbeat', context, async ({ caller }) => {
          requireGroupName(group);
          requireOnTopics(caller, topics, 'read');
          if (reserves) requireOnName(caller, group);
          const isGuest = isGuestOf(caller, group);
          if ((caller.isUnlimited && !reserves) || coordination.coordinator === undefined) return isGuest;
          const stored = (await table.readApplied()).entries.group(group);
          if (isReserved(stored)) requireOnName(caller, group);
          if (reserves) requireReservable(group, stored);
          // A consumer can be chosen to assign all shards, so it needs all of the group's topics.
          else requireToRead(caller, group, topicsOfGroup(stored));
          return isGuest;
        }),
      beginGeneration: (group, context, reserves = false) =>
        this.#call('GroupHeartbeat', context, (call) => consumers.beginGeneration(group, reserves, call)),
      commit: (group, generation, commits, context) =>
        this.#call('CommitCheckpoints', context, (call) => consumers.commitExternal(group, generation, commits, call)),
      removeCheckpoints: (group, topics, context) =>
        this.#call('ResetGroup', context, (call) => operators.removeCheckpoints(group, topics, call)),
    };
  }

  /** Runs `work` like a call of the API: the token is checked, and errors are masked. */
  async #call<Result>(
    name: string,
    context: RequestContext,
    work: (call: CallContext) => Promise<Result>,
  ): Promise<Result> {
    const call = new LocalCall(this.#parts.environment.clock, context);
    try {
      return await orAborted(this.#parts.services.calls.run(name, call, work), call.signal);
    } finally {
      call.end();
    }
  }
}

function consumedTopicsIn(entries: GroupEntries): string[] {
  const groups = [...entries.groupNames(), ...entries.exportGroups].map((name) => entries.group(name));
  return groups.flatMap((group) => [...topicsOfGroup(group), ...group.export.keys()]);
}

function groupTopicsIn(entries: GroupEntries): string[] {
  return [...entries.groupNames()].flatMap((name) => topicsOfGroup(entries.group(name)));
}

function kafkaTopicsIn(entries: GroupEntries): string[] {
  const groups = [...entries.groupNames()].map((name) => entries.group(name));
  return groups.filter(({ generation }) => generation.has('external')).flatMap(topicsOfGroup);
}

function methodsOf(consumers: ConsumerMethods, operators: OperatorMethods): ServiceMethods<'GroupService'> {
  return {
    groupHeartbeat: (...call) => consumers.heartbeat(...call),
    leaveGroup: (...call) => consumers.leave(...call),
    commitCheckpoints: (...call) => consumers.commit(...call),
    getCheckpoints: (...call) => consumers.getCheckpoints(...call),
    listGroups: (...call) => operators.list(...call),
    describeGroup: (...call) => operators.describe(...call),
    updateGroup: (...call) => operators.update(...call),
    resetGroup: (...call) => operators.reset(...call),
    deleteGroup: (...call) => operators.delete(...call),
  };
}
