/** Reports sealing that is behind or fails, and segments that a replica cannot get. */
import { formatBytes, plural } from '../../../lib/base/format.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import type {
  MissingSegment,
  Node,
  Partition,
  Replica,
  Sealing,
} from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';
import { idsOf, leaderOf, nodeNameOf, ofLeaders, partitionsText } from './reports.js';

/** The alert rule LogboomSealingBehind has the same limit. */
const behindBytes = 2 ** 30;
/** This many due segments are the ordinary lag behind the appends. */
const ordinarySegmentsMax = 4;

export function sealingFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  return [
    ...partitions.flatMap(({ id, replicas }) => replicas.flatMap((replica) => missingFindings(nodes, id, replica))),
    ...partitions.flatMap(declaredLostFindings),
    ...ofLeaders(partitions, ({ sealing }) => (sealing === undefined ? [] : failureFindings(sealing))),
    ...backlogFindings(partitions),
    ...reindexFindings(partitions),
  ];
}

export function recordsText({ stream, fromSeq, toSeq }: MissingSegment): string {
  const topic = topicOfStream(stream);
  return `seqs ${fromSeq} to ${toSeq - 1} of topic ${topic}${topic === stream ? '' : `, shard ${stream}`}`;
}

export function segmentDetails(
  { id, stream, fromSeq, toSeq, problem }: MissingSegment,
  count: number,
): Finding['details'] {
  return { segment: `${id}`, stream, from_seq: `${fromSeq}`, to_seq: `${toSeq}`, count: `${count}`, cause: problem };
}

function missingFindings(nodes: readonly Node[], partition: number, { nodeId, sealing }: Replica): Finding[] {
  const [first] = sealing?.missing ?? [];
  if (sealing === undefined || first === undefined) return [];
  const more = sealing.missingCount > 1 ? `, and of ${plural(sealing.missingCount - 1, 'other segment')}` : '';
  return [
    finding({
      code: 'SEGMENT_MISSING',
      severity: 'degraded',
      what: `node ${nodeId} (${nodeNameOf(nodes, nodeId)}) has no sound file of ${recordsText(first)}${more}: ${first.problem}`,
      action:
        'The node keeps trying. Bring back a node or the repository that has a copy, or free disk space if that is the cause. ' +
        `If there is no copy, run \`logboom partition give-up ${partition}\`; see "A damaged segment" in docs/operate/recovery.md.`,
      nodes: [nodeId],
      partitions: [partition],
      details: segmentDetails(first, sealing.missingCount),
    }),
  ];
}

/** The operator has accepted these losses, so they are only a note. */
function declaredLostFindings(partition: Partition): Finding[] {
  const { givenUp = [], givenUpCount = 0 } = leaderOf(partition)?.sealing ?? {};
  return givenUp.map((segment, at) => {
    const [first, last] = [segment.firstAppendUnixMs, segment.lastAppendUnixMs].map((ms) => new Date(ms).toISOString());
    const moreCount = at === givenUp.length - 1 ? givenUpCount - givenUp.length : 0;
    const more = moreCount > 0 ? `, like ${plural(moreCount, 'further segment')} of the partition` : '';
    return finding({
      code: 'RECORDS_LOST',
      severity: 'note',
      what: `${recordsText(segment)}, appended from ${first} to ${last}, were declared lost${more}`,
      action: moreCount > 0 ? `\`logboom partition give-up ${partition.id}\` lists them all.` : '',
      partitions: [partition.id],
      details: segmentDetails(segment, givenUpCount),
    });
  });
}

function failureFindings({ problem: cause, backlogBytes }: Sealing): Finding[] {
  if (cause === '') return [];
  const action =
    'Fix the cause; sealing is retried automatically. No record is lost, but until then they take more space, and snapshots slow down.';
  return [
    finding({
      code: 'SEALING_FAILED',
      severity: 'degraded',
      what: `sealing fails: ${cause}${backlogBytes > 0 ? `; ${formatBytes(backlogBytes)} wait for it` : ''}`,
      action,
      details: { cause, backlog_bytes: `${backlogBytes}` },
    }),
  ];
}

function backlogFindings(partitions: readonly Partition[]): Finding[] {
  const sealingOf = (partition: Partition): Sealing[] => [leaderOf(partition)?.sealing ?? []].flat();
  const where = (holds: (sealing: Sealing) => boolean): Partition[] =>
    partitions.filter((partition) => sealingOf(partition).some((sealing) => sealing.problem === '' && holds(sealing)));
  const isBehind = ({ slowsAppends, growthBytes }: Sealing): boolean => slowsAppends || growthBytes >= behindBytes;
  const about = (some: readonly Partition[], what: string): Pick<Finding, 'what' | 'partitions' | 'details'> => {
    const bytes = some.flatMap(sealingOf).reduce((sum, { backlogBytes }) => sum + backlogBytes, 0);
    return {
      what: `${partitionsText(some, partitions)}: ${what}; ${formatBytes(bytes)} to go`,
      partitions: idsOf(some),
      details: { backlog_bytes: `${bytes}` },
    };
  };
  const found: Finding[] = [];
  const behind = where(isBehind);
  if (behind.length > 0) {
    const slows = behind.flatMap(sealingOf).some(({ slowsAppends }) => slowsAppends);
    const what = `sealing is slower than the appends${slows ? ', which are slowed down to its rate' : ''}`;
    const action =
      'Give the leaders more processors and raise query.threads, or spread the topics over more shards and nodes.';
    found.push(finding({ ...about(behind, what), code: 'SEALING_BEHIND', severity: 'degraded', action }));
  }
  const inProgress = where((sealing) => !isBehind(sealing) && sealing.backlogSegments > ordinarySegmentsMax);
  if (inProgress.length > 0)
    found.push(finding({ ...about(inProgress, 'sealing older records'), code: 'SEALING_UNDER_WAY', severity: 'note' }));
  return found;
}

function reindexFindings(partitions: readonly Partition[]): Finding[] {
  const about = (
    field: 'outdatedLocalBytes' | 'outdatedRemoteBytes',
    describe: (
      size: string,
      cause: string | undefined,
    ) => Pick<Finding, 'code' | 'what'> & { readonly action?: string },
  ): Finding[] => {
    const some = partitions.filter((partition) => (leaderOf(partition)?.sealing?.[field] ?? 0) > 0);
    if (some.length === 0) return [];
    const reports = some.flatMap((partition) => leaderOf(partition)?.sealing ?? []);
    const bytes = reports.reduce((sum, report) => sum + report[field], 0);
    const { what, ...rest } = describe(formatBytes(bytes), reports.find((each) => each.reindexProblem)?.reindexProblem);
    const details = { outdated_bytes: `${bytes}` };
    return [
      finding({
        ...rest,
        what: `${partitionsText(some, partitions)}: ${what}`,
        severity: 'note',
        partitions: idsOf(some),
        details,
      }),
    ];
  };
  return [
    ...about('outdatedLocalBytes', (size, cause) => ({
      code: 'REINDEXING',
      what: `older segments are getting the newest search index; ${size} to go${cause === undefined ? '' : `; paused: ${cause}`}`,
    })),
    ...about('outdatedRemoteBytes', (size) => ({
      code: 'INDEX_OUTDATED',
      what: `${size} of history in the repository have an older search index, so searches fetch more of them`,
      action: '`logboom reindex` says what updating it would fetch and store, and asks.',
    })),
  ];
}
