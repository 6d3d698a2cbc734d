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
    [passing('{topic="web"} |= "plain"'), [2]],
    [passing('{topic=~"w.b"} |= "plain"').replace('FROM web', 'FROM WEB'), [2]],
    [passing('{topic!="web"} |= "plain"'), []],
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
  await client.topics.create('other');
  const ofBoth = (attributes: string): string =>
    `SELECT seq FROM (FROM web UNION ALL FROM other) WHERE logql_matches(line, ${attributes}, '{topic="web"} |= "plain"')`;
  expect(await rowsOf(node, ofBoth(`'{"topic":"web"}'`))).toEqual([[2]]);
  for (const statement of [passing('{} |'), ofBoth('attributes'), "SELECT logql_field('a', 'null', 'b')"]) {
    const { reason, message } = await failureOf(ask(node, statement));
    expect(`${reason} ${message}`).toMatch(/^SQL_INVALID logql_/);
  }
});

test("a row has the fields whose names collide in LogQL, and the functions find them by their sender's names", async () => {
  const node = await startTestNode({ flags: ['--query-index-interval-ms=10'] });
  const client = clientOf(node);
  await client.topics.create('web', { shards: 1 });
  const records = [
    { value: 'a', attributes: { 用户: '访客', 状态: '失败' } },
    { value: '{"用户":"失败","状态":"成功"}' },
  ];
  await client.append('web', records);
  await indexCaughtUp(node);
  const columns = `attributes->>'状态', attributes->>'__', logql_field(line, attributes, '状态')`;
  const passing = `SELECT seq FROM web WHERE logql_matches(line, attributes, '{} | field("状态")="失败"')`;
  for (const noPushdown of [false, true]) {
    expect(await rowsOf(node, `SELECT ${columns} FROM web ORDER BY seq`, { noPushdown })).toEqual([
      ['失败', '访客', '失败'],
      [null, null, '成功'],
    ]);
    expect(await rowsOf(node, passing, { noPushdown })).toEqual([[0]]);
  }
});
