/** The list of words and the filter of values lose no record, and skip the blocks that they should. */
import { readFileSync } from 'node:fs';
import { crc32 } from '@node-rs/crc32';
import { RE2JS } from 're2js';
import { beforeEach, describe, expect, it } from 'vitest';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { SearchStats } from '../../../../src/services/query/common/shard-search.js';
import { foldBeyondAscii, unfoldedLetters } from '../../../../src/services/query/filter/words.js';
import {
  searchSegments,
  type SegmentsInput,
  type SegmentsOutput,
} from '../../../../src/services/query/scan/segment-search.js';
import { derivedVersion as newestVersion } from '../../../../src/services/query/segment/directory.js';
import type { Part } from '../../../../src/services/query/segment/part.js';
import { withSegmentFile } from '../../../../src/services/query/segment/segment-file.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { limits } from '../metrics/support.js';
import { asInLoki } from '../naive/model.js';
import { pipelineOf } from '../pipeline/records.js';
import { blocksMeeting, randomHex, writeLines, type Line } from '../segment/support.js';
import { idForms, idOf } from './id-texts.js';
import { checkIds, checkValues, checkWords } from './index-checks.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

const many = <Item>(count: number, make: (index: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));

it.each(many(rounds(1, 10), (at) => testSeed() + at))('no needle and no value loses a record, with seed %i', (seed) => {
  checkWords(folder, seed);
  checkIds(folder, seed);
  checkValues(folder, seed);
});

it('folds all cases of each letter that a needle may have to the same bytes', () => {
  const cased = many(0x1f000, (code) => String.fromCodePoint(code)).filter((letter) => /\p{Cased}/u.test(letter));
  const all = cased.join('');
  const folded = (letter: string): string => {
    const bytes = Buffer.from(/[A-Z]/.test(letter) ? letter.toLowerCase() : letter);
    return bytes.toString('utf8', 0, foldBeyondAscii(bytes, 0, bytes.length));
  };
  const usable = cased.filter((letter) => !unfoldedLetters.test(letter));
  expect(usable.length).toBeGreaterThan(1000);
  for (const letters of new Set(usable.map(folded))) {
    const own = usable.filter((letter) => folded(letter) === letters);
    const matcher = RE2JS.compile(`(?i)[${own.join('')}]`).matcher(all);
    while (matcher.find()) expect(folded(matcher.group() ?? ''), own.join('')).toBe(letters);
  }
});

it('has the words and keys that derived version 2 has', () => {
  const value = '{"msg":"Retry3 to 10.9.8.7: ОШИБКА","user":"u4711","n":{"took":1.50}}';
  const { segment } = writeLines(folder, [{ value }, { value: randomHex(1)(600) }], { derivedVersion: 2 });
  const index = withSegmentFile(segment, (file) => {
    const { words, stripes } = file.directory;
    const crcOf = (parts: readonly Part[]): number => crc32(Buffer.concat(parts.map((part) => file.bytesOf(part))));
    return [
      file.bytesOf(words!.text).toString(),
      crc32(words!.sketch.bits),
      crcOf(stripes.values),
      crcOf(stripes.letters),
    ];
  });
  expect(index).toMatchInlineSnapshot(`
    [
      "
    topic
    web
    msg
    retry0
    00.0.0.0
    ошибка
    user
    u0000
    took
    0.00
    ",
      1075280496,
      2359492090,
      2648783767,
    ]
  `);
});

const blockCount = 20;
const rare = 7;

/** Twenty blocks of ordinary lines, of which one also has the rare line. */
function segmentWith(
  ordinary: (random: SeededRandom, index: number) => Line,
  line: Line,
  derivedVersion = newestVersion,
): SearchSegment {
  const random = new SeededRandom(5);
  const lines = many(blockCount * 100, (at) => ({
    ...(at === rare * 100 + 50 ? line : ordinary(random, at)),
    labels: { pod: `p${100 + Math.floor(at / 100)}` },
  }));
  const bytes = lines.slice(0, 100).reduce((sum, { value }) => sum + value.length, 0);
  const { segment } = writeLines(folder, lines, { blockBytes: 3 * bytes, derivedVersion });
  expect(segment.blockCount).toBe(blockCount);
  return segment;
}

const chosenBy = (segment: SearchSegment, queries: readonly string[]): Record<string, number[]> => {
  const blocks = blocksMeeting(
    segment,
    queries.map((query) => pipelineOf(query).requirements.condition),
  );
  return Object.fromEntries(queries.map((query, at) => [query, blocks[at]!]));
};
const only = (blocks: number[], queries: readonly string[]): Record<string, number[]> =>
  Object.fromEntries(queries.map((query) => [query, blocks]));

