/** Routes that take a small JSON object and respond with a message of the API. */
import type { z } from 'zod';
import { LogboomError } from '../../../../lib/base/errors.js';
import type { Exchange, HttpRoute } from './exchange.js';
import { withProtoNames } from './proto-names.js';
import { UrlParameters } from './query.js';

/** These bodies are parsed on the thread that runs consensus. */
const bodyBytesMax = 16 * 1024;

export function route<Name extends string>(
  method: HttpRoute['method'],
  path: string,
  parameters: readonly Name[],
  serve: (exchange: Exchange, query: UrlParameters<Name>) => Promise<readonly [status: number, message: unknown]>,
): HttpRoute {
  return {
    method,
    path,
    async handle(exchange) {
      const [status, message] = await serve(exchange, new UrlParameters(exchange.query, parameters));
      if (message === undefined) exchange.send(status);
      else exchange.json(status, withProtoNames(message));
    },
  };
}

/**
 * Parses the body as JSON regardless of `Content-Type`, because `curl -d` declares a form.
 *
 * @throws LogboomError INVALID_ARGUMENT
 */
export async function bodyOf<Body>(
  exchange: Exchange,
  schema: z.ZodType<Body>,
  bytesMax = bodyBytesMax,
): Promise<Body> {
  return parsedBody(new TextDecoder().decode(await exchange.readBody(bytesMax)), schema);
}

/** @throws LogboomError INVALID_ARGUMENT */
export function parsedBody<Body>(text: string, schema: z.ZodType<Body>): Body {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new LogboomError('INVALID_ARGUMENT', `the body must be a JSON object: ${(cause as Error).message}`);
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const problems = parsed.error.issues.map(({ path, message }) => `${path.join('.') || 'the body'}: ${message}`);
  throw new LogboomError('INVALID_ARGUMENT', problems.join('; '));
}
