/** A restore onto more nodes than feature level 3 allows. The simulator's profile `large` restores the largest cluster. */
import { readFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import { metadataLimits } from '../../../src/core/metadata/index.js';
import { runHere, type CommandResult } from '../../cli/command-runner.js';
import { freePorts } from '../../integration/support/free-ports.js';
import { patienceMs } from '../../support/patience.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';

const { nodesMax } = metadataLimits;
const nodeCount = 17;
const partitions = 6;
const streams = Array.from({ length: 24 }, (_, at) => `s${at}`);
const idsUpTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

test('a restore takes 17 nodes, which then serve every record', { timeout: 4 * patienceMs }, async () => {
  const directory = await temporaryDirectory();
  const common = [`--partitions=${partitions}`, `--snapshots-repository=${directory}/repository`];
  const old = await startTestNode({ flags: common });
  for (const name of streams) {
    await old.call('createStream', { name });
    await old.append(name, [`line of ${name}`]);
  }
  const env = { LOGBOOM_ADDRESS: old.node.addresses.grpc };
  expect(await runHere(['snapshot', 'create', '--all'], { env })).toMatchObject({ code: 0 });
  await old.stop();

  const firstPort = await freePorts(3 * nodeCount);
  const portOf = (id: number): number => firstPort + 3 * (id - 1);
  const listOf = (count: number): string[] => idsUpTo(count).map((id) => `${id}@127.0.0.1:${portOf(id) + 2}`);
  const flagsOf = (id: number, count: number = nodeCount): string[] => [
    ...common,
    `--node-id=${id}`,
    `--port=${portOf(id)}`,
    `--cluster-nodes=${listOf(count).join()}`,
    '--wal-segment-bytes=32MiB',
    '--wal-spare-segments=0',
  ];
  const restore = (id: number, count: number, ...more: string[]): Promise<CommandResult> =>
    runHere(['snapshot', 'restore', ...flagsOf(id, count), `--data-dir=${directory}/${id}`, '-o', 'json', ...more]);
  expect((await restore(1, nodesMax + 1)).errors).toContain(`the maximum is ${nodesMax}`);

  const first = await restore(1, nodeCount);
  expect(first.code, first.errors).toBe(0);
  const { cluster_id: clusterId } = JSON.parse(first.text.split('\n')[0]!) as { cluster_id: string };
  const ids = idsUpTo(nodeCount);
  const members = ids.map((id) => ({ id }));
  for (const id of ids.slice(1)) expect(await restore(id, nodeCount, '--join', clusterId)).toMatchObject({ code: 0 });
  const jsonIn = async (file: string): Promise<unknown> => JSON.parse(await readFile(`${directory}/${file}`, 'utf8'));
  expect(await jsonIn(`repository/${clusterId}/restore.json`)).toMatchObject({ nodes: members });
  for (const id of ids) expect(await jsonIn(`${id}/cluster.json`)).toMatchObject({ clusterId, members });

  const nodes = await Promise.all(
    ids.map((id) => startTestNode({ flags: flagsOf(id), directory: `${directory}/${id}` })),
  );
  const client = new LogboomClient({ address: nodes.at(-1)!.node.addresses.grpc });
  onTestFinished(() => client.close());
  for (const name of streams) {
    const texts = async (): Promise<string[]> => Array.from(await client.readPage(name), ({ text }) => text);
    await expect.poll(texts).toEqual([`line of ${name}`]);
  }
  const appended = await client.append('s0', ['more'], { producer: { id: 'p', firstRecordNumber: 0 } });
  expect(appended.firstSeq).toBe(1);
  // No replica is moved, although the nodes report their zone one after another.
  const holders = (await client.cluster.partitions()).flatMap(({ replicas }) => replicas.map(({ nodeId }) => nodeId));
  expect(holders).toHaveLength(3 * partitions);
  expect(new Set(holders)).toEqual(new Set(ids));
  await Promise.all(nodes.map(({ stop }) => stop()));
});
