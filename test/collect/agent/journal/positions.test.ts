import { expect, test } from 'vitest';
import type { JournalFile } from '../../../../src/collect/agent/journal/journal-files.js';
import { backdatedFiles, planReading, positionsAtEnd } from '../../../../src/collect/agent/journal/positions.js';

/** `A:one@:1-5` is the archived file `one`, with the numbers 1 to 5 of the sequence A. */
function filesOf(text: string): JournalFile[] {
  return text.split(' ').map((word) => {
    const [, sequence = '', id = '', archived, first, last] = /^(\w):([\w-]+)(@?):(\d+)-(\d+)$/.exec(word)!;
    const numbers = { first: Number(first), last: Number(last), firstMicros: 0, lastMicros: 0 };
    return { path: `/j/${id}.journal`, id, sequence, ...numbers, isDense: false, isArchived: !!archived, stamp: '' };
  });
}

test.each([
  ['a reboot begins a new sequence', 'A:a:1-5', 'A:a@:1-7 B:b:900-910', 'A:6-7 B:900-910', 0],
  ['a reboot empties a journal in memory', 'A:a:1-5', 'B:b:1-3', 'B:1-3', 1],
  ['an old sequence is vacuumed', 'A:a@:1-5 B:b:1-3', 'B:b:1-4', 'B:4-4', 0],
  ['all is vacuumed, and was read', 'A:a:1-5', 'A:b:6-5', '', 0],
  ['all is vacuumed, and was not read', 'A:a:1-5', 'A:b:9-8', '', 1],
  ['a gap lies ahead', 'A:a:1-5', 'A:a@:1-7 A:c:20-22', 'A:6-7', 0],
  ['a gap is reached', 'A:a:1-7', 'A:a@:1-7 A:c:20-22', 'A:20-22', 1],
  ['a power loss frees numbers', 'A:a:1-9', 'A:a@:1-6 A:b:7-8', 'A:7-8', 0],
  ['a quiet user logs again', 'A:a:1-50 U:user-a@:3-4', 'A:a:1-50 U:user-b:51-51', 'U:51-51', 0],
  ["a user's file spans a gap", 'A:a:1-5 A:user-a:3-4', 'A:c:40-50 A:user-a:3-45', 'A:6-50', 1],
])('while the agent is down, %s', (_, before, after, unread, gapCount) => {
  const positions = positionsAtEnd(filesOf(before));
  planReading(positions, filesOf(before), true);
  const { ranges, gaps } = planReading(positions, filesOf(after), false);
  expect(ranges.map(({ sequence, position, last }) => `${sequence}:${position.done + 1}-${last}`).join(' ')).toBe(
    unread,
  );
  expect(gaps).toHaveLength(gapCount);
  expect(planReading(positions, filesOf(after), false).gaps).toEqual([]);
});

test('files that are moved away and back are no gap, and are not read again', () => {
  const files = filesOf('A:a@:1-5 A:b:6-9');
  const positions = positionsAtEnd(files);
  for (const now of [[], files]) expect(planReading(positions, now, true)).toEqual({ ranges: [], gaps: [] });
});

test.each([
  ['an older file is put back', 'A:old@:1-4 A:a:5-9', 50, false, ['old']],
  ['journald moves its entries to the disk', 'B:disk:1-9', 50, true, ['disk']],
  ['another host uploads late', 'A:a:5-9 B:b:1-9', 50, false, []],
  ['a power loss frees numbers', 'A:a@:5-6 A:b:7-8', 101, true, []],
  ['a file is rotated', 'A:a@:5-9 A:b:10-11', 101, true, []],
  ['the clock is set back', 'A:a@:5-9 A:b:10-11', 50, true, []],
  ['a reboot has an earlier time', 'A:a@:5-9 B:b:1-3', 50, true, []],
  ['a reboot has an earlier time, and the journal is in memory', 'B:run:1-3', 50, true, []],
])('when %s, the files that may repeat entries are named once', (_, after, firstMicros, isOfOneMachine, expected) => {
  const positions = positionsAtEnd(filesOf('A:a:5-9'));
  positions.get('A')!.cursor = { sequence: 'A', number: 9, micros: 100 };
  const files = filesOf(after).map((file) => ({
    ...file,
    path: `/${file.id}${file.path}`,
    firstMicros: file.id === 'a' ? 60 : firstMicros,
  }));
  expect(backdatedFiles(positions, files, isOfOneMachine).map(({ id }) => id)).toEqual(expected);
  planReading(positions, files, true);
  expect(backdatedFiles(positions, files, isOfOneMachine)).toEqual([]);
});
