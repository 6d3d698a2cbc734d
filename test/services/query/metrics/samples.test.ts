import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { allTime } from '../../../../src/services/query/common/records.js';
import { SummarySamples } from '../../../../src/services/query/scan/whole-counts.js';
import type { LabelSets } from '../../../../src/services/query/segment/label-sets.js';
import type { Summary } from '../../../../src/services/query/segment/summary.js';
import { leavesOf } from '../../../../src/services/query/common/syntax.js';
import { exactOf, plus, rounded, exactProduct } from '../../../../src/services/query/metrics/exact.js';
import { SampleCollector } from '../../../../src/services/query/metrics/samples.js';
import { slidingMerge } from '../../../../src/services/query/metrics/sliding.js';
import { mergeSamplesTask } from '../../../../src/services/query/metrics/tasks.js';
import { timeOfLeaf } from '../../../../src/services/query/metrics/windows.js';
import { rounds } from '../../../support/rounds.js';
import type { TestRecord } from '../records/batches.js';
import { eachEntry, limits, metricQuery, nanos, partialsOf, run, seriesOf, stepsOf } from './support.js';

const collectorOf = (text: string, steps = stepsOf(60), shard = 0): SampleCollector =>
  Object.assign(new SampleCollector(text, metricQuery(text), 0, steps, limits), { shard });

const traced = Array.from({ length: 20 }, (_, index) => ({
  timeNanos: nanos(index + 1),
  line: `v=${index}`,
  labels: { app: 'web' },
  attributes: { trace: `t${index}` },
}));

describe('errors of stages', () => {
  const records = ['{"v":"1"}', 'plain', '{"v":"many"}'].map((line) => ({ timeNanos: nanos(1), line }));

  it.each([
    ['count_over_time({} | json [1m])', /JSONParserErr.*"plain" \(topic t, shard 0, seq 1\).*\| drop __error__/],
    ['sum by (app) (rate({} | json [1m]))', /JSONParserErr.*\| __error__=""/],
    ['sum_over_time({} | json | unwrap v [1m])', /SampleExtractionErr \(v="many" is not a number\).*after the unwrap/],
    ['sum_over_time({} | json | unwrap v | topic > 1 [1m])', /LabelFilterErr.*after the unwrap/],
    ['sum(count_over_time({} | json | __error__="" | v > 0 [1m]))', /LabelFilterErr/],
    ['sum by (__error__) (count_over_time({} | json | v > 0 [1m]))', /LabelFilterErr/],
    ['sum(count_over_time({} | json | line_format "a.__error__" [1m]))', /JSONParserErr/],
    ['sum without (__error__) (count_over_time({} | json [1m]))', /JSONParserErr/],
    ['sum(rate({} | json | __error__!="" [1m])) / sum by (v) (rate({} | json [1m]))', /JSONParserErr/],
  ])('fail %s', async (text, message) => {
    await expect(run(text, records, stepsOf(60))).rejects.toMatchObject({
      reason: 'QUERY_FAILED',
      message: expect.stringMatching(message) as string,
    });
  });

  it.each([
    ['sum(count_over_time({} | json | __error__="" [1m]))', [': 2']],
    ['sum(count_over_time({} | json | drop __error__ [1m]))', [': 3']],
    ['sum(count_over_time({} | json [1s]))', []],
    ['sum(count_over_time({} | json | __error__!="" [1m]))', [': 1']],
    ['sum(bytes_over_time({} | json | v="1" or __error__=~"JSON.*" [1m]))', [': 14']],
    ['sum by (__error__) (count_over_time({} |= "plain" | json [1m]))', ['__error__=JSONParserErr: 1']],
    [
      'sum by (why) (count_over_time({} |= "plain" | json | label_format why="{{.__error__}}" [1m]))',
      ['why=JSONParserErr: 1'],
    ],
    ['sum(count_over_time({} | json | line_format "{{ .__error__ }}" |= "JSON" [1m]))', [': 1']],
    ['count(sum by (__error__) (count_over_time({} | json [1m])))', [': 2']],
    ['sum(count_over_time({} |= "many" | logfmt --strict | __error__="LogfmtParserErr" [1m]))', [': 1']],
  ])('do not fail %s', async (text, expected) => {
    expect(await run(text, records, stepsOf(60))).toEqual(expected);
  });
});

