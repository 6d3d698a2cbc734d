/** Maps errors to HTTP statuses and bodies. */
import { GrpcStatus, isLogboomError, LogboomError, type ErrorFacts, type Reason } from '../../../../lib/base/errors.js';
import { isTransient } from '../../../ingest/errors.js';

/** An error of HTTP itself, whose status does not follow from its reason. */
export class HttpError extends LogboomError {
  readonly httpStatus: number;

  constructor(httpStatus: number, reason: Reason, message: string, facts: ErrorFacts = {}) {
    super(reason, message, { facts });
    this.httpStatus = httpStatus;
  }
}

export interface ResponseBody {
  /** The value of `Content-Type`. */
  readonly type: string;
  readonly content: string | Uint8Array;
}

const byReason: Partial<Record<Reason, number>> = {
  CODEC_NOT_SUPPORTED: 415,
  REQUEST_TOO_LARGE: 413,
  MESSAGE_TOO_LARGE: 413,
  BATCH_TOO_LARGE: 413,
  RECORD_TOO_LARGE: 413,
  RECORD_TRIMMED: 410,
  RECORDS_LOST: 410,
  QUEUE_FULL: 429,
};

const byGrpcStatus: Partial<Record<GrpcStatus, number>> = {
  [GrpcStatus.invalidArgument]: 400,
  [GrpcStatus.outOfRange]: 400,
  [GrpcStatus.unauthenticated]: 401,
  [GrpcStatus.permissionDenied]: 403,
  [GrpcStatus.notFound]: 404,
  [GrpcStatus.alreadyExists]: 409,
  [GrpcStatus.failedPrecondition]: 409,
  [GrpcStatus.aborted]: 409,
  [GrpcStatus.resourceExhausted]: 409,
  [GrpcStatus.unimplemented]: 501,
};

/**
 * Senders of logs retry on 429 and 503, and discard their batch on most other statuses, including 500. So every
 * transient error maps to one of these two.
 */
export function httpStatusOf(error: LogboomError): number {
  if (error instanceof HttpError) return error.httpStatus;
  return byReason[error.reason] ?? (isTransient(error) ? 503 : (byGrpcStatus[error.status] ?? 500));
}

/** `Retry-After` counts whole seconds. */
export function retryAfterSeconds({ retryAfterMs = 0 }: LogboomError): number {
  return Math.max(1, Math.ceil(retryAfterMs / 1000));
}

export function jsonBody(value: unknown): ResponseBody {
  return { type: 'application/json', content: `${JSON.stringify(value)}\n` };
}

/** Facts are strings, because those of an error from another node can be nothing else. */
export function errorJson({ reason, message, facts }: LogboomError, retryable: boolean): object {
  const texts = Object.fromEntries(Object.entries(facts).map(([key, value]) => [key, String(value)]));
  return { error: { reason, message, retryable, facts: texts } };
}

/** Senders drop a request after 403 or 404, and so would lose the lines that come before their topic or their grant. */
export const isNotThereYet = (error: unknown): error is LogboomError =>
  isLogboomError(error, 'PERMISSION_DENIED') || isLogboomError(error, 'STREAM_NOT_FOUND');

/** Gives the error of a missing topic or grant the status after which senders keep their lines. Its reason stays. */
export function asRetryable(error: unknown): unknown {
  if (!isNotThereYet(error)) return error;
  const message = `${error.message.replace(/\.$/, '')}; send again when the topic and its grant exist`;
  return new HttpError(429, error.reason, message, error.facts);
}

export function withRetryableErrors<Request>(
  handle: (request: Request) => Promise<void>,
): (request: Request) => Promise<void> {
  return (request) =>
    handle(request).catch((error: unknown) => {
      throw asRetryable(error);
    });
}
