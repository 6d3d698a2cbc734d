import { jitteredBackoffMs } from '../../../lib/async/backoff.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { Timer } from '../../../lib/base/ports/clock.js';
import type { WireMessage } from '../../raft/index.js';
import { isPartOfJoin, isRefusal, nodeUnreachable } from '../common/failures.js';
import type { MemberHello } from '../common/identity.js';
import { LogRate } from '../../../lib/base/log-rate.js';
import { OutgoingQueue } from '../common/outgoing-queue.js';
import type { PeerCallOptions, LinkFailure, LinkParts, NodeAddress, PeerStatus } from '../common/types.js';
import { CallBudget } from './call-budget.js';
import { PeerConnection } from './connection.js';
import { callMany, callOnce, type OutgoingCall } from './outgoing-call.js';
import { formatNodeAddress } from './sessions.js';

/** Traffic received from the peer. `LinkServer` handles that direction and counts it. */
export interface Received {
  readonly messages: number;
  readonly bytes: number;
}

/**
 * The outgoing connection to one peer: connects, reconnects, and queues messages. During a connection attempt, messages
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
  #connection: PeerConnection | undefined;
  #retryTimer: Timer | undefined;
  #failedAttempts = 0;
  #openedMs = 0;
  #hello: MemberHello | undefined;
  #lastFailure: LinkFailure | undefined;
  #lastRefusal: LinkFailure | undefined;
  #roundTripMs: number | undefined;
  #sentMessages = 0;
  #sentBytes = 0;
  #droppedReported = 0;
  #isWriteDue = false;
  /** This timer runs while the only unsent messages are commit LSN updates. */
  #commitTimer: Timer | undefined;
  /** Calls that wait for the current connection attempt. */
  #waiting: ((failure: LogboomError | undefined) => void)[] = [];

  constructor(parts: LinkParts, nodeId: NodeId, address: NodeAddress) {
    const { queueMessagesMax, queueBytesMax, refusalLogIntervalMs } = parts.options;
    this.nodeId = nodeId;
    this.#parts = parts;
    this.#address = address;
    this.#labels = { peer: String(nodeId) };
    this.#queue = new OutgoingQueue({ messagesMax: queueMessagesMax, bytesMax: queueBytesMax });
    this.#budget = new CallBudget(parts.options);
    this.#refusalLog = new LogRate(refusalLogIntervalMs);
    this.#failureLog = new LogRate(refusalLogIntervalMs);
  }

  run(): void {
    if (this.#state === 'waiting') this.#connect();
  }

  /** Skips the backoff: the peer has just connected to this node, so it is up. */
  wake(): void {
    if (this.#state !== 'waiting' || this.#retryTimer === undefined) return;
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
    const mayQueue = this.#state === 'connecting' || this.#state === 'connected';
    let isFirstLoss = false;
    for (const message of messages) {
      const outcome = mayQueue ? this.#queue.offer(partitionId, message) : this.#queue.lose(partitionId);
      if (outcome === 'dropped-first') isFirstLoss = true;
    }
    if (messages.every(saysCommitOnly)) this.#writeSoon();
    else this.#writeInMicrotask();
    if (isFirstLoss) this.#parts.host.onUnreachable(this.nodeId, [partitionId]);
  }

  /** Does nothing if the peer's build does not support node heartbeats. */
  sendNodeHeartbeat(epoch: number): void {
    if (this.#hello?.takesPresence === true) this.#connection?.writePresence(epoch);
  }

  async call(method: string, request: Uint8Array, options: PeerCallOptions): Promise<Uint8Array> {
    const { clock } = this.#parts.environment;
    const startMs = clock.monotonicMs();
    try {
      const timeoutMs = options.timeoutMs ?? this.#parts.options.callDeadlineMs;
      const response = await this.#counted(method, request, { ...options, timeoutMs }, (connection, call) =>
        callOnce(this.#parts, connection.session, call),
      );
      this.#parts.metrics.callSeconds.observe((clock.monotonicMs() - startMs) / 1000);
      this.#countCall(method, undefined);
      return response;
    } catch (error) {
      this.#countCall(method, error);
      throw error;
    }
  }

  async *callStream(
    method: string,
    request: Uint8Array,
    options: PeerCallOptions,
  ): AsyncGenerator<Uint8Array, void, void> {
    const release = this.#budget.enter(this.nodeId, request.length);
    let failure: unknown;
    try {
      const call = await this.#ready(method, request, options);
      yield* callMany(this.#parts, call.connection.session, call);
    } catch (error) {
      failure = error;
      throw error;
    } finally {
      release();
      this.#countCall(method, failure);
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
      queueMessages: this.#queue.length,
      queueBytes: this.#queue.bytes,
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
    metrics.queueBytes.set(this.#queue.bytes, this.#labels);
    metrics.droppedMessages.add(this.#queue.dropped - this.#droppedReported, this.#labels);
    this.#droppedReported = this.#queue.dropped;
  }

  /** Whether no messages are waiting to be written to an open connection. */
  get isIdle(): boolean {
    return this.#state !== 'connected' || this.#queue.length === 0;
  }

  stop(): void {
    if (this.#state === 'stopped') return;
    this.#state = 'stopped';
    this.#retryTimer?.cancel();
    this.#commitTimer?.cancel();
    this.#connection?.close();
    this.#connection = undefined;
    this.#queue.clear();
    this.#notifyWaiting(new LogboomError('SHUTTING_DOWN', `the connection to node ${this.nodeId} is closed`));
    this.sampleMetrics();
  }

  /** Defers the write to a microtask, so that messages sent in the same turn of the event loop share a frame. */
  #writeInMicrotask(): void {
    this.#commitTimer?.cancel();
    this.#commitTimer = undefined;
    if (this.#isWriteDue || this.#connection?.isOpen !== true) return;
    this.#isWriteDue = true;
    queueMicrotask(() => {
      this.#isWriteDue = false;
      this.#connection?.write();
    });
  }

  /** Writes the queue together with the next message, or on its own after `commitDelayMs`. */
  #writeSoon(): void {
    if (this.#isWriteDue || this.#commitTimer !== undefined || this.#connection?.isOpen !== true) return;
    const { environment, options } = this.#parts;
    this.#commitTimer = environment.clock.setTimer(options.commitDelayMs, () => this.#writeInMicrotask());
  }

  #connect(): void {
    this.#retryTimer = undefined;
    this.#state = 'connecting';
    const peer = { nodeId: this.nodeId, address: this.#address };
    this.#connection = new PeerConnection(this.#parts, peer, this.#queue, {
      onOpen: (hello) => this.#onOpen(hello),
      onEnd: (error) => this.#onEnd(error),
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
    this.#connection?.close();
    this.#connection = undefined;
    this.#retryTimer?.cancel();
    this.#state = 'waiting';
    this.#failedAttempts += 1;
    this.#lastFailure = { error, atUnixMs: clock.wallMs() };
    if (isRefusal(error)) this.#lastRefusal = this.#lastFailure;
    metrics.ended.add(1, { ...this.#labels, reason: error.reason });
    this.#log(error, wasConnected);
    const limits = { minMs: options.backoffMinMs, maxMs: options.backoffMaxMs };
    this.#retryTimer = clock.setTimer(delayMs ?? jitteredBackoffMs(limits, this.#failedAttempts, random), () =>
      this.#connect(),
    );
    const hadWork = wasConnected || this.#queue.length > 0;
    this.#queue.clear();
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

  async #counted<T>(
    method: string,
    request: Uint8Array,
    options: PeerCallOptions,
    run: (connection: PeerConnection, call: OutgoingCall) => Promise<T>,
  ): Promise<T> {
    const release = this.#budget.enter(this.nodeId, request.length);
    try {
      const call = await this.#ready(method, request, options);
      return await run(call.connection, call);
    } finally {
      release();
    }
  }

  /** Waits for a connection attempt in progress, and returns the call with its connection and remaining timeout. */
  async #ready(
    method: string,
    request: Uint8Array,
    options: PeerCallOptions,
  ): Promise<OutgoingCall & { connection: PeerConnection }> {
    const { clock } = this.#parts.environment;
    const startMs = clock.monotonicMs();
    if (this.#state === 'connecting') await this.#connected(method, options);
    if (this.#connection?.isOpen !== true) throw this.#notConnected();
    const { timeoutMs } = options;
    const rest = timeoutMs === undefined ? {} : { timeoutMs: Math.max(1, timeoutMs - (clock.monotonicMs() - startMs)) };
    const call = { method, request, toNodeId: this.nodeId, options: { ...options, ...rest } };
    return { ...call, connection: this.#connection };
  }

  #notConnected(): LogboomError {
    if (this.#state === 'stopped')
      return new LogboomError('SHUTTING_DOWN', `the connection to node ${this.nodeId} is closed`);
    const detail = this.#lastFailure?.error.message ?? 'not connected yet';
    return nodeUnreachable(`no connection to node ${this.nodeId}: ${detail}`, 'not-sent', this.#lastFailure?.error);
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

/**
 * An append without entries carries only a commit LSN. It can be delayed, because only LSN-bounded reads on followers
 * wait for it. An empty probe looks the same, and may be delayed too.
 */
const saysCommitOnly = (message: WireMessage): boolean => message.type === 'append' && message.entries.length === 0;
