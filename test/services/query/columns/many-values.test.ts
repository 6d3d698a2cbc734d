/** Fields and sources with many values give the naive evaluator's answers, without records and within the limits. */
import fc from 'fast-check';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { BlockRows } from '../../../../src/services/query/columns/block-rows.js';
import { findInJson } from '../../../../src/services/query/columns/field-finders.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import { jsonParser } from '../../../../src/services/query/pipeline/json.js';
import { lineOf } from '../../../../src/services/query/pipeline/needle.js';
import { searchSegments, type SegmentsOutput } from '../../../../src/services/query/scan/segment-search.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { limits, seriesOf, stepsOf } from '../metrics/support.js';
import * as metrics from '../naive/metrics.js';
import { asInLoki, keyOf, type StoredRecord } from '../naive/model.js';
import { times } from '../naive/random-records.js';
import * as stages from '../naive/stages.js';
import { randomHex, writeLines, type Line } from '../segment/support.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

const steps = stepsOf(10, 10, 3);
const seeds = fc.noBias(fc.noShrink(fc.nat()));

function search(segment: SearchSegment, query: string, bounds = limits): SegmentsOutput & { type: 'searched' } {
  const output = searchSegments({
    ...{ topic: 'web', shard: 0, limits: bounds, range: segment, works: [{ segment }], budgetMs: Infinity },
    search: { type: 'samples', query, leaf: 0, steps },
  });
  if (output.type !== 'searched') throw new Error(output.type);
  return output;
}

function spyOnRecords(): { mock: { calls: unknown[] } } {
  const spy = vi.spyOn(BlockRows.prototype, 'recordAt');
  onTestFinished(() => spy.mockRestore());
  return spy;
}

const fieldNames = ['user', 'id', 'req_path', 'msg', 'k290', 'user_extracted'];
const labelNames = ['app', 'pod', 'zone', 'service_name', 'app_extracted', 'topic_extracted'];

function randomLines(random: SeededRandom): Line[] {
  const hex = randomHex(1 + random.below(2 ** 30));
  const sometimes = <Value extends object>(value: Value): Partial<Value> => (random.below(4) > 0 ? value : {});
  const rarely = <Value extends object>(value: Value): Partial<Value> => (random.below(9) === 0 ? value : {});
  const user = (): string => `${random.pick(['u', 'u', 'é', '𝐚'])}${random.below(900)}`;
  const flat = (): Record<string, string> => ({
    ...sometimes({ user: user() }),
    ...sometimes({ id: `x${hex(32)}` }),
    ...sometimes({ n: String(random.below(9000) / 4) }),
    ...sometimes({ took: `${random.below(3000)}ms`, size: `${random.below(3000)}KB` }),
    ...rarely({ app: user() }),
  });
  const spareCount = random.pick([0, 0, 40]);
  const spare = (): Record<string, string> =>
    Object.fromEntries(times(spareCount, () => [`k${random.below(400)}`, `v${random.below(3)}`]));
  const json = (): string =>
    JSON.stringify({
      ...spare(),
      ...rarely({ other: { user: user(), text: '"}]\\' }, list: [{ id: 'x' }] }),
      ...sometimes({ req: { ...sometimes({ path: `/a/${random.below(5000)}` }), user: user() } }),
      ...flat(),
      ...rarely({ 'req.path': '/dotted' }),
      ...sometimes({
        msg: `"${user()}"\n${'\\'.repeat(random.pick([0, 1, 1, 300, 5000]) * Number(random.below(9) === 0))}`,
      }),
    });
  const logfmt = (): string =>
    Object.entries({ ...spare(), ...flat() })
      .map((pair) => pair.join('='))
      .join(' ');
  const kinds = times(random.between(1, 3), () => random.pick([json, json, logfmt, () => 'plain']));
  const sources = times(random.pick([2, 300]), (at) => ({
    ...(at % 7 === 0 ? { job: `j${at % 2}` } : { app: `a${at % 3}` }),
    pod: `p${at}`,
    ...sometimes({ zone: random.pick(['z1', 'z2', 'z10']) }),
    ...rarely(random.pick([{ user: 'u1' }, { topic: 'own' }, { service_name: 's' }])),
  }));
  const hasAttributes = random.below(3) === 0;
  return times(random.between(300, 600), () => ({
    value: random.pick(kinds)(),
    timeNanos: BigInt(random.between(1, 60)) * 500_000_000n + BigInt(random.below(2)),
    labels: random.pick(sources),
    attributes: hasAttributes ? { ...spare(), ...sometimes(flat()) } : {},
  }));
}

