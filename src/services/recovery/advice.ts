/** What a plan tells the operator: another time to try, its warnings, and why it refuses. */
import { formatBytes, formatDuration } from '../../lib/base/format.js';
import { isTiered } from '../../lib/base/topic-settings.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/recovery.js';
import type { StreamConfig } from '../../lib/proto/generated/logboom/v1/streams.js';
import type { Topic } from '../../lib/proto/generated/logboom/v1/topics.js';
import type { EarlierTime, PastShards } from './past-topic.js';
import { covers, overlaps, type SeqRange } from './seq-ranges.js';
import type { ShardPlan } from './shard-plan.js';

interface Destination {
  readonly topic: string;
  readonly into: string;
  /** The topic that exists, and keeps its settings. */
  readonly target: Topic | undefined;
  /** The settings that the source had. */
  readonly config: StreamConfig;
  readonly nowMs: number;
}

interface PlanFacts {
  readonly shards: PastShards;
  readonly isSameTopic: boolean;
  /** Whether no deleted stream comes back. */
  readonly isFront: boolean;
  /** Whether a snapshot is gone from which an earlier run has begun a stream. */
  readonly isOvertaken: boolean;
  readonly diskPercent: number;
}

/** Under a shorter retention the records would be gone before anyone has looked at them. */
const retentionAgeMsMin = 10 * 60_000;

const hasCopies = ({ ranges }: ShardPlan): boolean => ranges.some(({ inPlace }) => !inPlace);

/** An earlier time is not suggested for records that had been recovered since, and so are in the plan. */
export function adviceOf(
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

/** Returns whether even the newest of the records has outlived the target's retention. */
export function haveExpired({ target, config, nowMs }: Destination, plans: readonly ShardPlan[]): boolean {
  const ageMs = (target?.config ?? config).retentionAgeMs || Infinity;
  return plans.every(({ lastAppendMs }) => lastAppendMs < nowMs - ageMs);
}

export function refusalOfCopies(
  { into, target, config }: Destination,
  all: readonly ShardPlan[],
  { isState, firstSeq }: { readonly isState: boolean; readonly firstSeq: number },
): string {
  const plans = all.filter(hasCopies);
  if (plans.length === 0) return '';
  if (target?.shards.some(({ fencingToken }) => fencingToken !== '') === true)
    return `${into} has a fencing token. Recover the records into another topic.`;
  const followsOthers = plans.some(({ shard, copiedRecords }) => (target?.shards[shard]?.nextSeq ?? 0) > copiedRecords);
  const wayOut = `Recover them \`--into\` another topic. Or save the records of ${into}, delete it, and recover the stream itself.`;
  if (isState && (followsOthers || firstSeq > 0))
    return `${into} holds a replicated state, which copies of its records would give a wrong value. ${wayOut}`;
  if (followsOthers && (config.keepAll === true || target?.config?.keepAll === true))
    return `${into} is a compacted topic, in which copies of old records would override the newer values. ${wayOut}`;
  return '';
}

export function refusalOfRetention(destination: Destination, plans: readonly ShardPlan[]): string {
  const { into, target, config } = destination;
  const { retentionAgeMs, retentionBytes } = target?.config ?? config;
  const command = `logboom topic ${target === undefined ? 'create' : 'update'} ${into}`;
  const ageMs = retentionAgeMs || Infinity;
  // A shortened retention that all the records have outlived is the mistake, and still in force.
  const isMistake = ageMs < (config.retentionAgeMs || Infinity) && haveExpired(destination, plans);
  const isInPlace = plans.every((plan) => plan.stream === undefined && !hasCopies(plan));
  if (isMistake || (isInPlace && haveExpired(destination, plans)) || ageMs < retentionAgeMsMin)
    return `${into} would delete the records again after ${formatDuration(ageMs)}. First run \`${command} --retention-age AGE\` with a longer one.`;
  const sizes = plans.map(({ shard, bytes }) => (bytes === 0 ? 0 : bytes + (target?.shards[shard]?.storedBytes ?? 0)));
  const neededBytes = Math.max(...sizes);
  if (neededBytes <= (retentionBytes || Infinity)) return '';
  return `${into} would keep only ${formatBytes(retentionBytes)} of a shard's ${formatBytes(neededBytes)}. First run \`${command} --retention-bytes SIZE\` with room to spare.`;
}

export function warningsOf(destination: Destination, plans: readonly ShardPlan[], facts: PlanFacts): string[] {
  const { into, target, config } = destination;
  const { shards, isSameTopic, diskPercent } = facts;
  const warnings = warningsOfCopies(destination, plans);
  if (facts.isOvertaken)
    warnings.push(
      `snapshots that the earlier run was reading are gone, so ${into} may stay without its older records, or some producers`,
    );
  if (plans.every(({ ranges }) => ranges.length === 0)) return warnings;
  if (!facts.isFront && haveExpired(destination, plans))
    warnings.push(
      `the records have outlived their retention, and unless you lengthen it they stay only for retention.afterRestoreMs from the first run`,
    );
  const missing = [...shards.keys()].filter((shard) => shards[shard] === undefined);
  if (missing.length > 0)
    warnings.push(
      `nothing comes back of shard ${missing.join(', ')}: it was too new for a snapshot, or an erasure has deleted the snapshots`,
    );
  if (target !== undefined && !isSameTopic && target.config?.retentionAgeMs !== config.retentionAgeMs)
    warnings.push(
      `${into} keeps its own settings, and so another retention than the records had; \`-o json\` shows the old settings`,
    );
  if (plans.some(({ ranges }) => ranges.some(({ lostToSeq }) => lostToSeq !== undefined)))
    warnings.push(
      'the records that are not found between others keep their seqs as lost records, which readers report',
    );
  if (plans.some(({ stream, isCut }) => stream !== undefined && isCut))
    warnings.push('the records that came later are left out, and their seqs will be used again');
  if (plans.some(({ isExtended }) => isExtended))
    warnings.push(
      "later records come back too, because a producer's checkpoint cannot go back; `--into` stops at the time",
    );
  if (diskPercent > 0)
    warnings.push(
      `if records then take over ${diskPercent}% of a disk, retention.diskPercent deletes the oldest of any topic`,
    );
  return warnings;
}

function warningsOfCopies({ topic, into, target, config }: Destination, plans: readonly ShardPlan[]): string[] {
  const warnings: string[] = [];
  if (plans.some(({ mayDuplicate }) => mayDuplicate))
    warnings.push(
      `some of these records were recovered before, and ${into} may then have them twice; \`--into\` a new topic keeps them apart`,
    );
  // The progress of a recovery outlives its copies, so a further run would otherwise pass for a success.
  const hasLost = ({ shard, copiedRecords }: ShardPlan): boolean => {
    const { firstSeq = 0, nextSeq = 0 } = target?.shards[shard] ?? {};
    return firstSeq > 0 && nextSeq - firstSeq < copiedRecords;
  };
  if (plans.some(hasLost))
    warnings.push(
      `${into} has fewer records than earlier runs have copied; \`--into\` a new topic copies them all again`,
    );
  if (!plans.some(hasCopies)) return warnings;
  if (into === topic)
    warnings.push(
      'records come back as copies, with new seqs and append times: tails, groups and exports get them again, log alerts ' +
        'fire for them, and producers and agents, whose checkpoints do not come back, may send theirs twice',
    );
  // The copies have new append times, so a limit of their age keeps them on the disks too.
  if (isTiered(config) && !(target?.config ?? config).localBytes)
    warnings.push(
      `the whole history returns to the disks, unless you run \`logboom topic update ${into} --local-bytes SIZE\``,
    );
  return warnings;
}
