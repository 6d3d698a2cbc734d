import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { InvariantViolation } from '../../../src/lib/base/assert.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { makeLogger } from '../../../src/lib/platform/pino-logger.js';
import { PromMetrics } from '../../../src/lib/platform/prom-metrics.js';

describe('prom-client', () => {
  const metrics = (): PromMetrics => new PromMetrics({ processMetrics: false });

  test('counters, gauges and histograms, with and without labels', async () => {
    const own = metrics();
    own.counter('a_total', 'Things.').add(2);
    own.counter('a_total', 'Things.').add(3);
    own.gauge('b_bytes', 'Size.').set(7, { partition: '1' });
    own.gauge('b_bytes', 'Size.').set(8, { partition: '2' });
    own.histogram('c_seconds', 'Time.', [0.1, 1]).observe(0.5, { method: 'Read' });
    const text = await own.text();
    expect(text).toContain('# HELP a_total Things.\n# TYPE a_total counter\na_total 5\n');
    expect(text).toContain('b_bytes{partition="1"} 7\nb_bytes{partition="2"} 8\n');
    expect(text).toContain('c_seconds_bucket{le="0.1",method="Read"} 0');
    expect(text).toContain('c_seconds_bucket{le="1",method="Read"} 1');
    expect(text).toContain('c_seconds_count{method="Read"} 1');
  });

  test('two registries of one process stay apart', async () => {
    const [one, two] = [metrics(), metrics()];
    one.counter('a_total', 'Things.').add(1);
    expect(await two.text()).not.toContain('a_total 1');
  });

  test('a metric keeps its kind and its labels', () => {
    const own = metrics();
    own.gauge('b', 'B.').set(1, { x: '1', y: '2' });
    own.gauge('b', 'B.').set(1, { y: '1', x: '2' });
    expect(() => own.counter('b', 'B.')).toThrow(InvariantViolation);
    expect(() => own.gauge('b', 'B.').set(1, { x: '1' })).toThrow('[x,y]');
  });

  test('the text is what the metrics of prom-client make of the same values', async () => {
    const [own, registry] = [metrics(), new Registry()];
    const registers = [registry];
    new Counter({ name: 'logboom_metrics_dropped_series_total', help: 'x', registers });
    const bounds = [0.001, 0.25, 1, 10];
    const theirs = {
      plain: new Counter({ name: 'plain_total', help: 'Two\nlines \\ and a stroke.', registers }),
      labelled: new Counter({ name: 'labelled_total', help: 'L.', labelNames: ['peer', 'reason'], registers }),
      gauge: new Gauge({ name: 'gauge_bytes', help: 'G.', labelNames: ['partition'], registers }),
      bare: new Histogram({ name: 'bare_seconds', help: 'B.', buckets: bounds, registers }),
      histogram: new Histogram({ name: 'h_seconds', help: 'H.', labelNames: ['m'], buckets: bounds, registers }),
    };
    const ours = {
      plain: own.counter('plain_total', 'Two\nlines \\ and a stroke.'),
      labelled: own.counter('labelled_total', 'L.'),
      gauge: own.gauge('gauge_bytes', 'G.'),
      bare: own.histogram('bare_seconds', 'B.', bounds),
      histogram: own.histogram('h_seconds', 'H.', bounds),
    };
    own.counter('never_used_total', 'It has no line.');
    for (let index = 0; index < 400; index += 1) {
      const value = (index * index) / 777;
      // One object again and again, a new one with the same content, and its labels in another order.
      const known = [
        { peer: '1', reason: 'OK' },
        { reason: 'OK', peer: '1' },
        { peer: '2', reason: 'a "b" \\ \n' },
      ];
      const labels = known[index % known.length]!;
      theirs.plain.inc(value);
      ours.plain.add(value);
      theirs.labelled.inc(labels, index);
      ours.labelled.add(index, labels);
      theirs.gauge.set({ partition: String(index % 20) }, -value);
      ours.gauge.set(-value, { partition: String(index % 20) });
      theirs.bare.observe(value / 20);
      ours.bare.observe(value / 20);
      theirs.histogram.observe({ m: String(index % 3) }, bounds[index % 4]!);
      ours.histogram.observe(bounds[index % 4]!, { m: String(index % 3) });
    }
    theirs.gauge.set({ partition: 'odd' }, Infinity);
    ours.gauge.set(Infinity, { partition: 'odd' });
    const withoutHelpOfDropped = (text: string): string => text.replace(/^# HELP logboom_metrics_dropped.*$/m, '');
    expect(withoutHelpOfDropped(await own.text())).toBe(withoutHelpOfDropped(await registry.metrics()));
  });

  test('what cannot be counted is refused', () => {
    const own = metrics();
    expect(() => own.counter('a_total', 'A.').add(-1)).toThrow('a_total was given -1');
    expect(() => own.counter('a_total', 'A.').add(Number.NaN)).toThrow(InvariantViolation);
    expect(() => own.histogram('b', 'B.', [1]).observe(Infinity)).toThrow('b was given Infinity');
  });

  test('series are bounded, and what is dropped is counted', async () => {
    const own = metrics();
    const counter = own.counter('a_total', 'Things.');
    for (let index = 0; index < 5100; index++) counter.add(1, { name: `n${index}` });
    const text = await own.text();
    expect(text.match(/^a_total\{/gm)).toHaveLength(5000);
    expect(text).toContain('logboom_metrics_dropped_series_total 100');
  });

  test('what is forgotten is reported no more, and counts anew when it comes back', async () => {
    const own = metrics();
    const [counter, gauge] = [own.counter('a_total', 'Things.'), own.gauge('b', 'B.')];
    const [gone, kept] = [{ partition: '1' }, { partition: '2' }];
    for (const labels of [gone, kept]) {
      counter.add(5, labels);
      for (const kind of ['x', 'y']) gauge.set(1, { ...labels, kind });
    }
    own.counter('plain_total', 'P.').add(1);
    own.forget(gone);
    let text = await own.text();
    expect(text).not.toContain('partition="1"');
    expect(text.match(/partition="2"/g)).toHaveLength(3);
    expect(text).toContain('plain_total 1');
    own.forget(kept);
    counter.add(1, gone);
    text = await own.text();
    expect(text).toContain('a_total{partition="1"} 1\n');
    expect(text).not.toContain('partition="2"');
  });

  test('the process, with its anonymous memory', async () => {
    const own = new PromMetrics();
    const text = await own.text();
    expect(text).toContain('process_cpu_user_seconds_total');
    expect(text).toContain('# TYPE nodejs_active_handles_total untyped');
    if (process.platform === 'linux') expect(text).toMatch(/^logboom_process_anonymous_bytes [1-9]\d{6,}$/m);
    own.close();
  });
});

describe('pino', () => {
  function logged(
    format: 'json' | 'text',
    level: 'debug' | 'info' = 'info',
  ): { logger: ReturnType<typeof makeLogger>; lines: string[] } {
    const lines: string[] = [];
    return { logger: makeLogger({ level, format }, { write: (line) => void lines.push(line) }), lines };
  }

  test('one JSON object a line, with time, level and the fields of children', () => {
    const { logger, lines } = logged('json');
    logger.child({ partition: 3 }).info('the store was flushed', { bytes: 12 });
    logger.debug('not shown');
    expect(lines).toHaveLength(1);
    const line = JSON.parse(lines[0]!) as Record<string, unknown>;
    expect(line).toMatchObject({ level: 'info', msg: 'the store was flushed', partition: 3, bytes: 12 });
    expect(line['time']).toMatch(/^\d{4}-\d\d-\d\dT.*Z$/);
    expect(lines[0]).toMatch(/\n$/);
  });

  test('errors show name, reason, message, stack and cause', () => {
    const { logger, lines } = logged('json');
    logger.error('it failed', { error: new LogboomError('DISK_FULL', 'no room', { cause: new Error('ENOSPC') }) });
    expect(JSON.parse(lines[0]!)).toMatchObject({
      error: { name: 'LogboomError', reason: 'DISK_FULL', message: 'no room', cause: { message: 'ENOSPC' } },
    });
  });

  test('text for people', () => {
    const { logger, lines } = logged('text', 'debug');
    logger.warn('two words', { path: '/a b', count: 3, plain: 'x' });
    logger.debug('no fields');
    expect(lines[0]).toMatch(/^\d\d:\d\d:\d\d\.\d{3} warn {2}two words {2}path="\/a b" {2}count=3 {2}plain=x\n$/);
    expect(lines[1]).toMatch(/ debug no fields\n$/);
  });

  test('a full disk under the log ended the node; now lines are lost, and counted when there is space', () => {
    let [text, roomBytes] = ['', 0];
    const write = vi.spyOn(fs, 'writeSync').mockImplementation((_fd: number, data: unknown, offset: unknown) => {
      if (roomBytes === 0) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
      const taken = (data as Buffer).subarray(offset as number, (offset as number) + roomBytes);
      text += taken.toString();
      roomBytes -= taken.length;
      return taken.length;
    });
    onTestFinished(() => {
      write.mockRestore();
      syncBuiltinESMExports();
    });
    syncBuiltinESMExports();
    const logger = makeLogger({ level: 'info', format: 'json' }, 99);
    logger.info('lost');
    roomBytes = 10;
    logger.info('torn');
    roomBytes = 100_000;
    logger.info('there is space');
    logger.info('it goes on');
    const [torn, ...lines] = text.trimEnd().split('\n');
    expect(torn).toHaveLength(10);
    expect(lines.map((line) => JSON.parse(line) as object)).toMatchObject([
      { msg: 'there is space' },
      { msg: 'log lines could not be written and are lost', lines: 2 },
      { msg: 'it goes on' },
    ]);
  });
});
