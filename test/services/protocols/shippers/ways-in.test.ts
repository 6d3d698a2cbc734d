/** The way in does not matter: a document is found by the same searches, and meets the same rules, by whichever protocol it came. */
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../../src/client/index.js';
import { compileText } from '../../../../src/services/query/language/compile.js';
import { rounds } from '../../../support/rounds.js';
import { portOf, Sender } from '../../../support/tcp-listeners.js';
import { startTestNode } from '../../../support/test-node.js';
import { ndjson, pack, unpackAll } from './support.js';

type Value = string | number | readonly Value[] | Fields;
interface Fields {
  readonly [name: string]: Value;
}

const names = ['用户', '状态', 'имя', 'код', 'città', 'اسم', 'a/b', 'user', 'app', 'card'];
const texts = ['alice', 'cust-7741', '失败', 'Ошибка', 'خطأ', 'two words', 'say "hi"', 'skip'];
const scalars = fc.constantFrom<Value>(...texts, 7, 503);
const values = fc.oneof(
  { arbitrary: scalars, weight: 3 },
  fc.array(fc.oneof(scalars, fc.record({ ключ: scalars })), { minLength: 1, maxLength: 3 }),
  fc.record({ ключ: scalars }),
);
const documents = fc
  .tuple(
    fc.dictionary(fc.constantFrom(...names), values, { maxKeys: 4, size: 'max' }),
    fc.record(
      { message: fc.constantFrom(...texts), текст: fc.constantFrom('a line', ['a line', 1]) },
      { requiredKeys: [] },
    ),
  )
  .map(([fields, line]): Fields => ({ ...fields, ...line, ...('card' in fields && { card: 4_111_111_111 }) }));

const rules = {
  name: 'ways',
  topics: ['way-*'],
  drop: [{ where: { 状态: 'skip' } }, { where: { 'имя.ключ': '5*' } }, { where: { message: 'skip' } }],
  mask: ['card=(?<value>\\d+)'],
};

/** Random documents seldom meet a rule, so these come with them. */
const ruled: Fields[] = [
  { 状态: 'skip' },
  { 状态: ['alice', 'skip'], message: 'alice' },
  { имя: { ключ: 503 }, message: 'alice' },
  { имя: [{ ключ: 7 }, { ключ: 503 }] },
  { message: 'skip' },
  { card: 4_111_111_111, message: 'alice' },
];

/** Returns each scalar with the name by which a search finds it. */
function leavesOf(value: Value, name = ''): [name: string, text: string][] {
  if (typeof value !== 'object') return [[name, String(value)]];
  if (Array.isArray(value)) return value.flatMap((item: Value) => leavesOf(item, name));
  return Object.entries(value).flatMap(([key, each]) => leavesOf(each, name === '' ? key : `${name}.${key}`));
}

const has = (document: Fields, name: string, text: string): boolean =>
  leavesOf(document).some((leaf) => leaf[0] === name && leaf[1] === text);
const isDropped = (document: Fields): boolean =>
  has(document, '状态', 'skip') || has(document, 'имя.ключ', '503') || has(document, 'message', 'skip');

function anyValueOf(value: Value): object {
  if (typeof value !== 'object') return typeof value === 'string' ? { stringValue: value } : { intValue: value };
  if (Array.isArray(value)) return { arrayValue: { values: value.map(anyValueOf) } };
  return { kvlistValue: { values: keyValuesOf(value as Fields) } };
}

const keyValuesOf = (fields: Fields): object[] =>
  Object.entries(fields).map(([key, value]) => ({ key, value: anyValueOf(value) }));

const logRecordOf = ({ message, ...rest }: Fields): object =>
  message === undefined ? { body: anyValueOf(rest) } : { body: anyValueOf(message), attributes: keyValuesOf(rest) };

