/** A node whose snapshots and exports go to a mock of Google Cloud Storage. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import { MockGcs } from '../../support/mock-gcs.js';
import { startTestNode } from '../../support/test-node.js';

test('a snapshot is stored and listed, and an export writes only to the endpoint that is allowed', async () => {
  const mock = await MockGcs.start();
  for (const [name, value] of Object.entries(mock.variables)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const flags = [
    `--snapshots-repository=${mock.location('snapshots')}`,
    `--export-allowed-locations=${mock.location('lake')}`,
  ];
  const { node } = await startTestNode({ flags });
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  await client.topics.create('web');
  await client.append('web', ['a line']);

  const { partition } = await client.streams.get('web');
  await expect.poll(() => client.cluster.createSnapshot(partition)).toBeDefined();
  expect((await client.cluster.listSnapshots(partition)).snapshots).toHaveLength(1);

  const definition = { topic: 'web', format: 'json', compression: 'none' } as const;
  const location = `gs://${mock.bucket}/lake/web`;
  const other = await MockGcs.start();
  await expect(
    client.exports.create('e', { ...definition, location: other.location('lake/web') }),
  ).rejects.toMatchObject({
    reason: 'EXPORT_LOCATION_NOT_ALLOWED',
  });
  await client.exports.create('e', { ...definition, location });
  await client.exports.flush('e');
  const exported = (): string[] =>
    [...mock.objects].flatMap(([name, { content }]) => (/^lake\/web\/.*\.jsonl$/.test(name) ? String(content) : []));
  await expect.poll(exported).toEqual([expect.stringContaining('"a line"')]);
});
