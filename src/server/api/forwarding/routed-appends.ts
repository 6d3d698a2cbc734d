/**
 * Routes each append of one session to the leader of its stream's partition. The order of the session is kept: an
 * append leaves this node only after those before it were proposed here or have left.
 *
 * A session may append to streams of several partitions, and a refused append does not end it; so there is one session
 * to each node that leads one of them. When a leader is lost, its pending appends fail with an unknown outcome, and
 * later ones go to its successor, where record numbers and conditions tell whether they fit.
 */
import { encodeAppendSessionError } from '../wire/responses.js';
import { isSameRoute, lateResponseMs, leaderWaitMs, type Leaders, type RemoteNode } from '../../cluster/index.js';
import { streamNameOf } from '../wire/stream-name.js';
import { UpstreamSession } from './upstream-session.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { Clock, Timer } from '../../../lib/base/ports/clock.js';
import type { AppendAdmission } from '../common/admission.js';
import type { AppendQueuePosition, SessionAppends, SessionAppendRequest } from '../common/session-appends.js';
import type { RemoteCalls } from './remote-calls.js';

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
