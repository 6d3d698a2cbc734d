/** Go's time layouts, which show how `Mon Jan 2 15:04:05 MST 2006` is written. */
import { dayMs } from '../../../../lib/base/units.js';
import type { TimeZone } from '../../../../lib/parsers/time/time-zone.js';

const months = 'January February March April May June July August September October November December'.split(' ');
const weekdays = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ');
const elements =
  /(January|Jan(?![a-z])|Monday|Mon(?![a-z])|MST|2006|002|__2|_2(?!006)|0[1-6]|15|[1-5]|PM|pm|[-Z]07(?::00:00|0000|:00|00)?|[.,](?:0+|9+)(?!\d))/;

/** The time is formatted in UTC. */
export function formatGoTime(layout: string, nanos: bigint): string {
  const fraction = ((nanos % 1_000_000_000n) + 1_000_000_000n) % 1_000_000_000n;
  const date = new Date(Number((nanos - fraction) / 1_000_000n));
  const digits = String(fraction).padStart(9, '0');
  const parts = layout.split(elements);
  return parts.map((part, index) => (index % 2 === 0 ? part : formatElement(part, date, digits))).join('');
}

function formatElement(element: string, date: Date, fraction: string): string {
  const padded = (value: number): string => String(value).padStart(element.length, element.startsWith('_') ? ' ' : '0');
  const named = (name = ''): string => (element.length === 3 ? name.slice(0, 3) : name);
  switch (element) {
    case 'January':
    case 'Jan':
      return named(months[date.getUTCMonth()]);
    case 'Monday':
    case 'Mon':
      return named(weekdays[date.getUTCDay()]);
    case 'MST':
      return 'UTC';
    case '2006':
      return padded(date.getUTCFullYear());
    case '06':
      return padded(date.getUTCFullYear() % 100);
    case '01':
    case '1':
      return padded(date.getUTCMonth() + 1);
    case '002':
    case '__2':
      return padded((date.getTime() - new Date(date).setUTCMonth(0, 0)) / dayMs);
    case '02':
    case '_2':
    case '2':
      return padded(date.getUTCDate());
    case '15':
      return padded(date.getUTCHours());
    case '03':
    case '3':
      return padded(date.getUTCHours() % 12 || 12);
    case '04':
    case '4':
      return padded(date.getUTCMinutes());
    case '05':
    case '5':
      return padded(date.getUTCSeconds());
    case 'PM':
      return date.getUTCHours() < 12 ? 'AM' : 'PM';
    case 'pm':
      return date.getUTCHours() < 12 ? 'am' : 'pm';
  }
  if (element.startsWith('Z')) return 'Z';
  if (element.startsWith('-')) return `+00${element.slice(3)}`;
  const shown = element.charAt(0) + fraction.slice(0, element.length - 1);
  return element.endsWith('9') ? shown.replace(/[.,]?0*$/, '') : shown;
}

type Field = 'year' | 'month' | 'day' | 'yearDay' | 'hour' | 'minute' | 'second' | 'nanos' | 'half' | 'offsetSeconds';
/** The pattern of a layout element, the field that it sets, and the conversion of its text to a value. */
type Reader = readonly [form: RegExp, field?: Field, value?: (text: string) => number];

const two = /\d\d/y;
const oneOrTwo = /\d\d?/y;
const monthOf = (text: string): number => months.findIndex((it) => it.toLowerCase().startsWith(text.toLowerCase())) + 1;
const namesIn = (names: string[], length?: number): RegExp =>
  new RegExp(names.map((name) => name.slice(0, length)).join('|'), 'iy');