function outputOf(segment: SearchSegment, query: string, fetched?: SegmentsInput['fetched']): SegmentsOutput {
  const search = {
    type: 'hits',
    query: `{} ${query}`,
    time: allTime,
    direction: 'forward',
    limit: 9999,
    bytesMax: 1e9,
  } as const;
  return searchSegments({
    fetched,
    topic: 'web',
    shard: 0,
    range: segment,
    search,
    limits,
    works: [{ segment }],
    budgetMs: Infinity,
  });
}

function workOf(segment: SearchSegment, query: string): SearchStats {
  const output = outputOf(segment, query);
  if (output.type !== 'searched') throw new Error(output.type);
  return output.work;
}

const withIds = (random: SeededRandom): Line => ({
  value: `room ${random.below(999)} request ${random.bytes(8).toString('hex')} from 172.16.${100 + random.below(99)}.20 успешно`,
});

describe('a word', () => {
  const line = {
    value: String.raw`OOMKilled: oom panic deadbeef u4711 10.9.8.7 Ошибка 登录失败 {"user":"M\u00fcller"}`,
    attributes: { reason: 'Evicted' },
  };

  it('skips the blocks that lack it', () => {
    const queries = [
      ...['OOMKilled', 'MKi', ' oom ', 'oom panic', 'deadbeef', 'u4711', '10.9.8.7', 'шиб', '失败'].map(
        (text) => `|= "${text}"`,
      ),
      ...['(?i)oomkilled', '(?i)ОШИБКА', 'nowhere|panic', String.raw`pan?ic\s+dead`].map(
        (source) => `|~ \`${source}\``,
      ),
      ...['|= "nowhere" or "panic"', '|> "<_>panic<_>"', '|= decoded "Müller"', '|~ anywhere "(?i)reason=evict"'],
      ...['| json |= "panic"', '| decolorize |= "panic"', '| json | line_format "{{.a}} {{.b}}" |= "panic"'],
    ];
    const segment = segmentWith(withIds, line);
    expect(chosenBy(segment, queries)).toEqual(only([rare], queries));
    expect(workOf(segment, '|= "panic"')).toMatchObject({ blocksSkipped: 19, blocksScanned: 1, blocksUnfiltered: 0 });
    expect(workOf(segment, '|= "segfault"')).toMatchObject({ blocksSkipped: 20 });
  });

  it('that is absent takes one request for a segment in the repository, and a value two at most', () => {
    const segment = segmentWith((random) => ({ value: JSON.stringify({ user: withIds(random).value }) }), line);
    const bytes = readFileSync(segment.path);
    const requestsOf = (query: string): number => {
      const ranges: { offset: number; bytes: Buffer }[] = [];
      for (;;) {
        const output = outputOf(segment, query, { size: bytes.length, ranges });
        if (output.type !== 'missing') return ranges.length;
        for (const { offset, length } of output.missing.ranges)
          ranges.push({ offset, bytes: bytes.subarray(offset, offset + length) });
      }
    };
    expect(requestsOf('|= "segfault"')).toBe(1);
    expect(requestsOf('| json | user="u4712"')).toBeLessThanOrEqual(2);
  });

  it('skips most blocks of base64 or of random names, whose list is bounded', () => {
    const name = (random: SeededRandom): string => many(9, () => String.fromCharCode(0x61 + random.below(26))).join('');
    for (const text of [
      (random: SeededRandom) => random.bytes(150).toString('base64'),
      (random: SeededRandom) => many(20, () => name(random)).join(' '),
    ]) {
      const segment = segmentWith((random) => ({ value: text(random) }), {
        value: `${text(new SeededRandom(1))}xOOMKilledx`,
      });
      const [blocks = []] = Object.values(chosenBy(segment, ['|= "OOMKilled"']));
      expect(blocks).toContain(rare);
      expect(blocks.length).toBeLessThanOrEqual(blockCount / 5);
      expect(withSegmentFile(segment, ({ directory }) => directory.words?.text.size)).toBeLessThan(180_000);
    }
  });

  it.each([
    '|= "om"',
    '|= "4711"',
    '|~ `\\d+`',
    '|= "panic" or "x"',
    '| line_format "{{ upper __line__ }}" |= "PANIC"',
  ])('is reported as unindexed in %s', (query) => {
    const { blocksScanned, blocksUnfiltered } = workOf(segmentWith(withIds, line), query);
    expect([blocksUnfiltered, blocksUnfiltered > 0]).toEqual([blocksScanned, true]);
  });
});

