/**
 * Compares three nodes that have very many segments in one partition with three that have 1,000. All files are in the repository.
 * Sealing so many would take hours, so the descriptors of a small history are cut into pieces while the nodes are stopped.
 *
 *     npm run bench:descriptors -- [--segments 1000000] [--topics 500] [--profile DIRECTORY]
 */
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { LogboomClient } from '../../src/client/index.js';
import { LevelDbProvider, openStateStore } from '../../src/core/state-store/index.js';
import { directoryStampKey, segmentKey } from '../../src/core/streams/format/keys.js';
import { encodeSegmentValue, forEachDescriptor, type SealedSegment } from '../../src/core/streams/index.js';
import { nodeClock } from '../../src/lib/platform/node-clock.js';
import { nodeEnvironmentParts } from '../../src/lib/platform/node-environment.js';
import { ClusterProcesses, type ClusterNode } from '../support/cluster-process.js';
import { say } from './sides.js';

const { values } = parseArgs({
  options: {
    segments: { type: 'string', default: '100000' },
    topics: { type: 'string', default: '1' },
    profile: { type: 'string' },
  },
});
const [few, many] = [1000, Number(values.segments)];
const topics = Array.from({ length: Number(values.topics) }, (_, at) => `old-${at}`);
if (many % few !== 0 || few % topics.length !== 0)
  throw new Error('--segments must be a multiple of 1000, and --topics must divide 1000');
const topicRecords = many / topics.length;
const topicSegments = Math.ceil(topicRecords / 25_000);
const rounds = { snapshots: 10, starts: 5, queries: 21 };

const contentOf = (id: number): string => `segment ${id}`;
const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);
const median = (numbers: readonly number[]): number => numbers.toSorted((a, b) => a - b)[numbers.length >> 1]!;

/**
 * Each node loads this code. On a signal it logs its heap with its typed arrays, after a collection, and its requests so far.
 * The repository is a directory, so a request is a call of the file system on a path in it.
 */
const probeOf = (repository: string): string => `
  import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';
  let requests = 0;
  for (const calls of [fs, fs.promises]) {
    for (const name of ['open', 'stat', 'readdir', 'unlink']) {
      const call = calls[name];
      calls[name] = (file, ...rest) => {
        if (String(file).startsWith(${JSON.stringify(repository)})) requests += 1;
        return call(file, ...rest);
      };
    }
  }
  syncBuiltinESMExports();
  process.on('SIGURG', () => {
    gc();
    gc();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    console.log('probe', heapUsed + arrayBuffers, requests);
  });`;

async function probe({ pid, logFile }: ClusterNode): Promise<{ heapBytes: number; requests: number }> {
  const lines = () => [...readFileSync(logFile, 'utf8').matchAll(/^probe (\d+) (\d+)$/gm)];
  const { length } = lines();
  process.kill(pid, 'SIGURG');
  while (lines().length === length) await delay(50);
  const [, heapBytes, requests] = lines()[length]!;
  return { heapBytes: Number(heapBytes), requests: Number(requests) };
}

/** Both clusters get one record for each of the many segments. Each takes an LSN, which can then be a segment's id. */
async function fill(cluster: ClusterProcesses, client: LogboomClient): Promise<void> {
  for (const topic of topics) await client.streams.create(topic, { localBytes: 1 });
  await client.streams.create('new');
  for (const topic of topics) {
    const appender = await client.appender(topic, {
      codec: 'none',
      batchRecordsMax: 1,
      inFlightBatchesMax: 256,
      gatherBytes: 1,
    });
    for (let sent = 0; sent < topicRecords; sent += 1) {
      if (appender.full) await appender.ready();
      appender.enqueue('a line');
    }
    await appender.close();
  }
  say('waiting until their files have left the disks');
  const isEvicted = new RegExp(`^logboom_sealing_given_up_total\\S* ${topics.length * topicSegments}$`, 'm');
  while (!(await Promise.all(cluster.nodes.map((node) => node.metrics()))).every((text) => isEvicted.test(text))) {
    await client.cluster.createSnapshot(1);
    await delay(1000);
  }
}

/** Their event times lie a year back, and their objects are no segments, so nothing may read them. */
function piecesOf(newest: SealedSegment, topic: number, count: number): SealedSegment[] {
  const records = topicRecords / count;
  const bytesAt = (at: number): number => Math.floor((newest.bytesThrough * at) / count);
  return Array.from({ length: count }, (_, at) => {
    const id = 1 + topic + at * topics.length;
    const nanos = BigInt(newest.firstAppendTimeMs - 365 * 86_400_000 + at) * 1_000_000n;
    return {
      ...newest,
      id,
      sha256: createHash('sha256').update(contentOf(id)).digest('hex'),
      fileBytes: contentOf(id).length,
      fromSeq: at * records,
      toSeq: (at + 1) * records,
      batchCount: records,
      bytesBefore: bytesAt(at),
      bytesThrough: bytesAt(at + 1),
      search: { ...newest.search!, minNanos: nanos, maxNanos: nanos },
    };
  });
}

