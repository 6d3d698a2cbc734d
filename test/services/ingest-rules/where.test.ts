/** The fields that conditions and placeholders see. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { planApply, type Entries, type Entry } from '../../../src/services/ingest-rules/table.js';
import { trialOf } from '../../../src/services/ingest-rules/trial.js';
import { compileText } from '../../../src/services/query/language/compile.js';
import { filterBatches } from '../../../src/services/query/scan/batch-scan.js';
import { rounds } from '../../support/rounds.js';
import { limits } from '../query/metrics/support.js';
import { batchOf, type Line } from '../query/segment/support.js';
import { line, run, setsOf, type Write } from './decoder.js';

const isDropped = async (where: object, write: Write): Promise<boolean> =>
  (await run([{ drop: { where } }], [write])).records.length === 0;

test.each<[object, boolean, Parameters<typeof line>]>([
  [{ kind: 'audit' }, true, ['at=1 kind=audit']],
  [{ kind: 'a b' }, true, ['kind="a b"']],
  [{ kind: 'audit' }, false, ['unkind=audit kind=auditor']],
  [{ kind: 'audit' }, false, ['kind=audit', { kind: 'other' }]],
  [{ tags: 'b' }, true, ['{"tags":["a","b"]}']],
  [{ tags: 'b' }, true, ['x', { tags: '["a","b"]' }]],
  [{ 'items.id': 7 }, true, ['{"items":[{"id":1},{"id":7}]}']],
  [{ 用户: '甲' }, true, ['{"状态":"乙","用户":"甲"}']],
  [{ 用户: '乙' }, false, ['{"状态":"乙"}']],
  [{ имя: 'я' }, true, ['имя=я']],
  [{ 'http.status': '5*' }, true, ['http_status=502']],
  [{ message: 'ping*' }, true, ['{"message":"ping 1"}']],
  [{ message: 'ping*' }, true, ['ping 1']],
  [{ msg: 'ping' }, true, ['ping']],
  [{ message: 'ping' }, false, ['ping', { message: 'pong' }]],
  [{ event: '*' }, false, ['ping']],
  [{ text: 'ping*' }, true, ['ping 1', { _message_field: 'text' }]],
  [{ text: 'ping*' }, false, ['ping 1', { _message_field: 'body' }]],
  [{ kind: 'b' }, true, ['{"kind":"a","kind":"b"}']],
  [{ status: 504 }, true, ['status=200 status=504, took=9ms']],
])('where %j is %s for %j', async (where, expected, given) => {
  expect(await isDropped(where, line(...given))).toBe(expected);
});

// A search also finds a field that a label or an attribute of its name hides.
test('a condition selects no record that the same search misses, and all that have the field in one place', async () => {
  const name = fc.constantFrom('用户', '状态', 'имя', 'a.b', 'a_b', 'a/b', 'a', 'message', 'msg');
  const scalar = fc.constantFrom<unknown>('ping', '失败', 'two words', 'a=ping', '["ping"]', '', 7, null);
  const item = fc.oneof(scalar, fc.record({ b: scalar }), fc.array(scalar, { maxLength: 2 }));
  const fields = fc.dictionary(name, fc.oneof(scalar, item, fc.array(item, { maxLength: 2 })), { maxKeys: 3 });
  const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));
  const texts = fc.oneof(fc.constant({}), fields).map((given) => {
    return Object.fromEntries(Object.entries(given).map(([key, value]) => [key, textOf(value)]));
  });
  const json = fields.map((given) => JSON.stringify(given));
  const value = fc.oneof(
    json,
    json.map((text) => ` ${text.slice(0, -1)},"cut`),
    texts.map((given) =>
      Object.entries(given).reduce((all, [key, text]) => `${all} ${key}=${JSON.stringify(text)}`, 'said'),
    ),
    fc.constantFrom('ping', '失败'),
  );
  const records = fc.array(fc.record({ value, attributes: texts, labels: texts }), { minLength: 20, maxLength: 20 });
  const choice = fc.constantFrom('ping', '失败', 'two words', '7', 'pi*', '*');
  let selected = 0;
  const property = fc.asyncProperty(records, name, choice, async (all, key, wanted) => {
    const { query } = compileText(`${key}:${wanted.includes(' ') ? `"${wanted}"` : wanted}`);
    const search = { topic: 'web', shard: 0, limits, budgetMs: Infinity, query, bytesMax: Infinity };
    const seqsOf = (lines: Line[], text = query): number[] =>
      filterBatches({
        ...search,
        query: text,
        range: { fromSeq: 0, toSeq: lines.length },
        batches: [batchOf(0, lines)],
      }).hits.map(({ seq }) => seq);
    const hits = seqsOf(all);
    const places: Line[][] = [
      all.map(({ labels }) => ({ value: '', labels })),
      all.map(({ attributes }) => ({ value: '', attributes })),
      all.map((each) => ({ value: each.value })),
    ];
    const having = places.map((lines) => seqsOf(lines, `{} | field("${key}") != ""`));
    const isInSeveral = (seq: number): boolean => having.filter((seqs) => seqs.includes(seq)).length > 1;
    const writes = all.map((each, seq) => line(each.value, { ...each.attributes, seq: `${seq}` }, each.labels));
    const kept = (await run([{ drop: { where: { [key]: wanted } } }], writes)).records;
    const dropped = [...all.keys()].filter((seq) => !kept.some(({ attributes }) => attributes['seq'] === `${seq}`));
    expect(dropped, query).toEqual(hits.filter((seq) => !isInSeveral(seq) || dropped.includes(seq)));
    selected += dropped.length;
  });
  await fc.assert(property, { numRuns: rounds(100, 3000), endOnFailure: true });
  expect(selected).toBeGreaterThan(50);
});

test('a placeholder reads logfmt, but never the whole line, and no masked value', async () => {
  const sets = [{ mask: 'team=(?<value>secret)', route: [{ to: 'team-{team}' }, { to: 'x-{message}' }] }];
  const { ruled } = await run(sets, [line('team=shop'), line('word'), line('team=secret')]);
  expect([...ruled!.missing.keys()]).toEqual(['team-shop']);
});

test('a placeholder takes a pair without the punctuation of its sentence', async () => {
  const { ruled } = await run([{ route: [{ to: 'team-{team}' }] }], [line('sold by team=shop.')]);
  expect([...ruled!.missing.keys()]).toEqual(['team-shop']);
});

test('a set that was stored below level 5 drops no more until the conditions of its drops change', () => {
  let entries: Entries = new Map();
  const lines = ['{"level":"debug"}', 'level=debug', '{"level":["debug"]}'];
  const apply = (written: object, isLevel5: boolean): [string, number] => {
    const request = { definitions: [JSON.stringify(written)], resetTopics: false };
    const { edits, result } = planApply(
      entries,
      request,
      setsOf(written),
      { changedBy: '', changedUnixMs: 0 },
      isLevel5,
    );
    entries = new Map([...entries, ...edits] as [string, Entry][]);
    const tryLine = trialOf([result[0]!.stored.set], 'web', []);
    return [result[0]!.change, lines.filter((text) => tryLine(Buffer.from(text)).stored === undefined).length];
  };
  const drop = { where: { level: 'debug' } };
  expect(apply({ drop }, false)).toEqual(['created', 1]);
  expect(apply({ drop }, true)).toEqual(['unchanged', 1]);
  expect(apply({ drop, mask: 'x', allWriters: true }, true)).toEqual(['updated', 1]);
  const route = (level: string): object[] => [{ where: { level }, to: 'errors' }];
  expect(apply({ drop: [drop, 'ping'], route: route('error') }, true)).toEqual(['updated', 1]);
  expect(apply({ drop: { where: { level: ['debug', 'trace'] } } }, true)).toEqual(['updated', 3]);

  expect(apply({ route: route('error') }, false)).toEqual(['updated', 0]);
  expect(apply({ route: route('error') }, true)).toEqual(['unchanged', 0]);
  apply({ route: route('fatal') }, true);
  expect([...entries.values()]).toContainEqual(
    expect.objectContaining({ set: expect.objectContaining({ seesAllFields: true }) as unknown }),
  );
});
