/** Loki's API: push, and the routes of search/ and ruler/. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { IngestResult } from '../../ingest/sink.js';
import type { ListenerParts } from '../common/listener.js';
import { withRetryableErrors, type ResponseBody } from '../http/server/errors.js';
import type { Exchange, HttpRoute } from '../http/server/exchange.js';
import { lokiJson } from './json-format.js';
import { lokiProtobuf } from './protobuf-format.js';
import { deleteRoutes } from './delete-routes.js';
import { rulerRoutes } from './ruler-routes.js';
import { lokiSearchRoutes } from './search/search-routes.js';

const protocol = 'loki';

/** Senders copy the first line of an error into their own log, and Grafana shows all of it. */
const textBody = (text: string): ResponseBody => ({ type: 'text/plain; charset=utf-8', content: `${text}\n` });
const errorBody = ({ reason, message }: LogboomError): ResponseBody => textBody(`${reason}: ${message}`);

export function lokiRoutes(parts: ListenerParts): HttpRoute[] {
  const { sink, isReady } = parts;
  const push = async (exchange: Exchange): Promise<void> => {
    const { topic, context } = exchange;
    sink.authorize(topic, context);
    const format = exchange.mediaType === 'application/json' ? lokiJson : lokiProtobuf;
    // Protobuf is always in snappy, whether the header says so or not.
    const encodings = exchange.encodings.filter((name) => name !== 'snappy');
    const body = await exchange.readBody();
    respond(
      exchange,
      await sink.write({ protocol, topic, format, options: undefined, body, givesBody: true, encodings }, context),
    );
  };
  const ready = (exchange: Exchange): void =>
    isReady() ? exchange.send(200, textBody('ready')) : exchange.send(503, textBody('not ready'));
  return [
    { method: 'POST', path: '/loki/api/v1/push', protocol, handle: withRetryableErrors(push), errorBody },
    { method: 'GET', path: '/ready', isPublic: true, handle: ready, errorBody },
    ...[...lokiSearchRoutes(parts), ...rulerRoutes(parts), ...deleteRoutes(parts)].map((route) => ({
      ...route,
      errorBody,
    })),
  ];
}

/**
 * The protocol has no partial success, and senders count all entries as lost on 400. So 400 is sent only if all entries
 * were rejected.
 */
function respond(
  exchange: Exchange,
  { accepted, rejected, problems: [first], marked, marks: [mark] }: IngestResult,
): void {
  if (mark !== undefined) {
    exchange.response.setHeader('x-logboom-marked', marked);
    // A header holds printable ASCII only.
    exchange.response.setHeader('x-logboom-mark', mark.message.replace(/[^ -~]/g, '?'));
  }
  if (first === undefined) return exchange.send(204);
  const headers = { 'x-logboom-rejected': rejected };
  if (accepted > 0) exchange.send(204, undefined, headers);
  else exchange.send(400, errorBody(new LogboomError(first.reason, first.message)), headers);
}
