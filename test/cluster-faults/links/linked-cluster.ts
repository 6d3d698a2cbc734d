/** Real nodes on a limited network, and what can be seen of them without using their links. */
import { setTimeout as delay } from 'node:timers/promises';
import { LogboomClient } from '../../../src/client/index.js';
import { MetricsPage } from '../../integration/support/metrics.js';
import { until } from '../../integration/support/placement.js';
import { logboomScript } from '../../support/processes/launcher.js';
import { FaultNode, hangMs } from '../fault-node.js';
import { idsUpTo, type LimitedNetwork } from './limited-network.js';

type Settings = Readonly<Record<string, unknown>>;

export interface Build {
  /** The path of `bin/logboom.cjs`. */
  readonly script: string;
  readonly Client: typeof LogboomClient;
}

export const thisBuild: Build = { script: logboomScript, Client: LogboomClient };

export interface ClusterOptions {
  readonly directory: string;
  readonly partitions: number;
  readonly build?: Build;
  readonly flags?: readonly string[];
  readonly settings?: Settings;
  /** These are the settings of the section `cluster`. */
  readonly links?: Settings;
}

/** A topic of this name has a shard in every partition. */
export type TopicName = 'bulk' | 'small';

export interface Shard {
  readonly name: string;
  readonly partition: number;
  readonly leader: number;
}

export interface Upsets {
  /** Each election raises a term, and so does each transfer of a leadership. */
  readonly elections: number;
  readonly brokenConnections: number;
}

export const founders = 3;

export class LinkedCluster {
  readonly network: LimitedNetwork;
  /** The places after those of the founders are for nodes that join. */
  readonly nodes: readonly FaultNode[];
  readonly client: LogboomClient;
  readonly #options: ClusterOptions;
  readonly #clients: LogboomClient[] = [];

  constructor(network: LimitedNetwork, options: ClusterOptions) {
    const { directory, partitions, build = thisBuild } = options;
    this.network = network;
    this.#options = options;
    const security = { allowInsecureListen: ['grpc', 'http', 'links'] };
    this.nodes = network.places.map(({ host, port, namespace, address, nodeFlags }, index) => {
      const settings = { partitions, security, advertisedAddresses: [address], ...options.settings };
      const program = [process.execPath, ...nodeFlags, build.script, 'server', ...(options.flags ?? [])];
      const disk = { disk: undefined, diskMib: 0, writeLimits: undefined };
      return new FaultNode({ id: index + 1, host, port, namespace, directory, settings, program, ...disk });
    });
    this.client = this.newClient();
  }

  node(id: number): FaultNode {
    return this.nodes[id - 1]!;
  }

  newClient(): LogboomClient {
    const { Client } = this.#options.build ?? thisBuild;
    const addresses = this.network.places.slice(0, founders).map(({ address }) => address);
    this.#clients.push(new Client({ addresses, deadlineMs: 60_000 }));
    return this.#clients.at(-1)!;
  }

