import { setTimeout as sleep } from 'node:timers/promises';
import { Option, type Command } from 'commander';
import { timerMsMax } from '../../lib/async/deadlines.js';
import { LogboomError } from '../../lib/base/errors.js';
import type { LogboomClient, PartitionInfo, Verification } from '../../client/index.js';
import { withAction, type Action } from '../common/action.js';
import { examplesOf } from '../common/usage.js';
import { diagnoseAtNode, findingsText } from '../output/cluster-status.js';
import {
  countArgument,
  durationOption,
  positiveArgument,
  printResult,
  toJsonLine,
  type CommandContext,
} from '../common/context.js';
import { CommandError, describeFailure, failureJson, failureText, UsageError } from '../common/failure.js';
import { formatBytes, formatCount, formatDuration, formatTime, plural } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { withMetadata } from '../common/metadata-client.js';
import { partitionTable } from '../output/partition-view.js';
import { ProgressBar } from '../output/progress.js';
import { addGiveUp } from './partition-give-up.js';
import { addSalvage } from './salvage/command.js';

const examples = examplesOf('partition');

export function addPartitionCommands(program: Command, io: CommandIo): void {
  const partition = program
    .command('partition')
    .description('list, verify and move partitions, and transfer their leadership')
    .addHelpText('after', examples('list --watch', 'verify --all', 'transfer-leader 3 --to n2'));
  addList(partition, io);
  addMove(partition, io);
  addVerify(partition, io);
  addGiveUp(partition, io);
  addSalvage(partition, io);
  addTransfer(partition, io);
}

interface MoveOptions {
  readonly from: number;
  readonly to: number;
}

const moveHelp = `
The new replica receives the log or a snapshot, and becomes a voter once it has
caught up. The old replica is then removed. Appends and reads continue. \`logboom
cluster status\` shows the progress.

Examples:
  logboom partition move 3 --from 1 --to 4
`;

function addMove(partition: Command, io: CommandIo): void {
  const node = (flags: string, description: string): Option =>
    new Option(flags, description).argParser(positiveArgument).makeOptionMandatory();
  const command = partition
    .command('move')
    .description('move a replica from one node to another')
    .argument('<id>', 'number of the partition', positiveArgument)
    .addOption(node('--from <node>', 'id of the node that has the replica'))
    .addOption(node('--to <node>', 'id of a node without a replica of this partition'));
  withAction(command, io, moveHelp, move, withMetadata);
}

const move: Action<MoveOptions, [number]> = async ({ cluster }, context, [id], { from, to }) => {
  const placement = await cluster.movePartition(
    { partition: id, fromNode: from, toNode: to },
    { signal: context.signal },
  );
  await printResult(context, placement, `partition ${id}: its replica on node ${from} moves to node ${to}`);
};

interface ListOptions {
  readonly watch?: boolean;
  readonly interval: number;
}

const listHelp = `
In a cluster, each line is one replica. The leader has the role "leader", and a
replica whose node does not respond has "unreachable". Partition 0 holds the
cluster's metadata. LAG is the number of committed entries that a replica has
not applied yet. While a replica is over a second behind, BEHIND is the age of
the oldest entry that it has not stored, and LACKS the size of all of them.
Problems are listed below the table, with their cause and what to do. With
--watch and --output json, each refresh is one line with a timestamp.

Examples:
  logboom partition list
  logboom partition list --watch
  logboom partition list --output json | jq .id
`;

function addList(partition: Command, io: CommandIo): void {
  const command = partition
    .command('list')
    .alias('ls')
    .description('list partitions, replicas and LSNs')
    .option('-w, --watch', 'refresh until interrupted')
    .addOption(durationOption('--interval', 'time between refreshes', '1s'));
  withAction(command, io, listHelp, (client, context, _, options: ListOptions) =>
    options.watch ? watchList(context, client, options) : printList(context, client),
  );
}

async function printList(context: CommandContext, client: LogboomClient): Promise<void> {
  if (context.format === 'text') return context.output.write(await listText(context, client));
  for (const info of await allPartitions(context, client)) await context.output.write(toJsonLine(info));
}

