/** Segments change no answer, nor the order of its rows. Without pushdown, a statement reads batches alone. */
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { shardName } from '../../../src/lib/base/shards.js';
import { allTime } from '../../../src/services/query/common/records.js';
import type { SearchSegment } from '../../../src/services/query/common/segments.js';
import { readSegmentRows } from '../../../src/services/query/scan/segment-rows.js';
import type { Part } from '../../../src/services/query/segment/part.js';
import { withSegmentFile } from '../../../src/services/query/segment/segment-file.js';
import { SeededRandom, testSeed } from '../../integration/support/random.js';
import { rounds, sampled } from '../../support/rounds.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';
import { indexCaughtUp } from '../query/naive/comparison.js';
import { ask, clientOf, failureOf, metricOf, rowsIn, rowsOf } from './support.js';
import { derivedFilesIn } from '../query/index/derived-files.js';

const second = 1_000_000_000n;
const [batches, batchRecords] = [120, 25];
const records = 2 * batches * batchRecords;

/** Sources take turns, so that a segment has its rows in another order than that of their seqs. */
async function fill(node: TestNode, random: SeededRandom): Promise<void> {
  const client = clientOf(node);
  await client.topics.create('web', { shards: 2 });
  const recordOf = (batch: number): object => {
    const text = `${random.pick(['GET', 'PUT', '数据库', ''])} /orders/${random.below(50)} ${'was slow '.repeat(random.below(6))}`;
    const attributes: Record<string, string> = { zone: 'eu' };
    if (random.below(3) > 0) attributes['level'] = random.pick(['info', 'warn', 'say "x"\n']);
    if (random.below(4) === 0) attributes['http.code'] = random.pick(['200', '500']);
    if (random.below(4) === 0) attributes['trace'] = random.bytes(8).toString('hex');
    if (random.below(50) === 0) attributes['pod'] = 'inner';
    if (random.below(200) === 0) attributes['level'] = 'too long for a column '.repeat(20);
    const usual = (1_700_000_000n + BigInt(batch)) * second + BigInt(random.below(2_000_000_000));
    const timestampNanos = random.below(300) > 0 ? usual : random.pick([undefined, -1n, 2n ** 63n - 1n, -(2n ** 62n)]);
    const value = Buffer.concat([Buffer.from(text), Buffer.from(random.below(60) === 0 ? [0xe4, 0xb8] : [])]);
    return { value: random.below(60) === 0 ? '' : value, timestampNanos, attributes };
  };
  await Promise.all(
    [0, 1].map(async (shard) => {
      for (let batch = 0; batch < batches; batch++) {
        const labels = random.below(8) === 0 ? undefined : { pod: `pod-${random.below(6)}`, 'k8s.node': 'n1' };
        const list = Array.from({ length: batchRecords }, () => ({ value: '', ...recordOf(batch) }));
        await client.append(shardName('web', shard), list, { labels });
      }
    }),
  );
}

const withoutText = [
  "SELECT date_trunc('minute', time), count(*) FROM web GROUP BY 1 ORDER BY 1",
  "SELECT attributes->>'pod', attributes->>'level', count(*) FROM web GROUP BY ALL ORDER BY ALL",
  'SELECT shard, seq, epoch_us(time), append_time, attributes FROM web WHERE seq BETWEEN 333 AND 2700',
];
const statements = [
  ...withoutText,
  'FROM web',
  'FROM web LIMIT 100000',
  'SELECT count(*) FROM web',
  "SELECT seq, line FROM web WHERE line LIKE '%/orders/7 %'",
  "SELECT seq, line FROM web WHERE regexp_matches(line, '(?i)SLOW .$') AND time < '2023-11-14 22:14:50.5Z'",
  "SELECT seq, line, attributes->>'trace' FROM web WHERE (attributes->>'pod') IN ('pod-1', 'inner')",
  "SELECT seq FROM web WHERE (attributes->>'level') LIKE 'say%' OR (attributes->>'level') LIKE 'too_long%'",
  "SELECT seq FROM web WHERE (attributes->>'level') <> 'info' AND (attributes->>'trace') IS NOT NULL",
  `SELECT ${['pod', 'pod_extracted', 'level', 'http_code', 'trace', 'zone', 'topic'].map((name) => `attributes->>'${name}'`).join()} FROM web`,
  'SELECT a.line, b.line FROM web a POSITIONAL JOIN (FROM web WHERE seq > 7) b',
];
/** Each sees more of the attributes than the one that it names. */
const ofWholeAttributes = [
  'SELECT * FROM web',
  'SELECT #6 FROM web',
  "SELECT COLUMNS('attr.*') FROM web",
  'SELECT web FROM web',
  'SELECT w.to_json() FROM web w',
  'SELECT attributes.length() FROM web',
  'SELECT attributes.zone FROM web',
  "SELECT attributes->>'$.*' FROM web",
  "SELECT attributes->>('zo' || 'ne') FROM web",
  "SELECT count(*) FROM web JOIN (SELECT '{}'::JSON AS attributes) USING (attributes)",
  "SELECT count(*) FROM web NATURAL JOIN (SELECT '{}'::JSON AS attributes)",
].map((start) => `${start} WHERE (attributes->>'missing') IS NULL AND seq < 30`);

