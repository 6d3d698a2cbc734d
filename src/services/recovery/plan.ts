/** Implements PlanRecovery. */
import { isRecovering } from '../../core/streams/index.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { PartitionId } from '../../lib/base/ids.js';
import { shardName, stateStreamOf } from '../../lib/base/shards.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/recovery.js';
import type { PlanRecoveryRequest } from '../../lib/proto/generated/logboom/v1/recovery.js';
import type { StreamEpoch } from '../../lib/proto/generated/logboom/v1/streams.js';
import type { Topic } from '../../lib/proto/generated/logboom/v1/topics.js';
import { configMessage, type Api, type RequestContext } from '../../server/api/index.js';
import type { StoredErasure } from '../erasure/common/table.js';
import { adviceOf, haveExpired, refusalOfCopies, refusalOfRetention, warningsOf } from './advice.js';
import { PastTopic, type PastShards, type PastTopicParts } from './past-topic.js';
import { placesOf, type PastShard, type Place } from './place.js';
import { producerOf, progressReader, receivedOf, type Received } from './progress.js';
import { countOf, overlaps } from './seq-ranges.js';
import { damagedSnapshot, ShardPlan } from './shard-plan.js';
import type { LiveShard, ShardSteps } from './shard-steps.js';
import { erasuresDuringDeletion, erasuresSince } from './snapshot-shard.js';
import type { Timeline } from './timeline.js';

export interface PlanParts extends SurveyParts {
  readonly api: Api;
  readonly erasures: readonly StoredErasure[];
  readonly diskPercent: number;
  readonly nowMs: number;
}

type PlanContext = RequestContext & { readonly signal: AbortSignal };

