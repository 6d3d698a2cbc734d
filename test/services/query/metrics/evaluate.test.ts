/** The expected values are worked out by hand from the documentation of LogQL and PromQL. */
import { describe, expect, it } from 'vitest';
import { QueryResponse, ResultType } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import { evaluateTask } from '../../../../src/services/query/metrics/tasks.js';
import type { TestRecord } from '../records/batches.js';
import { limits, nanos, partialsOf, run, seriesOf, stepsOf } from './support.js';

function at(seconds: number, app: string, host: string, line: string): TestRecord {
  return { timeNanos: nanos(seconds), labels: { app, host }, line };
}

/** In the minute before second 60: web on a has 4 records, web on b 2, db on a 1. */
const records = [
  at(0, 'web', 'a', 'v=100'),
  at(10, 'web', 'a', 'v=2'),
  at(40, 'web', 'a', 'v=1'),
  at(20, 'web', 'a', 'v=8'),
  at(60, 'web', 'a', 'v=5'),
  at(30, 'web', 'b', 'v=10'),
  at(31, 'web', 'b', 'v=30'),
  at(50, 'db', 'a', 'v=-3'),
  at(61, 'db', 'a', 'v=100'),
];
const webA = '{app="web",host="a"}';
const values = `${webA} | logfmt | unwrap v [1m]`;
const counts = 'count_over_time({}[1m])';
const byApp = `sum by (app) (${counts})`;
const byHost = `sum by (host) (${counts})`;
const instant = (text: string, given = records): Promise<string[]> => run(text, given, stepsOf(60));