const allPartitions = ({ signal }: CommandContext, client: LogboomClient): Promise<readonly PartitionInfo[]> =>
  client.cluster.partitions({ signal, withMetadata: true });

async function listText(context: CommandContext, client: LogboomClient): Promise<string> {
  const { cluster, partitions, findings } = await diagnoseAtNode(client, context.signal);
  return `${partitionTable(partitions, context.columns)}${findingsText(findings, cluster.nodes, context.palette)}`;
}

const clearScreen = '\u001b[H\u001b[2J';

/** Reports a failed poll and continues, because people watch precisely when nodes are failing. */
async function watchList(context: CommandContext, client: LogboomClient, { interval }: ListOptions): Promise<void> {
  const { signal, output, palette, io } = context;
  while (!signal.aborted) {
    const time = formatTime(Date.now());
    try {
      if (context.format === 'json') {
        await output.write(toJsonLine({ time, partitions: await allPartitions(context, client) }));
      } else {
        const text = `${palette.dim(time)}\n${await listText(context, client)}`;
        await output.write(io.stdout.isTTY === true ? `${clearScreen}${text}` : `${text}\n`);
      }
    } catch (error) {
      if (signal.aborted) return;
      io.stderr.write(context.format === 'json' ? failureJson(error) : failureText(error));
    }
    await sleep(Math.min(interval, timerMsMax), undefined, { signal }).catch(() => {});
  }
}

const verifyHelp = `
In a cluster, you can connect to any node; each replica is verified on its own
node. Exits with code 1 if data is corrupt or could not be read. Appends and
reads continue.

Examples:
  logboom partition verify 3
  logboom partition verify --all
`;

function addVerify(partition: Command, io: CommandIo): void {
  const command = partition
    .command('verify')
    .description('verify the checksum of every value of every replica')
    .argument('[id]', 'number of the partition; 0 is the metadata of the cluster', countArgument)
    .option('--all', 'every partition');
  withAction(command, io, verifyHelp, verify);
}

const verify: Action<{ readonly all?: boolean }, [number?]> = async (client, context, [id], options) => {
  if ((id === undefined) === (options.all !== true)) throw new UsageError('give the number of a partition, or --all');
  const partitions = await allPartitions(context, client);
  const chosen = id === undefined ? partitions : partitions.filter((partition) => partition.id === id);
  if (chosen.length === 0) throw new LogboomError('PARTITION_NOT_FOUND', `there is no partition ${id}`);
  const { nodes } = await client.cluster.describe({ ownView: true });
  const replicas = chosen.flatMap<VerifiedReplica>(({ id: partition, replicas: all }) =>
    nodes.length <= 1 ? [{ partition }] : all.map(({ nodeId: node }) => ({ partition, node })),
  );
  let damaged = 0;
  let failure: Error | undefined;
  for (const replica of replicas) {
    try {
      damaged += await verifyOne(context, client, replica);
    } catch (error) {
      context.signal.throwIfAborted();
      failure ??= error as Error;
      const { reason, message } = describeFailure(error);
      const text = `${nameOf(replica)}: not verified: ${message} (${reason})`;
      await printResult(context, { ...replica, error: { reason, message } }, text);
    }
  }
  if (damaged > 0)
    throw new CommandError(
      'DATA_CORRUPT',
      `${plural(damaged, 'stored value')} damaged`,
      'Corrupt values are not served. Keep the data directory, and see the server’s log.',
    );
  if (failure !== undefined) throw failure;
};

interface VerifiedReplica {
  readonly partition: number;
  /** The id of the replica's node, or undefined on a single node. */
  readonly node?: number;
}

const nameOf = ({ partition, node }: VerifiedReplica): string =>
  `partition ${partition}${node === undefined ? '' : ` on node ${node}`}`;