export async function planRecovery(
  parts: PlanParts,
  request: messages.PlanRecoveryRequest,
  context: PlanContext,
): Promise<messages.PlanRecoveryResponse> {
  const { api, erasures, nowMs } = parts;
  const { topic, into, beforeUnixMs } = request;
  const { past, shards, lives } = await survey(parts, request, context.signal);
  const pastShards: PastShard[] = [];
  for (let shard = 0; shard < Math.max(shards.length, lives?.length ?? 0); shard += 1)
    pastShards.push({ first: shards[shard], timeline: await past.timelineOf(shard), live: lives?.[shard] });
  const hidden = pastShards.flatMap(({ live, timeline }, shard) => {
    const { manifest = '', beganMs = 0 } = live?.recovery ?? {};
    return live && manifest && lives?.[0]?.isDeleting !== true
      ? { shard, manifest, endSeq: live.nextSeq, beganMs, isOvertaken: !timeline.has(manifest) }
      : [];
  });
  const earlier = await past.timeBeforeLoss(beforeUnixMs, shards);
  const known = shards.find((shard) => shard !== undefined);
  // What an earlier run has put back may be all that is left, and must not stay hidden.
  const isOvertaken = hidden.some((stream) => stream.isOvertaken);
  if (!isOvertaken && (known === undefined || earlier?.wasDeleted === true)) {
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

  // A topic cannot be described while one of its shards is hidden.
  const target = hidden.length > 0 ? undefined : await findTopic(api, into, context);
  // A copy under another name must be easy to delete.
  const settings = into === topic ? { ...known?.stream.config } : { ...known?.stream.config, protected: undefined };
  // A limit that is not named would get the server's default.
  const config = { localAgeMs: 0, localBytes: 0, ...configMessage(settings) };
  const planning = { ...parts, beforeUnixMs, target, context };
  let { plans, gaps, isSameTopic } = await planShards(planning, pastShards, lives && (await placesOf(pastShards)));
  // Nobody has chosen the settings of a topic that a sender has created, so they go with its empty shards.
  const isReplaced = lives?.[0]?.isAutomatic === true && plans[0]?.shard === 0 && plans[0].stream !== undefined;
  const destination = { topic, into, target: isReplaced ? undefined : target, config, nowMs };
  const isFront = hidden.length === 0 && plans.every(({ stream }) => stream === undefined);
  const isNew = ({ shard, toSeq }: messages.RecoveryRange): boolean =>
    toSeq > (lives?.[shard]?.recovery?.belowSeq ?? 0);
  // Only new append times keep a front that has expired as it was meant to. A new epoch holds retention off.
  if (
    lives !== undefined &&
    isFront &&
    plans.some(({ ranges }) => ranges.some(isNew)) &&
    haveExpired(destination, plans)
  )
    ({ plans, gaps, isSameTopic } = await planShards(planning, pastShards, undefined));

  const ranges = plans.flatMap((plan) => plan.ranges);
  const streams = [
    ...hidden.map(({ shard, manifest, endSeq }) => ({ shard, manifest, endSeq })),
    ...plans.flatMap(({ stream }) => stream ?? []),
  ];
  const copiedRecords = plans.reduce((sum, plan) => sum + plan.copiedRecords, 0);
  // A stream that had deleted all its records itself still has seqs and producers to give back.
  const hasPosition = plans.some(({ stream, isCut }) => stream !== undefined && stream.endSeq > 0 && !isCut);
  if (ranges.length + copiedRecords + hidden.length === 0 && !hasPosition && !gaps.some(({ damaged }) => damaged)) {
    const what = `the snapshots have no ${into === topic ? 'deleted ' : ''}record of ${topic}`;
    throw nothingFound(request, what, earlier?.unixMs, await findPurge(past, shards, erasures));
  }
  const advice = adviceOf(earlier, plans);
  const last = ranges.length === 0 ? undefined : await past.lastOfFirstShard(shards);
  const laterErasures = [
    ...plans.flatMap((plan) => [...plan.laterErasures]),
    ...(last === undefined ? [] : erasuresDuringDeletion(last, erasures)),
    // No erasure searches a hidden stream.
    ...hidden.flatMap(({ beganMs }) => erasuresSince(beganMs, topic, erasures)),
  ];
  const source = { isState: await holdsState(api, request, ranges, context), firstSeq: known?.stream.firstSeq ?? 0 };
  return {
    config,
    shardCount: pastShards.length,
    streams,
    targetShardCount: target?.shardCount ?? 0,
    ranges,
    records: countOf(ranges),
    bytes: plans.reduce((sum, plan) => sum + plan.bytes, 0),
    copiedRecords,
    gaps,
    erasures: erasures.map(({ id }) => id),
    laterErasures: [...new Set(laterErasures)],
    // A hidden topic has got its settings already.
    refusal:
      ranges.length === 0
        ? ''
        : refusalOfCopies(destination, plans, source) ||
          (hidden.length > 0 ? '' : refusalOfRetention(destination, plans)),
    suggestedUnixMs: advice.suggestedUnixMs,
    warnings: [
      ...advice.warnings,
      ...warningsOf(destination, plans, { shards, isSameTopic, isFront, isOvertaken, diskPercent: parts.diskPercent }),
    ],
  };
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

interface SurveyParts extends PastTopicParts {
  /** The field is undefined below feature level 6. */
  readonly inspect: ShardSteps['inspect'] | undefined;
}

interface Survey {
  readonly past: PastTopic;
  readonly shards: PastShards;
  /** The field is undefined if only copies are possible. */
  readonly lives?: readonly (LiveShard | undefined)[];
}

/**
 * Finds a topic in the snapshots, and the streams that have its shards' names now.
 *
 * Records return in place only from snapshots that their partition has archived. A later one is about to be, or it is of another
 * copy of the cluster, whose seqs name other records. A topic that only such snapshots have can still be copied.
 */
async function survey(parts: SurveyParts, request: PlanRecoveryRequest, signal: AbortSignal): Promise<Survey> {
  const { topic, into, inPlace, beforeUnixMs } = request;
  const { inspect, partitionOf } = parts;
  const all = new PastTopic(parts, topic);
  const copying = { past: all, shards: await all.shardsBefore(beforeUnixMs) };
  if (!inPlace || into !== topic || inspect === undefined) return copying;
  const lsnsMax = new Map<PartitionId, number>();
  for (let { past, shards } = copying; ;) {
    const lives: (LiveShard | undefined)[] = [];
    let isArchived = true;
    for (let shard = 0; shard < Math.max(shards.length, lives[0]?.shardCount ?? 1); shard += 1) {
      const stream = shardName(topic, shard);
      const { newestLsn } = await past.timelineOf(shard);
      const { live, archivedLsn } = await inspect({ stream }, signal);
      lives.push(live);
      lsnsMax.set(partitionOf(stream), archivedLsn);
      isArchived &&= newestLsn <= archivedLsn;
    }
    if (isArchived) return { past, shards, lives: lives.slice(0, shardCountOf(shards, lives)) };
    past = new PastTopic(parts, topic, lsnsMax);
    shards = await past.shardsBefore(beforeUnixMs);
    if (shards.length === 0 && copying.shards.length > 0) return copying;
  }
}

/** Returns the number of shards to recover. A shard that no snapshot has counts only if an earlier run has begun the topic with it. */
function shardCountOf(shards: PastShards, lives: readonly (LiveShard | undefined)[]): number {
  const last = lives.findLastIndex((live) => live !== undefined && isRecovering(live));
  return last < 0 ? shards.length : Math.max(shards.length, lives[0]?.shardCount ?? last + 1);
}
