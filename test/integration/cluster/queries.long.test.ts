/** Queries in a cluster of three processes, with nodes that die or hang, and under the heaviest load. */
import { expect, test } from 'vitest';
import { shardName } from '../../../src/lib/base/shards.js';
import type { LogboomClient, HitPage } from '../../../src/client/index.js';
import { eventually, patienceMs } from '../../support/patience.js';
import { isSoak, rounds } from '../../support/rounds.js';
import { RawClient, authorizationOf, reasonOfError } from '../../support/secured-node.js';
import { startTestNode } from '../../support/test-node.js';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import type { ServerHost, Settings } from '../support/server-process.js';
import { smallSettings } from '../support/small-settings.js';

const timestampNanos = 1_700_000_000_000_000_000n;
const shards = [0, 1, 2];

async function clusterWithTopic(settings: Settings): Promise<{ cluster: ClusterHosts; client: LogboomClient }> {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 3, ...settings });
  await cluster.start();
  const client = cluster.client({ deadlineMs: 30_000 });
  // Several shards need the feature level that a new cluster reaches soon after its start.
  await expect.poll(() => client.topics.create('web', { shards: shards.length, ifNotExists: true })).toBeDefined();
  return { cluster, client };
}

async function fill(client: LogboomClient, perShard: number, line: (seq: number) => string): Promise<void> {
  const batch = 1000;
  await Promise.all(
    shards.map(async (shard) => {
      for (let from = 0; from < perShard; from += batch) {
        const records = Array.from({ length: batch }, (_, at) => ({ value: line(from + at), timestampNanos }));
        await client.append(shardName('web', shard), records, { producer: { id: 'fill', firstRecordNumber: from } });
      }
    }),
  );
}

/** Appends to every shard until the answered function is called, which tells how many records each got. */
function keepAppending(client: LogboomClient): () => Promise<number> {
  let isOver = false;
  const appending = (async (): Promise<number> => {
    for (let count = 0; ; count += 1) {
      if (isOver) return count;
      const producer = { id: 'late', firstRecordNumber: count };
      for (const shard of shards) {
        await client.append(shardName('web', shard), [{ value: 'late', timestampNanos }], { producer });
      }
      await pause(10);
    }
  })();
  appending.catch(() => {});
  return () => {
    isOver = true;
    return appending;
  };
}

const leaderOfShard = async (cluster: ClusterHosts, client: LogboomClient, shard: number): Promise<number> =>
  cluster.leaderOf((await client.streams.get(shardName('web', shard))).partition, client);

test('pages are exact among equal times while appends go on and a leader is killed', async () => {
  const { cluster, client } = await clusterWithTopic({});
  const perShard = rounds(4000, 334_000);
  const limit = rounds(997, 9973);
  await fill(client, perShard, String);
  const victim = await leaderOfShard(cluster, client, 1);
  const survivors = [1, 2, 3].filter((id) => id !== victim).map((id) => cluster.node(id).client());
  const walks = await Promise.all(
    [false, true].map(async (reverse) => {
      const page = await client.search.page('{topic="web"}', { reverse, limit });
      return { reverse, page, found: page.hits.map(({ shard, seq }) => shard * perShard + seq) };
    }),
  );
  const stopAppending = keepAppending(client);

  let killed: Promise<unknown> | undefined;
  for (let turn = 0; walks.some(({ page }) => page.nextPageToken !== undefined); turn += 1) {
    // Not awaited, so that the node dies under a query.
    if (turn === 2) killed = pause(10).then(() => cluster.node(victim).process.kill());
    const budgetMs = turn > 3 && turn % 3 === 1 ? 0 : undefined;
    for (const walk of walks.filter(({ page }) => page.nextPageToken !== undefined)) {
      const options = { reverse: walk.reverse, limit, pageToken: walk.page.nextPageToken, budgetMs };
      walk.page = await survivors[turn % 2]!.search.page('{topic="web"}', options);
      for (const { shard, seq, text } of walk.page.hits)
        walk.found.push(text === String(seq) ? shard * perShard + seq : -1);
    }
  }
  expect(await killed).toBeDefined();
  const total = shards.length * perShard;
  for (const { reverse, found } of walks) {
    expect(found).toHaveLength(total);
    expect(found.findIndex((place, at) => place !== (reverse ? total - 1 - at : at))).toBe(-1);
  }

  // All that was acknowledged is found at once, on either node.
  const appended = shards.length * (await stopAppending());
  for (const { search } of survivors) {
    const { series } = await search.metrics('sum(count_over_time({} [1s]))', { endNanos: timestampNanos });
    expect(series).toMatchObject([{ values: [total + appended] }]);
    expect((await search.sources()).sources).toMatchObject([{ records: total + appended }]);
  }

  // One node alone cannot know what was acknowledged. It can go on with pages, whose records it has.
  const [last, other] = [1, 2, 3].filter((id) => id !== victim).map((id) => cluster.node(id)) as [
    ServerHost,
    ServerHost,
  ];
  const { search } = last.client({ retry: { attemptsMax: 1 } });
  const { nextPageToken: pageToken } = await search.page('{} |= "1234"', { limit: 1 });
  const { hits } = await search.page('{} |= "1234"', { pageToken });
  await other.process.kill();
  const gaps = shards.map((shard) => ({ topic: 'web', shard }));
  await Promise.all([
    expect(search.page('{}')).rejects.toMatchObject({
      message: expect.stringContaining('only stale answers') as string,
      facts: { topic: 'web', shard: '0', no_majority: 'all' },
    }),
    expect(search.page('{}', { allowPartial: true })).resolves.toMatchObject({
      hits: [],
      gaps: [...gaps, ...gaps.map(() => ({ topic: '' }))],
    }),
    expect(search.page('{} |= "1234"', { pageToken })).resolves.toMatchObject({ hits, gaps: [] }),
  ]);
});

