/** Loki's requests to delete lines, as erasures. Loki waits a day before it begins; an erasure does not, so none can be cancelled. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Erasure, OtherRecords } from '../../../lib/proto/generated/logboom/v1/erasures.js';
import { inLokiMode } from '../../query/for-services.js';
import type { ListenerParts } from '../common/listener.js';
import { asField } from '../http/search/time-range.js';
import type { Exchange, HttpRoute } from '../http/server/exchange.js';
import { badParameter, parametersOf, UrlParameters } from '../http/server/query.js';
import { LokiRequest, tenantTopics } from './search/request.js';

const path = '/loki/api/v1/delete';
const remainsWarning =
  '299 logboom "The snapshots of a replicated state, or a node that lags, may have the text. GET names them."';

export function deleteRoutes({ api, environment }: ListenerParts): HttpRoute[] {
  const ask = async (exchange: Exchange): Promise<void> => {
    const request = new LokiRequest(exchange, await understoodParameters(exchange), environment.clock.wallMs());
    const query = inLokiMode(request.query());
    const startNanos = boundOf(request, 'start');
    if (startNanos === undefined) throw badParameter('start', 'is needed; 0 covers all history');
    // Unlike that of a search, the end is included.
    const end = boundOf(request, 'end');
    if (end !== undefined && end < startNanos) throw badParameter('end', 'must not be before start');
    // The end does not default to now, because a sender whose clock is ahead has stored times in the future.
    const range = {
      startUnixNanos: asField(startNanos),
      endUnixNanos: end === undefined ? undefined : asField(end + 1n),
    };
    const { erasure, others, missingTopics } = await api.call(
      'Erase',
      { query, ...request.tenants, ...range },
      exchange.context,
    );
    // Few callers read a `Warning`, so a deletion that has missed its topics altogether is an error.
    if (missingTopics.length > 0 && erasure?.records === 0) throw nothingErased(missingTopics);
    const warnings = [...missingTopics.slice(0, 10).map(missingWarningOf), ...(others ? [warningOf(others)] : [])];
    if (erasure?.remains.length) warnings.push(remainsWarning);
    exchange.send(204, undefined, {
      'x-delete-request-id': erasure?.id,
      ...(warnings.length > 0 && { warning: warnings.join(', ') }),
    });
  };
  const list = async (exchange: Exchange): Promise<void> => {
    const tenants = tenantTopics(exchange);
    const { erasures } = await api.call('ListErasures', {}, exchange.context);
    const own = erasures.filter(
      ({ topics }) => tenants.length === 0 || topics.some(({ topic }) => tenants.includes(topic)),
    );
    exchange.json(200, own.map(deleteRequestOf));
  };
  const cancel = (): never => {
    const message = 'An erasure cannot be cancelled: its records were hidden for good when it was accepted.';
    throw new LogboomError('INVALID_ARGUMENT', message);
  };
  return [
    { method: 'POST', path, handle: ask },
    { method: 'PUT', path, handle: ask },
    { method: 'GET', path, handle: list },
    { method: 'DELETE', path, handle: cancel },
  ];
}

/**
 * Loki's other routes ignore what they do not know. Here that would erase more than the caller meant, as with `dry_run`,
 * `limit` or a misspelt `end`.
 */
async function understoodParameters(exchange: Exchange): Promise<URLSearchParams> {
  const hasBody = exchange.header('transfer-encoding') !== undefined || Number(exchange.header('content-length')) > 0;
  if (hasBody && exchange.request.method === 'PUT')
    throw new LogboomError('INVALID_ARGUMENT', 'A PUT takes its parameters in the URL. Send a body with POST.');
  const parameters = await parametersOf(exchange);
  // `max_interval` only tells Loki how to divide the work.
  const known = new UrlParameters(parameters, ['query', 'start', 'end', 'max_interval']);
  // A script whose variable is not set would erase up to the newest record.
  if (known.text('end') === '') throw badParameter('end', 'is empty; leave it out to erase up to the newest record');
  return parameters;
}

function nothingErased(missingTopics: readonly string[]): LogboomError {
  return new LogboomError(
    'STREAM_NOT_FOUND',
    `There is no topic ${missingTopics.slice(0, 10).join(' or ')}, and nothing was erased. Check the selector, and X-Scope-OrgID, ` +
      'which names a topic: without that header, all topics are searched.',
  );
}

/** A header takes only ASCII, and the name comes from the query. */
function missingWarningOf(topic: string): string {
  const name = topic.slice(0, 255).replace(/[^ -~]|["\\]/g, '?');
  return `299 logboom "There is no topic ${name} among those searched, so nothing was erased from it."`;
}

function warningOf({ records, isIncomplete }: OtherRecords): string {
  const count = `${records}${isIncomplete ? ' or more' : ''}`;
  return `299 logboom "Other records that have the text and stay: ${count}. The filter |= everywhere finds them."`;
}

/**
 * Refuses times in milliseconds or microseconds. A search reads them as nanoseconds in 1970, which here would erase all
 * history or nothing.
 */
function boundOf(request: LokiRequest, name: 'start' | 'end'): bigint | undefined {
  if (/^\d{11,17}(\.\d*)?$/.test(request.parameters.text(name) ?? ''))
    throw badParameter(
      name,
      'looks like milliseconds or microseconds; give seconds, or a time such as 2026-01-31T12:00:00Z',
    );
  return request.time(name);
}

/**
 * Describes an erasure as Loki's delete request, with times in seconds. The query is empty, because an erasure does not
 * keep it.
 */
function deleteRequestOf({ id, state, askedUnixMs, startUnixNanos = '0', endUnixNanos, remains }: Erasure): object {
  const seconds = (nanos: string): number => Number(BigInt(nanos) / 1_000_000n) / 1000;
  return {
    request_id: id,
    start_time: seconds(startUnixNanos),
    end_time: endUnixNanos === undefined ? askedUnixMs / 1000 : seconds(endUnixNanos),
    query: '',
    status: { done: 'processed', interrupted: 'interrupted' }[state] ?? 'received',
    created_at: askedUnixMs / 1000,
    ...(remains.length > 0 && { remains }),
  };
}
