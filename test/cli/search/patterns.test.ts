/** Patterns on a real node: the command, the client, HTTP and Loki's route. */
import { beforeAll, describe, expect, test } from 'vitest';
import { linesOfSecond } from '../../../src/cli/demo/shop.js';
import { MetricsPage } from '../../integration/support/metrics.js';
import { SeededRandom, testSeed } from '../../integration/support/random.js';
import { checkedFetch } from '../../services/protocols/http/openapi.js';
import { ServedCommands } from '../served-commands.js';

const served = new ServedCommands([
  ...['--partitions=2', '--api-enabled', '--api-port=0'],
  ...['--query-hits=700', '--query-pattern-records=12000', '--query-result-bytes=16MiB'],
]);
const { run } = served;

interface Line {
  readonly value: string | Buffer;
  readonly timeMs: number;
  readonly labels?: Readonly<Record<string, string>>;
  readonly attributes?: Readonly<Record<string, string>>;
}

interface Found {
  readonly pattern: string;
  readonly query: string;
  readonly count: number;
  readonly level: string;
  readonly trend: number[];
  readonly change?: string;
  readonly labels?: { name: string; value: string }[];
}

/** An outage of the demo's shop begins then. */
const outageMs = 1_180_000 * 25 * 60_000;
const minute = (count: number): number => outageMs + count * 60_000;
const iso = (count: number): string => new Date(minute(count)).toISOString();
const between = (from: number, to: number): string[] => ['--since', iso(from), '--until', iso(to)];
const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

async function fill(topic: string, shards: readonly (readonly Line[])[]): Promise<void> {
  await served.client.topics.create(topic, { shards: shards.length });
  for (const [index, lines] of shards.entries()) {
    const records = lines.map(({ timeMs, ...line }) => ({ ...line, timestampNanos: BigInt(timeMs) * 1_000_000n }));
    for (let at = 0; at < records.length; at += 2000)
      await served.client.append(index === 0 ? topic : `${topic}#${index}`, records.slice(at, at + 2000));
  }
}

async function jsonLines<Item>(args: string[]): Promise<Item[]> {
  const { text, code, errors } = await run([...args, '-o', 'json']);
  expect(code, errors).toBe(0);
  return text
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Item);
}

async function patterns(...args: string[]): Promise<{ found: Found[]; summary: Record<string, unknown> }> {
  const found = await jsonLines<Found>(['patterns', ...args]);
  return { summary: { ...found.pop() }, found };
}

const api = (parameters: Record<string, string>): ReturnType<typeof checkedFetch> =>
  checkedFetch(`${served.node.addresses.api}/v1/query/patterns?${new URLSearchParams(parameters).toString()}`);

const times = (count: number, line: (n: number) => Line): Line[] => Array.from({ length: count }, (_, n) => line(n));

beforeAll(async () => {
  const paid = times(1800, (n) => ({
    value: `level=info msg=paid order=${n}`,
    timeMs: minute(0) + 2000 * n,
    labels: { host: `h${n % 3}` },
  }));
  const beats = times(100, (n) => ({
    value: `heartbeat ${n} sent`,
    timeMs: minute(0) + 30_000 * n,
    labels: { host: 'h0' },
  }));
  const odd = [
    {
      value: 'FATAL the "C:\\data" disk is `gone` <img src=x> \u001b[2J\u009b',
      timeMs: minute(55),
      labels: { host: 'h2' },
    },
    { value: Buffer.from('bad \xff byte\nand more', 'latin1'), timeMs: minute(1) },
  ];
  await fill('app', [paid, [...beats, ...odd]]);
});

