import { describe, expect, test } from 'vitest';
import { comparison, details, digits, report } from '../../../bench/peers/report/markdown.js';
import { best, bestOf, leadOverBest, merge, resultsFile, timesAsGood } from '../../../bench/peers/report/results.js';
import type { Results, Row } from '../../../bench/peers/report/results.js';
import { systems } from '../../../bench/peers/systems/catalogue.js';
import { workloads } from '../../../bench/peers/workloads.js';

const workload = (name: string) => workloads.find((each) => each.name === name)!;
const shown = systems.filter(({ name }) => ['logboom', 'jetstream', 'etcd'].includes(name));

const row = (system: Row['system'], name: string, codec: string, round: number, figures: Row['figures']): Row => ({
  system,
  workload: name,
  codec,
  round,
  figures,
});

const results = (rows: readonly Row[], more: Partial<Results> = {}): Results => ({
  startedAt: '2026-01-01 00:00',
  commit: 'abc',
  command: 'npm run bench -- peers',
  machine: 'a machine',
  textSource: 'made-up log lines',
  rows,
  failures: [],
  missing: {},
  ...more,
});

const appends = results([
  row('logboom', 'append-4k-text', 'none', 1, { mbPerSecond: 50, recordsPerSecond: 5_000 }),
  row('logboom', 'append-4k-text', 'none', 2, { mbPerSecond: 70, recordsPerSecond: 7_000 }),
  row('logboom', 'append-4k-text', 'none', 3, { mbPerSecond: 60, recordsPerSecond: 6_000 }),
  row('logboom', 'append-4k-text', 'zstd', 1, { mbPerSecond: 90, recordsPerSecond: 9_000 }),
  row('jetstream', 'append-4k-text', 'none', 1, { mbPerSecond: 20, recordsPerSecond: 2_000 }),
]);

describe('results', () => {
  test('the median of two rounds lies between them: it was the larger one', () => {
    expect(best(results(appends.rows.slice(0, 2)), 'logboom', workload('append-4k-text'))?.median).toBe(60);
  });

  test('a system is judged by its best codec, with median, least and most over the rounds', () => {
    expect(best(appends, 'logboom', workload('append-4k-text'))).toEqual({
      codec: 'zstd',
      rounds: 1,
      median: 90,
      min: 90,
      max: 90,
    });
    const uncompressed = results(appends.rows.filter(({ codec }) => codec === 'none'));
    expect(best(uncompressed, 'logboom', workload('append-4k-text'))).toEqual({
      codec: 'none',
      rounds: 3,
      median: 60,
      min: 50,
      max: 70,
    });
  });

  test('where less is better, the best codec is the one with less', () => {
    const rows = [row('kafka', 'tail', 'none', 1, { p99Ms: 5 }), row('kafka', 'tail', 'lz4', 1, { p99Ms: 9 })];
    const question = { system: 'kafka', workload: 'tail', figure: 'p99Ms' } as const;
    expect(bestOf(results(rows), { ...question, better: 'less' })?.codec).toBe('none');
    expect(bestOf(results(rows), { ...question, better: 'more' })?.codec).toBe('lz4');
  });

  test('what was not measured is undefined', () => {
    expect(best(appends, 'etcd', workload('append-4k-text'))).toBeUndefined();
    expect(best(appends, 'logboom', workload('tail'))).toBeUndefined();
  });

  test('how many times as good, whichever way is better', () => {
    expect(timesAsGood(10, 5, 'more')).toBe(2);
    expect(timesAsGood(10, 5, 'less')).toBe(0.5);
  });

  test('several runs are one, with the failures of all', () => {
    const failure = { system: 'etcd', workload: 'tail', codec: 'none', round: 1, failed: 'why' } as const;
    const other = results([row('etcd', 'tail', 'none', 1, { p99Ms: 1 })], {
      failures: [failure],
      missing: { kafka: 'no java' },
    });
    const merged = merge([appends, other]);
    expect(merged.rows).toHaveLength(appends.rows.length + 1);
    expect(merged.failures).toEqual([failure]);
    expect(merged.missing).toEqual({ kafka: 'no java' });
    expect(() => merge([])).toThrow('no results');
    expect(() => merge([appends, results([], { commit: 'def' })])).toThrow('different commits: abc and def');
  });

  test('a results file keeps five digits of a figure, and no stack trace', () => {
    const failure = { system: 'etcd', workload: 'tail', codec: 'none', round: 1 } as const;
    const run = (figures: Row['figures'], failed: string) =>
      results([...appends.rows, row('etcd', 'tail', 'none', 2, figures)], { failures: [{ ...failure, failed }] });
    expect(JSON.parse(resultsFile(run({ p99Ms: 1.2345678, fromUnixMs: 1.7e12 }, 'timeout\n at /home/you')))).toEqual(
      run({ p99Ms: 1.2346 }, 'timeout'),
    );
  });
});

