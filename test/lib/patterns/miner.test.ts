import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { groupingAccuracy } from '../../../bench/patterns/accuracy.js';
import { shapeOf } from '../../../src/lib/patterns/mask.js';
import { Miner } from '../../../src/lib/patterns/miner.js';
import { OrderedMiner } from '../../../src/lib/patterns/ordered-miner.js';
import { inLokiMode } from '../../../src/services/query/common/modes.js';
import { compilePatternFilter } from '../../../src/services/query/pipeline/pattern.js';
import { rounds } from '../../support/rounds.js';

const masked = (line: Buffer): string => shapeOf(line, 0, line.length);

/** The pattern of each line. */
function mine(lines: readonly (string | Buffer)[], needsByte = false): string[] {
  const miner = new Miner();
  const shapes = lines.map((line) => miner.addShape(masked(Buffer.from(line))));
  const { patterns, patternOfShape } = miner.finish(needsByte);
  return shapes.map((shape) => patterns[patternOfShape[shape]!]!);
}

const distinct = (lines: readonly string[]): string[] => [...new Set(mine(lines))];

/** Letters only, and another word for each number. */
const wordOf = (number: number): string =>
  `q${(Math.imul(number + 1, 0x9e3779b1) >>> 0).toString(10).replaceAll(/\d/g, (digit) => 'hjklmpqrvw'[Number(digit)]!)}`;

describe('lines that differ in their values are one pattern', () => {
  test.each<[string, string[], string]>([
    ['numbers and ids', ['job 7 done by w-1f', 'job 12 done by deadbeef'], 'job <_> done by <_>'],
    ['dates', ['Mon Jan  5 09:00:01 2026 cache warm', 'Sat Feb 14 23:10:00 2026 cache warm'], '<_> cache warm'],
    [
      'addresses',
      ['peer 192.0.2.1:80 left', 'peer fe:ab:01:cd:ef:aa left', 'peer mail.example.org left'],
      'peer <_> left',
    ],
    ['paths', ['cannot read /etc/motd now', 'cannot read https://example.org/a?b=c now'], 'cannot read <_> now'],
    ['durations', ['flush took 12 ms today', 'flush took 1.5 seconds today'], 'flush took <_> today'],
    ['lists', ['lost shards 1, 2, 3 again', 'lost shards 9 again'], 'lost shards <_> again'],
    [
      'logfmt',
      ['msg="sent mail" to=ann tag="a b"', 'msg="sent mail" to=bob tag="c"'],
      'msg="sent mail" to=<_> tag="<_>"',
    ],
    [
      'JSON',
      ['{"msg":"paid","by":"card","n":1}', '{"msg":"paid","by":"bank transfer","n":2}'],
      '{"msg":"paid","by":"<_>","n":<_>}',
    ],
    ['names', ['quota reached for ann today', 'quota reached for bob today'], 'quota reached for <_> today'],
    [
      'quoted words',
      ["cannot find 'red wool hat' in the stock", "cannot find 'cup' in the stock"],
      "cannot find '<_>' in the stock",
    ],
    ['threads', ['[main] pool is now full', '[timer thread] pool is now full'], '[<_>] pool is now full'],
    ['stack traces', ['boom at start\n\tat A.b', 'boom at start\n\tat C.d\n\tat E.f'], 'boom at start<_>'],
    [
      'tracebacks',
      ['Traceback:\n  File "a"\nKeyError: 1', 'Traceback:\r\n  File "b"\r\n    go()\r\nKeyError: 2\r\n'],
      'Traceback:<_>KeyError: <_>',
    ],
    ['colours', ['\u001b[31mdisk full\u001b[0m', '\u001b[1;33mdisk full\u001b[0m'], '<_>disk full<_>'],
    ['Chinese', ['用户12登录成功', '用户345登录成功'], '用户<_>登录成功'],
  ])('%s', (_, lines, pattern) => {
    expect(distinct(lines)).toEqual([pattern]);
  });

  test('words that vary in one place, or in several at once', () => {
    expect(distinct(['red', 'green', 'blue', 'teal'].map((colour) => `the lamp is ${colour} now`))).toHaveLength(1);
    const lines = Array.from({ length: 30 }, (_, n) => `copy of ${wordOf(n)} went to ${wordOf(n + 100)} at last`);
    expect(distinct(lines)).toEqual(['copy of <_> went to <_> at last']);
  });
});