test("shared searches and statements equal the leader's own through a merge, an erasure and a kill", async () => {
  // Only segments of at most half the full size are merged, so two batches of the longest lines must stay below that.
  const sealing = { segmentBatches: 2, intervalMs: 50, mergeIntervalMs: 100, segmentBytes: '96KiB' };
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1, sealing, query: { blockBytes: '4KiB' } });
  await cluster.start();
  const client = cluster.client({ deadlineMs: 30_000 });
  await eventually(() => client.topics.create('web', { ifNotExists: true }));
  const sum = async (host: ServerHost, name: string, labels?: string): Promise<number> =>
    (await host.metrics()).sum(name, labels);
  /** All nodes count, because the leader may change. */
  const merges = async (): Promise<number> =>
    (await Promise.all(cluster.hosts.map((host) => sum(host, 'logboom_sealing_merges_total')))).reduce((a, b) => a + b);
  const lineOf = (seq: number): string => `${seq % 97 === 0 ? 'rare' : 'usual'} id=${seq} ${seq.toString(2).repeat(9)}`;
  let [total, kept] = [0, [] as number[]];
  async function append(batches: number): Promise<void> {
    for (const end = total + 100 * batches; total < end; total += 100) {
      const seqs = Array.from({ length: 100 }, (_, at) => total + at);
      const records = seqs.map((seq) => ({ value: lineOf(seq), timestampNanos }));
      await client.append('web', records, { producer: { id: 'fill', firstRecordNumber: total } });
      kept.push(...seqs);
    }
  }
  // These patterns are slow, and match no line. A fast machine needs more of them for a search to be large.
  let weight = 1;
  const patterns = (): string[] => Array.from({ length: weight }, (_, at) => `1[01]{${14 + at}}[^01]`);
  const slow = (): string =>
    patterns()
      .map((pattern) => `!~ "${pattern}"`)
      .join(' ');
  // A second, cheap filter would run first, and leave only the rare lines to the slow ones.
  const slowlyRare = (): string => `{} |~ "${patterns().join('|')}|^[a-r]"`;
  const slowSql = (): string => `logql_matches(line, attributes, '{} ${slow()}')`;
  type Check = (host: ServerHost, stale: boolean) => Promise<void>;
  const rare = (): number[] => kept.filter((seq) => seq % 97 === 0);
  const checks: Check[] = [
    async (host, stale) => {
      const query = `sum(count_over_time({} ${slow()} [1s]))`;
      const { series } = await host.client().search.metrics(query, { endNanos: timestampNanos, stale });
      expect(series).toMatchObject([{ values: [kept.length] }]);
    },
    async (host, stale) => {
      const found: number[] = [];
      for (let pageToken: string | undefined = ''; pageToken !== undefined;) {
        const options = { limit: 50, pageToken, stale, ...(found.length > 0 && { budgetMs: 150 }) };
        const page: HitPage = await host.client().search.page(slowlyRare(), options);
        found.push(...page.hits.map(({ seq }) => seq));
        pageToken = page.nextPageToken;
      }
      expect(found).toEqual(rare());
    },
    async (host, stale) => {
      const { rows } = await host.client().sql.query(`SELECT count(*) AS n FROM web WHERE ${slowSql()}`, { stale });
      expect(rows).toEqual([{ n: kept.length }]);
    },
    async (host, stale) => {
      const statement = `SELECT seq, line FROM web WHERE ${slowSql()} AND line LIKE 'rare%'`;
      const { rows } = await host.client().sql.query(statement, { stale });
      expect(rows).toEqual(rare().map((seq) => ({ seq, line: lineOf(seq) })));
    },
  ];
  /** A stale request stays on its node. */
  async function compare(): Promise<void> {
    const leader = cluster.node(await leaderOfShard(cluster, client, 0));
    const sharesDone = (): Promise<number> => sum(leader, 'logboom_query_shares_total', 'outcome="done"');
    for (const check of checks) {
      const before = await sharesDone();
      // The tries are limited by time, because a node that was late twice gets no share for 10 s.
      const untilMs = performance.now() + patienceMs;
      for (let tries = 0; (await sharesDone()) === before; tries += 1) {
        expect(performance.now(), `no share of check ${checks.indexOf(check)} was done`).toBeLessThan(untilMs);
        if (tries > 1) weight = Math.min(4, weight + 1);
        await check(leader, false);
      }
      if (isSoak) await check(leader, true);
    }
  }

  for (let round = 0; round < rounds(1, 4); round += 1) {
    const mergesBefore = await merges();
    await append(50);
    await expect.poll(merges).toBeGreaterThan(mergesBefore);
    await compare();

    const leader = cluster.node(await leaderOfShard(cluster, client, 0));
    const follower = cluster.hosts.find((host) => host !== leader)!;
    const erased = new Set(rare().filter((_, at) => at % 20 === round));
    // The follower wakes up without the erasure, and is asked for shares at once.
    follower.process.signal('SIGSTOP');
    await eventually(() => client.erasures.erase(`{topic="web"} |~ "id=(${[...erased].join('|')}) "`));
    kept = kept.filter((seq) => !erased.has(seq));
    follower.process.signal('SIGCONT');
    await Promise.all(checks.map((check) => check(leader, false)));

    await Promise.all([...checks.map((check) => check(leader, false)), pause(200).then(() => follower.process.kill())]);
    await checks[0]!(leader, true);
    if (isSoak) await cluster.start();
  }
});

