/** Sealing as an operator meets it: an old backlog on a nearly full disk, falling behind, failing, and a file that is lost. */
import { createHash } from 'node:crypto';
import { readdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { isLogboomError, LogboomClient } from '../../../src/client/index.js';
import { eventually } from '../../support/patience.js';
import { readStream } from '../support/contents.js';
import { startLocalNode } from '../support/local-node.js';
import { restlessSettings, ServerHost } from '../support/server-process.js';
import { mountSmallFileSystem } from '../support/small-file-system.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const mib = 2 ** 20;
const settings = { ...restlessSettings, partitions: 1, trim: { mode: 'persisted' } };
const linesFrom = (from: number, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `request ${from + at} was served from the cache`.padEnd(100, '.'));
const valuesOf = async (client: LogboomClient): Promise<string[]> =>
  (await readStream(client, 'app')).values.map(String);
const findingsOf = async (client: LogboomClient) =>
  (await client.cluster.diagnose()).findings.filter(({ code }) => /^SEALING|^SEGMENT/.test(code));

async function appendBatches(client: LogboomClient, from: number, batches: number, lines: number): Promise<number> {
  for (let batch = 0; batch < batches; batch++) await client.append('app', linesFrom(from + batch * lines, lines));
  return from + batches * lines;
}

test('a backlog is sealed on a disk that refuses appends, although its files alone would not fit', async (context) => {
  const mountPoint = path.join(temporaryDirectory(), 'small');
  const refusal = mountSmallFileSystem(mountPoint, 320 * mib);
  if (refusal !== undefined) return context.skip(refusal);
  const freeBytes = (): number => statfsSync(mountPoint).bavail * statfsSync(mountPoint).bsize;
  const host = await ServerHost.make(settings, { dataDirectory: path.join(mountPoint, 'data') });
  await host.start({ sealing: { enabled: false } });
  const client = host.client({ codec: 'none' });
  await client.streams.create('app');
  // Their files take 6 MiB, and sealing may use 5.
  const values = Array.from({ length: 4000 }, (_, at) =>
    createHash('shake256', { outputLength: 1000 }).update(`${at}`).digest('hex').padEnd(4000, '.'),
  );
  // Small batches lie in the database, and large ones in blob files.
  for (let at = 0; at < values.length;) await client.append('app', values.slice(at, (at += at < 3300 ? 3 : 50)));
  await host.process.stop();
  writeFileSync(path.join(mountPoint, 'filler'), Buffer.alloc(freeBytes() - 7 * mib));

  await host.start({
    disk: { lowWaterMarkBytes: '8MiB', checkIntervalMs: 100 },
    // Neither timer comes in time.
    stateStore: { ...settings.stateStore, flushAgeMs: '10min' },
    retention: { checkIntervalMs: '1h' },
    sealing: { segmentBytes: '1MiB', intervalMs: 50 },
  });
  await host.process.logged('the disk has reached its low-water mark: appends are refused until there is space');
  await host.process.logged('sealing a backlog of history');
  await host.process.logged('the backlog of history is sealed');
  await host.process.logged('the disk has space again: appends are accepted');
  expect(await valuesOf(client)).toEqual(values);
  const { sealedRecords, diskBytes, storedBytes } = await client.streams.get('app');
  expect(sealedRecords).toBeGreaterThan(3500);
  expect(diskBytes).toBeLessThan(0.7 * storedBytes);
  const metrics = await host.metrics();
  expect(metrics.sum('logboom_sealing_segments_total')).toBeGreaterThan(10);
  expect(metrics.sum('logboom_sealing_failures_total')).toBe(0);
});

test('appends wait for sealing that is slow, but not for an old backlog or for sealing that fails', async () => {
  const directory = path.join(temporaryDirectory(), 'data');
  const before = await startLocalNode(directory, { ...settings, sealing: { enabled: false } });
  await before.client.streams.create('app');
  let sent = await appendBatches(before.client, 0, 60, 100);
  await before.stop();

  let builds: 'slow' | 'failing' | 'quick' = 'slow';
  const sha256 = async (bytes: Uint8Array): Promise<string> => {
    if (builds === 'slow') await pause(200);
    if (builds === 'failing') throw new Error('the hash is broken');
    return createHash('sha256').update(bytes).digest('hex');
  };
  const sealing = { segmentBytes: '16KiB', backlogGrowthBytes: '100KiB', intervalMs: 20 };
  const { node, client } = await startLocalNode(directory, { ...settings, sealing }, { environment: { sha256 } });
  const hasty = new LogboomClient({ address: node.addresses.grpc, codec: 'none', retry: { attemptsMax: 1 } });
  onTestFinished(() => hasty.close());
  await eventually(async () => expect((await client.streams.get('app')).sealedRecords).toBeGreaterThan(0));
  expect(await findingsOf(client)).toMatchObject([{ code: 'SEALING_UNDER_WAY', severity: 'note' }]);
  sent = await appendBatches(hasty, sent, 5, 100);

  await eventually(async () => {
    const outcome = await appendBatches(hasty, sent, 1, 3000).catch((error: unknown) => error);
    if (typeof outcome === 'number') sent = outcome;
    expect(isLogboomError(outcome, 'QUEUE_FULL') && outcome.facts['limit']).toBe('sealing.backlogGrowthBytes');
  });
  expect(await findingsOf(client)).toMatchObject([{ code: 'SEALING_BEHIND', what: /slowed down/ }]);

  builds = 'failing';
  await eventually(async () =>
    expect(await findingsOf(client)).toMatchObject([
      { code: 'SEALING_FAILED', details: { cause: 'the hash is broken' } },
    ]),
  );
  sent = await appendBatches(hasty, sent, 5, 100);

  builds = 'quick';
  sent = await appendBatches(client, sent, 5, 100);
  await eventually(async () => expect(await findingsOf(client)).toEqual([]));
  expect(await valuesOf(client)).toEqual(linesFrom(0, sent));
});

test('status names the records of a file that is lost, and files go with their records', async () => {
  const directory = path.join(temporaryDirectory(), 'data');
  const sealing = { merge: false, segmentBatches: 2, intervalMs: 20, scrubIntervalMs: 100 };
  const before = await startLocalNode(directory, { ...settings, sealing });
  await before.client.streams.create('app');
  await appendBatches(before.client, 0, 6, 100);
  // The log must not have the records any more. Its trim point is stored with the next write, and a restart empties its cache.
  await before.client.cluster.trim(1);
  await before.client.streams.create('other');
  await before.stop();
  const { client } = await startLocalNode(directory, { ...settings, sealing });
  await eventually(async () => expect((await client.streams.get('app')).sealedRecords).toBe(600));
  const [replica] = (await client.cluster.partitions())[0]?.replicas ?? [];
  expect(replica?.sealing).toMatchObject({ segments: 3, fileBytes: (await client.streams.get('app')).diskBytes });
  expect(replica?.storeBytes).toBeGreaterThan(replica?.sealing?.fileBytes ?? Infinity);

  const folder = path.join(directory, 'partitions', '1.segments');
  const [first = ''] = readdirSync(folder).toSorted((left, right) => parseInt(left) - parseInt(right));
  // While the store has the batches, the file is built again.
  await eventually(async () => {
    rmSync(path.join(folder, first), { force: true });
    expect(await findingsOf(client)).toMatchObject([
      { code: 'SEGMENT_MISSING', details: { stream: 'app', from_seq: '0', to_seq: '200', count: '1' } },
    ]);
  });

  const { storedBytes } = await client.streams.get('app');
  await client.streams.update('app', { retentionBytes: Math.ceil(0.4 * storedBytes) });
  await eventually(async () => expect(await findingsOf(client)).toEqual([]));
  await eventually(() => expect(readdirSync(folder)).toHaveLength(1));
  expect(await client.streams.get('app')).toMatchObject({ sealedRecords: 200 });
  await client.streams.delete('app');
  await eventually(() => expect(readdirSync(folder)).toEqual([]));
});
