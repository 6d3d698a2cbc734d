import { createCipheriv } from 'node:crypto';
import { copyFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Block } from '../../../../src/services/query/common/blocks.js';
import { readSegment } from '../../../../src/services/query/index/segment-cache.js';
import { parseSegmentName } from '../../../../src/services/query/index/segment-name.js';
import { writeSegmentTask } from '../../../../src/services/query/index/tasks.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { batchOf, containing, having, randomHex, writeSegment, type Line } from './support.js';

const sample: Line[][] = [
  [
    { value: 'GET /orders/7f3a9c1e5b2d4f60 200', timeNanos: 30n, labels: { app: 'shop', 'k8s.pod': 'a' } },
    { value: '用户登录失败，密码错误', timeNanos: -10n, labels: { app: 'shop', 'k8s.pod': 'a' } },
    { value: 'short', timeNanos: 20n, labels: { app: 'mail' }, attributes: { trace_id: '4bf92f3577b34da6' } },
  ],
  [{ value: 'it is 300 \u212a in the warehouse today' }],
];
const appendNanos = 1_800_000_000_000_000_000n;

const shown = (block: Block): object => ({
  ...{ fromSeq: block.fromSeq, toSeq: block.toSeq, minNanos: block.minNanos, maxNanos: block.maxNanos },
  sources: block.sources()?.map((source) => ({ ...source, labels: Object.fromEntries(source.labels) })),
});

const shownSample = [
  {
    ...{ fromSeq: 0, toSeq: 3, minNanos: -10n, maxNanos: 30n },
    sources: [
      { labels: { topic: 'web', app: 'shop', k8s_pod: 'a' }, records: 2, bytes: 65, minNanos: -10n, maxNanos: 30n },
      { labels: { topic: 'web', app: 'mail' }, records: 1, bytes: 5, minNanos: 20n, maxNanos: 20n },
    ],
  },
  {
    ...{ fromSeq: 3, toSeq: 4, minNanos: appendNanos, maxNanos: appendNanos },
    sources: [{ labels: { topic: 'web' }, records: 1, bytes: 36, minNanos: appendNanos, maxNanos: appendNanos }],
  },
];

