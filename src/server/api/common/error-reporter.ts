/** Masks the errors of calls: known errors pass unchanged, and everything else becomes INTERNAL without details. */
import { errorRegistry, isLogboomError, LogboomError, type Reason } from '../../../lib/base/errors.js';
import { nextIdentity, type Random } from '../../../lib/base/ports/random.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { ErrorInfo } from '../../../lib/proto/status.js';

export class ErrorReporter {
  readonly #logger: Logger;
  readonly #random: Random;
  readonly #explain: (error: LogboomError, method: string) => LogboomError;

  /** @param explain puts errors of inner layers in the terms of callers */
  constructor(
    parts: { readonly logger: Logger; readonly random: Random },
    explain: (error: LogboomError, method: string) => LogboomError = (error) => error,
  ) {
    this.#logger = parts.logger;
    this.#random = parts.random;
    this.#explain = explain;
  }

  /**
   * Returns the error as the caller may see it. An unexpected one is logged, and the caller gets the number under which
   * it was logged: messages and stacks of bugs may hold data that the caller must not see.
   */
  publicError(error: unknown, method: string): LogboomError {
    if (error instanceof ForwardedError) return error;
    if (isLogboomError(error) && error.reason !== 'INTERNAL') return this.#explain(error, method);
    const errorId = nextIdentity(this.#random).toString(16).padStart(14, '0');
    this.#logger.error('request failed with an unexpected error', { method, errorId, error });
    return new LogboomError('INTERNAL', `unexpected error on the node; search its log for ${errorId}`, {
      facts: { error_id: errorId },
    });
  }
}

/** The status of a failed call, as it came from the network. */
interface RemoteStatus {
  readonly code: number;
  readonly message: string;
  /** An encoded google.rpc.Status. */
  readonly details: Buffer | undefined;
}

/** A newer node may respond with a reason that this build does not know. */
export const knownReason = (reason: string | undefined): Reason =>
  reason !== undefined && Object.hasOwn(errorRegistry, reason) ? (reason as Reason) : 'INTERNAL';

/** The error of another node. It keeps the status, so that gRPC can pass it on as it came. */
export class ForwardedError extends LogboomError {
  readonly remoteStatus: RemoteStatus;

  constructor(remoteStatus: RemoteStatus, info: ErrorInfo | undefined) {
    const retryAfterMs = info?.retryAfterMs;
    super(knownReason(info?.reason), remoteStatus.message, {
      facts: info?.facts ?? {},
      ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
    });
    this.remoteStatus = remoteStatus;
  }
}
