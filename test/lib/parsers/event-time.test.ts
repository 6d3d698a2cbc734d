import { describe, expect, it } from 'vitest';
import { namesUtc } from '../../../src/lib/parsers/common/log-clock.js';
import { absurdTime, EventTimeFinder } from '../../../src/lib/parsers/event-time/finder.js';
import { findTimeZone } from '../../../src/lib/parsers/time/time-zone.js';

const nowMs = Date.parse('2026-12-28T12:00:00Z');
const six = '2026-03-14T06:00:00.000Z';
const sixAndMs = '2026-03-14T06:00:00.120Z';
const finderOf = ({ zone = 'UTC', ...options } = {}) =>
  new EventTimeFinder({ nowMs, zone: findTimeZone(zone), ...options });

/** The digits around the line show whether the finder keeps to its range. */
function timeOf(line, finder = finderOf(), method: 'findInLine' | 'readValue' = 'findInLine') {
  const bytes = Buffer.from(`9${line}9`);
  return finder[method](bytes, 1, bytes.length - 1)
    ? new Date(Number(finder.nanos / 1_000_000n)).toISOString()
    : finder.problem;
}

function timesOf(lines: string[], options = {}) {
  const finder = finderOf(options);
  return lines.map((line) => timeOf(line, finder));
}