async function cutUp(node: ClusterNode, repository: string, count: number): Promise<void> {
  const [clusterId] = readdirSync(repository).filter((name) => /^[0-9a-f]+$/.test(name));
  const directory = path.join(path.dirname(node.logFile), `data-${node.id}/partitions/1`);
  const provider = new LevelDbProvider(nodeEnvironmentParts);
  const store = await openStateStore({ directory, provider, clock: nodeClock, crc32: nodeEnvironmentParts.crc32 });
  const real: SealedSegment[] = [];
  await forEachDescriptor(store, (segment) => real.push(segment));
  const pieces = real
    .filter(({ toSeq }) => toSeq === topicRecords)
    .flatMap((newest, topic) => piecesOf(newest, topic, count / topics.length));
  const keyOf = ({ streamId, toSeq }: SealedSegment): Uint8Array => segmentKey(streamId, toSeq);
  const deleted = [directoryStampKey, ...real.map(keyOf)].map((key) => ({ key, value: undefined }));
  for (const index of [deleted, pieces.map((each) => ({ key: keyOf(each), value: encodeSegmentValue(each) }))])
    await store.deletePhysically({ recordLsns: [], index });
  // The next snapshot takes up objects that look as if an interrupted attempt had left them.
  const suffix = `${store.appliedLsn + 1}-${'0'.repeat(16)}`;
  for (const { id, sha256 } of node.id === 1 ? pieces : [])
    writeFileSync(path.join(repository, `${clusterId}/1/segments/${id}-${sha256}-${suffix}`), contentOf(id));
  await store.close({ flush: true });
}

async function timesMs(
  count: number,
  work: () => Promise<void>,
  prepare = async (): Promise<void> => {},
): Promise<number[]> {
  const times: number[] = [];
  while (times.length < count) {
    await prepare();
    const startedMs = performance.now();
    await work();
    times.push(performance.now() - startedMs);
  }
  return times;
}

async function measure(cluster: ClusterProcesses, client: LogboomClient): Promise<Record<string, number>> {
  const { nodes } = cluster;
  const termOf = async () => (await client.cluster.describe()).leaders.find(({ partition }) => partition === 1)?.term;
  const cpuMs = (): number => 1000 * sum(nodes.map((node) => node.cpuSeconds()));
  const snapshotCpuMs = async (): Promise<number> => {
    for (let append = 0; append < 64; append += 1) await client.append('new', ['a line']);
    const beforeMs = cpuMs();
    await client.cluster.createSnapshot(1, { deadlineMs: 3_600_000 });
    // The followers' confirmations and the trim come after the answer.
    await delay(500);
    return cpuMs() - beforeMs;
  };
  await client.append(topics[0]!, ['a recent line']);
  say('the first snapshots, which read each object');
  for (let round = 0; round < 3; round += 1) await snapshotCpuMs();

  say('snapshots, queries and starts');
  const [term, before] = [await termOf(), await Promise.all(nodes.map(probe))];
  let snapshotsMs = 0;
  for (let round = 0; round < rounds.snapshots; round += 1) snapshotsMs += await snapshotCpuMs();
  const queries = await timesMs(rounds.queries, async () => {
    const startNanos = BigInt(Date.now() - 86_400_000) * 1_000_000n;
    const { hits } = await client.search.page('{topic=~"old-.+"} |= "line"', { startNanos });
    if (hits.length !== 1) throw new Error(`the query found ${hits.length} records`);
  });
  const after = await Promise.all(nodes.map(probe));
  const follower = cluster.node(((await cluster.leaderOf(1, client)) % 3) + 1);
  const startsCpuMs: number[] = [];
  const start = async (): Promise<void> => {
    follower.start();
    await follower.ready();
    startsCpuMs.push(1000 * follower.cpuSeconds());
  };
  const starts = await timesMs(rounds.starts, start, () => follower.end('SIGTERM'));
  if ((await termOf()) !== term) {
    say('there was an election');
    process.exitCode = 1;
  }
  return {
    'a snapshot after 64 appends: CPU of all nodes, ms': snapshotsMs / rounds.snapshots,
    'its requests to the repository':
      sum(after.map(({ requests }, at) => requests - before[at]!.requests)) / rounds.snapshots,
    'the largest heap, with typed arrays, MB': Math.max(...after.map(({ heapBytes }) => heapBytes)) / 1e6,
    "a follower's start, ms": median(starts),
    'its CPU, ms': median(startsCpuMs),
    'a query of the last day, ms': median(queries),
  };
}

async function run(count: number): Promise<Record<string, number>> {
  const repository = mkdtempSync(path.join(tmpdir(), 'logboom-bench-repository-'));
  const cluster = await ClusterProcesses.start({
    parentDirectory: tmpdir(),
    nodeFlags: [
      '--expose-gc',
      `--import=data:text/javascript,${encodeURIComponent(probeOf(repository))}`,
      ...(values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`]),
    ],
    flags: [
      '--partitions=1',
      `--snapshots-repository=${repository}`,
      `--sealing-segment-batches=${topicRecords / topicSegments}`,
      '--sealing-tail-batches=100000000',
      '--sealing-merge=false',
      '--state-store-flush-age-ms=1000',
      '--retention-check-interval-ms=1000',
    ],
  });
  try {
    const client = cluster.client();
    // A leadership that returns to its preferred node would count as an election.
    await client.cluster.setSetting('leader-return-delay-ms', '3600000');
    say(`appending ${many} records`);
    await fill(cluster, client);
    await Promise.all(cluster.nodes.map((node) => node.end('SIGTERM')));
    say(`making ${count} segments of them`);
    for (const node of cluster.nodes) await cutUp(node, repository, count);
    for (const node of cluster.nodes) node.start();
    await cluster.ready();
    return await measure(cluster, client);
  } finally {
    await cluster.stop();
    rmSync(repository, { recursive: true, force: true });
  }
}

const [small, large] = [await run(few), await run(many)];
const rounded = (number: number): number => Number(number.toPrecision(3));
console.table(
  Object.entries(small).map(([what, base]) => ({
    what,
    [`${few} segments`]: rounded(base),
    [`${many} segments`]: rounded(large[what]!),
    ratio: rounded(large[what]! / base),
  })),
);
