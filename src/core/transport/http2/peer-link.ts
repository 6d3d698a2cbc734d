import type { ClientHttp2Session } from 'node:http2';
import { jitteredBackoffMs } from '../../../lib/async/backoff.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { LinkBacklog } from '../../../lib/base/link-backlog.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import type { WireMessage } from '../../raft/index.js';
import type { DeferredAnswer } from '../common/data-sender.js';
import { isPartOfJoin, isRefusal, nodeUnreachable } from '../common/failures.js';
import type { MemberHello } from '../common/identity.js';
import { LogRate } from '../../../lib/base/log-rate.js';
import { OutgoingQueue } from '../common/outgoing-queue.js';
import type { PeerCallOptions, LinkParts, NodeAddress, PeerStatus } from '../common/types.js';
import { callOnce, type OutgoingCall } from './outgoing-call.js';
import { PeerConnections } from './peer-connections.js';
import { formatNodeAddress } from './sessions.js';

/** Traffic received from the peer. `LinkServer` handles that direction and counts it. */
export interface Received {
  readonly messages: number;
  readonly bytes: number;
}

/**
 * The outgoing link to one peer: connects, reconnects, and queues messages. During a connection attempt, messages
 * wait in the queue. Between attempts they are dropped immediately, because the outage may be long and stale Raft
 * messages are useless.
 */
export class PeerLink {
  readonly nodeId: NodeId;
  readonly #parts: LinkParts;
  readonly #labels: { readonly peer: string };
  readonly #queue: OutgoingQueue;
  readonly #budget: CallBudget;
  readonly #refusalLog: LogRate;
  readonly #failureLog: LogRate;
  #address: NodeAddress;
  #state: PeerStatus['state'] = 'waiting';
  #connections: PeerConnections | undefined;
  #retryTimer: Timer | undefined;
  #failedAttempts = 0;
  #openedMs = 0;
  #hello: MemberHello | undefined;
  #lastFailure: LogboomError | undefined;
  #lastRefusal: LogboomError | undefined;
  #roundTripMs: number | undefined;
  #sentMessages = 0;
  #sentBytes = 0;
  #droppedReported = 0;
  /** The background calls in flight, by the id under which their response may come over the peer's data connection. */
  readonly #expected = new Map<number, (body: Uint8Array) => void>();
  #lastAnswerId: number;
  /** The wait after a stall of the data connection is not cut short. */
  #isPaused = false;
  /** Calls that wait for the current connection attempt. */
  #waiting: ((failure: LogboomError | undefined) => void)[] = [];

  constructor(parts: LinkParts, nodeId: NodeId, address: NodeAddress) {
    const { queueMessagesMax, queueBytesMax, refusalLogIntervalMs } = parts.options;
    this.nodeId = nodeId;
    this.#parts = parts;
    this.#address = address;
    this.#labels = { peer: String(nodeId) };
    this.#queue = new OutgoingQueue({ messagesMax: queueMessagesMax, bytesMax: queueBytesMax });
    // An answer to a call of this node's previous process may still wait at the peer.
    this.#lastAnswerId = parts.environment.random.nextUint32();
    this.#budget = new CallBudget(parts.options);
    this.#refusalLog = new LogRate(refusalLogIntervalMs);
    this.#failureLog = new LogRate(refusalLogIntervalMs);
  }