describe('the time of a line', () => {
  it.each([
    '2026-03-14T06:00:00Z paid',
    '\ufeff2026-03-14 06:00:00 paid',
    '2026/03/14 06:00:00 [error] 7#7: paid',
    '[2026-03-14T07:00:00+01:00] shop.ERROR: paid',
    '[2026-03-14 01:00:00 -0500] [7] [INFO] paid',
    '2026-03-14 09:00:00 +03 [7] LOG:  paid',
    '2026-03-14 07:00:00 CET [7] LOG:  paid',
    '2026-03-14 09:00:00 +03 shop LOG:  paid',
    '2026-03-14 11:30:00 GMT+5:30 paid',
    '2026-03-14T11:20:00+05:20 paid',
    '2026-03-14 08:00:00 (UTC+02:00) paid',
    '2026-03-14 06:00:00-12-INFO',
    'Mar 14 06:00:00 pm-01 shop[7]: paid',
    'Mar 14 06:00:00 pm.example.com shop[7]: paid',
    '13/03/2026 11:00:00 p. m. -07:00 paid',
    '=ERROR REPORT==== 14-Mar-2026::06:00:00 ===',
    '192.0.2.7 - CN=till [14/Mar/2026:06:00:00 +0000] "GET / HTTP/1.1" 200',
    'till.example.com ident user [14/Mar/2026:06:00:00 +0000] "GET / HTTP/1.1" 200',
    '2026-03-14 06:00:00 -12 degrees',
    '2026-03-14 06:00:00-1234-INFO',
    '2026-03-14 06:00:00 WEST-1 paid',
    '2026-03-14 06:00:00,42,paid',
    '2026-03-14 06:00:00,192.0.2.7,paid',
    '2026-03-14\t06:00:00\tFRA',
    '2026-03-14  6:00:00 0 [Note] paid',
    '2026-03-14 06:00 paid',
    '2026-03-14 06:00:00 INFO paid time=35 until 2020-01-01 00:00:00',
    '[GIN] 2026/03/14 - 06:00:00 | 200',
    '\x1b[90m2026-03-14T06:00:00Z\x1b[0m INF paid',
    '07:00:00 shop.1 | 2026-03-14 06:00:00 paid',
    'shop-1  | 2026-03-14 06:00:00 paid',
    'shop.log.2026-03-15_00:00:00 2026-03-14 06:00:00 paid',
    '192.0.2.7 - ann [14/Mar/2026:07:00:00 +0100] "GET /?from=2020-01-01T00:00:00 HTTP/1.1" 200',
    '[Sat Mar 14 06:00:00 2026] [notice] paid',
    'Sat Mar 14 07:00:00 CET 2026 paid',
    'Sat, 14 Mar 2026 06:00:00 GMT paid',
    'Mar 14 06:00:00 till shop[7]: paid',
    '<14>1 2026-03-14T06:00:00Z till shop - - - paid',
    'Mar 14, 2026 6:00:00\u202fAM shop.Till pay',
    '[14-Mar-2026 07:00:00 Europe/Berlin] PHP Warning: paid',
    '3/14/2026 6:00:00 AM,paid',
    '14.03.2026 06:00:00 paid',
    '[03.14 06:00:00] paid',
    '260314 060000 7 INFO paid',
    '20260314T060000Z paid',
    '[1773468000] SERVICE ALERT',
    '- 1773468000 till Mar 13 22:00:00 paid',
    '1234567890 2026-03-14 06:00:00 paid',
    'Started GET "/?a=b" for 192.0.2.7 at 2026-03-14 06:00:00 +0000',
    'level=info msg="due 2020-01-01 00:00:00" ts=2026-03-14T06:00:00Z',
    'time="2026-03-14 06:00:00" level=info',
    'time=2026-03-14 06:00:00 level=info',
    'date=2026-03-14 time=08:00:00 tz="+0200" action=deny',
    '{"level":30,"time":1773468000000}',
    '{"order":{"time":"2020-01-01T00:00:00Z"},"@t":"2026-03-14T06:00:00Z"}',
    '{"time":0.25,"ts":1773468000}',
    '{"__REALTIME_TIMESTAMP":"1773468000000000"}',
    '{"t":{"$date":"2026-03-14T06:00:00.000+00:00"}}',
    '{"datetime":{"date":"2026-03-14 07:00:00.000000","timezone_type":3,"timezone":"Europe/Berlin"}}',
    '{"text":"paid","record":{"elapsed":{"seconds":1},"time":{"timestamp":1773468000.0}}}',
    '{"time":"2026-03-14T06:00:00Z","msg":"cut sho',
    'shop-1  | {"time":1773468000}',
  ])('is found in %j', (line) => expect(timeOf(line)).toBe(six));

  it.each([
    '2026-03-14 06:00:00,120 INFO paid',
    '2026-03-14T08:00:00,12+02:00 paid',
    'INFO  [main] 2026-03-14 06:00:00,120 Till.java:7 - paid',
    'I, [2026-03-14T06:00:00.120000 #7]  INFO -- : paid',
    'E0314 06:00:00.120000       1 till.go:12] paid',
    '03-14 06:00:00.120  1702  2395 D Till: paid',
    '7:M 14 Mar 2026 06:00:00.120 * paid',
    '20260314-6:0:0:120|paid',
    '  812:20260314:060000.120 paid',
    '2026-03-14-06.00.00.120000 paid',
    '1773468000.120     35 192.0.2.7 TCP_MISS/200',
    'type=LOGIN msg=audit(1773468000.120:7): pid=7',
    '{"ts":1.77346800012e9}',
    '{"instant":{"epochSecond":1773468000,"nanoOfSecond":120000000}}',
  ])('has the fraction of %j', (line) => expect(timeOf(line)).toBe(sixAndMs));

  it.each([
    '',
    'user 1234567890 paid order 20260314060000',
    'the certificate expired on Sat, 14 Mar 2026 06:00:00 GMT',
    'java.lang.IllegalStateException: 2020-01-01T00:00:00Z',
    "WHERE paid > '2020-01-01 00:00:00'",
    '    "time": "2020-01-01T00:00:00Z",',
    '\tat shop.Till.pay(Till.java:12)',
    'wrote /backup/2020-01-01T00:00:00.tar',
    '64 bytes from 192.0.2.7: time=0.3 ms',
    'oid 1.3.6.1.10.11.12',
    'score 3/4 10:30',
    '00:11:22:33:44:55 is up',
    '{"t":"text","record":1234567890}',
  ])('is not in %j, which takes the time before it', (line) => {
    expect(timesOf([line, `${six} failed`, line])).toEqual([undefined, six, six]);
  });

  it.each([
    ['03/04/2026 06:00:00 paid', 'ambiguous; give its order, dmy or mdy'],
    ['17/06/09 06:00:00 paid', 'dmy or ymd'],
    ['2026-03-14 06:00:00 CST paid', 'set the time zone'],
    ['2026-02-30 06:00:00 paid', 'does not exist'],
    ['2026-03-14 25:00:00 paid', 'does not exist'],
    ['2026-03-14 06:xx paid', 'cannot be read'],
    ['14. März 2026 06:00:00 paid', '"14. März 2026 06:00:00" cannot be read'],
    ['Okt 14 06:00:00 till shop[7]: paid', 'cannot be read'],
    ['2026年3月14日 06:00:00 paid', 'cannot be read'],
    ['192.0.2.7 - - [14/Okt/2026:06:00:00 +0000] "GET /"', 'cannot be read'],
    ['07:00:00.120 [main] INFO paid', 'cannot be read'],
    ['[07:00:00 INF] Order 2020-01-01 10:00:00', 'cannot be read'],
    ['Sat Mar 14 11:45:00 XYT 2020 paid', 'set the time zone'],
    ['1970-01-01 00:00:07 booting', 'before 1980'],
    ['{"time":"0001-01-01T00:00:00Z"}', 'before 1980'],
    ['{"time":"9999-12-31T00:00:00Z"}', 'two days ahead'],
    ['ts=12 msg=paid', 'field ts: the time 1970-01-01T00:00:12.000Z is before 1980'],
    ['{"time":"teatime"}', 'field time: the time "teatime" cannot be read'],
  ])('is not guessed in %j, nor in its continuation', (line, problem) => {
    expect(timesOf([`${six} paid`, line, '  more'])).toEqual([six, expect.stringContaining(problem), undefined]);
  });

  it('takes the order of a date from the option, from earlier dates, or from the present', () => {
    const line = '03/04/2026 06:00:00';
    const [april, march] = ['2026-04-03T06:00:00.000Z', '2026-03-04T06:00:00.000Z'];
    expect(timesOf([line, six, '03/14/2026 06:00:00'], { mode: 'dmy' })).toEqual([
      april,
      six,
      expect.stringContaining('order dmy'),
    ]);
    expect(timesOf(['02/28/2026 06:00:00', line])[1]).toBe(march);
    expect(timesOf(['28/02/2026 06:00:00', line])[1]).toBe(april);
    expect(timesOf(['28/02/2026 06:00:00', '02/28/2026 06:00:00', line])[2]).toContain('ambiguous');
    expect(timesOf([line], { nowMs: Date.parse(april) })).toEqual([april]);
  });

  it('applies the zone only where the line names none, or an ambiguous one', () => {
    const lines = ['2026-03-14 14:00:00', six, '2026-03-14 14:00:00 CST', '1773468000 paid'];
    expect(timesOf(lines, { zone: 'Asia/Shanghai' })).toEqual([six, six, six, six]);
  });

  it.each(['09:00:00 +03', '17:00:00 +11', '11:45:00 NPT'])('reads the year that `date` writes behind %s', (clock) => {
    expect(timesOf([`Sat Mar 14 ${clock} 2020 paid`], { zone: 'Asia/Kathmandu' })).toEqual([
      '2020-03-14T06:00:00.000Z',
    ]);
  });

  it('follows a log through the hour that clocks show twice', () => {
    const lines = ['02:10', '02:50', '02:49', '02:05', '02:40', '03:00'].map((clock) => `2026-10-25 ${clock}:00`);
    const clocks = timesOf(lines, { zone: 'Europe/Berlin' }).map((time) => time.slice(11, 16));
    expect(clocks).toEqual(['00:10', '00:50', '00:49', '01:05', '01:40', '02:00']);
  });

  it('takes a missing year from when the file was written', () => {
    const finder = finderOf();
    finder.writtenMs = Date.parse('2022-01-02');
    const days = ['Dec 31', 'Jan  1', 'Feb 29'].map((day) => timeOf(`${day} 06:00:00 till`, finder).slice(0, 10));
    expect(days).toEqual(['2021-12-31', '2022-01-01', '2020-02-29']);
  });

  it('continues to the nanosecond in another finder, but not for ever', () => {
    const [first, second] = [finderOf(), finderOf()];
    timeOf('2026-03-14T06:00:00.123456789Z failed', first);
    second.previous = first.previous;
    timeOf('  more', second);
    expect(second.nanos).toBe(1773468000123456789n);
    second.nowMs += 3_600_000;
    expect(timeOf('  more', second)).toBeUndefined();
  });

  it('hands the order of dates on to another finder', () => {
    const [first, second] = [finderOf(), finderOf()];
    timeOf('14/03/2026 06:00:00', first);
    second.memory = structuredClone(first.memory);
    expect([timeOf('  more', second), timeOf('03/04/2026 06:00:00', second)]).toEqual([
      six,
      '2026-04-03T06:00:00.000Z',
    ]);
  });

  it.each(['', '\r'])('is the same for lines that end in %j', (end) => {
    const lines = ['id,created,time', '1,2020-01-01 00:00:00,2026-03-14 06:00:00', '2026-03-14 17:00:00 +11'];
    expect(timesOf(lines.map((line) => line + end))).toEqual([undefined, six, six]);
  });

  it('does not pass from one JSON event to the next', () => {
    expect(timesOf([`{"time":"${six}"}`, '{"msg":"paid"}'])).toEqual([six, undefined]);
  });
});

