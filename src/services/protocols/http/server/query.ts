/** The parameters of a request, in its URL or in a form. */
import { LogboomError } from '../../../../lib/base/errors.js';
import {
  notATime,
  parseRequestTime,
  type DefaultZone,
  type RequestTime,
} from '../../../../lib/parsers/time/request-time.js';
import type { Exchange } from './exchange.js';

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

/** The limit is low because the body is parsed on the thread that runs consensus. */
const bodyBytesMax = 256 * 1024;

/**
 * Parameters that are too long for a URL come in the body of a POST.
 *
 * Returns the parameters of the URL and of the body, which is a form or a JSON object. `Content-Type` is ignored,
 * because `curl -d` declares both as a form.
 *
 * @throws LogboomError INVALID_ARGUMENT, REQUEST_TOO_LARGE
 */
export async function parametersOf(exchange: Exchange): Promise<URLSearchParams> {
  if (exchange.request.method !== 'POST') return exchange.query;
  const text = new TextDecoder().decode(await exchange.readBody(bodyBytesMax));
  // The body's memory is released early, because a tail stays open and senders need the budget.
  exchange.release();
  const ofBody = /^\s*\{/.test(text) ? pairsOfJson(text) : new URLSearchParams(text);
  return new URLSearchParams([...exchange.query, ...ofBody]);
}

function pairsOfJson(text: string): [string, string][] {
  let fields: object;
  try {
    fields = JSON.parse(text) as object;
  } catch (cause) {
    const message = `the body must be a form such as query=..., or a JSON object: ${(cause as Error).message}`;
    throw new LogboomError('INVALID_ARGUMENT', message);
  }
  return Object.entries(fields).flatMap(([name, given]: [string, unknown]) =>
    [given ?? []].flat().map((value: unknown): [string, string] => {
      if (typeof value === 'string' || typeof value === 'boolean' || Number.isSafeInteger(value))
        return [name, String(value)];
      throw badParameter(name, 'must be a string, a boolean, a whole number below 2^53, or a list of these');
    }),
  );
}