const nanosOf = (text: string): number => Number(text.slice(1, 10).padEnd(9, '0'));
const readers: ReadonlyMap<string, Reader> = new Map(
  Object.entries<Reader>({
    January: [namesIn(months), 'month', monthOf],
    Jan: [namesIn(months, 3), 'month', monthOf],
    Monday: [namesIn(weekdays)],
    Mon: [namesIn(weekdays, 3)],
    // An abbreviation does not determine its offset: the time is taken to be in the given zone.
    MST: [/[A-Z]{3,5}/y],
    '2006': [/\d{4}/y, 'year'],
    '06': [two, 'year', (text) => Number(text) + (Number(text) < 69 ? 2000 : 1900)],
    '01': [two, 'month'],
    '1': [oneOrTwo, 'month'],
    '002': [/\d{3}/y, 'yearDay'],
    __2: [/ {0,2}\d{1,3}/y, 'yearDay'],
    '02': [two, 'day'],
    _2: [/ ?\d\d?/y, 'day'],
    '2': [oneOrTwo, 'day'],
    '15': [oneOrTwo, 'hour'],
    '03': [two, 'hour'],
    '3': [oneOrTwo, 'hour'],
    '04': [two, 'minute'],
    '4': [oneOrTwo, 'minute'],
    '05': [two, 'second'],
    '5': [oneOrTwo, 'second'],
    PM: [/[AP]M/y, 'half', (text) => Number(text === 'PM')],
    pm: [/[ap]m/y, 'half', (text) => Number(text === 'pm')],
  }),
);
const fractionReader: Reader = [/(?:[.,]\d+)?/y, 'nanos', nanosOf];
const offsetReader: Reader = [/Z|[+-]\d\d(?::?\d\d){0,2}/y, 'offsetSeconds', offsetSecondsOf];
const spacesReader: Reader = [/ +/y];

function offsetSecondsOf(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.match(/\d\d/g)?.map(Number) ?? [];
  return (text.startsWith('-') ? -1 : 1) * (hours * 3600 + minutes * 60 + seconds);
}

/**
 * Returns nanoseconds since the Unix epoch, or undefined if the text does not fit the layout. `zone` applies to a text
 * without an offset.
 */
export function parseGoTime(layout: string, text: string, zone: TimeZone): bigint | undefined {
  const fields = new Map<Field | undefined, number>();
  let at = 0;
  function read([form, field, value = Number]: Reader): boolean {
    form.lastIndex = at;
    const found = form.exec(text)?.[0];
    if (found) fields.set(field, value(found));
    at += found?.length ?? 0;
    return found !== undefined;
  }
  function readLiteral(literal: string): boolean {
    if (literal.startsWith(' ')) return read(spacesReader);
    at += literal.length;
    return text.startsWith(literal, at - literal.length);
  }

  const parts = layout.split(elements);
  for (const [index, part] of parts.entries()) {
    if (index % 2 === 0) {
      if (!part.split(/( +)/).every(readLiteral)) return undefined;
      continue;
    }
    const reader = readers.get(part) ?? (/^[.,]/.test(part) ? fractionReader : offsetReader);
    if (!read(reader)) return undefined;
    // Seconds may have a fraction that the layout does not show.
    if (reader[1] === 'second' && !/^[.,]/.test(parts[index + 1] ?? '')) read(fractionReader);
  }
  return at === text.length ? instantOf(Object.fromEntries(fields) as Partial<Record<Field, number>>, zone) : undefined;
}

function instantOf(fields: Partial<Record<Field, number>>, zone: TimeZone): bigint | undefined {
  const { year = 0, month = 1, day = 1, yearDay, hour = 0, minute = 0, second = 0, nanos = 0, half } = fields;
  const date = new Date(0);
  date.setUTCFullYear(year, yearDay === undefined ? month - 1 : 0, yearDay ?? day);
  const isDate = date.getUTCFullYear() === year && (yearDay !== undefined || date.getUTCMonth() === month - 1);
  if (!isDate || hour > (half === undefined ? 23 : 12) || minute > 59 || second > 59) return undefined;
  const wallMs = date.setUTCHours(half === undefined ? hour : (hour % 12) + 12 * half, minute, second);
  const ms = fields.offsetSeconds === undefined ? zone(wallMs) : wallMs - 1000 * fields.offsetSeconds;
  return BigInt(ms) * 1_000_000n + BigInt(nanos);
}
