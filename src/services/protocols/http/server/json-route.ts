/** Routes that take a small JSON object and respond with a message of the API. */
import type { z } from 'zod';
import { LogboomError } from '../../../../lib/base/errors.js';
import type { Staleness } from '../../../../lib/proto/generated/logboom/v1/streams.js';
import type { Exchange, HttpRoute } from './exchange.js';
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

export interface MaybeStale {
  readonly staleness?: Staleness | undefined;
}

/** Every stale response has this header, because plain lines and CSV have no place for a field. */
export function setStalenessHeader({ response }: Exchange, { staleness }: MaybeStale): void {
  if (staleness === undefined || response.headersSent) return;
  response.setHeader('x-logboom-staleness', JSON.stringify(withProtoNames(staleness)));
}

/** A part of a message whose keys are data, such as a pipeline as its author wrote it. */
export class Verbatim {
  readonly value: unknown;

  constructor(value: unknown) {
    this.value = value;
  }
}

/** The names of the map fields in the API's messages. Their keys are data, and are not converted. */
const maps: ReadonlySet<string> = new Set(['details', 'labels', 'annotations']);

/** Converts the field names of an API message to their spelling in proto/. */
export const withProtoNames = (value: unknown): unknown =>
  renamed(value, (name) => name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`));

type ApiName<Name> = Name extends `${infer First}_${infer Rest}`
  ? `${First}${Capitalize<ApiName<Rest> & string>}`
  : Name;

type WithApiNames<Value> = Value extends readonly (infer Item)[]
  ? WithApiNames<Item>[]
  : { [Name in keyof Value as ApiName<Name>]: WithApiNames<Value[Name]> };

/** Converts field names from their spelling in proto/ to that of the API's messages. */
export const withApiNames = <Value extends object>(value: Value): WithApiNames<Value> =>
  renamed(value, (name) =>
    name.replaceAll(/_([a-z])/g, (_, letter: string) => letter.toUpperCase()),
  ) as WithApiNames<Value>;

function renamed(value: unknown, rename: (name: string) => string): unknown {
  if (value instanceof Verbatim) return value.value;
  if (Array.isArray(value)) return value.map((item) => renamed(item, rename));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [
      rename(key),
      maps.has(key) && !Array.isArray(inner) && !(inner instanceof Verbatim) ? inner : renamed(inner, rename),
    ]),
  );
}
