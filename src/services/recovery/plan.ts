/** Implements PlanRecovery. */
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { formatBytes, formatDuration } from '../../lib/base/format.js';
import { isTiered } from '../../lib/base/topic-settings.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/recovery.js';
import type { StreamConfig, StreamEpoch } from '../../lib/proto/generated/logboom/v1/streams.js';
import type { Topic } from '../../lib/proto/generated/logboom/v1/topics.js';
import { configMessage, type Api, type RequestContext } from '../../server/api/index.js';
import type { StoredErasure } from '../erasure/common/table.js';
import { PastTopic, type EarlierTime, type PastShards, type PastTopicParts } from './past-topic.js';
import { producerOf, progressReader, receivedOf, type Received } from './progress.js';
import { countOf, covers, overlaps, type SeqRange } from './seq-ranges.js';
import { damagedSnapshot, ShardPlan } from './shard-plan.js';
import { erasuresDuringDeletion } from './snapshot-shard.js';
import type { Timeline } from './timeline.js';

export interface PlanParts extends PastTopicParts {
  readonly api: Api;
  readonly erasures: readonly StoredErasure[];
  readonly diskPercent: number;
  readonly nowMs: number;
}

/** Under a shorter retention the copies would be gone before anyone has looked at them. */
const retentionAgeMsMin = 10 * 60_000;

export async function planRecovery(
  parts: PlanParts,
  request: messages.PlanRecoveryRequest,
  context: RequestContext,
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

  const target = await findTopic(api, into, context);
  const plans: ShardPlan[] = [];
  const gaps: messages.RecoveryGap[] = [];
  let isSameTopic = false;
  for (const [shard, first] of shards.entries()) {
    const timeline = await past.timelineOf(shard);
    if (first === undefined) {
      const purge = await purgeOf(timeline, erasures);
      const message = `no snapshot of that time has it${purge === undefined ? '' : `; ${purgeText(purge)}`}`;
      gaps.push({ shard, fromSeq: 0, toSeq: 0, message, damaged: false });
      const [problem] = timeline.damage.values();
      if (problem !== undefined) gaps.push(damagedSnapshot(shard, problem));
    } else {
      const live = target?.shards[shard];
      const epochs = live === undefined ? [] : (await api.call('GetStream', { name: live.name }, context)).epochs;
      const isSameStream = epochs.some(({ epoch }) => epoch === first.stream.epoch);
      isSameTopic ||= isSameStream;
      const plan = await ShardPlan.make({
        timeline,
        first,
        beforeUnixMs,
        retainedSeq: isSameStream ? live?.firstSeq : undefined,
        erasures,
        receivedOf: (producerId) => receivedBy(api, live && { ...live, epochs }, producerId, context),
        isTargetWhole: live?.firstSeq === 0,
      });
      plans.push(plan);
      gaps.push(...plan.gaps);
    }
  }

  const ranges = plans.flatMap((plan) => plan.ranges);
  const copiedRecords = plans.reduce((sum, plan) => sum + plan.copiedRecords, 0);
  if (ranges.length + copiedRecords === 0 && !gaps.some(({ damaged }) => damaged)) {
    const what = `the snapshots have no ${into === topic ? 'deleted ' : ''}record of ${topic}`;
    throw nothingFound(request, what, earlier?.unixMs, await findPurge(past, shards, erasures));
  }
  const advice = adviceOf(earlier, plans);
  const last = ranges.length === 0 ? undefined : await past.lastOfFirstShard(shards);
  const laterErasures = [
    ...plans.flatMap((plan) => [...plan.laterErasures]),
    ...(last === undefined ? [] : erasuresDuringDeletion(last, erasures)),
  ];
  // A copy under another name must be easy to delete.
  const settings = into === topic ? known.stream.config : { ...known.stream.config, protected: undefined };
  // A limit that is not named would get the server's default.
  const config = { localAgeMs: 0, localBytes: 0, ...configMessage(settings) };
  const shardCount = shards.length;
  return {
    config,
    shardCount,
    targetShardCount: target?.shardCount ?? 0,
    ranges,
    records: countOf(ranges),
    bytes: plans.reduce((sum, plan) => sum + plan.bytes, 0),
    copiedRecords,
    gaps,
    erasures: erasures.map(({ id }) => id),
    laterErasures: [...new Set(laterErasures)],
    refusal: ranges.length === 0 ? '' : refusalOf({ into, target, config, nowMs }, plans),
    suggestedUnixMs: advice.suggestedUnixMs,
    warnings: [
      ...advice.warnings,
      ...duplicatesWarnings(into, plans),
      ...lostCopiesWarnings(target, plans),
      ...(ranges.length === 0 ? [] : warningsOf({ into, target, config, nowMs }, { shards, isSameTopic }, parts)),
    ],
  };
}

async function findTopic(api: Api, name: string, context: RequestContext): Promise<Topic | undefined> {
  try {
    return (await api.call('GetTopic', { name }, context)).topic;
  } catch (error) {
    if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
    return undefined;
  }
}

