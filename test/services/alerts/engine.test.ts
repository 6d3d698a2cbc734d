/** The states of alerts, their delivery and their failovers, in simulated time. */
import { describe, expect, test } from 'vitest';
import { postedAlert } from '../../../src/services/alerts/delivery/bodies.js';
import { labelFingerprint, templateLabelNames } from '../../../src/services/alerts/common/labels.js';
import { AlertWorld } from './world.js';

const expr = 'count_over_time({topic="t"}[1m])';
const present = (): { app: string }[] => [{ app: 'x' }];
const logRule = { alert: 'L', expr: '{topic="t"} |= "boom"', keepFiringForMs: 20_000 };

test('a fingerprint is the FNV-1a hash of the sorted labels, and templates tell the labels that they use', () => {
  let hash = 0xcbf29ce484222325n;
  const bytes = ['a', 'ü', 'b', '2'].flatMap((text) => [...Buffer.from(text), 255]);
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  expect(labelFingerprint({ b: '2', a: 'ü' })).toBe(hash.toString(16).padStart(16, '0'));
  expect(templateLabelNames({ a: 'x.y {{ $labels.app }}.z{{ index .Labels "host" }}', b: 'plain.text' })).toEqual([
    'app',
    'host',
  ]);
});

test('alerts that went quiet while the clock was a year ahead resolve after it is set right', async () => {
  const world = new AlertWorld();
  await world.apply([logRule, { alert: 'M', expr, keepFiringForMs: 30_000 }]);
  world.seriesAt = present;
  world.clock.leapMs = 365 * 86_400_000;
  await world.pass(11);
  world.append('t', 'boom');
  world.seriesAt = () => [];
  await world.pass(11);
  world.clock.leapMs = 0;
  await world.pass(15);
  expect(await world.alerts()).toEqual(['L firing 1', 'M x firing 1']);
  await world.pass(30);
  expect(await world.alerts()).toEqual([]);
  const ends = world.receivers[0].taken.filter(({ state }) => state === 'resolved');
  expect(ends).toHaveLength(2);
  for (const notice of ends) {
    const { startsAt, endsAt } = postedAlert(notice, { externalLabels: {}, externalUrl: 'http://logs.example.com' });
    expect(Date.parse(startsAt)).toBeLessThanOrEqual(Date.parse(endsAt));
    expect(Date.parse(endsAt)).toBeLessThanOrEqual(world.clock.wallMs());
  }
});

