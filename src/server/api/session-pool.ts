/** Keeps append sessions open, because a message on a session costs two nodes a fraction of what a call does. */
import type { PartitionId } from '../../lib/base/ids.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import type { RequestInit, ResponseOf } from '../../lib/proto/methods.js';
import type { Api, AppendSession, RequestContext } from './api.js';

/** A session takes appends for this long, so that one that is idle or stuck does not stay. */
const lifetimeMs = 10_000;
const sessionsMax = 256;

export class SessionPool {
  readonly #api: Api;
  readonly #clock: Clock;
  readonly #sessions = new Map<string, AppendSession>();

  constructor(api: Api, clock: Clock) {
    this.#api = api;
    this.#clock = clock;
  }

  /** The context's signal and deadline may have no effect, because others share the session. */
  async append(
    partitionId: PartitionId,
    request: RequestInit<'Append'>,
    context: RequestContext,
  ): Promise<ResponseOf<'Append'>> {
    // A session responds in order. Each partition has its own, so that an election delays no other partition.
    const key = `${partitionId} ${context.authorization ?? ''}`;
    const session = this.#sessions.get(key) ?? this.#open(key, context);
    if (session === undefined) return this.#api.call('Append', request, context);
    try {
      return await session.append(request);
    } catch (error) {
      // The session may be full, or may have ended with its token.
      this.#close(key, session);
      throw error;
    }
  }

  #open(key: string, { authorization }: RequestContext): AppendSession | undefined {
    if (this.#sessions.size >= sessionsMax) return undefined;
    const session = this.#api.openAppendSession({ authorization });
    this.#sessions.set(key, session);
    this.#clock.setTimer(lifetimeMs, () => this.#close(key, session));
    return session;
  }

  /** The appends that are in flight still get their responses. */
  #close(key: string, session: AppendSession): void {
    if (this.#sessions.get(key) !== session) return;
    this.#sessions.delete(key);
    void session.close();
  }
}