describe('limits', () => {
  const refusal = (limit: string): object => ({ reason: 'QUERY_LIMIT_EXCEEDED', facts: { limit } });

  it('refuses a hundred labels that each hold a long line', async () => {
    const records = [{ timeNanos: nanos(1), line: JSON.stringify({ x: 'x'.repeat(100_000) }) }];
    const names = Array.from({ length: 100 }, (_, index) => `a${index}`);
    const copies = `rate({} ${names.map((name) => `| json ${name}="x"`).join('')} [1m])`;
    for (const query of [copies, `sum by (${names.slice(0, 60).join()}) (${copies})`])
      await expect(run(query, records, stepsOf(60))).rejects.toThrow('labels of more than 4 MiB');
  });

  it('bounds the samples of all range aggregations together', async () => {
    const records = [{ timeNanos: nanos(1), labels: { a: 'x'.repeat(800) }, line: '' }];
    const ratio = (leaves: number): Promise<string[]> => {
      const query = Array.from({ length: leaves }, () => 'count(rate({}[1m]))').join(' / ');
      return run(query, records, stepsOf(60), { ...limits, resultBytes: 1000 });
    };
    expect(await ratio(2)).toEqual([': 1']);
    await expect(ratio(3)).rejects.toMatchObject(refusal('query.resultBytes'));
  });

  it('refuse series while collecting and while merging', () => {
    const [query, steps, few] = ['count_over_time({}[1m])', stepsOf(60), { ...limits, series: 10 }];
    const partials = [traced.slice(0, 10), traced.slice(10)].flatMap((part) => partialsOf(query, part, steps, few));
    expect(() => partialsOf(query, traced.slice(0, 11), steps, few)).toThrow(/query.series is 10/);
    expect(() => mergeSamplesTask.run({ query, leaf: 0, steps, limits: few, partials })).toThrow(/query.series is 10/);
  });

  it.each([
    ['quantile_over_time(0.5, {} | logfmt | unwrap v [1m]) by ()', stepsOf(60)],
    ['sum(count_over_time({}[1s]))', stepsOf(1, 1, 20)],
    ['sum(count_over_time({}[1d]))', stepsOf(60, 1, 1000)],
    ['vector(1)', stepsOf(1, 1, 20)],
    [`label_replace(sum by (app) (rate({}[1m])), "to", "${'$1'.repeat(100)}", "app", "(.*)")`, stepsOf(60)],
  ])('refuse the samples of %s', async (text, steps) => {
    await expect(run(text, traced, steps, { series: 10, resultBytes: 150 })).rejects.toMatchObject(
      refusal('query.resultBytes'),
    );
  });

  it('count the series of both sides of `or`', async () => {
    const text = 'sum by (app) (rate({}[1m])) or vector(1)';
    await expect(run(text, traced, stepsOf(60), { ...limits, series: 1 })).rejects.toMatchObject(
      refusal('query.series'),
    );
  });
});

describe('a grouping that is pushed down', () => {
  it.each([
    ['sum by (app) (count_over_time({}[1m]))', 'app=web: 20'],
    ['sum without (trace) (count_over_time({}[1m]))', 'app=web: 20'],
    ['topk(1, sum(sum by (trace) (bytes_over_time({}[1m]))))', ': 70'],
    ['max by (app) (max_over_time({} | logfmt | unwrap v [1m]))', 'app=web: 19'],
  ])('makes one series for %s', async (text, expected) => {
    expect(await run(text, traced, stepsOf(60), { ...limits, series: 1 })).toEqual([expected]);
  });

  it('asks a record only for the labels that it needs', () => {
    const text = 'sum by (app) (count_over_time({} |= "v" [1m]))';
    const collector = collectorOf(text);
    const asked = new Set<string>();
    const never = (): never => expect.unreachable();
    eachEntry(text, 0, traced, (entry) => {
      const label = (name: string): string => (asked.add(name), entry.label(name));
      collector.add({ record: entry.record, label, line: never, lineBytes: never, fields: never });
    });
    expect([...asked]).toEqual(['app']);
  });
});

