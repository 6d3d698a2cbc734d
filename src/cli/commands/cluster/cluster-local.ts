import { existsSync } from 'node:fs';
import path from 'node:path';
import { isatty } from 'node:tty';
import { Option, type Command } from 'commander';
import { countArgument, makeContext, positiveArgument, printResult, toJsonLine } from '../../common/context.js';
import type { CommandContext, OutputFormat } from '../../common/context.js';
import { CommandError, UsageError } from '../../common/failure.js';
import { formatDuration, formatTable, plural } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import { programName } from '../../common/program-name.js';
import { curlToTry } from '../../common/trial-listeners.js';
import { NodeListFile, type NodeEntry } from '../../local-cluster/node-list.js';
import { addNodeActions, defaultDirectory, withLocalOptions } from './cluster-local-nodes.js';

const nodesMax = 9;

const examples = `
Runs a trial cluster of local processes on loopback, until Ctrl-C. The nodes
have gRPC on PORT, PORT + 10, PORT + 20 and so on. Relative to its gRPC port,
each node has metrics and health checks on +1, peer connections on +2, the HTTP
API on +3, Kafka on +4, PostgreSQL on +5, syslog on +6, Lumberjack on +7 and
Fluent Forward on +8.

DIR/nodes.json lists each node's name, pid, addresses and state, and
DIR/NAME/log is the node's log. Started again with the same DIR, the cluster
keeps its data.

A killed node is not restarted automatically, so that you can watch the cluster
handle the failure. \`cut\` blocks a node's peer connections while clients can
still reach it, and \`heal\` restores them.

Every setting that \`logboom server --help\` lists can be given as a flag, and
applies to all nodes. Unless you override it, logs are text, snapshots go to
DIR/snapshots, and the Raft log is trimmed right after a snapshot
(--trim-delay-ms=0).

Examples:
  logboom cluster local -n 3
  logboom cluster local -n 5 --data-dir /tmp/five --port 8400 --partitions 16
  logboom cluster local kill n1           and see \`logboom cluster status\`
  logboom cluster local start n1
  logboom cluster local cut n2            and \`heal n2\`
`;

interface LocalOptions {
  readonly nodes?: number;
  readonly port?: number;
  readonly dataDir: string;
  readonly output: OutputFormat;
}

export function addClusterLocal(cluster: Command, io: CommandIo): void {
  const local = cluster
    .command('local')
    .description('run a whole cluster on this machine, to try things out')
    .argument('[settings...]')
    .addOption(new Option('-n, --nodes <count>', 'number of nodes (default: 3)').argParser(positiveArgument))
    .addOption(new Option('--port <n>', 'gRPC port of the first node (default: 7400)').argParser(countArgument))
    .allowUnknownOption()
    .enablePositionalOptions()
    .addHelpText('after', examples)
    .action((_settings: string[], options: LocalOptions, command: Command) => runLocal(io, options, command.args));
  withLocalOptions(local, io);
  addNodeActions(local, io);
}

async function runLocal(io: CommandIo, options: LocalOptions, settings: readonly string[]): Promise<void> {
  const [first] = settings;
  if (first !== undefined && !first.startsWith('--'))
    throw new UsageError(
      `cluster local has no command "${first}": it has start, kill, stop, pause, resume, cut, heal and list`,
    );
  if (options.nodes !== undefined && options.nodes > nodesMax)
    throw new UsageError(`-n is ${options.nodes}: a local cluster has at most ${nodesMax} nodes`);
  const context = makeContext(io, options.output);
  const signal = hangUpAlso(io.interrupted);
  // The import is lazy, because the help does not need the supervisor.
  const { LocalCluster } = await import('../../local-cluster/supervisor.js');
  const file = new NodeListFile(options.dataDir);
  const cluster = new LocalCluster(file, {
    nodeCount: options.nodes,
    port: options.port,
    flags: settings,
    env: io.env,
    signal,
    onChange: (entry) => void context.output.write(changeText(context, entry)),
  });
  const startedMs = performance.now();
  const nodes = await cluster.start().catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
  if (nodes === undefined) return context.note('stopped while starting');
  const hasUsualListeners = !settings.some((flag) =>
    /^--(api|kafka|postgres|syslog|lumberjack|fluent|tls|security)-/.test(flag),
  );
  await context.output.write(
    readyText(context, nodes, file.directory, performance.now() - startedMs, hasUsualListeners),
  );
  await cluster.watch();
  context.note(`stopping ${plural(nodes.length, 'node')}`);
  const killed = await cluster.stop();
  if (killed.length > 0)
    throw new CommandError('STOP_FAILED', `${killed.join(', ')} did not stop and had to be killed; the log says why`);
  await printResult(context, { event: 'stopped' }, 'stopped; everything is on disk');
}

