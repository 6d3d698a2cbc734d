/** Random searches find what a naive evaluator finds, on records and on a segment's index and columns. */
import { expect, test } from 'vitest';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { SearchStats } from '../../../../src/services/query/common/shard-search.js';
import { compileText } from '../../../../src/services/query/language/compile.js';
import { pipelineOf } from '../../../../src/services/query/scan/compiled.js';
import { searchSegments } from '../../../../src/services/query/scan/segment-search.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { limits, seriesOf, stepsOf } from '../metrics/support.js';
import { times } from '../naive/random-records.js';
import { writeLines } from '../segment/support.js';

type Fields = Record<string, string>;

interface Entry {
  readonly value: string;
  readonly timeNanos: bigint;
  readonly labels: Fields;
  readonly attributes: Fields;
  /** The fields that were put into the record, in whichever form. */
  readonly fields: Fields;
}

const random = new SeededRandom(testSeed());
const words = [
  'Timeout',
  'deadlock',
  'timed out',
  'std::vector',
  'https://a.example/b',
  'foo(bar)',
  '--flag',
  'Müller',
];
const values: Record<string, string[]> = {
  status: ['200', '500', '502', '5020', '4.5e2', 'ok'],
  service: ['payments', 'pay', 'checkout'],
  'http.method': ['GET', 'POST'],
  took: ['20ms', '900ms', 'long'],
};

function entryOf(n: number): Entry {
  const names = Object.keys(values).filter(() => random.below(4) > 0);
  const fields: Fields = { level: random.pick(['info', 'warn', 'error']) };
  for (const name of names) fields[name] = random.pick(values[name]!);
  const msg = random.pick(words);
  const { 'http.method': method, ...flat } = fields;
  const pairs = Object.entries(fields).map((pair) => pair.join('='));
  const form = random.pick<Partial<Entry>>([
    { value: JSON.stringify({ ...flat, msg, http: { method } }) },
    { value: `${pairs.join(' ')} msg="${msg}"` },
    { labels: fields },
    { attributes: fields },
    { value: 'plain', labels: { note: msg }, fields: {} },
  ]);
  const attributes = { ...form.attributes, n: String(n) };
  return { value: `said ${msg}`, labels: {}, fields, ...form, attributes, timeNanos: BigInt(n + 1) };
}

type Search = readonly [text: string, holds: (entry: Entry) => boolean];

function termOf(): Search {
  const name = random.pick(Object.keys(values));
  const value = random.pick(values[name]!);
  const word = random.pick([...words, 'payments', 'absent']).toLowerCase();
  const hasWord: Search = [
    word.includes(' ') ? `"${word}"` : word,
    (entry) =>
      Object.values({ ...entry.labels, ...entry.attributes, line: entry.value }).some((text) =>
        text.toLowerCase().includes(word),
      ),
  ];
  return random.pick<Search>([
    ...times(4, () => hasWord),
    [`${name}${random.pick([':', '='])}${value}`, ({ fields }) => fields[name] === value],
    [`${name}!=${value}`, ({ fields }) => fields[name] !== value],
    [`${name}:*`, ({ fields }) => name in fields],
    [`${name}:${value[0]}*`, ({ fields }) => fields[name]?.[0] === value[0]],
    ['status>=500', ({ fields }) => Number(fields['status']) >= 500],
    ['status<502', ({ fields }) => Number(fields['status']) < 502],
    ['took>0.5s', ({ fields }) => fields['took'] === '900ms'],
    ['level:ERROR', ({ fields }) => fields['level'] === 'error'],
    ['level>=warn', ({ fields }) => ['warn', 'error'].includes(fields['level']!)],
  ]);
}

function searchOf(depth: number): Search {
  if (depth === 0) return termOf();
  const [[left, a], [right, b]] = [searchOf(depth - 1), searchOf(random.below(depth))];
  return random.pick<Search>([
    [`(${left} OR ${right})`, (entry) => a(entry) || b(entry)],
    [`${left} ${random.pick(['', 'AND '])}${right}`, (entry) => a(entry) && b(entry)],
    [`${random.pick(['-', 'NOT '])}(${left})`, (entry) => !a(entry)],
  ]);
}

async function inSegment(segment: SearchSegment, text: string): Promise<{ found: number[]; work: SearchStats }> {
  const steps = stepsOf(10);
  const query = `sum by (n) (count_over_time(${compileText(text).query} [10s]))`;
  const search = { type: 'samples', query, leaf: 0, steps } as const;
  const input = { search, topic: 'web', shard: 0, limits, range: segment, budgetMs: Infinity };
  const output = searchSegments({ ...input, works: [{ segment }] });
  if (output.type !== 'searched') throw new Error(output.type);
  const series = await seriesOf(query, [output.partial], steps);
  return { found: series.map(({ labels }) => Number(labels[0]?.value)).sort((a, b) => a - b), work: output.work };
}

