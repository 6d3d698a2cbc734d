/**
 * The steps that every call goes through, whatever its protocol: the gate of a stopping node, authentication, and error
 * masking.
 */
import type { Authenticator } from '../../auth/authenticator.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { shuttingDown } from './admission.js';
import type { CallContext, OnRead } from './context.js';
import type { ErrorReporter } from './error-reporter.js';
import type { QueryLimits } from './query-limits.js';

/** A call as its adapter sees it. */
export interface AdapterCall extends Pick<
  CallContext,
  'authorization' | 'isForwarded' | 'isLocal' | 'deadlineUnixMs' | 'ownBatch' | 'ownAppendProof' | 'onRead'
> {
  /** The sender's claim that it has audited the call. See node-proofs.ts. */
  readonly auditProof?: string | undefined;
  /** See `RequestContext.isForShardReader`. */
  readonly isForShardReader?: boolean | undefined;
  /** Calls back once, when the response has left or the caller is gone, with `deadlinePassed` or `callerCancelled`. */
  onEnded(callback: (reason: LogboomError) => void): void;
  /** Cuts off a caller that does not read its response. */
  disconnect(): void;
}

// These errors are created once, because every call ends with one of them, even a successful call, and their stacks are
// useless.
export const deadlinePassed = new LogboomError('DEADLINE_EXCEEDED', 'the deadline of the call has passed');
export const callerCancelled = new LogboomError('CANCELLED', 'the caller cancelled the call');

export interface CallReads {
  readonly onRead: OnRead;
  end(): void;
}

export interface CallsParts {
  readonly readAudit?:
    { begin(method: string, token: string, proof: string | undefined): CallReads | undefined } | undefined;
  readonly errors: ErrorReporter;
  readonly clock: Clock;
  readonly authenticator: Authenticator;
  readonly queryLimits?: QueryLimits;
  /** How long sending a response may hold memory while other calls wait for memory. */
  readonly sendTimeoutMs: number;
  readonly isMemoryAwaited: () => boolean;
}

/** The calls in progress on a node. */
export class Calls {
  readonly #parts: CallsParts;
  readonly #active = new Set<AbortController>();
  readonly #idle: (() => void)[] = [];
  #closed = false;

  constructor(parts: CallsParts) {
    this.#parts = parts;
  }

  /** Refuses further calls with SHUTTING_DOWN; resolves when those in progress have ended. */
  close(): Promise<void> {
    this.#closed = true;
    if (this.#active.size === 0) return Promise.resolve();
    return new Promise((resolve) => this.#idle.push(resolve));
  }

  /** Aborts the calls in progress. Their requests may still take effect, so the error reports an unknown outcome. */
  abortAll(): void {
    for (const controller of this.#active) controller.abort(abortedByStop());
  }

  /** Runs `method` for an authenticated caller. Rejects with nothing but LogboomErrors that a caller may see. */
  async run<Result>(
    name: string,
    call: AdapterCall,
    method: (context: CallContext) => Promise<Result>,
  ): Promise<Result> {
    const controller = new AbortController();
    const finished: (() => void)[] = [];
    let hasEnded = false;
    call.onEnded((reason) => {
      hasEnded = true;
      controller.abort(reason);
      for (const callback of finished.splice(0)) callback();
    });
    const onFinished = (callback: () => void): void => {
      if (hasEnded) callback();
      else finished.push(callback, this.#limitSending(call));
    };
    this.#active.add(controller);
    let caller: CallContext['caller'] | undefined;
    let endQuery: (() => void) | undefined;
    let reads: CallReads | undefined;
    try {
      if (this.#closed) throw shuttingDown();
      const { authorization, isForwarded, isLocal, deadlineUnixMs, ownBatch } = call;
      caller = this.#parts.authenticator.enter(name, authorization, (error) => controller.abort(error));
      endQuery = this.#parts.queryLimits?.enter(name, caller);
      if (call.onRead === undefined) reads = this.#parts.readAudit?.begin(name, caller.name ?? '', call.auditProof);
      const { signal } = controller;
      const limitSending = (): (() => void) => this.#limitSending(call);
      return await method({
        signal,
        onFinished,
        limitSending,
        caller,
        authorization,
        isForwarded,
        isLocal,
        deadlineUnixMs,
        ownBatch,
        ownAppendProof: call.ownAppendProof,
        onRead: call.onRead ?? reads?.onRead,
      });
    } catch (error) {
      const refused = refusedStreamOf(error);
      if (refused !== undefined) reads?.onRead(refused, 'refused');
      throw this.#parts.errors.publicError(error, name);
    } finally {
      reads?.end();
      endQuery?.();
      caller?.leave();
      this.#active.delete(controller);
      if (this.#active.size === 0) for (const resolve of this.#idle.splice(0)) resolve();
    }
  }

  /** Neither a deadline nor a keepalive ends a call whose caller leaves no flow-control window for its response. */
  #limitSending(call: AdapterCall): () => void {
    const { clock, sendTimeoutMs, isMemoryAwaited } = this.#parts;
    const onTimeout = (): void => {
      if (isMemoryAwaited()) call.disconnect();
      else timer = clock.setTimer(sendTimeoutMs, onTimeout);
    };
    let timer = clock.setTimer(sendTimeoutMs, onTimeout);
    return () => timer.cancel();
  }
}

/** A lookup that `read` would have allowed counts too, because a Kafka consumer gets no further than that. */
function refusedStreamOf(error: unknown): string | undefined {
  if (!isLogboomError(error, 'PERMISSION_DENIED')) return undefined;
  const { right, stream } = error.facts;
  return typeof stream === 'string' && String(right).split(' or ').includes('read') ? stream : undefined;
}

function abortedByStop(): LogboomError {
  const { message, retryAfterMs } = shuttingDown();
  const options = { facts: { outcome: 'unknown' }, ...(retryAfterMs === undefined ? {} : { retryAfterMs }) };
  return new LogboomError('SHUTTING_DOWN', message, options);
}
