/** Implements `POST` and `PUT /v1/topics/{topic}/records`. */
import { LogboomError } from '../../../../lib/base/errors.js';
import type { LabelPair } from '../../../ingest/label-sets.js';
import { zoneNamed, type TimeSetting } from '../../../ingest/record-times.js';
import type { IngestProducer } from '../../../ingest/write.js';
import { timeChoices } from '../../../../lib/parsers/event-time/finder.js';
import type { ListenerParts } from '../../common/listener.js';
import type { BodyStart } from '../server/body.js';
import { compressionOf, headBytes, isSupported } from '../../../../lib/content/compression.js';
import { encodingNamed } from '../../../../lib/content/encoding.js';
import { errorJson, HttpError } from '../server/errors.js';
import type { Exchange, HttpRoute } from '../server/exchange.js';
import { badParameter, UrlParameters } from '../server/query.js';
import { jsonFormat } from './json-format.js';
import type { JsonOptions } from './json-records.js';
import { linesFormat } from './lines-format.js';
import {
  StreamedAppend,
  streamSlots,
  type HttpAppendRequest,
  type HttpAppendTotals,
  type StreamSlots,
} from './streamed-append.js';

const fieldParameters = ['message_field', 'time_field', 'label_fields', 'key_field', 'records_field'] as const;
const appendParameters = [
  'format',
  ...fieldParameters,
  'time',
  'time_zone',
  'binary',
  'label',
  'key',
  'producer_id',
  'producer_epoch',
  'record_number',
] as const;
type AppendQuery = UrlParameters<(typeof appendParameters)[number]>;

const protocol = 'http';
/** Named fields are limited, because each is searched for in every record. */
const namedFieldsMax = 256;

/** A chunked POST that ends within `ingest.receiveTimeoutMs` is stored whole or not at all, so that its sender can repeat it. */
const chunkedBuffering = { waitMs: Infinity, mayExceedLimit: false };
/** The body of a pipe cannot be sent again, so it is streamed early. curl reveals a pipe by sending `Expect`. */
const pipeBuffering = { waitMs: 1000, mayExceedLimit: true };

export function appendRoutes(parts: ListenerParts): HttpRoute[] {
  let slots: StreamSlots | undefined;
  const handle = async (exchange: Exchange): Promise<void> => {
    const { sink, configuration } = parts;
    sink.authorize(exchange.topic, exchange.context);
    const request = requestOf(exchange, sink.marksMessageField);
    const { producer, options } = request;
    // A body that cannot be sent again waits for a rate limit, and is not refused.
    const isPaced = producer === undefined && (exchange.request.method === 'PUT' || isPipe(exchange));
    if (isPaced) await sink.waitForRateLimit(exchange.topic, exchange.context);
    const body = await bodyOf(exchange, producer);
    if (Array.isArray(body)) {
      slots ??= streamSlots(configuration.ingest.connections);
      return respond(exchange, await new StreamedAppend(parts, slots, exchange, request).run(body));
    }
    const encodings = exchange.encodings.length > 0 || options.isBinary ? exchange.encodings : encodingsOfFile(body);
    const result = await sink.write({ ...request, body, givesBody: true, encodings, isPaced }, exchange.context);
    const { accepted, repeated, report } = result;
    const numbers = producer && { repeated, next_record_number: producer.firstRecordNumber + accepted };
    respond(exchange, { ...result, hints: report.hints }, numbers);
  };
  return (['POST', 'PUT'] as const).map((method) => ({ method, path: '/v1/topics/:topic/records', protocol, handle }));
}

function requestOf(exchange: Exchange, marksMessageField: boolean): HttpAppendRequest {
  const query = new UrlParameters(exchange.query, appendParameters);
  const format = isJson(query, exchange.mediaType) ? jsonFormat : linesFormat;
  const options = { ...optionsOf(query, exchange), marksMessageField };
  if (options.isBinary && format === jsonFormat) throw badParameter('binary', 'needs format=lines');
  const isKeyed = options.key !== undefined || options.keyFields.length > 0;
  return {
    protocol,
    topic: exchange.topic,
    format,
    options,
    isKeyed,
    time: timeOf(query),
    producer: producerOf(query),
  };
}

