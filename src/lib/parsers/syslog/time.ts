/**
 * Parses the time in a syslog header. event-time/ knows the formats, and this file decides whether the next words are a
 * host.
 */
import { zoneOffsetsMs } from '../../base/calendar-time.js';
import { dayMs } from '../../base/units.js';
import { readDate } from '../event-time/dates.js';
import { absurdTime } from '../event-time/finder.js';
import { inHalfOfDay, stampAt } from '../event-time/stamps.js';
import { TextCursor } from './cursor.js';
import { secondsMax } from '../time/time.js';
import type { LogClock } from '../common/log-clock.js';

/** The context that completes an RFC 3164 timestamp, which has no year or zone. */
export interface SyslogContext {
  readonly clock: LogClock;
  /** The message is a line that a syslog daemon has written: it may be old, and its header names a host. */
  readonly isFromFile?: boolean;
}

export interface SyslogTime {
  /** The time since the Unix epoch. */
  readonly nanos: bigint;
  /** Applications also begin their own text with the form `other`, so it does not indicate a header. */
  readonly form: 'bsd' | 'rfc3339' | 'other';
  readonly hasYear: boolean;
  readonly end: number;
  /** The reason why the time may be wrong. */
  readonly doubt: string | undefined;
}

/** Selects which word after the time is its zone: none, a known abbreviation, or also any word before a colon. */
type ZoneNames = 'none' | 'known' | 'any';

const halfPattern = / ([AP])M(?=[ :]|$)/y;
const offsetPattern = /(?:[Zz]|(?: ?(?:GMT|UTC)| (?=.\d\d))?([+-])([01]?\d|2[0-3])(?::?([0-5]\d))?)(?=[ :]|$)/y;
const yearPattern = / ((?:19[7-9]|20\d)\d)(?=:? |$)(?! [a-z][^ ]*: | [^ ]+\]: )/y;
const zoneNamePattern = / ([A-Za-z][\w+/-]{0,31})(?=(: %)|(:)| |$)/y;

/** Returns undefined if no time begins at `start`, or if it is impossible or overflows 64 bits of nanoseconds. */
export function readSyslogTime(
  text: string,
  start: number,
  context: SyslogContext,
  names: ZoneNames,
): SyslogTime | undefined {
  // Cisco says with these signs that its clock is not set, or no longer synchronized.
  const stamp = stampAt(text, text[start] === '*' || text[start] === '.' ? start + 1 : start);
  if (stamp?.seconds === undefined) return undefined;
  const cursor = new TextCursor(text, stamp.index + stamp.text.length);
  let day = dayOf(stamp.date, context);
  if (day === undefined) return undefined;
  const form = day.isNamed
    ? 'bsd'
    : /t/i.test(stamp.text.charAt(stamp.date.length)) && stamp.date[4] === '-'
      ? 'rfc3339'
      : 'other';
  const half = takeHalf(cursor, day.midnightMs, stamp.seconds, context);
  let year = day.hasYear ? undefined : cursor.take(yearPattern)?.[1];
  const offset = cursor.take(offsetPattern);
  const name = names === 'none' ? undefined : takeZoneName(cursor, names);
  if ((offset ?? name) !== undefined && !day.hasYear) year ??= cursor.take(yearPattern)?.[1];
  if (cursor.at < text.length && text[cursor.at] !== ' ' && text[cursor.at] !== ':') return undefined;

  if (year !== undefined) day = dayOf(`${stamp.date} ${year}`, context);
  if (day === undefined) return undefined;
  const wallMs = day.midnightMs + half.seconds * 1000;
  const { clock } = context;
  clock.doubt = undefined;
  if (!day.hasYear) clock.checkYear(wallMs);
  const atMs = instantOf(wallMs, offset, name, clock);
  const doubt =
    text[start] === '*' && Math.abs(atMs - clock.nowMs) > dayMs
      ? 'the time may be wrong: the sender says with * that its clock is not set'
      : (clock.doubt ?? half.doubt);
  const nanos = BigInt(atMs) * 1_000_000n + BigInt(stamp.nanos);
  return { nanos, form, hasYear: day.hasYear, end: cursor.at, doubt };
}

