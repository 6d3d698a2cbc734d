/** Diagnose of a real three-node cluster that loses one node after another. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { LogboomClient } from '../../../../src/client/index.js';
import { loadConfiguration, startNode, type RunningNode } from '../../../../src/node/index.js';
import { freePorts } from '../../../integration/support/free-ports.js';

const directory = mkdtempSync(path.join(tmpdir(), 'logboom-diagnose-'));
let nodes: RunningNode[] = [];
let client: LogboomClient;

beforeAll(async () => {
  const first = await freePorts(9);
  const ports = [first, first + 3, first + 6];
  const cluster = { nodes: ports.map((port, index) => `${index + 1}@127.0.0.1:${port + 2}`) };
  const start = (port: number, index: number): Promise<RunningNode> => {
    const dataDir = path.join(directory, `node-${index + 1}`);
    const text = JSON.stringify({
      nodeId: index + 1,
      port,
      dataDir,
      partitions: 1,
      wal: { segmentBytes: '32MiB' },
      cluster,
    });
    return startNode(loadConfiguration({ file: { path: 'test', text } }).configuration, { logger: noLogger });
  };
  nodes = await Promise.all(ports.map(start));
  client = new LogboomClient({ address: nodes[0]!.addresses.grpc });
});

afterAll(async () => {
  await client.close();
  await Promise.all(nodes.map((node) => node.stop()));
  rmSync(directory, { recursive: true, force: true });
});

const noRepository = 'no snapshot repository is configured: set snapshots.repository on every node';
const held = { code: 'TRIM_HELD', severity: 'note', partitions: [0, 1], details: { hold: 'NO_REPOSITORY' } };

test('every node diagnoses the whole cluster, whether or not it leads the metadata', async () => {
  for (const [index, { api }] of nodes.entries()) {
    await expect
      .poll(() => api.call('Diagnose', {}, {}))
      .toMatchObject({
        findings: [held],
        cluster: { answeredBy: index + 1, nodes: [{ id: 1 }, { id: 2 }, { id: 3 }], slotPartitions: [] },
        partitions: [{ id: 0 }, { id: 1 }],
        membership: { members: [{ id: 1 }, { id: 2 }, { id: 3 }] },
      });
  }
});

test('a hold reaches the client as a code, beside the text that the released CLI reads', async () => {
  const holds = [{ code: 'NO_REPOSITORY', message: noRepository, details: {} }];
  expect(await client.cluster.trim(1, { dryRun: true })).toMatchObject({ holds, heldBecause: noRepository });
  const [partition] = await client.cluster.partitions();
  expect(partition?.replicas).toMatchObject(nodes.map(() => ({ trimHolds: holds, trimHeldBecause: noRepository })));
});

test('it names the nodes that are gone, also without a majority', async () => {
  const findings = async () => (await client.cluster.diagnose()).findings;
  await nodes.pop()!.stop();
  await expect
    .poll(findings)
    .toMatchObject([
      { code: 'NODE_UNREACHABLE', severity: 'degraded', nodes: [3] },
      { code: 'NO_RESERVE', severity: 'degraded', nodes: [3], partitions: [0, 1] },
      held,
    ]);
  expect((await client.cluster.describe()).nodes[2]).toMatchObject({
    state: expect.stringMatching(/^unreachable: it does not answer/) as string,
    problem: { code: 'UNREACHABLE' },
  });

  await nodes.pop()!.stop();
  expect((await findings()).slice(0, 2)).toMatchObject([
    { code: 'NO_MAJORITY', severity: 'blocked', nodes: [2, 3], partitions: [0] },
    { code: 'NO_MAJORITY', severity: 'blocked', nodes: [2, 3], partitions: [1] },
  ]);
});
