/** The parameters in the URL of a request. */
import { LogboomError } from '../../../../lib/base/errors.js';
import {
  notATime,
  parseRequestTime,
  type DefaultZone,
  type RequestTime,
} from '../../../../lib/parsers/time/request-time.js';

export function badParameter(name: string, problem: string): LogboomError {
  const parameter = name.slice(0, 100);
  return new LogboomError('INVALID_ARGUMENT', `the parameter ${parameter} ${problem}`, { facts: { parameter } });
}

/** Every method throws LogboomError INVALID_ARGUMENT. */
export class UrlParameters<Name extends string> {
  readonly #parameters: URLSearchParams;

  /**
   * If `known` is given, other parameters are refused, because ignoring a misspelt one would silently change the
   * request.
   */
  constructor(parameters: URLSearchParams, known?: readonly Name[]) {
    this.#parameters = parameters;
    if (known === undefined) return;
    for (const name of parameters.keys())
      if (!known.includes(name as Name))
        throw badParameter(name, `is unknown; this route takes ${known.join(', ') || 'none'}`);
  }

  all(name: Name): string[] {
    return this.#parameters.getAll(name);
  }

  /** Returns the distinct items of a parameter that may be repeated or comma-separated. */
  list(name: Name): string[] {
    const items = this.all(name).flatMap((value) => value.split(','));
    return [...new Set(items.map((item) => item.trim()).filter((item) => item !== ''))];
  }

  text(name: Name): string | undefined {
    const [value, second] = this.all(name);
    if (second !== undefined) throw badParameter(name, 'is given more than once');
    // A loop over pages begins with an empty token.
    return value === '' && name.endsWith('_token') ? undefined : value;
  }

  count(name: Name, max: number = Number.MAX_SAFE_INTEGER): number | undefined {
    const value = this.text(name);
    if (value === undefined) return undefined;
    if (!/^\d+$/.test(value) || Number(value) > max)
      throw badParameter(name, `must be a whole number from 0 to ${max}`);
    return Number(value);
  }
}

/** @throws LogboomError INVALID_ARGUMENT, also for a bare number: Unix time has parameters that name its unit */
export function timeParameter(
  name: string,
  text: string,
  nowMs: number,
  { zone, unixName }: { readonly zone: DefaultZone; readonly unixName: string },
): RequestTime {
  // `+0` arrives with a space, and is a duration.
  const time = /^[\d.]*$/.test(text) ? undefined : parseRequestTime(text.trim().replace(/^0+$/, '0s'), nowMs, zone);
  if (time !== undefined && 'unixMs' in time) return time;
  const expected = 'must be a time such as 2026-01-31T12:00:00Z (write + as %2B), or a duration such as 10m';
  if (time === undefined) throw badParameter(name, `${expected}; for Unix time, use ${unixName}`);
  throw badParameter(name, time === notATime ? expected : `${expected}; this one ${time.problem}`);
}