function passes(query: string, { value, labels, attributes }: Entry): boolean {
  const mapOf = (fields: Fields): Map<string, string> =>
    new Map(Object.entries(fields).map(([name, text]) => [name.replace('.', '_'), text]));
  const bytes = Buffer.from(value);
  const line = { seq: 0, bytes, start: 0, end: bytes.length, timeNanos: () => 0n };
  return pipelineOf(query).run({ ...line, labels: mapOf(labels), attributes: () => mapOf(attributes) }) !== undefined;
}

test.each([256, 2 ** 20])('JSON, logfmt and text in blocks of %i bytes', async (blockBytes) => {
  const entries = Array.from({ length: 100 }, (_, n) => entryOf(n));
  const { segment } = writeLines(await temporaryDirectory(), entries, { blockBytes });
  const where = (holds: Search[1]): number[] => entries.flatMap((entry, n) => (holds(entry) ? [n] : []));
  for (let round = 0; round < rounds(40, 400); round += 1) {
    const [text, holds] = searchOf(random.below(5));
    const { query } = compileText(text);
    expect(
      where((entry) => passes(query, entry)),
      text,
    ).toEqual(where(holds));
    expect((await inSegment(segment, text)).found, text).toEqual(where(holds));
  }
});

test.each([
  [
    'user=ann',
    [
      'user=ann',
      '{"user":"ann"}',
      '{"msg":"denied for user=ann"}',
      'msg="for user=ann: no"',
      'for user=ann, again',
      'for user=ann.',
      '(user=ann)',
      'GET /a?user=ann&b=1',
      'su --user=ann',
      '{"msg":"a\\nuser=ann\\nb"}',
      '{"user":"bob","msg":"user=ann"}',
      'from user=bob to user=ann',
      '\u001b[36muser\u001b[0m=ann',
    ],
    ['user=anna', '(user=Ann)', 'ruser=ann', 'db-user=ann', 'user=ann.lee', '(user=ann-lee)', 'user=anné'],
  ],
  ['user=(ann OR bob)', ['user=ann', 'GET /a?user=bob'], ['GET /a?user=eve']],
  ['user:ann', ['user=ann', 'for user:ann.'], ['(user=ann)', 'user:anna', 'user=bob user:ann']],
  ['user==ann', ['user=ann'], ['(user=ann)']],
  ['topic=pay', ['lag topic=pay'], ['topic=payments']],
  ['null*error', ['a NullPointerError', 'null*error'], ['null error']],
  ['status : 502', ['{"status":502}', 'status : 502'], ['{"status":200,"bytes":15020}']],
  ['_exists_:user', ['user=ann', 'user= a=b', '{"user":""}'], ['user', '_exists_:user', '{"user":null}']],
  ['user:*', ['user=ann'], ['user=', '{"user":""}']],
  [
    'user:""',
    ['{"user":""}', 'user=""', 'a=b user=', 'user= a=b', 'user=ann user='],
    ['user=ann', 'user', 'a=b', '{"user":null}', '{"user":[]}', '{"user":{}}', '{"a":{"user":""}}', '{"a":" user= "}'],
  ],
  ['user.name:""', ['{"user":{"name":""}}', 'user_name='], ['{"user":{"name":"a"}}', '{"user":""}']],
  ['user==""', ['user=', '{"user":["a",""]}'], ['user=ann', 'a=b', '{"user":["a",null,{},[]]}']],
  ['to.name:""', ['{"to":[{"name":"a"},{"name":""}]}'], ['{"to":[{"name":"a","id":""},""]}']],
  ['to.name:*', ['{"to":[{"name":""},{"name":"a"}]}'], ['{"to":[{"name":""}]}']],
  ['user:("" OR ann)', ['user=', 'user=ann'], ['user=bob', 'a=b']],
  ['user=""', ['user=', 'a=b'], ['user=ann']],
  ['user!=""', ['user=ann'], ['user=', 'a=b']],
  ...['src:10.0.0.0/8', 'src=10.0.0.0/8', 'src:10.0.0.0-10.255.255.255'].map((search): [string, string[], string[]] => [
    search,
    ['src=10.1.2.3', 'src=10.1.2.3:443', '(a src=10.1.2.3)', '{"src":["::1","10.1.2.3"]}', 'src=10.0.0.0/8'],
    ['src=110.1.2.3', 'src=11.0.0.0', 'src=10.1.2', 'dst=10.1.2.3', 'src=a'],
  ]),
  ['src!=10.0.0.0/8', ['src=11.0.0.0', 'dst=10.1.2.3'], ['src=10.1.2.3']],
  ['src:fd00::/8', ['src=FD12::1', 'src=[fd00::1]:443', 'src=fd00::/8'], ['src=fe80::1', 'src=10.1.2.3']],
  ['src:0.0.0.0/0', ['src=0.0.0.0', 'src=255.255.255.255', 'src=::ffff:10.1.2.3'], ['src=::1', 'src=1.2.3.256', 'a=b']],
  ['src:fe80::/10', ['src=fe80::1%eth0', 'src=[febf::1%25en0]:80'], ['src=fec0::1%eth0']],
  ['src:10.0.0.0/33', ['src=10.0.0.0/33'], ['src=10.0.0.0']],
  ['src:::/0', ['src=::1', 'src=::/0'], ['src=10.1.2.3', 'src=12:30:00']],
  ['a.ip:(10.0.0.0/8 OR ::1/128)', ['{"a":{"ip":"10.0.0.1"}}', 'a.ip=::1'], ['a.ip=::2', 'ip=::1']],
  ['src:"10.0.0.0/8"', ['src=10.0.0.0/8'], ['src=10.1.2.3']],
  ['src==10.0.0.0/8', ['src=10.0.0.0/8'], ['src=10.1.2.3']],
  ['path:1.2.3.4/x', ['path=1.2.3.4/x'], ['path=1.2.3.4']],
  [
    'user=ann',
    [
      '登录失败，user=ann，请重试',
      '已锁定（user=ann）。',
      'user=ann\u3000様',
      '«user=ann»',
      'user=ann، مرة',
      'user=ann।',
    ],
    ['用户，user=anna，', 'user=ann李', '(user=ann_lee)', '(user=ann/lee)'],
  ],
  ...['user:ann', 'user:"ann"', 'user="ann"'].map((search): [string, string[], string[]] => [
    search,
    [
      'for user=ann, retry',
      'for user=ann。',
      'for user=ann，请重试',
      '登录失败，user=ann，请重试',
      '已锁定（user=ann）。',
    ],
    [
      'user=anna，',
      'user=ann李',
      'user="ann，bob"',
      '{"user":"ann，bob"}',
      '{"user":"bob","a":"user=ann。"}',
      '/?user=ann',
    ],
  ]),
  ['user!=ann', ['user=anna，', 'user="ann，bob"'], ['for user=ann，请重试', '失败，user=ann。']],
  [
    'status>=500',
    ['a status=502，请重试', 'a status=502。'],
    ['a status=200，502', 'a status=502，000', 'a status=502号'],
  ],
  ['user=ann，', ['登录失败，user=ann，请重试'], ['user=anna，']],
  ...['service:pay', 'service=pay', 'service:p*', 'service=~"pay|"'].map((search): [string, string[], string[]] => [
    search,
    ['service=pay', 'service_name=pay', '{"service":{"name":"pay"}}'],
    ['service=web', 'service_name=web', 'service=web service_name=pay'],
  ]),
  ['service:*', ['service=a', 'service_name=a'], ['app=a']],
])('%s finds its lines, and its negation the others', async (search, wanted, others) => {
  const entries = [...wanted, ...others].map((value, n) => ({
    value,
    timeNanos: 1n,
    labels: {},
    fields: {},
    attributes: { n: String(n) },
  }));
  const { segment } = writeLines(await temporaryDirectory(), entries, { blockBytes: 64 });
  for (const [text, lines] of [
    [search, wanted],
    [`-${search}`, others],
  ] as const) {
    expect(entries.filter((entry) => passes(compileText(text).query, entry)).map(({ value }) => value)).toEqual(lines);
    expect((await inSegment(segment, text)).found.map((n) => entries[n]?.value)).toEqual(lines);
  }
});

