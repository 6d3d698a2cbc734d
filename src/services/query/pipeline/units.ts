/** Numbers, durations and sizes as LogQL reads them from labels. Each function returns undefined for other text. */
import { wholeProduct } from '../common/decimals.js';

const decimal = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
const infinity = /^[+-]?inf(?:inity)?$/i;

/** Parses a decimal with an optional exponent, `Inf` or `NaN`. */
export function parseNumber(text: string): number | undefined {
  if (decimal.test(text)) {
    const value = Number(text);
    return Number.isFinite(value) ? value : undefined;
  }
  if (infinity.test(text)) return text.startsWith('-') ? -Infinity : Infinity;
  return text.toLowerCase() === 'nan' ? NaN : undefined;
}

const unitNanos: ReadonlyMap<string, number> = new Map(
  Object.entries({ ns: 1, us: 1e3, '\u00b5s': 1e3, '\u03bcs': 1e3, ms: 1e6, s: 1e9, m: 60e9, h: 3600e9 }),
);
const durationPart = /(\d+(?:\.\d*)?|\.\d+)([^\d.]+)/y;

/** Parses Go's durations, such as `300ms`, `-1.5h`, `2h45m`. Only `0` needs no unit. */
export function parseDurationSeconds(text: string): number | undefined {
  const start = text.startsWith('-') || text.startsWith('+') ? 1 : 0;
  if (text.length === start + 1 && text.endsWith('0')) return 0;
  // The parts are summed in whole nanoseconds, so that `100ms` and `0.1s` are equal.
  let nanos = 0;
  durationPart.lastIndex = start;
  do {
    const [, amount, unit = ''] = durationPart.exec(text) ?? [];
    const factor = unitNanos.get(unit);
    if (factor === undefined) return undefined;
    nanos += Math.round(Number(amount) * factor);
  } while (durationPart.lastIndex < text.length);
  if (nanos > 2 ** 63) return undefined;
  return (text.startsWith('-') ? 0 - nanos : nanos) / 1e9;
}

/** Returns, as a decimal, the seconds of a text that `parseDurationSeconds` accepts. */
export function exactSeconds(text: string): string {
  let nanos = 0n;
  for (const [, amount = '', unit = ''] of text.matchAll(/([\d.]+)([^\d.]+)/g))
    nanos += (wholeProduct(amount, 2n * BigInt(unitNanos.get(unit) ?? 0)) + 1n) / 2n;
  return `${text.startsWith('-') ? -nanos : nanos}e-9`;
}

const size = /^(\d[\d,]*(?:\.\d*)?|\.\d+) *(?:([kmgtpe])(i?))?b?$/i;

/**
 * Parses sizes such as `20B`, `42 MB` or `1.5KiB`, ignoring case, and rounds down to whole bytes. A bare number means
 * bytes.
 */
export function parseLogqlBytes(text: string): number | undefined {
  const [, amount, prefix, binary] = size.exec(text) ?? [];
  if (amount === undefined) return undefined;
  const power = powerOf(prefix);
  const digits = amount.replaceAll(',', '');
  // Decimal units are applied as an exponent, because 1.001 * 1000 is a little less than 1001.
  const bytes = Math.floor(binary ? Number(digits) * 1024 ** power : Number(`${digits}e${3 * power}`));
  return bytes < 2 ** 64 ? bytes : undefined;
}

/** Returns, as a decimal, the bytes of a text that `parseLogqlBytes` accepts. */
export function exactBytes(text: string): string {
  const [, amount = '', prefix, binary] = size.exec(text) ?? [];
  return String(wholeProduct(amount.replaceAll(',', ''), (binary ? 1024n : 1000n) ** BigInt(powerOf(prefix))));
}

const powerOf = (prefix: string | undefined): number =>
  prefix === undefined ? 0 : 'kmgtpe'.indexOf(prefix.toLowerCase()) + 1;