describe('patterns', () => {
  test('keeps rare ones, and its counts and trends add up', async () => {
    const { found, summary } = await patterns('app');
    expect(found.map(({ count, level }) => [count, level])).toEqual([
      [1800, 'info'],
      [100, 'unknown'],
      [1, 'fatal'],
      [1, 'unknown'],
    ]);
    expect(found[0]).toMatchObject({
      pattern: 'level=info msg=paid order=<_>',
      example: 'level=info msg=paid order=0',
      trend: Array<number>(60).fill(30),
    });
    expect(found.map(({ trend }) => sum(trend))).toEqual(found.map(({ count }) => count));
    expect(summary).toMatchObject({
      records: 1902,
      records_read: 1902,
      sampled: false,
      start_unix_ms: minute(0),
      step_ms: 60_000,
    });
  });

  test('each record has a pattern, whose query finds just these records', async () => {
    type Place = { shard: number; seq: number; pattern?: string };
    const each = await jsonLines<Place>(['patterns', 'app', '--each']);
    expect(each).toHaveLength(1902);
    const placesOf = (records: Place[]): string[] => records.map(({ shard, seq }) => `${shard}:${seq}`);
    for (const { pattern, query } of (await patterns('app')).found) {
      const hits = (await jsonLines<Place>(['query', query])).slice(0, -1);
      expect(placesOf(hits)).toEqual(placesOf(each.filter((record) => record.pattern === pattern)));
    }
    const { body } = await api({ topic: 'app', each: 'true' });
    expect((body as { records: Place[] }).records).toEqual(each.toSorted((a, b) => a.shard - b.shard || a.seq - b.seq));
  });

  test('a query rules out the other patterns that fit its own', async () => {
    const texts = ['job 1', 'job 22', 'job 3 failed', 'job 4 failed twice', 'job 5 failed 7', 'job 6 failed 80'];
    await fill('jobs', [texts.map((value, n) => ({ value, timeMs: minute(n) }))]);
    const { found } = await patterns('jobs');
    expect(found.find(({ pattern }) => pattern === 'job <_>')!.query).toContain('|> "job <_>" !> ');
    for (const { query, count } of found) expect(await jsonLines(['query', query]), query).toHaveLength(count + 1);
  });

  test('a level that is a label counts, and the example is the oldest line', async () => {
    const labels = { detected_level: 'warn' };
    await fill('stated', [[3, 1, 2].map((n) => ({ value: `tick ${n}`, timeMs: minute(n), labels }))]);
    expect((await patterns('stated')).found).toMatchObject([{ level: 'warn', example: 'tick 1' }]);
  });

  test('a request that is cancelled ends its searches and gives up its turn', async () => {
    const metric = async (name: string, ...labels: string[]): Promise<number> =>
      new MetricsPage(await (await fetch(`${served.node.addresses.http}/metrics`)).text()).sum(name, ...labels);
    const cancel = new AbortController();
    // Nothing reads this answer, so the request cannot end by itself.
    const request = { query: '{topic="app"}', each: true };
    const answer = served.node.api.stream('FindPatterns', request, { signal: cancel.signal });
    await answer.next();
    expect(await metric('logboom_query_running')).toBe(1);
    cancel.abort();
    await expect.poll(() => metric('logboom_query_requests_total', '"CANCELLED"')).toBe(1);
    expect([await metric('logboom_query_running'), await metric('logboom_query_shards_running')]).toEqual([0, 0]);
    await answer.return();
    expect((await patterns('app')).summary).toMatchObject({ records: 1902 });
  });

  test('takes the filters and times of a search', async () => {
    const { found } = await patterns('ap*', '-i', 'PAID', '--label', 'host=h1', ...between(10, 20));
    expect(found.map(({ count }) => count)).toEqual([100]);
    expect((await patterns('app', 'no such text')).found).toEqual([]);
    expect((await run(['patterns', 'nowhere'])).errors).toContain('nowhere');
    expect((await run(['patterns', 'app', '--each', '--compare=1h'])).code).toBe(2);
  });

  test('prints text that does nothing to a terminal, and says what it leaves out', async () => {
    const { text } = await run(['patterns', 'app', '--explain']);
    expect(text).toMatch(
      /^1,800 {2}█{20} {2}info +level=info msg=paid order=<_>\n +e\.g\. level=info msg=paid order=0\n/,
    );
    expect(['\u001b', '\u009b'].filter((control) => text.includes(control))).toEqual([]);
    expect((await run(['patterns', 'app', '-m1'])).errors).toContain('not shown: 3 patterns with 102 records');
  });

  test('over HTTP, and as Loki answers', async () => {
    const { body } = await api({ query: '{topic="app"} |= "paid"', since: iso(0), until: iso(60), step: '30m' });
    expect(body).toMatchObject({ patterns: [{ filter: '|> "level=info msg=paid order=<_>"', trend: [900, 900] }] });
    expect((await api({ topic: 'app', compare: '50m', since: iso(50), until: iso(60) })).body).toMatchObject({
      patterns: [{ change: 'new' }, { change: 'gone' }],
    });
    for (const refused of [
      { query: 'rate({}[1m])' },
      { query: '{' },
      { compare: 'x' },
      { compare: '1h', each: 'true' },
    ])
      expect((await api(refused)).status).toBe(400);

    const parameters = new URLSearchParams({
      query: '{topic="app", host="h1"}',
      start: iso(0),
      end: iso(60),
      step: '1800',
    });
    const answer = await fetch(`${served.node.addresses.api}/loki/api/v1/patterns?${parameters.toString()}`);
    const samples = [0, 30].map((at) => [minute(at) / 1000, 300]);
    expect(await answer.json()).toEqual({
      status: 'success',
      data: [{ pattern: 'level=info msg=paid order=<_>', level: 'info', samples }],
    });
  });
});

