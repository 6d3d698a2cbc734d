import { expect, test } from 'vitest';
import { advanced, covers, emptyMark, hasForked } from '../../../../src/server/cluster/rollback/marks-file.js';

/** Each token stands for one mark of the run with that token. */
const after = (tokens: number[], from = emptyMark) => tokens.reduce(advanced, from);
const manyRuns = Array.from({ length: 100 }, (_, index) => 1000 + index);

test('a disk covers all its earlier marks and no later one, however often it has restarted', () => {
  const tokens = manyRuns.flatMap((token) => [token, token]);
  const marks = tokens.map((_, count) => after(tokens.slice(0, count)));
  for (const [at, mark] of marks.entries())
    expect(marks.map((seen) => covers(mark, seen))).toEqual(marks.map((_, seenAt) => seenAt <= at));
  expect(marks.at(-1)!.runs).toHaveLength(32);
});

test('an old disk does not catch up with a mark by running again', () => {
  const backup = after([1, 1]);
  for (const seen of [after([1], backup), after([2], backup)]) {
    expect(hasForked(backup, seen)).toBe(false);
    const again = after([3, 3, 3, 4, 4], backup);
    expect(covers(again, seen)).toBe(false);
    expect(hasForked(again, seen)).toBe(true);
  }
});

test('a backup that is older than all runs which the witness knows is not taken for a fork', () => {
  const backup = after([1]);
  expect(hasForked(backup, after(manyRuns, backup))).toBe(false);
});

test('after a repair, the marks of the lost disk are void, and that disk is the old one', () => {
  const lost = after([1, 2, 2]);
  const repaired = { ...after([1, 3]), epoch: 1 };
  expect(covers(repaired, lost)).toBe(true);
  expect(covers(lost, repaired)).toBe(false);
  expect(hasForked(lost, repaired)).toBe(false);
});
