/** The nodes of one row. The holders reach them through gates, so that an event can be over before a holder looks again. */
import path from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, onTestFinished } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import { slotCount } from '../../../src/core/metadata/common/limits.js';
import { slotOf } from '../../../src/lib/base/hash-slot.js';
import { systemStreams } from '../../../src/lib/base/shards.js';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { freePorts } from '../support/free-ports.js';
import type { ServerHost, Settings } from '../support/server-process.js';
import { smallSettings } from '../support/small-settings.js';
import { TcpProxy } from '../support/tcp-proxy.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

export const partitions = [1, 2, 3];
const partitionOf = (name: string): number => 1 + (slotOf(name, slotCount, crc32) % partitions.length);
const ofPositions = [systemStreams.groups, systemStreams.alerts].map(partitionOf);
/** It has the topics, and none of the positions that the server stores. So a restore can take it back alone. */
export const topicPartition = partitions.find((partition) => !ofPositions.includes(partition))!;

export function topicNamed(words: string): string {
  for (let number = 0; ; number += 1) {
    const name = `${words.replaceAll(/\W+/g, '-')}-${number}`;
    if (partitionOf(name) === topicPartition) return name;
  }
}

export interface SceneOptions {
  readonly nodes?: number;
  readonly hasRepository?: boolean;
  readonly retention?: Settings;
  readonly dataDirectory?: string;
}

interface Gate {
  readonly grpc: TcpProxy;
  readonly kafka: TcpProxy;
}

export class Scene {
  readonly directory: string;
  readonly cluster: ClusterHosts;
  /** It passes no gate. */
  operator: LogboomClient;
  #addresses: string[];
  readonly #gates: readonly Gate[];

  private constructor(directory: string, cluster: ClusterHosts, gates: readonly Gate[]) {
    this.directory = directory;
    this.cluster = cluster;
    this.operator = cluster.client();
    this.#addresses = cluster.hosts.map(({ address }) => address);
    this.#gates = gates;
  }

  static async start({ nodes = 1, hasRepository = true, retention, dataDirectory }: SceneOptions): Promise<Scene> {
    const directory = temporaryDirectory();
    const settings = {
      ...smallSettings,
      partitions: partitions.length,
      shutdown: { drainMs: 100 },
      retention: { checkIntervalMs: 200, ...retention },
      export: { allowedLocations: [path.join(directory, 'exports')] },
      ...(hasRepository && { snapshots: { repository: path.join(directory, 'repository'), automatic: false } }),
    };
    const cluster = await ClusterHosts.make(settings, nodes, dataDirectory === undefined ? {} : { 1: dataDirectory });
    const gates: Gate[] = [];
    for (const host of cluster.hosts) {
      const port = await freePorts(1);
      const gate = { grpc: await TcpProxy.start(host.port), kafka: await TcpProxy.start(port) };
      gates.push(gate);
      host.settings = {
        ...host.settings,
        ...(nodes === 1 && { cluster: {} }),
        advertisedAddresses: [gate.grpc.address],
        kafka: { enabled: true, port, advertisedAddress: gate.kafka.address },
      };
    }
    await cluster.start();
    return new Scene(directory, cluster, gates);
  }

  get addresses(): string[] {
    return this.#gates.map(({ grpc }) => grpc.address);
  }

  get brokers(): string {
    return this.#gates.map(({ kafka }) => kafka.address).join(',');
  }

  /** Returns a client for a holder. */
  client(): LogboomClient {
    const client = new LogboomClient({ addresses: this.addresses, retry: { delayMsMax: 200, attemptsMax: 50 } });
    onTestFinished(() => void client.close().catch(() => {}));
    return client;
  }

  closeGates(): void {
    for (const proxy of this.#gates.flatMap(({ grpc, kafka }) => [grpc, kafka])) {
      proxy.mode = 'refuse';
      proxy.breakConnections();
    }
  }

  openGates(): void {
    for (const { grpc, kafka } of this.#gates) grpc.mode = kafka.mode = 'pass';
  }

  /** From now on, the operator and the first gate reach this node. */
  moveTo(host: ServerHost): void {
    const { grpc, kafka } = this.#gates[0]!;
    grpc.target = host.port;
    kafka.target = (host.settings['kafka'] as { port: number }).port;
    this.operator = host.client();
    this.#addresses = [host.address];
  }

  /** Runs a command of the operator, which must succeed. */
  async run(...args: string[]): Promise<void> {
    const { code, text, errors } = await runHere(args, { env: { LOGBOOM_ADDRESS: this.#addresses.join(',') } });
    expect(code, `${args.join(' ')}: ${text}${errors}`).toBe(0);
  }

  async snapshot(chosen = partitions): Promise<void> {
    for (const partition of chosen) await eventually(() => this.operator.cluster.createSnapshot(partition));
  }
}

/** Returns what a topic has, without erased records. */
export async function textsOf(client: LogboomClient, topic: string): Promise<string[]> {
  const texts: string[] = [];
  for await (const { text, erased } of client.readTopic(topic)) if (!erased) texts.push(text);
  return texts;
}