  run(): void {
    if (this.#state === 'waiting') this.#connect();
  }

  /** Skips the backoff: the peer has just connected to this node, so it is up. */
  wake(): void {
    if (this.#state !== 'waiting' || this.#retryTimer === undefined || this.#isPaused) return;
    this.#retryTimer.cancel();
    this.#connect();
  }

  changeAddress(address: NodeAddress): void {
    if (address.host === this.#address.host && address.port === this.#address.port) return;
    this.#address = address;
    if (this.#state === 'stopped') return;
    this.#failedAttempts = 0;
    this.#onEnd(nodeUnreachable(`node ${this.nodeId} has moved to ${formatNodeAddress(address)}`, 'unknown'), 0);
  }

  send(partitionId: PartitionId, messages: readonly WireMessage[]): void {
    let isFirstLoss = false;
    for (const message of messages) {
      const outcome = this.#connections?.offer(partitionId, message) ?? this.#queue.lose(partitionId);
      if (outcome === 'dropped-first') isFirstLoss = true;
    }
    if (isFirstLoss) this.#parts.host.onUnreachable(this.nodeId, [partitionId]);
  }

  backlog(partitionId: PartitionId): LinkBacklog | undefined {
    return this.#connections?.data?.backlog(partitionId);
  }

  /** Returns false if there is no data connection. */
  sendAnswer(answer: DeferredAnswer): boolean {
    return this.#connections?.offerAnswer(answer) ?? false;
  }

  onAnswer(answerId: number, body: Uint8Array): void {
    this.#expected.get(answerId)?.(body);
  }

  /** Does nothing if the peer's build does not support node heartbeats. */
  sendNodeHeartbeat(epoch: number): void {
    if (this.#hello?.takesPresence === true) this.#connections?.writePresence(epoch);
  }

  async call(method: string, request: Uint8Array, options: PeerCallOptions): Promise<Uint8Array> {
    const { clock } = this.#parts.environment;
    const startMs = clock.monotonicMs();
    try {
      const timeoutMs = options.timeoutMs ?? this.#parts.options.callDeadlineMs;
      const response = await this.#callOnce(method, request, { ...options, timeoutMs });
      this.#parts.metrics.callSeconds.observe((clock.monotonicMs() - startMs) / 1000);
      this.#countCall(method, undefined);
      return response;
    } catch (error) {
      this.#countCall(method, error);
      throw error;
    }
  }

  status(received: Received): PeerStatus {
    const isConnected = this.#state === 'connected';
    return {
      nodeId: this.nodeId,
      address: this.#address,
      state: this.#state,
      hello: isConnected ? this.#hello : undefined,
      lastFailure: this.#lastFailure,
      lastRefusal: this.#lastRefusal,
      queueMessages: this.#queuedMessages,
      queueBytes: this.#queuedBytes,
      callsInFlight: this.#budget.calls,
      sentMessages: this.#sentMessages,
      sentBytes: this.#sentBytes,
      receivedMessages: received.messages,
      receivedBytes: received.bytes,
      droppedMessages: this.#queue.dropped,
      roundTripMs: isConnected ? this.#roundTripMs : undefined,
    };
  }

  /** Samples the values that change too often to be reported on every change. */
  sampleMetrics(): void {
    const { metrics } = this.#parts;
    metrics.connected.set(this.#state === 'connected' ? 1 : 0, this.#labels);
    metrics.queueBytes.set(this.#queuedBytes, this.#labels);
    metrics.droppedMessages.add(this.#queue.dropped - this.#droppedReported, this.#labels);
    this.#droppedReported = this.#queue.dropped;
  }

  stop(): void {
    if (this.#state === 'stopped') return;
    this.#state = 'stopped';
    this.#retryTimer?.cancel();
    this.#close();
    this.#notifyWaiting(new LogboomError('SHUTTING_DOWN', `the connection to node ${this.nodeId} is closed`));
    this.sampleMetrics();
  }

  get #queuedMessages(): number {
    return this.#queue.length + (this.#connections?.data?.queuedMessages ?? 0);
  }

  get #queuedBytes(): number {
    return this.#queue.bytes + (this.#connections?.data?.queuedBytes ?? 0);
  }

  /** What waits in either connection is dropped. */
  #close(): void {
    this.#queue.clear(this.#connections?.data?.queuedMessages);
    this.#connections?.close();
    this.#connections = undefined;
  }

  #connect(): void {
    this.#retryTimer = undefined;
    this.#state = 'connecting';
    const peer = { nodeId: this.nodeId, address: this.#address };
    this.#connections = new PeerConnections(this.#parts, peer, this.#queue, {
      onOpen: (hello) => this.#onOpen(hello),
      // A path may pass small packets only. The pause lets the followers replace a leader that can send them no entries.
      onEnd: (error, isDataStalled) => this.#onEnd(error, isDataStalled ? this.#parts.options.backoffMaxMs : undefined),
      onRoundTrip: (roundTripMs) => {
        this.#roundTripMs = roundTripMs;
        this.#parts.metrics.roundTripSeconds.observe(roundTripMs / 1000, this.#labels);
        this.sampleMetrics();
      },
      onWritten: (messages, bytes) => this.#onWritten(messages, bytes),
    });
  }

  #onOpen(hello: MemberHello): void {
    const { environment } = this.#parts;
    this.#state = 'connected';
    this.#hello = hello;
    this.#openedMs = environment.clock.monotonicMs();
    environment.logger.info('peer connected', { peer: this.nodeId, address: formatNodeAddress(this.#address) });
    this.#notifyWaiting(undefined);
    this.sampleMetrics();
  }

  #onWritten(messages: number, bytes: number): void {
    const { metrics } = this.#parts;
    this.#sentMessages += messages;
    this.#sentBytes += bytes;
    metrics.sentMessages.add(messages, this.#labels);
    metrics.sentBytes.add(bytes, this.#labels);
    metrics.sentFrames.add(1, this.#labels);
  }

  /** @param delayMs the delay before the next attempt, by default the backoff */
  #onEnd(error: LogboomError, delayMs?: number): void {
    const { environment, options, host, metrics } = this.#parts;
    const { clock, random } = environment;
    const wasConnected = this.#state === 'connected';
    if (wasConnected && clock.monotonicMs() - this.#openedMs >= options.stableAfterMs) this.#failedAttempts = 0;
    const hadWork = wasConnected || this.#queue.length > 0;
    this.#close();
    this.#retryTimer?.cancel();
    this.#state = 'waiting';
    this.#isPaused = delayMs !== undefined;
    this.#failedAttempts += 1;
    this.#lastFailure = error;
    if (isRefusal(error)) this.#lastRefusal = error;
    metrics.ended.add(1, { ...this.#labels, reason: error.reason });
    this.#log(error, wasConnected);
    const limits = { minMs: options.backoffMinMs, maxMs: options.backoffMaxMs };
    this.#retryTimer = clock.setTimer(delayMs ?? jitteredBackoffMs(limits, this.#failedAttempts, random), () =>
      this.#connect(),
    );
    this.#notifyWaiting(nodeUnreachable(error.message, 'not-sent', error));
    this.sampleMetrics();
    // Messages in flight are lost too, and their partitions are unknown.
    if (hadWork) host.onUnreachable(this.nodeId, 'all');
  }

  #log(error: LogboomError, wasConnected: boolean): void {
    const { logger, clock } = this.#parts.environment;
    const [rate, message] = isRefusal(error)
      ? ([this.#refusalLog, 'peer connection rejected'] as const)
      : ([this.#failureLog, wasConnected ? 'peer connection lost' : 'peer unreachable'] as const);
    const heldBack = rate.take(clock.monotonicMs());
    if (heldBack === undefined) return;
    if (isPartOfJoin(error, heldBack)) return logger.info('peer has not joined yet', { peer: this.nodeId });
    const { reason, message: detail } = error;
    logger.warn(message, { peer: this.nodeId, address: formatNodeAddress(this.#address), reason, detail, heldBack });
  }

  async #callOnce(method: string, request: Uint8Array, options: PeerCallOptions): Promise<Uint8Array> {
    const release = this.#budget.enter(this.nodeId, request.length);
    try {
      const call = await this.#ready(method, request, options);
      const answer = options.isBackground === true ? { id: ++this.#lastAnswerId, expected: this.#expected } : undefined;
      return await callOnce(this.#parts, call.session, { ...call, answer });
    } finally {
      release();
    }
  }

  /** Waits for a connection attempt in progress, and returns the call with its session and remaining timeout. */
  async #ready(
    method: string,
    request: Uint8Array,
    options: PeerCallOptions,
  ): Promise<OutgoingCall & { session: ClientHttp2Session }> {
    const { clock } = this.#parts.environment;
    const startMs = clock.monotonicMs();
    if (this.#state === 'connecting') await this.#connected(method, options);
    const session = this.#connections?.session;
    if (session === undefined) throw this.#notConnected();
    const { timeoutMs } = options;
    const rest = timeoutMs === undefined ? {} : { timeoutMs: Math.max(1, timeoutMs - (clock.monotonicMs() - startMs)) };
    const call = { method, request, toNodeId: this.nodeId, options: { ...options, ...rest } };
    return { ...call, session };
  }

  #notConnected(): LogboomError {
    if (this.#state === 'stopped')
      return new LogboomError('SHUTTING_DOWN', `the connection to node ${this.nodeId} is closed`);
    const detail = this.#lastFailure?.message ?? 'not connected yet';
    return nodeUnreachable(`no connection to node ${this.nodeId}: ${detail}`, 'not-sent', this.#lastFailure);
  }

  #connected(method: string, { timeoutMs, signal }: PeerCallOptions): Promise<void> {
    return new Promise((resolve, reject) => {
      const { clock } = this.#parts.environment;
      const finish = (failure: LogboomError | undefined): void => {
        timer?.cancel();
        signal?.removeEventListener('abort', onAbort);
        if (failure === undefined) resolve();
        else reject(failure);
      };
      const onAbort = (): void => finish(new LogboomError('CANCELLED', `the caller of ${method} cancelled the call`));
      const timer =
        timeoutMs === undefined
          ? undefined
          : clock.setTimer(timeoutMs, () =>
              finish(
                new LogboomError('DEADLINE_EXCEEDED', `no connection to node ${this.nodeId} within ${timeoutMs} ms`),
              ),
            );
      signal?.addEventListener('abort', onAbort, { once: true });
      this.#waiting.push(finish);
    });
  }

  #notifyWaiting(failure: LogboomError | undefined): void {
    for (const notify of this.#waiting.splice(0)) notify(failure);
  }

  #countCall(method: string, failure: unknown): void {
    const reason = failure === undefined ? 'OK' : isLogboomError(failure) ? failure.reason : 'INTERNAL';
    this.#parts.metrics.calls.add(1, { method, reason });
  }
}

/** Limits the calls in flight to one peer, in number and in request bytes. */
export class CallBudget {
  readonly #limits: { readonly callsMax: number; readonly callBytesMax: number };
  #calls = 0;
  #bytes = 0;

  constructor(limits: { readonly callsMax: number; readonly callBytesMax: number }) {
    this.#limits = limits;
  }

  get calls(): number {
    return this.#calls;
  }

  /**
   * Returns a release function. Call it exactly once, when the call has ended.
   *
   * @throws LogboomError QUEUE_FULL
   */
  enter(nodeId: NodeId, requestBytes: number): () => void {
    const { callsMax, callBytesMax } = this.#limits;
    const tooManyBytes = this.#bytes > 0 && this.#bytes + requestBytes > callBytesMax;
    if (this.#calls >= callsMax || tooManyBytes) {
      throw new LogboomError(
        'QUEUE_FULL',
        `${this.#calls} calls with ${this.#bytes} bytes are in flight to node ${nodeId}; retry later`,
        { facts: { node: nodeId, calls: this.#calls, bytes: this.#bytes, callsMax, callBytesMax }, retryAfterMs: 50 },
      );
    }
    this.#calls += 1;
    this.#bytes += requestBytes;
    return () => {
      this.#calls -= 1;
      this.#bytes -= requestBytes;
    };
  }
}
