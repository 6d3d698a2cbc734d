/** The time in a syslog header, in the forms that devices write. */
import { monthNames, zoneOffsetsMs } from '../../base/calendar-time.js';
import { absurdTime, latestDateMs } from '../event-time/finder.js';
import { Cursor } from './cursor.js';
import { daysIn } from '../time/time.js';
import type { TimeZone } from '../time/time-zone.js';

/** What RFC 3164 leaves out of a timestamp. */
export interface SyslogContext {
  readonly nowMs: number;
  readonly zone: TimeZone;
  /** The message is a line that a syslog daemon has written: it may be old, and its header names a host. */
  readonly isFromFile?: boolean;
  /** The modification time of that file. */
  readonly writtenMs?: number | undefined;
}

export interface SyslogTime {
  /** Since the Unix epoch. */
  readonly nanos: bigint;
  /** `other`: applications begin their own text with this form too, so it is no sign of a header. */
  readonly form: 'bsd' | 'rfc3339' | 'other';
  readonly end: number;
  /** Why the time may be wrong. */
  readonly doubt: string | undefined;
}

/** Which word behind the time is its zone: none, a known abbreviation, or also any word before a colon. */
type ZoneNames = 'none' | 'known' | 'any';

const months = monthNames.map((name) => name.slice(0, 3));
const hourMs = 3_600_000;
const dayMs = 86_400_000;
/** Zones differ by more, so a time that is this close to the present was read in the right one. */
const presentMs = 600_000;

const bsdDatePattern =
  /([*.])?(?:(?:mon|tue|wed|thu|fri|sat|sun) )?(?:(\d{4}) )?([a-z]{3}) {1,2}(\d\d?),? +(?:(\d{4}) )?/iy;
const numericDatePattern = /(\d{4})[-/:](\d\d?)[-/:](\d\d?)([Tt -])/y;
/** Right before a tag, AM or PM stands in the place of the host, and is read as one. */
const clockPattern = /(\d\d?):(\d\d):(\d\d)(?:[.,](\d+)|:(\d{3}))?(?: ([AP])M(?=[ :]|$)(?! [^ %]+: ))?/y;
const offsetPattern = /(?:[Zz]|(?: ?(?:GMT|UTC)| (?=.\d\d))?([+-])([01]?\d|2[0-3])(?::?([0-5]\d))?)(?=[ :]|$)/y;
const yearPattern = / ((?:19[7-9]|20\d)\d)(?=:? |$)(?! [a-z][^ ]*: | [^ ]+\]: )/y;
const zoneNamePattern = / ([A-Za-z][\w+/-]{0,31})(?=(: %)|(:)| |$)/y;

/** Undefined when no time begins at `start`, an impossible one, or one that 64 bits of nanoseconds do not hold. */
export function readSyslogTime(
  text: string,
  start: number,
  context: SyslogContext,
  names: ZoneNames,
): SyslogTime | undefined {
  const cursor = new Cursor(text, start);
  const numeric = cursor.take(numericDatePattern);
  const bsd = numeric === undefined ? cursor.take(bsdDatePattern) : undefined;
  const clock = (numeric ?? bsd) && cursor.take(clockPattern);
  if (clock === undefined) return undefined;
  let year = numeric?.[1] ?? bsd?.[2] ?? bsd?.[5] ?? cursor.take(yearPattern)?.[1];
  const offset = cursor.take(offsetPattern);
  const name = names === 'none' ? undefined : takeZoneName(cursor, names);
  if ((offset ?? name) !== undefined) year ??= cursor.take(yearPattern)?.[1];
  if (cursor.at < text.length && text[cursor.at] !== ' ' && text[cursor.at] !== ':') return undefined;

  const month = numeric ? Number(numeric[2]) : months.indexOf((bsd?.[3] ?? '').toLowerCase()) + 1;
  const wallMs = midnightMs(year, month, Number(numeric?.[3] ?? bsd?.[4]), context) + clockMs(clock);
  if (Number.isNaN(wallMs)) return undefined;
  let atMs = offset === undefined ? localMs(wallMs, context) : wallMs - offsetMs(offset);
  let doubt: string | undefined;
  // Huawei writes DST behind the offset, which may or may not include the hour.
  if (name !== undefined && (offset === undefined || name === 'DST')) {
    // Of a name with several meanings, such as CST, the configured zone or the present picks one.
    const meanings = zoneOffsetsMs(name).map((aheadMs) => wallMs - aheadMs);
    const isPresent = (tried: number): boolean => Math.abs(tried - context.nowMs) <= presentMs;
    atMs = (meanings.length === 1 ? meanings[0] : meanings.find(isPresent)) ?? atMs;
    if (!meanings.includes(atMs) && !isPresent(atMs))
      doubt = `the time may be wrong: the zone ${name} is ${meanings.length === 0 ? 'unknown' : 'ambiguous'}; let the sender log in UTC`;
  }
  if (bsd?.[1] === '*' && Math.abs(atMs - context.nowMs) > dayMs)
    doubt = 'the time may be wrong: the sender says with * that its clock is not set';
  const fraction = clock[4] ?? clock[5];
  const nanos = BigInt(atMs) * 1_000_000n + (fraction === undefined ? 0n : BigInt(fraction.slice(0, 9).padEnd(9, '0')));
  const form = bsd ? 'bsd' : numeric?.[4] === 'T' || numeric?.[4] === 't' ? 'rfc3339' : 'other';
  return { nanos, form, end: cursor.at, doubt };
}

