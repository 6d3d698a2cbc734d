/**
 * Three nodes with very many segments in one partition, all in the repository: a start, snapshots and queries must cause no election.
 * Sealing so many would take an hour, so the descriptors of a small history are cut into pieces while the nodes are stopped.
 */
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { LogboomClient } from '../../src/client/index.js';
import { LevelDbProvider, openStateStore } from '../../src/core/state-store/index.js';
import { Keyspace, keyspaceRange, segmentKey } from '../../src/core/streams/format/keys.js';
import { decodeSegmentValue, encodeSegmentValue, type SealedSegment } from '../../src/core/streams/index.js';
import { nodeClock } from '../../src/lib/platform/node-clock.js';
import { nodeEnvironmentParts } from '../../src/lib/platform/node-environment.js';
import { ClusterProcesses } from '../support/cluster-process.js';
import { anonymousBytesOf } from '../support/proc.js';
import { say } from './sides.js';

const { values } = parseArgs({
  options: { segments: { type: 'string', default: '100000' }, profile: { type: 'string' } },
});
const count = Number(values.segments);
const topic = 'old';
const repository = mkdtempSync(path.join(tmpdir(), 'logboom-bench-repository-'));
const contentOf = (id: number): string => `segment ${id}`;

async function until(isDone: () => Promise<boolean>): Promise<void> {
  while (!(await isDone())) await delay(200);
}

/** One record for each segment to come. Each takes an LSN, which will be a segment's id. */
async function fill(cluster: ClusterProcesses, client: LogboomClient): Promise<void> {
  await client.streams.create(topic, { localBytes: 1 });
  await client.streams.create('probe');
  let sent = 0;
  const send = async (): Promise<void> => {
    while (sent++ < count) await client.append(topic, ['a line']);
  };
  await Promise.all(Array.from({ length: 256 }, send));
  await until(async () => {
    await client.cluster.createSnapshot(1);
    const metrics = await Promise.all(cluster.nodes.map((node) => node.metrics()));
    return metrics.every((text) => /^logboom_sealing_given_up_total\S* 4$/m.test(text));
  });
}

/** Their event times lie a year back, and their objects are no segments, so nothing may read them. */
function piecesOf(real: readonly SealedSegment[]): SealedSegment[] {
  const newest = real.at(-1)!;
  const bytesAt = (seq: number): number => Math.floor((newest.bytesThrough * seq) / count);
  return Array.from({ length: count }, (_, seq) => {
    const id = seq + 1;
    const nanos = BigInt(newest.firstAppendTimeMs - 365 * 86_400_000 + seq) * 1_000_000n;
    return {
      ...newest,
      id,
      sha256: createHash('sha256').update(contentOf(id)).digest('hex'),
      fileBytes: contentOf(id).length,
      fromSeq: seq,
      toSeq: seq + 1,
      batchCount: 1,
      bytesBefore: bytesAt(seq),
      bytesThrough: bytesAt(seq + 1),
      search: { ...newest.search!, minNanos: nanos, maxNanos: nanos },
    };
  });
}

async function cutUp(cluster: ClusterProcesses): Promise<void> {
  const { crc32 } = nodeEnvironmentParts;
  const [clusterId] = readdirSync(repository).filter((name) => /^[0-9a-f]+$/.test(name));
  for (const node of cluster.nodes) {
    const directory = path.join(path.dirname(node.logFile), `data-${node.id}/partitions/1`);
    const provider = new LevelDbProvider(nodeEnvironmentParts);
    const store = await openStateStore({ directory, provider, clock: nodeClock, crc32 });
    const entries = await store.scanIndex({ ...keyspaceRange(Keyspace.segment), limit: 100 });
    const pieces = piecesOf(entries.map(({ value }) => decodeSegmentValue(value)));
    const index = pieces.map((each) => ({
      key: segmentKey(each.streamId, each.toSeq),
      value: encodeSegmentValue(each),
    }));
    await store.deletePhysically({ recordLsns: [], index });
    // The next snapshot takes up objects that look as if an interrupted attempt had left them.
    const suffix = `${store.appliedLsn + 1}-${'0'.repeat(16)}`;
    for (const { id, sha256 } of node.id === 1 ? pieces : [])
      writeFileSync(path.join(repository, `${clusterId}/1/segments/${id}-${sha256}-${suffix}`), contentOf(id));
    await store.close({ flush: true });
  }
}

/** Appends go on meanwhile, one at a time. */
async function measure(client: LogboomClient, step: string, work: () => Promise<unknown>): Promise<object> {
  const termOf = async (): Promise<number> =>
    (await client.cluster.describe()).leaders.find(({ partition }) => partition === 1)?.term ?? Infinity;
  const [term, startedMs] = [await termOf(), performance.now()];
  say(step);
  const state = { isDone: false, slowestMs: 0 };
  const done = work().finally(() => (state.isDone = true));
  done.catch(() => {});
  while (!state.isDone) {
    const sentMs = performance.now();
    // An election fails it, and is counted below.
    await client.append('probe', ['a line']).catch(() => {});
    state.slowestMs = Math.max(state.slowestMs, performance.now() - sentMs);
    await delay(10);
  }
  await done;
  const seconds = Math.round((performance.now() - startedMs) / 100) / 10;
  const elections = (await termOf()) - term;
  if (elections > 0) process.exitCode = 1;
  return { step, seconds, 'slowest append, ms': Math.round(state.slowestMs), elections };
}

const cluster = await ClusterProcesses.start({
  parentDirectory: tmpdir(),
  nodeFlags: values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`],
  flags: [
    '--partitions=1',
    `--snapshots-repository=${repository}`,
    `--sealing-segment-batches=${count / 4}`,
    '--state-store-flush-age-ms=1000',
    '--retention-check-interval-ms=1000',
  ],
});
try {
  const client = cluster.client();
  // A leadership that returns to its preferred node would count as an election.
  await client.cluster.setSetting('leader-return-delay-ms', '3600000');
  say(`appending ${count} records`);
  await fill(cluster, client);
  await Promise.all(cluster.nodes.map((node) => node.end('SIGTERM')));
  say(`making ${count} segments of them`);
  await cutUp(cluster);
  for (const node of cluster.nodes) node.start();
  await cluster.ready();
  await client.append(topic, ['a recent line']);
  const snapshot = (): Promise<unknown> => client.cluster.createSnapshot(1, { deadlineMs: 3_600_000 });
  const follower = async () => cluster.node(((await cluster.leaderOf(1, client)) % 3) + 1);
  const restart = async (): Promise<void> => {
    const node = await follower();
    await node.end('SIGTERM');
    node.start();
    await node.ready();
    await delay(5000);
  };
  const search = async (): Promise<void> => {
    const startNanos = BigInt(Date.now() - 3_600_000) * 1_000_000n;
    for (let round = 0; round < 10; round += 1) {
      const { hits } = await client.search.page('{} |= "line"', { topics: [topic], startNanos });
      if (hits.length !== 1) throw new Error(`the query found ${hits.length} records`);
    }
  };
  const rows = [
    await measure(client, 'the first snapshot, which reads each object', snapshot),
    await measure(client, 'the next snapshot', snapshot),
    await measure(client, "a follower's start, and five seconds", restart),
    await measure(client, 'ten queries of the last hour', search),
  ];
  console.table(rows);
  console.log(`memory, MB: ${cluster.nodes.map(({ pid }) => Math.round(anonymousBytesOf(pid) / 1e6)).join(', ')}`);
} finally {
  await cluster.stop();
  rmSync(repository, { recursive: true, force: true });
}