function isPipe(exchange: Exchange): boolean {
  if (exchange.header('transfer-encoding') === undefined || exchange.header('expect') === undefined) return false;
  // The form type comes from `curl --data-binary`, which has its whole body and is held to the limit.
  return (
    exchange.mediaType !== 'application/x-www-form-urlencoded' &&
    exchange.header('user-agent')?.startsWith('curl/') === true
  );
}

async function bodyOf(exchange: Exchange, producer: IngestProducer | undefined): Promise<BodyStart> {
  const { encodings, request } = exchange;
  const isChunked = exchange.header('transfer-encoding') !== undefined;
  // A repeated request is recognized by its batches, and those of a stream depend on timing.
  const canStream = producer === undefined && encodings.every((name) => /^(x-)?gzip$|^zstd$/.test(name));
  if (request.method === 'PUT' && canStream) return [];
  if (request.method === 'PUT' && isChunked)
    throw new LogboomError(
      'INVALID_ARGUMENT',
      'a streamed request takes no producer_id, and no encoding but gzip or zstd; use POST, or `logboom append`',
    );
  if (!isChunked || !canStream) return exchange.readBody();
  if (isPipe(exchange)) return exchange.readBodyStart(pipeBuffering);
  return encodings.length > 0 ? exchange.readBody() : exchange.readBodyStart(chunkedBuffering);
}

function timeOf(query: AppendQuery): TimeSetting {
  const given = query.text('time');
  const name = query.text('time_zone');
  const mode = timeChoices.find((known) => known === given);
  if (given !== mode) throw badParameter('time', `must be one of ${timeChoices.join(', ')}; time_field names a field`);
  // The plus sign of an offset arrives as a space.
  const zone = name?.replace(' ', '+');
  if (zone !== undefined && (zone === 'local' || zoneNamed(zone) === undefined))
    throw badParameter('time_zone', 'must be a name such as Europe/Berlin, or an offset such as +05:30');
  return { mode, zone };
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

/** Returns the fields that a parameter names. */
export function fieldNames<Name extends string>(query: UrlParameters<Name>, parameter: Name): string[] {
  const list = query.list(parameter);
  if (list.length > namedFieldsMax) throw badParameter(parameter, `names more than ${namedFieldsMax} fields`);
  return list;
}

function optionsOf(query: AppendQuery, exchange: Exchange): JsonOptions {
  const names = (parameter: (typeof fieldParameters)[number]): string[] => fieldNames(query, parameter);
  const binary = query.text('binary') ?? 'false';
  if (binary !== 'true' && binary !== 'false') throw badParameter('binary', 'must be true or false');
  return {
    isBinary: binary === 'true',
    takesAnyCount: true,
    hasProducer: query.text('producer_id') !== undefined,
    recordsField: query.text('records_field') || undefined,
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
  // Text that is wrongly declared as ASCII is far more often UTF-8 than windows-1252, which browsers would assume.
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

/** Detects a compressed file that is sent without Content-Encoding, which would otherwise be stored as lines of garbage. */
function encodingsOfFile(body: Buffer): string[] {
  const compression = compressionOf(body.subarray(0, headBytes));
  return compression !== undefined && isSupported(compression) ? [compression] : [];
}

function respond(exchange: Exchange, totals: HttpAppendTotals, ofProducer?: object): void {
  const { accepted, rejected, problems, marked, marks, hints } = totals;
  const counts = {
    accepted,
    rejected,
    problems,
    ...ofProducer,
    ...(marked > 0 && { marked, marks }),
    ...(hints.length > 0 && { hints }),
  };
  const [first] = problems;
  if (accepted > 0 || first === undefined) return exchange.json(200, counts);
  const error = new LogboomError(first.reason, `no record was accepted; ${first.message}`);
  exchange.json(400, { ...errorJson(error, false), ...counts });
}
