import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LogClock } from '../../../src/lib/parsers/common/log-clock.js';
import { parseSyslog } from '../../../src/lib/parsers/syslog/parser.js';
import { findTimeZone } from '../../../src/lib/parsers/time/time-zone.js';
import { rounds } from '../../support/rounds.js';

const nanos = (time: string): bigint => BigInt(Date.parse(time)) * 1_000_000n;

function parse(line: string | Buffer, now = '2026-06-01T00:00:00Z', zone = 'UTC') {
  const bytes = Buffer.from(line);
  const clock = Object.assign(new LogClock(findTimeZone(zone), Date.parse(now)), { isLive: true });
  const message = parseSyslog(bytes, { clock });
  return message && { ...message, text: bytes.toString('utf8', message.textStart) };
}

describe('RFC 5424', () => {
  test('gives every field, and the time to the nanosecond', () => {
    const line = '<165>1 2026-03-04T05:06:07.123456789-02:30 web-1 shop 77 PAY [a@1 x="1" x="2"][b] \ufeffpaid 5 €';
    expect(parse(line)).toMatchObject({
      header: 'rfc5424',
      priority: 165,
      timeNanos: nanos('2026-03-04T07:36:07Z') + 123_456_789n,
      ...{ host: 'web-1', app: 'shop', procId: '77', msgId: 'PAY', text: 'paid 5 €' },
      structuredData: [
        ['a@1.x', '1'],
        ['a@1.x', '2'],
        ['b', ''],
      ],
    });
  });

  test('a dash is a missing field, and the text may be missing too', () => {
    const missing = { timeNanos: undefined, host: undefined, app: undefined, procId: undefined, msgId: undefined };
    expect(parse('<0>1 - - - - - -')).toMatchObject({ ...missing, priority: 0, structuredData: [], text: '' });
  });

  test('an escaped bracket, a bare one and a bare backslash stay in their value', () => {
    expect(parse(String.raw`<13>1 - h a - - [e a="x\]y" b="[1]" c="C:\dir\\" d="\"q\""] [text]`)).toMatchObject({
      structuredData: Object.entries({ 'e.a': 'x]y', 'e.b': '[1]', 'e.c': 'C:\\dir\\', 'e.d': '"q"' }),
      text: '[text]',
    });
  });

  test('doubled spaces are skipped in the header and kept in the text', () => {
    expect(parse('<13>1  2026-01-01T00:00:00Z  h  a  1  -  [e  k="v" ]  two  spaces ')).toMatchObject({
      ...{ host: 'h', app: 'a', procId: '1', text: ' two  spaces ' },
      structuredData: [['e.k', 'v']],
    });
  });

  test.each([
    '<13>1 2026-02-30T00:00:00Z h a - - - no such day',
    '<13>1 9999-01-01T00:00:00Z h a - - - beyond 64 bits',
    '<13>1 - h a',
    '<192>1 - h a - - - no such facility',
    'no priority',
    '',
  ])('%j is not parsed', (line) => expect(parse(line)).toBeUndefined());

  test.each(['[e k="never closed] text', 'no structured data', '[Originator@6876 sub=Hostd] text', '-text'])(
    'the header counts, and the text begins with invalid structured data: %s',
    (text) =>
      expect(parse(`<13>1 - h a - - ${text}`)).toMatchObject({ host: 'h', isStructuredDataInvalid: true, text }),
  );

  test('whatever a sender writes is read back', () => {
    const word = fc.string({ unit: fc.constantFrom(...'aZ09@._/é'), minLength: 1 });
    const text = fc.oneof(fc.string(), fc.string({ unit: fc.constantFrom(...'\\"[] =à😀\0\n') }));
    const date = fc.date({ min: new Date(0), max: new Date('2200-01-01'), noInvalidDate: true });
    const message = fc.record({ priority: fc.nat(191), host: word, app: word, procId: word, msgId: word, text });
    fc.assert(
      fc.property(message, date, fc.array(fc.tuple(word, word, text)), (sent, time, parameters) => {
        const data = parameters.map(([id, name, value]) => `[${id} ${name}="${value.replaceAll(/["\\\]]/g, '\\$&')}"]`);
        const header = [time.toISOString(), sent.host, sent.app, sent.procId, sent.msgId, data.join('') || '-'];
        expect(parse(`<${sent.priority}>1 ${header.join(' ')} \ufeff${sent.text}`)).toMatchObject({
          ...sent,
          timeNanos: nanos(time.toISOString()),
          structuredData: parameters.map(([id, name, value]) => [`${id}.${name}`, value]),
        });
      }),
      { numRuns: rounds(200, 2000) },
    );
  });
});

