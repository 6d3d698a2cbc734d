import fc from 'fast-check';
import { expect, test } from 'vitest';
import { bigVarintBytes, readVarint, varintBytes, writeBigVarint, writeVarint } from '../../../src/lib/base/varint.js';

const read = (bytes: ArrayLike<number>, position = 0): number =>
  readVarint(Uint8Array.from(bytes), position, (problem) => new Error(problem));

test.each([
  [0, [0]],
  [127, [0x7f]],
  [300, [0xac, 0x02]],
  [2 ** 32, [0x80, 0x80, 0x80, 0x80, 0x10]],
  [Number.MAX_SAFE_INTEGER, [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x0f]],
])('%i has its known bytes', (value, expected) => {
  const bytes = new Uint8Array(varintBytes(value));
  writeVarint(bytes, 0, value);
  expect([...bytes]).toEqual(expected);
});

test('what is written is read, and numbers and bigints are written alike', () => {
  const edges = Array.from({ length: 53 }, (_, bits) => [2 ** bits - 1, 2 ** bits]).flat();
  for (const value of [...edges, ...fc.sample(fc.maxSafeNat(), { numRuns: 200, seed: 1 })]) {
    const [bytes, big] = [new Uint8Array(12), new Uint8Array(12)];
    expect(writeVarint(bytes, 2, value)).toBe(2 + varintBytes(value));
    expect(writeBigVarint(big, 2, BigInt(value))).toBe(2 + bigVarintBytes(BigInt(value)));
    expect(big).toEqual(bytes);
    expect(read(bytes, 2)).toBe(value);
  }
});

test('a negative bigint takes ten bytes', () => {
  const bytes = new Uint8Array(bigVarintBytes(-1n));
  writeBigVarint(bytes, 0, -1n);
  expect([...bytes]).toEqual([...Array<number>(9).fill(0xff), 1]);
});

test.each([
  ['cut short', []],
  ['cut short', [0x80]],
  ['padded', [0x81, 0]],
  ['too large', [...Array<number>(7).fill(0x80), 0x10]],
  ['too large', [...Array<number>(8).fill(0x80), 1]],
])('a number that is %s is refused: %j', (problem, bytes) => {
  expect(() => read(bytes)).toThrow(problem);
});