describe('of more records than it reads', () => {
  // The busy shard logs one thing in its first half and another in its second, all within a minute.
  beforeAll(() =>
    fill('flood', [
      times(24_000, (n) => ({ value: n < 12_000 ? `early bird ${n}` : `late owl ${n}`, timeMs: minute(0) + 2 * n })),
      times(48, (n) => ({ value: `quiet shard ${n}`, timeMs: minute(0) + 1000 * n })),
    ]),
  );

  test.each([[[]], [between(-600, 600)]])('it says so, and samples all times and shards: %j', async (range) => {
    const { found, summary } = await patterns('flood', ...range);
    expect(summary).toMatchObject({ records: 24_048, sampled: true });
    expect(summary['records_read']).toBeLessThanOrEqual(12_000);
    const counts = Object.fromEntries(found.map(({ pattern, count }) => [pattern, count]));
    expect(counts['quiet shard <_>']).toBe(48);
    for (const pattern of ['early bird <_>', 'late owl <_>'])
      expect(Math.abs(counts[pattern]! - 12_000)).toBeLessThan(600);
  });

  test('a filter that leaves few is exact, and so is --each', async () => {
    expect((await patterns('flood', 'quiet')).summary).toMatchObject({ records: 48, sampled: false });
    expect((await run(['patterns', 'flood'])).errors).toMatch(/sampled: [\d,]+ of 24,048 records/);
    expect(await jsonLines(['patterns', 'flood', '--each'])).toHaveLength(24_048);
    expect((await api({ topic: 'flood', each: 'true' })).body).toMatchObject({
      error: { reason: 'QUERY_LIMIT_EXCEEDED' },
    });
  });

  test('slices that are read together each add up to their own count, and a quiet one is read whole', async () => {
    const counts = [600, 900, 700, 30, 800, 9000];
    const lines = counts.flatMap((count, step) =>
      times(count, (n) => ({ value: `${count < 99 ? 'lull' : 'tick'} ${n}`, timeMs: minute(step) + n })),
    );
    await fill('uneven', [lines]);
    // With this many steps, none is sliced again.
    const busy = times(54 * 400, (n) => ({ value: `busy ${n} times`, timeMs: minute(6) + 150 * n }));
    await fill('uneven-not', [busy]);
    const { found, summary } = await patterns('uneven*', ...between(0, 60));
    expect(summary['records_read']).toBeLessThanOrEqual(12_000);
    const trends = Object.fromEntries(found.map(({ pattern, trend }) => [pattern, trend]));
    expect(trends['tick <_>']?.slice(0, 6)).toEqual([600, 900, 700, 0, 800, 9000]);
    expect(trends['lull <_>']?.slice(0, 6)).toEqual([0, 0, 0, 30, 0, 0]);
    expect(trends['busy <_> times']?.slice(6)).toEqual(Array.from({ length: 54 }, () => 400));
  });

  test('long lines that all differ make the sample smaller', async () => {
    const random = new SeededRandom(testSeed());
    const noise = (): string =>
      random
        .bytes(500)
        .toString('hex')
        .replaceAll(/\d/g, (digit) => 'ghijklmnop'[Number(digit)]!);
    await fill('noise', [times(9000, (n) => ({ value: noise(), timeMs: minute(0) + 10 * n }))]);
    const { patterns: found, summary } = await served.client.search.patterns('{topic="noise"}');
    expect(summary).toMatchObject({ records: 9000, sampled: true });
    expect(summary.recordsRead).toBeLessThan(9000);
    expect(found[0]!.pattern).toBe('<_>');
  });

  test('of many shards it draws some for each time', async () => {
    await fill(
      'wide',
      Array.from({ length: 20 }, (_, shard) =>
        times(700, (n) => ({ value: shard < 5 ? `north gate ${n}` : `south door ${n}`, timeMs: minute(0) + 10 * n })),
      ),
    );
    const { found, summary } = await patterns('wide');
    expect(summary).toMatchObject({ records: 14_000, sampled: true });
    expect(found.map(({ count }) => count)).toEqual([10_500, 3500]);
  });
});

