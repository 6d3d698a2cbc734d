/** Calls that last as long as their work: queries, erasures, and flushes of exports. Any node serves them. */
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { Init } from '../../lib/proto/codec.js';
import type { Method } from '../../lib/proto/methods.js';
import { decodeResponse, isUnknownMethod } from '../common/errors.js';
import { abortError, expectListeners } from '../common/retry.js';
import { messages } from '../read/tail.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import type { Route } from '../routing/routes.js';
import type { Staleness, StaleOptions } from '../wire/staleness.js';

/**
 * Yields the responses of one attempt. The attempt is abandoned if its node falls silent and does not respond to a
 * probe either.
 */
export async function* responses<Request, Response>(
  connection: Connection,
  method: Method<Request, Response>,
  request: Init<Request>,
  route: Route,
  options: CallOptions & StaleOptions & { readonly silenceMs?: number },
): AsyncGenerator<Response> {
  const { signal, deadlineMs, silenceMs } = options;
  // The codec of a method that cannot be stale ignores the field.
  const { stale, onStaleness } = connection.staleOptions(options);
  if (signal?.aborted) throw abortError(signal);
  expectListeners(signal);
  connection.learnNodes();
  // On the wire a unary call is a stream of one response, and only a stream can do without a deadline.
  const call = connection.serverStream(
    method,
    method.request.encode({ ...(request as object), stale } as Init<Request>),
    route,
    deadlineMs,
  );
  let abandoned: Error | undefined;
  const onSilence = (error: Error): void => void (abandoned = error);
  try {
    for await (const bytes of messages(connection, call, route, { signal, silenceMs, onSilence })) {
      const response = decodeResponse(method.response, bytes);
      const { staleness } = response as { readonly staleness?: Staleness };
      if (staleness !== undefined) onStaleness?.(staleness);
      yield response;
    }
  } catch (error) {
    if (signal?.aborted) throw abortError(signal);
    const isSearch = method.path.includes('QueryService');
    if (!isUnknownMethod(error)) throw abandoned ?? (isSearch ? withCompileAdvice(error, request as object) : error);
    const what = isSearch ? 'search' : 'do this';
    const message = `the server at ${route.address} cannot ${what} (it has no method ${method.name}): upgrade it`;
    throw new LogboomError('UNIMPLEMENTED', message, { facts: { address: route.address }, cause: error });
  }
}

/** A query without a selector was most likely written in the language of the search box. */
function withCompileAdvice(error: unknown, { query }: { readonly query?: string }): unknown {
  if (!isLogboomError(error, 'QUERY_INVALID') || !query || query.includes('{')) return error;
  const advice =
    'This method takes LogQL. For a search such as level:error, pass the query that search.compile() returns.';
  return new LogboomError(error.reason, `${error.message} ${advice}`, { facts: error.facts, cause: error });
}

/**
 * Collects a whole result. Nothing is returned before it is complete, so a failed attempt can be repeated on another
 * node. The client's default deadline does not apply: the server ends a query at its own limit.
 *
 * @param collect reads the responses of one attempt
 */
export function collectResponses<Request, Response, Answer>(
  connection: Connection,
  method: Method<Request, Response>,
  request: Init<Request>,
  options: CallOptions & StaleOptions & { readonly idempotent?: boolean },
  collect: (responses: AsyncGenerator<Response>) => Promise<Answer>,
): Promise<Answer> {
  const { signal, deadlineMs, idempotent = true } = options;
  const { clock } = connection;
  const deadlineAtMs = deadlineMs === undefined ? undefined : clock.wallMs() + deadlineMs;
  return connection.retrying({ what: method.path, idempotent }, { signal, deadlineAtMs }, (route) => {
    const leftMs = deadlineAtMs === undefined ? undefined : deadlineAtMs - clock.wallMs();
    return collect(responses(connection, method, request, route, { ...options, deadlineMs: leftMs }));
  });
}

/** Calls a unary method as `collectResponses` does. */
export function lastingCall<Request, Response>(
  connection: Connection,
  method: Method<Request, Response>,
  request: Init<Request>,
  options: CallOptions & { readonly idempotent?: boolean },
): Promise<Response> {
  return collectResponses(connection, method, request, options, async (answers) => {
    const last = await lastOf(answers);
    if (last === undefined) throw new LogboomError('INTERNAL', 'the server has ended the call without an answer');
    return last;
  });
}

export async function lastOf<Response>(answers: AsyncIterable<Response>): Promise<Response | undefined> {
  let last: Response | undefined;
  for await (const answer of answers) last = answer;
  return last;
}
