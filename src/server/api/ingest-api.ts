/**
 * The two calls that ingest makes for every group of requests. They mean what Append and GetStream of api.ts mean, but
 * a general call, with its messages and signals, costs more than a small append itself.
 */
import { abortWatchers } from '../../lib/async/abort.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { callerGaveUp, deadlinePassed } from './common/calls.js';
import { ErrorReporter } from './common/error-reporter.js';
import { methodTable } from './method-table.js';
import { SessionPool } from './session-pool.js';
import type { StreamView } from '../../core/streams/index.js';
import type { PartitionId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Authenticator } from '../auth/authenticator.js';
import type { Leaders } from '../cluster/leadership/leaders.js';
import type { Api, RequestContext } from './api.js';
import type { Services } from './services.js';
import type { OwnAppend } from './streams/appends.js';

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
      if (signal?.aborted) throw callerGaveUp;
      if (leftMs <= 0) throw deadlinePassed;
      const onAbort = (): void => fail(callerGaveUp);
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
