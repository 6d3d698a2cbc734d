/** Splunk's HTTP Event Collector, at its own paths, because some senders allow no prefix. */
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import { decompressBody } from '../../../ingest/content-encoding.js';
import { linesFormat } from '../../http/records/lines-format.js';
import { httpStatusOf, jsonBody, type ResponseBody } from '../../http/server/errors.js';
import { indexPairs, keptIndexOf, topicOfIndex } from '../common/index-names.js';
import { ItemWriter } from '../common/item-writer.js';
import { hecCodes, hecFields, hecFormat } from './format.js';
import type { LabelPair } from '../../../ingest/label-sets.js';
import type { TimeSetting } from '../../../ingest/record-times.js';
import type { ListenerParts } from '../../common/listener.js';
import type { Exchange, HttpRoute } from '../../http/server/exchange.js';

const protocol = hecFormat.name;
const ackQueryBytesMax = 256 * 1024;
/** The parameter is read for each record. */
const timeCharactersMax = 100;

export function hecRoutes(parts: ListenerParts): HttpRoute[] {
  const { isReady, environment } = parts;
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
    const fields = { ...hecFields, labels: labelsOf(exchange) };
    const { failures } = await writer.write(exchange, { index: indexOf(exchange), fields, time: timeOf(exchange) });
    const refused = failures.filter((failure) => failure !== undefined);
    const [first] = refused;
    if (first === undefined) return succeed(exchange);
    const code = isLogboomError(first) ? hecCodes.badIndex : hecCodes.malformed;
    const text = partlyStored(refused.length, failures.length - refused.length, first.message);
    exchange.json(400, { text, code, 'invalid-event-number': failures.indexOf(first) });
  };
  const raw = async (exchange: Exchange): Promise<void> => {
    const index = indexOf(exchange);
    const attributes = indexPairs(keptIndexOf(index, topicOfIndex(index, exchange.topic)));
    // The body is read like a streamed one, so that its long lines are cut instead of rejected.
    const options = { labels: labelsOf(exchange), attributes, piece: { after: undefined, end: 'whole' } } as const;
    const request = { format: linesFormat, options, time: timeOf(exchange) };
    const { accepted, rejected, problems } = await writer.writeWhole(exchange, index, request);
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

const indexOf = ({ query }: Exchange): string | undefined => query.get('index') ?? undefined;

function timeOf({ query }: Exchange): TimeSetting | undefined {
  const given = query.get('time');
  if (given) return { mode: 'none', given: given.slice(0, timeCharactersMax) };
  return /^(?:true|t|yes|y|1)$/i.test(query.get('auto_extract_timestamp') ?? '') ? { defaultMode: 'auto' } : undefined;
}

const labelsOf = ({ query }: Exchange): LabelPair[] =>
  hecFields.labelFields.flatMap((name): LabelPair[] => (query.get(name) ? [[name, query.get(name) as string]] : []));

const partlyStored = (refused: number, stored: number, cause: string): string =>
  `${cause} (events refused: ${refused}, stored: ${stored})`;

/** An id is given out only when its events are durable, so any node can confirm every id that a sender has. */
async function confirmAcks(exchange: Exchange): Promise<void> {
  const { encodings } = exchange;
  const body = await exchange.readBody(ackQueryBytesMax);
  // Vector compresses this query like its events. The main thread loads the workers' zstd only for that.
  const zstd = encodings.includes('zstd') ? await import('../../../../lib/zstd/sync.js') : undefined;
  const acks = acksOf(decompressBody(body, encodings, ackQueryBytesMax, zstd?.decompressZstd ?? (() => undefined)));
  if (!Array.isArray(acks) || !acks.every(Number.isSafeInteger))
    throw new LogboomError('INVALID_ARGUMENT', 'expected JSON such as {"acks":[1,2]}');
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
  if (status === 429 || status >= 500) return hecCodes.busy;
  return ['PERMISSION_DENIED', 'STREAM_NAME_INVALID'].includes(error.reason) ? hecCodes.badIndex : hecCodes.malformed;
}
