/** Every value that was sent is found, shown and erasable, as text and by the name that its sender gave it. */
import fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';
import { Hit } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import { inErasureMode, inLokiMode } from '../../../../src/services/query/common/modes.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { SearchStats } from '../../../../src/services/query/common/shard-search.js';
import { compileText } from '../../../../src/services/query/language/compile.js';
import { BatchReader } from '../../../../src/services/query/records/batch-reader.js';
import { filterBatches } from '../../../../src/services/query/scan/batch-scan.js';
import { pipelineOf } from '../../../../src/services/query/scan/compiled.js';
import { unpackHits } from '../../../../src/services/query/scan/packing.js';
import { beginningOf, endAfter, recordsWith } from '../../../../src/services/query/scan/row-columns.js';
import { searchSegments } from '../../../../src/services/query/scan/segment-search.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { limits, seriesOf, stepsOf } from '../metrics/support.js';
import { batchOf, writeLines, type Line } from '../segment/support.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

const shard = { topic: 'web', shard: 0, limits, budgetMs: Infinity };

function hitsInBatch(query: string, lines: readonly Line[]): Hit[] {
  const input = { ...shard, query, range: { fromSeq: 0, toSeq: lines.length }, bytesMax: Infinity };
  return filterBatches({ ...input, batches: [batchOf(0, lines)] }).hits.map(({ bytes }) => Hit.decode(bytes));
}

function hitsInSegment(query: string, segment: SearchSegment): Hit[] {
  const search = { type: 'hits', query, time: allTime, direction: 'forward', limit: 999, bytesMax: 1e9 } as const;
  const output = searchSegments({ ...shard, search, range: segment, works: [{ segment }] });
  if (output.type !== 'searched') throw new Error(output.type);
  return unpackHits(output.hits).map(({ bytes }) => Hit.decode(bytes));
}

/** A count, unlike a hit, is not checked against its record. */
async function countInSegment(log: string, segment: SearchSegment): Promise<{ count: number; work: SearchStats }> {
  const [query, steps] = [`sum(count_over_time(${log} [10s]))`, stepsOf(10)];
  const search = { type: 'samples', query, leaf: 0, steps } as const;
  const output = searchSegments({ ...shard, search, range: segment, works: [{ segment }] });
  if (output.type !== 'searched') throw new Error(output.type);
  return { count: (await seriesOf(query, [output.partial], steps))[0]?.values[0] ?? 0, work: output.work };
}

type Check = (query: string, seqs: number[]) => Promise<void>;

/** Returns a function that checks a query's hits in a batch, and in a segment of each derived version. */
function checkerOf(given: readonly Line[], blockBytes = 64): Check {
  const lines = given.map((line) => ({ ...line, timeNanos: 1n }));
  const segments = [1, 2, 3].map(
    (derivedVersion) => writeLines(folder + `/${derivedVersion}`, lines, { blockBytes, derivedVersion }).segment,
  );
  const seqsOf = (hits: Hit[]): number[] => hits.map(({ seq }) => seq);
  return async (query, seqs) => {
    const hits = hitsInBatch(query, lines);
    expect(seqsOf(hits), query).toEqual(seqs);
    for (const [at, segment] of segments.entries()) {
      const place = `${query} in derived version ${at + 1}`;
      expect(hitsInSegment(query, segment), place).toEqual(hits);
      if (!query.includes('\n#')) expect((await countInSegment(query, segment)).count, place).toBe(seqs.length);
    }
  };
}

/** Returns the column `attributes` of each row, as SQL has it. */
function rowsOf(lines: readonly Line[]): Record<string, string>[] {
  const reader = new BatchReader('web');
  reader.open(batchOf(0, lines));
  return lines.map(() => {
    reader.next();
    const beginning = beginningOf(reader.labels, undefined);
    return JSON.parse(beginning + endAfter(beginning, reader.labels, reader.attributes(), undefined)) as Record<
      string,
      string
    >;
  });
}

type Value = string | number | null | readonly Value[] | { readonly [key: string]: Value };
type Fields = Readonly<Record<string, Value>>;

/** A document whose fields have come in all four ways. */
interface Document {
  readonly labels: Fields;
  readonly attributes: Fields;
  readonly inLine: Fields;
  /** The line has these fields after the others, whose keys they may repeat. */
  readonly later: Fields;
  /** A `sentence` is logfmt with punctuation, and a `message` is the value of the first field. */
  readonly format: 'json' | 'cut json' | 'logfmt' | 'sentence' | 'message';
}