/** Gives each line's time, followed by `?` if it is marked. */
function judged(lines: string[], options = {}): string[] {
  const finder = finderOf(options);
  return lines.map((line) => {
    const time = timeOf(line, finder);
    return `${/^\d{4}-/.test(time ?? '') ? time : ''}${finder.problem === undefined ? '' : '?'}`;
  });
}

describe('a time is right or marked', () => {
  it.each([
    ['Asia/Manila', '2026-03-14 14:00:00 PST [71] LOG:  paid'],
    ['Asia/Shanghai', '2026-03-13 22:00:00 PST paid'],
    ['America/Havana', '2026-03-14 02:00:00 CDT paid'],
    ['America/New_York', '2026-03-14 01:00:00 CDT paid'],
    ['Asia/Riyadh', 'Sat Mar 14 09:00:00 AST 2026 paid'],
    ['Europe/Berlin', '2026-03-14 14:00:00 SGT paid'],
    ['UTC', '2026-03-14 07:00:00 MEZ paid'],
    ['UTC', '2026-03-14 07:00:00 (CET) paid'],
    ['America/Lima', '2026-03-14 01:00:00 PET paid'],
    ['Europe/Berlin', '<Mar 14, 2026, 7:00:00 AM Central European Standard Time> paid'],
    ['Europe/Berlin', '14.03.2026 07:00:00 Mitteleuropäische Zeit paid'],
    ['Asia/Tokyo', '2026/03/14 15:00:00 日本標準時 paid'],
    ['Europe/Berlin', '2026-03-14 06:00:00 Coordinated Universal Time paid'],
    ['UTC', '2026-03-14 06:00:00 Response Time is long'],
    ['UTC', '2026-03-14 06:00:00 GET /'],
    ['UTC', '2026-03-14 06:00:00 INFO Using Eastern Standard Time'],
    ['Asia/Tokyo', 'Mar 14, 2026 3:00:00 nachm. org.shop.Main start'],
    ['Asia/Tokyo', 'Mar 14, 2026 3:00:00 下午 org.shop.Main start'],
    ['Asia/Tokyo', '14 Mar 2026, 3:00:00 PTG INFO paid'],
    ['Asia/Tokyo', '14.3.2026, 3:00:00 e pasdites INFO paid'],
    ['America/Chicago', '14 Mar 2026, 1:00:00 PG INFO paid'],
    ['America/Denver', '14 Mar 2026, 12:00:00 PG INFO paid'],
    ['Asia/Dhaka', '2026-03-14 12:00:00 PG INFO paid'],
    ['UTC', '2026-03-14 6:00:00 main INFO paid'],
    ['UTC', 'Mar 14, 2026 6:00:00 VORM. org.shop.Main start'],
    ['Asia/Tokyo', '{"time":"2026-03-14 3:00:00 午後"}'],
    ['UTC', 'level=info time=2026-03-14 3:00:00 pm JST msg=paid'],
    ['UTC', 'time=2026-03-14 14:00:00 +08:00 msg=paid'],
    ['Europe/Berlin', '{"UtcTime":"2026-03-14 06:00:00"}'],
    ['UTC', '14 Mar 06:00:00 ntpd[812]: Listen normally on 2 lo'],
    ['UTC', '1:M 14 Mar 06:00:00.000 * Ready to accept connections'],
    ['UTC', '14-Mar 06:00:00:000 backup starts'],
    ['UTC', 'Sat 14 Mar 06:00:00 GMT 2026'],
    ['UTC', '{"time":"14 Mar 06:00:00"}'],
    ['UTC', '14 Mar 26 06:00:00 paid'],
    ['UTC', '14 Mar 26:06:00:00 paid'],
    ['UTC', '14/Mar/26:06:00 paid'],
    ['UTC', 'Mar 14, 2026 6:00:00 SEVERE disk full'],
    ['UTC', 'Mar 14, 2026 6:00:00 server started'],
  ])('in %s, %j is read', (zone, line) => expect(judged([line], { zone })).toEqual([six]));

  it.each([
    ['UTC', '<Mar 14, 2026, 7:00:00 AM Central European Standard Time> paid'],
    ['Europe/Berlin', '2026-03-14 06:00:00 Pacific Standard Time paid'],
    ['Europe/Berlin', 'Sat Mar 14 11:45:00 XYT 2026 paid'],
    ['UTC', '2026-03-14 06:00:00 PET created'],
    ['UTC', 'Mar 14, 2026 6:00:00 em org.shop.Main start'],
    ['UTC', '14-3月-2026 18:00:00.585 INFO paid'],
    ['UTC', '3月 14, 2026 6:00:00 下午 org.shop.Main start'],
    ['UTC', '2026年3月14日 18時00分00秒 paid'],
    ['UTC', '3/14/2026 오후 6:00:00 paid'],
    ['UTC', 'sábado, 14 de marzo de 2026 18:00:00 paid'],
    ['UTC', 'INFO  14 марта 2026 г. 18:00:00 paid'],
    ['UTC', 'Mar 14, 2026 6:00:00 EM shop'],
    ['UTC', 'Mar 14, 2026 6:00:00 PĒCPUSDIENĀ Main start'],
    ['UTC', 'Mar 14 06:00:00.775 PSTDST: %LINEPROTO-5-UPDOWN: down'],
    ['Europe/Berlin', '*Mar 14 06:00:00.775 EDST: %LINK-3-UPDOWN: down'],
  ])('in %s, %j is marked', (zone, line) => {
    expect(judged(['2026-03-13T06:00:00Z up', line], { zone })[1]).toMatch(/\?$/);
  });

  it.each(['Thu 14 Mar 07:00:00 CET 2019', 'Do 14. Mar 07:00:00 CET 2019', '14 mar. 06:00:00 2019'])(
    'the year of %j stands after the time of day',
    (line) => expect(judged([line])).toEqual([six.replace('2026', '2019')]),
  );

  it.each([
    'Last-Modified: Tue, 15 Nov 2016 08:12:31 GMT',
    'Last-Modified: Thu, 01 Jan 1970 00:00:00 GMT',
    'next run 2026-03-14 18:00:00',
    '7 | 2019-01-01 00:00:00',
    '7,2026-03-13 23:00:00,open',
    '2019-01-01 00:00:00 | 7',
    '{"id":7,"timestamp":"2019-01-01T00:00:00Z"}',
  ])('the line %j of a message has the time of its entry', (line) => {
    for (const first of ['2026-03-14 06:00:00 failed:', 'ERROR [main] 2026-03-14 06:00:00 failed:'])
      expect(judged([first, line, 'more', line])).toEqual([six, `${six}?`, six, `${six}?`]);
  });

  it.each([
    '[GIN] 2026/03/14 - 06:00:00 | 200',
    'shop-1  | 2026-03-14 06:00:00 paid',
    'shop: 2026-03-14 06:00:00 INFO paid',
    '192.0.2.7 - - [14/Mar/2026:06:00:00 +0000] "GET / HTTP/1.1" 200',
    'Sat Mar 14 06:00:00 2026 paid',
    '{"time":"2026-03-14T06:00:00Z"}',
  ])('%j begins an entry among lines of another format', (line) => {
    expect(judged(['2026-03-14 01:00:00 up', line])[1]).toBe(six);
  });

  it.each([
    ['api-1  | 2026-03-20 06:00:00 INFO up', 'db-1   | 2026-03-14 06:00:00.000 UTC [1] LOG:  ready'],
    ['api  | 2026-03-14 07:00:00 INFO up', 'db   | 2026/03/14 06:00:00 [notice] ready'],
    ['[pod/api/api] 2026-03-20 06:00:00 INFO up', '[pod/db/db] 2026-03-14 06:00:00 ready'],
    ['api.log:2026-03-20 06:00:00 INFO up', 'db.log:2026-03-14 06:00:00 ready'],
    ['1,2026-03-14 01:00:00,ERROR', '2,2026-03-14 06:00:00,open'],
    ['2026-03-20 06:00:00;ERROR;1', '2026-03-14 06:00:00;open;2'],
  ])('below %j, the line %j has its own time', (...lines) => expect(judged(lines)[1]).toBe(six));

  it('keeps the time of a message that begins with the abbreviation of a zone', () => {
    expect(judged(['2026-03-14 06:00:00 SST file written'])).toEqual([`${six}?`]);
  });

  it.each([
    ...['UtcTime', 'time_utc', 'TIMEUTC', 'Time (GMT)', 'Time (UTC+00:00)', 'post_date_gmt'].map((name) => [
      name,
      true,
    ]),
    ...['OUTCOME_TIME', 'outcome', 'Time (UTC+8)', 'gmt_create', 'gmtModified'].map((name) => [name, false]),
  ])('whether the field %s is in UTC: %s', (name, isUtc) => expect(namesUtc(name as string)).toBe(isUtc));

  it('marks the repeated hour until the log shows which pass it is in', () => {
    const passes = (clocks: string[], day = '2026-10-25', zone = 'Europe/Berlin'): string[] =>
      judged(
        clocks.map((clock) => `${day} ${clock}:00`),
        { zone },
      ).map((time) => time.slice(11, 16) + time.slice(24));
    expect(passes(['01:50', '02:10', '02:55', '02:05'])).toEqual(['23:50', '00:10', '00:55', '01:05']);
    expect(passes(['02:10', '02:55', '02:05', '03:00'])).toEqual(['00:10?', '00:55?', '01:05', '02:00']);
    expect(passes(['00:30', '02:30'])).toEqual(['22:30', '00:30?']);
    expect(passes(['01:10', '01:55', '01:35'], '2026-04-05', 'Australia/Lord_Howe')).toEqual([
      '14:10',
      '14:55',
      '15:05',
    ]);
  });

  it('reads a format in the zone that it defines', () => {
    const iis = ['#Fields: date time s-ip cs-method', '2026-03-14 06:00:00 ::1 GET'];
    const firewall = ['#Fields: date time action src-ip', '2026-03-14 07:00:00 DROP ::1'];
    const table = ['id,Time (UTC)', '1,2026-03-14 06:00:00'];
    for (const lines of [iis, firewall, table]) expect(judged(lines, { zone: 'Europe/Berlin' })).toEqual(['', six]);
  });

  it('follows a changed header, or marks the rows below it', () => {
    const [early, late] = ['2020-01-01 00:00:00,2026-03-14 06:00:00', '2026-03-14 06:00:00,2020-01-01 00:00:00'];
    const times = judged(['größe,time', early, 'time,größe', late, 'created,when', early]);
    expect([times[1], times[3], times[5]]).toEqual([six, six, expect.stringMatching(/\?$/)]);
  });
});

