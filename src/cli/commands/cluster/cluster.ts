import type { Command } from 'commander';
import {
  isMetadata,
  isRunning,
  leaderNodeOf,
  leaderOf,
  nodeNameOf,
  nodeProblemOf,
  replicaLag,
} from '../../../server/api/diagnosis/reports.js';
import type { Diagnosis, NodeInfo, PartitionInfo } from '../../../client/index.js';
import { diagnoseCluster, findingsText, oddNodesOf, verdictText } from '../../output/cluster-status.js';
import { toJsonLine, type CommandContext } from '../../common/context.js';
import { formatDuration, formatTable, plural } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import { addSetupCommand } from '../../setup/command.js';
import { withAction, type Action } from '../../common/action.js';
import { addClusterLocal } from './cluster-local.js';
import { addInitCommand } from './cluster-init.js';
import { addMemberCommands } from './cluster-members.js';

const statusExamples = `
Shows each node's state, the partitions that it leads, and its share of the
last minute's appends and bytes. For each partition, shows the leader, the nodes
with replicas, and the lag of the slowest replica in entries. Problems are
listed with their cause and what to do.

Examples:
  logboom cluster status
  logboom cluster status --output json | jq '.findings[]'
`;

const overview = `
Examples:
  logboom cluster local -n 3
  logboom cluster status
  logboom cluster drain 1 --wait && logboom cluster remove 1
  logboom cluster replace 2
`;

export function addClusterCommands(program: Command, io: CommandIo): void {
  const cluster = program
    .command('cluster')
    .description('set up, inspect or change a cluster, or run one here')
    .addHelpText('after', overview);
  const status = cluster.command('status').description('show nodes, leaders, replicas, lag and problems');
  withAction(status, io, statusExamples, showStatus);
  addSetupCommand(cluster, io);
  addInitCommand(cluster, io);
  addMemberCommands(cluster, io);
  addClusterLocal(cluster, io);
}

const showStatus: Action = async (client, context, _, options) => {
  const diagnosis = await diagnoseCluster(client, options, context.signal);
  if (options.output === 'text') return context.output.write(statusText(context, diagnosis));
  const { cluster, ...more } = diagnosis;
  const { limits: _limits, ...shown } = cluster;
  await context.output.write(toJsonLine({ ...shown, ...more }));
};

function statusText(
  { palette, columns }: CommandContext,
  { cluster, partitions, membership, findings }: Diagnosis,
): string {
  const { nodes, clusterId } = cluster;
  const verdict = verdictText(findings, nodes, palette);
  // The counts leave out the metadata partition, as the configuration and `cluster drain` do. The replica table shows
  // it.
  const ofStreams = partitions.filter((partition) => !isMetadata(partition));
  const what = `${plural(nodes.length, 'node')}, ${plural(ofStreams.length, 'partition')}`;
  const parts = [
    `${palette.bold(`cluster ${clusterId}`)}: ${what}; ${verdict}\n`,
    nodeTable(nodes, ofStreams, { membership, findings }, columns),
    replicaTable(nodes, partitions, columns),
  ];
  if (findings.length > 0) parts.push(findingsText(findings, nodes, palette));
  return parts.join('\n');
}

const stateWords: ReadonlyMap<string, string> = new Map([
  ['SHUTTING_DOWN', 'draining'],
  ['OTHER', 'not ok'],
]);

/** Returns only a word or two, because the findings explain the state. */
function stateText(node: NodeInfo, nodes: readonly NodeInfo[], isOdd: boolean): string {
  const code = nodeProblemOf(node)?.code;
  if (code === undefined) return isOdd ? 'needs attention' : 'ok';
  if (code === 'UNREACHABLE' && isRunning(nodes, node.id)) return 'no report';
  return stateWords.get(code) ?? code.toLowerCase().replaceAll('_', ' ');
}

const shareText = (share: number | undefined): string => (share === undefined ? '-' : `${Math.round(100 * share)}%`);

function nodeTable(
  nodes: readonly NodeInfo[],
  partitions: readonly PartitionInfo[],
  { membership, findings }: Pick<Diagnosis, 'membership' | 'findings'>,
  columns: number | undefined,
): string {
  const draining = membership?.members.filter(({ state }) => state === 'draining').map(({ id }) => id) ?? [];
  const odd = oddNodesOf(findings, nodes);
  const rows = nodes.map((node) => {
    const held = partitions.filter(({ replicas }) => replicas.some(({ nodeId }) => nodeId === node.id));
    const led = partitions.filter((partition) => leaderNodeOf(partition) === node.id);
    const isSilent = node.startedUnixMs === 0;
    return [
      node.id,
      node.name,
      node.zone,
      `${stateText(node, nodes, odd.includes(node.id))}${draining.includes(node.id) ? ', draining' : ''}`,
      node.advertisedAddresses.join(' '),
      led.length,
      held.length,
      node.version,
      isSilent ? '-' : formatDuration(Math.max(0, Date.now() - node.startedUnixMs)),
      shareText(node.load?.appendShare),
      shareText(node.load?.byteShare),
    ];
  });
  return formatTable(
    ['ID', 'NAME', 'ZONE', 'STATE', 'ADDRESS', 'LEADS', 'REPLICAS', 'VERSION', 'UP', 'APPENDS', 'BYTES'],
    rows,
    columns,
    2,
  );
}

function replicaTable(
  nodes: readonly NodeInfo[],
  partitions: readonly PartitionInfo[],
  columns: number | undefined,
): string {
  const rows = partitions.map((partition) => {
    const leader = leaderOf(partition);
    const leaderNode = leaderNodeOf(partition);
    const replicas = partition.replicas.toSorted((left, right) => left.nodeId - right.nodeId);
    const lags = replicas.map((replica) => replicaLag(replica, leader));
    const known = lags.filter((lag) => lag !== undefined);
    return [
      partition.id,
      leaderNode === undefined ? 'none' : nodeNameOf(nodes, leaderNode),
      leader?.term ?? '-',
      leader?.commitLsn ?? '-',
      replicas
        .map((replica, index) => `${nodeNameOf(nodes, replica.nodeId)}${lags[index] === undefined ? '?' : ''}`)
        .join(' '),
      known.length === 0 ? '-' : Math.max(...known),
      isMetadata(partition) ? 'metadata' : partition.streamCount,
    ];
  });
  const table = formatTable(['PARTITION', 'LEADER', 'TERM', 'COMMIT', 'REPLICAS', 'LAG', 'STREAMS'], rows, columns);
  const hasSilent = rows.some((row) => String(row[4]).includes('?'));
  return hasSilent
    ? `${table}?: lag unknown, because there is no report from the replica, or none from a leader\n`
    : table;
}
