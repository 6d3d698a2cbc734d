/** Logboom as the benchmarks run it: one node with all its listeners, or a cluster. */
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { LogboomClient } from '../../src/client/index.js';
import { freeDevPorts, freePorts } from '../../test/integration/support/free-ports.js';
import { fetchMetrics, type MetricsPage } from '../../test/integration/support/metrics.js';
import {
  LaunchedProcess,
  logboomCommand,
  type Exit,
  type LaunchOptions,
} from '../../test/support/processes/launcher.js';
import { removeDirectory } from './scratch.js';

export const topic = 'logs';

export interface NodeOptions {
  readonly flags?: readonly string[];
  /** These go to Node.js itself, such as `--cpu-prof`. */
  readonly nodeFlags?: readonly string[];
}

export class BenchNode extends LaunchedProcess {
  readonly port: number;
  readonly address: string;
  readonly apiUrl: string;
  readonly dataDirectory: string;
  #client: LogboomClient | undefined;

  constructor(command: readonly string[], port: number, dataDirectory: string, options: NodeOptions & LaunchOptions) {
    const { flags = [], nodeFlags, ...launchOptions } = options;
    const args = [...command, `--data-dir=${dataDirectory}`, `--port=${port}`, '--log-level=warn', ...flags];
    super(logboomCommand(args, nodeFlags), launchOptions);
    this.port = port;
    this.address = `127.0.0.1:${port}`;
    this.apiUrl = `http://127.0.0.1:${port + 3}`;
    this.dataDirectory = dataDirectory;
  }

  /** The client is closed when the node is stopped. */
  get client(): LogboomClient {
    this.#client ??= new LogboomClient({ address: this.address });
    return this.#client;
  }

  async ready(): Promise<this> {
    await this.untilReady(`http://127.0.0.1:${this.port + 1}/readyz`);
    return this;
  }

  metrics(): Promise<MetricsPage> {
    return fetchMetrics(this.port + 1);
  }

  /** Resolves when the search index has caught up. */
  async untilIndexed(): Promise<void> {
    const rounds = async (): Promise<number> => (await this.metrics()).sum('logboom_index_rounds_total');
    const before = await rounds();
    while ((await rounds()) < before + 2) await delay(100);
  }

  override async stop(signal?: NodeJS.Signals): Promise<Exit> {
    await this.#client?.close();
    return super.stop(signal);
  }

  /** Stops the node and removes its data. */
  async discard(): Promise<void> {
    await this.stop();
    removeDirectory(this.dataDirectory);
  }
}

/** With several `nodes`, the process is the supervisor of `cluster local`, and the addresses are its first node's. */
export async function startNode(dataDirectory: string, options: NodeOptions = {}, nodes = 1): Promise<BenchNode> {
  const shown = { ...options, showsLog: true };
  if (nodes === 1) return new BenchNode(['dev'], await freeDevPorts(), dataDirectory, shown).ready();
  const command = ['cluster', 'local', `--nodes=${nodes}`];
  // A killed supervisor would leave its nodes running.
  return new BenchNode(command, await freePorts(10 * nodes), dataDirectory, {
    ...shown,
    signalAtExit: 'SIGTERM',
  }).ready();
}

export interface Cluster {
  readonly nodes: readonly BenchNode[];
  readonly client: LogboomClient;
  /** Returns the sum of the partitions' terms, which each election and each transfer of a leadership raises. */
  terms(): Promise<number>;
  /** Stops the nodes and removes their data. */
  discard(): Promise<void>;
}

/** Starts nodes of `logboom server`, which has no HTTP API without `--api-enabled`. */
export async function startCluster(directory: string, options: NodeOptions, nodeCount = 3): Promise<Cluster> {
  const ports = await Promise.all(Array.from({ length: nodeCount }, () => freeDevPorts()));
  const members = ports.map((port, index) => `${index + 1}@127.0.0.1:${port + 2}`).join(',');
  const nodes = await Promise.all(
    ports.map((port, index) => {
      const command = ['server', `--node-id=${index + 1}`, `--cluster-nodes=${members}`];
      const data = path.join(directory, `node-${index + 1}`);
      return new BenchNode(command, port, data, { ...options, logFile: `${data}.log` }).ready();
    }),
  );
  const client = new LogboomClient({ addresses: nodes.map(({ address }) => address), deadlineMs: 60_000 });
  return {
    nodes,
    client,
    terms: async () => (await client.cluster.describe()).leaders.reduce((sum, { term }) => sum + term, 0),
    async discard() {
      await client.close().catch(() => {});
      await Promise.all(nodes.map((node) => node.discard()));
    },
  };
}

export async function countRecords(client: LogboomClient): Promise<number> {
  const { shards } = await client.topics.get(topic);
  return shards.reduce((sum, { nextSeq }) => sum + nextSeq, 0);
}
