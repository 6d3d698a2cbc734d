/** Reads of history that only the repository has: the same answers as before, and what happens when the repository fails. */
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { DiskError, type Disk } from '../../../../src/lib/base/ports/disk.js';
import { nodeDisk } from '../../../../src/lib/platform/node-disk.js';
import { fetchApi } from '../../../../src/services/protocols/kafka/records/messages.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { runHere } from '../../../cli/command-runner.js';
import { definitionIn, linesIn } from '../../../services/export/support.js';
import { callsOf, commitAlone } from '../../../services/groups/support.js';
import { decodeBatches } from '../../../services/protocols/kafka/support/batches.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { kafkaOf, range, reads, textsAt } from './every-read.js';
import { positionOf, recordCount, SealingNode, textsOf } from './sealing-node.js';

const patience = { interval: 20 };
const namesIn = async (directory: string): Promise<string[]> =>
  (await readdir(directory).catch(() => [])).sort((one, other) => parseInt(one) - parseInt(other));

/** A node whose repository is a folder. Reads of its segments can be made to fail or to hang. */
async function start(flags: readonly string[] = []) {
  const repository = await temporaryDirectory();
  let wake = (): void => {};
  const bucket = { away: [] as string[], hang: undefined as Promise<void> | undefined, waiting: 0 };
  const open: Disk['open'] = async (path, mode) => {
    if (path === `${repository}/repository.json`) await bucket.hang;
    if (mode === 'read' && path.startsWith(repository) && path.includes('/segments/')) {
      bucket.waiting += 1;
      await bucket.hang;
      bucket.waiting -= 1;
      if (bucket.away.includes(path)) throw new DiskError('EIO', path, 'the bucket is away');
    }
    return nodeDisk.open(path, mode);
  };
  const node = await SealingNode.start({
    flags: [`--snapshots-repository=${repository}`, ...flags],
    disk: { ...nodeDisk, open },
  });
  onTestFinished(() => wake());
  const call = callsOf(() => node.started.node.api);
  return {
    node,
    call,
    repository,
    bucket,
    hang: () => void (bucket.hang = new Promise((resolve) => (wake = resolve))),
    wake: () => wake(),
    texts: async (name: string, options: object) =>
      Array.from(await node.client.readPage(name, options), ({ text }) => text),
    /** Has the topic's two segments evicted, and answers the paths of their objects. */
    evict: async (name: string): Promise<string[]> => {
      await node.control.sealAll();
      await node.client.streams.update(name, { localBytes: 1 });
      const env = { LOGBOOM_ADDRESS: node.started.node.addresses.grpc };
      expect(await runHere(['snapshot', 'create', '--all'], { env })).toMatchObject({ code: 0 });
      await expect.poll(() => namesIn(`${node.started.directory}/partitions/1.segments`), patience).toEqual([]);
      const cluster = (await namesIn(repository)).find((each) => /^[0-9a-f]+$/.test(each));
      const folder = `${repository}/${cluster}/1/segments`;
      return (await namesIn(folder)).map((object) => `${folder}/${object}`);
    },
  };
}

test.each([
  ['with', '1GiB'],
  ['without', '0'],
])('every read gives the same answer from the repository, %s a cache on the disk', async (_, cacheBytes) => {
  const { node, evict, texts } = await start([
    `--cold-reads-cache-bytes=${cacheBytes}`,
    '--disk-low-water-mark-bytes=0',
  ]);
  const topic = { name: 't', answers: await node.fill('t') };
  const before: Record<string, object> = {};
  for (const [what, { read }] of Object.entries(reads)) before[what] = await read(node, topic);
  const { nextPageToken: pageToken } = await node.client.readPage('t', { limit: 10 });
  expect(await evict('t')).toHaveLength(2);
  await node.restart();

  for (const [what, { read }] of Object.entries(reads)) expect(await read(node, topic), what).toEqual(before[what]);
  const repeat = await node.client.append('t', textsOf(1), { producer: positionOf(1) });
  expect(repeat).toMatchObject({ firstSeq: 3, appendTimeMs: topic.answers[1]?.appendTimeMs });
  await node.client.append('t', textsAt([recordCount]));
  expect(await texts('t', { pageToken })).toEqual(textsAt(range(10, recordCount + 1)));

  const cache = `${node.started.directory}/cold-cache`;
  await expect.poll(async () => (await namesIn(cache)).length > 0, patience).toBe(cacheBytes !== '0');
  expect(await node.started.metrics()).toMatch(/^logboom_cold_requests_total\S* [1-9]/m);
  for (const name of await namesIn(cache)) await writeFile(`${cache}/${name}`, 'damaged');
  expect(await texts('t', { fromSeq: 0 })).toEqual(textsAt(range(0, recordCount + 1)));
  await node.started.stop();
  expect(await namesIn(cache)).toEqual([]);
});