/** NaN for an impossible date. */
function midnightMs(year: string | undefined, month: number, day: number, context: SyslogContext): number {
  if (year !== undefined) return dateMs(Number(year), month, day);
  // A message that arrives with a date some weeks ahead has a wrong clock, and is not from last year.
  const latestMs = context.isFromFile ? latestDateMs(context.nowMs, context.writtenMs) : context.nowMs + 31 * dayMs;
  const latestYear = new Date(latestMs).getUTCFullYear();
  const atMs = dateMs(latestYear, month, day);
  return atMs <= latestMs ? atMs : dateMs(latestYear - 1, month, day);
}

function dateMs(year: number, month: number, day: number): number {
  const exists = year >= 1678 && year <= 2261 && month >= 1 && month <= 12 && day >= 1 && day <= daysIn(year, month);
  return exists ? Date.UTC(year, month - 1, day) : NaN;
}

function clockMs(clock: RegExpExecArray): number {
  const [hour, minute, second, half] = [Number(clock[1]), Number(clock[2]), Number(clock[3]), clock[6]];
  if (hour > 23 || minute > 59 || second > 60) return NaN;
  const hours = half === undefined || hour > 12 ? hour : (hour % 12) + (half === 'P' ? 12 : 0);
  return ((hours * 60 + minute) * 60 + second) * 1000;
}

const offsetMs = (offset: RegExpExecArray): number =>
  (offset[1] === '-' ? -60_000 : 60_000) * (Number(offset[2] ?? 0) * 60 + Number(offset[3] ?? 0));

function takeZoneName(cursor: Cursor, names: ZoneNames): string | undefined {
  const { at, text } = cursor;
  if (names === 'known' && text.charCodeAt(at + 1) > 0x5a) return undefined;
  const [, name, beforeMessageId, beforeColon] = cursor.take(zoneNamePattern) ?? [];
  if (name === undefined) return undefined;
  const endsField = (beforeMessageId ?? beforeColon) !== undefined || cursor.at === text.length;
  if (names === 'any' && endsField) return name;
  if (/^[A-Z]{3,4}$/.test(name)) {
    if (name === 'DST' || (beforeMessageId !== undefined && name.endsWith('T'))) return name;
    // A host may be called WEST or MSK. It stands right before the tag, where a zone has a host between.
    const isHost = name !== 'UTC' && name !== 'GMT' && cursor.sees(/ [^ %]+: /y);
    if (zoneOffsetsMs(name).length > 0 && !isHost) return name;
    if (/^..T$/.test(name) && cursor.sees(/ [\w-]+ [^ ]+: /y)) return name;
  }
  cursor.at = at;
  return undefined;
}

/** Clocks show one hour twice each autumn. A message of the present says which of the two it is from. */
function localMs(wallMs: number, { zone, nowMs }: SyslogContext): number {
  const earlierMs = zone(wallMs);
  if (Math.abs(earlierMs + hourMs - nowMs) > presentMs) return earlierMs;
  return Math.max(earlierMs, zone(wallMs + hourMs) - hourMs);
}

/** Says why the time cannot be the record's. One that the receiver's own clock agrees with always can. */
export function absurdity(nanos: bigint | undefined, nowMs: number): string | undefined {
  return nanos === undefined || Math.abs(Number(nanos) / 1e6 - nowMs) < dayMs ? undefined : absurdTime(nanos, nowMs);
}
