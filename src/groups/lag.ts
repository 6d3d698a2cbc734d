/** How far groups are behind the ends of their shards. */
import { isLogboomError } from '../base/errors.js';
import { shardIndexOf, shardName, topicOfStream } from '../base/shards.js';
import type { GroupCheckpoint, GroupShard } from '../proto/generated/logboom/v1/groups.js';
import type { GroupView } from './coordination.js';
import { seqIn, type ShardFacts } from './shards/positions.js';
import { isReport, type ShardAnswer, type ShardProbe } from './shards/shard-probe.js';
import type { GroupEntries, Checkpoint } from './table/group-entries.js';

export interface Lag {
  readonly lagRecords: number;
  readonly lagMs: number;
}

type OfShard = Pick<GroupShard, 'topic' | 'shard'>;

const ofShard = (stream: string): OfShard => ({ topic: topicOfStream(stream), shard: shardIndexOf(stream) });

export const byShard = (one: OfShard, other: OfShard): number =>
  one.topic === other.topic ? one.shard - other.shard : one.topic < other.topic ? -1 : 1;

const messageOf = (stream: string, { seq, epoch, metadata = '', timeMs }: Checkpoint): GroupCheckpoint => ({
  ...ofShard(stream),
  nextSeq: seq,
  streamEpoch: epoch,
  metadata,
  commitTimeUnixMs: timeMs,
});

/** A stored checkpoint as it applies to the shard now; undefined if it does not. */
export function checkpointIn(
  stream: string,
  shard: ShardFacts,
  stored: Checkpoint | undefined,
): GroupCheckpoint | undefined {
  const seq = seqIn(shard, stored);
  if (stored === undefined || seq === undefined) return undefined;
  // Metadata describes the position that it was committed with.
  const metadata = seq === stored.seq ? (stored.metadata ?? '') : '';
  return messageOf(stream, { seq, epoch: shard.epoch, timeMs: stored.timeMs, metadata });
}

/** Undefined if a shard did not answer. */
export function totalLag(shards: readonly GroupShard[]): Lag | undefined {
  if (shards.some(({ error }) => error !== '')) return undefined;
  return {
    lagRecords: shards.reduce((sum, { lagRecords }) => sum + lagRecords, 0),
    lagMs: shards.reduce((most, { lagMs }) => Math.max(most, lagMs), 0),
  };
}

/** For each group the shards of its topics, ascending. A topic that does not exist has none. */
export async function measureLag(
  probe: ShardProbe,
  entries: GroupEntries,
  groups: readonly GroupView[],
  { signal, isConfirmed }: { readonly signal: AbortSignal; readonly isConfirmed: boolean },
): Promise<GroupShard[][]> {
  const topics = [...new Set(groups.flatMap((group) => group.topics))];
  const firsts = await probe.ask(
    topics.map((stream) => ({ stream })),
    signal,
    isConfirmed,
  );
  const firstOf = new Map(topics.map((topic, index) => [topic, firsts[index]]));
  const rows = groups.map(({ name, topics: own, owners }) => {
    const { checkpoint } = entries.group(name);
    const streams = own.flatMap((topic) => streamsOf(topic, firstOf.get(topic), checkpoint));
    return streams.map((stream) => ({ stream, stored: checkpoint.get(stream), memberId: owners.get(stream) ?? '' }));
  });
  // A partition that has just failed to answer is not waited for a second time.
  const failures = new Map(
    [...firstOf].flatMap(([topic, first]) =>
      isLogboomError(first) ? [[probe.partitionOf(topic), first] as const] : [],
    ),
  );
  const asked = rows.flat().filter(({ stream }) => !failures.has(probe.partitionOf(stream)));
  const questions = asked.map(({ stream, stored }) => {
    return { stream, lagOf: stored === undefined ? null : { seq: stored.seq, epoch: stored.epoch } };
  });
  const answers = await probe.ask(questions, signal, isConfirmed);
  const answerOf = new Map(asked.map((row, index) => [row, answers[index]]));
  return rows.map((own) =>
    own.flatMap((row) => {
      const answer = answerOf.get(row) ?? failures.get(probe.partitionOf(row.stream)) ?? 'missing';
      return answer === 'missing' ? [] : [{ ...shardOf(row.stream, row.stored, answer), memberId: row.memberId }];
    }),
  );
}

/** If the first shard does not say how many there are: that one, and those with checkpoints. */
function streamsOf(topic: string, first: ShardAnswer | undefined, checkpoints: ReadonlyMap<string, unknown>): string[] {
  if (first === 'missing') return [];
  if (isReport(first)) return Array.from({ length: first.shardCount }, (_, index) => shardName(topic, index));
  const known = new Set([topic, ...[...checkpoints.keys()].filter((stream) => topicOfStream(stream) === topic)]);
  return [...known].sort((one, other) => shardIndexOf(one) - shardIndexOf(other));
}

function shardOf(
  stream: string,
  stored: Checkpoint | undefined,
  answer: Exclude<ShardAnswer, 'missing'>,
): Omit<GroupShard, 'memberId'> {
  if (!isReport(answer)) {
    const unknown = { firstSeq: 0, endSeq: 0, lagRecords: 0, lagMs: 0, lostRecords: 0, error: answer.message };
    return { ...ofShard(stream), checkpoint: stored && messageOf(stream, stored), ...unknown };
  }
  const { firstSeq, endSeq, lagMs = 0 } = answer;
  const checkpoint = checkpointIn(stream, answer, stored);
  const seq = checkpoint?.nextSeq ?? firstSeq;
  const lagRecords = Math.max(0, endSeq - Math.max(seq, firstSeq));
  const lostRecords = Math.max(0, firstSeq - seq);
  return { ...ofShard(stream), checkpoint, firstSeq, endSeq, lagRecords, lagMs, lostRecords, error: '' };
}