test('ranges and empty values are found among the labels and attributes of a segment', async () => {
  const forms = [{ src: '10.1.2.3', user: '' }, { src: '11.1.2.3', user: 'ann' }, {}];
  const entries = [...forms.map((labels) => ({ labels, own: {} })), ...forms.map((own) => ({ labels: {}, own }))].map(
    ({ labels, own }, n) => ({ value: 'text', timeNanos: 1n, labels, attributes: { ...own, n: String(n) } }),
  );
  for (const blockBytes of [1, 2 ** 20]) {
    const { segment } = writeLines(await temporaryDirectory(), entries, { blockBytes });
    for (const text of ['src:10.0.0.0/8', 'user:""']) {
      expect((await inSegment(segment, text)).found, text).toEqual([0, 3]);
      expect((await inSegment(segment, `-${text}`)).found, text).toEqual([1, 2, 4, 5]);
    }
    expect((await inSegment(segment, '_exists_:user')).found).toEqual([0, 1, 3, 4]);
  }
});

test('name:value reads no text, though some records lack the field and have its words', async () => {
  const lines = Array.from({ length: 400 }, (_, n) => ({
    value: n % 2 === 0 ? 'status: 502 expected' : `status=${n === 7 ? 502 : 200}`,
    timeNanos: 1n,
  }));
  const { segment } = writeLines(await temporaryDirectory(), lines, { blockBytes: 1024 });
  const { found, work } = await inSegment(segment, 'status:502');
  expect([found.length, work.blocksScanned]).toEqual([1, 0]);
});

