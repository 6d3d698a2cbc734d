/** Elasticsearch's bulk API, and the requests that senders make before their first document. */
import { LogRate } from '../../../../lib/base/log-rate.js';
import { fieldNames } from '../../http/records/append-route.js';
import { jsonFormat } from '../../http/records/json-format.js';
import { HttpError, httpStatusOf, jsonBody, type ResponseBody } from '../../http/server/errors.js';
import { UrlParameters } from '../../http/server/query.js';
import { usualFields } from '../common/documents.js';
import { indexPairs, keptIndexOf, topicOfIndex } from '../common/index-names.js';
import { ItemWriter, type ItemFailure, type WrittenItems } from '../common/item-writer.js';
import { actions, bulkFormat } from './format.js';
import type { LogboomError, Reason } from '../../../../lib/base/errors.js';
import type { ListenerParts } from '../../common/listener.js';
import type { JsonOptions } from '../../http/records/json-records.js';
import type { Exchange, HttpRoute } from '../../http/server/exchange.js';

/** The official clients and Logstash refuse a response without this header. */
const productHeader = { 'x-elastic-product': 'Elasticsearch' };
/** Senders install these before they write. A topic needs none of them, so they seem to exist, and changes are ignored. */
const setupPaths = [
  '_ilm/policy',
  '_index_template',
  '_component_template',
  '_template',
  '_ingest/pipeline',
  '_data_stream',
  '_alias',
];
const errorTypes: Partial<Record<Reason, string>> = {
  INVALID_ARGUMENT: 'illegal_argument_exception',
  RECORD_TOO_LARGE: 'illegal_argument_exception',
  STREAM_NAME_INVALID: 'invalid_index_name_exception',
  PERMISSION_DENIED: 'security_exception',
  QUEUE_FULL: 'es_rejected_execution_exception',
};
/** Beyond this size, the items of a response go without their topics and messages. */
const detailedCharactersMax = 4 * 2 ** 20;
const pipelineWarningMs = 3_600_000;

export function elasticsearchRoutes(parts: ListenerParts): HttpRoute[] {
  const { clock, logger } = parts.environment;
  const writer = new ItemWriter(parts, bulkFormat);
  const logRate = new LogRate(pipelineWarningMs);
  // A pipeline may be meant to remove secrets, so the operator must learn that it does not run.
  const warnOfPipeline = (name: string | null | undefined): void => {
    if (!name || name === '_none' || logRate.take(clock.monotonicMs()) === undefined) return;
    logger.warn('an Elasticsearch ingest pipeline is ignored; drop and mask with `logboom ingest-rules`', {
      pipeline: name.slice(0, 200),
    });
  };
  const bulk = async (exchange: Exchange): Promise<void> => {
    warnOfPipeline(exchange.query.get('pipeline'));
    const startedMs = clock.monotonicMs();
    const written = await writer.write(exchange, { index: exchange.params['index'], fields: fieldsOf(exchange) });
    const content = bulkResponse(written, Math.round(clock.monotonicMs() - startedMs));
    exchange.send(200, { type: 'application/json', content }, productHeader);
  };
  const single = async (exchange: Exchange): Promise<void> => {
    warnOfPipeline(exchange.query.get('pipeline'));
    const { index, id = '' } = exchange.params;
    const topic = topicOfIndex(index, exchange.topic);
    const options = { ...fieldsOf(exchange), attributes: indexPairs(keptIndexOf(index, topic)) };
    const { accepted, problems } = await writer.writeWhole(exchange, index, { format: jsonFormat, options });
    if (accepted === 0)
      throw new HttpError(400, 'INVALID_ARGUMENT', problems[0]?.message ?? 'the body has no document');
    const stored = {
      _index: topic,
      _id: id,
      _version: 1,
      result: 'created',
      _shards: { total: 1, successful: 1, failed: 0 },
    };
    exchange.send(201, jsonBody(stored), productHeader);
  };
  const answer = (value: object) => (exchange: Exchange) => exchange.send(200, jsonBody(value), productHeader);
  const setup = setupPaths.map((path) => `/${path}/:name`);
  const ofSetup = (value: object) => (exchange: Exchange) => {
    if (exchange.path.includes('/_ingest/pipeline/')) warnOfPipeline(exchange.params['name']);
    answer(value)(exchange);
  };
  const ofIndex = (exchange: Exchange): void =>
    exchange.params['index']?.startsWith('_') ? unsupported(exchange) : answer({ acknowledged: true })(exchange);
  const writingRoutes = [
    ...routes(['POST', 'PUT'], ['/_bulk', '/:index/_bulk', '/:index/:type/_bulk', '/:index/_doc/_bulk'], bulk),
    ...routes(['POST', 'PUT'], ['/:index/_doc', '/:index/_doc/:id', '/:index/_create/:id'], single),
  ];
  return [
    ...writingRoutes.map((route) => ({ ...route, protocol: bulkFormat.name })),
    ...Object.entries(probeAnswers(parts.configuration.elasticsearch.version)).flatMap(([path, value]) =>
      routes(['GET', 'HEAD'], [path], answer(value)),
    ),
    ...routes(['GET', 'HEAD'], setup, ofSetup({})),
    ...routes(['PUT', 'POST'], setup, ofSetup({ acknowledged: true })),
    // The clients' bulk helpers can end with a refresh. If it failed, a program might send everything again.
    ...routes(['GET', 'POST'], ['/_refresh', '/:index/_refresh'], answer({ _shards: { failed: 0 } })),
    ...routes(['PUT', 'HEAD'], ['/:index'], ofIndex),
    ...routes(['GET', 'POST', 'PUT', 'DELETE'], ['/*'], unsupported),
  ];
}

