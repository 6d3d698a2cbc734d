import { expect, test } from 'vitest';
import { LogClock } from '../../../src/lib/parsers/common/log-clock.js';
import { timeReader } from '../../../src/lib/parsers/time/time-layout.js';
import { findTimeZone } from '../../../src/lib/parsers/time/time-zone.js';

const berlin = findTimeZone('Europe/Berlin');

function read(layout: string | undefined, text: string): string | undefined {
  const bytes = Buffer.from(`1${text}1`);
  const nanos = timeReader(layout)(
    bytes,
    1,
    bytes.length - 1,
    new LogClock(berlin, Date.parse('2026-01-01T00:10:00Z')),
  );
  if (nanos === undefined) return undefined;
  const fraction = `.${String(nanos % 1_000_000_000n).padStart(9, '0')}`.replace(/\.?0*$/, '');
  return new Date(Number(nanos / 1_000_000n)).toISOString().slice(0, 19) + fraction;
}

test.each([
  ['%Y-%m-%d %H:%M:%S', '2026-01-31 13:00:00', '2026-01-31T12:00:00'],
  ['%F %T', '2026-07-31 14:00:00,123', '2026-07-31T12:00:00.123'],
  ['%FT%T.%f%z', '2026-01-31T12:00:00.1234567891-05:30', '2026-01-31T17:30:00.123456789'],
  ['%FT%T.%3N%:z', '2026-01-31T12:00:00.050Z', '2026-01-31T12:00:00.05'],
  ['%y%m%d%H%M%S', '260131130000', '2026-01-31T12:00:00'],
  ['%A, %B %-d %Y %I:%M %p %Z', 'Saturday, JANUARY 3 2026 12:05 am EST', '2026-01-03T05:05:00'],
  ['%Y年%m月%d日 %k%%', '2026年1月31日  9%', '2026-01-31T08:00:00'],
  ['%Y.%j %R %Z', '2024.366 13:00 CST', '2024-12-31T12:00:00'],
  ['%s', '1769860800.5', '2026-01-31T12:00:00.5'],
  // Clocks show this time twice, and skip the next.
  ['%F %R', '2026-10-25 02:30', '2026-10-25T00:30:00'],
  ['%F %R', '2026-03-29 02:30', '2026-03-29T01:30:00'],
  ['syslog', 'Dec 31 23:59:59', '2025-12-31T22:59:59'],
  ['syslog', 'Jan  1 01:10:01', '2026-01-01T00:10:01'],
  ['syslog', 'Mar  1 01:00:00', '2025-03-01T00:00:00'],
  ['syslog', 'Feb 29 01:00:00', '2024-02-29T00:00:00'],
  ['RFC1123', 'Sat, 31 Jan 2026 12:00:00 GMT', '2026-01-31T12:00:00'],
  ['ansic', 'Sat Jan 31 13:00:00.000001 2026', '2026-01-31T12:00:00.000001'],
  ['unix', '1769860800.25', '2026-01-31T12:00:00.25'],
  ['unix_ms', '1500', '1970-01-01T00:00:01.5'],
  ['unix_us', '1769860800000001', '2026-01-31T12:00:00.000001'],
  ['unix_ns', '1769860800000000001', '2026-01-31T12:00:00.000000001'],
  [undefined, '2026-01-31 13:00:00,5', '2026-01-31T12:00:00.5'],
  [undefined, '2026-01-31T13:00:00Z', '2026-01-31T13:00:00'],
  [undefined, '2026/07/31 14:00:00', '2026-07-31T12:00:00'],
  [undefined, 'Sat, 31 Jan 2026 12:00:00 UTC', '2026-01-31T12:00:00'],
  [undefined, '31/Jan/2026:12:00:00 -0100', '2026-01-31T13:00:00'],
  [undefined, 'Dec 31 13:00:00', '2025-12-31T12:00:00'],
  [undefined, '1769860800123', '2026-01-31T12:00:00.123'],
])('%s reads %s', (layout, text, expected) => {
  expect(read(layout, text)).toBe(expected);
});

test.each([
  ['%F', '2026-02-29'],
  ['%F', '2026-13-01'],
  ['%F', '26-01-31'],
  ['%F', '2026-01-31 x'],
  ['%F %T', '2026-01-31 12:00:'],
  ['%F %z', '2026-01-31 +1'],
  ['%Y %j', '2026 366'],
  ['unix', '1769860800000'],
  ['unix_ms', ''],
  [undefined, '01/02/2026 12:00:00'],
])('%s does not read %j', (layout, text) => {
  expect(read(layout, text)).toBeUndefined();
});
