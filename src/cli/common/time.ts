/** Points in time as people give them to commands (docs/reference/values.md). */
import { parseCalendarTime, parseTimeOfDay } from '../../base/calendar-time.js';
import type { LocalZone } from '../../base/calendar-time.js';
import { parseDurationMs } from '../../base/units.js';
import type { Quantity } from '../../base/units.js';

const notATime = {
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

const dayWords: Readonly<Record<string, number>> = { yesterday: -1, today: 0, tomorrow: 1 };

/**
 * Milliseconds since the Unix epoch.
 *
 * @param direction where a duration alone points: `10m` is ten minutes ago for `--since`, and in ten minutes for `--expires`
 */
export function parseTime(text: string, nowMs: number, direction: 'past' | 'future' = 'past'): Quantity {
  const plain = text.trim().replaceAll(/\s+/g, ' ');
  if (/^now$/i.test(plain)) return nowMs;
  return (
    unixTime(plain) ??
    parseCalendarTime(plain, localZone) ??
    nearDay(plain, nowMs) ??
    relativeTime(plain, nowMs, direction) ??
    notATime
  );
}

/** The number of digits tells the unit. Undefined also for what is a date without separators. */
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

/** `yesterday`, `18:00`, `yesterday 18:00` */
function nearDay(text: string, nowMs: number): Quantity | undefined {
  const [, word = 'today', clock] = /^(yesterday|today|tomorrow)? ?(.+)?$/.exec(text.toLowerCase()) ?? [];
  const days = dayWords[word] ?? 0;
  if (clock !== undefined) return parseTimeOfDay(clock, nowMs, days, localZone);
  if (text === '') return undefined;
  const now = new Date(nowMs);
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() + days).getTime();
}

/** `10m`, `10 minutes ago`, `now-10m` */
function relativeTime(text: string, nowMs: number, direction: 'past' | 'future'): Quantity | undefined {
  const [, sign, duration = '', ago] = /^(?:now ?([+-]) ?)?(\d.*?) ?(ago)?$/i.exec(text) ?? [];
  const durationMs = parseDurationMs(duration);
  if (typeof durationMs !== 'number') return /^[\d.]+ ?(M|mo)/.test(duration) ? durationMs : undefined;
  if (sign !== undefined && ago !== undefined) return undefined;
  const isPast = sign === undefined ? ago !== undefined || direction === 'past' : sign === '-';
  return isPast ? nowMs - durationMs : nowMs + durationMs;
}
