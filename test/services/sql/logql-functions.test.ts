import { expect, test } from 'vitest';
import { startTestNode } from '../../support/test-node.js';
import { indexCaughtUp } from '../query/naive/comparison.js';
import { ask, clientOf, failureOf, rowsOf } from './support.js';

test('logql_matches and logql_field see a row as a search does, with the index and without it', async () => {
  const node = await startTestNode({ flags: ['--query-index-interval-ms=10', '--query-block-bytes=2KiB'] });
  const client = clientOf(node);
  await client.topics.create('web', { shards: 1 });
  const records = [
    { value: String.raw`{"level":50,"http":{"status":502},"user":"M\u00fcller"}` },
    { value: 'level=warn http.status=503' },
    { value: 'plain', attributes: { 'http.status': '200', user: 'Müller' } },
    ...Array.from({ length: 3000 }, (_, n) => ({ value: `all is well with order ${n}` })),
  ];
  await client.append('web', records, { labels: { file: 'error.log' } });
  await indexCaughtUp(node);

  const passing = (query: string): string => `SELECT seq FROM web WHERE logql_matches(line, attributes, '${query}')`;
  for (const [statement, seqs] of [
    [passing('{} | json | logfmt | http_status >= 500'), [0, 1]],
    [passing('{} |~ anywhere "(?i)müller|error"'), [0, 2]],
    [passing('{} | logfmt | line_format "is {{.level}}" |= "is warn"'), [1]],
    [`${passing('{detected_level="error"}')} OR line = 'plain'`, [0, 2]],
    [passing('{topic=""} |= "plain"'), [2]],
  ] as const)
    for (const noPushdown of [false, true])
      expect((await rowsOf(node, `${statement} ORDER BY seq`, { noPushdown })).flat(), statement).toEqual(seqs);
  expect((await ask(node, passing('{} |= "plain" != "topic"'))).stats.recordsSkipped).toBeGreaterThan(2000);

  const fields = ["'detected_level'", "'http.status'"].map((name) => `logql_field(line, attributes, ${name})`);
  expect(await rowsOf(node, `SELECT ${fields.join()} FROM web ORDER BY seq LIMIT 4`)).toEqual([
    ['error', '502'],
    ['warn', '503'],
    ['unknown', '200'],
    ['unknown', null],
  ]);
  for (const statement of [passing('{} |'), "SELECT logql_field('a', 'null', 'b')"]) {
    const { reason, message } = await failureOf(ask(node, statement));
    expect(`${reason} ${message}`).toMatch(/^SQL_INVALID logql_/);
  }
});
