import { expect, test } from 'vitest';
import { entryBytes, syslogFormat, writeSyslogEntry } from '../../../../src/services/protocols/syslog/format.js';
import { decodeRecords } from '../../../support/ingest.js';

const peer = '192.0.2.1';
const nanos = (time: string): bigint => BigInt(Date.parse(time)) * 1_000_000n;
/** In the listener's zone it is 08:00, and in seconds since 1970 it is 1778047200. */
const six = nanos('2026-05-06T06:00:00Z');

function decode(text: string, now = '2026-05-06T20:30:00Z', timeZone = '+02:00') {
  const entry = { message: Buffer.from(text), missingBytes: 0, peer };
  const body = Buffer.alloc(entryBytes(entry));
  writeSyslogEntry(entry, body, 0);
  const record = decodeRecords(syslogFormat, body, { timeZone, nowMs: Date.parse(now) }).records[0]!;
  return { ...record, host: record.labels['host'], mark: record.attributes['parse_error'] };
}

test.each([
  ['IOS', '<187>41: gw1: May  6 06:00:00.000 UTC: %LINK-3-UPDOWN: x'],
  ['IOS with two counters', '<187>41: gw1: 000039: *May  6 2026 02:00:00 EDT: %LINK-3-UPDOWN: x'],
  ['IOS debug output', '<191>41: gw1: .May  6 08:00:00: OSPF hello x'],
  ['IOS XR', '<187>41: gw1 RP/0/RSP0/CPU0:May  6 06:00:00.000 UTC: bgp[10]: %ROUTING-BGP-5-ADJCHANGE : x'],
  ['IOS XR without a zone', '<187>41: gw1 LC/0/1/CPU0:2026 May  6 08:00:00.000 : ifmgr[2]: %PKT-LINK-3-UPDOWN : x'],
  ['NX-OS', '<187>gw1: 2026 May  6 06:00:00 GMT: %ETHPORT-5-IF_UP: x'],
  ['NX-OS, time first', '<187>2026 May  6 08:00:00 gw1 %ETHPORT-5-IF_UP: x'],
  ['a wireless controller', '<132>gw1: *apTask3: May 06 08:00:00.000: %CAPWAP-4-JOIN: x'],
  ['ASA', '<164>May 06 2026 08:00:00 gw1 : %ASA-4-106023: x'],
  ['ASA with a colon', '<164>May 06 2026 08:00:00 gw1: %ASA-4-106023: x'],
  ['Firepower', '<164>2026-05-06T06:00:00Z gw1 : %FTD-4-106023: x'],
  ['Meraki', '<134>1 1778047200.000000000 gw1 flows x'],
  ['FortiGate', '<189>date=2026-05-06 time=01:00:00 devname="gw1" tz="-0500" hostname="site.example" msg=x'],
  ['FortiGate with eventtime', '<189>date=2026-05-06,time=01:00:00,devname=gw1,eventtime=1778047200000000000,msg=x'],
  ['Sophos', '<30>device="SFW" date=2026-05-06 time=03:00:00 timezone="-03" device_name="gw1" msg=x'],
  ['newer Sophos', '<30>device_name="gw1" timestamp="2026-05-06T11:30:00+0530" msg=x'],
  ['Sophos UTM', '<30>2026:05:06-08:00:00 gw1 ulogd[4]: x'],
  ['SonicWall', '<134> id=firewall sn=00AA time="2026-05-06 06:00:00 UTC" fw=gw1 msg=x'],
  ['Palo Alto', '<14>May  6 08:00:00 gw1 1,2026/05/06 08:00:00,0011,TRAFFIC,x'],
  ['Juniper', '<14>1 2026-05-06T06:00:00.000Z gw1 RT_FLOW - CLOSE [junos@2636.1 a="b"] x'],
  ['Huawei', '<189>May  6 2026 14:00:00+08:00 gw1 %%01SHELL/5/LOGIN(s)[7]:x'],
  ['Huawei with a numeric date', '<189>2026-5-6 08:00:00 gw1 %%01SHELL/5/LOGIN(l):x'],
  ['H3C', '<189>May  6 08:00:00:000 2026 gw1 %%10SHELL/5/LOGIN: x'],
  ['Aruba', '<141>May  6 08:00:00 2026 gw1 authmgr[3]: <522008> x'],
  ['MikroTik', '<30>May  6 08:00:00 gw1 user logged in x'],
  ['UniFi', '<30>May  6 08:00:00 gw1 00aa11bb22cc,U6-6.5.1+1: hostapd[9]: x'],
  ['UniFi without a priority', 'May  6 08:00:00 gw1 CEF:0|a|b|1|2|c|3|msg=x'],
  ['a repeated time', 'May  6 01:00:00 2026-05-06T06:00:00.000Z gw1 CEF:0|a|b|1|2|c|3|msg=x'],
  ['ESXi', '<166>2026-05-06T06:00:00.000Z gw1 Hostd: x'],
  ['AIX', '<38>May  6 08:00:00 Message forwarded from gw1: sshd[4]: x'],
  ['CEF', 'CEF:0|a|b|1|2|c|3|rt=May 06 2026 06:00:00 GMT dvchost=gw1 msg=x'],
  ['LEEF', '<13>LEEF:1.0|a|b|1|2|devTime=1778047200000\tdvchost=gw1\tmsg=x'],
  ['logback', '<14>May 06 08:00:00 gw1 [main] shop.Till x'],
  ['the output of date', '<14>Wed May  6 06:00:00 UTC 2026 gw1 job: x'],
  ['a separate offset', '<14>May  6 03:00:00 -0300 gw1 job: x'],
  ['a clock of twelve hours', '<14>May 6, 2026 8:00:00 AM gw1 job: x'],
])('host and time of %s', (_, message) => {
  const record = decode(message);
  expect(record).toMatchObject({ host: 'gw1', timestamp: six, mark: undefined });
  expect(record.text).toMatch(/x$/);
});

