/** OTLP over HTTP. */
import type { LogboomError } from '../../../lib/base/errors.js';
import type { Sink } from '../../ingest/sink.js';
import { boundedText, encodeStatus } from '../../../lib/proto/status.js';
import { HttpError, jsonBody, withRetryableErrors, type ResponseBody } from '../http/server/errors.js';
import type { Exchange, HttpRoute } from '../http/server/exchange.js';
import { otlpJson } from './json-format.js';
import { otlpProtobuf } from './protobuf-format.js';
import { jsonResponse, protobufResponse, protocol, statusCodeOf } from './responses.js';

const protobufType = 'application/x-protobuf';
const isProtobuf = ({ mediaType }: Exchange): boolean =>
  mediaType === protobufType || mediaType === 'application/protobuf';

export function otlpRoutes(sink: Sink): HttpRoute[] {
  const store = async (exchange: Exchange): Promise<void> => {
    const { topic, context, encodings } = exchange;
    sink.authorize(topic, context);
    if (!isProtobuf(exchange) && exchange.mediaType !== 'application/json') {
      throw new HttpError(415, 'INVALID_ARGUMENT', `OTLP needs the Content-Type ${protobufType} or application/json`);
    }
    const format = isProtobuf(exchange) ? otlpProtobuf : otlpJson;
    const body = await exchange.readBody();
    const result = await sink.write(
      { protocol, topic, format, options: undefined, body, givesBody: true, encodings },
      context,
    );
    // Even an empty response has status 200, because some senders count any other status, including 204, as a failure.
    if (isProtobuf(exchange)) exchange.send(200, { type: protobufType, content: protobufResponse(result) });
    else exchange.json(200, jsonResponse(result));
  };
  const handle = withRetryableErrors(store);
  // Senders that were set up for Loki use the second path.
  return ['/v1/logs', '/otlp/v1/logs'].map((path) => ({ method: 'POST', path, protocol, handle, errorBody }));
}

/** Encodes the error as a google.rpc.Status. */
function errorBody(error: LogboomError, exchange: Exchange): ResponseBody {
  const code = statusCodeOf(error);
  if (isProtobuf(exchange)) return { type: protobufType, content: encodeStatus(error, code) };
  const info = { '@type': 'type.googleapis.com/google.rpc.ErrorInfo', reason: error.reason, domain: 'logboom' };
  return jsonBody({ code, message: boundedText(error.message), details: [info] });
}
