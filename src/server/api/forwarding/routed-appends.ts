/**
 * Routes each append of one session to the leader of its stream's partition. The order of the session is kept: an
 * append leaves this node only after those before it were proposed here or have left.
 *
 * A session may append to streams of several partitions, and a refused append does not end it; so there is one session
 * to each node that leads one of them. When a leader is lost, its pending appends fail with an unknown outcome, and
 * later ones go to its successor, where record numbers and conditions tell whether they fit.
 */
import type { ClientDuplexStream, Metadata, ServiceError } from '@grpc/grpc-js';
import { encodeAppendSessionError } from '../wire/responses.js';
import {
  becomingWaitMs,
  isSameRoute,
  lateResponseMs,
  leaderWaitMs,
  type Leaders,
  type RemoteNode,
} from '../../cluster/index.js';
import { streamNameOf } from '../wire/stream-name.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { Clock, Timer } from '../../../lib/base/ports/clock.js';
import type { AppendAdmission } from '../common/admission.js';
import type { AppendQueuePosition, SessionAppendRequest, SessionAppends } from '../common/session-appends.js';
import { notReached, type RemoteCalls } from './remote-calls.js';
import { passThrough } from './unary-call.js';

export interface RoutedAppendsParts {
  readonly local: SessionAppends;
  readonly leaders: Leaders;
  readonly remote: RemoteCalls;
  readonly admission: AppendAdmission;
  readonly clock: Clock;
  readonly partitionOf: (stream: string) => PartitionId;
  readonly publicError: (error: unknown) => LogboomError;
  /** The session's credentials. */
  readonly authorization: string | undefined;
  /** Code in this node makes the session's appends. */
  readonly areOwn?: boolean | undefined;
}

export class RoutedAppends implements SessionAppends {
  readonly #parts: RoutedAppendsParts;
  readonly #upstreams = new Map<NodeId, UpstreamSession>();
  readonly #unwatch = new Map<PartitionId, () => void>();
  readonly #timers = new Set<Timer>();

  constructor(parts: RoutedAppendsParts) {
    this.#parts = parts;
  }

  async answer(
    request: SessionAppendRequest,
    signal: AbortSignal,
    queuePosition: AppendQueuePosition,
  ): Promise<Buffer> {
    const { local, leaders, admission, clock, partitionOf, publicError } = this.#parts;
    const stream = streamNameOf(request.append);
    if (stream === undefined) return local.answer(request, signal, queuePosition);
    const partitionId = partitionOf(stream);
    if (leaders.routeOf(partitionId)?.type === 'local') return local.answer(request, signal, queuePosition);
    let release: (() => void) | undefined;
    // The timeout counts from the append's arrival. Otherwise the waits of the appends queued before it would add up.
    const untilMs = clock.monotonicMs() + leaderWaitMs;
    try {
      await queuePosition.previous;
      const route = await leaders.await(partitionId, signal, untilMs);
      if (route.type === 'local') return await local.answer(request, signal, queuePosition);
      release = admission.admitForwarded(request.message.length);
      const answer = this.#upstreamTo(route, partitionId).send(partitionId, request);
      queuePosition.done();
      return await answer;
    } catch (error) {
      return encodeAppendSessionError(request.requestId, publicError(error));
    } finally {
      release?.();
      queuePosition.done();
    }
  }

  close(): void {
    for (const unwatch of this.#unwatch.values()) unwatch();
    for (const timer of this.#timers) timer.cancel();
    for (const upstream of this.#upstreams.values()) upstream.end();
    this.#upstreams.clear();
  }

  #upstreamTo(node: RemoteNode, partitionId: PartitionId): UpstreamSession {
    if (!this.#unwatch.has(partitionId)) {
      this.#unwatch.set(
        partitionId,
        this.#parts.leaders.watch(partitionId, () => this.#onLeaderChange(partitionId)),
      );
    }
    let upstream = this.#upstreams.get(node.nodeId);
    if (upstream === undefined) {
      const opened = new UpstreamSession(this.#parts, node, () => {
        if (this.#upstreams.get(node.nodeId) === opened) this.#upstreams.delete(node.nodeId);
      });
      upstream = opened;
      this.#upstreams.set(node.nodeId, opened);
    }
    return upstream;
  }

  /** The former leader may never respond, because it may be cut off or frozen. */
  #onLeaderChange(partitionId: PartitionId): void {
    const { clock, leaders } = this.#parts;
    const before = leaders.routeOf(partitionId);
    const timer = clock.setTimer(lateResponseMs, () => {
      this.#timers.delete(timer);
      const route = leaders.routeOf(partitionId);
      if (route === undefined) return;
      // The leader has changed since the notification, perhaps just now, so the wait starts again.
      if (!isSameRoute(route, before)) return this.#onLeaderChange(partitionId);
      const leader = route.type === 'local' ? undefined : route.nodeId;
      for (const [nodeId, upstream] of this.#upstreams) if (nodeId !== leader) upstream.failPending(partitionId);
    });
    this.#timers.add(timer);
  }
}

type ArrivedAppendsParts = Pick<RoutedAppendsParts, 'leaders' | 'clock' | 'partitionOf' | 'publicError'>;

/**
 * Session appends that another node forwarded. They are executed here or rejected, but only once this node serves as
 * the leader. Until it has applied the entries that earlier leaders acknowledged, it may not know the stream, and would
 * report it as missing, which clients do not retry.
 */
export class ArrivedAppends implements SessionAppends {
  readonly #parts: ArrivedAppendsParts;
  readonly #local: SessionAppends;

