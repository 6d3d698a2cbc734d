import { readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { expect, it } from 'vitest';
import { startTestNode, type TestNode } from '../../../support/test-node.js';
import { indexCaughtUp } from '../naive/comparison.js';
import { derivedFilesIn } from './derived-files.js';

const flags = ['--query-block-bytes=4KiB', '--query-index-interval-ms=10'];
const patiently = { interval: 20 };

const metric = async (node: TestNode, name: string): Promise<number> =>
  Number(new RegExp(`^logboom_index_${name}(?:{.*})? (\\S+)$`, 'm').exec(await node.metrics())?.[1] ?? 0);

it('indexes behind the appends, again when the folder is lost, and not after the stream is deleted', async () => {
  const node = await startTestNode({ flags });
  const root = path.join(node.directory, 'search-index');
  await node.call('createStream', { name: 'web' });
  for (let batch = 0; batch < 5; batch += 1) await node.append('web', [`${batch}`.repeat(4096), 'second']);
  await indexCaughtUp(node);
  await node.append('web', ['too little for a file']);
  await expect.poll(() => metric(node, 'blocks'), patiently).toBeGreaterThanOrEqual(5);
  await expect.poll(() => metric(node, 'unindexed_records'), patiently).toBe(1);
  expect(await metric(node, 'bytes')).toBeGreaterThan(1000);

  await indexCaughtUp(node);
  rmSync(root, { recursive: true });
  await expect.poll(() => derivedFilesIn(node.directory).length, patiently).toBe(1);
  expect(await metric(node, 'rebuilds_total')).toBeGreaterThan(0);

  await node.call('deleteStream', { name: 'web' });
  await expect.poll(() => readdirSync(`${root}/0-0-0`), patiently).toEqual([]);
  await expect.poll(() => metric(node, 'blocks'), patiently).toBe(0);
});
