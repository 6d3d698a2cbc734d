import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { ClusterInfo, Diagnosis, Growth, LogboomClient, StreamInfo } from '../../client/index.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { isAtCut, isBeyondCut } from '../../server/api/diagnosis/index.js';
import { withAction, type Action } from '../common/action.js';
import { diagnoseCluster, findingsText, oddNodesOf, requireReadable, verdictText } from '../output/cluster-status.js';
import { toJsonLine, type CommandContext, type CommonOptions } from '../common/context.js';
import {
  formatBytes,
  formatCount,
  formatDuration,
  formatFields,
  formatTable,
  formatTime,
  plural,
  type Palette,
} from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { growthOf, growthSections } from '../output/growth-view.js';
import { partitionTable } from '../output/partition-view.js';
import { recoveryPointText } from '../output/recovery-point.js';
import { timerMsMax } from '../../lib/async/deadlines.js';
import { topicOfStream } from '../../lib/base/shards.js';
import { lastAppendText, streamTable } from './topics/stream.js';

const examples = `
Shows whether all is well, the free disk space, and the recovery point: how much
a restore from snapshots would lose. Problems are listed with their cause and
what to do. Then come the topics, what grows fastest, and the nodes. The exit
code is 1 while some records cannot be read.

--verbose adds each replica's positions in its Raft log (LSNs), which
docs/operate/snapshots.md explains. JSON always has them.

Examples:
  logboom status
  logboom status --verbose
  logboom status --output json | jq '.partitions[].replicas[].persisted_lsn'
`;

interface StatusOptions extends CommonOptions {
  readonly verbose?: boolean;
}

const rowsShown = 20;
const listingAtCutMs = 1000;

export function addStatusCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('status')
    .description('show health, topics, disk space and the recovery point')
    .option('-v, --verbose', 'also show partitions with their LSNs, and each shard');
  withAction(command, io, examples, status);
}

const status: Action<StatusOptions> = async (client, context, _, options) => {
  const { signal } = context;
  const diagnosing = diagnoseCluster(client, options, signal);
  const listed = new AbortController();
  const listing = AbortSignal.any([signal, listed.signal]);
  const [diagnosis, streams, growth] = await Promise.all([
    diagnosing,
    Promise.race([streamsOf(client, listing), giveUpAtCut(diagnosing, listing)]).finally(() => listed.abort()),
    growthOf(client, signal),
  ]);
  if (options.output === 'json') {
    const { cluster, partitions, findings } = diagnosis;
    const ofStreams = typeof streams === 'string' ? { streamsProblem: streams } : { streams };
    await context.output.write(toJsonLine({ ...cluster, partitions, findings, ...ofStreams, growth }));
  } else await context.output.write(statusText(context, diagnosis, streams, growth, options));
  requireReadable(diagnosis);
};

/**
 * Returns all streams, or the reason why they cannot be listed. When a partition has no leader, the rest of the status
 * matters most.
 */
async function streamsOf(client: LogboomClient, signal: AbortSignal): Promise<StreamInfo[] | string> {
  try {
    const infos: StreamInfo[] = [];
    for await (const info of client.streams.list({ signal })) infos.push(info);
    return infos;
  } catch (error) {
    if (!isLogboomError(error) || !error.retryable) throw error;
    return error.message;
  }
}

/** A node at a cut may look for the leaders until the deadline, and the findings must not wait for that. */
async function giveUpAtCut(diagnosing: Promise<Diagnosis>, signal: AbortSignal): Promise<string> {
  const { nodes, answeredBy } = (await diagnosing).cluster;
  await sleep(isAtCut(answeredBy, nodes) ? listingAtCutMs : timerMsMax, undefined, { signal });
  return 'the node that you asked does not reach all other nodes';
}

