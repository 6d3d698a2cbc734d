/** Implements Loki's `query`, `query_range` and `tail`. */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { ResultType, type Gap, type QueryStats } from '../../../../lib/proto/generated/logboom/v1/query.js';
import type { RequestInit } from '../../../../lib/proto/methods.js';
import { inLokiMode, stepsMax } from '../../../query/for-services.js';
import type { TimeRange } from '../../../query/common/records.js';
import type { Searches } from '../../http/search/searches.js';
import { asField, nanosOfMs } from '../../http/search/time-range.js';
import { forEachMessage } from '../../http/server/following.js';
import { badParameter } from '../../http/server/query.js';
import { write } from '../../http/server/sending.js';
import { requireWebSocket, SendingSocket } from '../../http/server/web-socket.js';
import { hourMs, rangeFields, type LokiRequest } from './request.js';
import { lokiResultTask, type ResultJob } from './result-task.js';
import type { lokiTopicTask } from './tasks.js';
import { lokiWarningsOf } from './warnings.js';

const metricTypes: Readonly<Record<number, ResultJob['type']>> = {
  [ResultType.RESULT_TYPE_MATRIX]: 'matrix',
  [ResultType.RESULT_TYPE_VECTOR]: 'vector',
  [ResultType.RESULT_TYPE_SCALAR]: 'scalar',
};

export function instantQuery(searches: Searches, request: LokiRequest): Promise<void> {
  const endNanos = request.time('time') ?? request.nowNanos;
  const startNanos = endNanos - (isLogQuery(request.query()) ? nanosOfMs(hourMs) : 0n);
  return respond(searches, request, { startNanos, endNanos }, { endUnixNanos: asField(endNanos) });
}

export function rangeQuery(searches: Searches, request: LokiRequest): Promise<void> {
  if ((request.durationMs('interval') ?? 0) > 0) throw badParameter('interval', 'is not supported: leave it out');
  const asked = request.range();
  const stepMs = request.stepMs(asked);
  const range = isLogQuery(request.query()) ? asked : withLastStep(asked, nanosOfMs(stepMs));
  return respond(searches, request, range, { ...rangeFields(range), stepMs });
}