function randomMetric(random: SeededRandom): metrics.Metric {
  const name = (): string => random.pick(random.pick([fieldNames, labelNames]));
  const expression = (source: string): stages.Expression => ({ re2: source, source, ignoresCase: false });
  const filter = (): stages.Step =>
    random.pick([
      () => stages.equals(name(), random.pick(['', 'u1', 'é7', 'a1', 'z1', 'v1']), random.below(3) > 0),
      () => stages.matches(name(), expression(random.pick(['u1.*', '.*/1\\d*', 'x[a-f].*|é.*'])), random.below(2) > 0),
      () => stages.compares('n', '>', '700', 'number'),
    ])();
  const parsers = random.pick([[], [stages.json], [stages.json], [stages.logfmt], [stages.json, stages.logfmt]]);
  const log = stages.logQuery(
    times(random.below(2), () => stages.equals('zone', 'z2', true)),
    [
      ...times(random.below(2), () => stages.contains(['1'], false)),
      ...parsers,
      ...times(random.below(3), () => stages.labelFilter(filter())),
      stages.dropOrKeep('drop', [['__error__']]),
    ],
  );
  const grouping = {
    mode: random.pick(['by', 'by', 'by', 'without'] as const),
    names: [...new Set(times(random.between(1, 3), name))],
  };
  const range = { log, rangeMs: random.pick([4000, 10_000, 25_000]), offsetMs: 0, share: 0.75, isRangeFirst: false };
  if (random.below(2) === 0) {
    const operation = random.pick(['count_over_time', 'bytes_over_time'] as const);
    return metrics.aggregate('sum', metrics.overTime({ ...range, operation }), grouping, true);
  }
  const [unwrapped, conversion] = random.pick([
    ['n', 'number'],
    ['took', 'duration'],
    ['size', 'bytes'],
  ] as const);
  return metrics.overTime({
    ...range,
    operation: `${random.pick(['avg', 'stdvar', 'max', 'first', 'last', 'quantile'] as const)}_over_time`,
    unwrap: { name: unwrapped, conversion, dropsErrors: true },
    grouping,
  });
}

it('any filter, grouping and unwrapping of them gives what the naive evaluator gives', async () => {
  const property = fc.asyncProperty(seeds, async (seed) => {
    const random = new SeededRandom(seed);
    const lines = randomLines(random);
    const { segment } = writeLines(folder, lines, { blockBytes: random.pick([2 ** 14, 2 ** 20]) });
    const records = lines.map((line, seq): StoredRecord => ({
      ...{ topic: 'web', shard: 0, seq, timeNanos: line.timeNanos!, timestampNanos: undefined },
      value: Buffer.from(line.value),
      labels: Object.entries(line.labels ?? {}),
      attributes: Object.entries(line.attributes ?? {}),
    }));
    for (let round = 0; round < 6; round += 1) {
      const metric = randomMetric(random);
      const query = metric.text + random.pick(['', asInLoki]);
      const found = new Map<string, number>();
      for (const { labels, timesUnixMs, values } of await seriesOf(query, [search(segment, query).partial], steps)) {
        const key = keyOf(Object.fromEntries(labels.map((label) => [label.key, label.value])));
        timesUnixMs.forEach((ms, at) => found.set(`${ms} ${key}`, values[at]!));
      }
      const samplesAt = metric.over(records, query);
      const expected = [10_000, 20_000, 30_000].flatMap((ms) =>
        samplesAt(ms).map(({ labels, value }) => [`${ms} ${keyOf(labels)}`, value] as const),
      );
      const wrong = expected.filter(([key, value]) => !(Math.abs(found.get(key)! - value) <= 1e-9 * (1 + value)));
      expect([wrong.slice(0, 3), found.size], query).toEqual([[], expected.length]);
    }
  });
  await fc.assert(property, { numRuns: rounds(6, 60), seed: testSeed() });
});

