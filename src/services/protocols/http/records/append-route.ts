/** `POST /v1/topics/{topic}/records` */
import { LogboomError } from '../../../../lib/base/errors.js';
import type { LabelPair } from '../../../ingest/label-sets.js';
import type { IngestProducer, IngestResult, Sink } from '../../../ingest/sink.js';
import { compressionOf, headBytes } from '../../../../lib/content/compression.js';
import { encodingNamed } from '../../../../lib/content/encoding.js';
import { errorJson, HttpError } from '../server/errors.js';
import type { Exchange, Route } from '../server/exchange.js';
import { badParameter, Query } from '../server/query.js';
import { jsonFormat } from './json-format.js';
import type { JsonOptions } from './json-records.js';
import { linesFormat } from './lines-format.js';

const fieldParameters = ['message_field', 'time_field', 'label_fields', 'key_field'] as const;
const appendParameters = [
  'format',
  ...fieldParameters,
  'label',
  'key',
  'producer_id',
  'producer_epoch',
  'record_number',
] as const;
type AppendQuery = Query<(typeof appendParameters)[number]>;

const protocol = 'http';
/** Each is looked for in every record. */
const namedFieldsMax = 256;

export function appendRoute(sink: Sink): Route {
  return {
    method: 'POST',
    path: '/v1/topics/:topic/records',
    protocol,
    async handle(exchange) {
      const { topic, context } = exchange;
      sink.authorize(topic, context);
      const query = new Query(exchange.query, appendParameters);
      const format = isJson(query, exchange.mediaType) ? jsonFormat : linesFormat;
      const options = optionsOf(query, exchange);
      const producer = producerOf(query);
      const body = await exchange.readBody();
      const encodings = exchange.encodings.length > 0 ? exchange.encodings : encodingsOfFile(body);
      const result = await sink.write<JsonOptions>(
        { protocol, topic, format, options, body, givesBody: true, encodings, producer },
        context,
      );
      answer(exchange, result, producer);
    },
  };
}

function isJson(query: AppendQuery, mediaType: string): boolean {
  if (mediaType.startsWith('multipart/'))
    throw new HttpError(
      415,
      'INVALID_ARGUMENT',
      'send the lines as the body itself, as "curl --data-binary @FILE" does',
    );
  if (mediaType.endsWith('protobuf'))
    throw new HttpError(
      415,
      'INVALID_ARGUMENT',
      'this route takes lines or JSON: send OTLP to /v1/logs, and a Loki push to /loki/api/v1/push',
    );
  const format = query.text('format');
  const named = fieldParameters.find((name) => query.list(name).length > 0);
  if (format === undefined) return named !== undefined || /json(l|-?lines)?$/.test(mediaType);
  if (format !== 'lines' && format !== 'json') throw badParameter('format', 'must be lines or json');
  if (format === 'lines' && named !== undefined)
    throw badParameter(named, 'needs format=json: plain lines have no fields');
  return format === 'json';
}

function optionsOf(query: AppendQuery, exchange: Exchange): JsonOptions {
  const names = (parameter: (typeof fieldParameters)[number]): string[] => {
    const list = query.list(parameter);
    if (list.length > namedFieldsMax) throw badParameter(parameter, `names more than ${namedFieldsMax} fields`);
    return list;
  };
  return {
    encoding: encodingOf(exchange),
    labels: [...new Map(query.all('label').map(labelOf))],
    key: query.text('key'),
    messageFields: names('message_field'),
    timeFields: names('time_field'),
    keyFields: names('key_field'),
    labelFields: names('label_fields'),
  };
}

function labelOf(text: string): LabelPair {
  const at = text.indexOf('=');
  if (at < 1) throw badParameter('label', 'must be KEY=VALUE, as in label=host=web-1');
  return [text.slice(0, at), text.slice(at + 1)];
}

function encodingOf(exchange: Exchange): string | undefined {
  const charset = /;\s*charset="?([^";\s]{1,40})/i.exec(exchange.header('content-type') ?? '')?.[1];
  // Text that is declared as ASCII and is not is UTF-8 far more often than the windows-1252 that browsers take it for.
  if (charset === undefined || /^(us-)?ascii$/i.test(charset)) return undefined;
  const encoding = encodingNamed(charset);
  if (encoding === undefined)
    throw new HttpError(415, 'INVALID_ARGUMENT', `the charset ${charset} is unknown: send UTF-8`);
  return encoding;
}

function producerOf(query: AppendQuery): IngestProducer | undefined {
  const id = query.text('producer_id');
  const epoch = query.count('producer_epoch');
  const firstRecordNumber = query.count('record_number');
  if (id === undefined && epoch === undefined && firstRecordNumber === undefined) return undefined;
  if (id === undefined || id === '')
    throw badParameter('producer_id', 'is needed with record_number and producer_epoch');
  if (firstRecordNumber === undefined)
    throw badParameter('record_number', "is needed with producer_id: the number of the request's first record, from 0");
  return { id, epoch: epoch ?? 0, firstRecordNumber };
}

/** A compressed file that is sent as it is would otherwise be stored as lines of garbage. */
function encodingsOfFile(body: Buffer): string[] {
  const compression = compressionOf(body.subarray(0, headBytes));
  return compression === undefined ? [] : [compression];
}

function answer(exchange: Exchange, result: IngestResult, producer: IngestProducer | undefined): void {
  const { accepted, rejected, problems, repeated } = result;
  const counts = {
    accepted,
    rejected,
    problems,
    ...(producer && { repeated, next_record_number: producer.firstRecordNumber + accepted }),
  };
  const [first] = problems;
  if (accepted > 0 || first === undefined) return exchange.json(200, counts);
  const error = new LogboomError(first.reason, `no record was accepted; ${first.message}`);
  exchange.json(400, { ...errorJson(error, false), ...counts });
}
