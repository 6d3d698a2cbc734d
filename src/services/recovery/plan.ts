/** Implements PlanRecovery. */
import { isRecovering } from '../../core/streams/index.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { shardName, stateStreamOf } from '../../lib/base/shards.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/recovery.js';
import type { StreamEpoch } from '../../lib/proto/generated/logboom/v1/streams.js';
import type { Topic } from '../../lib/proto/generated/logboom/v1/topics.js';
import { configMessage, type Api, type RequestContext } from '../../server/api/index.js';
import type { StoredErasure } from '../erasure/common/table.js';
import { adviceOf, haveExpired, refusalOf, warningsOf } from './advice.js';
import { PastTopic, type PastShards, type PastTopicParts } from './past-topic.js';
import { placesOf, type PastShard, type Place } from './place.js';
import { producerOf, progressReader, receivedOf, type Received } from './progress.js';
import { countOf, overlaps } from './seq-ranges.js';
import { damagedSnapshot, ShardPlan } from './shard-plan.js';
import type { LiveShard, ShardSteps } from './shard-steps.js';
import { erasuresDuringDeletion } from './snapshot-shard.js';
import type { Timeline } from './timeline.js';

export interface PlanParts extends PastTopicParts {
  readonly api: Api;
  readonly erasures: readonly StoredErasure[];
  readonly diskPercent: number;
  readonly nowMs: number;
  /** The field is undefined below feature level 6. */
  readonly inspect: ShardSteps['inspect'] | undefined;
}

type PlanContext = RequestContext & { readonly signal: AbortSignal };

export async function planRecovery(
  parts: PlanParts,
  request: messages.PlanRecoveryRequest,
  context: PlanContext,
): Promise<messages.PlanRecoveryResponse> {
  const { api, erasures, nowMs } = parts;
  const { topic, into, beforeUnixMs } = request;
  const past = new PastTopic(parts, topic);
  const shards = await past.shardsBefore(beforeUnixMs);
  const earlier = await past.timeBeforeLoss(beforeUnixMs, shards);
  const known = shards.find((shard) => shard !== undefined);
  if (known === undefined || earlier?.wasDeleted === true) {
    const other = earlier ?? (await past.timeBeforeLoss(Infinity, []));
    const [problem] = (await past.timelineOf(0)).damage.values();
    const subject = problem === undefined ? 'no snapshot' : `${problem}; no other snapshot`;
    throw nothingFound(
      request,
      `${subject} has topic ${topic}`,
      other?.unixMs,
      await findPurge(past, shards, erasures),
    );
  }

  const lives = await inspect(parts, request, past, shards.length, context);
  // A topic cannot be described while one of its shards is hidden.
  const target = lives?.some((live) => live && isRecovering(live)) ? undefined : await findTopic(api, into, context);
  const pastShards: PastShard[] = [];
  for (const [shard, first] of shards.entries())
    pastShards.push({ first, timeline: await past.timelineOf(shard), live: lives?.[shard] });
  // A copy under another name must be easy to delete.
  const settings = into === topic ? known.stream.config : { ...known.stream.config, protected: undefined };
  // A limit that is not named would get the server's default.
  const config = { localAgeMs: 0, localBytes: 0, ...configMessage(settings) };
  const planning = { ...parts, beforeUnixMs, target, context };
  let { plans, gaps, isSameTopic } = await planShards(planning, pastShards, lives && (await placesOf(pastShards)));
  // Nobody has chosen the settings of a topic that a sender has created, so they go with its empty shards.
  const isReplaced = lives?.[0]?.isAutomatic === true && plans[0]?.shard === 0 && plans[0].stream !== undefined;
  const destination = { topic, into, target: isReplaced ? undefined : target, config, nowMs };
  const isUntouched = plans.every(
    ({ shard, stream }) => stream === undefined && lives?.[shard]?.recovery === undefined,
  );
  // Only new append times keep records that have expired as they were meant to.
  if (lives !== undefined && isUntouched && haveExpired(destination, plans))
    ({ plans, gaps, isSameTopic } = await planShards(planning, pastShards, undefined));

  const ranges = plans.flatMap((plan) => plan.ranges);
  const streams = plans.flatMap(({ stream }) => stream ?? []);
  const copiedRecords = plans.reduce((sum, plan) => sum + plan.copiedRecords, 0);
  // A stream that had deleted all its records itself still has seqs and producers to give back.
  const hasPosition = plans.some(({ stream, isCut }) => stream !== undefined && stream.endSeq > 0 && !isCut);
  if (ranges.length + copiedRecords === 0 && !hasPosition && !gaps.some(({ damaged }) => damaged)) {
    const what = `the snapshots have no ${into === topic ? 'deleted ' : ''}record of ${topic}`;
    throw nothingFound(request, what, earlier?.unixMs, await findPurge(past, shards, erasures));
  }
  const advice = adviceOf(earlier, plans);
  const last = ranges.length === 0 ? undefined : await past.lastOfFirstShard(shards);
  const laterErasures = [
    ...plans.flatMap((plan) => [...plan.laterErasures]),
    ...(last === undefined ? [] : erasuresDuringDeletion(last, erasures)),
  ];
  const source = { isState: await holdsState(api, request, ranges, context), firstSeq: known.stream.firstSeq };
  return {
    config,
    shardCount: shards.length,
    streams,
    targetShardCount: target?.shardCount ?? 0,
    ranges,
    records: countOf(ranges),
    bytes: plans.reduce((sum, plan) => sum + plan.bytes, 0),
    copiedRecords,
    gaps,
    erasures: erasures.map(({ id }) => id),
    laterErasures: [...new Set(laterErasures)],
    refusal: ranges.length === 0 ? '' : refusalOf(destination, plans, source),
    suggestedUnixMs: advice.suggestedUnixMs,
    warnings: [
      ...advice.warnings,
      ...warningsOf(destination, plans, { shards, isSameTopic, diskPercent: parts.diskPercent }),
    ],
  };
}

