import { expect, test } from 'vitest';
import { withTables } from '../../../bench/peers/report/published.js';
import type { Results, Row } from '../../../bench/peers/report/results.js';
import { systems } from '../../../bench/peers/systems/catalogue.js';
import { workloads } from '../../../bench/peers/workloads.js';

const medians: Record<string, number> = {
  logboom: 40,
  kafka: 80,
  'kafka-sync': 20,
  etcd: 15,
  // This is measured, and not published.
  jetstream: 1000,
};

const rows = [1, 2, 3].flatMap((round) =>
  workloads.flatMap(({ name: workload, headline }) =>
    systems.map(({ name: system }): Row => {
      const figures = { [headline.figure]: (medians[system] ?? 10) + round - 2 };
      return { system, workload, codec: 'none', round, figures };
    }),
  ),
);
const complete: Results = {
  startedAt: '',
  commit: 'abc',
  command: 'run it',
  machine: 'a machine',
  textSource: 'made up',
  rows,
  failures: [],
  missing: {},
};

const page = (name: string, results = complete) =>
  withTables(`before\n<!-- peers:${name} -->\nstale\n<!-- /peers -->\nafter`, results);

test('only the marked part of a page is replaced, the same way each time', () => {
  expect(page('run')).toMatch(/^before\n.*run it.*Commit abc, on a machine.*\nafter$/s);
  expect(page('run')).not.toContain('stale');
  expect(withTables(page('run'), complete)).toBe(page('run'));
  expect(() => page('nothing')).toThrow('there is no table "nothing"');
});

test('each published system that has run gets a column', () => {
  expect(page('systems')).toMatch(/\| Logboom \| Logboom, index off \|.*\| Kafka with sync \| Kafka \|\n/);
  expect(page('systems')).toMatch(/log text \(MB\/s\) \| 40 \(39..41\) \|.*\| 20 \(19..21\) \| 80 \(79..81\) \|\n/);
  expect(page('systems')).not.toContain('999');
  const indexed = { ...complete, rows: rows.filter(({ system }) => system !== 'logboom-no-index') };
  expect(page('systems', indexed)).not.toContain('index off');
});

test('a failed round is shown, and a missing measurement is refused', () => {
  const own = rows.filter(({ system, workload }) => system === 'kafka' && workload === 'failover');
  const missing = { ...complete, rows: rows.filter((row) => !own.includes(row)) };
  expect(() => page('systems', missing)).toThrow('kafka has not run failover');
  const lost = own[2]!;
  const partial = { ...complete, rows: rows.filter((row) => row !== lost) };
  const text = page('systems', { ...partial, failures: [{ ...lost, failed: 'timeout' }] });
  expect(text).toContain('| 79.5 (79..80); 1 failed |');
  expect(text).toContain('- Kafka failed `failover`: timeout');
});

test('a rerun replaces all figures of its workloads, and needs every peer', () => {
  const again = rows
    .filter(({ workload }) => workload === 'append-4k-text')
    .map((row) => ({ ...row, figures: { mbPerSecond: row.system === 'logboom-no-index' ? 9 : 3 } }));
  const rerun = { ...complete, commit: 'def', rows: again };
  const text = withTables(page('systems') + page('run'), complete, rerun);
  expect(text).toMatch(/1 KiB.*\| 40 \(39..41\) .*\n.*4 KiB.*\| 3 \(3..3\) \| 9 \(9..9\) /);
  expect(text).toMatch(/Commit abc.*Commit def/s);
  const partial = { ...rerun, rows: again.filter(({ system }) => system !== 'kafka') };
  expect(() => withTables('', complete, partial)).toThrow('kafka has not run append-4k-text');
});