function segmentsOf({ directory }: TestNode): SearchSegment[] {
  return derivedFilesIn(directory).map(({ segment }) => segment);
}

const textsOf = (segment: SearchSegment): Part[] =>
  withSegmentFile(segment, ({ directory }) => directory.groups.flatMap(({ blocks }) => blocks.map(({ text }) => text)));

function flip({ path: file }: SearchSegment, offsets: readonly number[]): void {
  const bytes = readFileSync(file);
  for (const offset of offsets) bytes[offset] = (bytes[offset] as number) ^ 0x10;
  writeFileSync(file, bytes);
}

const never = '--query-index-interval-ms=24h';
const often = '--query-index-interval-ms=10';
const blocks = '--query-block-bytes=2KiB';

test('answers are the same with segments absent, present, partial and damaged', async () => {
  const random = new SeededRandom(testSeed());
  let node = await startTestNode({ flags: [blocks, never] });
  await fill(node, random);
  const expected = new Map<string, string>();
  for (const text of statements) expected.set(text, (await ask(node, text, { noPushdown: true })).text);
  const check = async (texts: readonly string[]): Promise<void> => {
    for (const text of texts) {
      const { stats, gaps, ...answer } = await ask(node, text);
      expect(answer.text, text).toBe(expected.get(text));
      expect(answer.text, text).not.toBe('');
      expect(gaps).toEqual([]);
      if (!text.includes('JOIN')) expect(stats.recordsScanned + stats.recordsSkipped, text).toBe(records);
    }
  };
  await check(statements);
  expect(segmentsOf(node)).toEqual([]);

  await node.stop();
  node = await startTestNode({ flags: [blocks, often], directory: node.directory });
  const indexed = async (): Promise<SearchSegment[]> => {
    await indexCaughtUp(node);
    return segmentsOf(node);
  };
  expect((await indexed()).length).toBeGreaterThan(8);
  await check(statements);
  await readsLittle(node);
  await keepsAttributes(node);
  goesOnInAnotherTask(random.pick(await indexed()));

  const discarded = (): Promise<number> => metricOf(node, 'logboom_index_rebuilds_total');
  // A statement that read any text would find these.
  for (const segment of await indexed()) flip(segment, [textsOf(segment).at(-1)?.offset ?? 0]);
  await check(withoutText);
  expect(await discarded()).toBe(0);
  await check(['FROM web']);
  expect(await discarded()).toBeGreaterThan(8);

  const harms = [
    (segment: SearchSegment): void => rmSync(segment.path),
    (segment: SearchSegment): void => truncateSync(segment.path, 100),
    (segment: SearchSegment): void => flip(segment, [random.below(readFileSync(segment.path).length)]),
  ];
  for (let round = 0; round < rounds(6, 24); round++) {
    for (const segment of await indexed()) if (random.below(3) === 0) harms[round % harms.length]?.(segment);
    await check([random.pick(statements), 'FROM web']);
  }
});

