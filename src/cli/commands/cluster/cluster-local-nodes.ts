/** These commands act on single nodes of a local cluster that runs in another terminal. */
import { Option, type Command } from 'commander';
import { makeContext, outputOption, toJsonLine, type CommandContext, type OutputFormat } from '../../common/context.js';
import { CommandError, UsageError } from '../../common/failure.js';
import { formatTable } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import type * as nodeProcess from '../../local-cluster/node-process.js';
import { NodeListFile, type NodeEntry, type NodeList } from '../../local-cluster/node-list.js';

export const defaultDirectory = 'data-cluster';
const startMs = 60_000;

interface NodeOptions {
  readonly dataDir: string;
  readonly output: OutputFormat;
  readonly all?: boolean;
}

interface Target {
  readonly file: NodeListFile;
  readonly list: NodeList;
  readonly entry: NodeEntry;
  readonly io: CommandIo;
  readonly note: CommandContext['note'];
  readonly processes: typeof nodeProcess;
}

interface Action {
  readonly name: string;
  readonly description: string;
  readonly help: string;
  /** Returns the updated entry. */
  readonly run: (target: Target) => Promise<NodeEntry>;
}

const noProcess = { pid: null, process_start: null };

const actions: readonly Action[] = [
  {
    name: 'start',
    description: 'start a node, and wait until it is ready',
    help: 'The node keeps its data and its addresses.',
    run: async ({ file, list, entry, io, note, processes }) => {
      if (processes.processOf(entry))
        throw new CommandError('NODE_RUNNING', `node ${entry.name} is already running (pid ${entry.pid})`);
      if (!list.supervisor || !processes.isRunning(list.supervisor))
        throw new CommandError(
          'CLUSTER_NOT_RUNNING',
          `no cluster is running in ${file.directory}`,
          'Start it with `logboom cluster local`.',
        );
      const { child, process: started } = await processes.spawnNode(entry, list.nodes, list.flags, io.env);
      // The node outlives this command.
      child.unref();
      const change = { pid: started.pid, process_start: started.start };
      const starting = await file.update(entry.name, () => ({ ...change, state: 'starting' }));
      const onWait = (line: string): void => note(`${entry.name} is not ready yet; its log says: ${line}`);
      await processes.untilReady(starting, startMs, io.interrupted, onWait);
      return file.update(entry.name, (now) => (now.pid === started.pid ? { state: 'running' } : {}));
    },
  },
  {
    name: 'kill',
    description: "kill a node's process (kill -9)",
    help: 'Simulates a crash: nothing is flushed, and no other node is notified.',
    run: async ({ file, entry, processes }) => {
      await file.update(entry.name, () => ({ state: 'killed' }));
      await processes.killNode(entry);
      return file.update(entry.name, ({ pid }) => (pid === entry.pid ? { state: 'killed', ...noProcess } : {}));
    },
  },
  {
    name: 'stop',
    description: 'stop a node gracefully (SIGTERM)',
    help: 'The node transfers its leaderships, finishes the calls in flight and flushes.',
    run: async ({ file, entry, processes }) => {
      await file.update(entry.name, () => ({ state: 'stopped' }));
      const ending = await processes.stopNode(entry);
      const state = ending === 'killed' ? 'killed' : 'stopped';
      return file.update(entry.name, ({ pid }) => (pid === entry.pid ? { state, ...noProcess } : {}));
    },
  },
  {
    name: 'pause',
    description: "freeze a node's process (SIGSTOP)",
    help: 'Simulates a hung machine: connections stay open, but nothing responds.',
    run: async ({ file, entry, processes }) => {
      processes.signalNode(entry, 'SIGSTOP');
      return file.update(entry.name, () => ({ state: 'paused' }));
    },
  },
  {
    name: 'resume',
    description: 'resume a paused node (SIGCONT)',
    help: 'The node continues, and catches up with the others.',
    run: async ({ file, entry, processes }) => {
      processes.signalNode(entry, 'SIGCONT');
      return file.update(entry.name, () => ({ state: processes.isCut(entry) ? 'cut' : 'running' }));
    },
  },
  {
    name: 'cut',
    description: 'cut a node off from the other nodes',
    help:
      'Simulates a network partition: all peer connections of the node are blocked.\n' +
      'Clients still reach it, and it still forwards their requests to a known leader.',
    run: async ({ file, entry, processes }) => {
      if (entry.state === 'paused') throw paused(entry);
      await requireOthers(file);
      await processes.setCut(entry, true);
      return file.update(entry.name, () => ({ state: 'cut' }));
    },
  },
  {
    name: 'heal',
    description: 'reconnect a node that was cut off',
    help: 'The node reconnects to its peers, follows the current leaders and catches up.',
    run: async ({ file, entry, processes }) => {
      if (entry.state === 'paused') throw paused(entry);
      await requireOthers(file);
      await processes.setCut(entry, false);
      return file.update(entry.name, () => ({ state: 'running' }));
    },
  },
];

