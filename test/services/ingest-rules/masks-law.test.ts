/** What a mask matches is in no stored byte, and JSON stays JSON. */
import { readFileSync } from 'node:fs';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { redactorOf } from '../../../src/collect/agent/processing/load-processor.js';
import { parsePipeline } from '../../../src/server/pipelines/schema.js';
import { rounds } from '../../support/rounds.js';
import { appended, line, run } from './decoder.js';

/** Secrets are made of these characters, and no other text has them. JSON may spell them as escapes. */
const secret = /[Q7Ж密𝒬]|u0416|u5bc6|ud835/u;
const mask = [
  String.raw`(?i)(password|пароль|口令)="?(?<value>[^\s"&]+)`,
  { pattern: String.raw`\b7{4}([ -]?7{4}){3}\b`, with: '[card "no." \\]' },
  // This one reaches over the punctuation of JSON, and the next ends within an escape.
  'BEGIN.*?END',
  String.raw`код:.`,
];

const colour = fc.constantFrom('\x1b[0m', '\x1b[1;33m', '\x1b[38;5;208m', '\x1b[K', '\x1b(B\x1b[m');
const coloured = (text: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  fc.tuple(text, fc.array(fc.tuple(fc.nat(), colour), { maxLength: 4 })).map(([plain, codes]) => {
    const characters = ['', ...Array.from(plain)];
    for (const [at, code] of codes) characters[at % characters.length] += code;
    return characters.join('');
  });
const hidden = fc.string({ unit: fc.constantFrom('Q', '7', 'Ж', '密', '𝒬'), minLength: 1, maxLength: 5 });
const harmless = fc.constantFrom('ok', 'том', '订单', 'سلم', '😀', 'a="b"', 'C:\\dir', '{', '\t', '502');
const word = fc.oneof(
  harmless,
  fc.tuple(fc.constantFrom('password=', 'PASSWORD="', 'пароль=', '口令='), hidden).map((parts) => parts.join('')),
  fc.constantFrom('7777 7777 7777 7777', '7777777777777777', 'BEGIN Q\n密 END', 'код:"', 'код:\\'),
);
const text = coloured(fc.array(word, { minLength: 1, maxLength: 4 }).map((words) => words.join(' ')));

const asciiJson = (value: unknown): string =>
  JSON.stringify(value).replaceAll(/[^\0-~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
const name = fc.oneof(harmless, fc.constantFrom('a.b', 'x/y', '', '7777777777777777'));
const documentOf = (leaf: fc.Arbitrary<unknown>, wrap: (value: unknown) => string): fc.Arbitrary<unknown> =>
  fc.letrec((tie) => ({
    value: fc.oneof({ maxDepth: 3 }, leaf, tie('document'), tie('document').map(wrap)),
    document: fc.oneof(fc.array(tie('value'), { maxLength: 3 }), fc.dictionary(name, tie('value'), { maxKeys: 3 })),
  })).document;
const scalar = fc.constantFrom<unknown>(7777777777777777, -7777777777777777, 1.5, null, true, [], ['BEGIN', 7, 'END']);
const field = fc.dictionary(
  fc.constantFrom('password', 'пароль', '口令'),
  fc.oneof(coloured(hidden), fc.constantFrom<unknown>(77, 7.7, true, ['Q', 7])),
);

/** The server decodes this many levels of escapes. */
const isShallow = (json: string): boolean => !json.includes('\\'.repeat(5));
const document = fc
  .tuple(documentOf(fc.oneof(text, scalar, field), JSON.stringify), fc.constantFrom(JSON.stringify, asciiJson))
  .map(([value, write]) => write(value))
  .filter(isShallow);

/** Returns the structure of a document, including that of the documents in its strings. */
function shapeOf(json: string): string {
  JSON.parse(json);
  return json.replaceAll(/"(?:[^"\\]|\\.)*"|[\w.+-]+/g, (token) => {
    const value = JSON.parse(token) as unknown;
    return typeof value === 'string' && /^(\{"|\[["{[\dtn-]|\{\}|\[\])/.test(value) ? `(${shapeOf(value)})` : '_';
  });
}
const documentsIn = (json: string): number => shapeOf(json).split('(').length;

/** A document in a string stays one, unless a match covers the whole string. That happens when a colour code splits an `END`. */
function expectDocumentsKept(stored: string, given: string): void {
  const covering = given.match(/BEGIN.*?END/g)?.filter((match) => /"[[{].*[\]}]\\*"/.test(match)) ?? [];
  const coveredMax = covering.join().match(/"[[{]/g)?.length ?? 0;
  const lost = documentsIn(given) - documentsIn(stored);
  expect(lost, stored).toBeGreaterThanOrEqual(0);
  expect(lost, stored).toBeLessThanOrEqual(coveredMax);
}

test('no secret of a line, a document, an attribute or a label is stored, whether a listener or the leader masks', async () => {
  const property = fc.asyncProperty(text, document, coloured(hidden), async (plain, json, value) => {
    const fields = { plain, json, password: value };
    const writes = [line(plain), line(json), line('', fields), line('', {}, fields)];
    const { records } = await run([{ mask }], writes);
    expect((await appended([{ mask }], writes)).records).toEqual(records);
    const [, whole, withAttributes, withLabels] = records;
    expect(JSON.stringify(records.map((each) => [each.text, each.attributes, each.labels]))).not.toMatch(secret);
    for (const stored of [whole?.text, withAttributes?.attributes['json'], withLabels?.labels['json']])
      expectDocumentsKept(stored!, json);
  });
  await fc.assert(property, { numRuns: rounds(80, 5000) });
});

test('the agent sends no secret of a line, and keeps JSON valid', () => {
  const redactor = redactorOf(parsePipeline({ name: 'p', topic: 't', files: '/l', mask }))!;
  // The agent's patterns see the escapes of JSON as they are written, apart from colour codes.
  const unescaped = coloured(fc.constantFrom('пароль=Ж7', 'a 7777-7777-7777-7777 b', 'BEGIN 密 END', 'код:"'));
  const json = documentOf(fc.oneof(unescaped, scalar), JSON.stringify)
    .map((value) => JSON.stringify(value))
    .filter(isShallow);
  const property = fc.property(text, json, (plain, given) => {
    expect(redactor.maskText(plain) + redactor.maskText(given)).not.toMatch(secret);
    expectDocumentsKept(redactor.maskText(given), given);
  });
  fc.assert(property, { numRuns: rounds(200, 10_000) });
});

const token = 'token="?(?<value>[^\\s"&]+)';

test.each<[unknown, string, string]>([
  [token, '\x1b[36mtoken\x1b[0m=\x1b[1ma\x1b[2mb \x1b[0mc', '\x1b[36mtoken\x1b[0m=\x1b[1m*** \x1b[0mc'],
  ['\\b\\d{4}\\b', 'pin \x1b[33m1234\x1b[39m.', 'pin \x1b[33m***\x1b[39m.'],
  ['\\x1b\\[8m(?<value>\\w+)', '\x1b[8mhidden\x1b[0m', '\x1b[8m***\x1b[0m'],
  [token, '\x1b]8;;http://a\x1b\\token\x1b]8;;\x1b\\=a', '\x1b]8;;http://a\x1b\\token\x1b]8;;\x1b\\=***'],
  [token, '{\x1b[34m"token"\x1b[0m: \x1b[32m"a"\x1b[0m}', '{\x1b[34m"token"\x1b[0m: \x1b[32m"***"\x1b[0m}'],
  [token, '{"token":481516,"status":502}', '{"token":"***","status":502}'],
  [token, '\ufeff{"token": true}\r', '\ufeff{"token": "***"}\r'],
  ['\\d{4}$|81', '{"n":481516}', '{"n":"4***516"}'],
  [{ pattern: token, with: '0' }, '{"token":481516}', '{"token":0}'],
  [{ pattern: '"a":"\\w+"', with: '"b":null' }, '{"a":"x","n":1}', '{"b":null,"n":1}'],
  ['pin \\S+', '{"a":"my pin 1","n":1}', '{"a":"my ***","***":"***"}'],
  [token, String.raw`{"log":"{\"token\":1,\"n\":2}\n"}`, String.raw`{"log":"{\"token\":\"***\",\"n\":2}\n"}`],
  ['BEGIN.*?END', '["BEGIN","[1]","END","[2]"]', '["***","***","***","[2]"]'],
  ['"log":"(?<value>.*)"', String.raw`{"log":"{\"a\":1}"}`, '{"log":"***"}'],
])('the mask %j stores %j as %j', async (given, sent, stored) => {
  expect((await run([{ mask: given }], [line(sent)])).texts).toEqual([stored]);
});

test('a drop sees a line only as it is written, because saved drops must not delete more', async () => {
  const lines = ['GET /healthz', 'GET \x1b[1m/healthz'];
  expect(
    (
      await run(
        [{ drop: 'GET /healthz', mask: token }],
        lines.map((each) => line(each)),
      )
    ).texts,
  ).toEqual([lines[1]]);
});

test('the leader leaves a batch without matches as it is, and masks half a secret at a cut', async () => {
  // The NUL gets this record past the prefilter.
  expect(await appended([{ mask }], [line('ok\0', { a: 'b' }, { c: 'd' })])).toMatchObject({ isChanged: false });
  const { records } = await appended([{ mask }], [line('a 7777 77', { cut_bytes: '12' }), line('a 7777 77')]);
  expect(records.map(({ text: stored }) => stored)).toEqual(['a [card "no." \\]', 'a 7777 77']);
});

test('where replacements would make a batch too large, the leader only removes the matches', async () => {
  const writes = [line('a Q b Q'), line('c', {}, { d: 'Q' })];
  const { records } = await appended([{ mask: { pattern: 'Q', with: '#'.repeat(100) } }], writes, {
    batchBytesMax: 200,
  });
  expect(records).toMatchObject([{ text: 'a  b ' }, { text: 'c', labels: { d: '' } }]);
});

test("the manual's masks take a whole secret in quotes, also in escaped ones", async () => {
  const maskIn = (page: string): string =>
    /- '(\(\?i\)\(password.*)'/.exec(readFileSync(`docs/send/${page}.md`, 'utf8'))![1]!;
  const plain = ['Q7', '"Q7"', '"Q 7"', '"Q\\" 7"'].map((value) => `password=${value} kept`);
  const sent = [...plain, ...plain.map((message) => JSON.stringify({ message }))];
  const redactor = redactorOf(parsePipeline({ name: 'p', topic: 't', files: '/l', mask: maskIn('agent-parsing') }))!;
  const { texts } = await run(
    [{ mask: maskIn('ingest-rules') }],
    sent.map((each) => line(each)),
  );
  const stored = [...texts, ...sent.map((each) => redactor.maskText(each))];
  expect(stored.filter((each) => secret.test(each) || !each.includes(' kept'))).toEqual([]);
  expect(stored).toHaveLength(16);
});
