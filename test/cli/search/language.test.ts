/** The search language on a real node: the command, the client and HTTP. */
import { beforeAll, expect, test } from 'vitest';
import type { DemoLine } from '../../../src/cli/demo/shop.js';
import { checkedFetch } from '../../services/protocols/http/openapi.js';
import { ServedCommands } from '../served-commands.js';
import { appendShop, shopLines, shopTime } from './shop.js';

const served = new ServedCommands(['--partitions=1', '--api-enabled', '--api-port=0']);
const { run } = served;
beforeAll(() => appendShop(served.client));

async function get(route: string, parameters: Record<string, string>): Promise<unknown> {
  const url = `${served.node.addresses.api}/v1/query/${route}?${new URLSearchParams(parameters).toString()}`;
  return (await checkedFetch(url)).body;
}

const fieldOf = ({ value, attributes }: DemoLine, name: string): string | undefined =>
  attributes?.[name] ?? new RegExp(`${name}(?:=|":"?)(\\w+)`).exec(value)?.[1];

test.each<[string, (line: DemoLine) => boolean]>([
  ['status>=500', (line) => Number(fieldOf(line, 'status')) >= 500],
  ['status=502', (line) => fieldOf(line, 'status') === '502'],
  ['duration_ms>1000', (line) => Number(fieldOf(line, 'duration_ms')) > 1000],
  ['level:error', (line) => fieldOf(line, 'level') === 'error' || line.value.startsWith('ERROR')],
  ['level=error', (line) => fieldOf(line, 'level') === 'error' || line.value.startsWith('ERROR')],
  ['service:payments', ({ labels }) => labels['service'] === 'payments'],
  ['{service=checkout}', ({ labels }) => labels['service'] === 'checkout'],
  ['timeout OR deadlock', ({ value }) => value.includes('timeout')],
  ['timeout OR topic:*_db', ({ value, topic }) => value.includes('timeout') || topic === 'demo_db'],
  ['timeo*', ({ value }) => value.includes('timeo')],
  ['rv:140.0', ({ value }) => value.includes('rv:140.0')],
  ['Stock.java:88', ({ value }) => value.includes('Stock.java:88')],
])('query %s', async (search, holds) => {
  const { text, errors } = await run(['query', search, '-o', 'json']);
  const found = text.split('\n').slice(0, -2);
  expect(found.length, errors).toBeGreaterThan(0);
  const expected = shopLines.filter(holds).map(({ value }) => value);
  expect(found.map((line) => (JSON.parse(line) as DemoLine).value).sort()).toEqual(expected.sort());
});

test.each([
  ['timeout deadlock charge', 'deadlock', ''],
  ['timeout or deadlock', 'deadlock', 'timeout OR deadlock'],
  ['level:error service:payment', 'service:payment', 'level:error service:payments'],
  ['method:get', 'method:get', 'method:GET'],
  ['stauts>=500', 'stauts>=500', 'status>=500'],
  ['status:5xx', 'status:5xx', 'status:5*'],
  ['msg:failed', 'msg:failed', 'msg:*failed*'],
  ['rv:140', 'rv:140', '"rv:140"'],
  ['timeout -msg:*failed*', '-msg:*failed*', ''],
  ['{topic="demo_web", host="x"} |= "GET"', 'host="x"', ''],
  ['| json | status="7" |= "a"', 'status="7"', ''],
])('%s is empty because of %s', async (search, term, suggestion) => {
  const why = await served.client.search.whyEmpty(search);
  expect(why).toMatchObject({ cause: 'term', term, suggestion, termStart: search.indexOf(term) });
});

test('the field that _exists_ does not find is named, with the nearest name', async () => {
  const { message, suggestion } = await served.client.search.whyEmpty('topic:demo_web _exists_:statu');
  expect(message).toContain('None has a field statu.');
  expect(suggestion).toBe('topic:demo_web _exists_:status');
});

test('a pipe as in other search languages is answered with the ways to count', async () => {
  const { errors } = await run(['query', 'level:error | stats count() by (service)']);
  expect(errors).toContain('A search has no pipes: to count or group, use LogQL or SQL.');
});

test('the time range is blamed only if another one helps', async () => {
  const times = shopLines.filter(({ value }) => value.includes('timeout')).map(({ timeMs }) => timeMs);
  const nearest = (timeMs: number): object => ({ cause: 'time_range', nearest_time: new Date(timeMs).toISOString() });
  const [since, until] = [shopTime(5), shopTime(-5)];
  expect(await get('why-empty', { search: 'timeout', since })).toMatchObject(nearest(Math.max(...times)));
  expect(await get('why-empty', { search: 'timeout', until })).toMatchObject(nearest(Math.min(...times)));
  expect(await get('why-empty', { search: 'deadlock', since })).toMatchObject({ cause: 'term' });
  const { errors, code } = await run(['search', 'demo_shop', 'timeout', '-c', '--since', since], {
    errorTerminal: true,
  });
  expect([code, errors]).toEqual([1, expect.stringContaining('The last match before it')]);
});

