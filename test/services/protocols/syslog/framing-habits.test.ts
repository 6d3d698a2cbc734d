import fc from 'fast-check';
import { expect, test } from 'vitest';
import { SyslogFramer } from '../../../../src/services/protocols/syslog/framing.js';
import { rounds } from '../../../support/rounds.js';
import { splitBytes } from '../../../support/split-bytes.js';

const bytesMax = 200;
const head = '<14>May  6 08:00:00 till shop: ';
const [a, b] = [`${head}a`, `${head}b`];
const trace = `${head}failed\njava.io.IOException: no\n\tat Till.open`;
const quoting = `${head}got <34>May  6 07:00:00 other su: x`;
const sizes = fc.array(fc.integer({ min: 1, max: 700 }), { minLength: 1 });

/** A number is a silence of so many milliseconds, and null the end of the connection. */
function receive(events: readonly (string | number | null)[], split: readonly number[] = []): string[] {
  const messages: string[] = [];
  const framer = new SyslogFramer(bytesMax, (message, missingBytes, isUnfinished) =>
    messages.push(message.toString() + (missingBytes > 0 ? `+${missingBytes}` : '') + (isUnfinished ? '?' : '')),
  );
  for (const event of events) {
    if (event === null) framer.end();
    else if (typeof event === 'string') for (const chunk of splitBytes(Buffer.from(event), split)) framer.push(chunk);
    else for (let passedMs = framer.pauseMs; passedMs <= event; passedMs += framer.pauseMs) framer.pause();
  }
  return messages;
}

test.each([
  ['NUL ends a first message of several lines', ['<11>a\nb\n12 c\0'], ['<11>a\nb\n12 c']],
  ['a pause tears no message that NUL will end', ['<11>a\0<11>b\n', 3000, 'c\0'], ['<11>a', '<11>b\nc']],
  ['a sender may go over from NUL to line feeds', [`${a}\0${b}\n${a}\n`, 4000], [a, b, a]],
  ['a stack trace stays with its message', [`${trace}\n${a}\n${trace}\r\n`, 250], [trace, a, trace]],
  ['other lines stay single', [`${a}\nplain\n${b}\n`, 250], [a, 'plain', b]],
  ['a quoted header begins no line', [`${quoting}\n${quoting}`, null], [quoting, quoting]],
  ['a quoted header begins no undelimited message', [a + quoting + b, 2000], [a, quoting, b]],
  [
    'priorities alone separate messages',
    ['<12>one<11>a <12> b<12>three', null],
    ['<12>one', '<11>a <12> b', '<12>three'],
  ],
  ['CR alone separates messages', [`${a}\r${b}\r`, null], [a, b]],
  ['a lone message is stored, in doubt only once', [a, 4000, b, 2000], [`${a}?`, b]],
  ['a sender of line feeds may stall within a line', [`${a}\n${head}`, 50_000, 'b\n', 250], [a, b]],
  ['a sender of counts may stall within a frame', [`32 ${head}`, 50_000, 'b', 250], [b]],
  ['text that looks like a count', [`60 <5 ms\n3 <5 ms\n${a}\n`, 250], ['60 <5 ms', '3 <5 ms', a]],
  ['a count that points into the next line', [`20 <5>x\n${a}\n${b}\n`, 250], ['20 <5>x', a, b]],
  ['a count that points beyond all that comes', [`900 <5>x\n${a}\n`, 2000], ['900 <5>x', a]],
  ['a number behind a counted frame', [`32 ${a}404 not found\n${b}\n`, 2000], [a, '404 not found', b]],
  ['a wrong count costs only the header of its message', [`29 ${a}32 ${b}`, 250], [`29 ${a}`, b]],
  ['a counted frame may hold a header', [`65 ${a}\n${b}32 ${a}`, 250], [`${a}\n${b}`, a]],
])('%s', (_, events, expected) => {
  for (const split of [[], [1], [7]]) expect(receive(events, split)).toEqual(expected);
});

const texts = (...units: string[]) =>
  fc.array(
    fc.string({ unit: fc.constantFrom(...'aé日😀 12<', ...units), maxLength: 8 }).map((text) => `${head}${text}7`),
    { maxLength: 20 },
  );
const long = 'x'.repeat(170);

test.each([
  ['LF', texts(long), (text: string) => `${text}\n`],
  ['CR LF', texts(long), (text: string) => `${text}\r\n`],
  ['NUL', texts('\n'), (text: string) => `${text}\0`],
  ['NUL behind long messages', texts(long), (text: string) => `${text}\0`],
  ['nothing', texts(long), (text: string) => text],
  ['nothing behind stack traces', texts('\n  at'), (text: string) => text],
  ['a count of bytes', texts('\n', long), (text: string) => `${Buffer.byteLength(text)} ${text}`],
  ['a count of code points', texts('\n'), (text: string) => `${[...text].length} ${text}`],
  ['a count of UTF-16 units, with LF', texts('\n'), (text: string) => `${text.length + 1} ${text}\n`],
])('messages that are framed by %s arrive, however the bytes are split', (_, messages, frame) => {
  fc.assert(
    fc.property(messages, sizes, (sent, split) => {
      const expected = sent
        .map((text) => Buffer.from(text))
        .map(
          (bytes) =>
            bytes.toString('utf8', 0, bytesMax) + (bytes.length > bytesMax ? `+${bytes.length - bytesMax}` : ''),
        );
      const stream = sent.map(frame).join('');
      expect(receive([stream, null], split)).toEqual(expected);
      expect(receive([stream, 4000], [3]).map((text) => text.replace(/\?$/, ''))).toEqual(expected);
    }),
    { numRuns: rounds(50, 500) },
  );
});

test('a mixture of all habits gives the same messages however it is split, and loses no text without a mark', () => {
  const unit = fc.constantFrom(head, '<14>', '5 ', '33 ', '\n', '\n x', '\r', '\0', 'é', 'x', long);
  fc.assert(
    fc.property(fc.string({ unit, maxLength: 25, size: 'max' }), sizes, (stream, split) => {
      const messages = receive([stream, null]);
      expect(receive([stream, null], split)).toEqual(messages);
      expect(receive([stream, null], [1])).toEqual(messages);
      if (!messages.join().includes('+')) expect(messages.join().match(/x/g)?.length).toBe(stream.match(/x/g)?.length);
    }),
    { numRuns: rounds(200, 2000) },
  );
});
