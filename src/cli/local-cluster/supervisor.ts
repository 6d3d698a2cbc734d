import { createServer } from 'node:net';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandError, UsageError } from '../common/failure.js';
import { isReady, isRunning, portOf, processOf, spawnNode, stopNode, untilReady } from './node-process.js';
import type { NodeEntry, NodeList, NodeListFile } from './node-list.js';
import { findProcess } from './process-identity.js';

const watchMs = 250;
const startMs = 60_000;
/** The distance between the ports of consecutive nodes. */
const portStep = 10;
const defaultPort = 7400;
const defaultNodeCount = 3;

export interface LocalClusterOptions {
  /** The default is the existing cluster's node count, or three. */
  readonly nodeCount: number | undefined;
  /** The gRPC port of the first node. The default is the existing cluster's port, or 7400. */
  readonly port: number | undefined;
  readonly flags: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly signal: AbortSignal;
  /** Reports a change of a node's state, except while this command stops the cluster. */
  readonly onChange: (entry: NodeEntry) => void;
}

/**
 * Runs a cluster of processes on loopback until it is stopped. It owns the cluster, not each process: nodes may be killed,
 * stopped and started by other commands meanwhile, which note it in `nodes.json`. What still runs at the end is stopped.
 */
export class LocalCluster {
  readonly #file: NodeListFile;
  readonly #options: LocalClusterOptions;
  readonly #killAll = (): void => {
    for (const entry of this.#latest) if (processOf(entry)) process.kill(entry.pid as number, 'SIGKILL');
  };
  #latest: readonly NodeEntry[] = [];

  constructor(file: NodeListFile, options: LocalClusterOptions) {
    this.#file = file;
    this.#options = options;
  }