describe('a metric query', () => {
  test('is pending for `for`, fires, is sent again, is kept firing, and writes only its changes and its progress', async () => {
    const world = new AlertWorld();
    const [receiver] = world.receivers;
    await world.apply([{ alert: 'M', expr, forMs: 30_000, keepFiringForMs: 30_000 }], { labels: { team: 'db' } });
    world.seriesAt = present;
    await world.pass(15);
    expect(await world.alerts()).toEqual(['M x db pending 1']);
    world.seriesAt = () => [];
    await world.pass(11);
    expect([await world.alerts(), receiver.taken]).toEqual([[], []]);

    world.seriesAt = present;
    await world.pass(45);
    expect(await world.alerts()).toEqual(['M x db firing 1']);
    const { revision } = world.table.state;
    await world.pass(130);
    // The progress is stored every 30 seconds.
    expect(world.table.state.revision).toBe(revision + 4);
    expect(receiver.taken.map(({ endsUnixMs, atMs }) => endsUnixMs - atMs)).toEqual([240_000, 240_000, 240_000]);
    expect(receiver.taken[0]!.firedUnixMs - receiver.taken[0]!.activeUnixMs).toBe(30_000);

    for (const series of [[], present(), []]) {
      world.seriesAt = () => series;
      await world.pass(25);
      expect(await world.alerts()).toEqual(['M x db firing 1']);
    }
    await world.pass(20);
    expect(receiver.story).toEqual(['M firing', 'M resolved']);
    expect(receiver.taken.at(-1)!.endsUnixMs).toBe(receiver.taken.at(-1)!.resolvedUnixMs);
    expect(world.changes.map(({ state }) => state)).toEqual(['pending', 'inactive', 'pending', 'firing', 'resolved']);
    expect([...world.table.state.entries.keys()].map((key) => key.split('/')[0]).sort()).toEqual([
      'evaluated',
      'group',
      'last-id',
      'tick',
    ]);
  });

  test.each([3, 4])(
    'goes on through a failover at level %i, and counts unwatched time only as far as the series was there',
    async (level) => {
      const world = new AlertWorld();
      world.featureLevel = level;
      const startMs = world.clock.nowMs;
      const isGap = (timeMs: number): boolean => timeMs > startMs + 40_000 && timeMs < startMs + 60_000;
      world.seriesAt = (timeMs) => [{ app: 'steady' }, ...(isGap(timeMs) ? [] : [{ app: 'broken' }])];
      await world.apply([{ alert: 'M', expr, forMs: 60_000 }]);
      await world.pass(20);
      await world.failOver(60);
      await world.pass(1);
      expect(await world.alerts()).toEqual(['M broken pending 1', 'M steady firing 1']);
      await world.pass(55);
      await world.failOver(600);
      await world.pass(1);
      expect(await world.alerts()).toEqual(['M broken firing 1', 'M steady firing 1']);
      expect(world.receivers[0].story).toEqual(['M firing']);
    },
  );

  test('changes no state while it fails, and is itself reported after a grace', async () => {
    const world = new AlertWorld();
    world.seriesAt = present;
    await world.apply([{ alert: 'M', expr }]);
    await world.pass(1);
    world.seriesAt = () => {
      throw new Error('Shard 1 cannot be searched.');
    };
    await world.pass(25);
    expect(await world.statuses()).toMatchObject([
      { state: 'firing', health: 'err', lastError: 'Shard 1 cannot be searched.' },
    ]);
    expect(world.findings()).toEqual([]);
    await world.pass(30);
    await world.failOver(5);
    await world.pass(5);
    expect(world.findings()).toEqual(['ALERT_RULE_FAILING']);
    world.seriesAt = present;
    await world.pass(15);
    expect(world.receivers[0].story).toEqual(['M firing', 'LogboomRuleFailing firing', 'LogboomRuleFailing resolved']);
    expect(await world.statuses()).toMatchObject([{ state: 'firing', health: 'ok' }]);
  });

  test('fails and loses its alerts past the limit of its group, and is evaluated before its offset', async () => {
    const world = new AlertWorld();
    world.seriesAt = present;
    await world.apply([{ alert: 'M', expr, keepFiringForMs: 600_000 }], { limit: 1, queryOffsetMs: 120_000 });
    await world.pass(1);
    expect(world.clock.nowMs - world.evaluatedMs[0]!).toBeGreaterThan(120_000);
    world.seriesAt = () => [{ app: 'x' }, { app: 'y' }];
    await world.pass(12);
    expect(await world.statuses()).toMatchObject([{ state: 'inactive', health: 'err' }]);
    expect(world.receivers[0].story.toSorted()).toEqual(['LogboomRuleFailing firing', 'M firing', 'M resolved']);
  });

  test('is not held up by slow ones, which are reported as late', async () => {
    const world = new AlertWorld();
    const slow = ['A', 'B', 'C', 'D'].map((alert) => ({ alert, expr: 'count_over_time({topic="slow"}[1m])' }));
    await world.apply([...slow, { alert: 'M', expr }]);
    await world.pass(120);
    // Their windows are shorter than the time that they skip.
    expect(world.findings()).toEqual(['ALERT_RULE_FAILING', 'ALERT_RULES_LATE']);
    const startMs = world.clock.nowMs;
    world.seriesAt = (timeMs) => (timeMs > startMs ? present() : []);
    await world.pass(11);
    expect(await world.alerts()).toContain('M x firing 1');
  });

  test('has its own ticks among many, and stores many alerts in parts', async () => {
    const world = new AlertWorld();
    world.table.changeBytesMax = 64 * 1024;
    await world.apply(Array.from({ length: 100 }, (_, index) => ({ alert: `M${index}`, expr })));
    await world.pass(11);
    world.evaluatedMs.length = 0;
    await world.pass(10);
    const seconds = world.evaluatedMs.map((timeMs) => Math.floor(timeMs / 1000));
    expect(seconds).toHaveLength(100);
    expect(Math.max(...seconds.map((second) => seconds.filter((each) => each === second).length))).toBeLessThan(15);

    await world.apply([{ alert: 'M', expr }]);
    world.seriesAt = () => Array.from({ length: 300 }, (_, index) => ({ app: String(index) }));
    await world.pass(2);
    expect(await world.alerts()).toHaveLength(300);
  });
});