const keys = ['用户', '状态', 'имя', 'код', 'città', 'cittá', 'a.b', 'a_b', 'a/b', 'a-b', 'a', 'user', 'n'];
const texts = ['alice', 'cust-7741', '失败', 'Ошибка', 'two words', 'say "hi"', '200', '504'];

const scalars = fc.constantFrom<Value>(...texts, 7, 503);
const items = fc.oneof(scalars, fc.constant(null), fc.record({ b: scalars }), fc.array(scalars, { maxLength: 2 }));
const values = fc.oneof({ arbitrary: scalars, weight: 4 }, { arbitrary: fc.array(items, { maxLength: 3 }), weight: 1 });
const fieldsOf = (maxKeys: number): fc.Arbitrary<Fields> =>
  fc.dictionary(fc.constantFrom(...keys), values, { maxKeys });
const documents = fc.record<Document>({
  labels: fc.oneof(fc.constant({}), fieldsOf(3)),
  attributes: fc.oneof(fc.constant({}), fieldsOf(4)),
  inLine: fieldsOf(4),
  later: fc.constant({}),
  format: fc.constantFrom('json', 'json', 'cut json', 'logfmt', 'sentence', 'message'),
});

const withRepeats = fc.tuple(documents, fc.array(values, { maxLength: 2 })).map(([document, repeats]): Document => {
  const repeated = Object.keys(document.inLine).slice(0, repeats.length);
  return { ...document, later: Object.fromEntries(repeated.map((key, at) => [key, repeats[at]!])) };
});

const textOf = (value: Value): string => (typeof value === 'string' ? value : JSON.stringify(value));
const asTexts = (fields: Fields): Record<string, string> =>
  Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, textOf(value)]));

type Pairs = [key: string, value: Value][];

function pairsInLine({ inLine, later, format }: Document): Pairs {
  const pairs = [...Object.entries(inLine), ...Object.entries(later)];
  if (format === 'message') return pairs.slice(0, 1);
  // logfmt has no arrays.
  return format === 'logfmt' || format === 'sentence' ? pairs.filter(([, value]) => !Array.isArray(value)) : pairs;
}

const sentenceEndings = [',', ');', '.'];

