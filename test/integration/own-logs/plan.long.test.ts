/** `logboom plan` against a cluster that runs until retention, trimming and garbage collection all keep its volumes level. */
import { execFileSync } from 'node:child_process';
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import { SeededRandom, testSeed } from '../support/random.js';
import { launcher } from '../support/server-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const bytesPerSecond = 2_000_000;
const retentionMs = 60_000;
/** Retention, three snapshots, twice the grace period with its collections, and a little more. */
const runMs = 280_000;
const shards = 2;
const searchEveryMs = 5000;

interface PlannedVolume {
  readonly parts: Readonly<Record<string, number>>;
  readonly needed_bytes: number;
}

/** What the files take on the disk. They come and go meanwhile. */
function usedBytes(place: string): number {
  try {
    const stats = statSync(place);
    const inside = stats.isDirectory() ? readdirSync(place) : [];
    return inside.reduce((sum, name) => sum + usedBytes(path.join(place, name)), stats.blocks * 512);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 0;
    throw error;
  }
}

/** The plan allows for lines of many fields, whose index is larger than that of plain text. */
function accessLine(random: SeededRandom): string {
  const pick = (items: readonly string[]): string => items[random.below(items.length)] ?? '';
  return JSON.stringify({
    time: new Date().toISOString(),
    client: `10.0.${random.below(4)}.${random.below(256)}`,
    method: pick(['GET', 'GET', 'POST']),
    path: `/${pick(['shop', 'cart', 'search', 'account'])}/${random.below(5000)}`,
    status: 200,
    bytes: random.below(90_000),
    duration_ms: random.below(2000),
    user: random.below(100_000),
    agent: pick(['Mozilla/5.0 (X11; Linux x86_64) Firefox/140.0', 'curl/8.5.0']),
  });
}

test('every volume stays below its plan, and uses more than half of it', { timeout: 2 * runMs }, async () => {
  const directory = temporaryDirectory();
  const [repository, logs] = [path.join(directory, 'snapshots'), path.join(directory, 'logs')];
  const settings = {
    partitions: shards,
    limits: { recordBytes: '256KiB', batchBytes: '384KiB' },
    wal: { segmentBytes: '1MiB', targetBytes: '32MiB' },
    stateStore: { flushAgeMs: '2s' },
    snapshots: { repository, logBytes: '2MiB', maxAgeMs: '10s', collectGraceMs: '1min', recoverableMs: '1min' },
    trim: { delayMs: '10s' },
    retention: { checkIntervalMs: '1s' },
    disk: { lowWaterMarkBytes: 0 },
    log: { file: path.join(logs, '{name}.log'), level: 'debug', fileBytes: '128KiB', totalBytes: '384KiB' },
  };
  const cluster = await ClusterHosts.make(settings);
  await cluster.start();
  const client = cluster.node(1).client();
  await client.topics.create('web', { shards, retentionAgeMs: retentionMs, ifNotExists: true });
  const appenders = await Promise.all(['web', 'web#1'].map((shard) => client.appender(shard)));

  const random = new SeededRandom(testSeed());
  const peaks = new Map<string, number>();
  const measure = (part: string, place: string): void =>
    void peaks.set(part, Math.max(peaks.get(part) ?? 0, usedBytes(place)));
  let sentBytes = 0;
  let compression = 0;
  let searchAtMs = 0;
  for (const startMs = performance.now(); performance.now() < startMs + runMs; await pause(500)) {
    const appends: Promise<unknown>[] = [];
    for (const dueBytes = ((performance.now() - startMs) / 1000) * bytesPerSecond; sentBytes < dueBytes;) {
      const appender = appenders[appends.length % shards];
      const line = accessLine(random);
      while (appender?.full) await appender.ready();
      appends.push(Promise.resolve(appender?.append(line)));
      sentBytes += line.length;
    }
    await Promise.all(appends);
    // The plan allows for the index of the newest records, which is built only while somebody searches.
    if (performance.now() > searchAtMs) {
      await client.search.page('{topic="web"} |= "/cart/17"', { limit: 1, reverse: true });
      searchAtMs = performance.now() + searchEveryMs;
    }
    // As a user would measure it, before retention deletes anything.
    if (compression === 0 && sentBytes > 10 * bytesPerSecond)
      compression =
        sentBytes / (await client.topics.get('web')).shards.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
    for (const { dataDirectory } of cluster.hosts) {
      measure('data', dataDirectory);
      for (const part of ['wal', 'partitions', 'search-index']) measure(part, path.join(dataDirectory, part));
    }
    measure('snapshots', repository);
    measure('logs', logs);
  }

  const file = path.join(directory, 'logboom.json');
  writeFileSync(file, JSON.stringify(settings));
  const workload = `--rate ${bytesPerSecond}B/s --retention ${retentionMs}ms --compression ${compression.toFixed(2)}`;
  const args = [launcher, 'plan', ...`${workload} --outage 0 -o json`.split(' '), '--config', file];
  const text = execFileSync(process.execPath, args, { encoding: 'utf8' });
  const plan = JSON.parse(text) as Record<'data' | 'shared_logs' | 'snapshots', PlannedVolume>;
  const { records = 0, deleted = 0, wal = 0, search_index: index = 0, install = 0 } = plan.data.parts;
  // No replica installs a snapshot in this run, and free space is not measured.
  const planned = {
    data: plan.data.needed_bytes - install - (plan.data.parts['low_water_mark'] ?? 0),
    wal,
    partitions: records + deleted,
    snapshots: plan.snapshots.needed_bytes,
  };
  const all = { ...planned, 'search-index': index, logs: plan.shared_logs.needed_bytes };
  console.log(workload);
  console.table(Object.entries(all).map(([part, bytes]) => ({ part, planned: bytes, peak: peaks.get(part) })));

  for (const [part, bytes] of Object.entries(planned)) {
    expect(peaks.get(part), part).toBeLessThanOrEqual(bytes);
    expect(peaks.get(part), part).toBeGreaterThan(bytes / 2);
  }
  // The two shards seldom have their spare segments at once.
  expect(peaks.get('search-index')).toBeLessThanOrEqual(index);
  // Nodes log too little to fill their files; test/lib/own-logs does that.
  expect(peaks.get('logs')).toBeLessThanOrEqual(all.logs);
});