/** Returns the streams that have the shards' names now, or undefined if only copies are possible. */
async function inspect(
  parts: PlanParts,
  { topic, into, inPlace }: messages.PlanRecoveryRequest,
  past: PastTopic,
  shardCount: number,
  { signal }: PlanContext,
): Promise<(LiveShard | undefined)[] | undefined> {
  if (!inPlace || into !== topic || parts.inspect === undefined) return undefined;
  const lives: (LiveShard | undefined)[] = [];
  for (let shard = 0; shard < shardCount; shard += 1) {
    const snapshotLsn = (await past.timelineOf(shard)).newestLsn;
    const { live, isOwnHistory } = await parts.inspect({ stream: shardName(topic, shard), snapshotLsn }, signal);
    if (!isOwnHistory) return undefined;
    lives.push(live);
  }
  return lives;
}

interface Planning extends PlanParts {
  readonly beforeUnixMs: number;
  readonly target: Topic | undefined;
  readonly context: PlanContext;
}

async function planShards(
  planning: Planning,
  shards: readonly PastShard[],
  places: readonly (Place | undefined)[] | undefined,
): Promise<{ plans: ShardPlan[]; gaps: messages.RecoveryGap[]; isSameTopic: boolean }> {
  const { api, erasures, beforeUnixMs, target, context } = planning;
  const plans: ShardPlan[] = [];
  const gaps: messages.RecoveryGap[] = [];
  let isSameTopic = false;
  for (const [shard, { first, timeline }] of shards.entries()) {
    if (first === undefined) {
      const purge = await purgeOf(timeline, erasures);
      const message = `no snapshot of that time has it${purge === undefined ? '' : `; ${purgeText(purge)}`}`;
      gaps.push({ shard, fromSeq: 0, toSeq: 0, message, damaged: false });
      const [problem] = timeline.damage.values();
      if (problem !== undefined) gaps.push(damagedSnapshot(shard, problem));
      continue;
    }
    const live = target?.shards[shard];
    const epochs = live === undefined ? [] : (await api.call('GetStream', { name: live.name }, context)).epochs;
    const isSameStream = epochs.some(({ epoch }) => epoch === first.stream.epoch);
    isSameTopic ||= isSameStream;
    const copiedBy = (producerId: string): Promise<Received> =>
      live === undefined
        ? Promise.resolve({ certain: [], possible: [] })
        : receivedOf(producerId, progressReader(api, live.name, context));
    const front = { fromSeq: first.stream.firstSeq, toSeq: live?.firstSeq ?? 0 };
    // A recovery that has begun with copies must go on so, or the stream would have them twice.
    const place = overlaps((await copiedBy(producerOf(first.stream))).certain, [front]) ? undefined : places?.[shard];
    const common = { timeline, first, beforeUnixMs, erasures, place, isTargetWhole: live?.firstSeq === 0 };
    const plan = await ShardPlan.make(
      place === undefined
        ? {
            ...common,
            retainedSeq: isSameStream ? live?.firstSeq : undefined,
            receivedOf: async (id) => withOwnRecords(await copiedBy(id), live && { ...live, epochs }, id),
          }
        : {
            ...common,
            retainedSeq: place.live?.id === first.stream.id ? place.sharedSeq : undefined,
            receivedOf: copiedBy,
          },
    );
    plans.push(plan);
    gaps.push(...plan.gaps);
  }
  return { plans, gaps, isSameTopic };
}

