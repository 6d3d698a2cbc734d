/** What a whole request for patterns costs a node, with all its processes. */
import { setTimeout as delay } from 'node:timers/promises';
import { demoTopics, linesOfSecond } from '../../src/cli/demo/shop.js';
import type { LogboomClient } from '../../src/client/index.js';
import { startNode } from '../support/nodes.js';
import { usageOfTree } from '../support/proc.js';
import { scratchDirectory } from '../support/scratch.js';

const rounds = 5;
const seconds = 3600;

async function fill(client: LogboomClient, rate: number): Promise<void> {
  const startMs = Date.now() - 1000 * seconds;
  await client.topics.create(demoTopics.shop, { shards: 3 });
  const appender = await client.topicAppender(demoTopics.shop);
  for (let second = 0; second < seconds; second += 1) {
    for (const { timeMs, value, labels, attributes = {} } of linesOfSecond(
      startMs + 1000 * second,
      rate,
      Math.random,
    )) {
      if (appender.full) await appender.ready();
      appender.enqueue({ value, labels, attributes, timestampNanos: BigInt(timeMs) * 1_000_000n });
    }
  }
  await appender.flush();
}

/** @param rate requests a second to the demo's shop, for an hour */
export async function measureRequests(rate: number, directory: string): Promise<object[]> {
  const node = await startNode(scratchDirectory(directory));
  const { client } = node;
  const cpuSeconds = (): number => usageOfTree(node.pid).cpuSeconds;
  try {
    await fill(client, rate);
    // Indexing is no part of a request.
    for (let before = -1; cpuSeconds() - before > 0.1; await delay(2000)) before = cpuSeconds();
    const rows = [];
    for (let round = 1; round <= rounds; round += 1) {
      const before = cpuSeconds();
      const { summary } = await client.search.patterns(`{topic="${demoTopics.shop}"}`);
      const used = cpuSeconds() - before;
      rows.push({
        request: round,
        lines: summary.records,
        read: summary.recordsRead,
        'CPU seconds': Number(used.toFixed(2)),
        'lines a CPU second': Math.round(summary.records / used),
      });
    }
    return rows;
  } finally {
    await node.discard();
  }
}
