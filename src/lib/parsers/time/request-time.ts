/** Parses points in time as people give them to commands and in URLs (docs/reference/values.md). */
import { parseCalendarTime, parseTimeOfDay, type LocalZone } from '../../base/calendar-time.js';
import { parseDurationMs, type Quantity } from '../../base/units.js';
import { utc } from './time.js';

/** The zone of a time of day that names none. With `required`, such a time is refused. */
export type DefaultZone = 'local' | 'utc' | 'required';

export interface RequestTime {
  readonly unixMs: number;
  /** A date may give nanoseconds beyond `unixMs`. */
  readonly extraNanos: number;
  /** Whether the result depends on the current time. */
  readonly isRelative: boolean;
}

type Problem = Exclude<Quantity, number>;

/** The text resembles none of the forms. */
export const notATime: Problem = {
  problem:
    'is not a time: give ISO 8601 (2026-01-31T12:00:00Z), 18:00, yesterday, Unix time, or a duration such as 90d or 10m',
};

const localZone: LocalZone = {
  offsetMs: (atMs) => -new Date(atMs).getTimezoneOffset() * 60_000,
  initials(atMs) {
    const parts = new Intl.DateTimeFormat('en-US', { timeZoneName: 'long' }).formatToParts(atMs);
    const name = parts.find(({ type }) => type === 'timeZoneName')?.value ?? '';
    return name.replaceAll(/[^A-Z]/g, '').toLowerCase();
  },
};

const zones = { local: localZone, utc, required: undefined };

const dayWords: Readonly<Record<string, number>> = { yesterday: -1, today: 0, tomorrow: 1 };

/** @param direction where a duration alone points: `10m` is ten minutes ago for `--since`, and in ten minutes for `--expires` */
export function parseRequestTime(
  text: string,
  nowMs: number,
  zone: DefaultZone,
  direction: 'past' | 'future' = 'past',
): RequestTime | Problem {
  const plain = text.trim().replaceAll(/\s+/g, ' ');
  const unixMs = unixTime(plain);
  if (unixMs !== undefined) return typeof unixMs === 'number' ? { unixMs, extraNanos: 0, isRelative: false } : unixMs;
  const absolute = parseRequestDate(plain, zone);
  if (absolute !== undefined && 'unixMs' in absolute) return absolute;
  const relative = /^now$/i.test(plain)
    ? nowMs
    : (nearDay(plain, nowMs, zone) ?? relativeTime(plain, nowMs, direction));
  if (typeof relative === 'number') return { unixMs: relative, extraNanos: 0, isRelative: true };
  if (zone === 'required' && 'unixMs' in parseRequestTime(text, nowMs, 'utc'))
    return { problem: 'needs a date with a time zone' };
  return absolute ?? relative ?? notATime;
}

/** Returns undefined if the text does not look like a date. */
export function parseRequestDate(text: string, zone: DefaultZone): RequestTime | Problem | undefined {
  // Go appends its monotonic clock.
  const plain = text.replace(/ m=[+-][\d.]+$/, '');
  // A leap second of RFC 3339 becomes the first second of the next minute.
  const withoutLeap = plain.replace(/(?<=^\d{4}-\d\d-\d\d[t ]\d\d:\d\d:)60/i, '59');
  const atMs = parseCalendarTime(withoutLeap, zones[zone]);
  if (typeof atMs !== 'number') return atMs;
  const extraNanos = Number((/:\d\d[.,]\d{3}(\d{1,6})/.exec(plain)?.[1] ?? '').padEnd(6, '0'));
  return { unixMs: atMs + (withoutLeap === plain ? 0 : 1000), extraNanos, isRelative: false };
}

/** The number of digits gives the unit. Returns undefined for other text, including a date without separators. */
function unixTime(text: string): Quantity | undefined {
  const [, at, whole = '', fraction] = /^(@?)(-?\d{1,19})(?:\.(\d+))?$/.exec(text) ?? [];
  if (whole === '') return undefined;
  const fromSeconds = Number(whole + (fraction ?? '').padEnd(3, '0').slice(0, 3));
  if (at === '@') return Number.isSafeInteger(fromSeconds) ? fromSeconds : { problem: 'is too large' };
  if (fraction !== undefined) return /^\d{10}$/.test(whole) ? fromSeconds : undefined;
  if (/^(19|20)(\d{6}|\d{12})$/.test(whole)) return undefined;
  if (/^20\d\d(0[1-9]|1[0-2])[0-3]\d[0-2]\d([0-5]\d)?$/.test(whole))
    return { problem: 'is ambiguous: it may be a date or Unix time; write 2026-01-31T12:00, or @ and Unix seconds' };
  if (whole.startsWith('-') ? whole.length >= 12 && whole.length <= 16 : whole.length >= 12 && whole.length <= 15)
    return Number(whole);
  if (/^\d{10}$/.test(whole)) return fromSeconds;
  if (/^(\d{16}|\d{19})$/.test(whole)) return Number(whole.slice(0, 13));
  return {
    problem:
      'is ambiguous: Unix time has 10 digits (seconds), 13 (milliseconds), 16 or 19, and a duration has a unit, such as 10m',
  };
}

/** Parses `yesterday`, `18:00` or `yesterday 18:00`. */
function nearDay(text: string, nowMs: number, zone: DefaultZone): Quantity | undefined {
  if (text === '' || zone === 'required') return undefined;
  const [, word = 'today', clock] = /^(yesterday|today|tomorrow)? ?(.+)?$/.exec(text.toLowerCase()) ?? [];
  const days = dayWords[word] ?? 0;
  if (clock !== undefined || zone === 'utc') return parseTimeOfDay(clock ?? '0:00', nowMs, days, zones[zone]);
  // A local day has a beginning even where daylight saving skips or repeats midnight.
  const now = new Date(nowMs);
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() + days).getTime();
}

/** Parses `10m`, `10 minutes ago` or `now-10m`. */
function relativeTime(text: string, nowMs: number, direction: 'past' | 'future'): Quantity | undefined {
  const [, sign, duration = '', ago] = /^(?:now ?([+-]) ?)?(\d.*?) ?(ago)?$/i.exec(text) ?? [];
  const durationMs = parseDurationMs(duration);
  if (typeof durationMs !== 'number') return /^[\d.]+ ?(M|mo)/.test(duration) ? durationMs : undefined;
  if (sign !== undefined && ago !== undefined) return undefined;
  const isPast = sign === undefined ? ago !== undefined || direction === 'past' : sign === '-';
  return isPast ? nowMs - durationMs : nowMs + durationMs;
}