function lineOf(document: Document): Line {
  const { format } = document;
  const stored = { labels: asTexts(document.labels), attributes: asTexts(document.attributes) };
  const pairs = pairsInLine(document);
  if (format === 'message') {
    const [key, value] = pairs[0] ?? ['', 'text'];
    return { ...stored, value: textOf(value), attributes: { ...stored.attributes, _message_field: key } };
  }
  if (format === 'logfmt' || format === 'sentence') {
    const words = pairs.map(([key, value], at) =>
      format === 'logfmt' || /[ "]/.test(textOf(value))
        ? `${key}=${JSON.stringify(value)}`
        : `${key}=${textOf(value)}${sentenceEndings[at % 3]}`,
    );
    return { ...stored, value: `said ${words.join(' ')}` };
  }
  const json = `{${[...pairs, ['end', 'ing']].map((pair) => pair.map((part) => JSON.stringify(part)).join(':')).join()}}`;
  return { ...stored, value: format === 'json' ? json : json.slice(0, -3) };
}

/** Returns each value with the path that leads to it. An array that has items is a value too. */
function leavesOf(path: string, value: Value, isItem = false): [string, string][] {
  if (value === null) return [];
  if (Array.isArray(value)) {
    const whole: [string, string][] = isItem || value.length === 0 ? [] : [[path, textOf(value)]];
    return [...whole, ...value.flatMap((item: Value) => leavesOf(path, item, true))];
  }
  if (typeof value !== 'object') return [[path, String(value)]];
  return Object.entries(value).flatMap(([key, each]) => leavesOf(`${path}.${key}`, each, true));
}

const originsOf = (document: Document): Pairs[] => [
  Object.entries(document.labels),
  Object.entries(document.attributes),
  pairsInLine(document),
];

const leavesIn = (pairs: Pairs): [string, string][] => pairs.flatMap(([key, value]) => leavesOf(key, value));

/** Returns undefined where the answer depends on another spelling of the name. */
function hasValue(document: Document, name: string, holds: (value: string) => boolean): boolean | undefined {
  const all = originsOf(document).flat();
  if (leavesIn(all).some(([path, value]) => path === name && holds(value))) return true;
  const isSpelling = (key: string): boolean => /^a.b$/.test(key);
  const mayAnswer = (pairs: Pairs): boolean =>
    pairs.some(([key]) => isSpelling(key) && key !== name) && !leavesIn(pairs).some(([path]) => path === name);
  return isSpelling(name) && originsOf(document).some(mayAnswer) ? undefined : false;
}

const equalTo = (value: string) => [`==${JSON.stringify(value)}`, (each: string) => each === value] as const;

const tests = fc.oneof(
  scalars.map(textOf).map(equalTo),
  fc.constantFrom<readonly [string, (value: string) => boolean]>(
    ['!=*', () => true],
    ['=~"cust-.*"', (value) => value.startsWith('cust-')],
    ['=~"alice|失败"', (value) => value === 'alice' || value === '失败'],
    ['>=500', (value) => Number(value) >= 500],
    ['<300', (value) => Number(value) < 300],
  ),
);

describe('in ragged documents', () => {
  const lists = fc.array(documents, { minLength: 1, maxLength: 12, size: 'max' });
  const blockSizes = fc.constantFrom(16, 2 ** 20);

  test.each([
    ['once', documents],
    ['again', withRepeats],
  ])("a value is found and erased by its sender's name, which a line has %s", async (_, each) => {
    const terms = fc.array(fc.tuple(fc.constantFrom(...keys), tests), { minLength: 6, maxLength: 6 });
    const given = fc.array(each, { minLength: 1, maxLength: 12, size: 'max' });
    const property = fc.asyncProperty(given, blockSizes, terms, async (all, blockBytes, asked) => {
      const lines = all.map(lineOf);
      const check = checkerOf(lines, blockBytes);
      // Random terms seldom have a hit, so the last value of some lines is asked for too.
      const present = all.slice(0, 4).flatMap((document) => leavesIn(pairsInLine(document)).slice(-1));
      for (const [name, [written, holds]] of [
        ...asked,
        ...present.map(([key, value]) => [key, equalTo(value)] as const),
      ]) {
        const term = written === '!=*' ? `-${name}!=*` : name + written;
        const { query } = compileText(term);
        const found = hitsInBatch(query, lines).map(({ seq }) => seq);
        const wanted = all.map((document, seq) => hasValue(document, name, holds) ?? found.includes(seq));
        const where = (is: boolean): number[] => [...wanted.keys()].filter((seq) => wanted[seq] === is);
        await check(query, where(true));
        await check(compileText(`NOT (${term})`).query, where(false));
        await check(inErasureMode(query), where(true));
      }
    });
    await fc.assert(property, { numRuns: rounds(5, 300) });
  });

  test("records are counted by the first value of a sender's name", async () => {
    const property = fc.asyncProperty(lists, blockSizes, fc.constantFrom(...keys), async (all, blockBytes, name) => {
      const lines = all.map(lineOf);
      const query = `{} | label_format first=field(${JSON.stringify(name)})`;
      const firsts = hitsInBatch(query, lines).map(({ parsed }) => parsed.find(({ key }) => key === 'first')?.value);
      for (const [seq, first] of firsts.entries())
        expect(hasValue(all[seq]!, name, (value) => first === undefined || value === first)).not.toBe(
          first === undefined,
        );
      const check = checkerOf(lines, blockBytes);
      for (const value of new Set(firsts)) {
        const seqs = [...firsts.keys()].filter((seq) => firsts[seq] === value);
        await check(`${query} | first=${JSON.stringify(value ?? '')}`, seqs);
      }
    });
    await fc.assert(property, { numRuns: rounds(10, 300) });
  });

  test('a value is found and erased as text', async () => {
    const property = fc.asyncProperty(lists, blockSizes, fc.constantFrom(...texts), async (all, blockBytes, text) => {
      const has = (document: Document): boolean =>
        leavesIn(originsOf(document).flat()).some(([, value]) => value === text);
      const wanted = all.flatMap((document, seq) => (has(document) ? [seq] : []));
      const check = checkerOf(all.map(lineOf), blockBytes);
      await check(`{} |= anywhere ${JSON.stringify(text)}`, wanted);
      await check(inErasureMode(`{} |= anywhere ${JSON.stringify(text)}`), wanted);
    });
    await fc.assert(property, { numRuns: rounds(30, 500) });
  });

  test("a value is found and erased among colour codes, and in Kafka's binary keys and headers", async () => {
    const disguises: readonly ((text: string) => Partial<Line>)[] = [
      (text) => ({ labels: { app: `\u001b[1m${text[0]}\u001b[0m${text.slice(1)}` } }),
      (text) => ({ attributes: { note: `${text[0]}\u001b[31m${text.slice(1)}` } }),
      ...['kafka.key.base64', 'kafka.header.base64.trace-id'].map((key) => (text: string) => ({
        attributes: { [key]: Buffer.concat([Buffer.of(0, 0xff, 7), Buffer.from(text)]).toString('base64') },
      })),
    ];
    const sent = fc.array(fc.tuple(fc.constantFrom(...texts), fc.constantFrom(...disguises)), {
      minLength: 1,
      size: 'medium',
    });
    const property = fc.asyncProperty(sent, blockSizes, fc.constantFrom(...texts), async (all, blockBytes, text) => {
      const lines = all.map(([each, disguise]) => ({ value: 'a line of some bytes', ...disguise(each) }));
      const check = checkerOf(lines, blockBytes);
      const where = (is: boolean): number[] => [...all.keys()].filter((seq) => (all[seq]![0] === text) === is);
      await check(compileText(`“${text}”`).query, where(true));
      await check(compileText(`-“${text}”`).query, where(false));
      await check(inErasureMode(`{} |= plain anywhere ${JSON.stringify(text)}`), where(true));
      // A saved query keeps its meaning.
      await check(`{} |= anywhere ${JSON.stringify(text)}`, []);
    });
    await fc.assert(property, { numRuns: rounds(8, 300) });
  });

  test("a value is in the hit and in the row, and in Loki's answer under a name of Loki", () => {
    const property = fc.property(documents, (document) => {
      const line = lineOf(document);
      const query = '{} | json | logfmt | drop __error__';
      const [hit, ofLoki] = [query, inLokiMode(query)].map((each) => hitsInBatch(each, [line])[0]!);
      const [row] = rowsOf([line]);
      const pairsOf = (fields: Hit['labels']): [string, string][] => fields.map(({ key, value }) => [key, value]);
      const expectAll = (sent: Fields, shown: [string, string][]): void => {
        for (const [key, value] of Object.entries(asTexts(sent))) {
          const names = shown
            .filter(([, each]) => each === value)
            .map(([name]) => name.replace(/(_extracted)*(#\d+)?$/, ''));
          const isAscii = Buffer.byteLength(key) === key.length;
          expect(
            names.some((name) => name === key || (isAscii && name === key.replace(/\W/g, '_'))),
            key,
          ).toBe(true);
        }
      };
      expectAll(document.labels, pairsOf(hit!.labels));
      // An attribute and a parsed field that have the same value and both yield to a label are shown once.
      const yielded = pairsOf(hit!.parsed).filter(([name]) =>
        hit!.labels.some(({ key }) => name === `${key}_extracted`),
      );
      expectAll(document.attributes, [...pairsOf(hit!.attributes), ...yielded]);
      if (document.format !== 'sentence' && document.format !== 'message')
        expectAll(Object.fromEntries(pairsInLine({ ...document, format: 'logfmt' })), pairsOf(hit!.parsed));
      for (const sent of [document.labels, document.attributes]) expectAll(sent, Object.entries(row!));

      const inLoki = pairsOf([...ofLoki!.labels, ...ofLoki!.attributes, ...ofLoki!.parsed]);
      expect(inLoki.filter(([name]) => !/^[a-zA-Z_]\w*$/.test(name))).toEqual([]);
      expect(new Map(inLoki).size).toBe(inLoki.length);
      const sent = [line.labels!, line.attributes!].flatMap((fields) => Object.values(fields).filter(Boolean));
      expect(inLoki.map(([, value]) => value)).toEqual(expect.arrayContaining(sent));
    });
    fc.assert(property, { numRuns: rounds(200, 5000) });
  });
});

test.each([
  ['ann', ['user=ann', 'login failed for user=ann, try=2', 'login failed (try=2, user=ann).', 'welcome user=ann;']],
  ['is gone.', ['user="is gone."']],
  ['main()', ['user=main()']],
  ['/users/{id}', ['user=/users/{id}']],
  ['fe80::', ['user=fe80::']],
])('a count by a field takes %s from its lines', async (value, texts) => {
  const check = checkerOf(texts.map((text) => ({ value: text })));
  await check(`{} | label_format first=field("user") | first=${JSON.stringify(value)}`, [...texts.keys()]);
});

test.each<[string, Partial<Line>[], Partial<Line>[]]>([
  [
    'http_status:502',
    [{ attributes: { 'http.status': '502' } }, { value: '{"http":{"status":[1,502]}}' }],
    [{ value: 'http.status=502 http_status=200' }],
  ],
  ['app.kubernetes.io/name=="shop"', [{ labels: { app_kubernetes_io_name: 'shop' } }], [{ labels: { app: 'shop' } }]],
  [
    'app:shop',
    [
      { labels: { app: 'shop' }, value: 'app=web' },
      { labels: { app: 'web' }, value: 'app=shop' },
      { labels: { app: 'web' }, attributes: { app: 'shop' } },
      { labels: { app: 'web', app_extracted: 'cart' }, attributes: { app: 'shop' } },
    ],
    [
      { labels: { app: 'web' }, attributes: { app_extracted: 'shop' } },
      { value: '{"app":"web","msg":"for app=shop now"}' },
    ],
  ],
  [
    'status:504',
    [{ value: 'done (code=1 status=504, took=9ms)' }],
    [{ value: 'status=504,5' }, { value: '{"status":"504,"}' }],
  ],
  [
    'text:*timeout*',
    [{ value: 'a timeout', attributes: { _message_field: 'text' } }],
    [{ value: 'a timeout', attributes: { _message_field: 'body' } }, { value: 'a timeout' }],
  ],
  [
    'app_extracted:shop',
    [{ labels: { app: 'web' }, attributes: { app: 'x' }, value: 'app=shop' }],
    [{ value: 'app=shop' }],
  ],
  [
    'tags:nginx',
    [{ attributes: { tags: '["edge", "ngin\\u0078"]' } }],
    [{ attributes: { tags: '["nginx"] [1]' } }, { value: 'tags="[\\"nginx\\"]"' }],
  ],
  [
    'status>=500',
    [{ value: 'done status=504, took=9ms' }, { value: '(a=1 status=500);' }],
    [{ value: 'status=200, a=504' }, { value: 'status=5,04' }],
  ],
  [
    'took>500ms',
    [{ value: 'took=900ms, a=1' }, { value: 'it took=1.5s.' }],
    [{ value: 'took=5ms,' }, { value: 'took=long' }],
  ],
  [
    'message:"port 6 down"',
    [{ value: 'port 6 down' }, { value: '{"message":"port 6 down"}' }],
    [{ value: 'port 6 down!' }, { value: 'port 6 down', attributes: { message: 'up' } }],
  ],
  [
    'log:*timeout*',
    [{ value: 'a\ntimeout' }, { value: '{"error":"timeout"}' }],
    [{ value: 'fine', labels: { app: 'timeout' } }],
  ],
  ['event:*login*', [{ value: 'a login' }, { value: '{"event":"login"}' }], [{ value: '{"path":"/login"}' }]],
  ['message:*', [{ value: 'text' }, { value: '{"message":"a"}' }], [{ value: '{"a":1}' }]],
  ['event:*', [{ value: 'event=a' }], [{ value: 'text' }]],
])('%s finds its records, and its negation the others', async (search, wanted, others) => {
  const lines = [...wanted, ...others].map((line) => ({ value: 'text', ...line }));
  const check = checkerOf(lines, 1);
  await check(compileText(search).query, [...wanted.keys()]);
  await check(compileText(`-${search}`).query, [...lines.keys()].slice(wanted.length));
});

test('an erasure leaves a record whose field may stand behind a mistake in its line', async () => {
  const check = checkerOf(['{"a":"x"}', '{"a":"y"}', '{"b":1,"a', 'text'].map((value) => ({ value })));
  await check('{} | field("a") != "x"', [1, 2, 3]);
  await check(inErasureMode('{} | field("a") != "x"'), [1, 3]);
});

test("a hit keeps LogQL's names beside those of the sender, until a stage removes them", () => {
  const line = {
    value: 'app=line',
    labels: { app: 'label' },
    attributes: { 'a.b': '1', a_b: '2', 用户: '3', 状态: '4', app: '5' },
  };
  const shown = (query: string): object => {
    const { attributes, parsed } = hitsInBatch(query, [line])[0]!;
    const { detected_level: _, ...others } = Object.fromEntries(
      [...attributes, ...parsed].map(({ key, value }) => [key, value]),
    );
    return others;
  };
  const all = { a_b: '1', 'a.b': '1', 'a_b#2': '2', __: '3', 用户: '3', 状态: '4', app_extracted: '5' };
  expect(shown('{}')).toEqual(all);
  expect(rowsOf([line])).toEqual([{ ...all, app: 'label' }]);
  expect(shown('{} | logfmt | drop a_b, __')).toEqual({ app_extracted: 'line', 'app_extracted#2': '5' });
  expect(shown(inLokiMode('{}'))).toEqual({ a_b: '1', a_b_2: '2', __: '3', ___2: '4', app_extracted: '5' });

  const record = recordsWith(Object.entries(rowsOf([line])[0]!))(Buffer.from('text'));
  const matches = (search: string): boolean => pipelineOf(compileText(search).query).run(record) !== undefined;
  expect(['a.b==1', 'a_b==2', '状态==4', '"a_b=2"', 'a.b==2', 'a_b==1', '状态==3'].filter(matches)).toEqual([
    'a.b==1',
    'a_b==2',
    '状态==4',
    '"a_b=2"',
  ]);
});

test('a crowded filter of values makes no ordinary name odd', async () => {
  const lines = Array.from({ length: 6000 }, (_, n) => ({
    value: JSON.stringify({ n, m: n + 1e4, status: 503, tags: [] }),
    timeNanos: 1n,
  }));
  const { segment } = writeLines(folder, lines, { blockBytes: 8192 });
  for (const search of ['status>=500', '-a.b.c.d.e.f>1']) {
    const { count, work } = await countInSegment(compileText(search).query, segment);
    expect([count, work.blocksScanned], search).toEqual([6000, 0]);
  }
});

test.each([16, 2 ** 20])('the later value of a repeated key is found in blocks of %i bytes', async (blockBytes) => {
  const repeating = [
    '{"user":"bob","ms":1,"user":"ann","ms":900}',
    'user=bob ms=1 user=ann ms=900',
    'sent user=bob, ms=1, then user=ann, ms=900.',
    String.raw`{"user":"bob","ms":1,"\u0075ser":"\u0061nn","m\u0073":900}`,
  ];
  const others = ['{"user":"bob","ms":1,"to":"ann"}', 'user=bob ms=1 to=ann', 'ann'];
  const check = checkerOf(
    [...repeating, ...others].map((value) => ({ value })),
    blockBytes,
  );
  for (const search of ['user==ann', 'user:ann', 'user=~"an+"', 'ms>500', 'user==bob ms==900']) {
    const { query } = compileText(search);
    await check(query, [0, 1, 2, 3]);
    await check(inErasureMode(query), [0, 1, 2, 3]);
    await check(compileText(`NOT (${search})`).query, [4, 5, 6]);
  }
});

test('the later value of a repeated path is found, however its keys are nested', async () => {
  const lines = ['{"a":{"b":1},"a":{"b":9}}', '{"a":{"b":1,"b":9}}', '{"a.b":1,"a.b":9}', 'a.b=1 a.b=9'];
  for (const value of lines) await checkerOf([{ value }, { value: '{"c":9}' }])(compileText('a.b>5').query, [0]);
  await checkerOf([{ value: '{"a":{"":1,"":9}}' }])('{} | field("a.") > 5', [0]);
});

test.each([2, 3])('an array slows only searches for its own name, in derived version %i', async (derivedVersion) => {
  const lines = Array.from({ length: 400 }, (_, n) => ({
    value: JSON.stringify({
      user: `u${n === 7 ? 4711 : 1000 + (n % 5)}`,
      http: { status: n === 9 ? 502 : 200 },
      tags: ['a'],
    }),
    attributes: { zones: n === 11 ? '["north","south"]' : '["north"]', 'trace.id': String(n % 3) },
    timeNanos: 1n,
  }));
  const { segment } = writeLines(folder, lines, { blockBytes: 1024, derivedVersion });
  const workOf = async (search: string): Promise<number[]> => {
    const { count, work } = await countInSegment(compileText(search).query, segment);
    return [count, work.blocksScanned, segment.blockCount - work.blocksSkipped];
  };
  // In version 2 a line may repeat the key, so the blocks that the index cannot rule out are read.
  const all = segment.blockCount;
  expect(await workOf('user:u4711')).toEqual([1, derivedVersion === 2 ? 1 : 0, 1]);
  expect(await workOf('http.status>=500')).toEqual(derivedVersion === 2 ? [1, all, all] : [1, 0, 1]);
  expect((await workOf('-http.status!=*')).slice(0, 2)).toEqual([400, 0]);
  expect((await workOf('trace.id==1')).slice(0, 2)).toEqual([133, 0]);
  expect(await workOf('zones:south')).toEqual([1, 0, 1]);
  expect((await workOf('-zones:south')).slice(0, 2)).toEqual([399, 0]);
});

test.each<[string, Partial<Line>, Record<string, string>]>([
  ['| json | label_format t_l_phone="***"', { value: '{"téléphone":"0612"}' }, { t_l_phone: '***' }],
  ['| json | label_format a_b="***"', { value: '{"a.b":"1","a_b":"2"}' }, { a_b: '***' }],
  ['| json | drop a_b | label_format a_b="***"', { value: '{"a.b":"1","a_b":"2"}' }, { a_b: '***' }],
  ['| json | keep c | label_format a_b="***"', { value: '{"a.b":"1","a_b":"2"}' }, { a_b: '***' }],
  ['| drop a_b="2"', { attributes: { 'a.b': '1', a_b: '2' } }, { a_b: '1', 'a.b': '1' }],
  ...['', '| logfmt', '| logfmt | drop host_extracted'].map(
    (before): [string, Partial<Line>, Record<string, string>] => [
      `${before} | label_format host_extracted="***"`,
      { value: 'host=c', labels: { host: 'a' }, attributes: { host: 'b' } },
      { host_extracted: '***' },
    ],
  ),
  [
    '| drop host_extracted | logfmt',
    { value: 'host=c', labels: { host: 'a' }, attributes: { host: 'b' } },
    { host_extracted: 'c' },
  ],
])("what %s removes does not return under its sender's name", (stages, line, wanted) => {
  const { attributes, parsed } = hitsInBatch(`{} ${stages}`, [{ value: 'text', ...line }])[0]!;
  const shown = [...attributes, ...parsed].filter(({ key }) => key !== 'detected_level');
  expect(Object.fromEntries(shown.map(({ key, value }) => [key, value]))).toEqual(wanted);
});

test.each([
  ['json', 'app=shop', 200, 'none'],
  ['json', 'topic=web', 400, 'none'],
  ['json', 'topic=other', 0, 'none'],
  ['json', 'status=500', 1, 'none'],
  ['json', '-status=200', 1, 'none'],
  ['logfmt', 'app=shop', 200, 'none'],
  ['logfmt', 'status=500', 1, 'one'],
  ['logfmt', '-status=200', 1, 'one'],
] as const)(
  'in %s, a count of %s reads only blocks whose lines have that text',
  async (format, search, count, read) => {
    const lines = Array.from({ length: 400 }, (_, n) => {
      const status = n === 7 ? 500 : 200;
      const value =
        format === 'json' ? JSON.stringify({ status, msg: 'a shop app' }) : `status=${status} msg="a shop app"`;
      return { value, labels: { app: n % 2 === 0 ? 'shop' : 'cart' }, timeNanos: 1n };
    });
    const { segment } = writeLines(folder, lines, { blockBytes: 1024 });
    const { count: counted, work } = await countInSegment(compileText(search).query, segment);
    expect([counted, work.blocksScanned]).toEqual([count, read === 'one' ? 1 : 0]);
  },
);

test('in a segment of 0.4.0, a label decides without text, whatever the keys of logfmt', async () => {
  const lines = Array.from({ length: 400 }, (_, n) => ({
    value: `key${n}=1 service.name=line`,
    labels: { service_name: n % 2 === 0 ? 'shop' : 'cart' },
    timeNanos: 1n,
  }));
  const { segment } = writeLines(folder, lines, { blockBytes: 1024, derivedVersion: 2 });
  const { count, work } = await countInSegment(compileText('service_name==shop').query, segment);
  expect([count, work.blocksScanned]).toEqual([200, 0]);
  expect((await countInSegment(compileText('service.name==line').query, segment)).count).toBe(400);
});

test('the summary counts by a label, unless a line or an attribute has its name', async () => {
  const countOf = async (other: Partial<Line>): Promise<number[]> => {
    const lines = Array.from({ length: 400 }, (_, n) => ({
      value: `n=${n}`,
      labels: { app: n % 2 === 0 ? 'shop' : 'cart' },
      timeNanos: 1n,
      ...(n === 7 && other),
    }));
    const { segment } = writeLines(await temporaryDirectory(), lines, { blockBytes: 256 });
    const { count, work } = await countInSegment(compileText('app:shop').query, segment);
    // The summary counts all blocks at once, and otherwise the index skips some.
    return [count, Math.sign(work.blocksSkipped)];
  };
  expect(await countOf({})).toEqual([200, 0]);
  for (const other of [{ value: 'app=shop' }, { value: '{"app":["shop"],"cut' }, { attributes: { app: 'shop' } }])
    expect(await countOf(other)).toEqual([201, 1]);
});

test('a comparison of a name with _ reads no text beside arrays and repeated keys', async () => {
  const lines = Array.from({ length: 6000 }, (_, n) => ({
    value: n % 50 === 0 ? `{"tags":["a"],"duration_ms":${n}}` : `id=${n} id=${n + 1e4} duration_ms=${n}`,
    timeNanos: 1n,
  }));
  const { segment } = writeLines(folder, lines, { blockBytes: 2048 });
  const { count, work } = await countInSegment(compileText('duration_ms>800').query, segment);
  expect([count, work.blocksScanned]).toEqual([5199, 0]);
});

test.each([16, 2 ** 20])('everywhere finds names and skipped fields, in blocks of %i bytes', async (blockBytes) => {
  const others: Partial<Line>[] = [
    { value: 'a ann@zq.example' },
    { value: 'a ann@z\u001b[1mq.example' },
    { attributes: { 'by.ann@zq.example': '3' } },
    { attributes: { 'ann@zq.example': '' } },
    { labels: { 'ann@zq.example': 'x' } },
    { labels: { filename: 'ann@zq.example' } },
    ...['facility', 'detected_level', 'parse_error'].map((key) => ({ attributes: { [key]: 'ann@zq.example' } })),
    { attributes: { 'by.bob@zq.example': '3' } },
    {},
  ];
  const check = checkerOf(
    others.map((other) => ({ value: 'a line of some bytes', ...other })),
    blockBytes,
  );
  const wanted = [0, 1, 2, 3, 4, 5, 6, 7, 8];
  await check('{} |= everywhere "ann@zq.example"', wanted);
  await check(inErasureMode('{} |~ everywhere "(?i)ANN@zq"'), wanted);
  await check('{} != everywhere "ann@zq.example"', [9, 10]);
  await check('{} |= everywhere "bob@zq.example=3"', [9]);
  await check('{} |= everywhere "web"', []);
  // A saved query keeps its meaning.
  await check('{} |= anywhere "ann@zq.example"', [0]);
});

test.each<[string, Partial<Line>]>([
  ['5xx:f1', { attributes: { '5xx': 'f1' } }],
  ['5xx>=2', { value: '{"5xx":3}' }],
  ['$ref==r1', { attributes: { $ref: 'r1' } }],
  ['k[0]:b*', { attributes: { 'k[0]': 'br1' } }],
  ['k[0]:br1', { value: 'got k[0]:br1' }],
  ['"user name"==ann', { attributes: { 'user name': 'ann' } }],
  ['"user name":"ann lee"', { labels: { 'user name': 'ann lee' } }],
  ['host.name:hn1', { labels: { host: 'hn1' } }],
  ['log.level:warn', { attributes: { level: 'warn' } }],
  ['message:*sda1*', { value: 'disk \u001b[1msda\u001b[0m1 full' }],
])('%s finds %j', async (search, line) => {
  const check = checkerOf([{ value: 'another line' }, { value: 'a line', ...line }]);
  await check(compileText(search).query, [1]);
  await check(compileText(`NOT (${search})`).query, [0]);
});
