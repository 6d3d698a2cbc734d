/** Nodes that share a repository. The first has the month, and the others join it. */
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { freeDevPorts } from '../../test/integration/support/free-ports.js';
import { BenchNode, topic } from '../support/nodes.js';

const patienceMs = 1_800_000;

/** Calls `check` until it returns true. An error counts as false, because nodes refuse calls while they elect a leader. */
export async function until(what: string, check: () => Promise<boolean>): Promise<void> {
  let cause: unknown;
  for (const endMs = performance.now() + patienceMs; performance.now() < endMs; await delay(500))
    if (await check().catch((error: unknown) => void (cause = error))) return;
  throw new Error(`the benchmark has waited in vain until ${what}`, { cause });
}

export class BucketCluster {
  nodes: BenchNode[] = [];
  readonly #directory: string;
  readonly #flags: readonly string[];

  constructor(directory: string, flags: readonly string[]) {
    this.#directory = directory;
    this.#flags = flags;
  }

  get first(): BenchNode {
    return this.nodes[0] as BenchNode;
  }

  dataDirectoryOf(index: number): string {
    return path.join(this.#directory, `node-${index + 1}`);
  }

  async growTo(count: number): Promise<void> {
    while (this.nodes.length < count) this.nodes.push(this.#launch(this.nodes.length, await freeDevPorts()));
    await Promise.all(this.nodes.map((node) => node.ready()));
  }

  /** A node that is started again has an empty cache. */
  async restart(): Promise<void> {
    await this.stop();
    this.nodes = this.nodes.map(({ port }, index) => this.#launch(index, port));
    await this.growTo(this.nodes.length);
    await until('the topic has a leader', async () => (await this.first.client.topics.get(topic)).shards.length > 0);
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
  }

  /** Returns the metric of each node. */
  sums(name: string): Promise<number[]> {
    return Promise.all(this.nodes.map(async (node) => (await node.metrics()).sum(`logboom_${name}`)));
  }

  /** Resolves when each partition has a new snapshot. */
  snapshot(): Promise<void> {
    return until('all partitions have a snapshot', async () => {
      const { cluster } = this.first.client;
      for (const { id } of await cluster.partitions()) await cluster.createSnapshot(id);
      return true;
    });
  }

  #launch(index: number, port: number): BenchNode {
    const join = index === 0 ? [] : [`--join=127.0.0.1:${this.first.port + 2}`];
    const command = ['server', `--node-id=${index + 1}`, '--api-enabled=true', ...join];
    const data = this.dataDirectoryOf(index);
    return new BenchNode(command, port, data, { flags: this.#flags, logFile: `${data}.log` });
  }
}
