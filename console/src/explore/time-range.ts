/** From the time range of a view to the bounds of a search and the buckets of its histogram. */
import { formatTime } from '../lib/format.js';

/** `from` is a duration such as `15m`, `all`, or an ISO time; `to` is an ISO time, or empty for now. */
export interface TimeRange {
  readonly from: string;
  readonly to: string;
}

/** `fromMs` is included, `toMs` is not. Undefined is no bound. */
export interface Bounds {
  readonly fromMs: number | undefined;
  readonly toMs: number | undefined;
}

export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

export const presets = new Map([
  ['5m', 'Last 5 minutes'],
  ['15m', 'Last 15 minutes'],
  ['1h', 'Last hour'],
  ['6h', 'Last 6 hours'],
  ['24h', 'Last 24 hours'],
  ['7d', 'Last 7 days'],
  ['30d', 'Last 30 days'],
  ['all', 'All time'],
]);

const unitsMs: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const steps = '1s 2s 5s 10s 15s 30s 1m 2m 5m 10m 15m 30m 1h 2h 3h 6h 12h 1d 2d 7d 14d 30d 90d 365d 3650d';
const stepsMs = [1, 2, 5, 10, 20, 50, 100, 200, 500, ...steps.split(' ').map((step) => durationMsOf(step) ?? 0)];
const bucketsMax = 125;
/** "Now" reaches so far ahead, because the clocks of senders and of the browser differ a little. */
const clockSlackMs = 60_000;

function durationMsOf(text: string): number | undefined {
  const [, count, unit = ''] = /^([1-9]\d{0,4})([smhd])$/.exec(text) ?? [];
  return count === undefined ? undefined : Number(count) * (unitsMs[unit] ?? 0);
}

const timeMsOf = (text: string): number => (/^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : NaN);

export function isValidRange({ from, to }: TimeRange): boolean {
  if (from === 'all' || durationMsOf(from) !== undefined) return to === '';
  return timeMsOf(from) < timeMsOf(to);
}

export const stepMsFor = (lengthMs: number): number =>
  stepsMs.find((step) => lengthMs / step <= bucketsMax) ?? lengthMs;

/** Down to a whole step of the local clock. */
function floorTo(timeMs: number, stepMs: number): number {
  // Before 1900 an offset can be a fraction of a minute.
  const offsetMs = Math.round(new Date(timeMs).getTimezoneOffset() * 60_000);
  return Math.floor((timeMs - offsetMs) / stepMs) * stepMs + offsetMs;
}

/** The whole steps that hold both times. */
export function spanAround(
  firstMs: number,
  lastMs: number,
  stepMs = stepMsFor(Math.max(1000, lastMs - firstMs)),
): Span {
  const fromMs = floorTo(firstMs, stepMs);
  return { fromMs, toMs: fromMs + (Math.floor((lastMs - fromMs) / stepMs) + 1) * stepMs };
}

/** What a chart shows; undefined for all time. A range that ends now is widened to whole buckets. */
export function spanOf({ from, to }: TimeRange, nowMs: number): Span | undefined {
  if (from === 'all') return undefined;
  const agoMs = durationMsOf(from);
  return agoMs === undefined ? { fromMs: timeMsOf(from), toMs: timeMsOf(to) } : spanAround(nowMs - agoMs, nowMs);
}

export function boundsOf(range: TimeRange, nowMs: number): Bounds {
  const span = spanOf(range, nowMs);
  return { fromMs: span?.fromMs, toMs: span && span.toMs + (range.to === '' ? clockSlackMs : 0) };
}

export function overlapOf(a: Span, b: Span): Span | undefined {
  const both = { fromMs: Math.max(a.fromMs, b.fromMs), toMs: Math.min(a.toMs, b.toMs) };
  return both.fromMs < both.toMs ? both : undefined;
}

export function rangeOf({ fromMs, toMs }: Span): TimeRange {
  return { from: new Date(fromMs).toISOString(), to: new Date(toMs).toISOString() };
}

/** The range has at least an hour on each side. */
export const rangeAround = (timeMs: number): TimeRange => rangeOf(spanAround(timeMs - 3_600_000, timeMs + 3_600_000));

export function zoomedOut(range: TimeRange, nowMs: number): TimeRange {
  const span = spanOf(range, nowMs);
  if (span === undefined) return range;
  const lengthMs = span.toMs - span.fromMs;
  if (range.to !== '' && span.toMs + lengthMs < nowMs && lengthMs < 365 * 86_400_000)
    return rangeOf({ fromMs: span.fromMs - lengthMs, toMs: span.toMs + lengthMs });
  const neededMs = Math.max(nowMs - span.fromMs, lengthMs);
  return { from: [...presets.keys()].find((preset) => (durationMsOf(preset) ?? 0) > neededMs) ?? 'all', to: '' };
}

export function nameOf({ from, to }: TimeRange): string {
  if (to === '') return presets.get(from) ?? `Last ${from}`;
  const withMs = timeMsOf(to) - timeMsOf(from) < 2000;
  const [start = '', end = ''] = [from, to].map((time) => formatTime(timeMsOf(time), { withMs }));
  return `${start} to ${start.slice(0, 10) === end.slice(0, 10) ? end.slice(11) : end}`;
}

export const nanosOf = (timeMs: number): bigint => BigInt(timeMs) * 1_000_000n;
