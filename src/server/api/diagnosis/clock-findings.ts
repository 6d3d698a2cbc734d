/** Reports clocks that differ or have jumped, and the append times that a wrong one has left. */
import { formatCount, plural } from '../../../lib/base/format.js';
import type { Node, Partition } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';
import { idsOf, isSilent, partitionsText } from './reports.js';

/** The nodes respond within a second or two of each other. */
const differenceMsMax = 30_000;

const timeText = (unixMs: number): string => new Date(unixMs).toISOString().replace(/\.\d+/, '');

export function clockFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  return [...differenceFindings(nodes), ...aheadFindings(partitions), ...nodes.flatMap(pauseFindings)];
}

function differenceFindings(nodes: readonly Node[]): Finding[] {
  const told = nodes.filter(({ clockUnixMs }) => clockUnixMs > 0);
  const times = told.map(({ clockUnixMs }) => clockUnixMs);
  const differenceMs = Math.max(...times) - Math.min(...times);
  if (differenceMs <= differenceMsMax) return [];
  const agreeing = (node: Node): number =>
    times.filter((timeMs) => Math.abs(timeMs - node.clockUnixMs) <= differenceMsMax / 2).length;
  const outliers = told.filter((node) => agreeing(node) <= told.length / 2);
  const shown = told.map(({ name, clockUnixMs }) => `${name} ${timeText(clockUnixMs)}`).join(', ');
  return [
    finding({
      code: 'CLOCKS_DIFFER',
      severity: 'degraded',
      what: `the clocks of the nodes differ by ${formatCount(Math.round(differenceMs / 1000))} s: ${shown}`,
      action:
        'Correct the wrong clock, or stop its node. A leader uses its own clock for append times and for retention.',
      nodes: outliers.map(({ id }) => id),
      details: { difference_ms: `${differenceMs}` },
    }),
  ];
}

function aheadFindings(partitions: readonly Partition[]): Finding[] {
  const ahead = partitions.filter((partition) => streamsAhead(partition) > 0);
  if (ahead.length === 0) return [];
  const count = ahead.reduce((sum, partition) => sum + streamsAhead(partition), 0);
  return [
    finding({
      code: 'APPEND_TIME_AHEAD',
      severity: 'degraded',
      what:
        `${partitionsText(ahead, partitions)}: the append time of ${plural(count, 'stream')} is in the future, ` +
        'so reads by time and retention by age are inaccurate there',
      action: 'Check that the clocks of the nodes are correct. Then run `logboom stream reset-time --all`.',
      partitions: idsOf(ahead),
      details: { streams: `${count}` },
    }),
  ];
}

/** If only some replicas see future append times, their own clocks are the cause, and not the streams. */
function streamsAhead({ replicas }: Partition): number {
  const counts = replicas
    .filter((replica) => !isSilent(replica) && replica.fault === '' && !replica.learner && !replica.bootstrap)
    .map((replica) => replica.streamsAhead);
  return counts.length === 0 ? 0 : Math.min(...counts);
}

function pauseFindings({ id, name, clockUnixMs, retentionPausedMs }: Node): Finding[] {
  if (!retentionPausedMs) return [];
  return [
    finding({
      code: 'RETENTION_PAUSED',
      severity: 'note',
      what:
        `node ${id} (${name}): its clock jumped to ${timeText(clockUnixMs)}, so retention by age is paused ` +
        `for ${plural(Math.ceil(retentionPausedMs / 60_000), 'more minute')}`,
      action:
        'If that time is correct, as after a suspend or a long stop, do nothing. Otherwise correct the clock before the pause ends.',
      nodes: [id],
      details: { paused_ms: `${retentionPausedMs}` },
    }),
  ];
}
