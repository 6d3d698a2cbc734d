import { expect, test } from 'vitest';
import { StreamBooks } from '../../../cluster-sim/checkers/stream-books.js';
import { Verdict } from '../../../cluster-sim/checkers/verdict.js';
import { Walk } from '../../../cluster-sim/clients/readers.js';

function booksWith(...values: string[]): { books: StreamBooks; broken: () => string | undefined } {
  const verdict = new Verdict(
    () => 0,
    () => {},
  );
  const books = new StreamBooks(verdict);
  books.issued(values);
  return { books, broken: () => verdict.violation?.invariant };
}

const view = { epoch: 1, firstSeq: 0, nextSeq: 2 };

test('what agrees is accepted', () => {
  const { books, broken } = booksWith('a', 'b');
  books.acknowledged(0, 1, 0, ['a', 'b']);
  books.viewed(0, view, books.floor(0));
  books.read(0, 1, [{ seq: 1, value: 'b' }]);
  books.readBack(0, view, [
    { seq: 0, value: 'a' },
    { seq: 1, value: 'b' },
  ]);
  expect(broken()).toBeUndefined();
});

test('a read that ends before what was acknowledged is stale', () => {
  const { books, broken } = booksWith('a', 'b');
  books.acknowledged(0, 1, 0, ['a', 'b']);
  books.viewed(0, { ...view, nextSeq: 1 }, books.floor(0));
  expect(broken()).toBe('no-stale-reads');
});

test('content that changes', () => {
  const { books, broken } = booksWith('a', 'b');
  books.read(0, 1, [{ seq: 0, value: 'a' }]);
  books.read(0, 1, [{ seq: 0, value: 'b' }]);
  expect(broken()).toBe('content-never-changes');
});

test('a record that is there twice', () => {
  const { books, broken } = booksWith('a');
  books.read(0, 1, [
    { seq: 0, value: 'a' },
    { seq: 1, value: 'a' },
  ]);
  expect(broken()).toBe('nothing-is-there-twice');
});

test('a record that nobody appended', () => {
  const { books, broken } = booksWith();
  books.read(0, 1, [{ seq: 0, value: 'a' }]);
  expect(broken()).toBe('nothing-is-invented');
});

test('an acknowledged record that is not read back', () => {
  const { books, broken } = booksWith('a', 'b');
  books.acknowledged(0, 1, 0, ['a', 'b']);
  books.readBack(0, { ...view, nextSeq: 1 }, [{ seq: 0, value: 'a' }]);
  expect(broken()).toBe('nothing-acknowledged-is-lost');
});

test('retention excuses what is below its first seq', () => {
  const { books, broken } = booksWith('a', 'b');
  books.acknowledged(0, 1, 0, ['a', 'b']);
  books.readBack(0, { epoch: 1, firstSeq: 1, nextSeq: 2 }, [{ seq: 1, value: 'b' }]);
  expect(broken()).toBeUndefined();
});

const record = (seq: number): { seq: number; value: string } => ({ seq, value: String(seq) });
/** A page of a stream of ten records. */
const pageOf = (end: 'limit' | 'stream', firstSeq = 0) => ({
  stream: { epoch: 1, firstSeq, nextSeq: 10 } as never,
  end,
});
const page = pageOf('limit');
const lastPage = pageOf('stream');
const records = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => record(from + index));

test('walks go on where the page before ended, in either direction', () => {
  const forward = new Walk('forward', 'edge');
  expect(forward.take(page, [record(0), record(1)])).toBeUndefined();
  expect(forward.take(page, [record(2)])).toBeUndefined();
  expect(forward.take(page, [record(4)])).toContain('expected to go on at 3');
  const backward = new Walk('backward', 'edge');
  expect(backward.take(page, [record(8), record(9)])).toBeUndefined();
  expect(backward.take(page, [record(7)])).toBeUndefined();
  expect(backward.take(page, [record(7)])).toContain('expected to go on at 7');
  expect(new Walk('forward', 'edge').take(page, [record(1), record(3)])).toContain('gap');
});

test('a walk from the edge begins with the first record of the stream, backward with the last', () => {
  const floor = { epoch: 1, nextSeq: 10 };
  expect(new Walk('forward', 'edge').take(page, records(1, 3))).toContain('expected to go on at 0');
  expect(new Walk('forward', 'edge').take(pageOf('limit', 1), records(1, 3))).toBeUndefined();
  expect(new Walk('backward', 'edge', floor).take(page, records(7, 9))).toContain('expected to go on at 10');
  expect(new Walk('backward', 'edge', floor).take(page, records(8, 10))).toBeUndefined();
  // Records that came while the walk began.
  expect(new Walk('backward', 'edge', { epoch: 1, nextSeq: 9 }).take(page, records(7, 9))).toBeUndefined();
  expect(new Walk('forward', 'anywhere').take(page, records(5, 7))).toBeUndefined();
});

test('a walk ends where the stream does, and not before', () => {
  expect(new Walk('forward', 'edge').take(lastPage, records(0, 10))).toBeUndefined();
  expect(new Walk('forward', 'edge').take(lastPage, records(0, 9))).toContain('an end at 9');
  expect(new Walk('forward', 'edge').take(lastPage, [])).toContain('an end at 0');
  expect(new Walk('forward', 10).take(lastPage, [])).toBeUndefined();
  expect(new Walk('backward', 'edge').take(lastPage, records(1, 10))).toContain('an end at 1');
  expect(new Walk('backward', 'edge', { epoch: 1, nextSeq: 10 }).take(lastPage, [])).toContain('an end at 10');
  const overtaken = new Walk('backward', 'edge');
  expect(overtaken.take(page, records(4, 10))).toBeUndefined();
  // Retention has come up to where the walk is.
  expect(overtaken.take(pageOf('stream', 4), [])).toBeUndefined();
  // A replica that is behind the one that was asked before.
  const ahead = new Walk('forward', 'anywhere');
  expect(ahead.take(pageOf('stream', 10), [])).toBeUndefined();
  expect(ahead.take({ ...lastPage, stream: { epoch: 1, firstSeq: 0, nextSeq: 8 } }, [])).toBeUndefined();
});