  constructor(parts: ArrivedAppendsParts, local: SessionAppends) {
    this.#parts = parts;
    this.#local = local;
  }

  async answer(
    request: SessionAppendRequest,
    signal: AbortSignal,
    queuePosition: AppendQueuePosition,
  ): Promise<Buffer> {
    const { leaders, clock, partitionOf, publicError } = this.#parts;
    const stream = streamNameOf(request.append);
    const partitionId = stream === undefined ? undefined : partitionOf(stream);
    const isServed = partitionId === undefined || leaders.routeOf(partitionId)?.type === 'local';
    if (isServed) return this.#local.answer(request, signal, queuePosition);
    // The timeout counts from the append's arrival. Otherwise the waits of the appends queued before it would add up.
    const untilMs = clock.monotonicMs() + becomingWaitMs;
    try {
      await queuePosition.previous;
      await leaders.arrived(partitionId, signal, untilMs);
    } catch (error) {
      queuePosition.done();
      return encodeAppendSessionError(request.requestId, publicError(error));
    }
    return this.#local.answer(request, signal, queuePosition);
  }

  close(): void {
    this.#local.close();
  }
}

const path = '/logboom.v1.StreamService/AppendSession';

type UpstreamParts = Pick<RoutedAppendsParts, 'remote' | 'authorization' | 'areOwn'>;

interface Pending {
  readonly requestId: Uint8Array;
  readonly partitionId: PartitionId;
  /** A second call does nothing. */
  readonly resolve: (answer: Buffer) => void;
}

/**
 * An AppendSession to another node, which responds in the order of the requests. The client's session bounds the
 * appends in flight. Every request gets a response: the other node's, or an error with an unknown outcome.
 */
export class UpstreamSession {
  readonly #remote: RemoteCalls;
  readonly #node: RemoteNode;
  readonly #onEnd: () => void;
  /** The requests that the other node has not responded to, in the order sent, including those that have already failed. */
  readonly #pending: Pending[] = [];
  /** Requests wait here until it is known who answers at the node's address. */
  readonly #unsent: Buffer[] = [];
  #call: ClientDuplexStream<Buffer, Buffer> | undefined;
  #hasEnded = false;

  constructor({ remote, authorization, areOwn }: UpstreamParts, node: RemoteNode, onEnd: () => void) {
    this.#remote = remote;
    this.#node = node;
    this.#onEnd = onEnd;
    void remote.confirm(node, authorization).then((noAnswer) => {
      if (noAnswer !== undefined) this.#end((partitionId) => notReached(node, partitionId, noAnswer.failure));
      else if (!this.#hasEnded) this.#open(remote.headers(node, authorization, areOwn));
    });
  }

  send(partitionId: PartitionId, { message, requestId }: SessionAppendRequest): Promise<Buffer> {
    return new Promise((resolve) => {
      this.#pending.push({ requestId, partitionId, resolve });
      if (this.#call === undefined) this.#unsent.push(message);
      else this.#call.write(message);
    });
  }

  /** Fails the pending appends of a partition that another node leads now. */
  failPending(partitionId: PartitionId): void {
    for (const pending of this.#pending) {
      if (pending.partitionId === partitionId) this.#fail(pending, this.#outcomeUnknown(partitionId));
    }
  }

  /**
   * Runs when the client's session is gone. Pending appends are still failed, because they hold a share of the node's
   * memory.
   */
  end(): void {
    this.#end();
    this.#call?.cancel();
  }

  #open(headers: Metadata): void {
    const call = this.#remote.lasting(this.#node, (client) =>
      client.makeBidiStreamRequest(path, passThrough, passThrough, headers, {}),
    );
    this.#call = call;
    call.on('data', (answer: Buffer) => this.#pending.shift()?.resolve(answer));
    call.on('error', (error: ServiceError) =>
      this.#end((partitionId) => this.#remote.failureOf(error, this.#node, { partitionId, isIdempotent: false })),
    );
    // If the call has failed, the `error` event came first.
    call.on('end', () => this.#end());
    for (const message of this.#unsent.splice(0)) call.write(message);
  }

  #end(failureOf?: (partitionId: PartitionId) => Error): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#onEnd();
    for (const pending of this.#pending.splice(0)) {
      const { partitionId } = pending;
      const failure = failureOf?.(partitionId);
      this.#fail(pending, failure instanceof LogboomError ? failure : this.#outcomeUnknown(partitionId));
    }
  }

  #fail({ requestId, resolve }: Pending, error: LogboomError): void {
    resolve(encodeAppendSessionError(requestId, error));
  }

  #outcomeUnknown(partitionId: PartitionId): LogboomError {
    const { nodeId, address } = this.#node;
    return new LogboomError(
      'LEADERSHIP_LOST',
      `node ${nodeId} (${address}), which led partition ${partitionId}, did not answer; the append may or may not have been stored`,
      { facts: { partition: partitionId }, retryAfterMs: 100 },
    );
  }
}
