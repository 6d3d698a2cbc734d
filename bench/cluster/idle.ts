/** CPU time of a cluster that nobody uses, by node. */
import { setTimeout as delay } from 'node:timers/promises';
import type { ClusterProcesses } from '../support/cluster-process.js';

export interface IdleSample {
  /** Of one core, in percent. */
  readonly clusterPercent: number;
  readonly nodePercents: readonly number[];
  /** Written by all nodes to all others. */
  readonly framesPerSecond: number;
  readonly messagesPerSecond: number;
}

/** After the start: stores are flushed, caches are filled, and what runs once a second is compiled. */
const settleMs = 120_000;
/** Leaderships are handed over until they are even. Of a cluster at rest, the metadata's group may have something to say. */
const restMessagesPerSecondMax = 10;
const restLookMs = 5000;
const restMsMax = 300_000;

export async function measureIdle(cluster: ClusterProcesses, seconds: number): Promise<IdleSample> {
  await delay(settleMs);
  await atRest(cluster);
  const framesBefore = await sent(cluster, 'frames');
  const messagesBefore = await sent(cluster, 'messages');
  const cpuBefore = cluster.nodes.map((node) => node.cpuSeconds());
  const begunMs = performance.now();
  await delay(seconds * 1000);
  const tookSeconds = (performance.now() - begunMs) / 1000;
  const nodePercents = cluster.nodes.map(
    (node, index) => (100 * (node.cpuSeconds() - (cpuBefore[index] as number))) / tookSeconds,
  );
  return {
    clusterPercent: nodePercents.reduce((sum, percent) => sum + percent, 0),
    nodePercents,
    framesPerSecond: ((await sent(cluster, 'frames')) - framesBefore) / tookSeconds,
    messagesPerSecond: ((await sent(cluster, 'messages')) - messagesBefore) / tookSeconds,
  };
}

async function atRest(cluster: ClusterProcesses): Promise<void> {
  const untilMs = performance.now() + restMsMax;
  let before = await sent(cluster, 'messages');
  while (performance.now() < untilMs) {
    await delay(restLookMs);
    const now = await sent(cluster, 'messages');
    if (now - before < (restMessagesPerSecondMax * restLookMs) / 1000) return;
    before = now;
  }
  throw new Error(`the cluster has not come to rest within ${restMsMax / 1000} s`);
}

async function sent(cluster: ClusterProcesses, what: 'frames' | 'messages'): Promise<number> {
  let sum = 0;
  for (const node of cluster.nodes) {
    for (const line of (await node.metrics()).split('\n')) {
      if (line.startsWith(`logboom_link_sent_${what}_total`)) sum += Number(line.slice(line.lastIndexOf(' ') + 1));
    }
  }
  return sum;
}
