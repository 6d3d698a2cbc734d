import { ProtobufError } from '../../lib/base/protobuf.js';
import { errorRegistry, GrpcStatus, isLogboomError, LogboomError, type Reason } from '../../lib/base/errors.js';
import { neverSent } from './never-sent.js';

/**
 * The failures between the caller and a server, as opposed to a server's own errors (a {@link LogboomError}).
 *
 * - `UNREACHABLE` no address could be connected to; the request was never sent
 * - `CONNECTION_LOST` the connection broke while a request was in flight
 * - `OUTCOME_UNKNOWN` an append without a producer id met a lost connection: it may or may not be stored
 * - `APPENDER_FULL` more is pending than the appender's limits allow; await `ready()` while it is `full`
 * - `CLOSED` the client or the appender was closed
 * - `PROTOCOL` the peer sent something that is not this API
 * - `REFUSED` the peer refused with a status that carries no reason of Logboom's (a proxy, another service)
 */
export type ClientErrorCode =
  'UNREACHABLE' | 'CONNECTION_LOST' | 'OUTCOME_UNKNOWN' | 'APPENDER_FULL' | 'CLOSED' | 'PROTOCOL' | 'REFUSED';

/** Like a LogboomError, an error of another copy of the client is recognized by this. */
const brand: unique symbol = Symbol.for('logboom.ClientError');

/** A failure on the client's side of the API. */
export class ClientError extends Error {
  override readonly name = 'ClientError';
  readonly code: ClientErrorCode;

  constructor(code: ClientErrorCode, message: string, options: { cause?: unknown } = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
  }

  static {
    Object.defineProperty(this.prototype, brand, { value: true });
  }
}

export function isClientError(error: unknown, code?: ClientErrorCode): error is ClientError {
  if (typeof error !== 'object' || error === null || !(brand in error)) return false;
  return code === undefined || (error as Partial<ClientError>).code === code;
}

/** gRPC itself refuses a method that the server lacks, so the error has a status and no reason. */
export const isUnknownMethod = (error: unknown): boolean =>
  isClientError(error, 'REFUSED') && (error.cause as { code?: unknown } | undefined)?.code === GrpcStatus.unimplemented;

/** These refusals come before anything is proposed: the append is certainly not stored. */
const certainlyNotDone: ReadonlySet<Reason> = new Set<Reason>([
  'NOT_LEADER',
  'QUEUE_FULL',
  'DISK_FULL',
  'SHUTTING_DOWN',
  'ACCESS_UNAVAILABLE',
]);

/**
 * A stopping node, or a partition that stopped after it accepted a call, marks the outcome as unknown if the call may
 * have had an effect.
 */
export const isCertainlyNotDone = ({ reason, facts }: LogboomError): boolean =>
  certainlyNotDone.has(reason) && facts['outcome'] !== 'unknown';

export const isRateLimited = (error: unknown): error is LogboomError =>
  isLogboomError(error, 'QUEUE_FULL') && error.facts['limit'] === 'rate_limit';

/**
 * Returns whether to send the same request again.
 *
 * @param idempotent whether doing it twice does no more than doing it once; otherwise only failures that certainly
 *   changed nothing are retried
 */
export function isRetryable(error: unknown, idempotent: boolean): boolean {
  if (isLogboomError(error)) {
    // Our own deadline has passed: there is no time left to try again.
    if (error.reason === 'DEADLINE_EXCEEDED') return false;
    return error.retryable && (idempotent || isCertainlyNotDone(error));
  }
  if (isClientError(error, 'UNREACHABLE')) return true;
  return isClientError(error, 'CONNECTION_LOST') && idempotent;
}

/** Returns whether a call that has used up its attempts or its time is worth making again later. */
export const isTransient = (error: unknown): boolean =>
  isRetryable(error, true) || isLogboomError(error, 'DEADLINE_EXCEEDED');

/**
 * Returns the error for a reason from the wire, or undefined for an unknown reason of a newer server. The caller then
 * uses the gRPC status.
 */
export function errorOfReason(
  reason: string,
  message: string,
  facts: Readonly<Record<string, string>>,
  retryAfterMs: number | undefined,
): LogboomError | undefined {
  if (!Object.hasOwn(errorRegistry, reason)) return undefined;
  const hint = retryAfterMs === undefined ? {} : { retryAfterMs };
  return new LogboomError(reason as Reason, message, { facts, ...hint });
}

/**
 * Returns the error for a gRPC status without a reason of ours: from grpc-js itself, a proxy, or another kind of
 * server.
 */
export function errorOfStatus(status: number, message: string, cause: unknown): Error {
  switch (status) {
    case GrpcStatus.deadlineExceeded:
      return new LogboomError('DEADLINE_EXCEEDED', `the deadline passed${waited(message)}`, { cause });
    case GrpcStatus.cancelled:
      // The client does not convert its own cancellations. A server that is killed resets its streams with this status.
      return new ClientError('CONNECTION_LOST', `the connection was lost: ${message}`, { cause });
    case GrpcStatus.unavailable:
      // Anything else may have reached the server.
      return neverSent.test(message)
        ? new ClientError('UNREACHABLE', reachMessage(message), { cause })
        : new ClientError('CONNECTION_LOST', `the connection was lost: ${message}`, { cause });
    case GrpcStatus.internal:
      if (neverSent.test(message)) return new ClientError('UNREACHABLE', reachMessage(message), { cause });
      // grpc-js uses these words for streams that end with the connection (RST_STREAM, closed sessions).
      if (/RST_STREAM|stream (was )?(closed|ended)|session|GOAWAY|ECONNRESET/i.test(message))
        return new ClientError('CONNECTION_LOST', `the connection was lost: ${message}`, { cause });
      return new ClientError('REFUSED', `the server failed (gRPC status ${status}): ${message}`, { cause });
    default:
      return new ClientError('REFUSED', `the server refused (gRPC status ${status}): ${message}`, { cause });
  }
}

/** Extracts the duration from grpc-js's message. Any other peer's message is kept as it is. */
function waited(message: string): string {
  const seconds = /^Deadline exceeded after ([\d.]+)s/.exec(message)?.[1];
  return seconds === undefined ? `: ${message}` : ` after ${seconds} s without an answer`;
}

/** Extracts the cause from grpc-js's message, without the boilerplate and the timestamp. */
function reachMessage(message: string): string {
  const detail = /Last error: (.*?)\.?(?: Resolution note:.*)?$/s.exec(message)?.[1] ?? message;
  return `no server answers: ${detail
    .replace(/^Error: /, '')
    .replace(/ \(\d{4}-[\d-]+T[\d:.]+Z\)/, '')
    .trim()}`;
}

/** @throws ClientError PROTOCOL */
export function decodeResponse<Response>(codec: { decode(bytes: Buffer): Response }, bytes: Buffer): Response {
  try {
    return codec.decode(bytes);
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    throw new ClientError('PROTOCOL', `malformed message: ${error.message}`, { cause: error });
  }
}