  /** Starts the founders and creates the topics. The nodes lead in turn, and the cluster's own balancing is put off. */
  async form(): Promise<void> {
    const first = this.nodes.slice(0, founders);
    await Promise.all(
      first.map((node) => this.#startEmpty(node, { nodes: first.map((one) => `${one.id}@${one.linkAddress}`) })),
    );
    const { cluster, topics } = this.client;
    await until('the setting', () => cluster.setSetting('leader-return-delay-ms', '3600000'));
    const { partitions } = this.#options;
    // An index of random bytes would make the processors the limit.
    const topic = { shards: partitions, indexDisabled: true, ifNotExists: true };
    for (const name of ['bulk', 'small']) await until(`the topic ${name}`, () => topics.create(name, topic));
    await Promise.all(
      idsUpTo(partitions).map((partition) => {
        const node = 1 + ((partition - 1) % founders);
        return until(`node ${node} leads ${partition}`, () => cluster.transferLeadership(partition, { node }));
      }),
    );
  }

  /** Resolves when the node is ready. It may not have its replicas yet. */
  join(id: number): Promise<void> {
    return this.#startEmpty(this.node(id), { join: this.nodes.slice(0, founders).map((node) => node.linkAddress) });
  }

  /** Returns the shards in the order of their partitions. */
  async shardsOf(topic: TopicName): Promise<Shard[]> {
    const { shards } = await this.client.topics.get(topic);
    if (new Set(shards.map(({ partition }) => partition)).size < this.#options.partitions)
      throw new Error(`the topic ${topic} is not in every partition`);
    const { leaders } = await this.client.cluster.describe();
    return shards
      .map(({ name, partition }) => ({
        name,
        partition,
        leader: leaders.find((one) => one.partition === partition)?.node ?? 0,
      }))
      .toSorted((one, other) => one.partition - other.partition);
  }

  /** Returns the size of the bulk topic's batches, which are stored and replicated as the client has compressed them. */
  async storedBytes(): Promise<number> {
    const { shards } = await until('the bulk topic', () => this.client.topics.get('bulk'));
    return shards.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
  }

  /** Resolves when the nodes that run can all send to each other. */
  async connected(): Promise<void> {
    const nodes = this.#running;
    await until('the nodes are connected', async () => {
      const pages = await Promise.all(nodes.map((node) => this.metricsOf(node)));
      return pages.every((page) => page.sum('logboom_link_connected') >= nodes.length - 1) ? true : undefined;
    });
  }

  /** Returns a function that counts what has happened since. The nodes that run now must run until then. */
  async watchUpsets(): Promise<() => Promise<Upsets>> {
    const nodes = this.#running;
    const count = async (): Promise<Upsets> => {
      const pages = await Promise.all(nodes.map((node) => this.metricsOf(node)));
      const partitions = await until('the terms', () => this.client.cluster.partitions({ withMetadata: true }));
      const ended = (page: MetricsPage): number =>
        nodes.reduce((sum, { id }) => sum + page.sum('logboom_link_ended_total', `peer="${id}"`), 0);
      return {
        elections: partitions.reduce((sum, { replicas }) => sum + Math.max(0, ...replicas.map(({ term }) => term)), 0),
        brokenConnections: pages.reduce((sum, page) => sum + ended(page), 0),
      };
    };
    const before = await count();
    return async () => {
      const { elections, brokenConnections } = await count();
      return {
        elections: elections - before.elections,
        brokenConnections: brokenConnections - before.brokenConnections,
      };
    };
  }

  /** Resolves with whether, in time, every founder that runs has all entries that one of them has now. */
  async replicated(timeoutMs = hangMs): Promise<boolean> {
    const untilMs = performance.now() + timeoutMs;
    const look = (): Promise<number[][]> =>
      Promise.all(this.#running.filter(({ id }) => id <= founders).map((node) => this.#durableLsns(node)));
    let seen = await look();
    const ends = seen[0]!.map((_, index) => Math.max(...seen.map((lsns) => lsns[index]!)));
    while (seen.some((lsns) => lsns.some((lsn, index) => lsn < ends[index]!))) {
      if (performance.now() > untilMs) return false;
      await delay(200);
      seen = await look();
    }
    return true;
  }

  async metricsOf({ host, port }: FaultNode): Promise<MetricsPage> {
    const response = await fetch(`http://${host}:${port + 1}/metrics`, { signal: AbortSignal.timeout(hangMs) });
    return new MetricsPage(await response.text());
  }

  /** Returns the warnings and errors that the nodes have logged. */
  warnings(): string[] {
    return this.nodes.flatMap((node) =>
      (node.logTail(Infinity).match(/^.*"level":"(warn|error|fatal)".*$/gm) ?? []).map(
        (line) => `n${node.id}: ${line}`,
      ),
    );
  }

  timesLogged(pattern: RegExp): number {
    return this.nodes.reduce((sum, node) => sum + (node.logTail(Infinity).match(pattern)?.length ?? 0), 0);
  }

  /** Kills the nodes, and removes the network. */
  async discard(): Promise<void> {
    await Promise.allSettled(this.#clients.map((client) => client.close()));
    await Promise.all(this.nodes.map((node) => node.end('SIGKILL')));
    this.network.remove();
  }

  get #running(): FaultNode[] {
    return this.nodes.filter(({ isRunning }) => isRunning);
  }

  async #durableLsns(node: FaultNode): Promise<number[]> {
    const { text } = await this.metricsOf(node);
    const page = new MetricsPage(text.match(/^logboom_partition_lsn.*kind="durable".*$/gm)?.join('\n') ?? '');
    return idsUpTo(this.#options.partitions).map((id) => page.sum('logboom_partition_lsn', `partition="${id}"`));
  }

  #startEmpty(node: FaultNode, cluster: Settings): Promise<void> {
    node.renewDisk();
    node.configure({ ...cluster, ...this.#options.links });
    node.start();
    return node.ready();
  }
}