/**
 * Returns a signal that also aborts when the terminal is closed. Without a terminal (nohup), SIGHUP is not meant for
 * this command.
 */
function hangUpAlso(interrupted: AbortSignal): AbortSignal {
  if (![0, 1, 2].some(isatty)) return interrupted;
  const hangUp = new AbortController();
  process.once('SIGHUP', () => hangUp.abort(new Error('SIGHUP')));
  return AbortSignal.any([interrupted, hangUp.signal]);
}

function readyText(
  context: CommandContext,
  nodes: readonly NodeEntry[],
  directory: string,
  startMs: number,
  hasUsualListeners: boolean,
): string {
  if (context.format === 'json') return toJsonLine({ event: 'ready', dataDirectory: directory, nodes });
  const { palette, io } = context;
  const command = programName(io);
  const rows = nodes.map(({ name, grpc, http, pid }) => [name, grpc, `${http}/metrics`, String(pid)]);
  const addresses = nodes.map(({ grpc }) => grpc).join(',');
  // The example must work as printed, so it uses the README only if there is one.
  const append = existsSync('README.md')
    ? `${command} append hello README.md`
    : `echo 'hello, cluster' | ${command} append hello`;
  const where = directory === path.resolve(defaultDirectory) ? '' : ` --data-dir ${directory}`;
  const read = `${command} read hello --limit 5`;
  const [kill, start] = ['kill', 'start'].map((action) => `${command} cluster local ${action} n1${where}`);
  const failover = nodes.length === 1 ? [kill, start, read] : [kill, read, start];
  const table = formatTable(['NAME', 'GRPC', 'HTTP', 'PID'], rows).replaceAll(/^(?=.)/gm, '  ');
  const above = (offset: number): string =>
    nodes[0]?.grpc.replace(/\d+$/, (port) => String(Number(port) + offset)) ?? '';
  const senders = hasUsualListeners
    ? `  senders, on n1: API http://${above(3)}, Kafka ${above(4)}, syslog ${above(6)}, Beats ${above(7)}\n  SQL, on n1: postgresql://${above(5)}/logboom\n  console, on n1: http://${above(3)}\n`
    : '';
  const appends = hasUsualListeners ? [append, curlToTry(`http://${above(3)}`)] : [append];
  return `${palette.bold(`a cluster of ${plural(nodes.length, 'node')}`)}, ready in ${formatDuration(startMs)}

${table}
${senders}  data in ${directory}

Try, in another terminal:

  export LOGBOOM_ADDRESS=${addresses}
  ${appends.join('\n  ')}
  ${command} cluster status
  ${failover.join('\n  ')}

Ctrl-C stops all nodes.
`;
}

function changeText(context: CommandContext, entry: NodeEntry): string {
  if (context.format === 'json') return toJsonLine({ event: 'node', ...entry });
  const { name, state, pid, log } = entry;
  const { palette } = context;
  const pidText = pid === null ? '' : ` (pid ${pid})`;
  const why = state === 'exited' ? ` unexpectedly: see ${log}` : '';
  return `${name} ${state === 'running' ? palette.green(state) : palette.yellow(state)}${pidText}${why}\n`;
}
