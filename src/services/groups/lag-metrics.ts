/** The lag of groups as metrics. Only the coordinator reports them. */
import type { Gauge, MetricLabels, Metrics } from '../../lib/base/ports/metrics.js';
import type { Coordination, GroupView } from './coordination.js';
import { measureLag, totalLag } from './lag.js';
import type { ShardProbe } from './shards/shard-probe.js';
import type { GroupsState } from './table/draft.js';
import { topicsOfGroup } from './table/group-entries.js';

/** The number of group-topic pairs bounds the series, and the number of their checkpoints bounds the work of a round. */
const reportedMax = { pairs: 500, checkpoints: 10_000 };

export class LagMetrics {
  readonly #coordination: Coordination;
  readonly #probe: ShardProbe;
  readonly #metrics: Metrics;
  readonly #gauges: Readonly<Record<'records' | 'seconds' | 'lost' | 'members' | 'groups' | 'unreported', Gauge>>;
  #reported = new Map<string, MetricLabels>();
  #isReporting = false;

  constructor(coordination: Coordination, probe: ShardProbe, metrics: Metrics) {
    this.#coordination = coordination;
    this.#probe = probe;
    this.#metrics = metrics;
    this.#gauges = {
      records: metrics.gauge(
        'logboom_group_lag_records',
        'Stored records that a group has not processed, by group and topic.',
      ),
      seconds: metrics.gauge(
        'logboom_group_lag_seconds',
        'Age of the oldest record that a group has not processed, by group and topic.',
      ),
      lost: metrics.gauge(
        'logboom_group_lost_records',
        "Records after a group's checkpoints that retention has deleted, by group and topic.",
      ),
      members: metrics.gauge(
        'logboom_group_members',
        'Members of a group that subscribe to a topic, by group and topic.',
      ),
      groups: metrics.gauge('logboom_groups', 'Consumer groups. Only the node that coordinates them reports groups.'),
      unreported: metrics.gauge(
        'logboom_group_unreported_topics',
        'Pairs of a group and a topic without lag metrics, because a shard did not answer, or there are more than 500 pairs or 10,000 checkpoints.',
      ),
    };
  }

  /** A report does not confirm leaders, so an abandoned group keeps no partition from quiescing. */
  async report(state: GroupsState, signal: AbortSignal): Promise<void> {
    const names = this.#coordination.groupNames(state);
    if (names.length === 0) return this.clear();
    const { groups, leftOut } = this.#choose(state, names);
    const measured = await measureLag(this.#probe, state.entries, groups, { signal, isConfirmed: false });
    signal.throwIfAborted();
    const reported = new Map<string, MetricLabels>();
    let unreported = leftOut;
    for (const [index, { name, topics, members }] of groups.entries()) {
      for (const topic of topics) {
        const shards = measured[index]?.filter((shard) => shard.topic === topic) ?? [];
        const lag = totalLag(shards);
        if (lag === undefined) unreported += 1;
        if (lag === undefined || shards.length === 0) continue;
        const labels = { group: name, topic };
        const lost = shards.reduce((sum, { lostRecords }) => sum + lostRecords, 0);
        reported.set(`${topic} ${name}`, labels);
        this.#gauges.records.set(lag.lagRecords, labels);
        this.#gauges.seconds.set(lag.lagMs / 1000, labels);
        this.#gauges.lost.set(lost, labels);
        this.#gauges.members.set(members.filter((member) => member.topics.includes(topic)).length, labels);
      }
    }
    this.#keepOnly(reported, names.length, unreported);
    this.#isReporting = true;
  }

  clear(): void {
    if (this.#isReporting) this.#keepOnly(new Map(), 0, 0);
    this.#isReporting = false;
  }

  /** Groups with members come first. `leftOut` counts pairs. */
  #choose(state: GroupsState, names: readonly string[]): { groups: GroupView[]; leftOut: number } {
    const active = new Set(names.filter((name) => this.#coordination.hasMembers(name)));
    const remaining = { ...reportedMax };
    const groups: GroupView[] = [];
    let leftOut = 0;
    for (const name of new Set([...active, ...names])) {
      const stored = state.entries.group(name);
      const group = remaining.pairs > 0 && remaining.checkpoints > 0 ? this.#coordination.view(state, name) : undefined;
      const topics: string[] = [];
      for (const topic of group?.topics ?? topicsOfGroup(stored)) {
        remaining.pairs -= 1;
        remaining.checkpoints -= stored.checkpointTopics.get(topic) ?? 1;
        if (remaining.pairs >= 0 && remaining.checkpoints >= 0) topics.push(topic);
        else leftOut += 1;
      }
      if (group !== undefined) groups.push({ ...group, topics });
    }
    return { groups, leftOut };
  }

  #keepOnly(reported: Map<string, MetricLabels>, groups: number, unreported: number): void {
    for (const [key, labels] of this.#reported) if (!reported.has(key)) this.#metrics.forget(labels);
    this.#reported = reported;
    this.#gauges.groups.set(groups);
    this.#gauges.unreported.set(unreported);
  }
}
