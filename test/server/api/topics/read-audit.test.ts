/** What `logboom.audit.reads` records, on three nodes in this process. */
import { expect, test } from 'vitest';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { Audit } from '../../../../src/server/api/topics/audit.js';
import type { OwnRecords } from '../../../../src/server/api/topics/own-topics.js';
import { ReadAudit } from '../../../../src/server/api/topics/read-audit.js';
import { freePorts } from '../../../integration/support/free-ports.js';
import { append, search } from '../../../services/alerts/support.js';
import { callsOf } from '../../../services/groups/support.js';
import { startSecuredKafkaNode } from '../../../services/protocols/kafka/support/kafka-node.js';
import { fetchAll } from '../../../services/protocols/kafka/support/record-calls.js';
import * as postgres from '../../../services/protocols/postgres/support/client.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { eventually } from '../../../support/patience.js';
import { authorizationOf, RawClient, startSecuredNode, type TestTokens } from '../../../support/secured-node.js';

const reads = 'logboom.audit.reads';
const as = (token: string) => ({ authorization: `Bearer ${token}` });
const tokensOf = (readers: readonly string[]): TestTokens => ({
  ops: { token: 'ops', grants: [{ streams: '*', rights: ['read', 'append', 'admin', 'erase'] }] },
  ...Object.fromEntries(
    readers.map((token) => [token, { token, grants: [{ streams: ['web', 'app'], rights: ['read'] }] }]),
  ),
});

/** Returns the events of all tokens but `ops`. No event may have another field, such as a query's text. */
async function eventsOf(api: Parameters<typeof search>[0], action = 'read'): Promise<string[]> {
  const lines = await search(api, `{topic="${reads}"} | token!="ops" | action="${action}"`, as('ops'));
  return lines
    .map((line) => {
      const { token, method, topics, ...rest } = JSON.parse(line) as {
        token: string;
        method: string;
        topics: string[];
      };
      expect(rest).toEqual({ action, time: expect.any(String) as string });
      return `${token} ${method} ${topics.toSorted().join()}`;
    })
    .toSorted();
}

test('a read is recorded once, whichever nodes serve it, and whatever its client claims', async () => {
  const first = await freePorts(9);
  const listed = [0, 1, 2].map((index) => `${index + 1}@127.0.0.1:${first + 3 * index + 2}`);
  // With one replica, two of the nodes must forward each read.
  const flags = [
    `--cluster-nodes=${listed.join(',')}`,
    '--partitions=3',
    '--cluster-replication-factor=1',
    '--security-audit-reads',
  ];
  const tokens = tokensOf(['r0', 'r1', 'r2', 'pager', 'borrower', 'claimer']);
  const nodes = await Promise.all(
    [0, 1, 2].map((index) =>
      startSecuredNode(tokens, [...flags, `--node-id=${index + 1}`, `--port=${first + 3 * index}`]),
    ),
  );
  const { api } = nodes[0]!.node;
  const ops = callsOf(() => api, as('ops'));
  for (const name of ['web', 'app', 'secret']) {
    await eventually(() => ops('CreateTopic', { name, shards: 2, ifNotExists: true }));
    for (const stream of [name, `${name}#1`]) await append(ops, stream, ['hunter2 a', 'hunter2 b']);
  }
  const query = '{} |= "hunter2"';
  const calls = [
    ['Read', { stream: 'web#1' }, 'web'],
    ['Tail', { stream: 'web', fromSeq: 0 }, 'web'],
    ['GetContext', { stream: 'web', seq: 0 }, 'web'],
    ['ReadTopic', { topic: 'app' }, 'app'],
    ['TailTopic', { topic: 'app', last: 1 }, 'app'],
    ['GetSourceContext', { topic: 'app', seqs: [0] }, 'app'],
    ['Query', { query }, 'app,web'],
    ['Query', { query: 'count_over_time({topic=~"w.*"}[1h])' }, 'web'],
    ['TailQuery', { query }, 'app,web'],
    ['FindPatterns', { query }, 'app,web'],
    ['ListSources', {}, 'app,web'],
    ['ExplainEmptySearch', { search: 'nothing' }, 'app,web'],
    ['TestRule', { group: { rules: [{ expr: query }] }, startUnixMs: Date.now() - 60_000 }, 'app,web'],
  ] as const;
  const expected: string[] = [];
  for (const [index, { node }] of nodes.entries()) {
    const client = new RawClient(node.addresses.grpc);
    for (const [method, request, topics] of calls) {
      const call = client.open(method, request, authorizationOf(`r${index}`));
      await (method.startsWith('Tail') ? call.until(1) : call.ended);
      expect.soft(call.messages, method).not.toEqual([]);
      call.cancel();
      expected.push(`r${index} ${method} ${topics}`);
    }
    expect(await client.reasonOf('Read', { stream: 'secret' }, `r${index}`)).toBe('PERMISSION_DENIED');

    const claims = authorizationOf('claimer');
    claims.set('logboom-forwarded-by', '1');
    if (index > 0) claims.set('logboom-audited-by', '1 guess');
    await client.open('Read', { stream: 'web' }, claims).ended;
    await client.open('SearchShard', { stream: 'web', query, hits: {} }, claims).ended;
    expected.push('claimer Read web', 'claimer SearchShard web');
  }
  const page = async (token: string, pageToken: string): Promise<string> => {
    let next = '';
    for await (const message of api.stream('Query', { query, limit: 1, pageToken }, as(token)))
      next = message.nextPageToken;
    expect(next).not.toBe('');
    return next;
  };
  await page('borrower', await page('pager', await page('pager', '')));
  expected.push('pager Query app,web', 'borrower Query app,web');
  await eventually(async () => expect(await eventsOf(api)).toEqual(expected.toSorted()));

  expect((await ops('ListTopics', {})).topics.map(({ name }) => name)).toEqual(['app', 'secret', 'web']);
  expect(await search(api, '{} |= "pager"', as('ops'))).toEqual([]);
  const denied = { reason: 'PERMISSION_DENIED' };
  await expect(append(ops, reads, ['forged'])).rejects.toMatchObject(denied);
  await expect(ops('DeleteTopic', { name: reads })).rejects.toMatchObject(denied);
  await expect(ops('Erase', { query: '{}', topics: [reads] })).rejects.toThrow('cannot be erased');
  expect(await eventsOf(api)).toEqual(expected.toSorted());
});