describe('a segment file', () => {
  it('tells the spans, sources and attributes of its blocks', async () => {
    const folder = await temporaryDirectory();
    const { segment, blocks } = await writeSegment(folder, sample);
    expect(segment).toMatchObject({ fromSeq: 0, toSeq: 4, blockCount: 2, minNanos: -10n, maxNanos: appendNanos });
    expect(parseSegmentName(folder, basename(segment.path))).toEqual(segment);
    expect(blocks.map(shown)).toEqual(shownSample);
    expect(blocks.map((block) => block.mayHaveAttribute('trace_id'))).toEqual([true, false]);
    const meet = (requirements: Parameters<Block['mayMeet']>[0]): boolean[] =>
      blocks.map((block) => block.mayMeet(requirements));
    expect(meet(having('trace_id', '4bf92f3577b34da6'))).toEqual([true, false]);
    expect(meet(having('k8s_pod', 'a'))).toEqual([true, false]);
    expect(meet(having('topic', 'web'))).toEqual([true, true]);
    expect(meet(containing('登录失败，密'))).toEqual([true, false]);
    expect(meet(containing('it is 300 k in the warehouse', true))).toEqual([false, true]);
    const [first, second] = [containing('7f3a9c1e5b2d4f60').literals, containing('the warehouse today').literals];
    expect(meet({ literals: [[...first.flat(), ...second.flat()]], fields: [] })).toEqual([true, true]);
    expect(meet({ literals: [...first, ...second], fields: [] })).toEqual([false, false]);
  });

  it('is written as version 1 was', async () => {
    const { segment } = await writeSegment(await temporaryDirectory(), sample);
    const hex = readFileSync(segment.path)
      .toString('hex')
      .replaceAll(/.{128}/g, '$&\n');
    await expect(`${basename(segment.path)}\n${hex}\n`).toMatchFileSnapshot('golden/segment-v1-wide.txt');
  });

  it('of release 0.2.0 rules out bytes of lines, and nothing else, also after a merge', async () => {
    const [name, ...hex] = readFileSync(`${import.meta.dirname}/golden/segment-v1.txt`, 'utf8').split('\n');
    const folder = await temporaryDirectory();
    const segment = parseSegmentName(folder, name!)!;
    writeFileSync(segment.path, Buffer.from(hex.join(''), 'hex'));
    const id = Buffer.from('4bf92f3577b34da6');
    const inField = { literals: [[{ bytes: id, ignoresCase: false, reach: 'values' as const }]], fields: [] };
    const merged = await writeSegment(folder, [[{ value: 'later' }]], [segment]);
    for (const [block] of [readSegment(segment)!, merged.blocks]) {
      const asked = [containing('7f3a9c1e5b2d4f60'), containing(id), inField];
      expect(asked.map((each) => block!.mayMeet(each))).toEqual([true, false, true]);
    }
    expect(merged.blocks.at(-1)!.mayMeet(inField)).toBe(false);
  });

  it('has the same bytes whether its blocks came at once or one by one', async () => {
    const whole = await writeSegment(await temporaryDirectory(), sample);
    const folder = await temporaryDirectory();
    const first = await writeSegment(folder, sample.slice(0, 1));
    const merged = await writeSegment(folder, sample.slice(1), [first.segment]);
    expect(readFileSync(merged.segment.path)).toEqual(readFileSync(whole.segment.path));
  });

  it('says nothing wrong, wherever it is damaged or cut, and is not used again', async () => {
    const { segment } = await writeSegment(await temporaryDirectory(), sample);
    const good = readFileSync(segment.path);
    const values = sample.map((lines) => lines.map(({ value }) => containing(value)));
    const hex = randomHex(1);
    const absent = Array.from({ length: 600 }, () => containing(hex(16)));
    for (let at = 0; at < good.length; at += rounds(23, 1)) {
      const flipped = Buffer.from(good);
      flipped[at] = ~(good[at] ?? 0);
      for (const bytes of [flipped, good.subarray(0, at)]) {
        writeFileSync(segment.path, bytes);
        const blocks = readSegment(segment);
        if (blocks === undefined) continue;
        for (const [index, block] of blocks.entries()) {
          expect(values[index]?.every((value) => block.mayMeet(value))).toBe(true);
          expect([shownSample[index], { ...shownSample[index], sources: undefined }]).toContainEqual(shown(block));
        }
        expect(blocks[0]?.mayHaveAttribute('trace_id')).toBe(true);
        writeFileSync(segment.path, bytes);
        const [again] = readSegment(segment) ?? [];
        again?.sources();
        for (const requirements of absent) again?.mayMeet(requirements);
        expect(existsSync(segment.path), `byte ${at}`).toBe(false);
      }
    }
  });

  it('is decoded once while it stays as it is, and read anew when it has changed', async () => {
    const { segment } = await writeSegment(await temporaryDirectory(), sample);
    await expect.poll(() => readSegment(segment) === readSegment(segment)).toBe(true);
    expect(readSegment(segment)?.map(shown)).toEqual(shownSample);
    writeFileSync(segment.path, Buffer.alloc(readFileSync(segment.path).length));
    expect(readSegment(segment)).toBeUndefined();
  });

  it('is not taken for another, also when it is swapped after it was opened', async () => {
    const folder = await temporaryDirectory();
    const one = await writeSegment(folder, [[{ value: 'the first of two long values', timeNanos: 1n }]]);
    const other = await writeSegment(folder, [[{ value: 'another line, which is not alike', timeNanos: 2n }]]);
    copyFileSync(other.segment.path, one.segment.path);
    expect(readSegment(one.segment)).toBeUndefined();
    expect(one.blocks[0]?.mayMeet(containing('the first of two long values'))).toBe(true);
    expect(one.blocks[0]?.sources()).toBeUndefined();
    rmSync(other.segment.path);
    expect(readSegment(other.segment)).toBeUndefined();
  });

  it('rules out nothing of a block with a batch that cannot be read', async () => {
    const broken = { ...batchOf(0, sample[0] ?? []), payload: Buffer.from('no zstd') };
    const order = { folder: await temporaryDirectory(), topic: 'web', origin: '', earlier: [], firstSeq: 0 };
    const outcome = await writeSegmentTask.run({ ...order, blocks: [[broken], [batchOf(3, [{ value: 'x' }])]] });
    if (outcome.type !== 'written') throw new Error(outcome.type);
    expect(outcome.damage).toContain('seq 0');
    const blocks = readSegment(outcome.segment) ?? [];
    expect(blocks.map((block) => block.mayMeet(containing('0123456789abcdef')))).toEqual([true, false]);
    expect(blocks.map((block) => block.mayHaveAttribute('any'))).toEqual([true, false]);
    expect(blocks.map(shown)[0]).toEqual({ fromSeq: 0, toSeq: 3, minNanos: -(2n ** 63n), maxNanos: 2n ** 63n - 1n });
  });

  it('holds an append time beyond 64 bits of nanoseconds', async () => {
    const late = { ...batchOf(0, [{ value: 'x' }]), appendTimeMs: 2 ** 50 };
    const order = { folder: await temporaryDirectory(), topic: 'web', origin: '', earlier: [], firstSeq: 0 };
    const outcome = await writeSegmentTask.run({ ...order, blocks: [[late]] });
    const [block] = (outcome.type === 'written' && readSegment(outcome.segment)) || [];
    expect([block?.maxNanos, block?.sources()?.[0]?.minNanos]).toEqual(Array(2).fill(2n ** 50n * 1_000_000n));
  });
});

