/** Three real nodes keep ten times what their disks may in a real S3 server, through kills, a replacement and a restore. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { runProcess } from '../../cli/command-runner.js';
import { KafkaClient } from '../../services/protocols/kafka/support/kafka-client.js';
import { fetchOne } from '../../services/protocols/kafka/support/record-calls.js';
import { eventually, patienceMs } from '../../support/patience.js';
import { isSoak, rounds } from '../../support/rounds.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { freePorts } from '../support/free-ports.js';
import { settled } from '../support/placement.js';
import { S3Server, s3ServerBinary } from '../support/s3-server.js';
import { segmentFiles } from '../support/sealed-history.js';
import type { ServerHost } from '../support/server-process.js';
import { patient, replicaOn, settingsWith, until } from '../support/written-cluster.js';

const topic = 'web';
const localBytes = rounds(256, 4096) * 1024;
const [batchRecords, noiseBytes] = [40, 1000];
/** Noise does not compress, so the segments hold at least eleven times the limit. */
const batches = Math.ceil((12 * localBytes) / (batchRecords * noiseBytes));
const records = batches * batchRecords;
const stages = rounds(2, 8);

const lineOf = (seq: number): string =>
  `record-${seq}- ${createHash('shake256', { outputLength: noiseBytes }).update(`${seq}`).digest('base64')}`;
const sizeOf = (file: string): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;
const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);
const segmentBytesOn = (host: ServerHost): number => sum(segmentFiles(host).map(sizeOf));

async function append(client: LogboomClient, from: number, to: number): Promise<void> {
  for (let batch = from; batch < to; batch++) {
    const firstRecordNumber = batch * batchRecords;
    const lines = Array.from({ length: batchRecords }, (_, at) => lineOf(firstRecordNumber + at));
    await client.append(topic, lines, { producer: { id: 'fill', firstRecordNumber } });
  }
}

async function expectWithinLimit(cluster: ClusterHosts, client: LogboomClient): Promise<void> {
  const mostBytes = async (): Promise<number> => {
    await client.cluster.createSnapshot(1);
    return Math.max(...cluster.hosts.map(segmentBytesOn));
  };
  await expect.poll(mostBytes, { interval: 500 }).toBeLessThanOrEqual(localBytes);
}

/** Each record once and in order, without holding them all. */
async function expectEachOnce(how: string, lines: AsyncIterable<{ readonly text: string }>): Promise<void> {
  let seq = 0;
  for await (const { text } of lines) {
    if (text !== lineOf(seq)) expect.fail(`${how} gives ${text.slice(0, 20)} for seq ${seq}`);
    seq += 1;
  }
  expect(seq, how).toBe(records);
}

async function* byKafka(port: number): AsyncIterable<{ text: string }> {
  const kafka = await KafkaClient.connect(`127.0.0.1:${port}`);
  for (let offset = 0, end = 1; offset < end;) {
    const { errorCode, values, highWatermark } = await fetchOne(kafka, topic, offset, { maxWaitMs: 1000 });
    if (errorCode !== 0) continue;
    yield* values.map((text) => ({ text }));
    [offset, end] = [offset + values.length, Number(highWatermark)];
  }
}

async function* bySearch(client: LogboomClient): AsyncIterable<{ text: string }> {
  for (let pageToken: string | undefined; ;) {
    const page = await client.search.page(`{topic="${topic}"} |= "record-"`, {
      reverse: false,
      limit: 1000,
      pageToken,
    });
    yield* page.hits;
    if (page.nextPageToken === undefined) return;
    pageToken = page.nextPageToken;
  }
}

async function expectAllRead(host: ServerHost, kafkaPort: number): Promise<void> {
  const client = host.client({ ...patient, deadlineMs: patienceMs });
  await expectEachOnce('read', client.read(topic));
  await expectEachOnce('Kafka', byKafka(kafkaPort));
  await expectEachOnce('search', bySearch(client));
  const counted = `SELECT count(*) AS n, count(DISTINCT seq) AS d FROM ${topic} WHERE line LIKE 'record-' || seq || '- %'`;
  expect((await client.sql.query(counted)).rows).toEqual([{ n: records, d: records }]);
}

/** Returns each node's report on the partition. */
async function restoreAll(cluster: ClusterHosts, ...firstFlags: string[]): Promise<unknown[]> {
  const reports: unknown[] = [];
  let join = firstFlags;
  for (const [at, host] of cluster.hosts.entries()) {
    cluster.wipe(at + 1);
    const config = path.join(host.directory, `server-${host.port}.json`);
    const restored = await runProcess(['snapshot', 'restore', '--config', config, '--output', 'json', ...join]);
    expect(restored.code, restored.errors).toBe(0);
    join = ['--join', (JSON.parse(restored.text.split('\n')[0]!) as { cluster_id: string }).cluster_id];
    expect(segmentFiles(host)).toEqual([]);
    reports.push(JSON.parse(restored.text.split('\n')[1]!));
  }
  return reports;
}

