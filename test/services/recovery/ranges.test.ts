import fc from 'fast-check';
import { expect, test } from 'vitest';
import { difference, union, type SeqRange } from '../../../src/services/recovery/seq-ranges.js';

const range = fc.tuple(fc.nat(30), fc.nat(8)).map(([fromSeq, more]) => ({ fromSeq, toSeq: fromSeq + more + 1 }));
const seqsOf = (ranges: readonly SeqRange[]): number[] =>
  ranges.flatMap(({ fromSeq, toSeq }) => Array.from({ length: toSeq - fromSeq }, (_, at) => fromSeq + at));

test('differences and unions of ranges are those of their seqs', () => {
  fc.assert(
    fc.property(range, fc.array(range), (one, others) => {
      const covered = new Set(seqsOf(others));
      expect(seqsOf(difference(one, others))).toEqual(seqsOf([one]).filter((seq) => !covered.has(seq)));
      expect(seqsOf(union(others))).toEqual([...covered].sort((a, b) => a - b));
      expect(union(others).filter(({ toSeq }) => covered.has(toSeq))).toEqual([]);
    }),
  );
});
