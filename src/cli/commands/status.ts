import type { Command } from 'commander';
import type { ClusterInfo, Diagnosis, Growth, LogboomClient, StreamInfo } from '../../client/index.js';
import { diagnoseCluster, findingsText, requireNoLoss } from '../output/cluster-status.js';
import { makeContext, toJsonLine, withClient, withCommonOptions } from '../common/context.js';
import type { CommandContext, CommonOptions } from '../common/context.js';
import { formatBytes, formatDuration, formatFields, formatTime, plural } from '../common/format.js';
import type { Palette } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { growthOf, growthSections } from '../output/growth-view.js';
import { partitionTable } from '../output/partition-view.js';
import { unarchivedAgeOf } from '../../server/api/diagnosis/reports.js';
import { streamTable } from './topics/stream.js';

const examples = `
Shows the nodes, the LSNs of their partitions (trim point <= persisted <=
applied <= commit <= durable), each replica's lag in entries, the positions of
the streams, the topics and sources that grow fastest, and when a disk that is
filling will be full. Problems are listed with their cause and what to do. The
exit code is 1 if no sound copy of some records is found.

Examples:
  logboom status
  logboom status --output json | jq '.partitions[].replicas[].persisted_lsn'
`;

const streamsShown = 20;

export function addStatusCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('status')
    .description('show nodes, partitions and streams')
    .addHelpText('after', examples)
    .action((options: CommonOptions) => status(io, options));
  withCommonOptions(command, io, ['text', 'json']);
}

async function status(io: CommandIo, options: CommonOptions): Promise<void> {
  const context = makeContext(io, options.output);
  await withClient(options, async (client) => {
    const { signal } = context;
    const [diagnosis, streams, growth] = await Promise.all([
      diagnoseCluster(client, signal),
      streamsOf(client, signal),
      growthOf(client, signal),
    ]);
    if (options.output === 'json') {
      const { cluster, partitions, findings } = diagnosis;
      const ofStreams = typeof streams === 'string' ? { streamsProblem: streams } : { streams };
      await context.output.write(toJsonLine({ ...cluster, partitions, findings, ...ofStreams, growth }));
    } else await context.output.write(statusText(context, diagnosis, streams, growth));
    requireNoLoss(diagnosis.findings);
  });
}

/**
 * Returns all streams, or the reason why they cannot be listed. When a partition has no leader, the rest of the status
 * matters most.
 */
async function streamsOf(client: LogboomClient, signal: AbortSignal): Promise<StreamInfo[] | string> {
  const { isLogboomError } = await import('../../client/index.js');
  try {
    const infos: StreamInfo[] = [];
    for await (const info of client.streams.list({ signal })) infos.push(info);
    return infos;
  } catch (error) {
    if (!isLogboomError(error) || !error.retryable) throw error;
    return error.message;
  }
}

function statusText(
  { palette, columns }: CommandContext,
  { cluster, partitions, findings }: Diagnosis,
  streams: readonly StreamInfo[] | string,
  growth: Growth | undefined,
): string {
  const parts = cluster.nodes.map((node) => nodeText(node, palette));
  const table = `${partitionTable(partitions, columns)}${recoveryPointText(partitions)}`;
  parts.push(`${palette.bold('partitions')}\n${table}${findingsText(findings, palette)}`);
  if (growth !== undefined) parts.push(...growthSections(growth, palette, columns));
  if (typeof streams === 'string') parts.push(`${palette.bold('streams')}\nnot known: ${streams}\n`);
  else if (streams.length === 0) parts.push(`${palette.bold('streams')}\nnone yet\n`);
  else {
    const shown = [...streams].sort((a, b) => (b.lastAppendMs ?? 0) - (a.lastAppendMs ?? 0)).slice(0, streamsShown);
    const rest = streams.length - shown.length;
    const more = rest > 0 ? palette.dim(`and ${rest} more with older appends: see \`logboom stream list\`\n`) : '';
    parts.push(`${palette.bold('streams')}\n${streamTable(shown, columns)}${more}`);
  }
  return parts.join('\n');
}

/** Returns an empty string if there is no repository. */
function recoveryPointText(partitions: Diagnosis['partitions']): string {
  const ages = partitions.map((partition) => ({ id: partition.id, ageMs: unarchivedAgeOf(partition) }));
  const [oldest] = ages.toSorted((left, right) => (right.ageMs ?? -1) - (left.ageMs ?? -1));
  if (oldest?.ageMs === undefined) return '';
  const unknown = ages.filter(({ ageMs }) => ageMs === undefined).length;
  const known = oldest.ageMs === 0 ? 'none' : `${formatDuration(oldest.ageMs)} old, in partition ${oldest.id}`;
  return `oldest unarchived record: ${known}${unknown > 0 ? `; not known of ${plural(unknown, 'partition')}` : ''}\n`;
}

function forecastRows({ diskForecast: forecast }: ClusterInfo['nodes'][number]): string[][] {
  if (forecast === undefined || forecast.fullInMs === 0) return [];
  return [['disk full in', `${formatDuration(forecast.fullInMs)}, at ${formatBytes(forecast.fillBytesPerSecond)}/s`]];
}

function nodeText(node: ClusterInfo['nodes'][number], palette: Palette): string {
  const state = node.state === 'ok' ? palette.green('ok') : palette.red(node.state);
  const upMs = Math.max(0, Date.now() - node.startedUnixMs);
  // The other nodes know only the addresses of a node that does not respond.
  const isSilent = node.startedUnixMs === 0;
  const rows = isSilent
    ? [['addresses', node.advertisedAddresses.join(', ')]]
    : [
        ['version', node.version],
        ['addresses', node.advertisedAddresses.join(', ')],
        ['data directory', `${node.dataDirectory} (${formatBytes(node.diskFreeBytes)} free)`],
        ...forecastRows(node),
        ['write-ahead log', `${formatBytes(node.walBytes)} in ${plural(node.walSegments, 'segment')}`],
        ['streams', String(node.streamCount)],
        ['memory', formatBytes(node.memoryRssBytes)],
        ['started', `${formatTime(node.startedUnixMs)} (${formatDuration(upMs)} ago)`],
      ];
  const lines = formatFields(rows, 17).map((line) => `  ${line}`);
  return `${palette.bold(`node ${node.id} (${node.name})`)} ${state}\n${lines.join('\n')}\n`;
}
