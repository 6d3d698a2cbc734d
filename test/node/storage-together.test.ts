/** Paged snapshots, an erasure, a restore and merging meet on one node. */
import { readdir } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient } from '../../src/client/index.js';
import { pagesOf } from '../../src/core/snapshot/format/manifest.js';
import type { Manifest } from '../../src/core/snapshot/index.js';
import { runHere } from '../cli/command-runner.js';
import { MockGcs } from '../support/mock-gcs.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { startTestNode } from '../support/test-node.js';

const patiently = { timeout: 120_000, interval: 300 };
const linesIn = (text: string): string[] => text.match(/line \d+\./g) ?? [];
const clusterFlags = (bucket: MockGcs): string[] => [
  '--partitions=1',
  `--snapshots-repository=${bucket.location('s')}`,
];
const contentsOf = (bucket: MockGcs, pattern: RegExp): string[] =>
  [...bucket.objects].filter(([name]) => pattern.test(name)).map(([, { content }]) => String(content));

async function start(bucket: MockGcs, directory: string, merges: boolean) {
  const flags = [
    ...clusterFlags(bucket),
    `--export-allowed-locations=${bucket.location('lake')}`,
    '--state-store-flush-age-ms=100',
    '--sealing-segment-batches=1',
    '--sealing-segment-bytes=4KiB',
    '--sealing-interval-ms=50',
    '--sealing-merge-interval-ms=1500',
    `--sealing-merge=${merges}`,
  ];
  const started = await startTestNode({ directory, flags });
  const address = started.node.addresses.grpc;
  const client = new LogboomClient({ address });
  onTestFinished(() => client.close());
  await expect.poll(() => client.cluster.listSnapshots(1)).toBeDefined();
  const run = async (...args: string[]): Promise<string> => {
    const result = await runHere(args, { env: { LOGBOOM_ADDRESS: address } });
    expect(result.code, `${args.join(' ')}: ${result.errors}`).toBe(0);
    return result.text;
  };
  const segments = async () => (await client.cluster.partitions())[0]?.replicas[0]?.sealing?.segments;
  return { client, run, segments, stop: () => started.stop() };
}

test('a history that is restored from pages after an erasure reads the same while it is merged', async () => {
  const bucket = await MockGcs.start();
  for (const [name, value] of Object.entries(bucket.variables)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const directory = await temporaryDirectory();
  const kept = { cold: [] as string[], warm: [] as string[] };

  const first = await start(bucket, `${directory}/first`, false);
  await first.client.topics.create('cold', { localBytes: 1 });
  await first.client.topics.create('warm');
  for (let index = 0; index < 640; index += 1) {
    const topic = index % 4 === 0 ? 'cold' : 'warm';
    if (index !== 8) kept[topic].push(`line ${index}.`);
    await first.client.append(topic, [`line ${index}.`]);
  }
  await expect.poll(first.segments, patiently).toBe(640);
  for (const partition of [0, 1]) await first.client.cluster.createSnapshot(partition);
  await expect.poll(() => readdir(`${directory}/first/partitions/1.segments`), patiently).toHaveLength(480);
  await first.run('erase', '{topic="cold"} |= "line 8."', '--yes', '--wait');
  await first.client.cluster.createSnapshot(1);
  await first.stop();
  const manifests = contentsOf(bucket, /\/1\/manifests\//).map((text) => JSON.parse(text) as Manifest);
  expect(pagesOf(manifests.sort((a, b) => b.lsn - a.lsn)[0]!.chunks)).not.toEqual([]);

  const restore = ['snapshot', 'restore', ...clusterFlags(bucket), `--data-dir=${directory}/second`];
  expect(await runHere(restore, { env: bucket.variables })).toMatchObject({ code: 0 });
  const { client, run, segments } = await start(bucket, `${directory}/second`, true);
  let exportCount = 0;
  const readers: Record<string, (topic: string) => Promise<string>> = {
    // One page fetches up to 160 segments in turn, which on a busy machine outlasts the default deadline.
    read: (topic) => run('read', topic, '--limit', '1000', '--deadline', '2m'),
    search: (topic) => run('search', topic, 'line', '--limit', '1000'),
    sql: async (topic) => JSON.stringify((await client.sql.query(`SELECT line FROM ${topic}`)).rows),
    export: async (topic) => {
      const name = `e${exportCount++}`;
      const location = bucket.location(`lake/${name}`);
      await client.exports.create(name, { topic, format: 'json', compression: 'none', location });
      await client.exports.flush(name);
      await client.exports.delete(name);
      return contentsOf(bucket, new RegExp(`^lake/${name}/.*\\.jsonl$`)).join('');
    },
  };
  /** The last round begins after the segments were merged. */
  const untilMerged = async (round: () => Promise<unknown>): Promise<void> => {
    while (((await segments()) ?? Infinity) >= 60) {
      await round();
      await sleep(500);
    }
    await round();
  };
  const checks = Object.entries(readers).map(([way, read]) => async () => {
    for (const [topic, lines] of Object.entries(kept))
      expect(linesIn(await read(topic)).toSorted(), `${way} of ${topic}`).toEqual(lines.toSorted());
  });
  await Promise.all([...checks, () => client.cluster.createSnapshot(1)].map(untilMerged));
}, 300_000);
