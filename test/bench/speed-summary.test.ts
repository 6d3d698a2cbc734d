import { expect, test } from 'vitest';
import { comparisonsIn, speedPicture, withSpeedTable } from '../../scripts/speed-summary.js';

const page = `
## An ordinary day
| figure | one topic | 200 topics | VictoriaLogs |
| memory | 200 | 999 | 50 |
| refresh | 115 | 999 | 100 |
## A month
| figure | Logboom | VictoriaLogs |
| ingest | 1 | 1 |
| disk | 1 | 1 |
| 13 look-ups | 100 | 1,600 |
| 10 counts | 1 | 1 |
| 9 SQL statements | 1 | 1 |
## Three nodes beside Kafka and JetStream
| workload | Logboom | Kafka | Kafka with sync | Logboom, index off |
| append 100 B, 512 | 3,000 (2,000..4,000) | 9 | 1,500 |
| append 4 KiB | 10 | 9 | 30 | 20 |
| kill -9 of the leader | 1 | 9 | 1 |
`;

test('a higher cost and a lower rate are both called worse', () => {
  const readme = withSpeedTable('a\n<!-- speed -->stale<!-- /speed -->\nb', comparisonsIn(page));
  expect(readme).not.toContain('stale');
  expect(readme).toContain('| VictoriaLogs | 200 MB | 50 MB | 4.0× worse |');
  expect(readme).toContain('| 115 ms | 100 ms | about equal |');
  expect(readme).toContain('| 100 ms | 1,600 ms | 16× better |');
  expect(readme).toContain('| Kafka with sync | 3,000 records/s | 1,500 records/s | 2.0× better |');
  expect(readme).toContain('| 10 MB/s | 30 MB/s | 3.0× worse |');
  expect(readme).toContain('| the same with the search index off | Kafka with sync | 20 MB/s | 30 MB/s | 1.5× worse |');
});

test('a loss and a win of the same factor get equal bars on opposite sides', () => {
  const picture = speedPicture([4, 1 / 4].map((ratio) => ({ ...comparisonsIn(page)[0]!, ratio })));
  const [loss, win] = [...picture.matchAll(/<rect x="(\d+)" y="\d+" width="(\d+)"/g)].map(([, x, width]) => ({
    x: Number(x),
    width: Number(width),
  }));
  expect(loss!.width).toBeGreaterThan(0);
  expect(win).toEqual({ x: loss!.x + loss!.width, width: loss!.width });
});

test('a missing figure or marker is named', () => {
  for (const cell of ['failed', '1.6 s'])
    expect(() => comparisonsIn(page.replace('1,600', cell))).toThrow('row "13 look-ups", column "VictoriaLogs"');
  expect(() => withSpeedTable('', [])).toThrow('<!-- speed -->');
});