function instantOf(
  wallMs: number,
  offset: RegExpExecArray | undefined,
  name: string | undefined,
  clock: LogClock,
): number {
  if (offset !== undefined) {
    const atMs = wallMs - offsetMs(offset);
    // Huawei writes DST after the offset, which may or may not include the hour.
    if (name === 'DST' && !clock.isPresent(atMs))
      clock.doubt = 'the time may be wrong: the zone DST is unknown; let the sender log in UTC';
    return atMs;
  }
  return name === undefined ? clock.local(wallMs) : clock.namedOrGuessed(wallMs, name);
}

interface Day {
  readonly midnightMs: number;
  readonly hasYear: boolean;
  /** The name of the month comes before the day. */
  readonly isNamed: boolean;
}

/** Most messages are of the same day as the one before. */
let last = { date: '', latestDays: 0, day: undefined as Day | undefined };

/** Returns undefined for an impossible date, and for numbers that may be counters or have several orders. */
function dayOf(date: string, { clock, isFromFile }: SyslogContext): Day | undefined {
  // A message that arrives with a date some weeks ahead has a wrong clock, and is not from last year.
  const latestDays = Math.floor((isFromFile ? clock.latestDateMs : clock.nowMs + 31 * dayMs) / dayMs);
  if (last.date === date && last.latestDays === latestDays) return last.day;
  const hasYear = /\b\d{4}\b/.test(date);
  const isNamed = /^(?:\d{4} )?[a-z]{3}/i.test(date);
  const [reading] = hasYear || isNamed ? readDate(date, latestDays) : [];
  const isRead =
    reading !== undefined && reading.order === undefined && (Math.abs(reading.days) + 2) * 86_400 < secondsMax;
  last = { date, latestDays, day: isRead ? { midnightMs: reading.days * dayMs, hasYear, isNamed } : undefined };
  return last.day;
}

/** A host may be called AM or PM. The hour, the present or a host and a tag after the word decide which it is. */
function takeHalf(
  cursor: TextCursor,
  midnightMs: number,
  seconds: number,
  { clock }: SyslogContext,
): { seconds: number; doubt?: string } {
  const { at } = cursor;
  const half = cursor.take(halfPattern)?.[1];
  if (half === undefined) return { seconds };
  const shifted = inHalfOfDay(seconds, half);
  const isPresent = (tried: number): boolean =>
    clock.isPresent(clock.zone?.(midnightMs + tried * 1000) ?? midnightMs + tried * 1000);
  const isBeforeHost = cursor.sees(/:| [^ :]+ (?:%|[^ ]*: )| (?:[A-Z]{2,3}T|UTC|[+-]\d\d[\d:]*)(?:[ :]|$)/y);
  if (isBeforeHost || (shifted !== seconds && isPresent(shifted))) return { seconds: shifted };
  cursor.at = at;
  const isHost = seconds < 3600 || seconds >= 13 * 3600 || (shifted !== seconds && isPresent(seconds));
  return isHost ? { seconds } : { seconds, doubt: `${half}M is read as the host, but may be a part of the time` };
}

const offsetMs = (offset: RegExpExecArray): number =>
  (offset[1] === '-' ? -60_000 : 60_000) * (Number(offset[2] ?? 0) * 60 + Number(offset[3] ?? 0));

function takeZoneName(cursor: TextCursor, names: ZoneNames): string | undefined {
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

/** Says why the time cannot be the record's. One that the receiver's own clock agrees with always can. */
export function absurdity(nanos: bigint | undefined, nowMs: number): string | undefined {
  return nanos === undefined || Math.abs(Number(nanos) / 1e6 - nowMs) < dayMs ? undefined : absurdTime(nanos, nowMs);
}
