/** Searches that take many pages: the commands against a scripted server, and the client, HTTP and MCP against a node. */
import { randomBytes } from 'node:crypto';
import { createInterface } from 'node:readline';
import { PassThrough } from 'node:stream';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { serveTools } from '../../../src/cli/mcp/serve.js';
import { FakeServer, Refusal } from '../../client/fake-server.js';
import { checkedFetch } from '../../services/protocols/http/openapi.js';
import { runHere, type CommandOptions, type CommandResult } from '../command-runner.js';
import { ServedCommands } from '../served-commands.js';

const noonMs = Date.parse('2026-01-31T12:00:00Z');
const nanosAt = (minute: number): bigint => BigInt(noonMs + minute * 60_000) * 1_000_000n;

describe('the commands', () => {
  type Run = (args: string[], options?: CommandOptions) => Promise<CommandResult>;

  async function scripted(onSearch: FakeServer['onSearch']): Promise<Run> {
    const server = new FakeServer();
    server.onSearch = onSearch;
    await server.start();
    onTestFinished(() => server.stop());
    return (args, options) => runHere([...args, '--address', server.address], options);
  }

  /** A page that is undefined never comes. */
  const paged = (pages: (object | undefined)[]): Promise<Run> =>
    scripted(async function* (_, { pageToken, budgetMs }) {
      expect(Number(budgetMs)).toBeGreaterThan(0);
      const done = Number(pageToken) + 1;
      const searched = { share: done / pages.length, timeUnixNanos: String(nanosAt(done)) };
      const page = pages[done - 1] ?? (await new Promise<object>(() => {}));
      yield { ...page, done: true, searched, nextPageToken: done < pages.length ? String(done) : '' };
    });
  const hits = (...lines: string[]): object => ({
    type: 1,
    hits: lines.map((line) => ({ topic: 'web', line: Buffer.from(line) })),
  });
  const counts = (byTopic: Record<string, number>): object => ({
    type: 3,
    series: Object.entries(byTopic).map(([value, count]) => ({
      labels: [{ key: 'topic', value }],
      timesUnixMs: [1],
      values: [count],
    })),
  });

  function interruptedAt(progress: string): CommandOptions {
    const interrupt = new AbortController();
    return {
      errorTerminal: true,
      signal: interrupt.signal,
      onError: (text) => void (text.includes(progress) && interrupt.abort()),
    };
  }

  test('scripts see nothing of the pages', async () => {
    const search = await paged([hits(), hits('a'), hits(), hits('b'), hits()]);
    expect(await search(['search', 'web', 'x'])).toMatchObject({ code: 0, text: 'a\nb\n', errors: '' });
    expect(await search(['search', 'web', 'x', '-q'])).toMatchObject({ code: 0, text: '' });
    const count = await paged([counts({ web: 2 }), counts({}), counts({ api: 1, web: 3 })]);
    expect(await count(['search', 'web,api', 'x', '-c'])).toMatchObject({ text: 'web:5\napi:1\n', errors: '' });
    expect((await count(['query', 'count_over_time({} [30d])', '-o', 'raw'])).text).toBe('api\t1\nweb\t5\n');
  });

  test.each([
    ['search', 'web', 'x'],
    ['search', 'web', 'x', '-q'],
    ['search', 'web', 'x', '-c'],
    ['query', 'rate({} [1m])', '--step=1m', '--since=1h'],
  ])('with --deadline there is one request, which has no budget: %s %s %s %s', async (...args) => {
    const budgets: unknown[] = [];
    const run = await scripted((_, { budgetMs }) => {
      budgets.push(budgetMs);
      throw new Refusal('QUERY_LIMIT_EXCEEDED', { limit: 'query.timeoutMs' });
    });
    expect((await run([...args, '--deadline=5m'])).errors).toContain('Without --deadline');
    expect(budgets).toEqual([undefined]);
  });

  test('an interrupt keeps the hits, and says how far the search got and how to go on', async () => {
    const run = await paged([hits('a'), hits(), undefined, hits('b')]);
    const { code, text, errors } = await run(['search', 'web', 'x'], interruptedAt('50 %'));
    expect(code).toBeGreaterThan(1);
    expect(text).toBe('a\n');
    expect(errors).toContain('more with --page-token 2');
    expect(errors).toContain('50 % searched, complete up to 2026-01-31T12:02:00.000Z');
  });

  test.each([true, false])('an interrupted count is printed only on a terminal: %s', async (terminal) => {
    const run = await paged([counts({ web: 2 }), undefined]);
    const { text, errors } = await run(['search', 'web', 'x', '-c'], { ...interruptedAt('50 %'), terminal });
    expect(text).toBe(terminal ? '2\n' : '');
    expect(errors).toContain('50 % searched, complete back to 2026-01-31T12:01:00.001Z');
  });

  test('a metric query without pages is cut into slices of steps when it reaches the time limit', async () => {
    const run = await scripted((_, { startUnixNanos, endUnixNanos }) => {
      const minuteOf = (nanos: unknown): number => Math.round((Number(nanos) / 1e6 - noonMs) / 60_000);
      const first = minuteOf(startUnixNanos);
      const values = Array.from({ length: minuteOf(endUnixNanos) - first + 1 }, (_unused, at) => first + at);
      if (values.length > 2 || first < 0) throw new Refusal('QUERY_LIMIT_EXCEEDED', { limit: 'query.timeoutMs' });
      return [
        { type: 2, done: true, series: [{ values, timesUnixMs: values.map((minute) => noonMs + minute * 60_000) }] },
      ];
    });
    const args = ['query', 'rate({} [1m])', '--step=1m', '--until=2026-01-31T12:20:00Z', '-o', 'raw'];
    const { text } = await run([...args, '--since=2026-01-31T12:00:00Z']);
    expect(text.match(/\d+$/gm)?.map(Number)).toEqual([...Array(21).keys()]);
    expect((await run([...args, '--since=2026-01-31T11:59:00Z'])).errors).toContain('QUERY_LIMIT_EXCEEDED');
  });
});

