import { expect, test } from 'vitest';
import { SeededRandom, testSeed } from '../../integration/support/random.js';
import { startSecuredNode } from '../../support/secured-node.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { appendRandomRows } from './random-data.js';
import { ask, clientOf, failureOf, rowsOf } from './support.js';

test("an export's files are a table with the rows of its topic, also after retention has deleted them", async () => {
  const directory = await temporaryDirectory();
  const node = await startSecuredNode(
    {
      owner: { token: 'owner', grants: [{ streams: '*', rights: ['append', 'read', 'admin'] }], cluster: ['admin'] },
      other: { token: 'other', grants: [{ streams: 'other', rights: ['read'] }] },
    },
    [`--export-allowed-locations=${directory}`],
  );
  const [owner, other] = [{ authorization: 'Bearer owner' }, { authorization: 'Bearer other' }];
  const client = clientOf(node, 'owner');
  const appended = await appendRandomRows(client, new SeededRandom(testSeed()), { web: 2 });
  const { api } = node.node;
  await api.call('CreateExport', { definition: { name: 'web-files', topic: 'web', location: directory } }, owner);
  await api.call('FlushExport', { name: 'web-files' }, owner);

  const narrow = "seq > 40 AND time < to_timestamp(1700000090) AND line LIKE '%GET%' AND attributes->>'level' = 'info'";
  const answers = async (table: string): Promise<unknown[][][]> => [
    await rowsOf(node, `FROM ${table} ORDER BY shard, seq`, owner),
    await rowsOf(node, `FROM ${table} WHERE ${narrow} ORDER BY shard, seq`, owner),
  ];
  const live = await answers('web');
  expect(live[0]).toHaveLength(appended.length);
  expect(live[1]?.length).toBeGreaterThan(0);
  await client.topics.update('web', { retentionAgeMs: 1 });
  const deleted = async (): Promise<number> =>
    (await client.topics.get('web')).shards.reduce((sum, { firstSeq }) => sum + firstSeq, 0);
  await expect.poll(deleted).toBe(appended.length);
  expect(await answers('archive."web-files"')).toEqual(live);

  expect(await rowsOf(node, 'SHOW TABLES', owner)).toContainEqual(['archive', 'web-files']);
  expect(await rowsOf(node, 'SHOW TABLES', other)).toEqual([]);
  expect((await failureOf(ask(node, 'FROM archive."web-files"', other))).reason).toMatch(
    /^(PERMISSION_DENIED|EXPORT_NOT_FOUND)$/,
  );
});

test('a statement over a filtered archive names the filter', async () => {
  const location = await temporaryDirectory();
  const node = await startTestNode({ flags: ['--api-enabled', `--export-allowed-locations=${location}`] });
  const { api, addresses } = node.node;
  await fetch(`${addresses.api}/v1/topics/web/records`, { method: 'POST', body: 'ошибка\nfine' });
  for (const [name, filter] of Object.entries({ some: '{} |= "ошибка"', every: '' })) {
    await api.call('CreateExport', { definition: { name, topic: 'web', location: `${location}/${name}`, filter } }, {});
    await api.call('FlushExport', { name }, {});
  }
  const notices: string[] = [];
  const statement = 'SELECT count(*)::INTEGER AS n FROM archive.some JOIN archive.every USING (seq)';
  const { rows } = await clientOf(node).sql.query(statement, { onNotice: (notice) => void notices.push(notice) });
  expect([rows, notices]).toEqual([
    [{ n: 1 }],
    ['archive.some has only the records that passed its filter: {} |= "ошибка"'],
  ]);
  const post = (format: string) =>
    fetch(`${addresses.api}/v1/sql?format=${format}`, { method: 'POST', body: statement });
  expect(await (await post('json')).json()).toMatchObject({ notices, rows });
  expect((await post('csv')).headers.get('x-logboom-notice')).toContain('passed its filter');
});
