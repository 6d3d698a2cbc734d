/**
 * Serves one connection: reads its requests in order, checks that the client may make them, and passes each to its
 * handler.
 */
import { setMaxListeners } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import { digestOf, probeName } from '../cluster/address-probe.js';
import { consumerGroupHeartbeat } from '../groups/messages.js';
import { ErrorCode } from '../wire/error-codes.js';
import { missingFeatures, type MissingFeature } from '../wire/fault-log.js';
import { readRequestFrame, responseFrame, sized, type RequestFrame } from '../wire/frames.js';
import { handler, isLibrdkafka, type Handler, type KafkaCall, type KafkaParts } from '../wire/handler.js';
import { apiVersions, shareGroupHeartbeat } from './messages.js';
import { KafkaFrameReader, type KafkaFrame, type RequestMemory } from './frame-reader.js';
import { Sasl } from './sasl.js';
import type { TcpConnection } from '../../common/tcp-server.js';
import type { ResponseInit } from '../wire/schema.js';
import type { KafkaMetrics } from './kafka-metrics.js';

export interface KafkaSessionParts {
  readonly parts: KafkaParts;
  /** The handlers that only admitted clients may use. */
  readonly handlers: readonly Handler[];
  readonly metrics: KafkaMetrics;
  readonly memory: RequestMemory;
  readonly clusterId: () => string;
}

/** A session yields to the event loop this often, even if its client sends requests without a pause. */
const timeSliceMs = 2;

export class KafkaSession {
  readonly #parts: KafkaParts;
  readonly #metrics: KafkaMetrics;
  readonly #connection: TcpConnection;
  readonly #frames: KafkaFrameReader;
  readonly #responses: ResponseQueue;
  readonly #sasl: Sasl;
  /** The handlers that need no token. */
  readonly #greetings: readonly Handler[];
  readonly #handlers: readonly Handler[];
  readonly #closed = new AbortController();
  /** This promise resolves when the next request may begin. */
  #mayStart: Promise<void> = Promise.resolve();
  /** If the client has exceeded a rate limit, the next request also waits for this promise. */
  #throttleEnd: Promise<unknown> | undefined;
  #headsRead = 0;
  #software = '';
  #wake: (() => void) | undefined;
  #lastProduce: Promise<void> | undefined;
  #failure: unknown;

