/** What the listener gives the handler of an API, and asks of it. */
import type { RequestContext } from '../../../../server/api/api.js';
import type { ListenerParts } from '../../common/listener.js';
import type { AnyApi, RequestOf, ResponseInit } from './schema.js';

/** A node, as Kafka's clients know it. */
export interface Broker {
  readonly id: number;
  readonly host: string;
  readonly port: number;
}

export interface Brokers {
  /** This node. */
  self(): Promise<Broker>;
  /** Undefined if the node is unknown, seems dead, or has no Kafka listener. */
  ofNode(nodeId: string | number): Promise<Broker | undefined>;
}

export interface KafkaParts extends ListenerParts {
  readonly featureLevel: () => number;
  readonly brokers: Brokers;
  /** Aborted when the node begins to shut down. Requests that wait, such as long polls and joins, are to be answered now. */
  readonly draining: AbortSignal;
  /** Aborted when the listener stops: cancel timers and close sessions. */
  readonly stopped: AbortSignal;
}

export interface KafkaCall {
  readonly version: number;
  /** Chosen by the client; empty if it sent none. */
  readonly clientId: string;
  /** The client's IP address. */
  readonly host: string;
  /** The connection's token. The signal is the same for all requests of a connection, and is aborted when that closes. */
  readonly context: RequestContext & { readonly signal: AbortSignal };
  /**
   * Lets the connection's next request begin, which otherwise waits until this one is answered. Answers leave in the order of
   * the requests all the same.
   */
  startNext(): void;
  /** Slows the client down: no further request is read before `turn`, and this one's answer waits for `answerDelay`. Neither rejects. */
  throttle(turn: Promise<unknown>, answerDelay: Promise<unknown> | undefined): void;
  /** Calls back once, when the answer has left or never will: the time to give back its memory. */
  afterSent(callback: () => void): void;
}

export interface Handler {
  readonly api: AnyApi;
  readonly serve: (request: unknown, call: KafkaCall) => Promise<unknown>;
}

/**
 * `serve` returns undefined for no answer (acks=0). It reports failures in the answer; if it throws, the error is logged and
 * the connection closed.
 *
 * The request's memory is reserved until `serve` settles, so do not reserve it again. Its byte fields are views
 * of one ArrayBuffer that nothing else uses, which may be transferred to a worker thread.
 */
export function handler<Api extends AnyApi>(
  api: Api,
  serve: (
    request: RequestOf<Api>,
    call: KafkaCall,
  ) => Promise<ResponseInit<Api> | undefined> | ResponseInit<Api> | undefined,
): Handler {
  return { api, serve: async (request, call) => serve(request, call) };
}