describe('the value of a time field', () => {
  it.each([
    '20260314060000',
    '20260314060000000',
    '1773468000000000000',
    '14.03.2026 06:00:00',
    'Mar 14 06:00:00',
    '2026-03-14T07:00:00+01:00[Europe/Paris]',
    '2026-03-14T06:20:00+00:20',
    '2026-03-14 07:00:00 +0100 CET m=+0.1',
    'Sat Mar 14 2026 07:00:00 GMT+0100 (Central European Standard Time)',
    '/Date(1773468000000)/',
    '{"seconds":1773468000}',
  ])('is read from %j', (text) => expect(timeOf(text, finderOf(), 'readValue')).toBe(six));

  it.each(['', 'null', '2026-03-14 06:00:00 XYZ', '06:00:00', 'x'.repeat(500)])('is not read from %j', (text) => {
    expect(timeOf(text, finderOf(), 'readValue')).toContain('cannot be read');
  });

  it('is absurd in the wrong unit', () => {
    expect(absurdTime(BigInt(nowMs), nowMs)).toContain('before 1980');
    expect(absurdTime(BigInt(nowMs) * 1_000_000n, nowMs)).toBeUndefined();
  });
});

it('a lone brace is an event of its own, whatever follows it in the buffer', () => {
  const finder = finderOf();
  const dated = Buffer.from('{"ts":1600000000}');
  expect(finder.findInLine(dated, 0, dated.length)).toBe(true);
  expect(finder.findInLine(Buffer.from("{'"), 0, 1)).toBe(false);
});