describe('counts of a summary', () => {
  const labels = new Map([['app', 'web']]);
  const labelSets = { at: () => labels } as unknown as LabelSets;
  const msOf = (seconds: number): number[] => [Number(nanos(seconds) / 1_000_000n)];
  const summary: Summary = {
    totals: { labelSets, sources: [0], records: [20], bytes: [70], minMs: msOf(1), maxMs: msOf(20) },
    minNanos: [0],
    maxNanos: [0],
    attributesKey: '',
    mayHaveAttribute: (name) => name === 'trace' || name === 'app',
  };

  it.each([
    ['sum by (app, zone) (count_over_time({}[1m]))', true],
    ['sum(bytes_rate({}[1m]))', true],
    ['absent_over_time({}[1m])', true],
    ['count_over_time({}[40s])', true],
    ['sum(count_over_time({}[41s]))', false],
    ['sum(count_over_time({}[59s]))', false],
    ['count_over_time({}[1m])', false],
    ['sum by (trace) (rate({}[1m]))', false],
    ['sum by (app_extracted) (rate({}[1m]))', false],
    ['sum by (detected_level) (rate({}[1m]))', false],
    ['sum(rate({} | unwrap app [1m]))', false],
  ])('answer %s: %s', (text, canCount) => {
    const collector = collectorOf(text);
    expect(new SummarySamples(collector, () => 'all').count(summary) !== undefined).toBe(canCount);
    if (!canCount) return;
    expect([collector.finish()]).toEqual(partialsOf(text, traced, stepsOf(60)));
  });
});

