import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { LogboomClient } from '../client/index.js';
import { freePorts } from './free-ports.js';
import { leaderOf } from './leader.js';
import { portsPerNode, TestNode } from './node.js';

export interface TestClusterOptions {
  /** The number of nodes, from 1 to 9. The default is 1, and it takes 3 to outlive a kill. */
  readonly nodes?: number | undefined;
  /** Further flags of `logboom server` for every node, such as `--partitions=8`. */
  readonly flags?: readonly string[] | undefined;
}

const nodesMax = 9;
const closeWaitMs = 2000;

const directories = new Set<string>();
// The launcher's handler comes first, and kills the nodes.
process.on('exit', () => directories.forEach(remove));

function remove(directory: string): void {
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  directories.delete(directory);
}

/** Real nodes in processes of their own, on free ports of loopback and with their data in a temporary directory. */
export class TestCluster {
  readonly nodes: readonly TestNode[];
  /** The addresses of all nodes, as a client's option `address` and `LOGBOOM_ADDRESS` take them. */
  readonly address: string;
  /** A client that knows all nodes. */
  readonly client: LogboomClient;
  readonly directory: string;

  constructor(nodes: readonly TestNode[], directory: string) {
    this.nodes = nodes;
    this.address = nodes.map(({ address }) => address).join(',');
    // A machine that runs tests is often busy, and its elections are slow.
    this.client = new LogboomClient({ address: this.address, deadlineMs: 60_000, retry: { attemptsMax: 40 } });
    this.directory = directory;
  }

  /** Kills the node that leads a stream, or a topic's first shard. Returns the node, whose `start` brings it back. */
  async killLeader(stream: string): Promise<TestNode> {
    const { partition } = await this.client.streams.get(stream);
    const node = this.nodes[(await leaderOf(partition, this.client)) - 1] as TestNode;
    await node.kill();
    return node;
  }

  /** Kills the nodes and removes their data. It closes `client` first. */
  async stop(): Promise<void> {
    // The wait is short, because pending records may wait for nodes that the test has killed.
    await Promise.race([this.client.close().catch(() => {}), delay(closeWaitMs, undefined, { ref: false })]);
    await Promise.all(this.nodes.map((node) => node.kill()));
    remove(this.directory);
  }
}

/** Resolves when every node serves. If one cannot start, nothing is left behind, and the error has its log. */
export async function startCluster({ nodes: count = 1, flags = [] }: TestClusterOptions = {}): Promise<TestCluster> {
  if (!Number.isInteger(count) || count < 1 || count > nodesMax)
    throw new RangeError(`nodes must be a whole number from 1 to ${nodesMax}, not ${count}`);
  const firstPort = await freePorts(count * portsPerNode);
  const ports = Array.from({ length: count }, (_, index) => firstPort + index * portsPerNode);
  const members = ports.map((port, index) => `${index + 1}@127.0.0.1:${port + 2}`);
  const shared = count === 1 ? flags : [`--cluster-nodes=${members.join(',')}`, ...flags];
  const directory = mkdtempSync(path.join(tmpdir(), 'logboom-test-'));
  directories.add(directory);
  const nodes = ports.map((port, index) => new TestNode(index + 1, port, directory, shared));
  const cluster = new TestCluster(nodes, directory);
  try {
    await Promise.all(nodes.map((node) => node.start()));
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  return cluster;
}