function statusText(
  { palette, columns }: CommandContext,
  { cluster, partitions, findings }: Diagnosis,
  streams: readonly StreamInfo[] | string,
  growth: Growth | undefined,
  { verbose }: StatusOptions,
): string {
  const topics = typeof streams === 'string' ? streams : topicTotalsOf(streams);
  const summary = formatFields([
    ['health', verdictText(findings, cluster.nodes, palette)],
    ['topics', typeof topics === 'string' ? `not known: ${topics}` : topicsText(topics)],
    ...keepAllRows(streams),
    ['disk', diskText(cluster.nodes)],
    ['recovery point', recoveryPointText(cluster.nodes, partitions)],
  ]);
  const newest = <Row extends Pick<StreamInfo, 'lastAppendMs'>>(
    noun: string,
    rows: readonly Row[] | string,
    tableOf: (shown: readonly Row[], width: number | undefined) => string,
  ): string => {
    if (typeof rows === 'string' || rows.length === 0) return '';
    const shown = rows.toSorted((a, b) => (b.lastAppendMs ?? 0) - (a.lastAppendMs ?? 0)).slice(0, rowsShown);
    const rest = rows.length - shown.length;
    const more = rest > 0 ? palette.dim(`and ${rest} more with older appends: see \`logboom ${noun} list\`\n`) : '';
    return `${palette.bold(`${noun}s`)}\n${tableOf(shown, columns)}${more}`;
  };
  const odd = oddNodesOf(findings, cluster.nodes);
  const parts = [
    `${summary.join('\n')}\n`,
    findingsText(findings, cluster.nodes, palette),
    newest('topic', topics, topicTable),
    ...(growth === undefined ? [] : growthSections(growth, palette, columns)),
    ...cluster.nodes.map((node) => nodeText(node, cluster.nodes, odd.includes(node.id), palette)),
  ];
  if (verbose)
    parts.push(
      `${palette.bold('partitions')}\n${partitionTable(partitions, columns)}`,
      newest('stream', streams, streamTable),
    );
  return parts.filter((part) => part !== '').join('\n');
}

interface TopicTotals {
  readonly name: string;
  readonly shards: number;
  readonly records: number;
  readonly bytes: number;
  readonly lastAppendMs: number | undefined;
}

function topicTotalsOf(streams: readonly StreamInfo[]): TopicTotals[] {
  const topics = new Map<string, TopicTotals>();
  for (const stream of streams) {
    const name = topicOfStream(stream.name);
    const { shards = 0, records = 0, bytes = 0, lastAppendMs = 0 } = topics.get(name) ?? {};
    topics.set(name, {
      name,
      shards: shards + 1,
      records: records + stream.nextSeq - stream.firstSeq,
      bytes: bytes + stream.storedBytes,
      lastAppendMs: Math.max(lastAppendMs, stream.lastAppendMs ?? 0) || undefined,
    });
  }
  return [...topics.values()];
}

function topicsText(topics: readonly TopicTotals[]): string {
  if (topics.length === 0) return 'none yet';
  const sum = (name: 'records' | 'bytes'): number => topics.reduce((total, topic) => total + topic[name], 0);
  return `${formatCount(topics.length)}, with ${plural(sum('records'), 'record')} in ${formatBytes(sum('bytes'))}`;
}

/** Kafka's users expect a compacted topic to shrink, so the status says that these do not. */
function keepAllRows(streams: readonly StreamInfo[] | string): string[][] {
  const topics = typeof streams === 'string' ? [] : topicTotalsOf(streams.filter(({ keepAll }) => keepAll));
  const [largest] = topics.toSorted((a, b) => b.bytes - a.bytes);
  if (largest === undefined) return [];
  return [
    [
      'keep all',
      `${plural(topics.length, 'topic')}; the largest is ${largest.name}, with ${formatBytes(largest.bytes)}`,
    ],
    ['', 'cleanup.policy=compact frees nothing, so they only grow'],
  ];
}

function topicTable(topics: readonly TopicTotals[], columns: number | undefined): string {
  const rows = topics.map(({ name, shards, records, bytes, lastAppendMs }) => [
    name,
    shards,
    formatCount(records),
    formatBytes(bytes),
    lastAppendText(lastAppendMs, columns),
  ]);
  return formatTable(['NAME', 'SHARDS', 'RECORDS', 'STORED', 'LAST APPEND'], rows, columns);
}

function diskText(nodes: ClusterInfo['nodes']): string {
  const [least] = nodes.filter((node) => node.startedUnixMs !== 0).sort((a, b) => a.diskFreeBytes - b.diskFreeBytes);
  if (least === undefined) return 'not known';
  const free = `${formatBytes(least.diskFreeBytes)} free${nodes.length > 1 ? ` on ${least.name}, which has the least` : ''}`;
  const fullInMs = Math.min(...nodes.map(({ diskForecast }) => diskForecast?.fullInMs || Infinity));
  return fullInMs === Infinity ? free : `${free}; a disk is full in ${formatDuration(fullInMs)} at the present rate`;
}

function forecastRows({ diskForecast: forecast }: ClusterInfo['nodes'][number]): string[][] {
  if (forecast === undefined || forecast.fullInMs === 0) return [];
  return [['disk full in', `${formatDuration(forecast.fullInMs)}, at ${formatBytes(forecast.fillBytesPerSecond)}/s`]];
}

function nodeText(
  node: ClusterInfo['nodes'][number],
  nodes: ClusterInfo['nodes'],
  isOdd: boolean,
  palette: Palette,
): string {
  const serving = isOdd ? palette.yellow('needs attention') : palette.green('ok');
  const problem = isBeyondCut(node, nodes) ? palette.yellow('running, beyond a cut') : palette.red(node.state);
  const state = node.state === 'ok' ? serving : problem;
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