describe('range aggregations', () => {
  // By time the values are 2, 8, 1, 5.
  it.each([
    [`count_over_time(${webA}[1m])`, 4],
    [`rate(${webA}[1m])`, 4 / 60],
    [`bytes_over_time(${webA}[1m])`, 12],
    [`bytes_rate(${webA}[1m])`, 0.2],
    [`bytes_over_time(${webA} | line_format "12345" [1m])`, 20],
    [`count_over_time(${webA}[10s] offset 40s)`, 1],
    [`count_over_time(${webA}[1m] offset 40s)`, 3],
    [`count_over_time(${webA}[292y])`, 5],
    [`rate(${values})`, 16 / 60],
    [`sum_over_time(${values})`, 16],
    [`avg_over_time(${values})`, 4],
    [`min_over_time(${values})`, 1],
    [`max_over_time(${values})`, 8],
    [`first_over_time(${values})`, 2],
    [`last_over_time(${values})`, 5],
    [`stdvar_over_time(${values})`, (4 + 16 + 9 + 1) / 4],
    [`stddev_over_time(${values})`, Math.sqrt(7.5)],
    [`quantile_over_time(0, ${values})`, 1],
    [`quantile_over_time(0.5, ${values})`, 3.5],
    [`quantile_over_time(0.75, ${values})`, 5.75],
    [`quantile_over_time(1, ${values})`, 8],
    [`quantile_over_time(2, ${values})`, Infinity],
    // Up by 6, reset and up by 1, up by 4, in 50 s. Before that, up by 2 from zero.
    [`rate_counter(${values})`, 13 / 60],
    [`sum_over_time(${webA} | logfmt | unwrap v | v > 2 [1m])`, 13],
  ])('%s is %d', async (text, value) => {
    expect(await instant(text)).toEqual([`app=web,host=a: ${value}`]);
  });

  it('continues a counter that begins below zero to the edge of its window', async () => {
    // Up by 10 in 50 s, and so by 12 in the minute.
    const given = [at(10, 'web', 'a', 'v=-2'), at(60, 'web', 'a', 'v=8')];
    expect(await instant(`rate_counter(${values})`, given)).toEqual(['app=web,host=a: 0.2']);
  });

  it.each([
    ['max_over_time({} | logfmt | unwrap v [1m]) by (app)', ['app=db: -3', 'app=web: 30']],
    ['avg_over_time({} | logfmt | unwrap v [1m]) without (app)', ['host=a: 2.6', 'host=b: 20']],
    ['min_over_time({} | logfmt | unwrap v [1m]) by ()', [': -3']],
    ['sum by (v) (sum_over_time({} | logfmt | unwrap v [1m]))', [': 53']],
    ['count_over_time({host="b"} | logfmt [1m])', ['app=web,host=b,v=10: 1', 'app=web,host=b,v=30: 1']],
    ['sum_over_time({} | logfmt | unwrap missing [1m])', []],
    ['absent_over_time({app="web"}[1m])', []],
    ['absent_over_time({app="api", host=~"a.*", zone="1", zone!="2"}[1m])', ['app=api: 1']],
  ])('%s', async (text, expected) => {
    expect(await instant(text)).toEqual(expected);
  });

  it.each([
    ['duration(v)', ['1m30s', '500ms'], 90.5],
    ['duration_seconds(v)', ['2h'], 7200],
    ['bytes(v)', ['2KiB', '1kB'], 3048],
    ['v | __error__=""', ['1.5', 'many', '2e1'], 21.5],
    ['v', ['1e100', '1', '-1e100'], 1],
    ['v', ['1.5e308', '1.5e308', '-1.5e308'], 1.5e308],
    ['v', ['5e-324', '5e-324'], 1e-323],
    ['v', ['Inf', '1'], Infinity],
    ['v', ['Inf', '-Inf'], NaN],
  ])('sums unwrap %s of %j', async (unwrap, texts, sum) => {
    const given = texts.map((text) => ({ timeNanos: nanos(1), line: `v=${text}` }));
    expect(await instant(`sum_over_time({} | logfmt | unwrap ${unwrap} [1m])`, given)).toEqual([`: ${sum}`]);
  });

  it('keeps the variance of large values that lie close together', async () => {
    const given = [1, 2, 3].map((n) => ({ timeNanos: nanos(n), line: `v=${1e15 + n}` }));
    expect(await instant('stdvar_over_time({} | logfmt | unwrap v [1m])', given)).toEqual([`: ${2 / 3}`]);
  });

  it('leaves out the start of a window and takes its end, to the nanosecond', async () => {
    const end = 1_700_000_000_000_000_001n;
    const times = [end - nanos(60), end - nanos(60) + 1n, end, end + 1n];
    const given = times.map((timeNanos, index) => ({ timeNanos, line: `v=${10 ** index}` }));
    const steps = { firstNanos: end, stepNanos: 0n, count: 1 };
    expect(await run('sum_over_time({} | logfmt | unwrap v [1m])', given, steps)).toEqual([': 110']);
  });

  it.each([
    [`count_over_time(${webA}[20s])`, 'app=web,host=a: 1@0 2@20 1@40 1@60'],
    [`count_over_time(${webA}[5s])`, 'app=web,host=a: 1@0 1@20 1@40 1@60'],
    [`count_over_time(${webA}[50s])`, 'app=web,host=a: 1@0 3@20 4@40 3@60 2@80 1@100'],
    [`max_over_time(${values})`, 'app=web,host=a: 100@0 100@20 100@40 8@60 5@80 5@100'],
    [`quantile_over_time(0.5, ${values})`, 'app=web,host=a: 100@0 8@20 5@40 3.5@60 3@80 5@100'],
    ['absent_over_time({app="db"}[20s])', 'app=db: 1@0 1@20 1@40 1@100'],
    ['1 + 2', ': 3@0 3@20 3@40 3@60 3@80 3@100'],
  ])('%s over steps', async (text, expected) => {
    expect(await run(text, records, stepsOf(0, 20, 6))).toEqual([expected]);
  });
});

