/** The scanner's loops do what plain loops do, whichever rows they take eight at a time. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { SegmentUnreadable } from '../../src/lib/base/ports/segment-codec.js';
import { groupRowsMax } from '../../src/services/query/segment/directory.js';
import { PartReader, PartWriter } from '../../src/services/query/segment/part.js';
import * as scanner from '../../src/services/query/segment/scanner/scanner.js';
import { testSeed } from '../integration/support/random.js';
import { rounds } from '../support/rounds.js';

const options = { seed: testSeed(), numRuns: rounds(200, 2000) };

it('finds, counts and changes the rows of a range, and no others', () => {
  const stretch = fc.record({ state: fc.nat(2), code: fc.constantFrom(0, 2, 65_535), length: fc.nat(20) });
  const property = fc.property(fc.array(stretch), fc.nat(9), fc.nat(9), (stretches, from, rest) => {
    const all = stretches.flatMap((each) => Array.from({ length: each.length }, () => each));
    const rows = all.map((each, row) => ({ ...each, row }));
    const to = Math.max(from, rows.length - rest);
    const open = rows.slice(from, to).filter(({ state }) => state === 1);
    const codes = Uint16Array.from(rows, ({ code }) => code);
    scanner.rowStates.set(rows.map(({ state }) => state));

    expect(scanner.findState(from, to, 1)).toBe(open[0]?.row ?? to);
    expect(scanner.skipState(from, to, 1)).toBe(rows.slice(from, to).find(({ state }) => state !== 1)?.row ?? to);
    expect(scanner.countState(from, to, 1)).toBe(open.length);
    const findOutside = scanner.outsideFinder(from, to, 1, Float64Array.from(codes));
    expect(findOutside(from, 0, 65_535)).toBe(open.find(({ code }) => code !== 2)?.row ?? to);

    // A query of another test may have ended at a limit, and left its counts.
    scanner.codeCounts.fill(0);
    const firstRows = [...scanner.firstRows.subarray(0, scanner.countCodes(from, to, 1, codes))];
    const counted = firstRows.map((row) => [row, scanner.codeCounts[codes[row]!]]);
    scanner.codeCounts.fill(0);
    const byCode = [...new Set(open.map(({ code }) => code))].map((code) => open.filter((each) => each.code === code));
    expect(counted).toEqual(byCode.map((alike) => [alike[0]!.row, alike.length]));

    scanner.changeState(from, to, 1, 7);
    scanner.changeByCode({ from, to }, 7, codes, new Uint16Array(2 ** 16), (code) => code % 10);
    expect([...scanner.rowStates.subarray(0, rows.length)]).toEqual(
      rows.map((each) => (open.includes(each) ? each.code % 10 : each.state)),
    );
  });
  fc.assert(property, options);
});

function bytesOf(numbers: readonly number[]): Buffer {
  const out = new PartWriter(16);
  for (const number of numbers) out.number(number);
  return out.written;
}

it('sums varints as its twin does, and refuses those that are cut short', () => {
  const numbers = fc.array(fc.oneof(fc.nat(300), fc.integer({ min: 0, max: 2 ** 48 })), { minLength: 1 });
  const property = fc.property(numbers, fc.nat(), fc.boolean(), (all, origin, isSigned) => {
    const bytes = bytesOf(all);
    const expected = new Float64Array(all.length);
    new PartReader(bytes).sums(expected, origin, isSigned);
    const sums = new Float64Array(all.length);
    scanner.decodeSums(new PartReader(bytes), sums, origin, isSigned);
    expect(sums).toEqual(expected);
    expect(() => scanner.decodeSums(new PartReader(bytes.subarray(0, -1)), sums, 0, true)).toThrow(SegmentUnreadable);
  });
  fc.assert(property, options);
});

it('decodes codes of one to three bytes, and none that comes before its entry', () => {
  const fresh = Array.from({ length: groupRowsMax - 2 }, () => 2);
  const codes = new Uint16Array(groupRowsMax);
  const decode = (...last: number[]): number[] => [
    scanner.decodeCodes(new PartReader(bytesOf([...fresh, ...last])), codes, 2),
    ...codes.subarray(-2),
  ];
  expect(decode(groupRowsMax, 300)).toEqual([groupRowsMax, groupRowsMax - 1, 299]);
  expect(decode(1, 2)).toEqual([groupRowsMax + 1, 1, groupRowsMax]);
  expect([decode(groupRowsMax + 1, 0)[0], decode(0)[0]]).toEqual([-1, -1]);
});