test('answers are the same from sealed files, also once retention has cut into one', async () => {
  let node = await startTestNode({ flags: [never, '--sealing-enabled=false'] });
  await fill(node, new SeededRandom(testSeed()));
  const expected = new Map<string, string>();
  for (const at of sampled(statements.length, 7))
    expected.set(statements[at]!, (await ask(node, statements[at]!, { noPushdown: true })).text);
  const places = 'SELECT shard, seq, epoch_us(time), append_time, line, attributes FROM web';
  const rows = await rowsOf(node, places);
  await node.stop();

  const sealing = ['--sealing-segment-batches=25', '--sealing-interval-ms=10'];
  const release = ['--retention-check-interval-ms=100', '--state-store-flush-age-ms=100'];
  const trim = ['--trim-delay-ms=0', '--trim-margin-entries=0'];
  node = await startTestNode({ flags: [blocks, often, ...sealing, ...release, ...trim], directory: node.directory });
  // The last 20 batches of each shard may stay in the store.
  const released = (): Promise<number> => metricOf(node, 'logboom_retention_deleted_batches_total');
  await expect.poll(released).toBeGreaterThanOrEqual(200);
  for (const [text, answer] of expected) expect((await ask(node, text)).text, text).toBe(answer);
  expect(await rowsOf(node, places, { noPushdown: true })).toEqual(rows);
  // A bound is pushed down as inclusive, so `<` could scan one record more than it counts.
  const few = await ask(node, "SELECT count(*) FROM web WHERE seq <= 2499 AND line LIKE '%/orders/7 %'");
  expect(rowsIn(few)).toEqual([[few.stats.recordsScanned]]);

  const client = clientOf(node);
  const shards = () => Promise.all([0, 1].map((shard) => client.streams.get(shardName('web', shard))));
  const retentionBytes = Math.round(0.52 * Math.min(...(await shards()).map(({ storedBytes }) => storedBytes)));
  await client.topics.update('web', { retentionBytes });
  await expect.poll(async () => (await shards()).every(({ storedBytes }) => storedBytes <= retentionBytes)).toBe(true);
  const firstSeqs = (await shards()).map(({ firstSeq }) => firstSeq);
  expect(firstSeqs.map((seq) => Math.ceil(seq / (25 * batchRecords)) - Math.floor(seq / (25 * batchRecords)))).toEqual([
    1, 1,
  ]);
  const kept = rows.filter(([shard, seq]) => Number(seq) >= firstSeqs[Number(shard)]!);
  expect(await rowsOf(node, places)).toEqual(kept);
  expect(await rowsOf(node, 'SELECT count(*) FROM web')).toEqual([[kept.length]]);

  // The log must not have the records, or it would rebuild the files.
  for (const { id, replicas } of await client.cluster.partitions())
    await expect
      .poll(async () => (await client.cluster.trim(id)).trimPoint)
      .toBeGreaterThanOrEqual(replicas[0]!.appliedLsn);
  for (const file of readdirSync(node.directory, { recursive: true, encoding: 'utf8' }))
    if (/\.segments\/.*\.seg$/.test(file)) rmSync(path.join(node.directory, file), { force: true });
  expect(await failureOf(ask(node, places))).toMatchObject({ reason: 'DATA_CORRUPT' });
});

async function readsLittle(node: TestNode): Promise<void> {
  for (const condition of [
    "(attributes->>'pod') LIKE 'p%-3'",
    "starts_with(attributes->>'http_code', '5')",
    "(attributes->>'pod') NOT IN ('pod-1', 'pod-2')",
    "(attributes->>'pod') <> 'pod-1'",
    "(attributes->>'http_code') IS NOT NULL",
    "line LIKE '%/orders/7 %'",
  ]) {
    const answer = await ask(node, `SELECT count(*) FROM web WHERE ${condition}`);
    expect(rowsIn(answer), condition).toEqual([[answer.stats.recordsScanned]]);
  }
  for (const column of ['line', 'time']) {
    const { stats } = await ask(node, `SELECT ${column} FROM web LIMIT 3`);
    expect(stats.recordsScanned).toBeLessThan(records / 2);
  }
  // More scans stay unfinished than may read segments.
  const limited = Array.from(
    { length: 12 },
    () => "(SELECT shard, seq, line FROM web WHERE line LIKE '%GET%' LIMIT 2)",
  ).join(' UNION ALL ');
  expect(await rowsOf(node, limited)).toEqual(await rowsOf(node, limited, { noPushdown: true }));
}

