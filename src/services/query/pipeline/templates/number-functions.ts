/** The functions of templates that work on numbers and times. */
import { floorDivide, greatest, least } from '../../../../lib/base/bigints.js';
import { findTimeZone, type TimeZone } from '../../../../lib/parsers/time/time-zone.js';
import { parseLogqlBytes, parseDurationSeconds } from '../units.js';
import { fixed, variadic, type Functions, type TemplateFunction } from './function.js';
import { formatGoTime, parseGoTime } from './time-layout.js';
import { TemplateError, Time } from './values.js';

const integers = (least: number, step: (a: bigint, b: bigint) => bigint): TemplateFunction =>
  variadic('integer', least, (values) => values.reduce((a, b) => BigInt.asIntN(64, step(a, b))));

const floats = (step: (a: number, b: number) => number): TemplateFunction =>
  variadic('float', 1, (values) => values.reduce((a, b) => withoutNoise(step(a, b), a, b)));

const duration = fixed(['text'], (text) => parseDurationSeconds(text) ?? fail('duration: the text is not a duration'));

export const numberFunctions: Functions = {
  int: fixed(['integer'], (value) => value),
  float64: fixed(['float'], (value) => value),
  add: integers(1, (a, b) => a + b),
  sub: integers(2, (a, b) => a - b),
  mul: integers(1, (a, b) => a * b),
  div: integers(2, (a, b) => a / divisor(b)),
  mod: integers(2, (a, b) => a % divisor(b)),
  max: integers(1, greatest),
  min: integers(1, least),
  addf: floats((a, b) => a + b),
  subf: floats((a, b) => a - b),
  mulf: floats((a, b) => a * b),
  divf: floats((a, b) => a / divisor(b)),
  maxf: floats(Math.max),
  minf: floats(Math.min),
  ceil: fixed(['float'], (value) => Math.ceil(value)),
  floor: fixed(['float'], (value) => Math.floor(value)),
  round: variadic('float', 2, ([value = 0, digits = 0, upFrom = 0.5]) => {
    const scaled = Math.abs(value) * 10 ** digits;
    return (Math.sign(value) * (scaled % 1 >= upFrom ? Math.ceil(scaled) : Math.floor(scaled))) / 10 ** digits;
  }),
  bytes: fixed(['text'], (text) => parseLogqlBytes(text) ?? fail('bytes: the text is not a size')),
  duration,
  duration_seconds: duration,

  now: fixed([], () => new Time(BigInt(Date.now()) * 1_000_000n)),
  date: fixed(['text', 'time'], formatGoTime),
  toDate: fixed(['text', 'text'], (layout, text) => toDate(layout, 'UTC', text)),
  toDateInZone: fixed(['text', 'text', 'text'], toDate),
  unixEpoch: fixed(['time'], (nanos) => String(floorDivide(nanos, 1_000_000_000n))),
  unixEpochMillis: fixed(['time'], (nanos) => String(floorDivide(nanos, 1_000_000n))),
  unixEpochNanos: fixed(['time'], (nanos) => String(nanos)),
  unixToTime: fixed(['text'], (text) => {
    const unit = /^\d+$/.test(text) ? nanosByDigits.get(text.length) : undefined;
    return new Time(
      (unit ?? fail('unixToTime: the text is not a number of 5, 10, 13, 16 or 19 digits')) * BigInt(text),
    );
  }),
};

/** The number of digits gives the unit: days, seconds, milliseconds, microseconds or nanoseconds. */
const nanosByDigits: ReadonlyMap<number, bigint> = new Map([
  [5, 86_400_000_000_000n],
  [10, 1_000_000_000n],
  [13, 1_000_000n],
  [16, 1000n],
  [19, 1n],
]);

function fail(message: string): never {
  throw new TemplateError(message);
}

function divisor<T extends bigint | number>(value: T): T {
  return Number(value) === 0 ? fail('division by zero') : value;
}

/** Rounds to 15 digits, so that 0.1 + 0.2 is 0.3. Numbers that need all their digits are not rounded. */
function withoutNoise(result: number, a: number, b: number): number {
  const short = (value: number): number => Number(value.toPrecision(15));
  return Math.abs(result) < 1e9 && short(a) === a && short(b) === b ? short(result) : result;
}

const zonesMax = 64;
const utc: TimeZone = (wallMs) => wallMs;
const zones = new Map<string, TimeZone>();
/** Go's zero time, the start of the year 1. */
const noTime = new Time(-62_135_596_800_000_000_000n);

/** `Local` is UTC, because the nodes of a cluster must agree. */
function toDate(layout: string, zoneName: string, text: string): Time {
  let zone = /^(?:utc|local|)$/i.test(zoneName) ? utc : zones.get(zoneName);
  if (zone === undefined) {
    zone = findTimeZone(zoneName) ?? fail('toDateInZone: there is no such time zone');
    if (zones.size >= zonesMax) zones.clear();
    zones.set(zoneName, zone);
  }
  const nanos = parseGoTime(layout, text, zone);
  return nanos === undefined ? noTime : new Time(nanos);
}
