/** Reports on sealed history: sealing that is behind or fails, segments that a replica cannot get, and tiering. */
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
import { idsOf, isSilent, leaderOf, nodeNameOf, ofLeaders, partitionsText } from './reports.js';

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

function recordsText({ stream, fromSeq, toSeq }: MissingSegment): string {
  const topic = topicOfStream(stream);
  return `seqs ${fromSeq} to ${toSeq - 1} of topic ${topic}${topic === stream ? '' : `, shard ${stream}`}`;
}

function segmentDetails({ id, stream, fromSeq, toSeq, problem }: MissingSegment, count: number): Finding['details'] {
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

const namedMax = 10;

/**
 * Reports on history that only the repository has: objects that are lost, segments that return to a disk, and nodes
 * that cannot read it.
 */
export function tieringFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  return [
    ...partitions.flatMap((partition) => lostFindings(nodes, partition)),
    ...nodes.flatMap((node) => refetchFindings(node, partitions)),
    ...withoutRepositoryFindings(nodes, partitions),
  ];
}

/** Returns one finding for each lost segment, however many replicas report it. */
function lostFindings(nodes: readonly Node[], { id, replicas }: Partition): Finding[] {
  const reports = replicas.flatMap(({ sealing }) => sealing ?? []);
  const byId = new Map(reports.flatMap(({ lost }) => lost.map((segment) => [segment.id, segment] as const)));
  const count = Math.max(byId.size, ...reports.map(({ lostCount }) => lostCount));
  const named = [...byId.values()].toSorted((left, right) => left.id - right.id).slice(0, namedMax);
  const more = count > named.length ? `, and ${plural(count - named.length, 'further segment')} of the partition` : '';
  const silent = replicas.filter(isSilent).map(({ nodeId }) => `node ${nodeId} (${nodeNameOf(nodes, nodeId)})`);
  const firstStep = silent.length > 0 ? `First start ${silent.join(' and ')}, which may still have the file. ` : '';
  return named.map((segment, at) =>
    finding({
      code: 'SEGMENT_LOST',
      severity: 'blocked',
      what: `${recordsText(segment)}${at === named.length - 1 ? more : ''} cannot be read: ${segment.problem}`,
      action:
        firstStep +
        'Put the object back from an older version or a backup of the bucket; see "An object is lost" in docs/operate/tiering.md. ' +
        `If there is no copy, run \`logboom partition give-up ${id} --segment ${segment.id}\`.`,
      partitions: [id],
      details: segmentDetails(segment, count),
    }),
  );
}

function refetchFindings({ id, name }: Node, partitions: readonly Partition[]): Finding[] {
  const reportsOf = ({ replicas }: Partition): Sealing[] =>
    replicas.flatMap(({ nodeId, sealing }) => (nodeId === id && sealing?.returningBytes ? sealing : []));
  const reports = partitions.flatMap(reportsOf);
  if (reports.length === 0) return [];
  const bytes = reports.reduce((sum, { returningBytes }) => sum + returningBytes, 0);
  const cause = reports.find(({ returnProblem }) => returnProblem !== '')?.returnProblem;
  const progress = `node ${id} (${name}) fetches history from the repository, and reads it there meanwhile; ${formatBytes(bytes)} to go`;
  return [
    finding({
      code: 'SEGMENTS_RETURNING',
      severity: cause === undefined ? 'note' : 'degraded',
      what: cause === undefined ? progress : `${progress}, but it has paused: ${cause}`,
      nodes: [id],
      partitions: idsOf(partitions.filter((partition) => reportsOf(partition).length > 0)),
      details: { returning_bytes: `${bytes}`, ...(cause !== undefined && { cause }) },
    }),
  ];
}

function withoutRepositoryFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  // History may still be in the repository after the limits were removed.
  const tiered = partitions.filter(({ replicas }) =>
    replicas.some(({ sealing }) => sealing !== undefined && sealing.tieredStreams + sealing.remoteBytes > 0),
  );
  const lacking = nodes.filter(({ lacksRepository }) => lacksRepository);
  if (tiered.length === 0 || lacking.length === 0) return [];
  const names = lacking.map(({ id, name }) => `node ${id} (${name})`).join(', ');
  return [
    finding({
      code: 'TIERING_WITHOUT_REPOSITORY',
      severity: 'degraded',
      what: `topics keep history in the snapshot repository, but none is configured on ${names}, where that history cannot be read and the disk keeps all new history`,
      action:
        'Set snapshots.repository there to the location that has the history, and restart; see docs/operate/tiering.md.',
      nodes: lacking.map(({ id }) => id),
      partitions: idsOf(tiered),
    }),
  ];
}