describe('an id', () => {
  const lineWith = (id: string): Line => ({ value: `the warehouse has accepted and shipped order ${id} today` });
  const attributeWith = (id: string): Line => ({ ...lineWith('none'.repeat(20)), attributes: { order: id } });

  it.each(idForms)('of the form %s skips the blocks that have only others', (form) => {
    const id = idOf(new SeededRandom(9), form);
    const inAnyCase = `"(?i)${id.toUpperCase().replaceAll('.', '[.]')}"`;
    const places = [
      [lineWith, [`|= "${id}"`, `|= "order" |= "${id}"`, `|= "order ${id}"`, `|~ ${inAnyCase}`]],
      [attributeWith, [`|= anywhere "order=${id}"`, `|~ anywhere ${inAnyCase}`]],
    ] as const;
    for (const [lineOf, queries] of places) {
      const segment = segmentWith((random) => lineOf(idOf(random, form)), lineOf(id));
      // A filter of hashes lets a few others pass.
      for (const [query, blocks] of Object.entries(chosenBy(segment, queries)))
        expect([blocks.includes(rare), blocks.length <= 3], `${query} reads ${blocks.join()}`).toEqual([true, true]);
    }
  });

  it.each([
    [2, { blocksScanned: 20, blocksUnfiltered: 20 }],
    [3, { blocksScanned: 1, blocksUnfiltered: 0 }],
  ])('is found in derived version %i with %j', (version, work) => {
    const segment = segmentWith((random) => lineWith(idOf(random, '1#######')), lineWith('15300369'), version);
    expect(workOf(segment, '|= "5300369"')).toMatchObject(work);
    expect(Object.values(chosenBy(segment, ['|= "shipped order 15300369 today"']))[0]).toContain(rare);
  });
});

describe('a value', () => {
  const fieldsOf = (random: SeededRandom, index: number) => ({
    user: `u${random.below(4000)}`,
    status: random.pick([200, 404]),
    bytes: random.pick([429, index]),
    order: `order-2027-${String(index).padStart(20, '0')}`,
    trace_id: random.bytes(16).toString('hex'),
  });
  const own = {
    user: 'u4711',
    status: 429,
    bytes: 1,
    order: `order-2027-${'750'.padStart(20, '0')}`,
    trace_id: '4bf92f3577b34da6a3ce929d0e0e4736',
  };
  const filters = [
    ...Object.entries(own).flatMap(([name, value]) => (name === 'bytes' ? [] : `| ${name}="${value}"`)),
    ...['| status = 429', '| status == 429.0', '| user="u9999" or status=429', '| user=~"u471[1-5]|u5000"'],
    ...[
      '| line_format "{{.status}}" | drop bytes | user="u4711"',
      '| label_format who=user | who="u4711"',
      `| user="u4711"${asInLoki}`,
    ],
  ];
  const pairs = (fields: object): [string, string][] =>
    Object.entries(fields).map(([name, value]) => [name, String(value)]);

  it.each<[string, string, (fields: object) => Line]>([
    ['JSON', '| json', (fields) => ({ value: JSON.stringify(fields) })],
    ['JSON that is cut off', '| json', (fields) => ({ value: `${JSON.stringify(fields).slice(0, -1)},"msg":"cut` })],
    [
      'JSON with fractions',
      '| json | label_format status=code',
      (fields) => ({ value: JSON.stringify(fields).replace(/"status":(\d+)/, '"code":"$1","status":$1.00') }),
    ],
    [
      'nested JSON',
      `| json ${Object.keys(own)
        .map((name) => `${name}="a.${name}"`)
        .join(', ')}`,
      (fields) => ({ value: JSON.stringify({ a: fields }) }),
    ],
    [
      'logfmt',
      '| logfmt',
      (fields) => ({
        value: pairs(fields)
          .map((pair) => pair.join('='))
          .join(' '),
      }),
    ],
    ['attributes', '', (fields) => ({ value: 'x'.repeat(150), attributes: Object.fromEntries(pairs(fields)) })],
  ])('of %s skips the blocks that lack it', (_, parser, lineOf) => {
    const segment = segmentWith((random, index) => lineOf(fieldsOf(random, index)), lineOf(own));
    // A filter of hashes lets a few others pass.
    for (const [query, blocks] of Object.entries(
      chosenBy(
        segment,
        filters.map((filter) => `${parser} ${filter}`),
      ),
    ))
      expect([blocks.includes(rare), blocks.length <= 3], `${query} reads ${blocks.join()}`).toEqual([true, true]);
  });

  it('that is no number passes a comparison with an error, so its block is read', () => {
    const segment = segmentWith(() => ({ value: '{"status":200}' }), { value: '{"status":"n/a"}' });
    expect(chosenBy(segment, ['| json | status = 429'])).toEqual({ '| json | status = 429': [rare] });
  });

  it('that a pattern captures, and a line that is no JSON, skip blocks too', () => {
    const queries = ['| pattern "<who> <_>" | who="mallory"', '| json | __error__!=""'];
    const segment = segmentWith(() => ({ value: '{"status":200}' }), { value: 'mallory was here' });
    expect(chosenBy(segment, queries)).toEqual(only([rare], queries));
  });
});