test.each([
  '<187>41: 39: May  6 08:00:00: %LINK-3-UPDOWN: x',
  '<187>41: RP/0/RP0/CPU0:May  6 06:00:00 UTC: bgp[1]: %BGP-5-ADJ : x',
  '<187>: 2026 May  6 06:00:00 UTC: %ETHPORT-5-IF_UP: x',
  '<164>:May 06 06:00:00 UTC: %ASA-session-4-106023: x',
  '<164>May 06 2026 06:00:00 UTC: %ASA-4-106023: x',
  '<134>May  6 08:00:00 haproxy[7]: x',
  '<134>May  6 08:00:00 CRON: x',
  '<30>May  6 08:00:00 daemon.info dnsmasq[7]: x',
  '<30>May  6 08:00:00 last message repeated 2 times',
  '<30>May  6 08:00:00 ERROR disk full',
  '<30>May  6 08:00:00 - app: x',
])('the sender is the host of %s', (message) => {
  expect(decode(message)).toMatchObject({ host: peer, timestamp: six, mark: undefined });
});

test.each([
  ['<187>41: gw1: 3w2d: %LINK-3-UPDOWN: x', 'gw1', undefined, /no header/],
  ['<187>41: 00:01:02: %LINK-3-UPDOWN: x', peer, undefined, /no header/],
  ['<187>41: gw1: May  6 08:00:00 Lisbon: %LINK-3-UPDOWN: x', 'gw1', six, /Lisbon is unknown/],
  ['<187>41: gw1: May  6 08:00:00 CST: %LINK-3-UPDOWN: x', 'gw1', six, /CST is ambiguous/],
  ['<14>May  6 08:00:00 XYT gw1 job: x', 'gw1', six, /XYT is unknown/],
  ['<187>5: *Mar  1 02:00:09: %SYS-5-RESTART: x', peer, nanos('2026-03-01T00:00:09Z'), /clock is not set/],
  ['<14>1 1970-01-01T00:00:09Z gw1 a - - - x', 'gw1', 9_000_000_000n, /1970-01-01T00:00:09.* before/],
  ['<14>May  6 08:00:00 MSK sshd[1]: x', 'MSK', six, /its zone or the host/],
  ['<14>May 20 08:00:00 gw1 a: x', 'gw1', undefined, /2026-05-20.* ahead/],
  ['<14>May  6 08:00:00 Connection closed', 'Connection', six, /first word/],
  ['<14>2026-05-06 08:00:00,000 shop ERROR: x', peer, six, /no header/],
  ['2026-05-06T06:00:00Z starting up', peer, undefined, /not syslog/],
  ['<134>05/06/2026:06:00:00 GMT gw1 0-PPE-0 : x', peer, undefined, /no header/],
])('%s is marked', (message, host, timestamp, why) => {
  const record = decode(message);
  expect(record).toMatchObject({ host, timestamp });
  expect(record.mark).toMatch(why);
});

test.each([
  ['Mar 14 06:00:00', '2026-12-28T00:00:00Z', 'UTC', '2026-03-14T06:00:00Z'],
  ['Oct 25 02:30:00', '2026-10-25T01:30:01Z', 'Europe/Berlin', '2026-10-25T01:30:00Z'],
  ['May  6 14:00:00 CST', '2026-05-06T06:00:01Z', 'UTC', '2026-05-06T06:00:00Z'],
  ['May  6 14:00:00 CST', '2026-06-01T00:00:00Z', 'Asia/Shanghai', '2026-05-06T06:00:00Z'],
])('%s, received at %s in %s, is %s', (time, now, zone, expected) => {
  expect(decode(`<14>${time} gw1 a: x`, now, zone)).toMatchObject({ timestamp: nanos(expected), mark: undefined });
});

test.each([
  ['2026-05-06T06:00:01Z', 'PM', six],
  ['2026-05-06T18:00:01Z', peer, nanos('2026-05-06T18:00:00Z')],
])('at %s the present tells whether PM is a host', (now, host, timestamp) => {
  expect(decode('<14>May  6 08:00:00 PM job: x', now)).toMatchObject({ host, timestamp, mark: undefined });
});

test("a maker's own header stays in the value, where a line filter finds the message id", () => {
  const text = '41: gw1: May  6 08:00:00: %LINK-3-UPDOWN: x';
  expect(decode(`<187>${text}`).text).toBe(text);
});