describe("a block's filter", () => {
  const text = fc.string({
    unit: fc.constantFrom(...'aAkKsSzZ09 -_[{@`é登录失败😀\u212a\u017f'),
    maxLength: 80,
    size: 'max',
  });
  const value = fc.oneof(
    text.map((each) => Buffer.from(each)),
    fc.uint8Array({ maxLength: 80, size: 'max' }),
    fc.uint8Array({ max: 1, maxLength: 80, size: 'max' }),
  );

  it('never rules out a part of a value, cut at any byte', async () => {
    const folder = await temporaryDirectory();
    const property = fc.asyncProperty(fc.array(value, { minLength: 1, maxLength: 3 }), async (values) => {
      const [block] = (await writeSegment(folder, [values.map((each) => ({ value: each }))])).blocks;
      for (const bytes of values) {
        for (let start = 0; start < bytes.length; start += 1) {
          const parts = [0, 7, 8, 11, 15, 16, 17, 80].map((length) => bytes.subarray(start, start + length));
          expect(parts.filter((part) => block?.mayMeet(containing(part)) !== true)).toEqual([]);
        }
      }
    });
    await fc.assert(property, { numRuns: rounds(20, 500) });
  });

  it('never rules out a part in another case', async () => {
    const folder = await temporaryDirectory();
    const property = fc.asyncProperty(text, fc.boolean(), async (drawn, isPlain) => {
      const line = drawn.replaceAll(isPlain ? /[é\u212a\u017f]/gu : /é/gu, 'S');
      const [block] = (await writeSegment(folder, [[{ value: line }]])).blocks;
      const folded = [...line.replaceAll('\u017f', 's').toLowerCase()];
      const parts = folded.flatMap((_, start) => [9, 16, 80].map((length) => folded.slice(start, start + length)));
      expect(parts.filter((part) => block?.mayMeet(containing(part.join(''), true)) !== true)).toEqual([]);
    });
    await fc.assert(property, { numRuns: rounds(30, 1000) });
  });

  it('has all 16 bytes of a long value, and rules out most others', async () => {
    const hex = randomHex(2);
    const long = hex(13_000);
    const [block, other] = (await writeSegment(await temporaryDirectory(), [[{ value: long }], [{ value: '' }]]))
      .blocks;
    const needles = Array.from({ length: long.length - 15 }, (_, at) => containing(long.slice(at, at + 16)));
    expect(needles.filter((needle) => block?.mayMeet(needle) !== true)).toEqual([]);
    // Each has a key to ask for.
    expect(needles.filter((needle) => other?.mayMeet(needle) !== false)).toEqual([]);
    const passing = (make: () => Parameters<Block['mayMeet']>[0]): number =>
      Array.from({ length: 2000 }, make).filter((each) => block?.mayMeet(each)).length;
    expect(passing(() => containing(hex(16)))).toBeLessThan(100);
    expect(passing(() => containing(hex(24)))).toBeLessThan(15);
    expect(passing(() => having('trace_id', hex(32)))).toBeLessThan(15);
  });
});

