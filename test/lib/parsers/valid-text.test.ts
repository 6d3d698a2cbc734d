import { isUtf8 } from 'node:buffer';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { textProblemOf } from '../../../src/lib/parsers/common/valid-text.js';
import { rounds } from '../../support/rounds.js';

const problemOf = (bytes: Buffer): string | undefined =>
  textProblemOf(Buffer.concat([Buffer.of(0xff), bytes, Buffer.of(0x80)]), 1, bytes.length + 1);

test('agrees with the runtime on what is UTF-8', () => {
  const part = fc.constantFrom('61', '61626364', '7f', '80', 'c3', 'c3a4', 'e697a5', 'f09f9880', 'eda080', 'ff');
  const property = fc.property(fc.array(part, { maxLength: 6 }), (parts) => {
    const bytes = Buffer.from(parts.join(''), 'hex');
    expect(problemOf(bytes) === undefined).toBe(isUtf8(bytes));
  });
  fc.assert(property, { numRuns: rounds(500, 5000) });
});

test.each(['', 'a', 'ab', 'abc', 'abcd'])(
  'finds UTF-16 after %j, but takes single NULs and holes for text',
  (before) => {
    const wide = Buffer.from('paid', 'utf16le');
    for (const rest of [wide, Buffer.from(wide).swap16()])
      expect(problemOf(Buffer.concat([Buffer.from(before), rest]))).toContain('UTF-16');
    expect(problemOf(Buffer.from(`${before}sh\0-c\0ls\0\0\0\0\0\0\0\0up`))).toBeUndefined();
  },
);
