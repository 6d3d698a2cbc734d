/** Reports clocks that differ or have jumped, and the append times that a wrong one has left. */
import { formatDuration, plural } from '../../../lib/base/format.js';
import type { Node, Partition } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { clockToleranceMs } from '../../cluster/clocks/clock-vote.js';
import { finding, type Finding } from './finding.js';
import { idsOf, isSilent, partitionsText } from './reports.js';

const timeText = (unixMs: number): string => new Date(unixMs).toISOString().replace(/\.\d+/, '');
/** An offset near the tolerance is shown in seconds, as the tolerance is. */
const offsetText = (ms: number): string =>
  Math.abs(ms) < 120_000 ? `${Math.round(Math.abs(ms) / 1000)} s` : formatDuration(Math.abs(ms));

export function clockFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  return [...differenceFindings(nodes), ...aheadFindings(partitions), ...nodes.flatMap(pauseFindings)];
}

function differenceFindings(nodes: readonly Node[]): Finding[] {
  const told = nodes.filter(({ clockUnixMs }) => clockUnixMs > 0);
  const times = told.map(({ clockUnixMs }) => clockUnixMs);
  const differenceMs = Math.max(...times) - Math.min(...times);
  const outvoted = told.filter(({ clockCorrectionMs }) => clockCorrectionMs !== 0);
  // An outvoted clock counts as wrong until it is within half the tolerance.
  if (differenceMs <= (outvoted.length > 0 ? clockToleranceMs / 2 : clockToleranceMs)) return [];
  const agreeing = (node: Node): number =>
    times.filter((timeMs) => Math.abs(timeMs - node.clockUnixMs) <= clockToleranceMs / 2).length;
  const outliers = outvoted.length > 0 ? outvoted : told.filter((node) => agreeing(node) <= told.length / 2);
  const shown = told.map(({ name, clockUnixMs }) => `${name} ${timeText(clockUnixMs)}`).join(', ');
  return [
    finding({
      code: 'CLOCKS_DIFFER',
      severity: 'degraded',
      what: [
        ...outvoted.map(outvotedText),
        `the clocks of the nodes differ by ${offsetText(differenceMs)}: ${shown}`,
      ].join('; '),
      action:
        'Correct the wrong clock; its node needs no restart. Retention by age runs only while the clocks of most nodes agree.',
      nodes: outliers.map(({ id }) => id),
      details: { difference_ms: `${differenceMs}` },
    }),
  ];
}

function outvotedText({ id, name, clockCorrectionMs }: Node): string {
  const side = clockCorrectionMs < 0 ? 'ahead' : 'behind';
  return `node ${id} (${name}): its clock is ${offsetText(clockCorrectionMs)} ${side}, so it uses the majority's time`;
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
