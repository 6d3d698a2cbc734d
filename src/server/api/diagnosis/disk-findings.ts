/** Reports disks that will be full soon, and those on which records stay above their share, or soon will. */
import type { ShareObstacle, ShareProblem } from '../../../core/retention/disk-share.js';
import { formatBytes, formatDuration } from '../../../lib/base/format.js';
import type { Cause, Node } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';

const soonMs = 24 * 60 * 60_000;
/** A burst of two minutes says nothing about tomorrow, so a trend is trusted for this many times as long as it has lasted. */
const trustFactor = 30;
const namedTopicsMax = 5;

export const freeSpaceAction =
  'Enlarge the disk, or move other programs’ files off it; neither needs a restart. If you can do without some records, shorten a ' +
  'retention (`logboom topic update NAME --retention-bytes SIZE`) or delete a topic (`logboom topic delete NAME`): both act on every node. ' +
  'To let the oldest records go automatically, set retention.diskPercent, or lower it.';

const obstacles: Readonly<Record<ShareObstacle, { readonly why: string; readonly action: string }>> = {
  NOTHING_DELETABLE: {
    why: 'the rest is younger than retention.diskMinAgeMs, or in topics that it spares',
    action:
      'Enlarge the disk, or limit the senders. Otherwise lower that age, or the retention or the local limits of the spared topics.',
  },
  MOSTLY_SPARED: {
    why: 'most of that goes to topics that it spares, so the others lose their records early',
    action:
      'Enlarge the disk, or raise retention.diskPercent. Otherwise shorten the retention or the local limits of the spared topics.',
  },
  NOT_DELETED: {
    why: 'the leaders do not delete what it asks for',
    action:
      'Records go only if most replicas of their partition ask for it, so compare the nodes’ disk sizes and retention settings. ' +
      'Deletion also waits for a quorum, after a jump of the clock, and after a restore (retention.afterRestoreMs).',
  },
  CLOCK: {
    why: 'nothing is deleted by age while its clock is not trusted',
    action: 'Check the clocks of the nodes. If they are right, deletion resumes within an hour.',
  },
  FEATURE_LEVEL: {
    why: 'deleting them needs feature level 5',
    action: 'Finish the upgrade; see "Feature levels" in docs/operate/upgrade.md.',
  },
};

export function shareCause({ obstacle, recordBytes, shareBytes, spared }: ShareProblem): Cause {
  const largest = spared.slice(0, namedTopicsMax);
  const names = largest.map(({ topic, keptBy, bytes }) => `${topic} (${keptBy}, ${formatBytes(bytes)})`);
  if (spared.length > largest.length) names.push(`and ${spared.length - largest.length} more`);
  const sparedText = names.length === 0 ? '' : `; it spares ${names.join(', ')}`;
  return {
    code: obstacle,
    message: `records take ${formatBytes(recordBytes)} and retention.diskPercent allows ${formatBytes(shareBytes)}, but ${obstacles[obstacle].why}${sparedText}`,
    details: { record_bytes: `${recordBytes}`, share_bytes: `${shareBytes}` },
  };
}

export function diskFindings(nodes: readonly Node[]): Finding[] {
  return [...nodes.flatMap(shareFindings), ...fillingFindings(nodes)];
}

function shareFindings({ id, name, diskShareProblem }: Node): Finding[] {
  if (diskShareProblem === undefined) return [];
  const { code, message, details } = diskShareProblem;
  return [
    finding({
      code: 'DISK_SHARE_EXCEEDED',
      severity: 'degraded',
      what: `node ${id} (${name}): ${message}`,
      action: Object.hasOwn(obstacles, code) ? obstacles[code as ShareObstacle].action : '',
      nodes: [id],
      details: { ...details, problem: code },
    }),
  ];
}

function fillingFindings(nodes: readonly Node[]): Finding[] {
  return nodes.flatMap(({ id, name, diskForecast, problem }) => {
    if (diskForecast === undefined || problem?.code === 'DISK_FULL') return [];
    const { fillBytesPerSecond, fullInMs, observedMs } = diskForecast;
    if (fullInMs > Math.min(soonMs, trustFactor * observedMs)) return [];
    return finding({
      code: 'DISK_FILLING',
      severity: 'degraded',
      what: `node ${id} (${name}): its disk fills by ${formatBytes(fillBytesPerSecond)}/s, and will be full in about ${formatDuration(fullInMs)}`,
      action: `\`logboom status\` shows which topics and sources grow fastest: stop or limit the sender. ${freeSpaceAction}`,
      nodes: [id],
      details: { full_in_ms: `${fullInMs}`, fill_bytes_per_second: `${fillBytesPerSecond}` },
    });
  });
}
