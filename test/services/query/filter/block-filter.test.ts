import { createCipheriv } from 'node:crypto';
import fc from 'fast-check';
import { beforeEach, expect, it } from 'vitest';
import type { IndexCondition } from '../../../../src/services/query/common/records.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { containing, having, mayMeet, randomHex, writeLines, type Line } from '../segment/support.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

const met = (lines: readonly Line[], asked: readonly IndexCondition[]): IndexCondition[] =>
  mayMeet(writeLines(folder, lines).segment, asked);
const many = <Item>(count: number, make: (index: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));

const text = fc.string({
  unit: fc.constantFrom(...'aAkKsSzZ09. -_[{@`é登录失败😀\u212a\u017f'),
  maxLength: 80,
  size: 'max',
});

it('needs one literal of each group, and every field', () => {
  const lines = [
    { value: 'GET /orders/7f3a9c1e5b2d4f60 200', labels: { 'k8s.pod': 'a' } },
    { value: '用户登录失败，密码错误', attributes: { trace_id: '4bf92f3577b34da6' } },
  ];
  const parts = [containing('7f3a9c1e5b2d4f60'), containing('the warehouse today')];
  const found: IndexCondition[] = [
    ...[having('trace_id', '4bf92f3577b34da6'), having('k8s_pod', 'a'), having('topic', 'web')],
    containing('登录失败，密'),
    { type: 'any', parts },
  ];
  expect(met(lines, [...found, having('k8s_pod', 'b'), { type: 'all', parts }])).toEqual(found);
});

it('never rules out a part of a value, cut at any byte', () => {
  const value = fc.oneof(
    text.map((each) => Buffer.from(each)),
    fc.uint8Array({ maxLength: 80, size: 'max' }),
    fc.uint8Array({ max: 1, maxLength: 80, size: 'max' }),
  );
  const property = fc.property(fc.array(value, { minLength: 1, maxLength: 3 }), (values) => {
    const parts = values.flatMap((bytes) =>
      many(bytes.length, (start) =>
        [0, 3, 4, 7, 8, 11, 15, 16, 17, 80].map((length) => bytes.subarray(start, start + length)),
      ).flat(),
    );
    const lines = values.map((each) => ({ value: each }));
    expect(
      met(
        lines,
        parts.map((part) => containing(part)),
      ),
    ).toHaveLength(parts.length);
  });
  fc.assert(property, { numRuns: rounds(20, 200) });
});

it('never rules out a part in another case, in a value or in a field', () => {
  const property = fc.property(text, fc.boolean(), fc.boolean(), (drawn, isPlain, isField) => {
    const value = drawn.replaceAll(isPlain ? /[é\u212a\u017f]/gu : /é/gu, 'S');
    const folded = [...value.replaceAll('\u017f', 's').toLowerCase()];
    const parts = folded.flatMap((_, start) =>
      [3, 9, 16, 80].map((length) => folded.slice(start, start + length).join('')),
    );
    const line = isField ? { value: '', attributes: { note: value } } : { value };
    expect(
      met(
        [line],
        parts.map((part) => containing(part, true)),
      ),
    ).toHaveLength(parts.length);
  });
  fc.assert(property, { numRuns: rounds(40, 400) });
});

it('has all 16 bytes of a long value, and rules out most others', () => {
  const hex = randomHex(2);
  const lines = [{ value: hex(13_000) }];
  const needles = many(13_000 - 15, (at) => containing(lines[0]!.value.slice(at, at + 16)));
  expect(met(lines, needles)).toHaveLength(needles.length);
  // Each has a key to ask for.
  expect(met([{ value: '' }], needles)).toEqual([]);
  const passing = (make: () => IndexCondition): number => met(lines, many(2000, make)).length;
  expect(passing(() => containing(hex(16)))).toBeLessThan(100);
  expect(passing(() => containing(hex(24)))).toBeLessThan(15);
  expect(passing(() => having('trace_id', hex(32)))).toBeLessThan(15);
});

it('is left out for random bytes, but not for the same bytes as base64 or for text in any script', () => {
  const hex = randomHex(3);
  const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
  const random = many(100, () => ({ value: noise.update(Buffer.alloc(1000)) }));
  const base64 = random.map(({ value }) => ({ value: value.toString('base64') }));
  const letter = (): string => String.fromCodePoint(parseInt(hex(5), 16) >> (parseInt(hex(1), 16) & 0xe));
  const scripts = many(100, () => ({ value: many(400, letter).join('') }));
  const absent = [containing('a sentence that none of these blocks has in it')];
  expect([random, base64, scripts].map((lines) => met(lines, absent).length)).toEqual([1, 0, 0]);
});

it('has the attributes of each record, where records repeat them with other labels', () => {
  const line = (level: string, labels: Line['labels'] = {}): Line => ({ value: '', attributes: { level }, labels });
  // `Aa` and `BB` have one hash where the reader remembers attributes.
  const lines = [line('Aa'), line('BB'), line('Aa'), line('Aa', { level: 'own' })];
  const found = [having('level', 'Aa'), having('level', 'BB'), having('level_extracted', 'Aa')];
  expect(met(lines, [...found, having('level', 'Cc')])).toEqual(found);
});
