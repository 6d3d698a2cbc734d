/**
 * Sends endless responses, as server-sent events or plain lines. An event is one message of a tail, and its id is the
 * token that resumes after it. So a reader that reconnects with `Last-Event-ID` gets every record once.
 */
import { withAnySignal } from '../../../../lib/async/abort.js';
import { backoffMs } from '../../../../lib/async/backoff.js';
import { isLogboomError } from '../../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../../lib/base/ports/clock.js';
import { errorJson } from './errors.js';
import type { Exchange } from './exchange.js';
import { write } from './sending.js';

export interface ResumableTail<Message> {
  /** @param token the token of the last message, or undefined on the first call */
  open(token: string | undefined, context: Exchange['context']): AsyncIterable<Message>;
  tokenOf(message: Message): string;
}

export interface FollowFormat<Message> {
  /** Whether the response has server-sent events instead of plain lines. */
  readonly isEvents: boolean;
  isEmpty(message: Message): boolean;
  /** Writes the message as lines, or as the data of an event, which must have no line break. */
  write(message: Message): Promise<void>;
}

/** This is long enough for an election. After it the reader gets the error, and may try another node. */
const resumeForMs = 15_000;
const resumeBackoff = { minMs: 50, maxMs: 1000 };

export async function follow<Message>(
  clock: Clock,
  exchange: Exchange,
  tail: ResumableTail<Message>,
  format: FollowFormat<Message>,
): Promise<void> {
  const { response } = exchange;
  const { isEvents } = format;
  let isInEvent = false;
  const send = async (message: Message): Promise<void> => {
    // The headers wait for the first message, so that an earlier refusal gets its HTTP status.
    if (!response.headersSent) {
      const type = isEvents ? 'text/event-stream' : 'text/plain; charset=utf-8';
      // `x-accel-buffering` keeps nginx from holding records back.
      response.writeHead(200, { 'content-type': type, 'x-accel-buffering': 'no' }).flushHeaders();
    }
    if (!isEvents) return format.write(message);
    const end = `\nid: ${tail.tokenOf(message)}\n\n`;
    if (format.isEmpty(message)) return write(exchange, `: keep-alive${end}`);
    isInEvent = true;
    await write(exchange, 'data: ');
    await format.write(message);
    await write(exchange, end);
    isInEvent = false;
  };
  try {
    await forEachMessage(clock, exchange, tail, send);
  } catch (error) {
    if (!isEvents || isInEvent || !response.headersSent || !isLogboomError(error)) throw error;
    response.end(`event: failure\ndata: ${JSON.stringify(errorJson(error, error.retryable))}\n\n`);
  }
}

/**
 * Passes each message to `send`, one at a time. The loop ends only with an error, which is SHUTTING_DOWN when the
 * listener drains.
 */
export async function forEachMessage<Message>(
  clock: Clock,
  exchange: Exchange,
  tail: ResumableTail<Message>,
  send: (message: Message) => Promise<void>,
): Promise<void> {
  const { response, draining } = exchange;
  // A reader that takes nothing must not keep a node from stopping.
  const onDrain = (): void => void (response.writableNeedDrain && response.destroy());
  draining.addEventListener('abort', onDrain);
  try {
    await withAnySignal([exchange.signal, draining], async (signal) => {
      for await (const message of resumed(clock, tail, { ...exchange.context, signal })) await send(message);
    });
  } catch (error) {
    throw draining.aborted ? (draining.reason as Error) : error;
  } finally {
    draining.removeEventListener('abort', onDrain);
  }
}

/** Yields the messages of a tail, and resumes after the last one when a shard's leader changes. */
async function* resumed<Message>(
  clock: Clock,
  tail: ResumableTail<Message>,
  context: Exchange['context'] & { readonly signal: AbortSignal },
): AsyncGenerator<Message, never> {
  let token: string | undefined;
  let failures = 0;
  let failedMs = 0;
  for (;;) {
    try {
      for await (const message of tail.open(token, context)) {
        token = tail.tokenOf(message);
        failures = 0;
        yield message;
      }
    } catch (error) {
      if (failures === 0) failedMs = clock.monotonicMs();
      const mayResume = token !== undefined && clock.monotonicMs() - failedMs < resumeForMs;
      if (!mayResume || context.signal.aborted || !isLogboomError(error) || !error.retryable) throw error;
    }
    await sleep(clock, backoffMs(resumeBackoff, ++failures), context.signal);
  }
}