/** The path and the body of each way over HTTP. Its topic is `way-` and its name. */
const requests: Record<string, (list: Fields[]) => [path: string, body: string]> = {
  json: (list) => ['/v1/topics/way-json/records', ndjson(...list)],
  named: (list) => ['/v1/topics/way-named/records?message_field=текст', ndjson(...list)],
  bulk: (list) => [
    '/elasticsearch/way-bulk-2026.01.31/_bulk',
    ndjson(...list.flatMap((each) => [{ index: {} }, each])),
  ],
  'named-bulk': (list) => [
    '/elasticsearch/way-named-bulk/_bulk?message_field=текст',
    ndjson(...list.flatMap((each) => [{ index: {} }, each])),
  ],
  hec: (list) => ['/services/collector?index=way-hec-000007', ndjson(...list.map((event) => ({ event })))],
  otlp: (list) => [
    '/v1/logs',
    JSON.stringify({ resourceLogs: [{ scopeLogs: [{ logRecords: list.map(logRecordOf) }] }] }),
  ],
  loki: (list) => {
    const entries = list.map((each) => [`${Date.now()}000000`, JSON.stringify(each)]);
    return ['/loki/api/v1/push', JSON.stringify({ streams: [{ stream: { job: 'j' }, values: entries }] })];
  },
};
const topics = [...Object.keys(requests), 'forward'].map((way) => `way-${way}`);

test('one document, sent by each protocol, is found by the same searches and meets the same rules', async () => {
  const listeners = ['api', 'elasticsearch', 'hec', 'fluent'].map((name) => `--${name}-enabled`);
  const { node } = await startTestNode({ flags: [...listeners, '--fluent-topic=way-forward'] });
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  await client.ingestRules.apply([rules]);
  const send = async (list: Fields[]): Promise<void> => {
    const sender = await Sender.connect(portOf(node.addresses.fluent));
    await sender.send(pack(['t', list.map((each) => [0, each]), { chunk: 'c' }]));
    for (const [way, requestOf] of Object.entries(requests)) {
      const [path, body] = requestOf(list);
      const headers = { 'content-type': 'application/json', 'x-logboom-topic': `way-${way}` };
      expect((await fetch(node.addresses.api + path, { method: 'POST', headers, body })).ok, way).toBe(true);
    }
    await expect.poll(() => unpackAll(sender.received)).toEqual([{ ack: 'c' }]);
  };
  /** Returns the ids that a search finds in each topic. */
  const find = async (search: string): Promise<Record<string, string[]>> => {
    const body = new URLSearchParams([
      ['query', compileText(search).query],
      ['limit', '1000'],
      ...topics.map((topic) => ['topic', topic]),
    ]);
    const answer = await fetch(`${node.addresses.api}/v1/query`, { method: 'POST', body });
    const { hits } = (await answer.json()) as { hits: { topic: string }[] };
    const idsIn = (topic: string): string[] =>
      hits.flatMap((hit) => (hit.topic === topic ? (/doc[a-z]+x/.exec(JSON.stringify(hit)) ?? []) : [])).toSorted();
    return Object.fromEntries(topics.map((topic) => [topic, idsIn(topic)]));
  };

  let round = '';
  const lists = fc.array(documents, { minLength: 10, maxLength: 20 });
  const property = fc.asyncProperty(
    lists,
    fc.array(fc.nat(), { minLength: 8, maxLength: 8 }),
    async (list, choices) => {
      round += 'r';
      const sent = [...list, ...ruled, { текст: 'a line' }].map((each, place): Fields => ({
        ...each,
        round,
        id: `doc${'n'.repeat(place + 1)}x`,
      }));
      await send(sent);
      const kept = sent.filter((each) => !isDropped(each));
      const check = async (search: string, holds: (document: Fields) => boolean): Promise<void> => {
        const ids = kept
          .filter(holds)
          .map(({ id }) => id as string)
          .toSorted();
        expect(await find(`round=="${round}" ${search}`), search).toEqual(
          Object.fromEntries(topics.map((topic) => [topic, ids])),
        );
      };
      await check('', () => true);
      await check('4111111111', () => false);
      await check('card=="***"', (each) => 'card' in each);
      const leaves = list.flatMap((each) => leavesOf(each)).filter(([name]) => name !== 'card');
      await check('текст=="a line"', (each) => 'текст' in each);
      for (const choice of choices) {
        const [name, text] = leaves[choice % leaves.length] ?? ['message', 'alice'];
        const term = `${name}==${JSON.stringify(text)}`;
        await check(term, (each) => has(each, name, text));
        await check(`NOT (${term})`, (each) => !has(each, name, text));
        if (texts.includes(text))
          await check(JSON.stringify(text), (each) => leavesOf(each).some((leaf) => leaf[1] === text));
      }
    },
  );
  await fc.assert(property, { numRuns: rounds(3, 60), endOnFailure: true });

  const byIndex = await find('_index:way-bulk-2026.01.31 OR _index:way-hec-000007');
  expect(topics.filter((topic) => byIndex[topic]?.length)).toEqual(['way-bulk', 'way-hec']);
});
