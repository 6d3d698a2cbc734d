import fc from 'fast-check';
import { expect, test } from 'vitest';
import { encodingNamed } from '../../../src/lib/content/encoding.js';
import { LineReader } from '../../../src/lib/content/line-reader.js';
import type { LineReaderOptions } from '../../../src/lib/content/line-reader.js';

type Line = Pick<LineReader, 'offset' | 'oversizeBytes' | 'warning'> & { bytes: Buffer };

function read(content: Buffer, options: Partial<LineReaderOptions> = {}, size = 1, offset = 0): Line[] {
  const start = { offset, head: content.subarray(0, Math.min(offset, 8)), tail: content.subarray(0, offset) };
  const reader = new LineReader({ lineBytesMax: 1000, ...options }, start);
  const lines: Line[] = [];
  const take = ({ buffer, start, end, offset, oversizeBytes, warning }: LineReader): number =>
    lines.push({ bytes: Buffer.from(buffer.subarray(start, end)), offset, oversizeBytes, warning });
  for (let at = offset; at < content.length; at += size) {
    reader.push(content.subarray(at, at + size));
    while (reader.next()) take(reader);
  }
  while (reader.finish()) take(reader);
  return lines;
}

const texts = (lines: Line[]): string[] => lines.map(({ bytes }) => bytes.toString());
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

test('UTF-8 and UTF-16 give the same lines in any chunks, also when resumed at the offset of any line', () => {
  // Beside U+0100, U+0A05 makes the bytes of a line feed at an odd position.
  const line = fc.string({ unit: fc.constantFrom('a', '\u0100', '\u0a05', '😀', '\ufeff'), maxLength: 6 });
  const encoders = [
    (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le'),
    (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
    (text: string): Buffer => Buffer.from(text),
  ];
  fc.assert(
    fc.property(
      fc.array(line, { maxLength: 5 }),
      fc.constantFrom(...encoders),
      fc.integer({ min: 1, max: 20 }),
      (lines, encode, size) => {
        const content = encode(lines.map((text) => `${text}\n`).join(''));
        const found = read(content, {}, size);
        expect(texts(found)).toEqual(lines);
        for (const [index, { offset }] of found.entries())
          expect(read(content, {}, size, offset)).toEqual(found.slice(index + 1));
      },
    ),
  );
});

test.each([
  ['cp1252', '\x80 \xe9', '€ é'],
  ['Shift_JIS', '\x93\xfa', '日'],
  ['utf16le', 'a\0', 'a'],
  ['latin1', '\xff\xfea\0', 'a'],
])('%s: %j is %j', (label, content, text) => {
  expect(texts(read(latin1(content), { encoding: encodingNamed(label) }))).toEqual([text]);
});

test('a line that is not valid in its encoding keeps its bytes', () => {
  expect(read(latin1('a\x93\n\x93\xfa\n'), { encoding: 'shift_jis' })).toMatchObject([
    { bytes: latin1('a\x93'), warning: 'invalid-encoding' },
    { bytes: Buffer.from('日'), warning: undefined },
  ]);
  expect(read(latin1('\xff\xfea\0b'))).toMatchObject([
    { bytes: latin1('a\0b'), offset: 5, warning: 'invalid-encoding' },
  ]);
});

test('the limit is that of the converted line, and a cut leaves whole characters', () => {
  expect(read(Buffer.from('\ufeffabcd\n日本\n', 'utf16le'), { lineBytesMax: 4 })).toMatchObject([
    { bytes: Buffer.from('abcd'), oversizeBytes: 0 },
    { bytes: Buffer.from('日'), oversizeBytes: 6, offset: 18 },
  ]);
  expect(texts(read(Buffer.from('a😀\n😀a\n'), { lineBytesMax: 4 }))).toEqual(['a', '😀']);
});

test.each([
  ['a\rb', 'cr-line-ends'],
  ['a\r', undefined],
  ['10%\r20%\n', undefined],
  ['a\0b\0c\0\n\0', 'utf-16-without-mark'],
])('%j: the warning is %s', (content, warning) => {
  expect(read(latin1(content))[0]?.warning).toBe(warning);
});

test.each([
  ['a\rb\r', ['a', 'b']],
  ['a\r\r上b\rc', ['a', '', '上b', 'c']],
  ['\ra\r', ['', 'a']],
  ['line\r'.repeat(50), Array<string>(50).fill('line')],
  [`${'line\r'.repeat(50)}x\n1%\r2%\r3%\n`, [...Array<string>(50).fill('line'), 'x', '1%\r2%\r3%']],
  ['1%\r2%\r3%\ndone\r\n4%\r5%\r6%', ['1%\r2%\r3%', 'done\r', '4%\r5%\r6%']],
  ['\r1%\r2%', ['\r1%\r2%']],
])('the lines of %j, in any chunks and from any line on', (text, lines) => {
  const utf16 = Buffer.from(`\ufeff${text}`, 'utf16le');
  for (const content of [Buffer.from(text), utf16, Buffer.from(utf16).swap16()])
    for (const size of [1, 7, 1000]) {
      const found = read(content, { lineBytesMax: 40 }, size);
      expect(texts(found)).toEqual(lines);
      for (const [index, { offset }] of found.entries())
        expect(texts(read(content, { lineBytesMax: 40 }, size, offset))).toEqual(lines.slice(index + 1));
    }
});

test('a position behind a CR shows the line ends, also where lines are longer than the bytes that are known', () => {
  const start = { offset: 10_000, head: latin1('xxxx'), tail: latin1('xxx\r') };
  const reader = new LineReader({ lineBytesMax: 10_000 }, start);
  reader.push(latin1('next\r'));
  expect([reader.next(), reader.offset]).toEqual([true, 10_005]);
});

test('binary content ends its lines only at LF', () => {
  expect(texts(read(latin1('a\rb\r'), { binary: true }))).toEqual(['a\rb\r']);
});

test('UTF-32 is refused, and binary content is not looked at', () => {
  const content = latin1('\xff\xfe\0\0a\0\0\0');
  expect(() => read(content)).toThrow('UTF-32');
  expect(read(content, { binary: true })).toMatchObject([{ bytes: content, warning: undefined }]);
});