describe('RFC 3164', () => {
  test.each([
    ['<38>Jun  2 03:04:05 gate sshd[41]:  a: b ', 'gate', 'sshd', '41', ' a: b '],
    ['<38>Jun 02 03:04:05 gate postfix/smtpd: text', 'gate', 'postfix/smtpd', undefined, 'text'],
    ['<38> Jun 2 03:04:05  gate  sshd[41]:text', 'gate', 'sshd', '41', 'text'],
    ['<38>Jun  2 03:04:05 sshd[41]: no host', undefined, 'sshd', '41', 'no host'],
    ['<38>Jun  2 03:04:05 fe80::1 cron: text', 'fe80::1', 'cron', undefined, 'text'],
    ['<38>Jun  2 03:04:05 gate http://x has no tag', 'gate', undefined, undefined, 'http://x has no tag'],
    ['<38>Jun  2 03:04:05 {"json": 1}', undefined, undefined, undefined, '{"json": 1}'],
    ['<38>Jun 02 2026 03:04:05: %ASA-6-1: built', undefined, '%ASA-6-1', undefined, 'built'],
    ['<38>2026-06-02T05:04:05+02:00 gate app[1]: RFC 3339 time', 'gate', 'app', '1', 'RFC 3339 time'],
    ['Jun  2 03:04:05 gate kernel: from a file', 'gate', 'kernel', undefined, 'from a file'],
  ])('%s', (line, host, app, procId, text) => {
    const { timeNanos, ...fields } = parse(line)!;
    expect(timeNanos).toBe(nanos('2026-06-02T03:04:05Z'));
    expect([fields.header, fields.host, fields.app, fields.procId, fields.text]).toEqual([
      'rfc3164',
      ...[host, app, procId, text],
    ]);
  });

  test('the first key of JSON text is no tag', () => {
    expect(parse('<38>Jun  2 03:04:05 gate {"a": 1}')).toMatchObject({ host: 'gate', text: '{"a": 1}' });
  });

  test.each(['disk full on sda', '1 apple', 'Foo 12 03:04:05 host a: b', 'backup: Mar  1 00:00:01: done'])(
    'the first word after a priority without a header is no host: %s',
    (text) => expect(parse(`<11>${text}`)).toEqual({ header: 'none', priority: 11, textStart: 4, text }),
  );

  test.each([
    ['Dec 31 23:59:58', '2027-01-01T00:00:03Z', 'UTC', '2026-12-31T23:59:58Z'],
    ['Jan  1 00:00:02', '2026-12-31T23:59:59Z', 'UTC', '2027-01-01T00:00:02Z'],
    ['Feb 29 12:00:00', '2029-01-10T00:00:00Z', 'UTC', '2028-02-29T12:00:00Z'],
    ['Jan  1 05:00:00', '2026-12-31T23:30:00Z', '+05:30', '2026-12-31T23:30:00Z'],
    ['Jul  1 12:00:00.25', '2026-06-01T00:00:00Z', 'Europe/Berlin', '2026-07-01T10:00:00.250Z'],
    ['Mar 29 01:59:59', '2026-06-01T00:00:00Z', 'Europe/Berlin', '2026-03-29T00:59:59Z'],
    ['Mar 29 03:00:00', '2026-06-01T00:00:00Z', 'Europe/Berlin', '2026-03-29T01:00:00Z'],
    ['Nov  1 01:30:00', '2026-11-01T00:00:00Z', 'America/New_York', '2026-11-01T05:30:00Z'],
  ])('%s, received at %s, is in %s %s', (time, now, zone, expected) => {
    expect(parse(`<13>${time} h a: x`, now, zone)?.timeNanos).toBe(nanos(expected));
  });

  test('the local zone is that of the machine, and an unknown one is not found', () => {
    expect(findTimeZone('local')!(Date.UTC(2026, 6, 1, 12))).toBe(new Date(2026, 6, 1, 12).getTime());
    expect(findTimeZone('Europe/Atlantis')).toBeUndefined();
  });
});

test('a damaged message never throws, and its text lies within it', () => {
  const samples = ['<13>1 2026-01-01T00:00:00.1+01:00 h a 1 m [e k="v\\""] x', '<13>Jan  1 00:00:00.5 h a[1]: x'];
  const edits = fc.array(fc.tuple(fc.nat(60), fc.oneof(fc.nat(255), fc.integer({ min: 48, max: 57 }))), {
    maxLength: 3,
  });
  fc.assert(
    fc.property(fc.constantFrom(...samples), edits, fc.nat(80), (sample, changes, length) => {
      const bytes = Buffer.from(sample).subarray(0, length);
      for (const [at, byte] of changes) bytes[at] = byte;
      expect(parse(bytes, undefined, '+01:00')?.textStart ?? 0).toBeLessThanOrEqual(bytes.length);
    }),
    { numRuns: rounds(500, 5000) },
  );
});

test('a host may be named like a selector that is not its priority, or like a half of the day', () => {
  const timeNanos = nanos('2026-05-06T08:00:00Z');
  expect(parse('<14>May  6 08:00:00 mail.info shop: x')).toMatchObject({ host: 'mail.info', app: 'shop', text: 'x' });
  expect(parse('<19>May  6 08:00:00 mail.info shop: x')).toMatchObject({ host: 'mail.info', doubt: undefined });
  expect(parse('<19>May  6 08:00:00 mail.err shop: x')).toMatchObject({ host: undefined, app: 'shop' });
  const either = parse('<22>May  6 08:00:00 mail.info shop: x');
  expect([either?.host, either?.app, either?.doubt]).toEqual([
    'mail.info',
    'shop',
    expect.stringContaining('facility'),
  ]);
  expect(parse('<14>May  6 08:00:00 PM disk is full')).toMatchObject({ host: 'PM', timeNanos, text: 'disk is full' });
  expect(parse('<14>May  6 14:00:00 PM shop: x')).toMatchObject({ host: 'PM', doubt: undefined });
  const doubted = parse('<14>May  6 08:00:00 PM shop: x');
  expect(doubted).toMatchObject({ host: 'PM', timeNanos });
  expect(doubted?.doubt).toContain('host');
});
