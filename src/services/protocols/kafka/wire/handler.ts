/** The contract between the listener and the handler of a Kafka API. */
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import type { ListenerParts } from '../../common/listener.js';
import type { FaultLog } from './fault-log.js';
import type { AnyApi, KafkaRequestOf, ResponseInit } from './schema.js';

/** A node, as Kafka's clients know it. */
export interface Broker {
  readonly id: number;
  readonly host: string;
  readonly port: number;
}

export interface Brokers {
  /** Returns the broker of this node. */
  self(): Promise<Broker>;
  /** Returns undefined if the node is unknown, seems dead, or has no Kafka listener. */
  ofNode(nodeId: string | number): Promise<Broker | undefined>;
}

export interface KafkaParts extends ListenerParts {
  readonly featureLevel: () => number;
  readonly brokers: Brokers;
  readonly faults: FaultLog;
  /**
   * This signal aborts when the node begins to shut down. Requests that wait, such as long polls and joins, must then
   * be answered at once.
   */
  readonly draining: AbortSignal;
  /** This signal aborts when the listener stops. Handlers must then cancel their timers and close their sessions. */
  readonly stopped: AbortSignal;
}

export interface KafkaCall {
  readonly version: number;
  /** The id that the client chose, or '' if it sent none. */
  readonly clientId: string;
  /** The name that the client's library gave in ApiVersions (KIP-511), or '' if it gave none. */
  readonly software: string;
  /** The client's IP address. */
  readonly host: string;
  /**
   * The context carries the connection's token. Its signal is the same for all requests of a connection, and aborts
   * when the connection closes.
   */
  readonly context: RequestContext & { readonly signal: AbortSignal };
  /**
   * Lets the connection's next request begin, which otherwise waits until this one is answered. Responses are still
   * sent in the order of the requests.
   */
  startNext(): void;
  /** Whether the connection's next request has begun to arrive. */
  hasNext(): boolean;
  /**
   * Slows the client down: no further request is read before `throttleEnd`, and this request's response waits for
   * `responseDelay`. Neither promise may reject.
   */
  throttle(throttleEnd: Promise<unknown> | undefined, responseDelay: Promise<unknown> | undefined): void;
  /** Calls back once, when the response is sent or abandoned, so that its memory can be released. */
  afterSent(callback: () => void): void;
}

export const isLibrdkafka = (software: string): boolean => /rdkafka|confluent-kafka/.test(software);

export interface Handler {
  readonly api: AnyApi;
  readonly serve: (request: unknown, call: KafkaCall) => Promise<unknown>;
}

/**
 * `serve` returns undefined to send no response (acks=0). It reports failures in the response; if it throws, the error
 * is logged and the connection closed.
 *
 * The request's memory is reserved until `serve` settles, so do not reserve it again. Its byte fields are views of one
 * ArrayBuffer that nothing else uses, which may be transferred to a worker thread.
 */
export function handler<Api extends AnyApi>(
  api: Api,
  serve: (
    request: KafkaRequestOf<Api>,
    call: KafkaCall,
  ) => Promise<ResponseInit<Api> | undefined> | ResponseInit<Api> | undefined,
): Handler {
  return { api, serve: async (request, call) => serve(request, call) };
}