async function receivedBy(
  api: Api,
  live: (Topic['shards'][number] & { readonly epochs: readonly StreamEpoch[] }) | undefined,
  producerId: string,
  context: RequestContext,
): Promise<Received> {
  if (live === undefined) return { certain: [], possible: [] };
  const { certain, possible } = await receivedOf(producerId, progressReader(api, live.name, context));
  const [oldest] = live.epochs;
  if (oldest === undefined || producerId !== producerOf(oldest)) return { certain, possible };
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

/** An earlier time is not suggested for records that had been recovered since, and so are in the plan. */
function adviceOf(
  earlier: EarlierTime | undefined,
  plans: readonly ShardPlan[],
): Pick<messages.PlanRecoveryResponse, 'suggestedUnixMs' | 'warnings'> {
  const copies = plans.flatMap((plan) => plan.copies);
  const recoveredOf = (id: string): SeqRange[] =>
    copies.flatMap(({ producerId, seqs }) => (producerId === id ? seqs : []));
  if (earlier?.lost.some(({ producerId, seqs }) => overlaps(recoveredOf(producerId), seqs)) !== true)
    return { suggestedUnixMs: earlier?.unixMs, warnings: [] };
  if (earlier.lost.every(({ producerId, seqs }) => covers(recoveredOf(producerId), seqs)))
    return { suggestedUnixMs: undefined, warnings: [] };
  const time = new Date(earlier.unixMs).toISOString();
  const warning = `only some of the records that were deleted after ${time} had been recovered; recover that time \`--into\` a new topic for all of them`;
  return { suggestedUnixMs: undefined, warnings: [warning] };
}

function duplicatesWarnings(into: string, plans: readonly ShardPlan[]): string[] {
  if (!plans.some(({ mayDuplicate }) => mayDuplicate)) return [];
  return [
    `some of these records were recovered before, and ${into} may then have them twice; \`--into\` a new topic keeps them apart`,
  ];
}

interface Destination {
  readonly into: string;
  readonly target: Topic | undefined;
  /** The settings that the source had. */
  readonly config: StreamConfig;
  readonly nowMs: number;
}

function refusalOf({ into, target, config, nowMs }: Destination, plans: readonly ShardPlan[]): string {
  if (target?.shards.some(({ fencingToken }) => fencingToken !== '') === true)
    return `${into} has a fencing token. Recover the records into another topic.`;
  const { retentionAgeMs, retentionBytes } = target?.config ?? config;
  const command = `logboom topic ${target === undefined ? 'create' : 'update'} ${into}`;
  const ageMs = retentionAgeMs || Infinity;
  // A shortened retention that even the newest of the records has outlived is the mistake, and still in force.
  const isMistake =
    ageMs < (config.retentionAgeMs || Infinity) && plans.every(({ lastAppendMs }) => lastAppendMs < nowMs - ageMs);
  if (isMistake || ageMs < retentionAgeMsMin)
    return `${into} would delete the records again after ${formatDuration(ageMs)}. First run \`${command} --retention-age AGE\` with a longer one.`;
  const sizes = plans.map(({ shard, bytes }) => (bytes === 0 ? 0 : bytes + (target?.shards[shard]?.storedBytes ?? 0)));
  const neededBytes = Math.max(...sizes);
  if (neededBytes <= (retentionBytes || Infinity)) return '';
  return `${into} would keep only ${formatBytes(retentionBytes)} of a shard's ${formatBytes(neededBytes)}. First run \`${command} --retention-bytes SIZE\` with room to spare.`;
}

/** The progress of a recovery outlives its copies, so a further run would otherwise pass for a success. */
function lostCopiesWarnings(target: Topic | undefined, plans: readonly ShardPlan[]): string[] {
  const hasLost = ({ shard, copiedRecords }: ShardPlan): boolean => {
    const { firstSeq = 0, nextSeq = 0 } = target?.shards[shard] ?? {};
    return firstSeq > 0 && nextSeq - firstSeq < copiedRecords;
  };
  if (target === undefined || !plans.some(hasLost)) return [];
  return [
    `${target.name} has fewer records than earlier runs have copied; \`--into\` a new topic copies them all again`,
  ];
}

function warningsOf(
  { into, target, config }: Destination,
  { shards, isSameTopic }: { readonly shards: PastShards; readonly isSameTopic: boolean },
  { diskPercent }: PlanParts,
): string[] {
  const warnings: string[] = [];
  const missing = [...shards.keys()].filter((shard) => shards[shard] === undefined);
  if (missing.length > 0)
    warnings.push(
      `nothing comes back of shard ${missing.join(', ')}: it was too new for a snapshot, or an erasure has deleted the snapshots`,
    );
  if (target !== undefined && !isSameTopic && target.config?.retentionAgeMs !== config.retentionAgeMs)
    warnings.push(
      `${into} keeps its own settings, and so another retention than the records had; \`-o json\` shows the old settings`,
    );
  // The copies have new append times, so a limit of their age keeps them on the disks too.
  if (isTiered(config) && !(target?.config ?? config).localBytes)
    warnings.push(
      `the whole history returns to the disks, unless you run \`logboom topic update ${into} --local-bytes SIZE\``,
    );
  if (diskPercent > 0)
    warnings.push(
      `if records then take over ${diskPercent}% of a disk, retention.diskPercent deletes the oldest of other topics`,
    );
  return warnings;
}
