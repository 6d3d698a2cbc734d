import fc from 'fast-check';
import { expect, test } from 'vitest';
import { SyslogFramer } from '../../../../src/services/protocols/syslog/framing.js';
import { rounds } from '../../../support/rounds.js';
import { splitBytes } from '../../../support/split-bytes.js';

/** A message that lacks bytes is followed by `+` and their number. */
function cut(stream: string, sizes: readonly number[] = []): string[] {
  const messages: string[] = [];
  const framer = new SyslogFramer(16, (message, missingBytes) =>
    messages.push(message.toString() + (missingBytes > 0 ? `+${missingBytes}` : '')),
  );
  for (const chunk of splitBytes(Buffer.from(stream), sizes)) framer.push(chunk);
  framer.end();
  return messages;
}

const sizes = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 });

test.each([
  ['each frame has its own kind', '<1>a\n6 <1>b\nc<1>d\r\n4 <1>e', ['<1>a', '<1>b\nc', '<1>d', '<1>e']],
  ['empty lines, as Cisco devices send them, are skipped', '\n\r\n<1>a\n\n\n<1>b\n', ['<1>a', '<1>b']],
  ['an unterminated last frame is kept', '<1>a\n<1>b', ['<1>a', '<1>b']],
  ['a last frame of digits is kept', '<1>a\n12 ', ['<1>a', '12 ']],
  ["NUL ends a frame, as in Python's handler", '<1>a\0<1>b\0', ['<1>a', '<1>b']],
  ['a counted line ending is dropped', '5 <1>a\n7 <1>b\n\n\n', ['<1>a', '<1>b\n\n']],
  [
    'a line that begins with a number is a line',
    '404 not found\n2026-01-01\n01 <a\n',
    ['404 not found', '2026-01-01', '01 <a'],
  ],
  ['after a counted frame a number is a length', '4 <1>a\n5 hello', ['<1>a', 'hello']],
  ['an over-long line is cut', `${'x'.repeat(40)}\r\n<1>b\n`, [`${'x'.repeat(16)}+24`, '<1>b']],
  ['an over-long counted frame is cut', `41 <${'x'.repeat(40)}4 <1>b`, [`<${'x'.repeat(15)}+25`, '<1>b']],
  ['a counted frame that breaks off says so', '999999999 <1>a', ['<1>a+999999995']],
])('%s', (_, stream, expected) => {
  expect(cut(stream)).toEqual(expected);
  expect(cut(stream, [1])).toEqual(expected);
});

test('messages come out as they were framed, however the bytes are split', () => {
  const message = fc
    .string({ unit: fc.constantFrom(...'a1 <\t'), maxLength: 25, size: 'max' })
    .map((text) => `<${text}`);
  const frames = fc.array(fc.tuple(message, fc.constantFrom('count', '\n', '\r\n', '\0')));
  fc.assert(
    fc.property(frames, sizes, (sent, split) => {
      const stream = sent.map(([text, kind]) => (kind === 'count' ? `${text.length} ${text}` : text + kind)).join('');
      const expected = sent.map(([text]) => (text.length > 16 ? `${text.slice(0, 16)}+${text.length - 16}` : text));
      expect(cut(stream, split)).toEqual(expected);
    }),
    { numRuns: rounds(200, 2000) },
  );
});

test('any split of any bytes gives the same messages', () => {
  const stream = fc.string({
    unit: fc.constantFrom(...'0123  <<a\n\r\0', '2 <', 'x'.repeat(15)),
    maxLength: 40,
    size: 'max',
  });
  fc.assert(
    fc.property(stream, sizes, (bytes, split) => void expect(cut(bytes, split)).toEqual(cut(bytes))),
    { numRuns: rounds(500, 5000) },
  );
});