test('every protocol is recorded, and a tail of the audit does not feed itself', async () => {
  const auditor = { token: 'auditor', grants: [{ streams: reads, rights: ['read'] }] } as const;
  const { node, connect } = await startSecuredKafkaNode(
    { ...tokensOf(['http', 'loki', 'postgres', 'kafka']), auditor },
    ['--security-audit-reads', '--api-enabled', '--postgres-enabled'],
  );
  const ops = callsOf(() => node.api, as('ops'));
  for (const name of ['web', 'app']) {
    await ops('CreateTopic', { name });
    await append(ops, name, ['hunter2 a', 'hunter2 b']);
  }
  const get = async (token: string, path: string, init = {}): Promise<string> =>
    (await fetch(`${node.addresses.api}${path}`, { ...init, headers: as(token) })).text();
  expect(await get('http', '/v1/topics/web/records')).toContain('hunter2');
  await eventually(() => ops('GetTopic', { name: reads }));
  const tail = new RawClient(node.addresses.grpc).open(
    'TailQuery',
    { query: `{topic="${reads}"}` },
    authorizationOf('auditor'),
  );
  await tail.until(1);
  expect(await get('loki', '/loki/api/v1/query_range?query={topic="app"}')).toContain('hunter2');
  await get('http', '/v1/topics/app/records?archive=lake');
  const session = await postgres.logIn(node.addresses.postgres, 'postgres');
  for (const sql of ["SELECT * FROM web, app WHERE web.line LIKE 'hunter2%'", 'SELECT count(*) FROM web'])
    await session.ask(
      postgres.parse('', sql),
      postgres.describe('S', ''),
      postgres.bind('', ''),
      postgres.execute(''),
      postgres.sync,
    );
  const consumer = await connect();
  await consumer.authenticate('kafka');
  for (const offset of [0, 1, 0]) expect(await fetchAll(consumer, 'web', [offset])).toMatchObject([{ errorCode: 0 }]);
  await tail.until(2);
  await eventually(async () =>
    expect(await eventsOf(node.api)).toEqual([
      `auditor TailQuery ${reads}`,
      'http ReadArchive app',
      'http ReadTopic web',
      'kafka Read web',
      'loki Query app',
      'postgres ExecuteSql app,web',
      'postgres ExecuteSql web',
    ]),
  );
  tail.cancel();

  await ops('CreateTopic', { name: 'secret' });
  await get('http', '/v1/topics/secret/records');
  await get('http', '/v1/query?topic=secret&query={}');
  await get('loki', '/loki/api/v1/query_range?query={topic="secret"} |= "hunter2"');
  await session.ask(postgres.parse('', 'SELECT * FROM secret'), postgres.describe('S', ''), postgres.sync);
  await fetchAll(consumer, 'secret', [0]);
  await eventually(async () =>
    expect(await eventsOf(node.api, 'refuse-read')).toEqual([
      'http Query secret',
      'http ReadTopic secret',
      'kafka GetStream secret',
      'loki Query secret',
      'postgres ExecuteSql secret',
    ]),
  );
});

