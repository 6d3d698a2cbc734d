import { GrpcStatus } from './reasons/error-class.js';
import { logReasons } from './reasons/log.js';
import { serviceReasons } from './reasons/services.js';

export { GrpcStatus };

/**
 * Every reason that a client, an operator or a log line can meet. Reasons are part of the API: they are never renamed
 * and never change their meaning. docs/reference/errors.md is made from this table.
 */
export const errorRegistry = { ...logReasons, ...serviceReasons } as const;

export type Reason = keyof typeof errorRegistry;

/** The details needed to act on an error, which are sent as the metadata of `google.rpc.ErrorInfo`. */
export type ErrorFacts = Readonly<Record<string, string | number>>;

/** A program can load two copies of the class, from `logboom` and `logboom-client`, so `instanceof` would miss some errors. */
const brand: unique symbol = Symbol.for('logboom.LogboomError');

/** The class of every expected failure. `message` names the field, the value and the limit, and says what to do next. */
export class LogboomError extends Error {
  override readonly name = 'LogboomError';
  readonly reason: Reason;
  readonly facts: ErrorFacts;
  /** The suggested delay before a retry, for transient errors. */
  readonly retryAfterMs: number | undefined;

  constructor(
    reason: Reason,
    message: string,
    options: { facts?: ErrorFacts; retryAfterMs?: number; cause?: unknown } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.reason = reason;
    this.facts = options.facts ?? {};
    this.retryAfterMs = options.retryAfterMs;
  }

  get status(): GrpcStatus {
    return errorRegistry[this.reason].status;
  }

  get retryable(): boolean {
    return errorRegistry[this.reason].retryable;
  }

  static {
    Object.defineProperty(this.prototype, brand, { value: true });
  }
}

export function isLogboomError(error: unknown, reason?: Reason): error is LogboomError {
  if (typeof error !== 'object' || error === null || !(brand in error)) return false;
  return reason === undefined || (error as Partial<LogboomError>).reason === reason;
}

/** Marks an error to say that the request may have been executed, so the caller must not treat it as a refusal. */
export function outcomeUnknown({ reason, message, facts, retryAfterMs, cause }: LogboomError): LogboomError {
  return new LogboomError(reason, message, {
    facts: { ...facts, outcome: 'unknown' },
    ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
    cause,
  });
}

/** Rejects a request for the value of one field. */
export const invalidField = (field: string, message: string): LogboomError =>
  new LogboomError('INVALID_ARGUMENT', message, { facts: { field } });

/** Any value can be thrown. These two functions turn it into an error, or into that error's message. */
export const asError = (error: unknown): Error => (error instanceof Error ? error : new Error(String(error)));

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
