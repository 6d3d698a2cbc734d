/**
 * Decides, before anything is stored, what becomes of a request with topics that cannot be written. Senders keep a request only
 * after 429 or 5xx, and many never retry single items. So a request waits as a whole, or else loses the items at fault.
 */
import { isLogboomError, type LogboomError } from '../../../../lib/base/errors.js';
import { HttpError, httpStatusOf } from '../../http/server/errors.js';
import type { ListenerParts } from '../../common/listener.js';
import type { Exchange } from '../../http/server/exchange.js';

interface Sender {
  /** A topic that the sender was allowed to write lately. */
  topic: string;
  /** The time since which its requests with nothing but forbidden items have waited, by their topic. */
  readonly waitingSinceMs: Map<string, number>;
}

/** A sender that has other lines to deliver is held up this long by a request of which nothing is permitted. */
const patienceMs = 5 * 60_000;
const sendersMax = 10_000;
const waitingTopicsMax = 16;

export class TopicAdmission {
  readonly #parts: ListenerParts;
  readonly #protocol: string;
  readonly #senders = new Map<string, Sender>();

  constructor(parts: ListenerParts, protocol: string) {
    this.#parts = parts;
    this.#protocol = protocol;
  }

  /**
   * Creates the missing topics, and returns those whose items are refused for good.
   *
   * @throws LogboomError with status 429 if the request has to wait for a topic or a grant
   */
  async admit(exchange: Exchange, topics: readonly string[]): Promise<ReadonlyMap<string, LogboomError>> {
    const { sink } = this.#parts;
    const refusals = new Map<string, LogboomError>();
    try {
      const permitted = topics.filter((topic) => {
        const refusal = this.#refusalOf(exchange, topic);
        if (refusal !== undefined) refusals.set(topic, refusal);
        return refusal === undefined;
      });
      if (permitted[0] !== undefined) this.#noteSender(exchange, permitted[0]);
      else this.#waitForGrant(exchange, refusals);
      // The write of a single topic finds out by itself that it is missing, and has stored nothing by then.
      if (permitted.length > 1)
        await Promise.all(permitted.map((topic) => sink.prepare(topic, exchange.context).catch(unlessOfItems)));
      return refusals;
    } catch (error) {
      sink.refused(this.#protocol, error);
      throw asRetryable(error);
    }
  }

  #refusalOf({ context }: Exchange, topic: string): LogboomError | undefined {
    try {
      this.#parts.sink.authorize(topic, context);
      return undefined;
    } catch (error) {
      if (isLogboomError(error, 'PERMISSION_DENIED') || isOfItems(error)) return error;
      throw error;
    }
  }

  #noteSender(exchange: Exchange, topic: string): void {
    if (this.#parts.authenticator.isOpen) return;
    const key = keyOf(exchange);
    const sender = this.#senders.get(key);
    if (sender !== undefined) return void (sender.topic = topic);
    if (this.#senders.size === sendersMax) this.#senders.clear();
    this.#senders.set(key, { topic, waitingSinceMs: new Map() });
  }

  /** A sender that can write nothing else waits for its grant without a limit, because that blocks no other lines. */
  #waitForGrant(exchange: Exchange, refusals: ReadonlyMap<string, LogboomError>): void {
    const forbidden = [...refusals].find(([, { reason }]) => reason === 'PERMISSION_DENIED');
    if (forbidden === undefined) return;
    const [topic, refusal] = forbidden;
    const sender = this.#senders.get(keyOf(exchange));
    if (sender === undefined || this.#refusalOf(exchange, sender.topic) !== undefined) throw refusal;
    const { waitingSinceMs } = sender;
    const nowMs = this.#parts.environment.clock.monotonicMs();
    const sinceMs = waitingSinceMs.get(topic) ?? nowMs;
    if (!waitingSinceMs.has(topic) && waitingSinceMs.size === waitingTopicsMax) waitingSinceMs.clear();
    waitingSinceMs.set(topic, sinceMs);
    if (nowMs - sinceMs < patienceMs) throw refusal;
  }
}

/** Whether a topic refuses its own items, and would do so again. */
export const isOfItems = (error: unknown): error is LogboomError =>
  isLogboomError(error) && [400, 409].includes(httpStatusOf(error));

/** The write meets an error of the items again, and reports it for each. */
function unlessOfItems(error: unknown): void {
  if (!isOfItems(error)) throw error;
}

const keyOf = ({ request, context }: Exchange): string => `${request.socket.remoteAddress} ${context.authorization}`;

/** Gives the error of a missing topic or grant the status after which senders keep their lines. */
export function asRetryable(error: unknown): unknown {
  if (!isLogboomError(error, 'PERMISSION_DENIED') && !isLogboomError(error, 'STREAM_NOT_FOUND')) return error;
  const message = `${error.message.replace(/\.$/, '')}; send again when the topic and its grant exist`;
  return new HttpError(429, error.reason, message, error.facts);
}