function fakeParts() {
  const clock = new ManualClock();
  const stored: { topics: string[]; omitted?: number }[] = [];
  const ownTopics = {
    append: async ({ records }: OwnRecords) =>
      void stored.push(...records.map(({ line }) => JSON.parse(line) as never)),
  };
  return {
    clock,
    stored,
    parts: { environment: { clock, logger: noLogger, metrics: noMetrics }, ownTopics, featureLevel: () => 4 } as never,
  };
}

test('fetches are recorded once a minute, a wide query names all its topics, and rules are left out', async () => {
  const { clock, stored, parts } = fakeParts();
  const audit = new ReadAudit(parts);
  const read = (method: string, token: string, topics: readonly string[]): void => {
    const call = audit.begin(method, token, undefined);
    for (const topic of topics) call?.onRead(topic);
    call?.end();
  };
  for (let second = 0; second < 150; second++) {
    read('Read', 'consumer', ['web#1']);
    read('Query', '@alerts', ['web']);
    await clock.advance(1000);
  }
  const many = Array.from({ length: 3000 }, (_, index) => `topic-${index}`);
  read('Query', 'reader', many);
  await audit.stop();
  expect(stored).toHaveLength(6);
  expect(stored.flatMap(({ topics }) => topics)).toEqual(['web', 'web', 'web', ...many]);
});

test('refused reads are counted, and do not fill the audit, whatever names a token tries', async () => {
  const { clock, stored, parts } = fakeParts();
  const audit = new ReadAudit(parts);
  const refuse = (token: string, topic: string): void =>
    audit.begin('Read', token, undefined)?.onRead(topic, 'refused');
  for (let second = 0; second <= 60; second++) {
    refuse('repeater', 'secret');
    refuse('guesser', `guess-${second}`);
    await clock.advance(1000);
  }
  await audit.stop();
  expect(stored).toHaveLength(1 + 20 + 2);
  expect(stored.slice(-2)).toMatchObject([
    { topics: ['secret'], omitted: 59 },
    { topics: ['guess-60'], omitted: 40 },
  ]);
});

test("a person's refused sign-ins are counted, and do not fill the audit", async () => {
  const { clock, stored, parts } = fakeParts();
  const audit = new Audit(parts);
  for (let second = 0; second <= 60; second++) {
    for (const subject of ['a', 'b'])
      await audit.record({ action: 'refuse-sign-in', reason: 'no-role', subject }, { caller: {} });
    await clock.advance(1000);
  }
  expect(stored.map(({ omitted }) => omitted)).toEqual([undefined, undefined, 59, 59]);
});

test('reads that wait for the topic are logged once, so that a crash does not lose them', async () => {
  const clock = new ManualClock();
  const logged: unknown[] = [];
  const logger = { ...noLogger, info: (_: string, { event }: { event: string }) => logged.push(JSON.parse(event)) };
  let isDown = true;
  const ownTopics = { append: () => (isDown ? Promise.reject(new Error('no leader')) : Promise.resolve()) };
  const environment = { clock, logger, metrics: noMetrics };
  const audit = new ReadAudit({ environment, ownTopics, featureLevel: () => 4 } as never);
  for (const token of ['first', 'second', 'after the outage']) {
    const call = audit.begin('Query', token, undefined);
    call?.onRead('web');
    call?.end();
    if (token === 'second') isDown = false;
    for (let second = 0; second < 3; second++) await clock.advance(1000);
  }
  expect(logged).toMatchObject([{ token: 'first', topics: ['web'] }, { token: 'second' }]);
  await audit.stop();
});