/** Returns whether copies would go to the stream of a `replicatedState`, or to that of its snapshots. */
async function holdsState(
  api: Api,
  { into }: messages.PlanRecoveryRequest,
  ranges: readonly messages.RecoveryRange[],
  context: RequestContext,
): Promise<boolean> {
  if (ranges.every(({ inPlace }) => inPlace)) return false;
  if (stateStreamOf(into) !== undefined) return true;
  const { streams } = await api.call('ListStreams', { prefix: `${into}.` }, context);
  return streams.some(({ name }) => stateStreamOf(name) === into);
}

async function findTopic(api: Api, name: string, context: RequestContext): Promise<Topic | undefined> {
  try {
    return (await api.call('GetTopic', { name }, context)).topic;
  } catch (error) {
    if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
    return undefined;
  }
}

function withOwnRecords(
  { certain, possible }: Received,
  live: (Topic['shards'][number] & { readonly epochs: readonly StreamEpoch[] }) | undefined,
  producerId: string,
): Received {
  const oldest = live?.epochs[0];
  if (live === undefined || oldest === undefined || producerId !== producerOf(oldest)) return { certain, possible };
  // The target is the very shard from which the source has its copies. Beyond a cut it may have other records.
  const cutSeq = Math.max(live.firstSeq, oldest.endSeq);
  const beyond = cutSeq < live.nextSeq ? [{ fromSeq: cutSeq, toSeq: live.nextSeq }] : [];
  return { certain: [...certain, { fromSeq: live.firstSeq, toSeq: cutSeq }], possible: [...possible, ...beyond] };
}

/** An erasure that has deleted all snapshots of a partition before a time. */
interface Purge {
  readonly id: string;
  readonly startMs: number;
}

/** An erasure leaves a partition only a snapshot that it has taken itself, so the oldest snapshot tells which one it was. */
async function purgeOf(timeline: Timeline, erasures: readonly StoredErasure[]): Promise<Purge | undefined> {
  const startMs = await timeline.startMs();
  if (startMs === undefined) return undefined;
  const found = erasures.findLast(
    ({ askedUnixMs, finishedUnixMs = Infinity }) => askedUnixMs <= startMs && startMs <= finishedUnixMs,
  );
  return found && { id: found.id, startMs };
}

async function findPurge(
  past: PastTopic,
  shards: PastShards,
  erasures: readonly StoredErasure[],
): Promise<Purge | undefined> {
  for (let shard = 0; shard < Math.max(1, shards.length); shard += 1) {
    const purge = await purgeOf(await past.timelineOf(shard), erasures);
    if (purge !== undefined) return purge;
  }
  return undefined;
}

const purgeText = ({ id, startMs }: Purge): string =>
  `erasure ${id} has deleted the snapshots before ${new Date(startMs).toISOString()}`;

function nothingFound(
  { beforeUnixMs }: messages.PlanRecoveryRequest,
  what: string,
  suggestedUnixMs: number | undefined,
  purge: Purge | undefined,
): LogboomError {
  const message = `${what} as of ${new Date(beforeUnixMs).toISOString()}`;
  const facts = suggestedUnixMs === undefined ? {} : { suggested_unix_ms: suggestedUnixMs };
  if (purge === undefined || (suggestedUnixMs !== undefined && purge.startMs < beforeUnixMs))
    return new LogboomError('SNAPSHOT_NOT_FOUND', message, { facts });
  return new LogboomError('SNAPSHOT_NOT_FOUND', `${message}: ${purgeText(purge)}`, {
    facts: { ...facts, erasure: purge.id },
  });
}