test('while the repository is away, cold reads name it and can be retried, and all else goes on', async () => {
  const { node, call, evict, texts, bucket, repository } = await start();
  await node.fill('t');
  const objects = await evict('t');
  await node.restart();
  bucket.away = objects;
  await expect(call('Read', { stream: 't', fromSeq: 0 })).rejects.toMatchObject({
    reason: 'REPOSITORY_UNAVAILABLE',
    retryable: true,
    message: expect.stringContaining(repository) as unknown,
  });
  // The repository and the object are named once each.
  await expect(call('Read', { stream: 't', fromSeq: 0 })).rejects.toThrow(/cannot read now: (?!.*snapshot repository)/);
  await node.client.append('t', textsAt([recordCount]));
  expect(await texts('t', { fromSeq: recordCount })).toEqual(textsAt([recordCount]));

  const { epoch: streamEpoch } = await node.client.streams.get('t');
  expect(await commitAlone(call, 'g', { topic: 't', streamEpoch, nextSeq: 13 })).toBe('');
  // It counts from the beginning of the segment, whose batch is eleven times 10 ms old.
  expect((await call('DescribeGroup', { group: 'g' })).shards).toMatchObject([{ lagRecords: 24, lagMs: 110 }]);

  await call('CreateExport', { definition: definitionIn(node.exportRoot, { name: 'e', topic: 't' }) });
  await expect(call('FlushExport', { name: 'e' })).rejects.toThrow(repository);
  bucket.away = objects.slice(1);
  const tailed: string[] = [];
  const onInterruption = (): void => void (bucket.away = []);
  for await (const { seq, text } of node.client.tail('t', { fromSeq: 0, onInterruption })) {
    tailed.push(text);
    if (seq === recordCount) break;
  }
  expect(bucket.away).toEqual([]);
  expect(tailed).toEqual(textsAt(range(0, recordCount + 1)));
  await expect.poll(() => call('FlushExport', { name: 'e' }), patience).toBeDefined();
  expect(linesIn(`${node.exportRoot}/e`)).toEqual(tailed.toSorted());
});

test('a repository that hangs holds up no local read, no other partition of a Kafka fetch, and no retention', async () => {
  const { node, call, evict, texts, bucket, hang, wake } = await start(['--read-in-flight-bytes=32MiB']);
  await node.fill('t');
  await evict('t');
  await node.restart();
  await node.fill('local');
  await node.client.append('t', textsAt([recordCount]));
  hang();
  // Together they ask for more than all memory for reads.
  const request = { stream: 't', fromSeq: 0, maxBytes: 8 * 2 ** 20 };
  const cold = Promise.allSettled(range(0, 8).map(() => call('Read', request)));
  let areColdDone = false;
  void cold.then(() => (areColdDone = true));
  await expect.poll(() => bucket.waiting, patience).toBeGreaterThan(0);
  expect(await texts('local', { fromSeq: 0, maxBytes: 8 * 2 ** 20 })).toHaveLength(recordCount);
  expect(await texts('t', { reverse: true, limit: 1 })).toEqual(textsAt([recordCount]));
  expect(areColdDone).toBe(false);

  const kafka = await kafkaOf(node);
  const fetchBoth = async () => {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 2 ** 20 }];
    const topics = ['t', 'local'].map((topic) => ({ topic, partitions }));
    const { responses } = await kafka.call(fetchApi, { minBytes: 1, topics });
    return responses.map(({ partitions: [answer] }) => [answer?.errorCode, decodeBatches(answer!.records).length]);
  };
  const local = [0, recordCount];
  expect(await fetchBoth()).toEqual([[0, 0], local]);
  await expect.poll(fetchBoth, { ...patience, interval: 200 }).toEqual([[ErrorCode.notLeaderOrFollower, 0], local]);

  // The limit lies in the second segment, and the first can go without a look at either.
  const { storedBytes } = await node.client.streams.get('t');
  await node.client.streams.update('t', { retentionBytes: Math.floor(storedBytes / 4) });
  const firstSeq = async (): Promise<number> => (await node.client.streams.get('t')).firstSeq;
  await expect.poll(firstSeq, patience).toBe(21);
  wake();
  await expect.poll(firstSeq, patience).toBeGreaterThan(21);
  await cold;
});

