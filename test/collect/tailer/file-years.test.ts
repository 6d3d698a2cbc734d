import { expect, test } from 'vitest';
import { sampleYears } from '../../../src/collect/tailer/file-years.js';
import { LineTimes } from '../../../src/collect/tailer/line-times.js';

const hourMs = 3_600_000;

/** Writes the times as syslog does, without their years, and reads them back. A marked one is followed by `?`. */
async function readBack(timesMs: number[], modifiedMs: number): Promise<string[]> {
  const lines = timesMs.map((atMs) => {
    const [, day, month, , clock] = new Date(atMs).toUTCString().split(' ');
    return `${month} ${day} ${clock} gate sshd: up\n`;
  });
  const buffer = Buffer.from(lines.join(''));
  const read = (offset: number, length: number) => Promise.resolve(buffer.subarray(offset, offset + length));
  const times = new LineTimes({});
  times.select('log', modifiedMs, await sampleYears(read, 0, buffer.length, modifiedMs));
  let offset = 0;
  return lines.map(({ length }) => {
    offset += length;
    const found = times.find({ buffer, start: offset - length, end: offset - 1, offset });
    return new Date(Number(found!.nanos / 1_000_000n)).toISOString() + (times.problem === undefined ? '' : '?');
  });
}

const written = (timesMs: number[]): string[] => timesMs.map((atMs) => new Date(atMs).toISOString());

test.each([
  [5, 24 * 150],
  [400, 24],
  // The first line has the day of the last. Some slice of the agent begins there in any longer file.
  [732, 24],
  [9000, 3],
])('%i lines that are %i hours apart get their years', async (count, hours) => {
  const timesMs = Array.from({ length: count }, (_, index) => Date.UTC(2019, 2, 14) + index * hours * hourMs);
  expect(await readBack(timesMs, timesMs.at(-1)! + hourMs)).toEqual(written(timesMs));
});

test('a clock that was unset for a while moves no other line into another year', async () => {
  const timesMs = ['2019-11-03', '2019-01-01', '2019-11-04', '2019-01-01'].map(Date.parse);
  const marks = ['', '?', '', '?'];
  expect(await readBack(timesMs, Date.UTC(2019, 10, 5))).toEqual(
    written(timesMs).map((at, index) => at + marks[index]),
  );
});

test('rotated files that were joined in the wrong order keep their year', async () => {
  const timesMs = ['2019-06-10', '2019-06-16', '2019-06-03', '2019-06-09'].map(Date.parse);
  expect(await readBack(timesMs, Date.UTC(2019, 5, 17))).toEqual(written(timesMs));
});

test('a last line from a wrong clock moves the lines of the present into no other year', async () => {
  const timesMs = ['2019-11-03', '2019-01-01'].map(Date.parse);
  expect(await readBack(timesMs, Date.UTC(2019, 10, 3, 1))).toEqual([
    '2019-11-03T00:00:00.000Z',
    '2019-01-01T00:00:00.000Z?',
  ]);
});

test('a last line from a wrong clock moves the days before the present into no other year', async () => {
  const timesMs = ['2019-10-27', '2019-11-03', '2019-01-01'].map(Date.parse);
  const marks = ['', '', '?'];
  expect(await readBack(timesMs, Date.UTC(2019, 10, 3, 1))).toEqual(
    written(timesMs).map((at, index) => at + marks[index]),
  );
});

test.each([
  [['2019-01-02', '2019-01-03', '2019-07-01', '2019-12-31']],
  [['2019-01-01', '2019-01-02', '2019-12-20', '2019-12-31']],
  [['2019-01-02', '2019-12-31']],
  [['2018-06-12', '2019-06-10']],
  // The zone of these writers is ahead.
  [['2019-12-31', '2020-01-01', '2019-12-31']],
])('the lines of the sparse log %j get their years', async (days) => {
  const timesMs = days.map(Date.parse);
  expect(await readBack(timesMs, timesMs.at(-1)! + 11 * hourMs)).toEqual(written(timesMs));
});
