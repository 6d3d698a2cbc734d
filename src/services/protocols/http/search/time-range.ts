/** The range of event times that a request asks for. */
import { parseDurationMs } from '../../../../lib/base/units.js';
import { parseRequestDate, type RequestTime } from '../../../../lib/parsers/time/request-time.js';
import { badParameter, timeParameter, type UrlParameters } from '../server/query.js';

export const timeParameters = ['since', 'since_unix_nanos', 'until', 'until_unix_nanos'] as const;

export interface AskedTime {
  readonly fields: { readonly startUnixNanos: string | undefined; readonly endUnixNanos: string | undefined };
  /** A bound depends on the current time. */
  readonly isRelative: boolean;
}

const nanosMax = 2n ** 63n - 1n;

/** Times beyond the years 1677 to 2262, which no record has, become the nearest that a request can hold. */
export function asField(nanos: bigint): string {
  return String(nanos > nanosMax ? nanosMax : nanos < -nanosMax ? -nanosMax : nanos);
}

export const nanosOfMs = (ms: number): bigint => BigInt(Math.round(ms)) * 1_000_000n;

const nanosOf = ({ unixMs, extraNanos }: RequestTime): bigint => nanosOfMs(unixMs) + BigInt(extraNanos);

/** Reads RFC 3339 and the other dates of docs/reference/values.md. */
export function nanosOfDate(text: string): bigint | undefined {
  const time = parseRequestDate(text, 'utc');
  return time !== undefined && 'unixMs' in time ? nanosOf(time) : undefined;
}

export function requestedTimeOf(query: UrlParameters<(typeof timeParameters)[number]>, nowMs: number): AskedTime {
  let isRelative = false;
  const bound = (name: 'since' | 'until'): string | undefined => {
    const text = query.text(name);
    const number = query.text(`${name}_unix_nanos`);
    if (number !== undefined) {
      if (text !== undefined) throw badParameter(`${name}_unix_nanos`, `cannot be used with ${name}`);
      if (!/^-?\d{1,30}$/.test(number)) throw badParameter(`${name}_unix_nanos`, 'must be a whole number');
      return asField(BigInt(number));
    }
    if (text === undefined) return undefined;
    // A search takes a bare 0 as a duration.
    const time = timeParameter(name, text.replace(/^0+$/, '0s'), nowMs, {
      zone: 'utc',
      unixName: `${name}_unix_nanos`,
    });
    isRelative ||= time.isRelative;
    return asField(nanosOf(time));
  };
  const fields = { startUnixNanos: bound('since'), endUnixNanos: bound('until') };
  return { fields, isRelative };
}

/** Reads `500ms`, `10m` or `1h30m`. */
export function durationMsOf(text: string): number | undefined {
  const ms = text.length > 100 ? undefined : parseDurationMs(text);
  return typeof ms === 'number' ? ms : undefined;
}