describe('a log query', () => {
  /** With a `scanMs` of 1000, the rules need so many seconds for these lines. */
  const linesOf = (seconds: number): string[] => Array.from({ length: 100 * seconds }, () => 'fine');

  async function passLoaded(world: AlertWorld, seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second += 1) {
      world.append('t', ...linesOf(1));
      await world.pass(1);
    }
  }

  test('counts each record once through failovers and lost answers, and resolves only after a quiet time that it has read', async () => {
    const world = new AlertWorld();
    world.append('t', 'boom before');
    await world.apply([logRule]);
    world.append('t', 'fine', 'boom');
    world.table.losesAnswer = true;
    await world.pass(2);
    expect(await world.alerts()).toEqual(['L firing 1']);
    await world.failOver(100, () => world.append('t#1', ...Array.from({ length: 250 }, () => 'boom')));
    await world.pass(2);
    expect(await world.alerts()).toEqual(['L firing 251']);

    world.shards.get('t#1')!.isAway = true;
    await world.pass(25);
    expect(await world.statuses()).toMatchObject([
      { state: 'firing', lastError: 'It sees only part of its shards. No leader.' },
    ]);
    world.shards.get('t#1')!.isAway = false;
    await world.pass(3);
    expect(world.receivers[0].story).toEqual(['L firing', 'L resolved']);
    expect(world.receivers[0].taken.at(-1)).toMatchObject({
      value: 251,
      samples: [{ line: 'boom' }, {}, { seq: 249 }],
    });
  });

  test.each([
    { lagSeconds: 50, lastError: /^$/, story: ['L firing', 'L resolved'] },
    { lagSeconds: 70, lastError: /over a minute behind/, story: ['L firing'] },
  ])('that stays $lagSeconds s behind fails only beyond a minute', async ({ lagSeconds, lastError, story }) => {
    const world = new AlertWorld();
    world.scanMs = 1000;
    await world.apply([logRule]);
    world.append('t', 'boom', ...linesOf(lagSeconds));
    await passLoaded(world, 45);
    expect(world.receivers[0].story).toEqual(['L firing']);
    await passLoaded(world, 135);
    expect((await world.statuses())[0]!.lastError).toMatch(lastError);
    expect(world.receivers[0].story.filter((line) => line.startsWith('L '))).toEqual(story);
  });

  test('does not resolve before its unread matches when the clock goes back', async () => {
    const world = new AlertWorld();
    world.scanMs = 1000;
    await world.apply([logRule]);
    world.clock.leapMs = 3_600_000;
    world.append('t', ...linesOf(5));
    await passLoaded(world, 20);
    world.append('t', 'boom', ...linesOf(90), 'boom');
    await passLoaded(world, 2);
    world.clock.leapMs = 0;
    await passLoaded(world, 120);
    expect(world.receivers[0].story.filter((line) => line.startsWith('L '))).toEqual(['L firing']);
    expect((await world.statuses())[0]!.lastError).toContain('over a minute behind');
  });

  test('reports its lag although it began while the clock was ahead', async () => {
    const world = new AlertWorld();
    world.scanMs = 1000;
    await world.apply([logRule]);
    world.clock.leapMs = 3_600_000;
    world.append('t', ...linesOf(200));
    await world.pass(5);
    world.clock.leapMs = 0;
    await world.pass(70);
    expect((await world.statuses())[0]!.lastError).toContain('over a minute behind');
  });

  test('does not resolve while it catches up after a failure', async () => {
    const world = new AlertWorld();
    world.scanMs = 1000;
    await world.apply([logRule, { alert: 'Other', expr: '{topic="t"} |= "never"' }]);
    await passLoaded(world, 70);
    world.append('t', 'boom');
    await world.pass(3);
    world.poison = logRule.expr;
    world.append('t', ...linesOf(4));
    for (let second = 0; second < 100; second += 1) {
      if (second === 50) world.poison = '';
      if (second >= 10) world.append('t', 'boom');
      await world.pass(1);
      expect((await world.statuses())[1]!.lastError).toBe('');
    }
    expect(await world.statuses()).toMatchObject([{ lastError: '' }, { lastError: '' }]);
    expect(world.receivers[0].story.filter((line) => line.startsWith('L '))).toEqual(['L firing']);
  });

  test.each([
    { matchesUntil: 90, story: ['L firing'] },
    { matchesUntil: 20, story: ['L firing', 'L resolved'] },
  ])(
    'reads its matches until second $matchesUntil first when its permission returns',
    async ({ matchesUntil, story }) => {
      const world = new AlertWorld();
      await world.apply([logRule]);
      for (let second = 0; second < 90; second += 1) {
        if (second === 10) world.mayRead = () => false;
        if (second === 50) world.mayRead = () => true;
        if (second < matchesUntil) world.append('t', 'boom');
        await world.pass(1);
      }
      expect(world.receivers[0].story.filter((line) => line.startsWith('L '))).toEqual(story);
    },
  );

  test('shares its reads with many others, which cost nothing while idle, and stores positions lazily', async () => {
    const world = new AlertWorld();
    world.append('t', 'old');
    await world.apply(
      Array.from({ length: 200 }, (_, index) => ({ alert: `L${index}`, expr: `{topic="t"} |= "<${index}>"` })),
    );
    await world.pass(5);
    const { revision } = world.table.state;
    world.append('t', 'fine');
    await world.pass(5);
    expect([world.scans, world.table.state.revision]).toEqual([1, revision]);
    await world.pass(30);
    expect([world.scans, world.table.state.revision]).toEqual([1, revision + 1]);
    await world.failOver(1);
    await world.apply([{ alert: 'Later', expr: '{topic="t"} |= "fine"' }], { name: 'later' });
    world.append('t', '<7>');
    await world.pass(2);
    expect([world.scans, await world.alerts()]).toEqual([2, ['L7 firing 1']]);
  });

  test('that ends its worker holds up no other, and catches up after a failover', async () => {
    const world = new AlertWorld();
    world.poison = '{topic="t"} |= "oo"';
    await world.apply([logRule, { alert: 'P', expr: world.poison }]);
    world.append('t', 'boom');
    await world.pass(2);
    expect(await world.statuses()).toMatchObject([
      { state: 'firing' },
      { state: 'inactive', lastError: 'out of memory' },
    ]);
    await world.failOver(1, () => (world.poison = ''));
    await world.pass(2);
    expect(await world.alerts()).toEqual(['L firing 1', 'P firing 1']);
  });

  test('that waits for old records holds up none that is further on', async () => {
    const world = new AlertWorld();
    world.readableFromSeq = 1;
    await world.apply([logRule, { ...logRule, alert: 'M' }]);
    world.append('t', 'boom');
    await world.apply([{ ...logRule, alert: 'Later' }], { name: 'later' });
    world.append('t', 'boom');
    await world.pass(3);
    const waiting = { lastError: 'Shard 0 of topic t cannot be read: The repository is away.' };
    expect(await world.statuses()).toMatchObject([waiting, waiting, { state: 'firing', health: 'ok' }]);
    world.readableFromSeq = 0;
    await world.pass(10);
    expect(await world.alerts()).toEqual(['L firing 2', 'Later firing 1', 'M firing 2']);
  });

  test('neither fails for a topic that it may not read, nor names it', async () => {
    const world = new AlertWorld();
    world.mayRead = (author) => author === 'owner';
    for (const author of ['owner', 'stranger']) {
      world.author = author;
      await world.apply([{ alert: author, expr: '{} |= "boom"' }], { name: author });
    }
    world.append('secret', 'boom');
    world.table.changeBytesMax = 10;
    await world.pass(3);
    expect(await world.statuses()).toMatchObject([{ health: 'err' }, { health: 'ok' }]);
  });

  test('reports what retention took first', async () => {
    const world = new AlertWorld();
    await world.apply([logRule]);
    await world.failOver(1, () => world.shards.set('t', { firstSeq: 3, lines: ['boom', 'boom', 'fine', 'boom'] }));
    await world.pass(2);
    expect(await world.alerts()).toEqual(['L firing 1', 'LogboomRuleMissedRecords L g ops firing 3']);
    expect(world.findings()).toEqual(['ALERT_RECORDS_MISSED']);
  });

  test.each([
    { limit: 2, changeBytesMax: 2 ** 22 },
    { limit: 0, changeBytesMax: 4000 },
  ])('gives every record an alert past its limits: %o', async ({ limit, changeBytesMax }) => {
    const world = new AlertWorld();
    world.table.changeBytesMax = changeBytesMax;
    await world.apply([{ ...logRule, labels: { what: '{{ $labels.line }}' } }], { limit });
    world.append('t', ...Array.from({ length: 50 }, (_, index) => `boom${index}`));
    await world.pass(2);
    const alerts = await world.alerts();
    expect(alerts).toContain('L boom0 firing 1');
    expect(alerts.at(-1)).toBe(`L true firing ${51 - alerts.length}`);
    expect(alerts.length).toBeLessThan(10);
  });
});

