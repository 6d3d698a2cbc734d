/** Text and binary forms of numbers and times, which results and parameters share. */
import { floorDivide } from '../../../lib/base/bigints.js';

/** PostgreSQL counts from 2000-01-01, and DuckDB from 1970-01-01. */
export const epochDays = 10_957;
const dayMicros = 86_400_000_000n;
export const epochMicros = BigInt(epochDays) * dayMicros;

/** The calendar repeats every 400 years, which lets `Date` cover all of DuckDB's range. */
const cycleDays = 146_097;

const twoDigits = (value: number): string => String(value).padStart(2, '0');

/**
 * @param days the number of days since 1970
 * @param time the text to put between the date and its era
 */
export function dateText(days: number, time = ''): string {
  const cycles = Math.floor(days / cycleDays);
  const date = new Date((days - cycles * cycleDays) * 86_400_000);
  const year = date.getUTCFullYear() + 400 * cycles;
  const rest = `-${twoDigits(date.getUTCMonth() + 1)}-${twoDigits(date.getUTCDate())}${time}`;
  return year > 0 ? String(year).padStart(4, '0') + rest : String(1 - year).padStart(4, '0') + rest + ' BC';
}

/** Formats a time of day, or a duration that is not negative. */
export function timeText(micros: bigint): string {
  const seconds = Number(micros / 1_000_000n);
  const fraction = `.${String(micros % 1_000_000n).padStart(6, '0')}`.replace(/\.?0*$/, '');
  const clock = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60, seconds % 60];
  return clock.map(twoDigits).join(':') + fraction;
}

export function timestampText(micros: bigint, zone: string): string {
  const days = floorDivide(micros, dayMicros);
  return dateText(Number(days), ` ${timeText(micros - days * dayMicros)}${zone}`);
}

/** Formats an interval in the IntervalStyle `postgres`. */
export function intervalText(months: number, days: number, micros: bigint): string {
  const units = [
    [Math.trunc(months / 12), 'year'],
    [months % 12, 'mon'],
    [days, 'day'],
  ] as const;
  const parts = units.flatMap(([count, unit]) => (count === 0 ? [] : [`${count} ${unit}${count === 1 ? '' : 's'}`]));
  if (micros !== 0n || parts.length === 0) parts.push(micros < 0n ? `-${timeText(-micros)}` : timeText(micros));
  return parts
    .map((part, index) => (parts[index - 1]?.startsWith('-') && !part.startsWith('-') ? `+${part}` : part))
    .join(' ');
}

/**
 * Encodes a decimal text as a binary `numeric`: the digit count, the first digit's weight, the sign, the scale, and the
 * digits in base 10,000.
 */
export function numericBinary(text: string): Buffer {
  const [whole = '', fraction = ''] = text.replace('-', '').split('.');
  const wholeGroups = Math.ceil(whole.length / 4);
  const padded = whole.padStart(4 * wholeGroups, '0') + fraction.padEnd(4 * Math.ceil(fraction.length / 4), '0');
  const all = (padded.match(/.{4}/g) ?? []).map(Number);
  const first = all.findIndex((digit) => digit !== 0);
  const digits = first < 0 ? [] : all.slice(first, all.findLastIndex((digit) => digit !== 0) + 1);
  const head = [
    digits.length,
    first < 0 ? 0 : wholeGroups - 1 - first,
    text.startsWith('-') ? 0x4000 : 0,
    fraction.length,
  ];
  const bytes = Buffer.allocUnsafe(2 * (head.length + digits.length));
  for (const [index, value] of [...head, ...digits].entries()) bytes.writeInt16BE(value, 2 * index);
  return bytes;
}

/** The maximum precision of DuckDB's DECIMAL. */
const decimalDigitsMax = 38;

/** A DECIMAL without a scale would round to three digits. */
export function numericTypeOf(texts: readonly (string | null)[]): string {
  let wholeMax = 1;
  let scale = 0;
  for (const text of texts) {
    const [, whole, fraction = ''] = /^[+-]?(\d*)(?:\.(\d*))?$/.exec(text ?? '') ?? [];
    if (whole === undefined) return 'DOUBLE';
    [wholeMax, scale] = [Math.max(wholeMax, whole.length), Math.max(scale, fraction.length)];
  }
  return wholeMax + scale > decimalDigitsMax ? 'DOUBLE' : `DECIMAL(${decimalDigitsMax},${scale})`;
}