describe('--compare', () => {
  beforeAll(async () => {
    const random = new SeededRandom(testSeed());
    const lines = Array.from({ length: 80 * 60 }, (_, second) =>
      linesOfSecond(minute(-60) + 1000 * second, 3, () => random.below(2 ** 30) / 2 ** 30),
    ).flat();
    const shop = lines.filter(({ topic }) => topic === 'demo_shop');
    await fill(
      'demo_shop',
      [0, 1, 2].map((shard) => shop.filter((_, at) => at % 3 === shard)),
    );
    await fill('demo_web', [lines.filter(({ topic }) => topic === 'demo_web')]);
  });

  test('finds what is new and what is gone, and where', async () => {
    const { found } = await patterns('app', ...between(50, 60), '--compare', '1h');
    expect(found).toMatchObject([
      { change: 'new', level: 'fatal', count: 1, labels: [{ name: 'host', value: 'h2' }] },
      {
        change: 'gone',
        pattern: 'heartbeat <_> sent',
        count: 0,
        count_before: 100,
        labels: [{ name: 'host', value: 'h0' }],
      },
    ]);
    expect((await run(['patterns', 'app', ...between(0, 10), '--compare=1h'])).errors).toContain(
      'nothing to compare with',
    );
  });

  test.each([
    ['demo_shop', '10m'],
    ['demo_shop', '1h'],
    ['demo_*', '1h'],
  ])('in %s against %s, the cause of the outage is first', async (topics, before) => {
    const { found } = await patterns(topics, ...between(0, 3), '--compare', before);
    expect(found[0]).toMatchObject({
      change: 'surging',
      level: 'error',
      pattern: expect.stringContaining('upstream timeout') as string,
    });
    expect(found[0]!.labels).toContainEqual({ name: 'service', value: 'payments', share: 1 });
    expect(found.filter(({ level }) => level === 'info')).toEqual([]);
  });

  test.each([0, 14])(
    'a demo with just an hour of logs, which ends in minute %i, is compared in halves',
    async (end) => {
      const random = new SeededRandom(testSeed());
      const lines = Array.from({ length: 3600 }, (_, second) =>
        linesOfSecond(minute(end - 60) + 1000 * second, 2, () => random.below(2 ** 30) / 2 ** 30),
      ).flat();
      await fill(`young${end}`, [lines.filter(({ topic }) => topic === 'demo_shop')]);
      const { found, summary } = await patterns(`young${end}`, '--until', iso(end), '--compare', '1h');
      expect(Math.round(Number(summary['compared_ms']) / 60_000)).toBe(30);
      expect(found[0]!.pattern).toContain('upstream timeout');
    },
  );

  test('an outage shows in a longer range too, though the time before had others', async () => {
    const { found } = await patterns('demo_shop', ...between(-10, 20), '--compare', '50m');
    expect(found[0]!.pattern).toContain('upstream timeout');
  });

  test.each([
    [12, 20, '8m'],
    [5, 20, '1h'],
    [10, 11, '1h'],
  ])('minutes %i to %i are quiet against %s', async (from, to, before) => {
    expect((await patterns('demo_*', ...between(from, to), '--compare', before)).found).toEqual([]);
  });
});
