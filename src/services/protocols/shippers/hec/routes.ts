/** Splunk's HTTP Event Collector, at its own paths, because some senders allow no prefix. */
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import { linesFormat } from '../../http/records/lines-format.js';
import { httpStatusOf, jsonBody, type ResponseBody } from '../../http/server/errors.js';
import { topicOfIndex } from '../common/index-names.js';
import { ItemWriter } from '../common/item-writer.js';
import { hecCodes, hecFields, hecFormat } from './format.js';
import type { LabelPair } from '../../../ingest/label-sets.js';
import type { ListenerParts } from '../../common/listener.js';
import type { Exchange, HttpRoute } from '../../http/server/exchange.js';

const protocol = hecFormat.name;
const ackQueryBytesMax = 256 * 1024;

export function hecRoutes(parts: ListenerParts): HttpRoute[] {
  const { sink, isReady, environment } = parts;
  const writer = new ItemWriter(parts, hecFormat);
  // A sender keeps its open requests by these ids, so the nodes behind one address begin at different ones.
  let nextAckId = environment.random.nextUint32() >>> 2;
  const succeed = (exchange: Exchange): void => {
    const hasChannel = exchange.header('x-splunk-request-channel') !== undefined || exchange.query.has('channel');
    // Some senders compare the whole text, so it has no line end.
    const content = JSON.stringify({
      text: 'Success',
      code: hecCodes.success,
      ...(hasChannel && { ackId: nextAckId++ }),
    });
    exchange.send(200, { type: 'application/json', content });
  };
  const events = async (exchange: Exchange): Promise<void> => {
    const { failures } = await writer.write(exchange, topicOf(exchange), { ...hecFields, labels: labelsOf(exchange) });
    const refused = failures.filter((failure) => failure !== undefined);
    const [first] = refused;
    if (first === undefined) return succeed(exchange);
    const code = isLogboomError(first) ? hecCodes.badIndex : hecCodes.malformed;
    const text = partlyStored(refused.length, failures.length - refused.length, first.message);
    exchange.json(400, { text, code, 'invalid-event-number': failures.indexOf(first) });
  };
  const raw = async (exchange: Exchange): Promise<void> => {
    const { context, encodings } = exchange;
    const topic = topicOf(exchange);
    sink.authorize(topic, context);
    // The body is read like a streamed one, so that its long lines are cut instead of rejected.
    const options = { labels: labelsOf(exchange), piece: { after: undefined, end: 'whole' } } as const;
    const body = await exchange.readBody();
    const request = { protocol, topic, format: linesFormat, options, body, givesBody: true, encodings };
    const { accepted, rejected, problems } = await sink.write(request, context);
    if (problems[0] === undefined) return succeed(exchange);
    exchange.json(400, { text: partlyStored(rejected, accepted, problems[0].message), code: hecCodes.malformed });
  };
  const health = (exchange: Exchange): void =>
    isReady()
      ? exchange.json(200, { text: 'HEC is healthy', code: hecCodes.healthy })
      : exchange.json(503, { text: 'the node is not ready', code: hecCodes.busy });
  return [
    ...routes(['', '/event'], { method: 'POST', protocol, handle: events }),
    ...routes(['/raw'], { method: 'POST', protocol, handle: raw }),
    ...routes(['/ack'], { method: 'POST', handle: confirmAcks }),
    ...routes(['/health'], { method: 'GET', isPublic: true, handle: health }),
    // Docker starts no container unless this request, which has no token, gets exactly 200.
    ...routes(['', '/event', '/raw'], {
      method: 'OPTIONS',
      isPublic: true,
      handle: (exchange) => exchange.send(200, undefined, { allow: 'POST, OPTIONS' }),
    }),
  ];
}

function routes(paths: readonly string[], route: Omit<HttpRoute, 'path'>): HttpRoute[] {
  return paths
    .flatMap((path) => [path, `${path}/1.0`])
    .map((path) => ({ ...route, path: `/services/collector${path}`, tokenOf, errorBody }));
}

const tokenOf = (authorization: string): string | undefined => /^Splunk +(\S+) *$/i.exec(authorization)?.[1];

const topicOf = ({ query, topic }: Exchange): string => topicOfIndex(query.get('index') ?? undefined, topic);

const labelsOf = ({ query }: Exchange): LabelPair[] =>
  hecFields.labelFields.flatMap((name): LabelPair[] => (query.get(name) ? [[name, query.get(name) as string]] : []));

const partlyStored = (refused: number, stored: number, cause: string): string =>
  `${cause} (events refused: ${refused}, stored: ${stored})`;

/** An id is given out only when its events are durable, so any node can confirm every id that a sender has. */
async function confirmAcks(exchange: Exchange): Promise<void> {
  const acks = acksOf(await exchange.readBody(ackQueryBytesMax));
  if (!Array.isArray(acks) || !acks.every(Number.isSafeInteger))
    throw new LogboomError('INVALID_ARGUMENT', 'expected uncompressed JSON such as {"acks":[1,2]}');
  exchange.json(200, { acks: Object.fromEntries(acks.map((id: number) => [id, true])) });
}

function acksOf(body: Buffer): unknown {
  try {
    return (JSON.parse(body.toString()) as { acks?: unknown } | null)?.acks;
  } catch {
    return undefined;
  }
}

function errorBody(error: LogboomError): ResponseBody {
  return jsonBody({ text: error.message, code: Number(error.facts['hec_code'] ?? codeOf(error)) });
}

function codeOf(error: LogboomError): number {
  const status = httpStatusOf(error);
  if (status === 401) return error.reason === 'TOKEN_MISSING' ? hecCodes.noToken : hecCodes.badToken;
  if (status === 403 || error.reason === 'STREAM_NAME_INVALID') return hecCodes.badIndex;
  return status === 429 || status >= 500 ? hecCodes.busy : hecCodes.malformed;
}
