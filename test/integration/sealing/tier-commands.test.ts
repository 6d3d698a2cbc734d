/** Local limits as an operator meets them: the commands, the HTTP API, and what `status` says of the history. */
import { readdirSync, renameSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { freePorts } from '../support/free-ports.js';
import { startLocalNode } from '../support/local-node.js';
import { restlessSettings } from '../support/server-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

async function start(settings: object = {}) {
  const directory = temporaryDirectory();
  const repository = path.join(directory, 'repository');
  const sealing = { merge: false, segmentBatches: 2, intervalMs: 20 };
  const all = { ...restlessSettings, partitions: 1, sealing, snapshots: { repository }, ...settings };
  const { node, client } = await startLocalNode(path.join(directory, 'data'), all);
  const run = (line: string) => runHere(line.split(' '), { env: { LOGBOOM_ADDRESS: node.addresses.grpc } });
  const files = (): string[] => readdirSync(path.join(directory, 'data', 'partitions', '1.segments'));
  return { client, run, repository, files };
}

test('the commands say what a change of the limits means, and show where the history is', async () => {
  const { client, run, repository, files } = await start({ trim: { delayMs: 0, marginEntries: 0 } });
  await run('topic create web --retention-age 30d');
  for (let batch = 0; batch < 6; batch++)
    await client.append(
      'web',
      Array.from({ length: 100 }, (_, at) => `request ${100 * batch + at} was served`),
    );
  await eventually(async () => expect((await client.streams.get('web')).sealedRecords).toBe(600));
  const { diskBytes = 0 } = await client.streams.get('web');
  expect((await run('topic describe web')).text).not.toMatch(/local|repository/);

  const onlyCopy = 'the snapshot repository becomes the only copy of the history of web beyond';
  expect((await run('topic update web --local-bytes 1B --dry-run')).errors).toContain(
    `with this change, ${onlyCopy} 1 B`,
  );
  expect(await client.topics.get('web')).not.toHaveProperty('localBytes');
  const { errors } = await run('topic update web --local-bytes 1B --local-age 60d');
  expect(errors).toContain(onlyCopy);
  expect(errors).toContain('the local age has no effect, because retention deletes records after 30d');
  await run('snapshot create --all');
  await eventually(async () =>
    expect(await client.streams.get('web')).toMatchObject({ diskBytes: 0, remoteBytes: diskBytes }),
  );
  await eventually(() => expect(files()).toEqual([]));
  const { text } = await run('topic describe web');
  expect(text).toMatch(/^on disk +0 B\nrepository only [\d.]+ KiB$/m);
  expect(text).toMatch(/^local age +60d 0h\nlocal bytes +1 B per shard$/m);
  await eventually(async () => {
    const [replica] = (await client.cluster.partitions())[0]?.replicas ?? [];
    expect(replica?.sealing).toMatchObject({ localBytes: 0, remoteBytes: diskBytes, tieredStreams: 1 });
  });
  expect(await run('status')).toMatchObject({ code: 0 });

  // The log must not have the records, or it would rebuild the segments. The trim point is stored with the next write.
  await eventually(async () => expect((await client.cluster.trim(1)).trimPoint).toBeGreaterThan(0));
  await run('topic create other');

  const objects = readdirSync(repository, { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.includes('/segments/'),
  );
  expect(objects).toHaveLength(3);
  const [kept, aside] = [
    (name: string) => path.join(repository, name),
    (at: number) => path.join(repository, '..', `${at}`),
  ];
  objects.forEach((name, at) => renameSync(kept(name), aside(at)));
  await client.append('web', ['one more']);
  await eventually(async () => {
    await run('snapshot create --all');
    const status = await run('status');
    for (const seqs of ['0 to 199', '200 to 399', '400 to 599'])
      expect(status.text).toContain(`blocked: seqs ${seqs} of topic web cannot be read`);
    expect(status.code).toBe(1);
  });
  const asJson = await run('status -o json');
  expect(JSON.parse(asJson.text)).toMatchObject({
    findings: { 0: { code: 'SEGMENT_LOST', details: { stream: 'web', from_seq: '0' } } },
  });
  expect(asJson.code).toBe(1);

  objects.forEach((name, at) => renameSync(aside(at), kept(name)));
  await client.append('web', ['and another']);
  await eventually(async () => {
    await run('snapshot create --all');
    expect(await run('status')).toMatchObject({ code: 0 });
  });

  expect((await run('topic update web --local-bytes 0')).errors).toMatch(
    /within the new limits returns .* up to [\d.]+ KiB/,
  );
  await eventually(async () => expect(await client.streams.get('web')).not.toHaveProperty('remoteBytes'));
  expect(files().length).toBeGreaterThanOrEqual(3);
  await run('stream update web --local-bytes 1B');
  await eventually(async () => expect((await client.streams.get('web')).remoteBytes).toBeGreaterThanOrEqual(diskBytes));
  expect((await run('stream update web --local-bytes 0 --local-age 0')).errors).toMatch(
    /the history of web returns to the disks in the background: [\d.]+ KiB for each copy/,
  );
});

test('a new topic tells of the default that it got, and the HTTP API sets and removes limits', async () => {
  const port = await freePorts(1);
  const { run } = await start({ newTopics: { localAgeMs: '2d' }, api: { enabled: true, port } });
  expect((await run('topic create web')).errors).toContain('only copy of the history of web beyond 2d');
  expect((await run('topic create local --local-age 0 --retention-age 0')).errors).toBe('');
  expect((await run('stream create plain --local-bytes 50GiB')).errors).toContain('beyond 50.0 GiB');

  const configAfter = async (method: string, route: string, body: object): Promise<object> => {
    const response = await fetch(`http://127.0.0.1:${port}/v1/${route}`, { method, body: JSON.stringify(body) });
    return ((await response.json()) as { config: object }).config;
  };
  expect(await configAfter('POST', 'topics', { name: 'app', local_bytes: 9 })).toMatchObject({
    local_age_ms: 2 * 86_400_000,
    local_bytes: 9,
  });
  const config = await configAfter('PATCH', 'topics/app', { local_age_ms: 0 });
  expect(config).toMatchObject({ local_bytes: 9 });
  expect(config).not.toHaveProperty('local_age_ms');
});

test('status fails from a read that misses the repository until one succeeds', async () => {
  const { client, run, repository, files } = await start();
  await run('topic create web --local-bytes 1B');
  await client.append('web', ['a'.repeat(1000)]);
  await client.append('web', ['b'.repeat(1000)]);
  await eventually(async () => {
    await run('snapshot create --all');
    expect((await client.streams.get('web')).remoteBytes).toBeGreaterThan(0);
    expect(files()).toEqual([]);
  });
  renameSync(repository, `${repository}.away`);
  await eventually(async () => {
    await run('read web');
    expect(await run('status')).toMatchObject({
      code: 1,
      errors: expect.stringContaining('cannot be read now') as string,
    });
  });
  renameSync(`${repository}.away`, repository);
  await eventually(async () => {
    expect(await run('read web')).toMatchObject({ code: 0 });
    expect(await run('status')).toMatchObject({ code: 0 });
  });
});