  constructor({ parts, handlers, metrics, memory, clusterId }: KafkaSessionParts, connection: TcpConnection) {
    const { socket } = connection;
    const onFailure = (error: unknown): void => {
      this.#failure ??= error;
      socket.destroy();
    };
    this.#parts = parts;
    this.#metrics = metrics;
    this.#connection = connection;
    this.#frames = new KafkaFrameReader(parts, connection, memory);
    this.#responses = new ResponseQueue(connection, onFailure);
    this.#sasl = new Sasl(parts.authenticator, onFailure);
    const greet = handler(apiVersions, ({ clientSoftwareName }) => {
      this.#software ||= clientSoftwareName;
      const clusterDigest = clientSoftwareName === probeName ? digestOf(clusterId()) : '';
      return { ...this.#versions(ErrorCode.none), clusterDigest };
    });
    this.#greetings = [greet, ...this.#sasl.handlers];
    this.#handlers = [...handlers, ...this.#greetings];
    setMaxListeners(0, this.#closed.signal);
    socket.once('close', () => this.#close());
  }

  /** Resolves when the connection should be closed, or rejects if a fault is the cause. */
  async run(): Promise<void> {
    const { draining } = this.#parts;
    try {
      await this.#serve();
    } catch (error) {
      if (!draining.aborted) this.#failure ??= error;
    }
    // With acks=0, a producer may leave as soon as it has sent its records.
    await this.#untilClosed(draining.aborted ? this.#responses.allSent() : this.#lastProduce);
    this.#close();
    if (this.#failure !== undefined) throw this.#failure as Error;
  }

  async #serve(): Promise<void> {
    const { clock } = this.#parts.environment;
    const sasl = this.#sasl;
    for (let sliceEndMs = clock.monotonicMs() + timeSliceMs; ;) {
      // The next head is read before the previous request is answered, so that a client that disconnects during a long
      // poll is noticed.
      const head = await this.#frames.head(sasl.isAdmitted);
      if (head === undefined) return;
      this.#headsRead += 1;
      await this.#untilClosed(this.#mayStart);
      const throttleEnd = this.#throttleEnd;
      this.#throttleEnd = undefined;
      if (throttleEnd !== undefined) await this.#untilClosed(throttleEnd);
      if (clock.monotonicMs() >= sliceEndMs) {
        await nextTurn();
        sliceEndMs = clock.monotonicMs() + timeSliceMs;
      }
      if (this.#connection.socket.destroyed) return;
      const frame = await this.#frames.frame(head, sasl.isAdmitted);
      if (frame === undefined) return;
      const sent = this.#start(frame);
      if (head.isProduce) this.#lastProduce = sent;
      if (sasl.isAdmitted && sasl.failure === undefined) continue;
      await this.#untilClosed(sent);
      if (sasl.failure !== undefined) throw sasl.failure as Error;
    }
  }

  /** Resolves when the response is sent or abandoned. */
  #start({ bytes, release }: KafkaFrame): Promise<void> {
    const callbacks: (() => void)[] = [];
    let isSent = false;
    let startNext = (): void => {};
    const started = new Promise<void>((resolve) => (startNext = resolve));
    let delay: Promise<unknown> | undefined;
    const headsRead = this.#headsRead;
    const response = this.#respond(bytes, {
      startNext,
      hasNext: () => this.#headsRead > headsRead,
      throttle: (throttleEnd, responseDelay) => void ([this.#throttleEnd, delay] = [throttleEnd, responseDelay]),
      afterSent: (callback) => (isSent ? callback() : void callbacks.push(callback)),
    });
    // The request's memory is released before the delay, because other clients need it.
    const sent = this.#responses.add(response.finally(release).finally(() => delay)).then(() => {
      isSent = true;
      startNext();
      for (const callback of callbacks) callback();
    });
    this.#mayStart = started.then(() => this.#responses.whenNotFull());
    return sent;
  }

  async #respond(
    bytes: Buffer,
    flow: Pick<KafkaCall, 'startNext' | 'hasNext' | 'throttle' | 'afterSent'>,
  ): Promise<EncodedResponse> {
    if (this.#sasl.awaitsBareToken) {
      this.#sasl.authenticate(bytes);
      return sized(() => {});
    }
    const { clock } = this.#parts.environment;
    const startedMs = clock.monotonicMs();
    const requestBytes = bytes.length;
    const frame = explained('a request header', () => readRequestFrame(bytes));
    const { key, version } = frame;
    // Every client can read version 0. The client then asks again in a version that the response lists.
    if (key === apiVersions.key && version > apiVersions.versions[1]) {
      return responseFrame(apiVersions, { ...frame, version: 0 }, this.#versions(ErrorCode.unsupportedVersion));
    }
    const client = { clientId: frame.clientId ?? '', software: this.#software, host: this.#connection.peer };
    const missing = this.#sasl.isAdmitted ? missingFeatureOf(key) : undefined;
    if (missing !== undefined) this.#parts.faults.noteMissing(missing, client);
    const { api, serve } = this.#handlerOf(frame);
    if (key === consumerGroupHeartbeat.key && !this.#hasLevelOf(api))
      this.#parts.faults.noteMissing('consumerProtocol', client);
    const request = explained(`${api.name} version ${version}`, () => frame.body(api));
    const context = { authorization: this.#sasl.authorization, signal: this.#closed.signal };
    const response = await serve(request, { ...flow, ...client, version, context });
    const pieces = response === undefined ? undefined : responseFrame(api, frame, response);
    const responseBytes = pieces?.reduce((sum, piece) => sum + piece.length, 0) ?? 0;
    const seconds = (clock.monotonicMs() - startedMs) / 1000;
    this.#metrics.served({ api: api.name, seconds, requestBytes, responseBytes, response });
    return pieces;
  }

  /** Responses have no common error field, so these refusals close the connection, as they do in Kafka. */
  #handlerOf({ key, version }: RequestFrame): Handler {
    const found = this.#handlers.find(({ api }) => api.key === key);
    if (found === undefined) throw new LogboomError('UNIMPLEMENTED', `the Kafka API with key ${key} is not supported`);
    const { name, versions } = found.api;
    if (!this.#sasl.isAdmitted && !this.#greetings.includes(found)) {
      throw new LogboomError(
        'TOKEN_MISSING',
        `the client sent ${name} without authenticating: use SASL with the mechanism PLAIN and a token as the password`,
      );
    }
    if (version >= versions[0] && version <= versions[1]) return found;
    throw new LogboomError(
      'UNIMPLEMENTED',
      `${name} is supported in versions ${versions.join(' to ')}, not ${version}`,
    );
  }

  #hasLevelOf({ featureLevel = 0 }: Handler['api']): boolean {
    return featureLevel <= this.#parts.featureLevel();
  }

  #versions(errorCode: ErrorCode): ResponseInit<typeof apiVersions> {
    // If librdkafka misses the heartbeat once, it says nothing and never sends one. After a refusal it tries again.
    const neededKey = isLibrdkafka(this.#software) ? consumerGroupHeartbeat.key : undefined;
    const apiKeys = this.#handlers
      .filter(({ api }) => this.#hasLevelOf(api) || api.key === neededKey)
      .map(({ api: { key, versions } }) => ({ apiKey: key, minVersion: versions[0], maxVersion: versions[1] }))
      .sort((one, other) => one.apiKey - other.apiKey);
    return { errorCode, apiKeys };
  }

  #untilClosed(event: Promise<unknown> | undefined): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      if (event === undefined || this.#closed.signal.aborted) resolve();
      else void event.then(() => resolve());
    });
  }