function routes(methods: HttpRoute['method'][], paths: string[], handle: HttpRoute['handle']): HttpRoute[] {
  return paths.flatMap((path) =>
    methods.map((method) => ({ method, path: `/elasticsearch${path}`, handle, tokenOf, errorBody })),
  );
}

function probeAnswers(number: string): Record<string, object> {
  const name = 'logboom';
  const license = { uid: name, type: 'basic', mode: 'basic', status: 'active' };
  // Logstash compares the tagline and the flavor.
  const identity = { version: { number, build_flavor: 'default' }, tagline: 'You Know, for Search' };
  return {
    '': { name, cluster_name: name, cluster_uuid: name, ...identity },
    '/_license': { license },
    '/_xpack': { license, features: { ilm: { available: true, enabled: true } } },
    '/_cluster/health': { cluster_name: name, status: 'green', timed_out: false },
    // Filebeat 7 sends nothing until this request succeeds.
    '/_cat/templates/:name': [],
    // Filebeat's modules, such as that for nginx, send nothing if a node lacks one of their processors.
    '/_nodes/ingest': { nodes: {} },
    '/_cat/health': [{ cluster: name, status: 'green' }],
  };
}

function unsupported({ request, path }: Exchange): never {
  const advice = path.includes('/_nodes')
    ? "turn off the sender's sniffing"
    : 'send documents to /elasticsearch/_bulk, and find them with `logboom query`';
  throw new HttpError(
    400,
    'INVALID_ARGUMENT',
    `Logboom does not serve ${request.method} ${path.slice(0, 300)}: ${advice}`,
  );
}

/** Beats encode `ID:KEY` in base64, and the official clients also pass a key on as they are given it. */
function tokenOf(authorization: string): string | undefined {
  const key = /^ApiKey +(\S+) *$/i.exec(authorization)?.[1];
  return key && (/^[ -9;-~]*:([!-~]+)$/.exec(Buffer.from(key, 'base64').toString('latin1'))?.[1] ?? key);
}

const errorOf = ({ reason, message }: ItemFailure): object => ({
  type: errorTypes[reason] ?? reason.toLowerCase(),
  reason: message,
});

function errorBody(error: LogboomError, { response }: Exchange): ResponseBody {
  for (const [name, value] of Object.entries(productHeader)) response.setHeader(name, value);
  return jsonBody({ error: { root_cause: [errorOf(error)], ...errorOf(error) }, status: httpStatusOf(error) });
}

/** Fluent Bit and Vector search the text of the response, so it must be compact and in this order. */
function bulkResponse({ split: { parts, kinds }, failures }: WrittenItems, tookMs: number): string {
  const partOf = new Int16Array(kinds.length).fill(-1);
  for (const [place, { items }] of parts.entries()) for (const item of items) partOf[item] = place;
  let text = '';
  for (let item = 0, end = 0; item < kinds.length; item = end) {
    const kind = kinds[item] as number;
    const place = partOf[item] as number;
    const failure = failures[item];
    while (kinds[end] === kind && partOf[end] === place && failures[end] === failure) end += 1;
    const detailed = itemText(kind, parts[place]?.topic ?? '', failure);
    const fits = text.length + detailed.length * (end - item) <= detailedCharactersMax;
    text += (
      fits ? detailed : itemText(kind, '', failure && { reason: failure.reason, message: failure.reason })
    ).repeat(end - item);
  }
  return `{"took":${tookMs},"errors":${failures.some(Boolean)},"items":[${text.slice(1)}]}`;
}

function itemText(kind: number, topic: string, failure: ItemFailure | undefined): string {
  // Logstash and Fluentd retry an item with 403 for ever, and senders take 409 for a document that is stored already.
  const outcome = failure === undefined ? '201' : `400,"error":${JSON.stringify(errorOf(failure))}`;
  return `,{"${actions[kind]}":{"_index":${JSON.stringify(topic)},"status":${outcome}}}`;
}

/** Other parameters are ignored, because senders add those of the server that they were made for. */
function fieldsOf({ query }: Exchange): JsonOptions {
  const named = (parameter: string): string[] | undefined =>
    query.has(parameter) ? fieldNames(new UrlParameters(query), parameter) : undefined;
  return {
    ...usualFields,
    messageFields: named('message_field') ?? usualFields.messageFields,
    marksMessageField: true,
    timeFields: named('time_field') ?? usualFields.timeFields,
    labelFields: named('label_fields') ?? usualFields.labelFields,
  };
}