test('a shard whose only node is dead fails the query, or is a gap when partial results are allowed', async () => {
  const { cluster, client } = await clusterWithTopic({ cluster: { replicationFactor: 1 } });
  await fill(client, 1000, String);
  const leaders = await Promise.all(shards.map((shard) => leaderOfShard(cluster, client, shard)));
  expect(new Set(leaders).size).toBe(3);
  const asked = cluster.node(leaders[1]!).client({ retry: { attemptsMax: 1 } }).search;
  const query = '{} |= "999"';
  const { hits, nextPageToken: pageToken } = await asked.page(query, { limit: 1, reverse: true });
  expect(hits).toMatchObject([{ shard: 2, seq: 999 }]);

  // SearchShard is not sent on, and a node without the replica refuses it as release 0.2.0 does.
  const { epoch } = await client.streams.get('web');
  const reasonsFor = (stream: string): Promise<string[]> =>
    Promise.all(
      leaders.map(async (id) => {
        const request = { stream, epoch, toSeq: 1000, query, hits: { limit: 1 } };
        const call = new RawClient(cluster.node(id).address).open('SearchShard', request, authorizationOf(undefined));
        const error = await call.ended;
        return error === undefined ? 'OK' : reasonOfError(error);
      }),
    );
  expect(await reasonsFor('web')).toEqual(['OK', 'PARTITION_NOT_FOUND', 'PARTITION_NOT_FOUND']);
  expect(await reasonsFor('@groups')).toEqual(leaders.map(() => 'STREAM_NOT_FOUND'));

  // The first shard is the one that knows how many there are.
  await cluster.node(leaders[0]!).process.kill();
  const named = /Shard 0 of topic "web" cannot be searched: partition \d has no leader that answers.*partial results/;
  const partial = { allowPartial: true };
  const gap = { topic: 'web', shard: 0 };
  const reached = [{ shard: 1 }, { shard: 2 }];
  await Promise.all([
    expect(asked.page(query, { topics: ['web'] })).rejects.toThrow(named),
    expect(asked.page(query, { pageToken, reverse: true })).rejects.toThrow(named),
    expect(asked.page(query)).rejects.toThrow(named),
    expect(asked.page(query, { ...partial, topics: ['web'] })).resolves.toMatchObject({ hits: reached, gaps: [gap] }),
    expect(asked.page(query, partial)).resolves.toMatchObject({ hits: reached, gaps: [gap, { topic: '' }] }),
    expect(asked.page(query, { ...partial, pageToken, reverse: true })).resolves.toMatchObject({
      hits: [{ shard: 1 }],
      gaps: [gap],
    }),
    expect(asked.sources({ ...partial, topics: ['web'] })).resolves.toMatchObject({
      sources: [{ records: 2000 }],
      gaps: [gap],
    }),
  ]);
});