describe('a receiver', () => {
  test('that is away blocks no other, and later hears of what fired and resolved, for as long as it lasted', async () => {
    const world = new AlertWorld();
    const [away, there] = world.receivers;
    away.refuses = () => true;
    await world.apply([logRule]);
    world.append('t', 'boom');
    await world.pass(30);
    expect([there.story, world.findings()]).toEqual([['L firing', 'L resolved'], ['ALERT_RECEIVER_FAILING']]);
    await world.apply([]);
    await world.failOver(1);
    away.refuses = () => false;
    await world.pass(30);
    expect(away.taken).toMatchObject([{ state: 'firing', samples: [{ line: 'boom' }] }, { state: 'resolved' }]);
    expect(away.taken[1]!.atMs - away.taken[0]!.atMs).toBeGreaterThanOrEqual(20_000);
    expect(there.taken).toHaveLength(2);
    expect([...world.table.state.entries.keys()].map((key) => key.split('/')[0]).sort()).toEqual(['group', 'last-id']);
  });

  test('that misses many firings of one alert gets a few, with the whole count', async () => {
    const world = new AlertWorld();
    const [away, there] = world.receivers;
    away.refuses = () => true;
    await world.apply([{ ...logRule, keepFiringForMs: 1000 }]);
    for (let time = 0; time < 9; time++) {
      world.append('t', 'boom');
      await world.pass(5);
    }
    away.refuses = () => false;
    await world.pass(30);
    const counts = ({ taken }: typeof away): number[] =>
      taken.filter(({ state }) => state === 'resolved').map(({ value }) => value);
    expect(counts(away)).toEqual([5, 1, 1, 1, 1]);
    expect(counts(there)).toEqual(Array.from({ length: 9 }, () => 1));
  });

  test('hears of no resolution while another rule has the same alert, as when a rule moves to another group', async () => {
    const world = new AlertWorld();
    const [receiver] = world.receivers;
    world.seriesAt = present;
    for (const name of ['old', 'new']) await world.apply([{ alert: 'M', expr }], { name });
    await world.pass(15);
    await world.apply([], { name: 'old' });
    await world.pass(15);
    expect(receiver.story).toEqual(['M firing']);
    world.seriesAt = () => [];
    await world.pass(60);
    expect(receiver.story).toEqual(['M firing', 'M resolved']);
    expect(world.table.state.entries.alerts.size).toBe(0);
  });

  test('that refuses one alert gets the others', async () => {
    const world = new AlertWorld();
    const [receiver] = world.receivers;
    receiver.refuses = ({ labels }) => labels['app'] === '0';
    world.seriesAt = () => Array.from({ length: 30 }, (_, index) => ({ app: String(index) }));
    await world.apply([{ alert: 'M', expr }]);
    await world.pass(55);
    expect(new Set(receiver.taken.map(({ fingerprint }) => fingerprint)).size).toBe(29);
  });
});