export function addNodeActions(local: Command, io: CommandIo): void {
  // `start` and the supervisor run this hidden command. It is a server whose peer connections can be cut.
  local
    .command('run-node', { hidden: true })
    .allowUnknownOption()
    .allowExcessArguments()
    .action(async (_options: object, command: Command) => {
      const { runLocalNode } = await import('../../local-cluster/run-node.js');
      await runLocalNode(io, command.args);
    });
  for (const action of actions) {
    const command = local
      .command(action.name)
      .description(action.description)
      .argument('[names...]', 'names of nodes, as `logboom cluster local list` shows them')
      .option('--all', 'every node')
      .addHelpText('after', `\n${action.help}\n\nExamples:\n  logboom cluster local ${action.name} n1\n`)
      .action((names: string[]) => act(io, action, names, optionsOf(command)));
    withLocalOptions(command, io);
  }
  const list = local
    .command('list')
    .alias('ls')
    .description('show the nodes: names, states, pids and addresses')
    .addHelpText(
      'after',
      '\nExamples:\n  logboom cluster local list\n  logboom cluster local list --output json | jq .pid\n',
    )
    .action(() => showNodes(io, optionsOf(list)));
  withLocalOptions(list, io);
}

/** Adds `--data-dir` and `--output`. */
export function withLocalOptions(command: Command, io: CommandIo): Command {
  return command
    .addOption(new Option('--data-dir <dir>', 'directory of the cluster').default(defaultDirectory))
    .addOption(outputOption(io));
}

/** `cluster local` has the same options, and they may stand before the name of the action too. */
function optionsOf(command: Command): NodeOptions {
  const { parent } = command;
  const options: Record<string, unknown> = command.opts();
  for (const name of ['dataDir', 'output']) {
    if (command.getOptionValueSource(name) === 'default' && parent?.getOptionValueSource(name) === 'cli')
      options[name] = parent.getOptionValue(name);
  }
  return options as unknown as NodeOptions;
}

async function act(io: CommandIo, action: Action, names: readonly string[], options: NodeOptions): Promise<void> {
  if ((names.length === 0) === (options.all !== true)) throw new UsageError('give the names of nodes, or --all');
  const context = makeContext(io, options.output);
  const { file, list } = await openList(options);
  const processes = await import('../../local-cluster/node-process.js');
  const entries = options.all ? list.nodes : [...new Set(names.map((name) => findNode(list, name, file.directory)))];
  const actOn = async (entry: NodeEntry, before?: Promise<unknown>): Promise<void> => {
    const isThere = processes.processOf(entry) !== undefined;
    // --all skips the nodes to which the action does not apply.
    if (options.all && isThere === (action.name === 'start')) return;
    if (!isThere && action.name !== 'start') throw notRunning(entry);
    const startedMs = performance.now();
    const changed = await action.run({ file, list, entry, io, note: (text) => context.note(text), processes });
    const tookMs = performance.now() - startedMs;
    await before;
    await reportState(context, changed, tookMs);
  };
  if (action.name !== 'start') {
    for (const entry of entries) await actOn(entry);
    return;
  }
  // A node is ready only with a majority, so all start at once. They are reported in the order in which they were named.
  const starts: Promise<void>[] = [];
  for (const entry of entries) starts.push(actOn(entry, Promise.allSettled(starts)));
  for (const outcome of await Promise.allSettled(starts)) if (outcome.status === 'rejected') throw outcome.reason;
}

async function reportState(context: CommandContext, entry: NodeEntry, tookMs: number): Promise<void> {
  const pid = entry.pid === null ? '' : ` (pid ${entry.pid})`;
  const text = `${entry.name} ${entry.state}${pid}, after ${(tookMs / 1000).toFixed(2)} s\n`;
  await context.output.write(context.format === 'json' ? toJsonLine(entry) : text);
}

function paused({ name }: NodeEntry): CommandError {
  return new CommandError(
    'NODE_PAUSED',
    `node ${name} is paused`,
    `Resume it first: \`logboom cluster local resume ${name}\`.`,
  );
}

function notRunning({ name, state }: NodeEntry): CommandError {
  return new CommandError(
    'NODE_NOT_RUNNING',
    `node ${name} is not running (${state})`,
    `Start it with \`logboom cluster local start ${name}\`.`,
  );
}

/** Finds a node by its name, such as `n1`, or by its id. */
function findNode({ nodes }: NodeList, name: string, directory: string): NodeEntry {
  const found = nodes.find((node) => node.name === name || String(node.node_id) === name);
  if (found) return found;
  throw new CommandError(
    'NODE_NOT_FOUND',
    `there is no node ${name} in ${directory}`,
    `The nodes are ${nodes.map((node) => node.name).join(', ')}.`,
  );
}

async function openList(options: NodeOptions): Promise<{ readonly file: NodeListFile; readonly list: NodeList }> {
  const file = new NodeListFile(options.dataDir);
  const list = await file.read();
  if (list) return { file, list };
  throw new CommandError(
    'CLUSTER_NOT_FOUND',
    `there is no local cluster in ${file.directory}`,
    'Start one with `logboom cluster local`, or name its directory with --data-dir.',
  );
}

async function showNodes(io: CommandIo, options: NodeOptions): Promise<void> {
  const context = makeContext(io, options.output);
  const { list } = await openList(options);
  const { processOf } = await import('../../local-cluster/node-process.js');
  const nodes = list.nodes.map((entry) =>
    entry.pid !== null && !processOf(entry) ? { ...entry, ...noProcess, state: 'exited' } : entry,
  );
  if (context.format === 'json') return context.output.write(nodes.map(toJsonLine).join(''));
  const rows = nodes.map(({ name, state, pid, grpc, http, log }) => [name, state, pid ?? '-', grpc, http, log]);
  await context.output.write(formatTable(['NAME', 'STATE', 'PID', 'GRPC', 'HTTP', 'LOG'], rows, context.columns));
}

async function requireOthers(file: NodeListFile): Promise<void> {
  if ((await file.read())?.nodes.length === 1)
    throw new UsageError('a cluster of one node has no peer connections to cut or heal');
}