it('the search for one key finds the value that the parser gives', () => {
  const parser = jsonParser({ text: '' });
  const keys = ['a', 'a', 'b', 'a_b', 'a.b', 'a-', '', '_', '1', 'é', '\\u0061', 'a\\"'];
  const scalars = ['""', '"x"', '"{\\"a\\":["', '"\\\\"', '"\\u00e9}"', '1.50', 'NaN', 'true', 'null'];
  const property = fc.property(seeds, (seed) => {
    const random = new SeededRandom(seed);
    const space = (): string => random.pick(['', '', ' \t']);
    const object = (depth: number): string =>
      `{${times(random.below(5), () => `${space()}"${random.pick(keys)}"${space()}:${space()}${value(depth)}`).join()}}`;
    const value = (depth: number): string => {
      if (depth === 0 || random.below(2) === 0) return random.pick(scalars);
      return random.below(4) > 0 ? object(depth - 1) : `[${value(depth - 1)},${value(depth - 1)}]`;
    };
    const text = random.pick(['', '\ufeff']) + object(3);
    const line = lineOf(text);
    expect(parser.read(line)).toBeUndefined();
    const fields = times(parser.count(), (index) => [parser.name(index), parser.value(index)] as const);
    for (const name of ['a', 'a_', 'a_b', '_1', ...fields.map(([each]) => each)]) {
      const found = findInJson(line, name);
      expect(found?.bytes.toString('utf8', found.start, found.end), `${name} in ${text}`).toBe(
        fields.find(([each, own]) => each === name && own !== '')?.[1],
      );
    }
  });
  fc.assert(property, { numRuns: rounds(500, 5000), seed: testSeed() });
});

describe('3,000 lines of 500 sources', () => {
  const hex = randomHex(7);
  const lines = times(3000, (at): Line => {
    const [user, id] = [`u${at * 7}`, `x${hex(32)}`];
    const spare = Object.fromEntries(times(10, (key) => [`k${(5 * at + key) % 300}`, 'some value']));
    // This pod's rows come last, when the group has all the columns that it may have.
    if (at % 500 === 98) spare['late'] = 'yes';
    const time = new Date(at * 9001).toISOString();
    return {
      value: at % 2 === 0 ? JSON.stringify({ user, req: { id }, n: at, time, ...spare }) : `id=${id} n=${at}`,
      timeNanos: BigInt(at + 1) * 1_000_000n,
      labels: { app: at % 2 === 0 ? 'json' : 'logfmt', pod: `p${at % 500}` },
      attributes: at % 2 === 0 ? {} : { span: `s${hex(32)}` },
    };
  });
  const [json, logfmt] = ['{app="json"} | json', '{app="logfmt"} | logfmt'];

  it.each([
    [`count(sum by (user) (count_over_time(${json} [10s])))`, 1500, false],
    [`count(sum by (user, pod) (count_over_time(${json} | user=~"u[0-9]+" [10s])))`, 1500, false],
    [`count(sum by (req_id) (count_over_time(${json} [10s])))`, 1500, true],
    [`count(sum by (time) (count_over_time(${json} [10s])))`, 1500, true],
    [`sum(count_over_time(${json} | late=~".+" [10s]))`, 6, true],
    [`count(sum by (id) (count_over_time(${logfmt} | id=~"x.*" [10s])))`, 1500, true],
    ['count(sum by (span) (count_over_time({app="logfmt"} [10s])))', 1500, false],
    [`last_over_time(${json} | unwrap n [10s]) by (app)`, 2998, false],
    [`max(first_over_time(${json} | unwrap n [10s]) by (pod))`, 498, false],
    [`count(rate_counter(${json} | keep n, pod | unwrap n [10s]))`, 250, false],
  ])('%s makes no record', async (query, value, readsText) => {
    const { segment } = writeLines(folder, lines);
    const records = spyOnRecords();
    const { partial, work } = search(segment, query);
    const [series] = await seriesOf(query, [partial], steps);
    expect([series?.values[0], records.mock.calls.length, work.blocksScanned > 0]).toEqual([value, 0, readsText]);
  });

  it('stop being read at the limits on series and bytes', () => {
    const { segment } = writeLines(folder, lines, { blockBytes: 2 ** 15 });
    const blocks = vi.spyOn(BlockRows.prototype, 'readLines');
    onTestFinished(() => blocks.mockRestore());
    const query = `sum by (req_id) (count_over_time(${json} [10s]))`;
    expect(() => search(segment, query, { ...limits, series: 5 })).toThrow('too many series');
    expect(() => search(segment, query, { ...limits, resultBytes: 500 })).toThrow('too many samples');
    expect(blocks).toHaveBeenCalledTimes(2);
    expect(segment.blockCount).toBeGreaterThan(20);
  });
});
