/** Parameters that are too long for a URL, and come in the body of a POST. */
import { LogboomError } from '../../../../lib/base/errors.js';
import type { Exchange } from './exchange.js';
import { badParameter } from './query.js';

/** The limit is low because the body is parsed on the thread that runs consensus. */
const bodyBytesMax = 256 * 1024;

/**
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