test('the index skips the blocks in which no punctuation beyond ASCII ends a pair', async () => {
  const found = [
    '失败，user=ann，请重试',
    '«user=ann»',
    String.raw`"x\uff0cuser=ann\u3002"`,
    '，user=\x1b[1mann\x1b[0m。',
  ];
  const values = [...found, 'é/user=ann', '，user=anna，', '，user=ann李'];
  const lines = values.map((value, n) => ({ value, timeNanos: 1n, attributes: { n: String(n) } }));
  const { segment } = writeLines(await temporaryDirectory(), lines, { blockBytes: 1 });
  expect((await inSegment(segment, 'user:ann')).found).toEqual([0, 1, 2, 3]);

  const plain = Array.from({ length: 400 }, (_, n) => ({ value: n % 2 ? 'user=ann é' : 'no pair', timeNanos: 1n }));
  const other = writeLines(await temporaryDirectory(), plain, { blockBytes: 256 }).segment;
  expect((await inSegment(other, 'user:ann')).work.blocksScanned).toBe(0);
});

test.each(['\u0131', '\u017f', '\u212a', 'É', '。'])(
  'a class finds %s behind a word, however it is folded',
  async (next) => {
    const lines = [{ value: `word${next}`, timeNanos: 1n, attributes: { n: '7' } }];
    const { segment } = writeLines(await temporaryDirectory(), lines);
    expect((await inSegment(segment, `{} |~ decoded "word[${next}あ-ん]"`)).found).toEqual([7]);
  },
);

test.each([
  ['a dot', String.raw`{} |~ decoded "word1\\.[あ-ん]"`, 'word1.あ'],
  ['half a surrogate pair', '{} | json | line_format "{{.a}}" |~ "word[あ-\ufffd]"', String.raw`{"a":"word\ud800"}`],
  ['a template', '{} | json | line_format "{{.a}}あ" |~ "word[あ-ん]"', '{"a":"word"}'],
  [
    'words that are not listed',
    'user:ann',
    `${Array.from({ length: 600 }, (_, n) => `a1b2${n.toString(26).replaceAll(/\d/g, 'z')}`).join(' ')} ，user=ann，a1b2c3`,
  ],
])('a character beyond ASCII is found with %s', async (_, search, value) => {
  const { segment } = writeLines(await temporaryDirectory(), [{ value, timeNanos: 1n, attributes: { n: '7' } }]);
  expect((await inSegment(segment, search)).found).toEqual([7]);
});

test('the index skips the blocks that lack a short number in its field', async () => {
  const lines = Array.from({ length: 400 }, (_, n) => ({ value: `é order=${4400 + n}`, timeNanos: 1n }));
  const { segment } = writeLines(await temporaryDirectory(), lines, { blockBytes: 256 });
  const [byField, byText] = [await inSegment(segment, 'order:4711'), await inSegment(segment, 'order=4711')];
  expect(byField.found).toHaveLength(1);
  expect(byField.work.blocksSkipped).toBeGreaterThan(byText.work.blocksSkipped);
});

test('the index skips coloured blocks that lack a phrase', async () => {
  const valueOf = (n: number): string => `\u001b[31mERROR\u001b[0m ${n === 7 ? 'dead\u001b[1mlock' : 'timeout'}`;
  const lines = Array.from({ length: 400 }, (_, n) => ({ value: valueOf(n), timeNanos: 1n }));
  const { segment } = writeLines(await temporaryDirectory(), lines, { blockBytes: 1024 });
  const { found, work } = await inSegment(segment, '"error deadlock"');
  expect([found.length, work.blocksScanned]).toEqual([1, 1]);
});

test('a word OR a field reads only the text of blocks that have the word', async () => {
  const lines = Array.from({ length: 400 }, (_, n) => ({
    value: JSON.stringify({ msg: n === 7 ? 'Deadlock' : 'served', status: n === 300 ? 502 : 200 }),
    timeNanos: BigInt(n + 1),
    attributes: { n: String(n % 200) },
  }));
  const { segment } = writeLines(await temporaryDirectory(), lines, { blockBytes: 1024 });
  for (const text of ['deadlock OR status:502', 'deadlock OR status>=500']) {
    const { found, work } = await inSegment(segment, text);
    expect(found).toEqual([7, 100]);
    expect(work.blocksScanned).toBeLessThanOrEqual(2);
    expect(work.blocksSkipped).toBeGreaterThan(8);
  }
});
