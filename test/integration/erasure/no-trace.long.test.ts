/** After an erasure is done, no file of three real nodes or of their repository has its records, however it is compressed. */
import { createHash } from 'node:crypto';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import type { Erasure, LogboomClient, RecordFields } from '../../../src/client/index.js';
import { runProcess } from '../../cli/command-runner.js';
import { eventually, patienceMs } from '../../support/patience.js';
import { isSoak } from '../../support/rounds.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { settled } from '../support/placement.js';
import type { ServerProcess } from '../support/server-process.js';
import { patient, replicaOn, settingsWith, until } from '../support/written-cluster.js';
import { filesWith } from './traces.js';

const secret = 'hunter2';
/** Each topic has the secret in another kind of file. `cold` is evicted, and `plain` has no index. */
const topics = ['tail', 'large', 'labelled', 'sealed', 'plain', 'cold'] as const;
type Topic = (typeof topics)[number];
const query = `{} |= anywhere "${secret}"`;

const noise = (seed: string, outputLength: number): string =>
  createHash('shake256', { outputLength }).update(seed).digest('hex');

function recordOf(topic: Topic, seq: number): RecordFields {
  const [value, leak] = [`${topic} ${seq} ${noise(`${topic} ${seq}`, 100)}`, `${secret}-${topic}`];
  if (seq % 7 !== 3) return { value, labels: { host: 'shared' }, attributes: { seq: `${seq}` } };
  // The repetition keeps a compressor from storing the secret as it is.
  if (topic !== 'labelled') return { value: `${leak.slice(0, 4)} ${value} ${leak}`, attributes: { password: leak } };
  return { value, labels: { token: leak } };
}

class Leak {
  readonly cluster: ClusterHosts;
  readonly client: LogboomClient;
  readonly #repository: string;
  readonly #counts = new Map<Topic, number>();
  readonly #processes = new Set<ServerProcess>();

  constructor(cluster: ClusterHosts, repository: string) {
    this.cluster = cluster;
    this.client = cluster.client({ ...patient, deadlineMs: patienceMs });
    this.#repository = repository;
  }

