import fc from 'fast-check';
import { expect, it } from 'vitest';
import { TimeParser } from '../../../src/lib/parsers/time/time.js';
import { rounds } from '../../support/rounds.js';

function parse(text: string): bigint | undefined {
  const parser = new TimeParser();
  const bytes = Buffer.from(`1${text}00`);
  return parser.parse(bytes, 1, bytes.length - 2) ? parser.nanos : undefined;
}

const base = BigInt(Date.UTC(2024, 8, 20, 10, 20, 30)) * 1_000_000n;

it.each([
  ['2024-09-20T10:20:30Z', 0n],
  ['2024-09-20 10:20:30', 0n],
  ['2024-09-20 10:20:30,123', 123_000_000n],
  ['2024-09-20t12:20:30.123456789123+02', 123_456_789n],
  ['2024-09-20T04:50:30-0530', 0n],
  ['2024-09-20T10:19:60Z', -30_000_000_000n],
  ['2024-09-20 12:20:30.123456789 +0200 CEST m=+0.000012', 123_456_789n],
  ['2024/09/20 10:20:30', 0n],
  ['20/Sep/2024:03:20:30 -0700', 0n],
  ['Fri, 20 Sep 2024 10:20:30 GMT', 0n],
  ['1726827630', 0n],
  ['1726827630.123456789', 123_456_789n],
  ['1.726827630123e9', 123_000_000n],
  ['1.726827630123E+12', 123_000_000n],
  ['1726827630123.5', 123_500_000n],
  ['1726827630123456', 123_456_000n],
  ['1726827630123456789', 123_456_789n],
  ['0', -base],
  ['-1.5', -base - 1_500_000_000n],
])('reads %s', (text, nanos) => {
  expect(parse(text)).toBe(base + nanos);
});

it.each([
  ...['', '-', 'now', '1e', '1e999', '12:30', '9999999999', '17268276301234567890', '01/02/2024'],
  ...['2023-02-29T00:00:00Z', '2024-09-20T10:20:30.', '2024-09-20T10:20:30+25:00', '0001-01-01T00:00:00Z'],
])('finds no time in "%s"', (text) => {
  expect(parse(text)).toBeUndefined();
});

it('agrees with Date on every day and offset', () => {
  const times = fc.integer({ min: -9e12, max: 9e12 });
  const property = fc.property(times, fc.nat(999_999), fc.integer({ min: -1439, max: 1439 }), (ms, nanos, offset) => {
    const zone = (offset < 0 ? '-' : '+') + new Date(Math.abs(offset) * 60_000).toISOString().slice(11, 16);
    const local = new Date(ms + offset * 60_000).toISOString().slice(0, -1);
    expect(parse(local + String(nanos).padStart(6, '0') + zone)).toBe(BigInt(ms) * 1_000_000n + BigInt(nanos));
  });
  fc.assert(property, { numRuns: rounds(500, 5000) });
});

it('loses no digit of a count of nanoseconds', () => {
  const property = fc.property(fc.bigInt(10n ** 16n, 9n * 10n ** 18n), fc.constantFrom(1n, -1n), (nanos, sign) => {
    expect(parse(String(sign * nanos))).toBe(sign * nanos);
  });
  fc.assert(property, { numRuns: rounds(300, 3000) });
});
