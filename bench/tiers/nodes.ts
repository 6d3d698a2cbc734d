/** Nodes of one partition that take a snapshot only when they are asked. */
import { setTimeout as delay } from 'node:timers/promises';
import type { LogboomClient } from '../../src/client/index.js';
import { today } from '../../test/released/support/build.js';
import { startNode as startServer, type BenchNode } from '../support/nodes.js';

export interface Node {
  readonly server: BenchNode;
  readonly client: LogboomClient;
  readonly flags: readonly string[];
}

/** This is the only partition that holds streams. */
export const partition = 1;

const commonFlags = [
  '--partitions=1',
  '--snapshots-automatic=false',
  '--trim-mode=archived',
  '--trim-delay-ms=0',
  '--state-store-flush-age-ms=1s',
  '--retention-check-interval-ms=500ms',
  // With merging, the local limit would have the tail sealed and uploaded while the bucket's requests are counted.
  '--sealing-merge=false',
];

export function say(text: string): void {
  console.log(`${(performance.now() / 1000).toFixed(0).padStart(5)} s  ${text}`);
}

export async function startNode(dataDirectory: string, flags: readonly string[]): Promise<Node> {
  const { LogboomClient } = await today.library();
  const server = await startServer(dataDirectory, { flags: [...commonFlags, ...flags] });
  return { server, flags, client: new LogboomClient({ address: server.address, deadlineMs: 60_000 }) };
}

export async function stopNode({ client, server }: Node): Promise<void> {
  await client.close().catch(() => {});
  await server.kill();
}

export async function archiveAndTrim({ client }: Node): Promise<void> {
  const { archivedLsn } = await client.cluster.createSnapshot(partition);
  const { trimPoint, heldBecause } = await client.cluster.trim(partition);
  if (trimPoint < archivedLsn) throw new Error(`the log was not trimmed: ${heldBecause}`);
}

export async function untilVoter({ client }: Node, newNodeId: number): Promise<void> {
  for (const untilMs = performance.now() + 60_000; performance.now() < untilMs; await delay(100)) {
    const { replicas = [] } = (await client.cluster.partitions()).find(({ id }) => id === partition) ?? {};
    if (replicas.some(({ nodeId, learner }) => nodeId === newNodeId && !learner)) return;
  }
  throw new Error('the new replica did not become a voter');
}
