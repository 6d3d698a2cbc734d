/** `cluster init` forms a cluster when some of the configured nodes never start. */
import { setTimeout as sleep } from 'node:timers/promises';
import { InvalidArgumentError, Option, type Command } from 'commander';
import type { FormationResponse, FormationOperator, FormationRecord } from '../../../node/index.js';
import {
  makeContext,
  outputOption,
  positiveArgument,
  toJsonLine,
  type CommandContext,
  type OutputFormat,
} from '../../common/context.js';
import { CommandError, UsageError } from '../../common/failure.js';
import { formatTable } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import { readServerConfiguration } from '../../common/server-configuration.js';

/** How long a transient failure is retried, such as that of a node that is still starting. */
const retryForMs = 10_000;
const askAgainMs = 500;

const examples = `
Nodes with the same cluster.nodes form a cluster automatically once all of them
are running. If one never starts, this command forms the cluster from the
others. They must be a majority of the list, so that two clusters cannot form.
Absent nodes join automatically when they start.

The command contacts the nodes on their peer ports, so it needs one node's
configuration: the same file, flags and variables as \`logboom server\`.

Without --yes or --nodes, it only shows the nodes. Proceed only if no absent
node has ever belonged to a cluster whose data you need. If the command is
interrupted, run it again; an existing cluster is not changed.

Examples:
  logboom cluster init --config /etc/logboom.yaml
  logboom cluster init --config /etc/logboom.yaml --yes
  logboom cluster init --config /etc/logboom.yaml --nodes 1,2
  logboom cluster init --cluster-nodes 1@a:7402,2@b:7402,3@c:7402 --yes
`;

interface InitOptions {
  readonly config?: string;
  readonly nodes?: readonly number[];
  readonly yes?: boolean;
  readonly output: OutputFormat;
}

export function addInitCommand(cluster: Command, io: CommandIo): void {
  cluster
    .command('init')
    .description('form a cluster although some of its listed nodes are absent')
    .option('--config <file>', 'configuration file of one of the nodes (default: LOGBOOM_CONFIG)')
    .addOption(new Option('--nodes <ids>', 'ids of the initial members, such as 1,2').argParser(idsArgument))
    .option('--yes', 'form the cluster from all listed nodes that are running')
    .addOption(outputOption(io))
    .allowUnknownOption()
    .allowExcessArguments()
    .addHelpText('after', examples)
    .action((options: InitOptions, command: Command) => init(io, options, command.args));
}

function idsArgument(text: string): readonly number[] {
  const ids = text.split(',').map((item) => positiveArgument(item.trim()));
  if (new Set(ids).size < ids.length) throw new InvalidArgumentError('it has a node twice');
  return ids;
}

async function init(io: CommandIo, options: InitOptions, flags: readonly string[]): Promise<void> {
  const context = makeContext(io, options.output);
  const configuration = await readServerConfiguration(io, options.config ?? io.env['LOGBOOM_CONFIG'], flags);
  if (configuration.cluster.nodes.length === 0) {
    throw new UsageError(
      'no list of nodes: give --cluster-nodes, or the --config of a node that has cluster.nodes. A node without that list runs as a single node and needs no init',
    );
  }
  const { choiceProblem, misnumberedNodes, FormationOperator: Operator } = await import('../../../node/index.js');
  const operator = await Operator.open(configuration);
  try {
    const seen = await operator.poll();
    const there = seen.filter((answer) => 'state' in answer).map(({ node }) => node.id);
    const formed = recordIn(seen);
    if (formed !== undefined) return await writeRecord(context, formed, seen, 'already exists');
    if (context.format === 'text') await context.output.write(listing(seen));
    const misnumbered = misnumberedNodes(seen);
    if (misnumbered !== undefined) throw new CommandError('CLUSTER_NOT_FORMED', misnumbered, 'No cluster was formed.');
    const chosen = options.nodes ?? there;
    const problem = choiceProblem(
      seen.map(({ node }) => node),
      chosen,
    );
    if (problem !== undefined) throw new CommandError('CLUSTER_NOT_FORMED', problem, 'Start more of the nodes.');
    if (options.nodes === undefined && options.yes !== true) throw unconfirmed(seen, there);
    const record = await form(operator, seen, chosen, context.signal);
    await writeRecord(context, record, seen, 'was formed');
  } finally {
    await operator.close();
  }
}

const recordIn = (answers: readonly FormationResponse[]): FormationRecord | undefined =>
  answers.flatMap((answer) => ('state' in answer ? [answer.state.record] : [])).find((record) => record !== undefined);

function unconfirmed(seen: readonly FormationResponse[], there: readonly number[]): CommandError {
  const absent = seen.filter((answer) => 'failure' in answer).map(({ node }) => node.id);
  const message = 'nothing was done: this only shows which nodes would form the cluster';
  if (absent.length === 0)
    return new CommandError('NOT_CONFIRMED', message, 'All nodes are running, so they form the cluster automatically.');
  return new CommandError(
    'NOT_CONFIRMED',
    message,
    `If ${nodesText(absent)} never belonged to a cluster whose data you need, run the command again with --yes or --nodes ${there.join(',')}.`,
  );
}

/** @throws CommandError with the reason why the founding node cannot form the cluster */
async function form(
  operator: FormationOperator,
  seen: readonly FormationResponse[],
  chosen: readonly number[],
  signal: AbortSignal,
): Promise<FormationRecord> {
  const founder = seen.map(({ node }) => node).find(({ id }) => chosen.includes(id));
  if (founder === undefined) throw new UsageError('--nodes names no node of cluster.nodes');
  const untilMs = performance.now() + retryForMs;
  for (;;) {
    const outcome = await operator.init(founder, chosen);
    if ('record' in outcome) return outcome.record;
    if (performance.now() >= untilMs)
      throw new CommandError(
        'CLUSTER_NOT_FORMED',
        outcome.because,
        'No cluster was formed. Fix the cause, then run the command again.',
      );
    await sleep(askAgainMs, undefined, { signal });
    // Another node or command may have formed the cluster meanwhile.
    const record = recordIn(await operator.poll());
    if (record !== undefined) return record;
  }
}

const nodesText = (ids: readonly number[]): string => `${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')}`;

function listing(seen: readonly FormationResponse[]): string {
  const rows = seen.map((answer) => [
    answer.node.id,
    answer.node.linkAddress,
    'state' in answer ? 'waiting to form a cluster' : `does not answer: ${answer.failure}`,
  ]);
  return formatTable(['NODE', 'PEER ADDRESS', 'STATE'], rows);
}

async function writeRecord(
  context: CommandContext,
  { clusterId, members, replicationFactor }: FormationRecord,
  seen: readonly FormationResponse[],
  what: string,
): Promise<void> {
  const ids = members.map(({ id }) => id);
  const others = seen.map(({ node }) => node.id).filter((id) => !members.some((member) => member.id === id));
  if (context.format === 'json')
    return context.output.write(toJsonLine({ clusterId, members: ids, others, replicationFactor }));
  await context.output.write(`cluster ${clusterId} ${what}, with ${nodesText(ids)}\n`);
  if (others.length === 0) return;
  context.note(
    `Start ${nodesText(others)} with the same configuration to join it; \`logboom cluster status\` shows the nodes that are waiting to join. ` +
      `Partitions have ${replicationFactor} replicas; change that with \`logboom cluster set replication-factor\`.`,
  );
}
