import fc from 'fast-check';
import { expect, test } from 'vitest';
import { Cells } from '../../../../src/services/query/metrics/cells.js';
import { compareLabelSets, grouped, labelSetOf } from '../../../../src/services/query/metrics/label-sets.js';
import { SeriesKey } from '../../../../src/services/query/metrics/series-key.js';
import { lineOf } from '../../../../src/services/query/pipeline/needle.js';
import { testSeed } from '../../../integration/support/random.js';

const name = fc.constantFrom('a', 'ab', 'a_', 'b');
const text = fc.string({ unit: fc.constantFrom(...'aa !",[]\\\n\x7fé\uffff𝐚'), maxLength: 3 });
const labelSet = fc.dictionary(name, text).map((labels) => labelSetOf(Object.entries(labels)));
const settings = { numRuns: 1000, seed: testSeed() };

test('the key of a label set decides its order and its groups as its pairs do', () => {
  const property = fc.property(labelSet, labelSet, fc.array(name), (a, b, names) => {
    const [one = '', other = ''] = [a, b].map(({ pairs }) => pairs.flat().join('\0'));
    expect(Math.sign(compareLabelSets(a, b))).toBe(one < other ? -1 : one > other ? 1 : 0);
    for (const mode of ['by', 'without'] as const) {
      const kept = a.pairs.filter(([each]) => names.includes(each) === (mode === 'by'));
      expect(grouped(a, { mode, names }).key).toBe(labelSetOf(kept).key);
    }
  });
  fc.assert(property, settings);
});

test('a key that is written from texts or bytes is that of the label set', () => {
  const writer = new SeriesKey();
  const property = fc.property(labelSet, fc.boolean(), ({ pairs, key }, asBytes) => {
    writer.begin();
    for (const [each, value] of pairs) {
      if (asBytes) writer.addBytes(each, lineOf(value));
      else writer.addText(each, value);
    }
    writer.addText('z', '');
    expect(writer.finish().written.toString()).toBe(key);
  });
  fc.assert(property, settings);
});

test('cells are numbered once, and listed by series and interval', () => {
  const cells = new Cells();
  const pairs = Array.from({ length: 6000 }, (_, at) => [at % 2 === 0 ? 0 : at % 500, 9000 - at] as const);
  for (let round = 0; round < 2; round += 1)
    expect(pairs.map(([series, interval]) => cells.add(series, interval))).toEqual([...pairs.keys()]);
  const listed = [...cells.bySeries(500).cells].map((cell) => pairs[cell]);
  expect(listed).toEqual(pairs.toSorted((a, b) => a[0] - b[0] || a[1] - b[1]));
});