describe('vectors', () => {
  it.each([
    [counts, ['app=db,host=a: 1', 'app=web,host=a: 4', 'app=web,host=b: 2']],
    [`sum(${counts})`, [': 7']],
    [byApp, ['app=db: 1', 'app=web: 6']],
    [`sum without (app) (${counts})`, ['host=a: 5', 'host=b: 2']],
    [`sum by (host) (${byApp})`, [': 7']],
    [`max(${byApp})`, [': 6']],
    [`sum(max by (app) (${counts}))`, [': 5']],
    ['sum(max_over_time({} | logfmt | unwrap v [1m]))', [': 35']],
    ['max by (host) (max_over_time({} | logfmt | unwrap v [1m]) by (app))', [': 30']],
    [`avg by (app) (${counts})`, ['app=db: 1', 'app=web: 3']],
    [`min(${counts})`, [': 1']],
    [`count by (host) (${counts})`, ['host=a: 2', 'host=b: 1']],
    [`stdvar by (host) (${counts})`, ['host=a: 2.25', 'host=b: 0']],
    [`stddev by (host) (${counts})`, ['host=a: 1.5', 'host=b: 0']],
    [`topk(2, ${counts})`, ['app=web,host=a: 4', 'app=web,host=b: 2']],
    [`topk(1, ${counts} * 0)`, ['app=db,host=a: 0']],
    [`bottomk by (app) (1, ${counts})`, ['app=db,host=a: 1', 'app=web,host=b: 2']],
    [`sort(${counts})`, ['app=db,host=a: 1', 'app=web,host=b: 2', 'app=web,host=a: 4']],
    [`sort_desc(${counts})`, ['app=web,host=a: 4', 'app=web,host=b: 2', 'app=db,host=a: 1']],
    [`sort((${byApp} - 1) / (${byApp} - 1))`, ['app=web: 1', 'app=db: NaN']],
    [`sort_desc((${byApp} - 1) / (${byApp} - 1))`, ['app=web: 1', 'app=db: NaN']],
    ['vector(1)+vector(1)', [': 2']],
    ['2 ^ 3 ^ 2 - 7 % 4 * 2', [': 506']],
    ['(1 < 2) + (1 > 2)', [': 1']],
    [`12 / ${byApp}`, ['app=db: 12', 'app=web: 2']],
    [`${byApp} > 1`, ['app=web: 6']],
    [`3 > ${byApp}`, ['app=db: 1']],
    [`${byApp} >= bool 6`, ['app=db: 0', 'app=web: 1']],
    [`${byApp} != max by (app) (${counts})`, ['app=web: 6']],
    [`${byApp} == bool max by (app) (${counts})`, ['app=db: 1', 'app=web: 0']],
    [`${byApp} + ${byHost}`, []],
    [`count_over_time({host="a"}[1m]) - on (app) count_over_time({host="b"}[1m])`, ['app=web: 2']],
    [`count_over_time({host="a"}[1m]) / ignoring (host) count_over_time({host="b"}[1m])`, ['app=web: 2']],
    [`${counts} / on (host) group_left ${byHost}`, ['app=db,host=a: 0.2', 'app=web,host=a: 0.8', 'app=web,host=b: 1']],
    [`${byHost} > on (host) group_right ${counts}`, ['app=db,host=a: 5', 'app=web,host=a: 5']],
    [`${byHost} * on () group_left (app) count_over_time({app="db"}[1m])`, ['app=db,host=a: 5', 'app=db,host=b: 2']],
    [`${counts} and on (host) count_over_time({app="db"}[1m])`, ['app=db,host=a: 1', 'app=web,host=a: 4']],
    [`${counts} unless count_over_time({app="web"}[1m])`, ['app=db,host=a: 1']],
    [`${byApp} > 1 or ${byApp} * 10`, ['app=db: 10', 'app=web: 6']],
    ['sum(count_over_time({app="api"}[1m])) or vector(0)', [': 0']],
    [`label_replace(${byApp}, "to", "\${1}x-$end", "app", "(.)e(?P<end>.)")`, ['app=db: 1', 'app=web,to=wx-b: 6']],
    [`label_replace(${byApp}, "to", "x", "app", "e")`, ['app=db: 1', 'app=web: 6']],
    [`label_replace(${byApp}, "app", "", "app", "db")`, [': 1', 'app=web: 6']],
  ])('%s', async (text, expected) => {
    expect(await instant(text)).toEqual(expected);
  });

  it('chooses the top series at each step', async () => {
    expect(await run('topk(1, sum by (host) (count_over_time({}[10s])))', records, stepsOf(20, 10, 3))).toEqual([
      'host=a: 1@20 1@40',
      'host=b: 1@30',
    ]);
  });

  it.each([
    [`${counts} / on (app) ${byApp}`, 'Several series on the left of "/" match {app="web"}'],
    [`${byApp} / on (app) group_left ${counts}`, 'Several series on the right of "/" match {app="web"}'],
    [`${counts} * on () group_left (app) vector(1)`, 'After group_left, several series have the labels'],
    [`label_replace(${byApp}, "app", "x", "app", ".*")`, 'several series have the labels {app="x"}'],
  ])('%s fails', async (text, message) => {
    await expect(instant(text)).rejects.toMatchObject({
      reason: 'QUERY_FAILED',
      message: expect.stringContaining(message) as string,
    });
  });
});

