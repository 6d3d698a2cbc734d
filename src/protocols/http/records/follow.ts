/**
 * Following a topic: server-sent events, or plain lines. An event is one message of the tail, and its id the token behind it, so a
 * reader that comes back with `Last-Event-ID` gets every record once.
 */
import { withAnySignal } from '../../../base/abort.js';
import { backoffMs } from '../../../base/backoff.js';
import { isLogboomError } from '../../../base/errors.js';
import { sleep } from '../../../base/ports/clock.js';
import type { ResponseOf } from '../../../proto/methods.js';
import type { ListenerParts } from '../../common/listener.js';
import { errorJson } from '../server/errors.js';
import type { Exchange } from '../server/exchange.js';
import type { ReadSource, ReadStart } from './read-query.js';
import { write, writeRecords } from './rendered-records.js';

type Parts = Pick<ListenerParts, 'api' | 'workers' | 'environment'>;
type Message = ResponseOf<'Tail'>;

/** Enough for an election. After that the reader is told, and may try another node. */
const resumeForMs = 15_000;
const resumeBackoff = { minMs: 50, maxMs: 1000 };

export async function follow(parts: Parts, exchange: Exchange, source: ReadSource, start: ReadStart): Promise<void> {
  const { response } = exchange;
  const isEvents = source.format === 'json';
  const rendering = { ...source, isBackward: false };
  let isInEvent = false;
  const send = async ({ batches, nextPageToken }: Message): Promise<void> => {
    // Not before the first message: until then a refusal can have its status.
    if (!response.headersSent) {
      const type = isEvents ? 'text/event-stream' : 'text/plain; charset=utf-8';
      // The second keeps nginx from holding records back.
      response.writeHead(200, { 'content-type': type, 'x-accel-buffering': 'no' }).flushHeaders();
    }
    if (!isEvents) return writeRecords(exchange, parts.workers, batches, rendering);
    if (batches.length === 0) return write(exchange, `: keep-alive\nid: ${nextPageToken}\n\n`);
    isInEvent = true;
    await write(exchange, 'data: {"records":[');
    await writeRecords(exchange, parts.workers, batches, rendering);
    await write(exchange, `]}\nid: ${nextPageToken}\n\n`);
    isInEvent = false;
  };
  // A reader that takes nothing must not keep a node from stopping.
  const onDrain = (): void => void (response.writableNeedDrain && response.destroy());
  exchange.draining.addEventListener('abort', onDrain);
  try {
    await withAnySignal([exchange.signal, exchange.draining], async (signal) => {
      for await (const message of resumed(parts, { ...exchange.context, signal }, source, start)) await send(message);
    });
  } catch (thrown) {
    const error: unknown = exchange.draining.aborted ? exchange.draining.reason : thrown;
    if (!isEvents || isInEvent || !response.headersSent || !isLogboomError(error)) throw error;
    response.end(`event: failure\ndata: ${JSON.stringify(errorJson(error, error.retryable))}\n\n`);
  } finally {
    exchange.draining.removeEventListener('abort', onDrain);
  }
}

/** The messages of a tail, which goes on behind the last one when a shard's leader changes. It ends with an error only. */
async function* resumed(
  { api, environment: { clock } }: Parts,
  context: Exchange['context'] & { readonly signal: AbortSignal },
  { name, shard, fields }: ReadSource,
  start: ReadStart,
): AsyncGenerator<Message, never> {
  let pageToken: string | undefined;
  let failures = 0;
  let failedMs = 0;
  for (;;) {
    const request = { ...fields, ...(pageToken === undefined ? start : { pageToken }) };
    try {
      for await (const message of shard === undefined
        ? api.stream('TailTopic', { topic: name, ...request }, context)
        : api.stream('Tail', { stream: name, ...request }, context)) {
        pageToken = message.nextPageToken;
        failures = 0;
        yield message;
      }
    } catch (error) {
      if (failures === 0) failedMs = clock.monotonicMs();
      const mayResume = pageToken !== undefined && clock.monotonicMs() - failedMs < resumeForMs;
      if (!mayResume || context.signal.aborted || !isLogboomError(error) || !error.retryable) throw error;
    }
    await sleep(clock, backoffMs(resumeBackoff, ++failures), context.signal);
  }
}
