/**
 * `google.rpc.Status` with its details (google/rpc/status.proto, google/rpc/error_details.proto), as clients of every
 * language expect it in the trailer `grpc-status-details-bin`. Those files are not in proto/, where they would hide a
 * user's own copies, so their few messages are tables.
 */
import { errorRegistry, type LogboomError } from '../base/errors.js';
import { ProtobufError } from '../base/protobuf.js';
import { field, message } from './schema.js';

export const statusTrailer = 'grpc-status-details-bin';

const any = message({ typeUrl: field.string(1), value: field.bytes(2) });
const rpcStatus = message({ code: field.int32(1), message: field.string(2), details: field.messages(3, any) });
const errorInfo = message({ reason: field.string(1), domain: field.string(2), metadata: field.stringMap(3) });
/** As optional fields, so that a zero is written: not every client fills in defaults. */
const duration = message({ seconds: field.optionalInt64(1), nanos: field.optionalInt64(2) });
const retryInfo = message({ retryDelay: field.message(1, duration) });

/** Trailers travel in HTTP/2 headers, and many clients take no more than 8 KiB of them. */
const messageCharactersMax = 1000;
const factCharactersMax = 300;
const factsMax = 16;

const domain = 'logboom';

/** Text that is well-formed UTF-16 and not longer than it may be. */
export function boundedText(text: string, charactersMax = messageCharactersMax): string {
  const cut = text.length <= charactersMax ? text : `${text.slice(0, charactersMax - 3)}...`;
  // Through bytes: a lone surrogate becomes U+FFFD, where encodeURI of grpc-js would throw.
  return Buffer.from(cut).toString();
}

/** Facts as text, with what is too many or too long cut off. */
export function boundedFacts(error: LogboomError): readonly (readonly [string, string])[] {
  return Object.entries(error.facts)
    .slice(0, factsMax)
    .map(([name, value]) => [name, boundedText(String(value), factCharactersMax)]);
}

/** An error with bounded message and facts: what a client is told of it. */
export function encodeStatus(error: LogboomError): Buffer {
  const { reason, retryAfterMs } = error;
  const info = errorInfo.encode({ reason, domain, metadata: Object.fromEntries(boundedFacts(error)) });
  const details = [{ typeUrl: 'type.googleapis.com/google.rpc.ErrorInfo', value: info }];
  // Its presence says that the request may be sent again, so that a client needs no table of reasons.
  if (error.retryable || retryAfterMs !== undefined) {
    details.push({ typeUrl: 'type.googleapis.com/google.rpc.RetryInfo', value: encodeRetryInfo(retryAfterMs) });
  }
  return rpcStatus.encode({ code: errorRegistry[reason].status, message: boundedText(error.message), details });
}

function encodeRetryInfo(hintMs: number | undefined): Buffer {
  if (hintMs === undefined) return retryInfo.encode({});
  const delayMs = Math.max(1, Math.ceil(hintMs));
  return retryInfo.encode({ retryDelay: { seconds: Math.floor(delayMs / 1000), nanos: (delayMs % 1000) * 1e6 } });
}

/** What an error says for programs. */
export interface ErrorInfo {
  readonly reason: string;
  readonly facts: Readonly<Record<string, string>>;
  readonly retryAfterMs?: number | undefined;
}

/** Of an encoded status; undefined when it is malformed or has no ErrorInfo of ours. */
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