describe('the answer', () => {
  it.each([
    ['1 + 1', true, ResultType.RESULT_TYPE_SCALAR],
    ['vector(1) + 1', true, ResultType.RESULT_TYPE_VECTOR],
    ['1 + 1', false, ResultType.RESULT_TYPE_MATRIX],
  ])('of %s has its type', async (query, isInstant, type) => {
    expect(await evaluateTask.run({ query, steps: stepsOf(0), isInstant, limits, partials: [] })).toMatchObject({
      type,
    });
  });

  it('has all labels of a record, and times in whole milliseconds', async () => {
    const steps = { firstNanos: -1_500_000n, stepNanos: 2_000_000n, count: 2 };
    const given = [{ timeNanos: -nanos(1), line: '', labels: { b: '1' }, attributes: { a: '2', level: 'info' } }];
    const pairs = { a: '2', b: '1', detected_level: 'info', level: 'info', topic: 't' };
    expect(await seriesOf(counts, partialsOf(counts, given, steps), steps)).toEqual([
      { labels: Object.entries(pairs).map(([key, value]) => ({ key, value })), timesUnixMs: [-2, 0], values: [1, 1] },
    ]);
  });

  it('comes in messages of 1 MiB at most', async () => {
    const given = Array.from({ length: 12 }, (_, index) => at(0, `app-${index}`, 'a', ''));
    const [query, steps] = ['count_over_time({}[1d])', stepsOf(0, 1, 11_000)];
    const partials = partialsOf(query, given, steps);
    const { messages } = await evaluateTask.run({ query, steps, isInstant: false, limits, partials });
    expect(messages.map((message) => message.length <= 2 ** 20)).toEqual([true, true]);
    const series = messages.flatMap((message) => QueryResponse.decode(message).series);
    expect(series.map((one) => one.values.length)).toEqual(given.map(() => 11_000));
  });
});

it('rounds a sum of series alike whether or not their windows overlap', async () => {
  const large = Object.entries({ b: '1e16', c: '-1e16', d: '1' });
  const given = [
    at(9, 'a', 'a', 'v=0'),
    ...large.flatMap(([app, value]) => [at(9, app, 'a', `v=${value}`), at(19, app, 'a', `v=${value}`)]),
  ];
  const sumOf = (records: TestRecord[]): Promise<string[]> =>
    run('sum(avg_over_time({} | logfmt | unwrap v [10500ms]))', records, stepsOf(10, 10, 2));
  // Only a record in the half second before the first step is in both windows. This one changes no average.
  const overlapping = { ...at(0, 'b', 'a', 'v=1e16'), timeNanos: nanos(10) };
  expect(await sumOf(given)).toEqual(await sumOf([...given, overlapping]));
});