  get secretCount(): number {
    return [...this.#counts.values()].reduce((sum, count) => sum + Math.floor((count + 3) / 7), 0);
  }

  /** The logs of killed processes are searched too. */
  async kill(node: number): Promise<void> {
    this.#processes.add(this.cluster.node(node).process);
    await this.cluster.node(node).process.kill();
  }

  async append(topic: Topic, batches: number, records: number): Promise<void> {
    for (let batch = 0; batch < batches; batch++) {
      const first = this.#counts.get(topic) ?? 0;
      const fields = Array.from({ length: records }, (_, at) => recordOf(topic, first + at));
      const producer = { id: 'leaker', firstRecordNumber: first };
      await this.client.append(topic, fields, { producer, codec: batch % 2 === 0 ? 'zstd' : 'none' });
      this.#counts.set(topic, first + records);
    }
  }

  /** The files and logs that have the text. */
  async placesOf(text: string): Promise<string[]> {
    const { hosts } = this.cluster;
    const files = await filesWith(text, [this.#repository, ...hosts.map(({ dataDirectory }) => dataDirectory)]);
    const logs = [...this.#processes, ...hosts.map((host) => host.process)].map(({ log }) => log);
    return [...files, ...logs.flatMap((log) => log.split('\n')).filter((line) => line.includes(text))];
  }

  async expectOthersUnchanged(): Promise<void> {
    for (const [topic, count] of this.#counts) {
      const found: unknown[] = [];
      for await (const { text, attributes } of this.client.read(topic)) found.push({ text, attributes });
      const expected = Array.from({ length: count }, (_, seq) => {
        const { value: text, labels, attributes } = recordOf(topic, seq);
        const pairs = Object.entries({ ...labels, ...attributes }).map(([key, value]) => ({ key, value }));
        return seq % 7 === 3 ? { text: '', attributes: [] } : { text, attributes: pairs };
      });
      expect(found, topic).toEqual(expected);
      const { hits } = await this.client.search.page(`{topic="${topic}"}`, { reverse: false, limit: 1000 });
      expect(hits.map(({ text }) => text)).toEqual(expected.map(({ text }) => text).filter((text) => text !== ''));
    }
  }

  async expectNoTrace(): Promise<void> {
    expect(await this.placesOf(secret)).toEqual([]);
    await eventually(() => this.expectOthersUnchanged());
    // The reads have filled the caches again.
    expect(await this.placesOf(secret)).toEqual([]);
  }

  async until(id: string, expected: Partial<Erasure>): Promise<void> {
    await eventually(async () => expect(await this.client.erasures.list({ id })).toMatchObject([expected]));
  }
}

async function leakEverywhere(leak: Leak): Promise<void> {
  const { client, cluster } = leak;
  const options = { plain: { indexDisabled: true }, cold: { localBytes: 1 } } as Record<Topic, object>;
  for (const topic of topics)
    await eventually(() => client.topics.create(topic, { ...options[topic], ifNotExists: true }));
  for (const topic of ['sealed', 'plain', 'cold'] as const) await leak.append(topic, 20, 30);
  await leak.append('large', 1, 220);
  for (const topic of ['tail', 'labelled'] as const) await leak.append(topic, 4, 10);
  // A follower indexes only once it is searched, and SQL reads the replica of the node that is asked.
  for (const host of cluster.hosts) await eventually(() => host.client().sql.query('SELECT max(line) FROM large'));
  const onEachNode = (pattern: string): string[] =>
    cluster.hosts.map(({ dataDirectory }) => `^${dataDirectory}/${pattern}`);
  const expected: Record<Topic, string[]> = {
    tail: [...onEachNode('wal/'), ...onEachNode('partitions/.*\\.ldb$'), '/chunks/'],
    large: [...onEachNode('partitions/.*\\.blob$'), ...onEachNode('search-index/')],
    labelled: [...onEachNode('partitions/.*\\.ldb$'), '/chunks/'],
    sealed: [...onEachNode('partitions/.*\\.seg$'), '/segments/'],
    plain: [...onEachNode('partitions/.*\\.seg$'), '/segments/'],
    cold: ['/segments/', '/cold-cache/'],
  };
  await eventually(async () => {
    for (const id of [1, 2]) await client.cluster.createSnapshot(id);
    await client.readPage('cold', { fromSeq: 0 });
    for (const topic of topics) {
      const places = await leak.placesOf(`${secret}-${topic}`);
      for (const pattern of expected[topic]) expect(places, topic).toContainEqual(expect.stringMatching(pattern));
      if (topic === 'cold') expect(places).not.toContainEqual(expect.stringMatching(/\/partitions\/.*\.seg$/));
    }
  });
}

/** Answers the id of the new cluster. */
async function restoreAll(leak: Leak, from?: string): Promise<string> {
  const { cluster, client } = leak;
  for (const id of [0, 1, 2]) await eventually(() => client.cluster.createSnapshot(id));
  await Promise.all([1, 2, 3].map((node) => leak.kill(node)));
  const source = from === undefined ? [] : ['--cluster', from];
  let join: string[] = [];
  for (const [at, host] of cluster.hosts.entries()) {
    cluster.wipe(at + 1);
    const config = path.join(host.directory, `server-${host.port}.json`);
    const restored = await runProcess([
      'snapshot',
      'restore',
      '--config',
      config,
      '--output',
      'json',
      ...source,
      ...join,
    ]);
    expect(restored.code, restored.errors).toBe(0);
    join = ['--join', (JSON.parse(restored.text.split('\n')[0]!) as { cluster_id: string }).cluster_id];
  }
  await cluster.start();
  return join[1]!;
}

function report(what: string, sinceMs: number): void {
  console.log(`${what}: ${Math.round(performance.now() - sinceMs)} ms`);
}

async function leakedCluster(): Promise<Leak> {
  const repository = await temporaryDirectory();
  const cluster = await ClusterHosts.make({
    ...settingsWith(pathToFileURL(repository).href),
    sealing: { segmentBytes: '64KiB' },
    retention: { checkIntervalMs: 500 },
    query: { blockBytes: '64KiB' },
    log: { level: 'debug' },
  });
  await cluster.start();
  const leak = new Leak(cluster, repository);
  await leakEverywhere(leak);
  return leak;
}

test('an erasure on three nodes outlasts a killed leader, and leaves no trace', async () => {
  const leak = await leakedCluster();
  const { cluster, client } = leak;
  const { id } = await eventually(() => client.erasures.erase(query));
  await leak.kill(await cluster.leaderOf(1, client));
  await cluster.start();
  await leak.until(id, { state: 'done' });
  await leak.expectNoTrace();
});

test.runIf(isSoak)(
  'an erasure outlasts a killed leader and an absent node, and leaves no trace, nor do a bootstrap and a restore bring one back',
  { timeout: 5 * patienceMs },
  async () => {
    const leak = await leakedCluster();
    const { cluster, client } = leak;

    const away = 3;
    await leak.kill(away);
    await eventually(async () => expect((await client.erasures.preview(query)).records).toBe(leak.secretCount));
    const askedMs = performance.now();
    const { id } = await eventually(() => client.erasures.erase(query));
    report('hidden after', askedMs);
    const leader = await cluster.leaderOf(1, client);
    await leak.kill(leader);
    cluster.node(leader).spawn();
    await leak.until(id, { state: 'removing', waitsFor: expect.stringMatching(/^Node 3 .* is away/) as string });
    await eventually(() => leak.expectOthersUnchanged());
    expect(await leak.placesOf(secret)).toContainEqual(expect.stringContaining(cluster.node(away).dataDirectory));
    await leak.until(id, { state: 'removing' });
    const backMs = performance.now();
    await cluster.start();
    await leak.until(id, { state: 'done' });
    report('done after the request, with both failures', askedMs);
    report('done after the start of the absent node', backMs);
    await leak.expectNoTrace();

    const wiped = 2;
    await leak.kill(wiped);
    await cluster.beginAnew(wiped, client);
    await cluster.ready();
    await settled(client, (onNode) => onNode.get(wiped) === 2);
    await until(client, 'the new node has caught up', (partition) => {
      const lsns = partition.replicas.map(({ appliedLsn }) => appliedLsn);
      return replicaOn(partition, wiped)?.appliedLsn === Math.max(...lsns);
    });
    await leak.expectNoTrace();

    const secondCluster = await restoreAll(leak);
    await leak.expectNoTrace();

    for (const topic of topics) await leak.append(topic, 2, 10);
    const againMs = performance.now();
    const again = await eventually(() => leak.client.erasures.erase(query));
    await leak.until(again.id, { state: 'done' });
    report('done after the request, without failures', againMs);
    await leak.expectNoTrace();

    // The absent node keeps this erasure open until the cluster is lost. The restored cluster must finish it.
    for (const topic of topics) await leak.append(topic, 2, 10);
    await leak.kill(away);
    const open = await eventually(() => client.erasures.erase(query));
    await restoreAll(leak, secondCluster);
    await leak.until(open.id, { state: 'done' });
    await eventually(() => leak.expectOthersUnchanged());
    // No cluster changes the objects of another.
    expect((await leak.placesOf(secret)).filter((place) => !place.includes(secondCluster))).toEqual([]);
  },
);
