import type { Command } from 'commander';
import { isSilent, leaderOf, nodeNameOf } from '../../server/api/diagnosis/reports.js';
import {
  cannotFollow,
  explainTrim,
  heldInGroup,
  withoutRepository,
  type HeldReason,
  type ReplicaBehind,
  type TrimExplanation,
} from '../../server/api/diagnosis/trim-explanation.js';
import type { ClusterInfo, LogboomClient, PartitionInfo } from '../../client/index.js';
import { withAction, type Action } from '../common/action.js';
import { countArgument, toJsonLine, type CommandContext } from '../common/context.js';
import { CommandError } from '../common/failure.js';
import { formatCount } from '../common/format.js';
import type { CommandIo } from '../common/io.js';

const examples = `
Trims the Raft log as far as is safe: up to the newest archived snapshot, or, on
a single node with trim.mode persisted, up to the persisted LSN. Trimming is
also automatic; this command runs it now and reports what blocks it. It deletes
no records: only retention does.

Examples:
  logboom trim 3 --dry-run
  logboom trim 3
  logboom trim explain
`;

const explainExamples = `
Shows what blocks trimming, and what to do about it. Typical causes are a
missing repository, a failed snapshot, a node that has not verified its access
to the repository, or a replica that is installing a snapshot.

Examples:
  logboom trim explain
  logboom trim explain 3
  logboom trim explain --output json | jq '.held[].kind'
`;

export function addTrimCommands(program: Command, io: CommandIo): void {
  const trim = program
    .command('trim')
    .description("trim a partition's Raft log, or explain what blocks trimming")
    .argument('<partition>', 'number of the partition', countArgument)
    .option('--dry-run', 'only show what would be done')
    .enablePositionalOptions();
  withAction(trim, io, examples, runTrim);
  const explain = trim
    .command('explain')
    .description('show what blocks trimming, and what to do about it')
    .argument('[partition]', 'number of the partition; all if omitted', countArgument);
  withAction(explain, io, explainExamples, runExplain);
}

const runTrim: Action<{ readonly dryRun?: boolean }, [number]> = async (client, context, [partition], options) => {
  const dryRun = options.dryRun === true;
  const outcome = await client.cluster.trim(partition, { dryRun, signal: context.signal });
  const { trimPoint, archivedLsn, mode, heldBecause } = outcome;
  const [{ nodes }, partitions] = await fetchCluster(client, context.signal);
  const info = partitions.find(({ id }) => id === partition);
  const held = heldInGroup(outcome.holds, heldBecause, info);
  const behind = info === undefined ? [] : cannotFollow(info, trimPoint);
  if (context.format === 'json') {
    const answer = { partition, dryRun, trimPoint, archivedLsn, mode, heldBecause, held, behind };
    return context.output.write(toJsonLine(answer));
  }
  const dropped = trimPoint === 0 ? 'no entries' : `its entries up to ${formatCount(trimPoint)}`;
  const archived =
    archivedLsn > 0 ? `snapshots cover entries up to ${formatCount(archivedLsn)}` : 'there is no snapshot';
  const rule = mode === 'persisted' ? "entries are dropped once this node's store has them on disk" : archived;
  const verb = dryRun ? 'could drop' : behind.length > 0 ? 'will drop' : 'has dropped';
  await context.output.write(
    `partition ${partition}: the Raft log ${verb} ${dropped}; this deletes no records\n` +
      `  ${rule} (trim.mode ${mode})\n`,
  );
  await context.output.write(`${heldText(held, context)}${behindText(behind, nodes, info)}`);
};

const fetchCluster = (
  { cluster }: LogboomClient,
  signal: AbortSignal,
): Promise<[ClusterInfo, readonly PartitionInfo[]]> =>
  Promise.all([cluster.describe({ signal }), cluster.partitions({ signal, withMetadata: true })]);

const runExplain: Action<object, [number?]> = async (client, context, [only]) => {
  const [cluster, partitions] = await fetchCluster(client, context.signal);
  const chosen = partitions.filter(({ id }) => only === undefined || id === only);
  if (chosen.length === 0) throw new CommandError('PARTITION_NOT_FOUND', `there is no partition ${only}`);
  const lacking = withoutRepository(cluster.nodes, partitions.map(leaderOf));
  for (const partition of chosen) {
    const explanation = explainTrim(partition, lacking);
    if (context.format === 'json') await context.output.write(toJsonLine(explanation));
    else await context.output.write(explanationText(explanation, partition, cluster, context));
  }
};

function explanationText(
  explanation: TrimExplanation,
  info: PartitionInfo,
  { nodes }: ClusterInfo,
  context: CommandContext,
): string {
  const { palette } = context;
  const { partition, mode, trimPoint, archivedLsn, commitLsn, held, behind } = explanation;
  const verdict = held.length === 0 ? palette.green('not held') : palette.yellow('held');
  const archived = archivedLsn > 0 ? `, archived to ${formatCount(archivedLsn)}` : '';
  const range = `has LSN ${formatCount(trimPoint + 1)} to ${formatCount(commitLsn)}`;
  const log = `the log ${trimPoint >= commitLsn ? 'is empty' : range}${archived}`;
  const what = leaderOf(info) === undefined ? '' : `; ${log}; mode ${mode}`;
  const others = behindText(behind, nodes, info);
  return `${palette.bold(`partition ${partition}`)}: ${verdict}${what}\n${heldText(held, context)}${others}`;
}

function behindText(
  behind: readonly ReplicaBehind[],
  nodes: ClusterInfo['nodes'],
  partition: PartitionInfo | undefined,
): string {
  const silent = new Set(partition?.replicas.filter(isSilent).map(({ nodeId }) => nodeId));
  const lines = behind.map(
    ({ node, trimPoint: own, why }) =>
      `  the log on ${nodeNameOf(nodes, node)} ${silent.has(node) ? 'is not known' : `still begins at LSN ${formatCount(own + 1)}`}: ${why}\n`,
  );
  return lines.join('');
}

function heldText(held: readonly HeldReason[], { palette }: CommandContext): string {
  return held
    .map(({ reason, action }) => `  held: ${reason}\n${action === '' ? '' : `    ${palette.dim(action)}\n`}`)
    .join('');
}