test.runIf(isSoak)('a query goes on when the node that it waits for hangs', async () => {
  const { cluster, client } = await clusterWithTopic({});
  await fill(client, 1000, String);
  const victim = await leaderOfShard(cluster, client, 1);
  const { search } = cluster.node((victim % 3) + 1).client({ retry: { attemptsMax: 1 } });
  const { nextPageToken: pageToken } = await search.page('{} |= "999"', { limit: 1 });
  cluster.node(victim).process.signal('SIGSTOP');
  const pages = await Promise.all([search.page('{} |= "999"'), search.page('{} |= "999"', { pageToken })]);
  expect(pages.map(({ hits }) => hits.map(({ shard }) => shard))).toEqual([shards, shards.slice(1)]);
});

test('a caller that stops reading loses its turn at the timeout', async () => {
  const { node, call, append, metrics } = await startTestNode({
    flags: ['--query-concurrent=1', '--query-timeout-ms=1s'],
  });
  await call('createStream', { name: 'web' });
  await append('web', ['line']);
  const ask = async (): Promise<string[]> => {
    const lines: string[] = [];
    for await (const { hits } of node.api.stream('Query', { query: '{}' }, {})) {
      lines.push(...hits.map(({ line }) => line.toString()));
    }
    return lines;
  };
  // On a busy machine the first one may spend its time on starting a worker.
  await expect.poll(ask).toEqual(['line']);
  const stalled = node.api.stream('Query', { query: '{}' }, {});
  await stalled.next();
  // A small query passes the stalled one, so only the metric shows that the turn is free.
  await expect.poll(metrics).toMatch(/^logboom_query_running\S* 0$/m);
  await expect.poll(ask).toEqual(['line']);
  await expect(stalled.next()).rejects.toMatchObject({ facts: { limit: 'query.timeoutMs' } });
});

test.runIf(isSoak)(
  'the heaviest queries cause no election, and end at their timeout or when their callers leave',
  async () => {
    const timeoutMs = 60_000;
    const { cluster, client } = await clusterWithTopic({ query: { timeoutMs } });
    // Balancing the leaders raises a term as an election does.
    await client.cluster.setSetting('leader-return-delay-ms', '3600000');
    await fill(client, 100_000, (seq) => `id=${seq % 10_000} text=${seq.toString(2).repeat(12)}`);
    const terms = async (): Promise<number[][]> =>
      (await client.cluster.partitions()).map(({ replicas }) => replicas.map(({ term }) => term));
    const sum = async (host: ServerHost, name: string): Promise<number> => (await host.metrics()).sum(name);
    const before = await terms();
    const stopAppending = keepAppending(client);

    const slow = '{} |~ `(?:[01]*1[01]{40}0?){8}[^01]`';
    const steps = { startNanos: timestampNanos, endNanos: timestampNanos + 11_000_000_000n, stepMs: 1 };
    const outcomes = await Promise.allSettled(
      cluster.hosts.flatMap((host) => {
        const { search } = host.client();
        return [1, 2].flatMap(() => [
          search.page(slow),
          search.page('{} | logfmt', { limit: 10_000 }),
          search.metrics('sum by (id) (count_over_time({} | logfmt [20ms]))', steps),
          search.metrics('topk(10, sum by (id) (rate({} | logfmt [1h])))', steps),
        ]);
      }),
    );
    const failures = outcomes.flatMap((outcome) => (outcome.status === 'rejected' ? [outcome.reason as Error] : []));
    expect(failures).toMatchObject(failures.map(() => ({ reason: 'QUERY_LIMIT_EXCEEDED' })));
    expect(failures.map(({ message }) => message)).toContainEqual(expect.stringMatching(/query\.timeoutMs.*Narrow/));
    expect(await stopAppending()).toBeGreaterThan(0);
    expect(await terms()).toEqual(before);

    // Progress comes while the shards are searched, and no node goes on when the caller has left.
    const call = new RawClient(cluster.node(1).address).open('Query', { query: slow }, authorizationOf(undefined));
    await call.until(2);
    expect(call.messages[1]).toMatchObject({ done: false, stats: {} });
    call.cancel();
    for (const host of cluster.hosts) {
      await expect.poll(() => sum(host, 'logboom_query_running')).toBe(0);
      await expect.poll(() => sum(host, 'logboom_query_shards_running')).toBe(0);
    }
  },
);
