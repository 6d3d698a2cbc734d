import { expect, test } from 'vitest';
import { FenceBook } from '../../../cluster-sim/checkers/fence-book.js';
import { Verdict } from '../../../cluster-sim/checkers/verdict.js';

/** Generation 1 has stored seq 0, and its successor seq 5. */
function afterTakeOver() {
  const verdict = new Verdict(
    () => 0,
    () => {},
  );
  const book = new FenceBook(verdict, 'fenced');
  book.claimed(1);
  book.stored(1, 0, 0);
  book.claimed(2);
  book.stored(2, 5, 1);
  return { book, broken: () => verdict.violation?.message };
}

test('the answer to an append from before the take-over may come after it', () => {
  const { book, broken } = afterTakeOver();
  book.stored(1, 4, 1);
  book.fenced(1);
  expect(broken()).toBeUndefined();
});

test('a replaced writer may not store behind its successor, whenever it asked', () => {
  const { book, broken } = afterTakeOver();
  book.stored(1, 6, 1);
  expect(broken()).toContain('generation 1 stores seq 6, and generation 2 has seq 5 to 5');
});

test('a replaced writer may not store once the take-over is acknowledged, although its successor has stored nothing', () => {
  const { book, broken } = afterTakeOver();
  book.claimed(3);
  book.established(3);
  book.stored(2, 6, book.inForce);
  expect(broken()).toContain('although 3 was in force');
});

test('the last writer may not be locked out', () => {
  const { book, broken } = afterTakeOver();
  book.fenced(2);
  expect(broken()).toContain('has no successor');
});