/** Only a log query begins with a selector. */
const isLogQuery = (query: string): boolean => /^[\s(]*\{/.test(query.replaceAll(/#[^\n]*/g, ''));

/** Grafana leaves it to the server to round the end up to a step. Without that a graph lacks the newest lines. */
function withLastStep({ startNanos, endNanos }: TimeRange, stepNanos: bigint): TimeRange {
  const steps = (endNanos - startNanos + stepNanos - 1n) / stepNanos;
  return { startNanos, endNanos: steps > stepsMax ? endNanos : startNanos + steps * stepNanos };
}

async function respond(
  searches: Searches,
  request: LokiRequest,
  range: TimeRange,
  time: RequestInit<'Query'>,
): Promise<void> {
  const { exchange, isCategorized } = request;
  const limit = request.limit('limit', 100);
  const asked = {
    query: inLokiMode(request.query()),
    ...request.tenants,
    ...time,
    direction: request.direction(),
    limit,
  };
  const { messages, count, rest } = await searches.gather('Query', exchange, asked);
  const type = metricTypes[rest.type] ?? 'streams';
  const warnings = lokiWarningsOf(
    rest.gaps,
    rest.nextPageToken !== '' &&
      count < limit &&
      `The answer ends after ${count} lines, at query.resultBytes. Choose a shorter time to see the others.`,
    await topicWarning(searches, request, range, rest.stats?.shards === 0),
  );
  // Grafana reads in one pass: the flags must come before the result, and the statistics after it.
  const flags = isCategorized ? '"encodingFlags":["categorize-labels"],' : '';
  const head = JSON.stringify({ status: 'success', warnings }).slice(0, -1);
  await searches.send(exchange, messages, async () => {
    const rendered = (message: Uint8Array): Promise<Uint8Array> => {
      const job: ResultJob = { messages: [message], type, isCategorized };
      return type === 'streams'
        ? searches.run<typeof lokiResultTask>(exchange, 'loki-result', job)
        : searches.render(exchange, lokiResultTask, job);
    };
    // A response usually has one message. It is rendered first, so that the whole response is sent together.
    const [first, ...others] = messages;
    const items = first === undefined ? new Uint8Array(0) : await rendered(first);
    exchange.response.writeHead(200, { 'content-type': 'application/json' });
    const opening = Buffer.from(`${head},"data":{"resultType":"${type}",${flags}"result":[`);
    await write(exchange, Buffer.concat([opening, items]));
    for (const message of others) {
      const bytes = await rendered(message);
      await write(exchange, ',');
      await write(exchange, bytes);
    }
    exchange.response.end(`],"stats":${JSON.stringify(statsOf(rest.stats, count))}}}\n`);
  });
}

function statsOf(stats: QueryStats | undefined, count: number): object {
  const { bytesScanned = 0, recordsScanned = 0, elapsedMs = 0 } = stats ?? {};
  const perSecond = (amount: number): number => (elapsedMs > 0 ? Math.round((amount * 1000) / elapsedMs) : 0);
  return {
    summary: {
      bytesProcessedPerSecond: perSecond(bytesScanned),
      linesProcessedPerSecond: perSecond(recordsScanned),
      totalBytesProcessed: bytesScanned,
      totalLinesProcessed: recordsScanned,
      totalEntriesReturned: count,
      execTime: elapsedMs / 1000,
    },
  };
}

/** Logs of Kafka and MQTT programs have a `topic` of their own. A query written for Loki means that one. */
const hiddenTopicWarning =
  'In Logboom, the label topic names the topic that a record is stored in. ' +
  'These records have a label or field of that name too: write topic_extracted for it.';

/** @param range the query's time range, not extended by its windows */
async function topicWarning(
  searches: Searches,
  request: LokiRequest,
  range: TimeRange,
  hasNoTopic: boolean,
): Promise<string | false> {
  const { exchange, tenants } = request;
  const query = request.query();
  if (!query.includes('topic')) return false;
  const plan = await searches.run<typeof lokiTopicTask>(exchange, 'loki-topic', { query, hasNoTopic });
  if (plan === true) return hiddenTopicWarning;
  const startNanos = range.startNanos - plan.reachNanos;
  const asked = { ...tenants, ...rangeFields({ ...range, startNanos }), direction: 1, limit: 1 } as const;
  try {
    for (const probe of plan.probes) {
      const { count } = await searches.gather('Query', exchange, {
        ...asked,
        query: inLokiMode(probe),
        allowPartial: true,
      });
      if (count > 0) return hiddenTopicWarning;
    }
    return false;
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    return `It is not known whether these records have a topic of their own, which is named topic_extracted: ${error.message}`;
  }
}

/** Implements `tail`, which sends the newest lines and then exactly those that follow them, over a WebSocket. */
export async function tail(searches: Searches, request: LokiRequest): Promise<void> {
  const { exchange, isCategorized } = request;
  const { clock } = searches.parts.environment;
  requireWebSocket(exchange);
  const asked = { query: inLokiMode(request.query()), ...request.tenants };
  const startUnixNanos = asField(request.time('start') ?? request.range().startNanos);
  const limit = request.limit('limit', 100);
  const history = await searches.gather('Query', exchange, { ...asked, startUnixNanos, limit, direction: 1 });
  const send = async (
    to: SendingSocket,
    job: Pick<ResultJob, 'messages' | 'listing'>,
    gaps: readonly Gap[],
  ): Promise<void> => {
    const streams = await searches.run<typeof lokiResultTask>(exchange, 'loki-result', {
      ...job,
      type: 'streams',
      isCategorized,
    });
    const rest = {
      dropped_entries: gaps.map((gap) => droppedEntryOf(gap, clock.wallMs())),
      encodingFlags: isCategorized ? ['categorize-labels'] : undefined,
    };
    await to.send(
      Buffer.concat([Buffer.from('{"streams":['), streams, Buffer.from(`],${JSON.stringify(rest).slice(1)}`)]),
    );
  };
  let socket: SendingSocket | undefined;
  const begin = async (): Promise<SendingSocket> => {
    // The messages are removed from `history`, so that they do not stay in memory while the tail lasts.
    const messages = history.messages.splice(0).reverse();
    const accepted = (socket = await SendingSocket.accept(exchange));
    if (history.rest.gaps.length > 0) await send(accepted, { messages: [] }, history.rest.gaps);
    await searches.send(exchange, messages, async () => {
      for (const message of messages) await send(accepted, { messages: [message], listing: 'backward' }, []);
    });
    return accepted;
  };
  try {
    const followed = searches.tail({ ...asked, tailToken: history.rest.tailToken });
    await forEachMessage(clock, exchange, followed, async ({ messages, rest: { gaps } }) => {
      // The handshake waits for the first message, so that an earlier refusal gets its HTTP status.
      const to = socket ?? (await begin());
      await (messages.length + gaps.length === 0 ? to.ping() : send(to, { messages, listing: 'forward' }, gaps));
    });
  } catch (error) {
    if (socket === undefined) throw error;
    // Grafana and logcli connect again after a connection that broke, and not after one that was closed.
    if (!isLogboomError(error) || error.retryable) socket.cut();
    else socket.fail(error);
    if (!isLogboomError(error)) throw error;
  }
}

/**
 * One entry stands for all records of the gap. Their labels and times are gone with them, so the entry has the current
 * time.
 */
function droppedEntryOf({ topic, shard, reason, fromSeq, toSeq }: Gap, nowMs: number): object {
  const positions = toSeq > fromSeq ? { from_seq: String(fromSeq), to_seq: String(toSeq) } : {};
  return { labels: { topic, shard: String(shard), reason, ...positions }, timestamp: `${Math.floor(nowMs)}000000` };
}