test.each([
  ['07|Step|tick -wake', '"07|Step|tick -wake"'],
  ['lock "main" held>1 shared:true', '"lock \\"main\\" held>1 shared:true"'],
])('the pasted line %s is suggested in quotes', async (line, suggestion) => {
  await fetch(`${served.node.addresses.api}/v1/topics/pasted/records`, { method: 'POST', body: line });
  expect(await served.client.search.whyEmpty(line)).toMatchObject({ suggestion });
});

test('another meaning is named beside the hits, if it finds more', async () => {
  await served.client.topics.create('jvm');
  await served.client.append('jvm', ['start jvm -Xmx2g', 'start jvm', '\u001b[31mjvm\u001b[0m halted']);
  const { text, errors } = await run(['query', 'start jvm -Xmx2g']);
  const message = '-Xmx2g is read as an exclusion, so lines that have it as text may be missing.';
  const search = '"start jvm -Xmx2g"';
  expect([text, errors]).toEqual(['start jvm\n', `${message} For the other meaning: ${search}\n`]);
  const asJson = await run(['query', 'start jvm -Xmx2g', '-o', 'json']);
  expect(JSON.parse(asJson.errors)).toEqual({ other_meaning: { message, search } });
  expect(await get('compile', { search: 'start jvm -Xmx2g' })).toMatchObject({ other_meanings: [{ message, search }] });
  expect((await run(['query', 'start jvm -halted'])).errors).toBe('');
  for (const command of [
    ['query', '"jvm halted"'],
    ['search', 'jvm', 'jvm halted', '-B1'],
  ])
    expect((await run([...command, '--color=never'], { terminal: true })).text).toMatch(/:2: \S+ jvm halted\n$/);
});

test('a value with colour codes is suggested as text', async () => {
  await served.client.topics.create('paint');
  await served.client.append('paint', [JSON.stringify({ col: '\u001b[32mgreen\u001b[0mish' })]);
  expect(await served.client.search.whyEmpty('col:greenish')).toMatchObject({ suggestion: '"greenish"' });
});

test('a network in quotes, a wrong one, and a number within Chinese prose are explained', async () => {
  const { search } = served.client;
  await served.client.topics.create('net');
  await served.client.append('net', ['src=10.1.2.3', '失败，order=4711，请重试']);
  expect(await search.whyEmpty('src:"10.0.0.0/8"')).toMatchObject({ suggestion: 'src=10.0.0.0/8' });
  expect((await search.whyEmpty('src:10.0.0.0/33')).message).toContain('10.0.0.0/33 is no valid network');
  expect(await search.whyEmpty('order:4711')).toMatchObject({ suggestion: 'order=4711' });
});

test('other causes', async () => {
  await served.client.topics.create('empty');
  expect(await get('why-empty', { search: 'a', topic: 'empty' })).toMatchObject({ cause: 'no_records' });
  expect(await get('why-empty', { search: 'timeout' })).toMatchObject({ cause: 'unknown' });
  const filter = '| json | logfmt | drop __error__ | status="7"';
  expect(await get('why-empty', { search: 'timeout', filter })).toMatchObject({ cause: 'filter', term: 'status="7"' });
});

test('HTTP compiles a search, and places a mistake', async () => {
  expect(await get('compile', {})).toMatchObject({ mode: 'search', query: '{}' });
  expect(await get('compile', { search: '502 a:b' })).toMatchObject({ words: ['502', 'a:b'], parses_lines: true });
  expect(await get('compile', { search: 'a OR' })).toMatchObject({ error: { reason: 'QUERY_INVALID' } });
});

test('the command points at a mistake, explains an empty result, and leaves arithmetic to LogQL', async () => {
  const wrong = await run(['query', 'a OR']);
  expect([wrong.code, wrong.errors]).toEqual([2, expect.stringContaining('\n  a OR\n    ^\n')]);
  const { code, errors } = await run(['query', 'timeout service:payment']);
  expect([code, ...errors.trimEnd().split('\n')]).toEqual([
    0,
    'no matches',
    'Records match the earlier terms, but none of them matches service:payment. Recent values of service include payments.',
    'This search has matches: timeout service:payments',
  ]);
  expect((await run(['query', '7-2', '-o', 'raw'])).text).toBe('5\n');
  expect((await run(['query', ''])).code).toBe(2);
});
