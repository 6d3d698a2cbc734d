/**
 * `google.rpc.Status` with its details (google/rpc/status.proto, google/rpc/error_details.proto), as clients of every
 * language expect it in the trailer `grpc-status-details-bin`. Those files are not in proto/, where they would hide a
 * user's own copies, so their few messages are tables.
 */
import type { LogboomError } from '../base/errors.js';
import { ProtobufError } from '../base/protobuf.js';
import { field, message } from './schema.js';

export const statusTrailer = 'grpc-status-details-bin';
/** The reason again, as text, for clients that have no definition of `google.rpc`. */
export const reasonTrailer = 'logboom-reason';

const any = message({ typeUrl: field.string(1), value: field.bytes(2) });
const rpcStatus = message({ code: field.int32(1), message: field.string(2), details: field.messages(3, any) });
const errorInfo = message({ reason: field.string(1), domain: field.string(2), metadata: field.stringMap(3) });
/** The fields are optional, so that a zero is written: not every client fills in defaults. */
const duration = message({ seconds: field.optionalInt64(1), nanos: field.optionalInt64(2) });
const retryInfo = message({ retryDelay: field.message(1, duration) });

/**
 * Trailers travel in HTTP/2 headers, and many clients take no more than 8 KiB of them. The message goes twice: percent-encoded
 * in `grpc-message`, up to 3,000 bytes, and inside the status, which base64 makes a third larger.
 */
export const statusBytesMax = 3500;
const messageBytesMax = 1000;
/** The size of all facts together, with their names. */
const factsBytesMax = 2100;
const factBytesMax = 300;
const factsMax = 16;

const domain = 'logboom';
const ellipsis = '...';

/** Returns well-formed text of at most `bytesMax` bytes of UTF-8, truncated between two characters. */
export function boundedText(text: string, bytesMax = messageBytesMax): string {
  // The conversion to bytes turns a lone surrogate into U+FFFD. Otherwise encodeURI in grpc-js would throw.
  const bytes = Buffer.from(text.slice(0, bytesMax + 1));
  if (bytes.length <= bytesMax) return bytes.toString();
  let end = bytesMax - ellipsis.length;
  while (((bytes[end] ?? 0) & 0xc0) === 0x80) end -= 1;
  return `${bytes.toString('utf8', 0, end)}${ellipsis}`;
}

/**
 * Returns the facts as text, limited in number and size. The longest values are truncated first, so that names and
 * numbers stay whole.
 */
export function boundedFacts(error: LogboomError): readonly (readonly [string, string])[] {
  const facts = Object.entries(error.facts).slice(0, factsMax);
  for (let bytesMax = factBytesMax; ; bytesMax -= 20) {
    const cut = facts.map(([name, value]) => [name, boundedText(String(value), bytesMax)] as const);
    if (bytesMax <= 20 || Buffer.byteLength(cut.flat().join('')) <= factsBytesMax) return cut;
  }
}

/** Encodes an error for a client, with its message and facts truncated. */
export function encodeStatus(error: LogboomError, code: number = error.status): Buffer {
  const { reason, retryAfterMs } = error;
  const info = errorInfo.encode({ reason, domain, metadata: Object.fromEntries(boundedFacts(error)) });
  const details = [{ typeUrl: 'type.googleapis.com/google.rpc.ErrorInfo', value: info }];
  // The presence of RetryInfo says that the request may be sent again, so that a client needs no table of reasons.
  if (error.retryable || retryAfterMs !== undefined) {
    details.push({ typeUrl: 'type.googleapis.com/google.rpc.RetryInfo', value: encodeRetryInfo(retryAfterMs) });
  }
  return rpcStatus.encode({ code, message: boundedText(error.message), details });
}

function encodeRetryInfo(hintMs: number | undefined): Buffer {
  if (hintMs === undefined) return retryInfo.encode({});
  const delayMs = Math.max(1, Math.ceil(hintMs));
  return retryInfo.encode({ retryDelay: { seconds: Math.floor(delayMs / 1000), nanos: (delayMs % 1000) * 1e6 } });
}

/** The machine-readable part of an error. */
export interface ErrorInfo {
  readonly reason: string;
  readonly facts: Readonly<Record<string, string>>;
  readonly retryAfterMs?: number | undefined;
}

/** Returns undefined if the encoded status is malformed, or has no ErrorInfo of Logboom's domain. */
export function decodeErrorInfo(bytes: unknown): ErrorInfo | undefined {
  if (!Buffer.isBuffer(bytes)) return undefined;
  try {
    const { details } = rpcStatus.decode(bytes);
    const valuesOf = (type: string): Buffer[] =>
      details.filter(({ typeUrl }) => typeUrl.endsWith(`/google.rpc.${type}`)).map(({ value }) => value);
    const info = valuesOf('ErrorInfo')
      .map((value) => errorInfo.decode(value))
      .findLast((each) => each.domain === domain);
    if (info === undefined) return undefined;
    const [retry] = valuesOf('RetryInfo');
    const delay = retry && retryInfo.decode(retry).retryDelay;
    const retryAfterMs = delay && (delay.seconds ?? 0) * 1000 + Math.ceil((delay.nanos ?? 0) / 1e6);
    return { reason: info.reason, facts: info.metadata, retryAfterMs };
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    return undefined;
  }
}