test('a rule with field() needs feature level 5', async () => {
  const world = new AlertWorld();
  const rules = [{ alert: 'A', expr: '{} | a="b" or field("tags")="nginx"' }];
  await expect(world.apply(rules)).rejects.toMatchObject({ reason: 'FEATURE_LEVEL_UNSUPPORTED' });
  world.featureLevel = 5;
  await expect(world.apply(rules)).resolves.toEqual([]);
});

test('a rule on a topic whose name begins with _ needs feature level 6', async () => {
  const world = new AlertWorld();
  const rules = [{ alert: 'A', expr: '{topic="_schemas"}' }];
  world.featureLevel = 5;
  await expect(world.apply(rules)).rejects.toMatchObject({ reason: 'FEATURE_LEVEL_UNSUPPORTED' });
  world.featureLevel = 6;
  await expect(world.apply(rules)).resolves.toBeDefined();
});

test('a rule that release 0.3.0 cannot parse needs feature level 4', async () => {
  const world = new AlertWorld();
  const rules = [{ alert: 'A', expr: '{} | status="502" or __line__ =~ anywhere "timeout"' }];
  world.featureLevel = 3;
  await expect(world.apply(rules)).rejects.toMatchObject({ reason: 'FEATURE_LEVEL_UNSUPPORTED' });
  world.featureLevel = 4;
  await expect(world.apply(rules)).resolves.toEqual([]);
});

test('a rule with plain, which release 0.4.0 cannot parse, needs feature level 5', async () => {
  const world = new AlertWorld();
  const rules = [{ alert: 'A', expr: '{} |= plain anywhere "timeout"' }];
  world.featureLevel = 4;
  await expect(world.apply(rules)).rejects.toMatchObject({ reason: 'FEATURE_LEVEL_UNSUPPORTED' });
  world.featureLevel = 5;
  await expect(world.apply(rules)).resolves.toEqual([]);
});