describe('the lead over the best peer', () => {
  const leadOf = (rows: readonly Row[], name: string) => {
    const lead = leadOverBest(results(rows), systems, workload(name));
    return lead && [lead.peer.name, lead.ratio];
  };

  test("is over the peer's best mode and codec, and never over Logboom itself", () => {
    const rate = (system: Row['system'], codec: string, mbPerSecond: number) =>
      row(system, 'append-4k-text', codec, 1, { mbPerSecond });
    const rows = [...appends.rows, rate('jetstream-batch', 'none', 30), rate('logboom-no-index', 'zstd', 300)];
    expect(leadOf(rows, 'append-4k-text')).toEqual(['jetstream-batch', 3]);
    expect(leadOf([...rows, rate('kafka', 'none', 10), rate('kafka', 'lz4', 180)], 'append-4k-text')).toEqual([
      'kafka',
      0.5,
    ]);
  });

  test('is below 1 for a longer latency', () => {
    const p50 = (system: Row['system'], p50Ms: number) => row(system, 'append-100b-one', 'none', 1, { p50Ms });
    expect(leadOf([p50('logboom', 2), p50('etcd', 4), p50('jetstream', 1)], 'append-100b-one')).toEqual([
      'jetstream',
      0.5,
    ]);
  });

  test('is undefined without Logboom or without a peer', () => {
    expect(leadOf(appends.rows.slice(0, 4), 'append-4k-text')).toBeUndefined();
    expect(leadOf(appends.rows.slice(4), 'append-4k-text')).toBeUndefined();
  });
});

describe('report', () => {
  test('numbers have three digits that count', () => {
    expect([0.00451, 4.5, 18.04, 123.4, 1234.5, 245_678].map(digits)).toEqual([
      '0.00451',
      '4.5',
      '18',
      '123',
      '1,235',
      '245,678',
    ]);
    expect(digits(Number.NaN)).toBe('-');
  });

  test('a line a workload: medians, spread, codec, and the ratios to the best peer and to the best that syncs', () => {
    const withEtcd = results([...appends.rows, row('etcd', 'append-4k-text', 'none', 1, { mbPerSecond: 10 })]);
    expect(
      comparison(withEtcd, shown, [workload('append-4k-text')])
        .split('\n')
        .at(-1),
    ).toBe(
      '| append 4 KiB, 512 in flight, log text | MB/s | 90, zstd | 20 | 10 | **4.5** (jetstream) | **9** (etcd) |',
    );
  });

  test('what is not here, cannot be, or failed is said, and never an empty cell', () => {
    const failed = {
      system: 'jetstream',
      workload: 'partitions-8',
      codec: 'none',
      round: 1,
      failed: 'no quorum\nat',
    } as const;
    const rows = [row('logboom', 'partitions-8', 'zstd', 1, { mbPerSecond: 10 })];
    const partly = results(rows, { failures: [failed] });
    const line = (of: Results): string | undefined =>
      comparison(of, shown, [workload('partitions-8')])
        .split('\n')
        .at(-1);
    expect(line(partly)).toContain('| 10, zstd | failed | - (it has one Raft group) |');
    expect(line(results(rows, { missing: { etcd: 'go is not there' } }))).toContain('| 10, zstd | - | not here |');
    const text = report(partly, { systems: shown, workloads });
    expect(text).toContain('- jetstream, partitions-8, none, round 1: no quorum');
  });

  test('details have every codec, medians of what was measured', () => {
    const lines = details(appends, shown, [workload('append-4k-text')])
      .split('\n')
      .slice(2);
    expect(lines).toEqual([
      '| append-4k-text | Logboom | none | 3 | 6,000 | 60 |  |  |  |  |  |  |  |  |  |  |  |  |  |',
      '| append-4k-text | Logboom | zstd | 1 | 9,000 | 90 |  |  |  |  |  |  |  |  |  |  |  |  |  |',
      '| append-4k-text | JetStream | none | 1 | 2,000 | 20 |  |  |  |  |  |  |  |  |  |  |  |  |  |',
    ]);
  });
});
