/** The days that a written date can mean. */
import { monthNames } from '../../base/calendar-time.js';
import { dayMs } from '../../base/units.js';
import { daysIn, daysSinceEpoch } from '../time/time.js';

export const dateOrders = ['dmy', 'mdy', 'ymd'] as const;
export type DateOrder = (typeof dateOrders)[number];

export interface DateReading {
  /** The number of days since the Unix epoch. */
  readonly days: number;
  /** The order that gives this reading. It is undefined for a form that has only one order. */
  readonly order: DateOrder | undefined;
  readonly lacksYear: boolean;
}

/**
 * Returns every reading that is a day of the calendar.
 *
 * @param latestDays a date without a year is the last such day up to this one
 */
export function readDate(text: string, latestDays: number): DateReading[] {
  const latestYear = new Date(latestDays * dayMs).getUTCFullYear();
  const read = (year: string | undefined, month: string, day: string, order?: DateOrder): DateReading[] => {
    if (day.length > 2 || (year !== undefined && year.length % 2 === 1)) return [];
    // A leap day can be four years back.
    const years = year === undefined ? [0, 1, 2, 3, 4].map((back) => latestYear - back) : [fullYear(year)];
    const days = years
      .map((tried) => daysOf(tried, Number(month), Number(day)))
      .find((found) => found !== undefined && (year !== undefined || found <= latestDays));
    return days === undefined ? [] : [{ days, order, lacksYear: year === undefined }];
  };
  const [first = '', second, third] = text.match(/\d+/g) ?? [];
  const name = /[a-z]{3}/.exec(text.toLowerCase())?.[0];
  if (name !== undefined) {
    const month = String(monthNames.findIndex((known) => known.startsWith(name)) + 1);
    return first.length === 4 ? read(first, month, second ?? '') : read(second, month, first);
  }
  // Dates without separators follow ISO 8601, whose earlier editions allow a short year or none.
  if (second === undefined) return read(first.slice(0, -4) || undefined, first.slice(-4, -2), first.slice(-2));
  if (first.length === 4) return read(first, second, third ?? '');
  // Android's logcat also writes the month before the day.
  if (/^(?:0\d|1[0-2])-\d\d$/.test(text)) return read(undefined, first, second);
  return [
    ...read(third, second, first, 'dmy'),
    ...read(third, first, second, 'mdy'),
    ...(third === undefined ? read(undefined, first, second, 'ymd') : read(first, second, third, 'ymd')),
  ];
}

/** POSIX reads two digits as a year from 1969 to 2068. */
function fullYear(digits: string): number {
  return digits.length === 2 ? 1969 + ((Number(digits) + 31) % 100) : Number(digits);
}

function daysOf(year: number, month: number, day: number): number | undefined {
  const exists = month >= 1 && month <= 12 && day >= 1 && day <= daysIn(year, month);
  return exists ? daysSinceEpoch(year, month, day) : undefined;
}