async function keepsAttributes(node: TestNode): Promise<void> {
  const others = [
    'SELECT f FROM web t(a, b, c, d, e, f) WHERE d < 30',
    'SELECT min, max FROM (SUMMARIZE web)',
    'SELECT count(1) FROM (PIVOT web ON shard IN (0) USING first(line))',
  ];
  for (const text of [...ofWholeAttributes, ...others])
    expect(await rowsOf(node, text), text).toEqual(await rowsOf(node, text, { noPushdown: true }));
}

function goesOnInAnotherTask(segment: SearchSegment): void {
  const wanted = { time: true, appendTime: true, line: true, attributes: true };
  const input = { segment, range: segment, time: allTime, query: '{}', topic: 'web', wanted };
  const rows = [];
  for (let left: readonly number[] | undefined; left?.length !== 0;) {
    const output = readSegmentRows({ ...input, blocks: left, budgetMs: 0 });
    if (output.type !== 'read') throw new Error(`the segment is ${output.type}`);
    expect(output.rows).toHaveLength(1);
    rows.push(...output.rows);
    ({ left } = output);
  }
  const whole = { type: 'read', rows, left: [], followed: 0, blocksRead: rows.length };
  expect(readSegmentRows({ ...input, budgetMs: Infinity })).toEqual(whole);
}

test('a segment without text gives its columns, and retention leaves one gap', async () => {
  const random = new SeededRandom(testSeed());
  const node = await startTestNode({ flags: ['--query-block-bytes=16KiB', often] });
  const client = clientOf(node);
  for (const topic of ['noise', 'web']) await client.topics.create(topic);
  for (let batch = 0; batch < 12; batch++) {
    const values = Array.from({ length: 50 }, () => random.bytes(2000));
    await client.append('noise', values, { labels: { pod: `pod-${batch % 3}` } });
  }
  await indexCaughtUp(node);
  expect(segmentsOf(node).some(({ hasText }) => !hasText)).toBe(true);
  for (const columns of ['seq, md5(line)', "seq, time, attributes->>'pod'"]) {
    const text = `SELECT ${columns} FROM noise WHERE (attributes->>'pod') <> 'pod-1'`;
    expect(await rowsOf(node, text)).toEqual(await rowsOf(node, text, { noPushdown: true }));
  }

  // More than all buffers between the store and the caller hold.
  const total = 24_000;
  for (let seq = 0; seq < total; seq += 1000) {
    const values = Array.from({ length: 1000 }, (_, at) => `${seq + at} ${'is a long line '.repeat(50)}`);
    await client.append('web', values, { codec: 'none' });
  }
  await indexCaughtUp(node);
  const statement = { text: 'SELECT seq, line FROM web', parameters: [], encoding: { kind: 'json' } } as const;
  const events = node.node.sql.execute(statement, {});
  await events.next();
  const firstSeq = async (): Promise<number> => (await client.streams.get('web')).firstSeq;
  const seqs: number[] = [];
  let gaps: readonly { fromSeq: number; toSeq: number }[] = [];
  for await (const event of events) {
    if (event.type === 'done') ({ gaps } = event);
    if (event.type === 'rows' && seqs.length === 0) {
      await client.topics.update('web', { retentionBytes: 2 ** 21 });
      await expect.poll(firstSeq).toBeGreaterThan(20_000);
    }
    if (event.type === 'rows')
      for (const [, seq] of event.bytes.toString().matchAll(/"seq":(\d+)/g)) seqs.push(Number(seq));
  }
  expect(gaps).toMatchObject([{ reason: 'RECORD_TRIMMED', toSeq: await firstSeq() }]);
  const { fromSeq = 0, toSeq = 0 } = gaps[0] ?? {};
  expect(seqs).toEqual(Array.from({ length: total }, (_, seq) => seq).filter((seq) => seq < fromSeq || seq >= toSeq));
});
