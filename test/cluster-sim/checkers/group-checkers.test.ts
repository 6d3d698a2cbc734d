import { describe, expect, test } from 'vitest';
import { DeliveryBook } from '../../../cluster-sim/groups/delivery-book.js';
import { GroupCheckpointBook, type Reset } from '../../../cluster-sim/groups/group-checkpoint-book.js';
import { LeaseBook } from '../../../cluster-sim/groups/lease-book.js';
import { Verdict } from '../../../cluster-sim/checkers/verdict.js';

function watched<Book>(make: (verdict: Verdict) => Book) {
  const verdict = new Verdict(
    () => 0,
    () => {},
  );
  const broken = () => verdict.violation && `${verdict.violation.invariant}: ${verdict.violation.message}`;
  return { book: make(verdict), broken };
}

const resetTo = (seq: number, answeredMs: number): Reset => ({ least: seq, greatest: seq, answeredMs });

describe('owners of a shard', () => {
  /** Generation 1 is of member a, and generation 2 of member b. */
  function afterHandOver() {
    const made = watched((verdict) => new LeaseBook(verdict, 'shard'));
    made.book.given('a', 1);
    made.book.given('b', 2);
    return made;
  }

  test('answers from before the hand-over may come after it', () => {
    const { book, broken } = afterHandOver();
    book.given('a', 1);
    book.accepted('a', 1, 1);
    book.accepted('b', 2, book.inForce);
    expect(broken()).toBeUndefined();
    expect(book.inForce).toBe(2);
  });

  test('a generation may not be given to a second member', () => {
    const { book, broken } = afterHandOver();
    book.given('c', 2);
    expect(broken()).toBe('one-owner-a-shard: shard: generation 2 is given to c, and was given to b');
  });

  test('a commit that was sent after the hand-over may not count', () => {
    const { book, broken } = afterHandOver();
    book.accepted('a', 1, book.inForce);
    expect(broken()).toContain('although 2 was in force');
  });

  test("a commit with another member's generation may not count", () => {
    const { book, broken } = afterHandOver();
    book.accepted('a', 2, book.inForce);
    expect(broken()).toContain('a commits with generation 2, which b was given');
  });

  test('a reset ends the lease from before it, but not one that was given while it was under way', () => {
    const { book, broken } = afterHandOver();
    book.reset(1);
    book.accepted('b', 2, book.inForce);
    expect(broken()).toBeUndefined();
    book.reset(book.newest);
    book.accepted('b', 2, book.inForce);
    expect(broken()).toContain('although 3 was in force');
  });
});

describe('the checkpoint of a shard', () => {
  /** A commit of seq 10 was sent at 100 ms, and acknowledged. */
  function afterCommit(...resets: Reset[]) {
    const made = watched((verdict) => new GroupCheckpointBook(verdict, 'shard', resets));
    made.book.reached(10, 100);
    return made;
  }

  test.each<[string, Reset[], number, boolean]>([
    ['stays', [], 10, true],
    ['goes back without a reset', [], 9, false],
    ['goes back to where a later reset set it', [resetTo(4, 200)], 4, true],
    ['goes back by a reset that was never answered', [resetTo(4, Infinity)], 6, true],
    ['goes back further than a reset set it', [resetTo(4, 200)], 3, false],
    ['goes back to a reset that was over before the commit', [resetTo(4, 99)], 4, false],
  ])('%s', (_, resets, nextSeq, isAllowed) => {
    const { book, broken } = afterCommit(...resets);
    book.read(nextSeq, book.floor);
    if (isAllowed) expect(broken()).toBeUndefined();
    else expect(broken()).toContain(`group-checkpoints-never-regress: shard: the checkpoint is ${nextSeq}; it was 10`);
  });

  test('a read need not show a commit that was acknowledged after it began', () => {
    const { book, broken } = afterCommit();
    const before = book.floor;
    book.reached(15, 110);
    book.read(10, before);
    expect(broken()).toBeUndefined();
  });

  test('an accepted commit of an older position does not excuse a step back', () => {
    const { book, broken } = afterCommit();
    book.reached(7, 110);
    book.read(7, book.floor);
    expect(broken()).toContain('it was 10');
  });

  test('a reset does not excuse a step back from what was committed after it', () => {
    const { book, broken } = afterCommit(resetTo(4, 200));
    book.reached(6, 300);
    book.read(5, book.floor);
    expect(broken()).toContain('it was 6');
  });
});

describe('the records of a shard', () => {
  /** Member a has got seq 0 to 2. */
  function afterThree(...resets: Reset[]) {
    const made = watched((verdict) => new DeliveryBook(verdict, 'shard', resets));
    made.book.leased('a', 0);
    for (const seq of [0, 1, 2]) made.book.delivered('a', seq);
    return made;
  }

  test('a successor gets again what was not committed, while the old owner goes on', () => {
    const { book, broken } = afterThree();
    book.leased('b', 2);
    book.delivered('b', 2);
    book.delivered('a', 3);
    book.delivered('b', 3);
    book.ended(0, 4);
    expect(broken()).toBeUndefined();
  });

  test('two leases at one position let a member begin there twice, and no more often', () => {
    const { book, broken } = afterThree();
    book.leased('b', 2);
    // A reset gives the second lease while the member still processes its first record.
    book.leased('b', 2);
    book.delivered('b', 2);
    book.delivered('b', 2);
    expect(broken()).toBeUndefined();
    book.delivered('b', 2);
    expect(broken()).toContain('b gets seq 2; next is 3');
  });

  test('a loss that was told closes a gap', () => {
    const { book, broken } = afterThree();
    book.lost('a', 3, 8);
    book.delivered('a', 8);
    book.ended(8, 9);
    expect(broken()).toBeUndefined();
  });

  test('a reset skips records up to its position, and no further', () => {
    const { book, broken } = afterThree(resetTo(7, 1));
    book.checkpoint(7);
    expect(broken()).toBeUndefined();
    book.checkpoint(8);
    expect(broken()).toContain('seq 7 has reached no member');
  });

  test.each<[string, (book: DeliveryBook) => void, string]>([
    ['a gap', (book) => book.delivered('a', 4), 'a gets seq 4; next is 3'],
    ['a step back within a lease', (book) => book.delivered('a', 0), 'a gets seq 0; next is 3'],
    ['a record without a lease', (book) => book.delivered('b', 3), 'b gets seq 3 without a lease'],
    ['a checkpoint beyond what was delivered', (book) => book.checkpoint(4), 'seq 3 has reached no member'],
    ['a record left at the end', (book) => book.ended(0, 4), 'seq 3 has reached no member'],
    ['a loss that leaves a gap before it', (book) => book.lost('a', 4, 8), 'a gets seq 4; next is 3'],
    [
      'a loss of records that are still there',
      (book) => {
        book.lost('a', 3, 8);
        book.ended(7, 8);
      },
      'records below 8 were reported as lost, and the shard begins at 7',
    ],
  ])('%s is caught', (_, step, message) => {
    const { book, broken } = afterThree();
    step(book);
    expect(broken()).toContain('every-record-reaches-the-group');
    expect(broken()).toContain(message);
  });
});
