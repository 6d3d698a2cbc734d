/**
 * Units of size and time. This file also parses sizes, durations and booleans as people write them, the same in flags,
 * variables and files (docs/reference/values.md).
 */

export const kib = 2 ** 10;
export const mib = 2 ** 20;
export const gib = 2 ** 30;
export const tib = 2 ** 40;
export const secondMs = 1000;
export const minuteMs = 60 * secondMs;
export const hourMs = 60 * minuteMs;
export const dayMs = 24 * hourMs;

/** A parsed number, or a problem that is phrased to follow the input text, such as "is not a size". */
export type Quantity = number | { readonly problem: string };

function unitTable(rows: readonly (readonly [number, string])[]): ReadonlyMap<string, number> {
  return new Map(rows.flatMap(([size, names]) => names.split(' ').map((name) => [name, size] as const)));
}

// A letter alone is a power of 1024, as for Docker, systemd and the JVM.
const byteUnits = unitTable([
  [1, 'b byte bytes'],
  [kib, 'k ki kib'],
  [mib, 'm mi mib'],
  [gib, 'g gi gib'],
  [tib, 't ti tib'],
  [1e3, 'kb'],
  [1e6, 'mb'],
  [1e9, 'gb'],
  [1e12, 'tb'],
]);

const durationUnits = unitTable([
  [1, 'ms msec msecs millis millisecond milliseconds'],
  [secondMs, 's sec secs second seconds'],
  [minuteMs, 'm min mins minute minutes'],
  [hourMs, 'h hr hrs hour hours'],
  [dayMs, 'd day days'],
  [7 * dayMs, 'w wk wks week weeks'],
  [365 * dayMs, 'y yr yrs year years'],
]);

/** Parses a size such as `64MiB`, `512Mi`, `1g`, `1.5 GB` or a plain number. */
export function parseBytes(text: string | number): Quantity {
  const [, amount, name = ''] = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/i.exec(String(text).trim()) ?? [];
  const unit = name === '' ? 1 : byteUnits.get(name.toLowerCase());
  // A fraction without a unit is refused, because it was probably meant as a share of the disk.
  if (amount === undefined || unit === undefined || (unit === 1 && !Number.isInteger(Number(amount))))
    return { problem: 'is not a size such as 64MiB, 1.5GB or a whole number of bytes' };
  return rounded(Number(amount) * unit, 'a byte');
}

/** Parses bytes per second, such as `5MB/s` or `5MB`. `none` is 0. */
export function parseRate(text: string): Quantity {
  if (text.trim().toLowerCase() === 'none') return 0;
  const bytes = parseBytes(text.replace(/\s*\/\s*s(ec)?\s*$/i, ''));
  return typeof bytes === 'number' ? bytes : { problem: 'is not a rate in bytes a second, such as 5MB/s, or none' };
}

/**
 * Parses a duration such as `500ms`, `10min`, `1h30m` or `2 weeks`.
 *
 * @param bareUnit the unit of a whole number that has none, where the name of a setting says it
 */
export function parseDurationMs(text: string | number, bareUnit?: 'ms' | 's'): Quantity {
  const trimmed = String(text).trim();
  if (/^\d+$/.test(trimmed)) {
    if (bareUnit !== undefined || Number(trimmed) === 0) return parseDurationMs(trimmed + (bareUnit ?? 'ms'));
    return {
      problem: `has no unit: write ${trimmed}s, ${trimmed}min, ${trimmed}h or ${trimmed}d`,
    };
  }
  const unknown = { problem: 'is not a duration such as 10s, 500ms, 1h30m or 7d' };
  if (!/^(\d+(\.\d+)?\s*[a-z]+\s*)+$/i.test(trimmed)) return unknown;
  const parts = [...trimmed.matchAll(/([\d.]+)\s*([a-z]+)/gi)].map(([, amount, name = '']) => ({
    amount: Number(amount),
    name,
    unitMs: durationUnits.get(name.toLowerCase()),
  }));
  let totalMs = 0;
  for (const [index, { amount, name, unitMs }] of parts.entries()) {
    const inDays = `${Math.ceil(amount * 31)}d`;
    if (/^(mo|mos|mon|mth|months?)$/i.test(name))
      return { problem: `is ambiguous: months differ in length; write days, such as ${inDays}` };
    if (name === 'M' && !isMinutesBetween(parts[index - 1]?.unitMs, parts[index + 1]?.unitMs))
      return { problem: `is ambiguous: M may be minutes or months; write ${amount}min, or days, such as ${inDays}` };
    if (unitMs === undefined) return unknown;
    totalMs += amount * unitMs;
  }
  return rounded(totalMs, 'a millisecond');
}

/** The neighbors of an `M` can disambiguate it: `1H30M` and `5M30S` have no months. */
function isMinutesBetween(beforeMs = 0, afterMs = Number.POSITIVE_INFINITY): boolean {
  return (beforeMs > minuteMs && beforeMs <= 7 * dayMs) || afterMs < minuteMs;
}

function rounded(value: number, least: string): Quantity {
  const result = Math.round(value);
  // 0 often means "no limit", the opposite of a tiny one.
  if (result === 0 && value > 0) return { problem: `is less than ${least}` };
  return Number.isSafeInteger(result) ? result : { problem: 'is too large' };
}

/** Returns undefined if the text is neither true nor false. */
export function parseBoolean(text: string | number | boolean): boolean | undefined {
  const word = String(text).trim().toLowerCase();
  if (['true', 'yes', 'on', '1'].includes(word)) return true;
  return ['false', 'no', 'off', '0'].includes(word) ? false : undefined;
}

/** Returns the shortest exact form, such as `64MiB` or `1000B`. */
export function formatExactBytes(bytes: number): string {
  for (const unit of ['TiB', 'GiB', 'MiB', 'KiB']) {
    const size = byteUnits.get(unit.toLowerCase()) ?? 1;
    if (bytes >= size && bytes % size === 0) return `${bytes / size}${unit}`;
  }
  return `${bytes}B`;
}

/** Returns the shortest exact form, such as `5MB/s` or `64KiB/s`. */
export function formatRate(bytesPerSecond: number): string {
  const decimal = ['GB', 'MB', 'kB'].flatMap((unit) => {
    const amount = bytesPerSecond / (byteUnits.get(unit.toLowerCase()) ?? 1);
    return amount > 0 && Number.isInteger(amount) ? `${amount}${unit}` : [];
  });
  return `${[formatExactBytes(bytesPerSecond), ...decimal].sort((one, other) => one.length - other.length)[0]}/s`;
}

/** Returns the shortest exact form, such as `10s` or `1500ms`. */
export function formatDurationMs(durationMs: number): string {
  for (const unit of ['d', 'h', 'm', 's']) {
    const size = durationUnits.get(unit) ?? 1;
    if (durationMs >= size && durationMs % size === 0) return `${durationMs / size}${unit}`;
  }
  return `${durationMs}ms`;
}
