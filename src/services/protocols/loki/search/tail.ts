/** Implements `tail`, which sends the newest lines and then exactly those that follow them, over a WebSocket. */
import { isLogboomError } from '../../../../lib/base/errors.js';
import type { Gap } from '../../../../lib/proto/generated/logboom/v1/query.js';
import { inLokiMode } from '../../../query/for-services.js';
import type { Searches } from '../../http/search/searches.js';
import { asField } from '../../http/search/time-range.js';
import { forEachMessage } from '../../http/server/following.js';
import { requireWebSocket, SendingSocket } from '../../http/server/web-socket.js';
import type { LokiRequest } from './request.js';
import type { lokiResultTask, ResultJob } from './result-task.js';

export async function tail(searches: Searches, request: LokiRequest): Promise<void> {
  const { exchange, isCategorized } = request;
  const { clock } = searches.parts.environment;
  requireWebSocket(exchange);
  const asked = { query: inLokiMode(request.query()), ...request.tenants };
  const startUnixNanos = asField(request.time('start') ?? request.range().startNanos);
  const limit = request.limit('limit', 100);
  const history = await searches.query(exchange, { ...asked, startUnixNanos, limit, direction: 1 });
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