describe('the size of a segment', () => {
  const hex = randomHex(3);
  const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
  const many = (count: number, line: (index: number) => Line): Line[] =>
    Array.from({ length: count }, (_, i) => line(i));
  const kinds: Record<string, () => Line[]> = {
    'random bytes': () => many(100, () => ({ value: noise.update(Buffer.alloc(1000)) })),
    counters: () => many(3000, (index) => ({ value: `request ${index} of ${index * 7}` })),
    'a label set a record': () => many(1000, () => ({ value: 'x', labels: { id: hex(32) } })),
    'too many label sets': () => many(1500, (index) => ({ value: 'x', labels: { id: `${index}` } })),
    'an attribute name a record': () => many(250, () => ({ value: 'x', attributes: { [`a${hex(100)}`]: 'x' } })),
  };

  it.each(Object.entries(kinds))('is at most half of the stored bytes and a little, for %s', async (_, make) => {
    const lines = make();
    const { fileBytes, blocks } = await writeSegment(await temporaryDirectory(), [lines]);
    const [block] = blocks;
    expect(fileBytes).toBeLessThan((block?.storedBytes ?? 0) / 2 + 2048);
    for (const { labels = {}, attributes = {} } of lines) {
      for (const [name, value] of Object.entries({ ...labels, ...attributes })) {
        if (block?.mayMeet(having(name, value)) !== true) expect.fail(`${name}=${value} is ruled out`);
      }
      if (!Object.keys(attributes).every((name) => block?.mayHaveAttribute(name))) expect.fail('a name is ruled out');
    }
    const listed = block?.sources()?.reduce((total, source) => total + source.records, 0);
    expect([undefined, lines.length]).toContain(listed);
  });

  it('has no filter for random bytes, but one for the same bytes as base64 and for text in any script', async () => {
    const random = many(100, () => ({ value: noise.update(Buffer.alloc(1000)) }));
    const base64 = random.map(({ value }) => ({ value: Buffer.from(value).toString('base64') }));
    const letter = (): string => String.fromCodePoint(parseInt(hex(5), 16) >> (parseInt(hex(1), 16) & 0xe));
    const scripts = many(100, () => ({ value: Array.from({ length: 400 }, letter).join('') }));
    const { blocks } = await writeSegment(await temporaryDirectory(), [random, base64, scripts]);
    const absent = containing('a sentence that none of these blocks has in it');
    expect(blocks.map((block) => block.mayMeet(absent))).toEqual([true, false, false]);
    expect((await writeSegment(await temporaryDirectory(), [random])).fileBytes).toBeLessThan(1024);
  });

  it('keeps the times of records beyond the listed label sets', async () => {
    const lines = many(1100, (index) => ({ value: '', timeNanos: BigInt(index + 1), labels: { id: `${index}` } }));
    const { blocks } = await writeSegment(await temporaryDirectory(), [lines]);
    expect(blocks.map(shown)).toEqual([{ fromSeq: 0, toSeq: 1100, minNanos: 1n, maxNanos: 1100n }]);
  });
});

it('has the attributes of each record, where records and batches repeat them with other labels', async () => {
  const line = (level: string, labels: Line['labels'] = {}): Line => ({ value: '', attributes: { level }, labels });
  // `Aa` and `BB` have one hash where the reader remembers attributes.
  const first = [line('Aa'), line('BB'), line('Aa'), line('Aa', { level: 'own' })];
  const { blocks } = await writeSegment(await temporaryDirectory(), [first, [line('Cc')]]);
  const asked = [having('level', 'Aa'), having('level', 'BB'), having('level_extracted', 'Aa'), having('level', 'Cc')];
  expect(blocks.map((block) => asked.map((each) => block.mayMeet(each)))).toEqual([
    [true, true, true, false],
    [false, false, false, true],
  ]);
});