async function verifyOne(context: CommandContext, client: LogboomClient, replica: VerifiedReplica): Promise<number> {
  const { partition, node } = replica;
  let state = { records: 0, bytes: 0, totalBytes: undefined as number | undefined };
  const progress = new ProgressBar(context.io.stderr, () => state);
  const verifying = (): Promise<Verification> =>
    client.cluster.verifyPartition(partition, {
      node,
      signal: context.signal,
      onProgress: ({ values, bytes, totalBytes }) =>
        (state = { records: values, bytes, totalBytes: totalBytes || undefined }),
    });
  const result = await progress.during(verifying, context.format === 'text');
  const { values, segments, bytes, digest, appliedLsn, damaged } = result;
  if (context.format === 'json') {
    await context.output.write(toJsonLine({ partition, node, values, segments, bytes, digest, appliedLsn, damaged }));
    return damaged.length;
  }
  const { palette } = context;
  const verdict = damaged.length === 0 ? palette.green('ok') : palette.red(`${damaged.length} DAMAGED`);
  const sealed = segments === 0 ? '' : `, ${plural(segments, 'segment')}`;
  const what = `${formatCount(values)} values${sealed}, ${formatBytes(bytes)}, applied LSN ${appliedLsn}, digest ${digest}`;
  await context.output.write(`${nameOf(replica)}: ${verdict}, ${what}\n`);
  for (const { database, keyHex, problem } of damaged)
    await context.output.write(`  ${database} ${keyHex}: ${problem}\n`);
  return damaged.length;
}

const transferHelp = `
Returns when the new leader has taken over. Appends in flight finish first, and
new ones wait for the new leader. None fails.

Leader balancing leaves the leadership there for 10 minutes, unless that node
becomes unfit to lead, is drained or restarts.

Examples:
  logboom partition transfer-leader 3
  logboom partition transfer-leader 3 --to n2
`;

function addTransfer(partition: Command, io: CommandIo): void {
  const command = partition
    .command('transfer-leader')
    .description("transfer a partition's leadership to another node")
    .argument('<id>', 'number of the partition', countArgument)
    .option('--to <node>', 'id or name of the new leader; by default the most up-to-date replica');
  withAction(command, io, transferHelp, transfer);
}

const transfer: Action<{ readonly to?: string }, [number]> = async (client, context, [partition], options) => {
  const { signal, palette } = context;
  const { nodes } = await client.cluster.describe({ signal, ownView: true });
  const node = options.to === undefined ? undefined : nodeNamed(options.to, nodes);
  const startedMs = performance.now();
  const outcome = await client.cluster.transferLeadership(partition, { node, signal });
  const tookMs = Math.round(performance.now() - startedMs);
  const nameOf = (id: number): string => nodes.find((known) => known.id === id)?.name ?? `node ${id}`;
  const { node: leader, formerNode, term } = outcome;
  const what =
    leader === formerNode
      ? `${nameOf(leader)} is already the leader`
      : `${palette.green(nameOf(leader))} took over as leader from ${nameOf(formerNode)} in ${tookMs} ms`;
  const text = `partition ${partition}: ${what}, term ${term}\n${outlookOf(outcome)}`;
  await printResult(context, { partition, ...outcome, tookMs }, text);
};

function outlookOf({ holdMs, unfitCause }: { readonly holdMs: number; readonly unfitCause: string }): string {
  if (unfitCause !== '')
    return `That node is unfit to lead, and hands over as soon as a fitter one can lead: ${unfitCause}.`;
  if (holdMs === 0) return 'Leader balancing may move the leadership back at any time.';
  return `This holds for ${formatDuration(holdMs)} while that node is fit to lead. Then leader balancing may move it back.`;
}

function nodeNamed(wanted: string, nodes: readonly { readonly id: number; readonly name: string }[]): number {
  const found = nodes.find(({ name }) => name === wanted) ?? nodes.find(({ id }) => String(id) === wanted);
  if (found !== undefined) return found.id;
  const known = nodes.map(({ id, name }) => `${id} (${name})`).join(', ');
  throw new CommandError('NODE_NOT_FOUND', `there is no node ${wanted}`, `The cluster has ${known}.`);
}