describe('partial results', () => {
  it.each([
    ['rate({}[1m] offset 10s)', { startNanos: nanos(30) + 1n, endNanos: nanos(110) + 1n }],
    ['rate({}[292y] offset 292y)', { startNanos: allTime.startNanos, endNanos: nanos(120 - 292 * 365 * 86_400) + 1n }],
  ])('of %s need the records of a range of time', (text, expected) => {
    expect(leavesOf(metricQuery(text)).map((leaf) => timeOfLeaf(leaf, stepsOf(100, 10, 3)))).toEqual([expected]);
  });

  it.each([
    ['first', 1],
    ['last', 4],
  ])('take the %s of one time by shard and seq', async (which, value) => {
    const [query, steps] = [`${which}_over_time({} | logfmt | unwrap v [1m])`, stepsOf(60)];
    const partials = [1, 0].map((shard) => {
      const collector = collectorOf(query, steps, shard);
      const records = [1, 2].map((n) => ({ timeNanos: 1n, line: `v=${2 * shard + n}` }));
      eachEntry(query, 0, records, (entry) => collector.add(entry));
      return collector.finish();
    });
    const merged = await mergeSamplesTask.run({ query, leaf: 0, steps, limits, partials });
    expect(await seriesOf(query, [merged], steps)).toMatchObject([{ values: [value] }]);
  });

  const number = fc.oneof(fc.integer({ min: -5, max: 5 }), fc.double({ min: -1e6, max: 1e6 }), fc.double());
  const record = fc
    .tuple(fc.integer({ min: -8, max: 30 }), fc.constantFrom(-1n, 0n, 0n, 1n), fc.constantFrom('a', 'b'), number)
    .map(([seconds, off, app, v]): TestRecord => ({
      timeNanos: nanos(seconds) + off,
      labels: { app },
      line: `v=${v}`,
    }));
  const operation = fc.constantFrom(
    ...'sum avg min max first last stdvar'.split(' ').map((name) => `${name}_over_time(`),
    'quantile_over_time(0.3, ',
    'rate_counter(',
    'rate(',
  );
  const query = fc
    .tuple(fc.constantFrom('', 'sum', 'max'), operation, fc.integer({ min: 1, max: 20 }))
    .map(([outer, inner, range]) => `${outer}(${inner}{} | logfmt | unwrap v [${range}s] offset 1s))`);
  const cases = fc.record({
    query,
    records: fc.array(record, { maxLength: 30, size: 'max' }),
    steps: fc.tuple(fc.nat(5), fc.integer({ min: 1, max: 7 }), fc.integer({ min: 1, max: 8 })),
    draws: fc.infiniteStream(fc.nat(3)),
  });
  const options = { seed: 22, numRuns: rounds(150, 1500) };

  it('give the same answer however the records are split and merged', async () => {
    const property = fc.asyncProperty(cases, async ({ query, records, steps: [first, step, count], draws }) => {
      const steps = stepsOf(first, step, count);
      const draw = (): number => draws.next().value as number;
      const collectors = [0, 1, 2, 3].map(() => collectorOf(query, steps));
      eachEntry(query, 0, records, (entry) => collectors[draw()]?.add(entry));
      const left = collectors.map((collector) => collector.finish());
      while (left.length > 1) {
        const partials = [0, 1].flatMap(() => left.splice(draw() % left.length, 1));
        left.push(await mergeSamplesTask.run({ query, leaf: 0, steps, limits, partials }));
      }
      const whole = await seriesOf(query, partialsOf(query, records, steps), steps);
      expect(await seriesOf(query, left, steps)).toEqual(whole);
    });
    await fc.assert(property, options);
  });

  it('give at each step what an instant query gives there', async () => {
    const property = fc.asyncProperty(cases, async ({ query, records, steps: [first, step, count] }) => {
      // The sum of a counter's resets is rounded as it goes.
      const given = query.includes('rate_counter')
        ? records.map((one, index) => ({ ...one, line: `v=${(index * 7) % 5}` }))
        : records;
      const pointsOf = async (steps: ReturnType<typeof stepsOf>): Promise<string[]> =>
        (await seriesOf(query, partialsOf(query, given, steps), steps)).flatMap(({ labels, timesUnixMs, values }) =>
          values.map((value, index) => `${JSON.stringify(labels)} ${timesUnixMs[index]} ${value}`),
        );
      const instants = Array.from({ length: count }, (_, index) => pointsOf(stepsOf(first + index * step)));
      expect((await pointsOf(stepsOf(first, step, count))).sort()).toEqual((await Promise.all(instants)).flat().sort());
    });
    await fc.assert(property, { ...options, numRuns: rounds(80, 800) });
  });
});

it('exact arithmetic rounds as one operation on doubles does', () => {
  const double = fc.double({ min: -1e150, max: 1e150, noNaN: true }).filter((value) => Math.abs(value) > 1e-150);
  const property = fc.property(double, double, fc.integer({ min: 1, max: 1e9 }), (a, b, n) => {
    const [x, y] = [exactOf(a), exactOf(b)];
    expect([rounded(plus(x, y)), rounded(exactProduct(x, y)), rounded(x, BigInt(n))]).toEqual([a + b, a * b, a / n]);
  });
  fc.assert(property, { seed: 22, numRuns: rounds(500, 5000) });
});

it('a wide window takes a few merges a step', () => {
  let merges = 0;
  const window = slidingMerge(Array<number>(22_000).fill(1), (a, b) => ((merges += 1), a + b));
  expect(new Set(Array.from({ length: 11_000 }, (_, step) => window(step, step + 5000)))).toEqual(new Set([5000]));
  expect(merges).toBeLessThan(4 * 11_000);
});