/** Appends all batches but the last to a new cluster, whose leader is killed in every second stage. */
async function filledCluster() {
  const server = await S3Server.start();
  const sealing = { segmentBytes: localBytes / 2, intervalMs: 50 };
  const settings = { ...settingsWith(server.repositoryUrl('logs')), partitions: 1, sealing };
  const cluster = await ClusterHosts.make({ ...settings, retention: { checkIntervalMs: 100 } });
  const kafkaPorts = (await freePorts(3)) - 1;
  for (const [at, host] of cluster.hosts.entries())
    host.settings = { ...host.settings, kafka: { enabled: true, port: kafkaPorts + at + 1 } };
  await cluster.start();
  const client = cluster.client(patient);
  // The topic will be over half of its retention, so counting both tiers would delete records.
  const limits = { localBytes, retentionBytes: Math.ceil(1.5 * records * lineOf(0).length), ifNotExists: true };
  await expect.poll(() => client.topics.create(topic, { ...limits, ifNotExists: true })).toBeDefined();

  for (let stage = 0; stage < stages; stage++) {
    const [from, to] = [stage, stage + 1].map((each) => Math.floor((each * (batches - 1)) / stages));
    const middle = (from! + to!) >> 1;
    await append(client, from!, middle);
    const victim = cluster.node(await cluster.leaderOf(1, client));
    await Promise.all([append(client, middle, to!), stage % 2 === 1 && victim.process.kill()]);
    await cluster.start();
    await expectWithinLimit(cluster, client);
  }
  const { clusterId } = await client.cluster.describe();
  const folder = server.pathOf(`logs/${clusterId}/1/segments`);
  expect(sum(readdirSync(folder).map((name) => sizeOf(path.join(folder, name))))).toBeGreaterThan(10 * localBytes);
  return { server, cluster, client, clusterId, kafkaPorts };
}

test.skipIf(s3ServerBinary === undefined)(
  'history that has left the disks of three nodes is read once by every reader, and restored except for a damaged object',
  { timeout: 4 * patienceMs },
  async () => {
    const { server, cluster, client, clusterId, kafkaPorts } = await filledCluster();
    await append(client, batches - 1, batches);
    await expectAllRead(cluster.node(1), kafkaPorts + 1);

    await client.cluster.createSnapshot(1);
    await cluster.killAll();
    const folder = server.pathOf(`logs/${clusterId}/1/segments`);
    const ids = [...new Set(readdirSync(folder).map((name) => parseInt(name)))].sort((one, other) => one - other);
    for (const name of readdirSync(folder).filter((each) => parseInt(each) === ids[2])) {
      const bytes = readFileSync(path.join(folder, name));
      writeFileSync(path.join(folder, name), bytes.with(100, bytes[100]! ^ 1));
    }
    const reports = (await restoreAll(cluster, '--allow-missing')) as {
      lost: { from_seq: number; to_seq: number }[];
    }[];
    const { lost } = reports[0]!;
    expect(lost).toMatchObject([{ topic, shard: 0, segment: ids[2], is_given_up: true }]);
    expect(reports).toMatchObject([{ lost }, { lost }, { lost }]);
    const { from_seq: fromSeq, to_seq: toSeq } = lost[0]!;
    expect(toSeq - fromSeq).toBeLessThan(records / 10);

    rmSync(server.pathOf(`logs/${clusterId}`), { recursive: true });
    await cluster.start();
    const restored = cluster.client({ ...patient, deadlineMs: patienceMs });
    const read: string[] = [];
    for await (const record of restored.read(topic)) read.push(record.lost ? 'lost' : record.text);
    const wrongSeq = read.findIndex((text, seq) => text !== (seq >= fromSeq && seq < toSeq ? 'lost' : lineOf(seq)));
    expect([read.length, wrongSeq]).toEqual([records, -1]);
    // A snapshot is confirmed only if the replicas have declared the same segment lost.
    await expectWithinLimit(cluster, restored);
  },
);

test.runIf(isSoak && s3ServerBinary !== undefined)(
  'three nodes hold ten times what their disks may; one is replaced; all are restored; every record is read once',
  { timeout: 20 * patienceMs },
  async () => {
    const { server, cluster, client, clusterId, kafkaPorts } = await filledCluster();

    // With another node down, the last batch is committed only if the new one votes and stores.
    const leader = await cluster.leaderOf(1, client);
    const [replaced, other] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
    await until(client, 'the log is trimmed', ({ replicas }) => replicas.every(({ trimPoint }) => trimPoint > 0));
    const newcomer = await cluster.beginAnew(replaced, client);
    await cluster.ready();
    await settled(client, (onNode) => onNode.get(replaced) === 1);
    await until(client, 'the new node follows', (partition) => replicaOn(partition, replaced)?.role === 'follower');
    await cluster.node(other).process.kill();
    await append(client, batches - 1, batches);
    expect(segmentBytesOn(newcomer)).toBeLessThanOrEqual(2 * localBytes);
    await cluster.start();
    await eventually(() => client.cluster.transferLeadership(1, { node: replaced }));
    await expectAllRead(newcomer, kafkaPorts + replaced);

    for (const id of [0, 1]) await client.cluster.createSnapshot(id);
    await cluster.killAll();
    await restoreAll(cluster);
    // The new cluster needs nothing of the old one.
    rmSync(server.pathOf(`logs/${clusterId}`), { recursive: true });
    await cluster.start();
    await expectAllRead(cluster.node(1), kafkaPorts + 1);
    await expectWithinLimit(cluster, cluster.client(patient));
  },
);
