/** Keeps append sessions open, because a message on a session costs two nodes a fraction of what a call does. */
import type { PartitionId } from '../../lib/base/ids.js';
import type { Clock, Timer } from '../../lib/base/ports/clock.js';
import type { RequestInit, ResponseOf } from '../../lib/proto/methods.js';
import type { Api, AppendSession, RequestContext } from './api.js';

/** A session takes appends for this long, so that one that is idle or stuck does not stay. */
const lifetimeMs = 10_000;
const sessionsMax = 256;

interface Pooled {
  readonly session: AppendSession;
  readonly controller: AbortController;
  readonly lifetime: Timer;
  /** The latest deadline of the session's appends. */
  deadlineUnixMs: number;
}

export class SessionPool {
  readonly #api: Api;
  readonly #clock: Clock;
  readonly #sessions = new Map<string, Pooled>();

  constructor(api: Api, clock: Clock) {
    this.#api = api;
    this.#clock = clock;
  }

  /** An append may outlast its context, because others share the session. */
  append(
    partitionId: PartitionId,
    request: RequestInit<'Append'>,
    context: RequestContext,
  ): Promise<ResponseOf<'Append'>> {
    // A session responds in order. Each partition has its own, so that an election delays no other partition.
    const key = `${partitionId} ${context.authorization ?? ''}`;
    if (this.#sessions.get(key)?.session.takesAppends === false) this.#close(key);
    const pooled = this.#sessions.get(key) ?? this.#open(key, context);
    if (pooled === undefined) return this.#api.call('Append', request, context);
    pooled.deadlineUnixMs = Math.max(pooled.deadlineUnixMs, context.deadlineUnixMs ?? Infinity);
    return pooled.session.append(request);
  }

  #open(key: string, { authorization }: RequestContext): Pooled | undefined {
    if (this.#sessions.size >= sessionsMax) return undefined;
    const controller = new AbortController();
    const session = this.#api.openAppendSession({ authorization, signal: controller.signal });
    const lifetime = this.#clock.setTimer(lifetimeMs, () => this.#close(key));
    const pooled = { session, controller, lifetime, deadlineUnixMs: 0 };
    this.#sessions.set(key, pooled);
    return pooled;
  }

  /** Appends in flight have until the last deadline. Then they are cancelled, because they hold a share of the node's memory. */
  #close(key: string): void {
    const { session, controller, lifetime, deadlineUnixMs } = this.#sessions.get(key) as Pooled;
    this.#sessions.delete(key);
    lifetime.cancel();
    const timer = this.#clock.setTimer(Math.max(0, deadlineUnixMs - this.#clock.wallMs()), () => controller.abort());
    void session.close().then(() => timer.cancel());
  }
}