test('merged pages, HTTP reads and Kafka fetches that wait for it leave their memory to local ones', async () => {
  const { node, call, evict, bucket, hang, wake } = await start(['--read-in-flight-bytes=16MiB', '--api-enabled']);
  await node.fill('t');
  await evict('t');
  await node.client.topics.update('t', { shards: 2 });
  await node.restart();
  await node.client.topics.create('local', { shards: 2 });
  await node.client.append('local', textsAt([0]));
  const merged = async (topic: string) => (await call('ReadTopic', { topic, maxBytes: 4 * 2 ** 20 })).recordCount;
  const overHttp = async (topic: string) => {
    const url = `${node.started.node.addresses.api}/v1/topics/${topic}/records?shard=0`;
    return ((await (await fetch(url)).json()) as { records: unknown[] }).records.length;
  };
  const fetched = async (topic: string) => {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 2 ** 20 }];
    const { responses } = await (await kafkaOf(node)).call(fetchApi, { topics: [{ topic, partitions }] });
    return decodeBatches(responses[0]!.partitions[0]!.records).length;
  };
  hang();
  let ended = 0;
  // Each kind asks for more than all of its memory.
  const cold = [merged, overHttp, fetched].flatMap((read) =>
    range(0, read === fetched ? 9 : 5).map(() => read('t').finally(() => (ended += 1))),
  );
  await expect.poll(() => bucket.waiting, patience).toBeGreaterThan(0);
  await pause(300);
  expect(await Promise.all([merged, overHttp, fetched].map((read) => read('local')))).toEqual([1, 1, 1]);
  expect(ended).toBe(0);
  wake();
  expect((await Promise.all(cold)).slice(0, 10)).toEqual(range(0, 10).map(() => recordCount));
});

test.each([
  ['missing', (object: string) => rm(object)],
  ['damaged', async (object: string) => writeFile(object, (await readFile(object)).fill(7, 20, 40))],
])('an object that is %s is an error that names its seqs, and the others are read', async (_, harm) => {
  const { node, call, evict, texts } = await start(['--trim-delay-ms=0', '--trim-margin-entries=0']);
  await node.fill('t');
  const [, second] = await evict('t');
  // The log must not have the records, or it would rebuild the segment. The trim point is stored with the next write.
  const { archivedLsn } = await node.client.cluster.createSnapshot(1);
  await expect.poll(async () => (await node.client.cluster.trim(1)).trimPoint, patience).toBe(archivedLsn);
  await node.client.streams.create('other');
  await node.restart();
  await harm(second!);
  const page = await node.client.readPage('t', { fromSeq: 0 });
  expect(Array.from(page, ({ text }) => text)).toEqual(textsAt(range(0, 21)));
  await expect(node.client.readPage('t', { pageToken: page.nextPageToken })).rejects.toMatchObject({
    reason: 'DATA_CORRUPT',
    message: expect.stringContaining('seqs 21 to 35') as unknown,
  });
  await expect(call('GetContext', { stream: 't', seq: 30 })).rejects.toMatchObject({
    facts: { from_seq: 21, to_seq: 36 },
  });
  await node.client.append('t', textsAt([recordCount]));
  expect(await texts('t', { fromSeq: recordCount })).toEqual(textsAt([recordCount]));
});

test('a read just after a start waits until the node has reached the repository', async () => {
  const { node, call, evict, hang, wake } = await start();
  await node.fill('t');
  await evict('t');
  hang();
  await node.restart();
  const read = call('Read', { stream: 't', fromSeq: 0 });
  setTimeout(wake, 500);
  expect((await read).recordCount).toBeGreaterThan(0);
});