  #close(): void {
    this.#closed.abort(new LogboomError('CANCELLED', 'the connection is closed'));
    this.#sasl.close();
    this.#wake?.();
  }
}

function explained<Value>(what: string, decode: () => Value): Value {
  try {
    return decode();
  } catch (error) {
    throw isLogboomError(error) ? new LogboomError(error.reason, `cannot read ${what}: ${error.message}`) : error;
  }
}

const transactionKeys = [24, 25, 26, 27, 28, 61, 65, 66];
const shareGroupKeys = [77, 78, 79, 83, 84, 85, 86, 87, 90, 91, 92];

/** These requests are not advertised, so only a client that does not ask for the versions sends them. */
function missingFeatureOf(apiKey: number): MissingFeature | undefined {
  if (transactionKeys.includes(apiKey)) return 'transactions';
  return shareGroupKeys.includes(apiKey) ? 'shareGroups' : undefined;
}

/**
 * A share consumer would send nothing if its first request were not advertised, and the node could not tell of it. A Kafka broker
 * whose share groups are off answers with the same code.
 */
export function shareGroupHandler({ faults }: KafkaParts): Handler {
  return handler(shareGroupHeartbeat, (_, call) => {
    faults.noteMissing('shareGroups', call);
    return { errorCode: ErrorCode.unsupportedVersion, errorMessage: missingFeatures.shareGroups };
  });
}

/** The bytes of a response, or undefined if the request gets none. */
type EncodedResponse = readonly Uint8Array[] | undefined;

/** The next request of a connection is not read while this many are unanswered. */
const pendingMax = 64;

/** Sends the responses of a connection in the order of its requests. */
class ResponseQueue {
  readonly #connection: TcpConnection;
  readonly #onFailure: (error: unknown) => void;
  /** A promise for each pending response, oldest first. Each resolves when its response is sent or abandoned. */
  readonly #pending: Promise<void>[] = [];

  /** @param onFailure must destroy the socket */
  constructor(connection: TcpConnection, onFailure: (error: unknown) => void) {
    this.#connection = connection;
    this.#onFailure = onFailure;
  }

  /**
   * Resolves when the response is sent or abandoned. If `response` rejects, the connection is closed after the earlier
   * responses are sent.
   */
  add(response: Promise<EncodedResponse>): Promise<void> {
    // A rejection is handled when the response reaches the front of the queue.
    response.catch(() => {});
    const sent = this.allSent()
      .then(() => response)
      .then((pieces) => pieces && this.#connection.write(pieces))
      .catch(this.#onFailure)
      .finally(() => void this.#pending.shift());
    this.#pending.push(sent);
    return sent;
  }

  /** Resolves when another response may be added. */
  whenNotFull(): Promise<void> {
    return this.#pending.at(-pendingMax) ?? Promise.resolve();
  }

  allSent(): Promise<void> {
    return this.#pending.at(-1) ?? Promise.resolve();
  }
}
