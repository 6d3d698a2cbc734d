/**
 * The two calls that ingest makes for every group of requests. They mean what Append and GetStream of api.ts mean, but
 * a general call, with its messages and signals, costs more than a small append itself.
 */
import { abortWatchers } from '../../lib/async/abort.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { callerCancelled, deadlinePassed } from './common/calls.js';
import { ErrorReporter } from './common/error-reporter.js';
import { methodTable } from './method-table.js';
import type { StreamView } from '../../core/streams/index.js';
import type { PartitionId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Authenticator } from '../auth/authenticator.js';
import type { Leaders } from '../cluster/index.js';
import type { Api, RequestContext, AppendSession } from './api.js';
import type { Services } from './services.js';
import type { OwnAppend } from './streams/appends.js';
import type { Clock, Timer } from '../../lib/base/ports/clock.js';
import type { RequestInit, ResponseOf } from '../../lib/proto/methods.js';

export interface IngestApiParts {
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'random'>;
  readonly api: Api;
  readonly services: Pick<Services, 'router' | 'appender'>;
  readonly leaders: Pick<Leaders, 'routeOf' | 'explained'>;
  readonly authenticator: Authenticator;
}

export interface StoredBatch {
  readonly repeated: boolean;
  readonly throttleMs?: number | undefined;
}

/** A follower's state counts as recent for this long after it was known to be the newest. */
const recentMs = 1000;
/** A larger batch gains little from a session, and would delay the batches behind it. */
const sessionBatchBytesMax = 64 * 1024;

export class IngestApi {
  readonly #parts: IngestApiParts;
  readonly #errors: ErrorReporter;
  readonly #sessions: SessionPool;
  /** This map has, for each partition, the last time at which this node's follower was known to be up to date. */
  readonly #confirmedMs = new Map<PartitionId, number>();
  readonly #confirming = new Set<PartitionId>();

  constructor(parts: IngestApiParts) {
    this.#parts = parts;
    this.#errors = new ErrorReporter(parts.environment, (error) => parts.leaders.explained(error));
    this.#sessions = new SessionPool(parts.api, parts.environment.clock);
  }

  /**
   * Returns the stream as it was at most about a second ago, or undefined if this node cannot tell without asking. It
   * checks no permission.
   */
  recentStream(name: string): StreamView | undefined {
    const { services, leaders, environment } = this.#parts;
    const partitionId = services.router.partitionOf(name);
    try {
      const route = leaders.routeOf(partitionId);
      const replica = route && services.router.replica(partitionId);
      if (replica === undefined) return undefined;
      if (route?.type === 'remote') {
        const nowMs = environment.clock.monotonicMs();
        const ageMs = nowMs - (this.#confirmedMs.get(partitionId) ?? -Infinity);
        if (ageMs > recentMs / 2 && !this.#confirming.has(partitionId)) {
          // One confirmation serves all topics of the partition. If it fails, their callers ask the leader.
          void replica
            .awaitLinearizable()
            .then(
              () => this.#confirmedMs.set(partitionId, nowMs),
              () => {},
            )
            .then(() => this.#confirming.delete(partitionId));
          this.#confirming.add(partitionId);
        }
        if (ageMs > recentMs) return undefined;
      }
      return replica.machine.streamByName(name);
    } catch (error) {
      // The replica is on other nodes, has stopped, or is reopening its store.
      if (isLogboomError(error)) return undefined;
      throw error;
    }
  }

  /** Works like the API's Append, except that the caller must retry NOT_LEADER. */
  append(request: OwnAppend, context: RequestContext): Promise<StoredBatch> {
    const { api, services, leaders, authenticator } = this.#parts;
    const { authorization, signal, ownBatch } = context;
    const partitionId = services.router.partitionOf(request.stream);
    const route = leaders.routeOf(partitionId)?.type;
    if (route === 'local' && signal !== undefined) {
      return this.#within(context, async (fail) => {
        const caller = authenticator.enter('Append', authorization, fail);
        try {
          caller.require(methodTable.Append.requires, request.stream);
          return await services.appender.append(request, signal, { caller, ownBatch, isLocal: true });
        } finally {
          caller.leave();
        }
      });
    }
    if (route === 'remote' && request.batch.compressed.length <= sessionBatchBytesMax)
      return this.#within(context, () => this.#sessions.append(partitionId, request, context));
    return api.call('Append', request, context);
  }

  /** Waits for an append until the context ends. The append may still take effect afterwards. */
  #within(
    { signal, deadlineUnixMs = Infinity }: RequestContext,
    append: (fail: (error: unknown) => void) => Promise<StoredBatch>,
  ): Promise<StoredBatch> {
    const { clock } = this.#parts.environment;
    return new Promise((resolve, reject) => {
      const leftMs = deadlineUnixMs - clock.wallMs();
      if (signal?.aborted) throw callerCancelled;
      if (leftMs <= 0) throw deadlinePassed;
      const onAbort = (): void => fail(callerCancelled);
      const watchers = signal && abortWatchers(signal).add(onAbort);
      const timer = clock.setTimer(leftMs, () => fail(deadlinePassed));
      const end = (): void => {
        timer.cancel();
        watchers?.delete(onAbort);
      };
      const fail = (error: unknown): void => {
        end();
        reject(this.#errors.publicError(error, 'Append'));
      };
      append(fail).then((stored) => {
        end();
        resolve(stored);
      }, fail);
    });
  }
}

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

/** Keeps append sessions open, because a message on a session costs two nodes a fraction of what a call does. */
class SessionPool {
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
