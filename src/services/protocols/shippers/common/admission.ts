/**
 * Decides, before anything is stored, what becomes of a request with topics that cannot be written. Senders keep a request only
 * after 429 or 5xx, and many never retry single items. So a request waits as a whole, or else loses the items at fault.
 */
import { isLogboomError, type LogboomError } from '../../../../lib/base/errors.js';
import { asRetryable, httpStatusOf, isNotThereYet } from '../../http/server/errors.js';
import type { ListenerParts } from '../../common/listener.js';
import type { Exchange } from '../../http/server/exchange.js';

interface Sender {
  /** The sender was allowed to write this topic lately. */
  topic: string;
  /** Its requests have waited for each forbidden or missing topic since this time. */
  readonly waitingSinceMs: Map<string, number>;
}

/** A sender that has other lines to deliver is held up this long by a forbidden or missing topic. */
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
    const refusals = new Map<string, LogboomError>();
    try {
      const permitted = topics.filter((topic) => {
        const refusal = this.#refusalOf(exchange, topic);
        if (refusal !== undefined) refusals.set(topic, refusal);
        return refusal === undefined;
      });
      if (permitted.length === 0) this.#waitForGrant(exchange, refusals);
      else for (const [topic, refusal] of await this.#waitForTopics(exchange, permitted)) refusals.set(topic, refusal);
      return refusals;
    } catch (error) {
      this.#parts.sink.refused(this.#protocol, error);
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

  /** Returns the missing topics that have held up the request's other topics long enough. */
  async #waitForTopics(exchange: Exchange, topics: readonly string[]): Promise<ReadonlyMap<string, LogboomError>> {
    const key = keyOf(exchange);
    const missing = new Map<string, LogboomError>();
    const prepare = (topic: string): Promise<void> =>
      this.#parts.sink.prepare(topic, exchange.context).catch((error: unknown) => {
        if (isNotThereYet(error)) missing.set(topic, error);
        // The write meets an error of the items again, and reports it for each.
        else if (!isOfItems(error)) throw error;
      });
    // The write of a single topic finds out by itself that it is missing, and has stored nothing by then.
    if (topics.length > 1 || this.#senders.get(key)?.waitingSinceMs.size) await Promise.all(topics.map(prepare));
    const present = topics.filter((topic) => !missing.has(topic));
    // A refusal for good would lose all of the request, so it waits without a limit. The error names the command that ends the wait.
    if (present[0] === undefined) throw missing.get(topics[0] as string) as LogboomError;
    const sender = this.#noteSender(key, present[0]);
    for (const topic of present) sender.waitingSinceMs.delete(topic);
    this.#waitAWhile(sender, missing);
    return missing;
  }

  #noteSender(key: string, topic: string): Sender {
    let sender = this.#senders.get(key);
    if (sender === undefined) {
      if (this.#senders.size === sendersMax) this.#senders.clear();
      this.#senders.set(key, (sender = { topic, waitingSinceMs: new Map() }));
    }
    sender.topic = topic;
    return sender;
  }

  /** A sender that can write nothing else waits for its grant without a limit, because that blocks no other lines. */
  #waitForGrant(exchange: Exchange, refusals: ReadonlyMap<string, LogboomError>): void {
    const forbidden = [...refusals].find(([, { reason }]) => reason === 'PERMISSION_DENIED');
    if (forbidden === undefined) return;
    const sender = this.#senders.get(keyOf(exchange));
    if (sender === undefined || this.#refusalOf(exchange, sender.topic) !== undefined) throw forbidden[1];
    this.#waitAWhile(sender, new Map([forbidden]));
  }

  /** Throws the refusal of a topic for which the sender has not waited long enough. */
  #waitAWhile({ waitingSinceMs }: Sender, refusals: ReadonlyMap<string, LogboomError>): void {
    if (refusals.size === 0) return;
    const nowMs = this.#parts.environment.clock.monotonicMs();
    for (const topic of refusals.keys()) if (!waitingSinceMs.has(topic)) waitingSinceMs.set(topic, nowMs);
    for (const topic of waitingSinceMs.keys())
      if (waitingSinceMs.size > waitingTopicsMax && !refusals.has(topic)) waitingSinceMs.delete(topic);
    for (const [topic, refusal] of refusals)
      if (nowMs - (waitingSinceMs.get(topic) as number) < patienceMs) throw refusal;
  }
}

/** Returns whether a topic refuses its own items, and would do so again. */
export const isOfItems = (error: unknown): error is LogboomError =>
  isLogboomError(error) && [400, 409].includes(httpStatusOf(error));

const keyOf = ({ request, context }: Exchange): string => `${request.socket.remoteAddress} ${context.authorization}`;