describe('a node', () => {
  const served = new ServedCommands(['--partitions=1', '--query-threads=1', '--api-enabled', '--api-port=0']);
  const minutes = [3, 0, 5, 1, 4, 2, 7, 6];
  const counting = 'sum by (odd) (count_over_time({} |= "needle " [100y]))';

  // Without an index, the shortest page loads one or two of these batches.
  beforeAll(async () => {
    await served.client.topics.create('web', { indexDisabled: true });
    for (const minute of minutes) {
      const fields = { timestampNanos: nanosAt(minute), labels: { odd: String(minute % 2) } };
      await served.client.append(
        'web',
        [`needle ${minute}`, randomBytes(700_000)].map((value) => ({ value, ...fields })),
      );
    }
  });

  test('the pages of a count add up to the whole, at the time of the first', async () => {
    const pages = [];
    for await (const page of served.client.search.metricPages(counting, { budgetMs: 0 })) pages.push(page);
    expect(pages.length).toBeGreaterThan(1);
    expect(pages.at(-1)).toMatchObject({ searched: { share: 1 }, series: [{ values: [4] }, { values: [4] }] });
    const other = served.client.search.metricPages(counting, { pageToken: pages[0]!.nextPageToken, endNanos: 1n });
    await expect(other.next()).rejects.toMatchObject({ reason: 'PAGE_TOKEN_INVALID' });
  });

  test.each(['{} |= "needle "', counting])('HTTP says how far %s got only if it has a budget', async (query) => {
    const url = `${served.node.addresses.api}/v1/query?query=${encodeURIComponent(query)}`;
    expect((await checkedFetch(url)).body).not.toHaveProperty('searched');
    const page = (await checkedFetch(`${url}&budget=0ms`)).body as {
      next_page_token: string;
      searched: { share: number };
    };
    expect(page.searched.share).toBeGreaterThan(0);
    expect(page.searched.share).toBeLessThan(1);
    const rest = await checkedFetch(`${url}&budget=1m&page_token=${page.next_page_token}`);
    expect(rest.body).toMatchObject({ next_page_token: '', searched: { share: 1 } });
  });

  test('the explanation of an empty result does not repeat a search that the caller has finished', async () => {
    const { search } = served.client;
    expect(await search.whyEmpty('needle')).toMatchObject({ cause: 'unknown' });
    // The term has hits, so it can be blamed only if the search was skipped.
    expect(await search.whyEmpty('needle', { knownEmpty: true })).toMatchObject({ cause: 'term' });
  });

  test('the tools of MCP say how far they got, and resume', async () => {
    const io = {
      stdin: new PassThrough(),
      stdout: new PassThrough(),
      stderr: new PassThrough(),
      env: {},
      interrupted: new AbortController().signal,
    };
    const serving = serveTools(io, served.client, { deadlineMs: undefined, callMs: 0 });
    const replies = createInterface(io.stdout)[Symbol.asyncIterator]();
    let id = 0;
    async function send(method: string, params: object): Promise<string> {
      io.stdin.write(`${JSON.stringify({ jsonrpc: '2.0', id: ++id, method, params })}\n`);
      const { result } = JSON.parse(String((await replies.next()).value)) as {
        result: { content?: { text: string }[] };
      };
      return result.content?.[0]?.text ?? '';
    }
    async function finished(name: string, input: object): Promise<string> {
      const asked = { query: '"needle "', since: '20000d', ...input };
      let text = await send('tools/call', { name, arguments: asked });
      expect(text).toMatch(/# Unfinished: \d+ % searched.* resume=true/);
      while (text.includes('Unfinished'))
        text = await send('tools/call', { name, arguments: { resume: true, ...asked } });
      return text;
    }
    await send('initialize', {
      protocolVersion: '2025-06-18',
      capabilities: {},
      clientInfo: { name: 'test', version: '1' },
    });
    const found = await finished('search', { skip: 1, limit: 3 });
    expect(found.match(/needle \d|Cut/g)).toEqual(['needle 6', 'needle 5', 'needle 4', 'Cut']);
    expect(await finished('count', { by: ['odd'] })).toBe('{odd=0} 4\n{odd=1} 4');
    const steps = { since: '2026-01-31T12:00:00Z', until: '2026-01-31T12:08:00Z', step: '3m' };
    expect(await finished('count', steps)).toMatch(/^3 3 2\n/);
    expect(await finished('fields', {})).toContain('odd (8)');
    io.stdin.end();
    await serving;
  });
});
