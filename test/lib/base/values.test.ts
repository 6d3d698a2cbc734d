/** The grammar of docs/reference/values.md. */
import { describe, expect, test, vi } from 'vitest';
import { parseBytes, parseDurationMs } from '../../../src/lib/base/units.js';
import { parseLocalTime } from '../../../src/cli/common/context.js';
import { loadConfiguration } from '../../../src/server/config/index.js';

const refusal = (words: string): object => ({ problem: expect.stringContaining(words) as unknown });
const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];

test.each([
  ['512Mi', 512 * 2 ** 20],
  ['1g', 2 ** 30],
  ['64K', 65_536],
  ['4.1GB', 4_100_000_000],
  ['0.1GiB', 107_374_182],
  ['100 bytes', 100],
  ['0.1', refusal('whole number of bytes')],
  ['0.0001kb', refusal('less than a byte')],
  ['1,5GB', refusal('not a size')],
  ['1constructor', refusal('not a size')],
])('the size %s', (text, expected) => expect(parseBytes(text)).toEqual(expected));

test.each([
  ['10min', 10 * minuteMs],
  ['6m', 6 * minuteMs],
  ['1.1h', 66 * minuteMs],
  ['2 weeks', 14 * dayMs],
  ['1 hour 30 minutes', 90 * minuteMs],
  ['7D', 7 * dayMs],
  ['1y', 365 * dayMs],
  ['1H30M', 90 * minuteMs],
  ['5M30S', 330_000],
  ['500MS', 500],
  ['0', 0],
  ['6M', refusal('M may be minutes or months; write 6min, or days, such as 186d')],
  ['1Y6M', refusal('minutes or months')],
  ['6M15D', refusal('minutes or months')],
  ['6mo', refusal('months differ in length')],
  ['1 month', refusal('months differ in length')],
  ['30', refusal('has no unit')],
  ['1h30', refusal('not a duration')],
  ['0.1ms', refusal('less than a millisecond')],
])('the duration %s', (text, expected) => expect(parseDurationMs(text)).toEqual(expected));

describe('times, on a machine in Berlin', () => {
  const nowMs = Date.UTC(2026, 0, 31, 12);
  const parse = (text: string, zone = 'Europe/Berlin'): unknown => {
    vi.stubEnv('TZ', zone);
    return parseLocalTime(text, nowMs);
  };

  test.each([
    'Sat Jan 31 13:00:00 CET 2026',
    'Sat Jan 31 01:00:00 PM CET 2026',
    'Sat 31 Jan 2026 12:00:00 PM UTC',
    'Sat 31 Jan 12:00:00 GMT 2026',
    'Sat Jan 31 15:00:00 +03 2026',
    'Sat Jan 31 04:00:00 PST 2026',
    'Sat Jan 31 13:00:00 2026',
    'Sat Jan 31 17:30:00 2026 +0530',
    'Sat, 31 Jan 2026 07:00:00 -0500',
    'Sat Jan 31 2026 13:00:00 GMT+0100 (Central European Standard Time)',
    'Sat 2026-01-31 13:00:00 CET',
    'January 31, 2026 1:00 pm',
    '31/Jan/2026:13:00:00 +0100',
    '2026/01/31 13:00:00',
    '2026-01-31 12:00:00.000000001 +0000 UTC',
    '2026-01-31T13:00:00,000000000+01:00',
    '20260131T120000Z',
    '20260131130000',
    '1769860800',
    '@1769860800',
    '1769860800.000123',
    '1769860800000000',
    '1769860800000999999',
    '13:00',
    '12:00Z',
    'today 1:00pm',
    'NOW',
  ])('%s is noon in UTC', (text) => expect(parse(text)).toBe(nowMs));

  test.each([
    ['today', nowMs - 13 * hourMs],
    ['yesterday', nowMs - 37 * hourMs],
    ['Yesterday 18:00', nowMs - 19 * hourMs],
    ['18:00', nowMs + 5 * hourMs],
    ['12:30 am', nowMs - 12.5 * hourMs],
    ['2 hours ago', nowMs - 2 * hourMs],
    ['now-1h', nowMs - hourMs],
    ['20260131', nowMs - 12 * hourMs],
    ['2026-01-31T24:00:00Z', nowMs + 12 * hourMs],
    ['2028-02-29', Date.UTC(2028, 1, 29)],
    ['2026-07-01 12:00', Date.UTC(2026, 6, 1, 10)],
    ['Sun Feb  1 00:00:00 UTC 2026', Date.UTC(2026, 1, 1)],
    ['99999999999999', 99_999_999_999_999],
    ['2026-02-31', refusal('February 2026 has no day 31')],
    ['2026-02-29T10:00Z', refusal('February 2026 has no day 29')],
    ['20261301120000', refusal('no month 13')],
    ['25:00', refusal('no such time of day')],
    ['Mon Jan 31 12:00:00 UTC 2026', refusal('that date is a Saturday')],
    ['2026-03-29 02:30', refusal('local clocks skip that time')],
    ['2026-10-25 02:30', refusal('2026-10-25T00:30:00.000Z or 2026-10-25T01:30:00.000Z')],
    ['Sat Jan 31 12:00:00 IST 2026', refusal('several time zones are called IST')],
    ['2026-01-31 12:00 XYZ', refusal('unknown time zone, XYZ')],
    ['01/02/2026', refusal('either order')],
    ['202601311200', refusal('a date or Unix time')],
    ['6M', refusal('minutes or months')],
  ])('%s', (text, expected) => expect(parse(text)).toEqual(expected));

  test('a zone name with several meanings is taken where one of them is the local zone', () => {
    expect(parse('Sat Jan 31 17:30:00 IST 2026', 'Asia/Kolkata')).toBe(nowMs);
    expect(parse('Sat Jan 31 20:00:00 CST 2026', 'Asia/Shanghai')).toBe(nowMs);
    expect(parse('Sat Jan 31 06:00:00 CST 2026', 'America/Chicago')).toBe(nowMs);
  });

  test('an expiry counts forward', () => expect(parseLocalTime('90d', nowMs, 'future')).toBe(nowMs + 90 * dayMs));
});

test.each([
  ['disk', 'lowWaterMarkBytes', '4.1GB', 4_100_000_000],
  ['wal', 'segmentBytes', '512Mi', 512 * 2 ** 20],
  ['trim', 'delayMs', '1.1h', 66 * minuteMs],
  ['trim', 'delayMs', '10MIN', 10 * minuteMs],
  ['snapshots', 'automatic', 'No', false],
  ['snapshots', 'automatic', '0', false],
  [
    'security',
    'allowInsecureListen',
    'yes',
    ['grpc', 'http', 'links', 'api', 'kafka', 'postgres', 'syslog', 'lumberjack', 'fluent'],
  ],
  ['log', 'level', 'DEBUG', 'debug'],
  ['log', 'level', 'Warning', 'warn'],
])('%s.%s takes %s as a flag, as a variable and in a file', (section, name, text, expected) => {
  const words = `${section}-${name.replaceAll(/[A-Z]/g, '-$&')}`;
  for (const sources of [
    { flags: [`--${words.toLowerCase()}`, text] },
    { environment: { [`LOGBOOM_${words.toUpperCase().replaceAll('-', '_')}`]: text } },
    { file: { path: 'a.yaml', text: `${section}:\n  ${name}: ${text}\n` } },
  ])
    expect(loadConfiguration(sources).configuration).toHaveProperty([section, name], expected);
});
