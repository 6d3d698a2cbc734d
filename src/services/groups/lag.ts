/** Measures how far groups are behind the ends of their shards. */
import { isLogboomError, type LogboomError } from '../../lib/base/errors.js';
import type { PartitionId } from '../../lib/base/ids.js';
import type { Gauge, MetricLabels, Metrics } from '../../lib/base/ports/metrics.js';
import { shardIndexOf, shardName, topicOfStream } from '../../lib/base/shards.js';
import type { GroupCheckpoint, GroupShard } from '../../lib/proto/generated/logboom/v1/groups.js';
import type { Coordination, GroupView } from './coordination.js';
import { seqIn, type ShardFacts } from './shards/positions.js';
import { isReport, type ProbeRequest, type ProbeResult, type ShardProbe } from './shards/shard-probe.js';
import type { GroupsState } from './table/draft.js';
import { topicsOfGroup, type CommittedPosition, type GroupEntries } from './table/group-entries.js';

export interface Lag {
  readonly lagRecords: number;
  readonly lagMs: number;
}

type OfShard = Pick<GroupShard, 'topic' | 'shard'>;

export const byShard = (one: OfShard, other: OfShard): number =>
  one.topic === other.topic ? one.shard - other.shard : one.topic < other.topic ? -1 : 1;

const messageOf = (stream: string, { seq, epoch, metadata = '', timeMs }: CommittedPosition): GroupCheckpoint => ({
  topic: topicOfStream(stream),
  shard: shardIndexOf(stream),
  nextSeq: seq,
  streamEpoch: epoch,
  metadata,
  commitTimeUnixMs: timeMs,
});

/** Translates a stored checkpoint to the shard's present epoch. Returns undefined if it no longer applies. */
export function checkpointIn(
  stream: string,
  shard: ShardFacts,
  stored: CommittedPosition | undefined,
): GroupCheckpoint | undefined {
  const seq = seqIn(shard, stored);
  if (stored === undefined || seq === undefined) return undefined;
  // Metadata describes the position that it was committed with.
  const metadata = seqIn(shard, { seq: stored.seq, epoch: stored.epoch }) === stored.seq ? (stored.metadata ?? '') : '';
  return messageOf(stream, { seq, epoch: shard.epoch, timeMs: stored.timeMs, metadata });
}

/** Returns undefined if a shard did not respond. */
export function totalLag(shards: readonly GroupShard[]): Lag | undefined {
  if (shards.some(({ error }) => error !== '')) return undefined;
  return {
    lagRecords: shards.reduce((sum, { lagRecords }) => sum + lagRecords, 0),
    lagMs: shards.reduce((most, { lagMs }) => Math.max(most, lagMs), 0),
  };
}

interface Row {
  readonly stream: string;
  readonly stored: CommittedPosition | undefined;
  readonly memberId: string;
  /** The result list of the row's group. */
  readonly into: GroupShard[];
}

/** The measurement pauses after this many rows, so that no turn of the event loop is long. */
const rowsPerBatch = 1000;

/** Returns, for each group, the shards of its topics, ascending. A topic that does not exist has none. */
export async function measureLag(
  probe: ShardProbe,
  entries: GroupEntries,
  groups: readonly GroupView[],
  { signal, isConfirmed }: { readonly signal: AbortSignal; readonly isConfirmed: boolean },
): Promise<GroupShard[][]> {
  // A partition that has failed to respond is not waited for a second time.
  const failures = new Map<PartitionId, LogboomError>();
  const ask = async (requests: readonly ProbeRequest[]): Promise<ProbeResult[]> => {
    const failed = requests.map(({ stream }) =>
      failures.size > 0 ? failures.get(probe.partitionOf(stream)) : undefined,
    );
    const asked = requests.filter((_, index) => failed[index] === undefined);
    const results = await probe.ask(asked, signal, isConfirmed);
    let next = 0;
    return requests.map(({ stream }, index) => {
      const result = failed[index] ?? (results[next++] as ProbeResult);
      if (isLogboomError(result)) failures.set(probe.partitionOf(stream), result);
      return result;
    });
  };
  const measure = async (rows: readonly Row[]): Promise<void> => {
    const results = await ask(
      rows.map(({ stream, stored }) => ({
        stream,
        lagOf: stored ? { seq: stored.seq, epoch: stored.epoch, displaced: stored.displaced } : null,
      })),
    );
    for (const [index, row] of rows.entries()) {
      const result = results[index] as ProbeResult;
      if (result !== 'missing') row.into.push(shardOf(row, result));
    }
  };

  const topics = [...new Set(groups.flatMap((group) => group.topics))];
  const firsts = await ask(topics.map((stream) => ({ stream })));
  const firstOf = new Map(topics.map((topic, index) => [topic, firsts[index]]));
  const measured: GroupShard[][] = [];
  const rows: Row[] = [];
  for (const { name, topics: own, owners } of groups) {
    const into: GroupShard[] = [];
    measured.push(into);
    for (const topic of own) {
      const { checkpoint } = entries.group(name);
      for (const stream of streamsOf(topic, firstOf.get(topic), checkpoint))
        rows.push({ stream, stored: checkpoint.get(stream), memberId: owners.get(stream) ?? '', into });
      if (rows.length < rowsPerBatch) continue;
      await measure(rows.splice(0));
      await probe.pause(signal);
    }
  }
  await measure(rows);
  return measured;
}

/** If the first shard has not reported the shard count, the result has that shard and those with checkpoints. */
function streamsOf(topic: string, first: ProbeResult | undefined, checkpoints: ReadonlyMap<string, unknown>): string[] {
  if (first === 'missing') return [];
  if (isReport(first)) return Array.from({ length: first.shardCount }, (_, index) => shardName(topic, index));
  const known = new Set([topic, ...[...checkpoints.keys()].filter((stream) => topicOfStream(stream) === topic)]);
  return [...known].sort((one, other) => shardIndexOf(one) - shardIndexOf(other));
}

function shardOf({ stream, stored, memberId }: Row, result: Exclude<ProbeResult, 'missing'>): GroupShard {
  const topic = topicOfStream(stream);
  const shard = shardIndexOf(stream);
  if (!isReport(result)) {
    const unknown = { firstSeq: 0, endSeq: 0, lagRecords: 0, lagMs: 0, lostRecords: 0, error: result.message };
    return { topic, shard, memberId, checkpoint: stored && messageOf(stream, stored), ...unknown };
  }
  const { firstSeq, endSeq, lagMs = 0 } = result;
  const checkpoint = checkpointIn(stream, result, stored);
  const seq = checkpoint?.nextSeq ?? firstSeq;
  const lagRecords = Math.max(0, endSeq - Math.max(seq, firstSeq));
  const lostRecords = Math.max(0, firstSeq - seq);
  return { topic, shard, memberId, checkpoint, firstSeq, endSeq, lagRecords, lagMs, lostRecords, error: '' };
}

/** The number of group-topic pairs bounds the series, and the number of their checkpoints bounds the work of a round. */
const reportedMax = { pairs: 500, checkpoints: 10_000 };

/** The lag of groups as metrics. Only the coordinator reports them. */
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