test.each<[string, string[]]>([
  ['verbs', ['the backup job started', 'the backup job paused', 'the backup job resumed', 'the backup job failed']],
  ['levels', ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR'].map((level) => `[${level}] disk usage is at 9 percent`)],
  ['methods', ['GET', 'PUT', 'POST', 'DELETE'].map((method) => `client sent "${method} /a" and got 200`)],
  ['messages', ['{"msg":"paid","n":1}', '{"msg":"refund","n":1}', '{"msg":"gift","n":1}', '{"msg":"void","n":1}']],
  ['errors', ['msg=failed error="disk full"', 'msg=failed error="no route"']],
  ['messages after a line without a word', ['\n  disk full', '\n  out of memory', '10:00:01\nno route to the host']],
  ['exceptions', ['KeyError: x', 'OSError: disk full'].map((last) => `Traceback:\n  File "a.py", line 1\n${last}`)],
  ['short messages', ['ready', 'idle', 'busy', 'halt'].map((word) => `Jan 1 10:00:00 box app[1]: ${word}`)],
])('%s tell patterns apart', (_, lines) => {
  expect(distinct(lines)).toHaveLength(lines.length);
});

const pieces = [
  ...[
    'user',
    'ann',
    'bob',
    'eve',
    'for',
    'failed',
    'msg=',
    '"msg":',
    '12',
    'a1',
    'Jan',
    '/a/b',
    'x.org',
    'ms',
    'é',
    '急',
    '😀',
  ],
  ...[
    ' ',
    ' ',
    ' ',
    '"',
    "'",
    '[',
    ']',
    '(',
    ')',
    ':',
    '=',
    '.',
    '\\',
    '<',
    '>',
    '<_>',
    '<b>',
    '\n',
    '\0',
    '\u001b[1m',
    '\t',
  ],
].map((piece) => Buffer.from(piece));
const anyLines = fc.array(
  fc.array(fc.constantFrom(...pieces, Buffer.from([0xff]), Buffer.from([0xe6, 0x80])), { maxLength: 7 }),
  { maxLength: 30, size: 'max' },
);
/** Lines with a common frame, so that they are grouped. */
const framed = fc
  .tuple(anyLines, fc.constantFrom('', 'disk is full for '), fc.constantFrom('', ' and so on'))
  .map(([lines, head, tail]) => lines.map((line) => Buffer.concat([Buffer.from(head), ...line, Buffer.from(tail)])));

test.each([false, true])('every line passes the filter of its pattern; as in Loki: %s', (needsByte) => {
  const place = { text: needsByte ? inLokiMode('') : '', position: 0 };
  const long = [`${'word '.repeat(5000)}end`, `${'é'.repeat(9000)} x`, `${'1 '.repeat(8191)}急急`].map((line) =>
    Buffer.from(line),
  );
  const check = (lines: Buffer[]): void => {
    mine(lines, needsByte).forEach((pattern, at) => {
      const line = { bytes: lines[at]!, start: 0, end: lines[at]!.length };
      expect(compilePatternFilter(pattern, place).testLine(line), JSON.stringify([pattern, String(line.bytes)])).toBe(
        true,
      );
    });
  };
  fc.assert(fc.property(framed, check), { numRuns: rounds(300, 3000), examples: [[long]] });
});

test('the order of the lines does not matter', () => {
  fc.assert(
    fc.property(framed, (lines) => {
      expect(mine(lines.toReversed()).reverse()).toEqual(mine(lines));
    }),
    { numRuns: rounds(100, 1000) },
  );
});

test('random text takes bounded memory, and what recurs among it keeps its pattern', () => {
  const miner = new Miner();
  const usual = miner.addShape(masked(Buffer.from('order 1 was shipped')));
  let highest = 0;
  for (let line = 0; line < 50_000; line += 1)
    highest = Math.max(highest, miner.addShape(masked(Buffer.from(`${wordOf(line)} ${wordOf(line + 1e6)}`))));
  expect(highest).toBeLessThanOrEqual(30_000);
  expect(miner.addShape(masked(Buffer.from('order 2 was shipped')))).toBe(usual);
  const { patterns, patternOfShape } = miner.finish();
  expect(patterns[patternOfShape[usual]!]).toBe('order <_> was shipped');
});

test('the order does not matter either when there are more shapes than the miner keeps', () => {
  const noise = Array.from({ length: 31_000 }, (_, line) => `${wordOf(line)} ${wordOf(line + 1e6)}`);
  const shapes = [...noise, 'parcel was shipped', 'parcel was shipped'];
  const mined = (ordered: readonly string[]): string[] => {
    const miner = new OrderedMiner();
    const numbers = ordered.map((shape) => miner.add(shape));
    const { patterns, patternOfShape } = miner.finish();
    return numbers.map((number) => patterns[patternOfShape[number]!]!);
  };
  const forward = mined(shapes);
  expect(forward.at(-1)).toBe('parcel was shipped');
  expect(mined(shapes.toReversed()).reverse()).toEqual(forward);
});

test('grouping accuracy counts only groups that are exactly right', () => {
  expect(groupingAccuracy(['a', 'a', 'b', 'b', 'c', 'd'], [1, 1, 2, 3, 4, 4])).toBeCloseTo(2 / 6);
});