  /** Starts all nodes; resolves when they serve. @throws CommandError, UsageError; then nothing is left running */
  async start(): Promise<readonly NodeEntry[]> {
    const list = await this.#claim();
    // A second Ctrl-C exits without waiting, and must not leave nodes behind.
    process.on('exit', this.#killAll);
    try {
      for (const entry of list.nodes) {
        const { process: started } = await spawnNode(entry, list.nodes, list.flags, this.#options.env);
        await this.#note(entry.name, { state: 'starting', pid: started.pid, process_start: started.start });
      }
      await Promise.all(this.#latest.map((entry) => untilReady(entry, startMs, this.#options.signal)));
      for (const { name } of list.nodes) await this.#note(name, { state: 'running' });
      return this.#latest;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  /** Watches over the processes until the signal aborts. */
  async watch(): Promise<void> {
    const { signal, onChange } = this.#options;
    while (!signal.aborted) {
      await sleep(watchMs, undefined, { signal }).catch(() => {});
      const before = new Map(this.#latest.map((entry) => [entry.name, entry]));
      for (const entry of (await this.#file.read())?.nodes ?? []) await this.#refresh(entry);
      for (const entry of this.#latest) {
        const { state, pid } = before.get(entry.name) as NodeEntry;
        const hasChanged = entry.state !== state || (entry.pid !== null && entry.pid !== pid);
        if (hasChanged && !signal.aborted) onChange(entry);
      }
    }
  }

  /** Stops all running nodes in parallel. @returns names of nodes that had to be killed */
  async stop(): Promise<readonly string[]> {
    const list = await this.#file.read();
    this.#latest = list?.nodes ?? this.#latest;
    const endings = await Promise.all(
      this.#latest.map(async (entry) => {
        const ending = await stopNode(entry);
        const state = ending === 'did not run' ? endedState(entry) : ending;
        await this.#note(entry.name, { state, pid: null, process_start: null });
        return ending === 'killed' ? [entry.name] : [];
      }),
    );
    await this.#file.release();
    process.off('exit', this.#killAll);
    return endings.flat();
  }

  /** Makes this process the one that runs the cluster of the directory. */
  async #claim(): Promise<NodeList> {
    const { directory } = this.#file;
    const existing = await this.#file.read();
    if (existing?.supervisor && isRunning(existing.supervisor)) {
      throw new CommandError(
        'CLUSTER_RUNNING',
        `the cluster of ${directory} is already running, under process ${existing.supervisor.pid}`,
        'See `logboom cluster local list`, or choose another --data-dir and --port.',
      );
    }
    const left = existing?.nodes.filter(processOf) ?? [];
    if (left.length > 0) {
      throw new CommandError(
        'CLUSTER_RUNNING',
        `nodes of ${directory} were left behind and are still running: ${left.map(({ name, pid }) => `${name} (${pid})`).join(', ')}`,
        'Stop them with `logboom cluster local stop --all`.',
      );
    }
    const supervisor = { pid: process.pid, start: findProcess(process.pid)?.start ?? '' };
    const list = { ...layOut(directory, existing, this.#options), supervisor, flags: [...this.#options.flags] };
    await checkPorts(list.nodes);
    await this.#file.write(list);
    this.#latest = list.nodes;
    return list;
  }

  /** Refreshes an entry. A process that is gone without a recorded stop or kill has exited unexpectedly. */
  async #refresh(entry: NodeEntry): Promise<void> {
    const isLost = entry.pid !== null && !processOf(entry);
    if (!isLost) return this.#remember(await this.#servesByNow(entry));
    const ended = { pid: null, process_start: null };
    const wasAsked = (state: NodeEntry['state']): boolean => state === 'stopped' || state === 'killed';
    const { pid } = entry;
    // Another command may have recorded the exit by now, and may have restarted the node.
    this.#remember(
      await this.#file.update(entry.name, (now) =>
        now.pid === pid ? { ...ended, ...(wasAsked(now.state) ? {} : { state: 'exited' }) } : {},
      ),
    );
  }

  /** Marks a ready node as running, because the command that started it may have given up waiting. */
  async #servesByNow(entry: NodeEntry): Promise<NodeEntry> {
    if (entry.state !== 'starting' || !(await isReady(entry))) return entry;
    return this.#file.update(entry.name, (now) =>
      now.state === 'starting' && now.pid === entry.pid ? { state: 'running' } : {},
    );
  }

  async #note(name: string, change: Partial<NodeEntry>): Promise<void> {
    this.#remember(await this.#file.update(name, () => change));
  }

  #remember(entry: NodeEntry): void {
    this.#latest = this.#latest.map((each) => (each.name === entry.name ? entry : each));
  }
}

const endedState = ({ state, pid }: NodeEntry): NodeEntry['state'] => (pid === null ? state : 'exited');

/** Assigns the addresses of a new cluster. Those of an existing one stay, because its nodes know each other by them. */
function layOut(
  directory: string,
  existing: NodeList | undefined,
  { nodeCount, port }: LocalClusterOptions,
): Pick<NodeList, 'version' | 'port' | 'nodes'> {
  if (existing) {
    const count = existing.nodes.length;
    if (nodeCount !== undefined && nodeCount !== count)
      throw new UsageError(
        `-n is ${nodeCount}, and the cluster of ${directory} has ${count} nodes: leave -n out, or choose another --data-dir`,
      );
    if (port !== undefined && port !== existing.port)
      throw new UsageError(
        `--port is ${port}, and the cluster of ${directory} has ${existing.port}: leave --port out, or choose another --data-dir`,
      );
    return { version: 1, port: existing.port, nodes: existing.nodes };
  }
  const count = nodeCount ?? defaultNodeCount;
  const first = port ?? defaultPort;
  const last = first + portStep * (count - 1) + 2;
  if (last > 65_535) throw new UsageError(`--port ${first} is too high: ${count} nodes would take ports up to ${last}`);
  return {
    version: 1,
    port: first,
    nodes: Array.from({ length: count }, (_, index) => layOutNode(directory, first, index)),
  };
}

function layOutNode(directory: string, firstPort: number, index: number): NodeEntry {
  const name = `n${index + 1}`;
  const port = firstPort + portStep * index;
  return {
    name,
    node_id: index + 1,
    state: 'stopped',
    pid: null,
    process_start: null,
    grpc: `127.0.0.1:${port}`,
    http: `http://127.0.0.1:${port + 1}`,
    links: `127.0.0.1:${port + 2}`,
    data_directory: path.join(directory, name, 'data'),
    log: path.join(directory, name, 'log'),
  };
}

/** Checks the ports before any node starts. Once the nodes wait for each other, it is hard to see which one failed. */
async function checkPorts(nodes: readonly NodeEntry[]): Promise<void> {
  for (const { name, grpc, http, links } of nodes) {
    for (const address of [grpc, http, links]) {
      if (await isFree(portOf(address))) continue;
      throw new CommandError(
        'ADDRESS_IN_USE',
        `port ${portOf(address)} of node ${name} is in use`,
        'Another cluster may be running. Choose another --port, with another --data-dir.',
      );
    }
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ host: '127.0.0.1', port, exclusive: true }, () => server.close(() => resolve(true)));
  });
}