it.each(['14 Mar 2026, 3:00:00 alasiri INFO a', '[2026-03-14 3:00:00 CH] WARN a', '14 Mar 2026, 11:00:00 म.उ. INFO a'])(
  'an unknown word that may stand for PM marks %j',
  (text) => {
    const finder = new EventTimeFinder({ nowMs: Date.UTC(2026, 2, 15) });
    finder.findInLine(Buffer.from(text), 0, Buffer.byteLength(text));
    expect(finder.problem).toContain('12 hours');
  },
);

it.each(
  'am ar ar-EG az bg bn cs cy da de el es eu fa fi fr fr-CA he hi hu id ja ko lv mn mr my ne pl ps pt ru si sq ta th tr uk ur vi yo zh zu'.split(
    ' ',
  ),
)('every date that the locale %s writes is read or marked', (locale) => {
  const atMs = Date.UTC(2026, 2, 14, 15, 4);
  for (const dateStyle of ['short', 'medium', 'long', 'full'] as const)
    for (const timeStyle of ['short', 'medium'] as const) {
      const line = `${new Intl.DateTimeFormat(locale, { dateStyle, timeStyle, timeZone: 'UTC' }).format(atMs)} INFO paid`;
      expect(judged([six, line])[1], line).toMatch(/\?$|^2026-03-14T15:04:00.000Z$/);
    }
});

it.each(['Sa 14. Mär 15:04:05 CET 2026 paid', '14 mars 15:04:05 gate sshd: up', 'marzo 14 15:04:05 paid'])(
  'the foreign date of %j is marked',
  (line) => expect(judged([six, line])[1]).toBe('?'),
);

it.each([
  'connect to 10.0.0.1:22 failed',
  'version 1.2.3 took 12.50 s',
  'In 2024 we sold 3 items for about 12.50',
  'Größe 12 von 2026 Bytes',
  'retry 3 at 12:00:01',
  'Processed 12 of 2000 rows in 1.25 s',
  'Обработано 12 из 2000 строк за 1.25 с',
  'Epoch 3/2000 loss 0.25',
  'Downloaded 3 of 2048 files in 00:12',
  'Job 7 took 00:01:23',
  'numpy 1.26.4 2.10.0 wheel',
  'nginx 1.25.3 ports 80:80',
])('%j has no date, and continues its entry', (line) => expect(judged([six, line])).toEqual([six, six]));
