/** What the errors of S3, and of the way there, mean to a caller of the port. */
import type { ObjectStoreErrorCode } from './types.js';

export interface S3ErrorMeaning {
  readonly code: ObjectStoreErrorCode;
  /** Whether the same request may succeed when it is sent again. */
  readonly passes: boolean;
  /** What to do about it, where the store's own words do not say. */
  readonly advice?: string;
  /** The credentials may have been replaced since they were read. */
  readonly isOfCredentials?: true;
  /** The store asks for fewer requests. */
  readonly isThrottled?: true;
}

const clockAdvice =
  "the clocks of this machine and the object store are too far apart; synchronize this machine's clock (NTP)";
const regionAdvice = 'the bucket is in a different region; set it with the URL parameter `region`';
const certificateAdvice = 'the certificate of the store is not trusted; add its CA with NODE_EXTRA_CA_CERTS';
const credentialsAdvice =
  'no credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use an AWS profile or IAM role';
const conditionAdvice = 'the store lacks put-if-absent (If-None-Match: *), which snapshots need';
const checksumAdvice =
  'set AWS_REQUEST_CHECKSUM_CALCULATION=WHEN_REQUIRED for a store that lacks the checksums of the SDK';

const denied: S3ErrorMeaning = { code: 'DENIED', passes: false };
const deniedCredentials: S3ErrorMeaning = { ...denied, isOfCredentials: true };
const invalid: S3ErrorMeaning = { code: 'INVALID', passes: false };
const unavailable: S3ErrorMeaning = { code: 'UNAVAILABLE', passes: true };
const throttled: S3ErrorMeaning = { ...unavailable, isThrottled: true };
const full: S3ErrorMeaning = { code: 'FULL', passes: false };

/** By the code in the answer of the store, or of the SDK. */
const byCode: Readonly<Record<string, S3ErrorMeaning>> = {
  NoSuchKey: { code: 'NOT_FOUND', passes: false },
  NotFound: { code: 'NOT_FOUND', passes: false },
  NoSuchBucket: {
    ...invalid,
    advice: 'create the bucket first, or correct its name in the URL; Logboom does not create it',
  },
  InvalidBucketName: invalid,
  AccessDenied: denied,
  AllAccessDisabled: denied,
  AccountProblem: denied,
  InvalidAccessKeyId: deniedCredentials,
  // versitygw with one account
  XAdminUserNotFound: deniedCredentials,
  SignatureDoesNotMatch: { ...deniedCredentials, advice: 'the secret access key is wrong' },
  ExpiredToken: deniedCredentials,
  InvalidToken: deniedCredentials,
  TokenRefreshRequired: deniedCredentials,
  CredentialsProviderError: { ...denied, advice: credentialsAdvice },
  // The SDK takes the time from the answer, so that the next attempt may succeed.
  RequestTimeTooSkewed: { code: 'DENIED', passes: true, advice: clockAdvice },
  RequestExpired: { code: 'DENIED', passes: true, advice: clockAdvice },
  AuthorizationHeaderMalformed: { ...invalid, advice: regionAdvice },
  PermanentRedirect: { ...invalid, advice: regionAdvice },
  IllegalLocationConstraintException: { ...invalid, advice: regionAdvice },
  NotImplemented: invalid,
  // Others write, or delete, the same name at the same time.
  ConditionalRequestConflict: unavailable,
  OperationAborted: unavailable,
  SlowDown: throttled,
  RequestTimeout: unavailable,
  RequestTimeoutException: unavailable,
  BadDigest: unavailable,
  XAmzContentChecksumMismatch: unavailable,
  XAmzContentSHA256Mismatch: unavailable,
  IncompleteBody: unavailable,
  QuotaExceeded: full,
  QuotaExceededException: full,
  InsufficientStorage: full,
  XMinioStorageFull: full,
  XMinioAdminBucketQuotaExceeded: full,
  CERT_HAS_EXPIRED: { ...invalid, advice: certificateAdvice },
  DEPTH_ZERO_SELF_SIGNED_CERT: { ...invalid, advice: certificateAdvice },
  SELF_SIGNED_CERT_IN_CHAIN: { ...invalid, advice: certificateAdvice },
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: { ...invalid, advice: certificateAdvice },
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: { ...invalid, advice: certificateAdvice },
  ERR_TLS_CERT_ALTNAME_INVALID: { ...invalid, advice: 'the certificate of the store is for another host name' },
};

/**
 * @param codes the code of the store or the SDK, and that of the system, as far as there are any
 * @param status of HTTP; undefined when there was no answer
 */
export function meaningOfS3Error(codes: readonly string[], status: number | undefined): S3ErrorMeaning {
  for (const code of codes) {
    if (Object.hasOwn(byCode, code)) return byCode[code] as S3ErrorMeaning;
  }
  if (status === undefined || status < 300) return unavailable;
  if (status === 507) return full;
  if (status === 501) return invalid;
  if (status === 429 || status === 503) return throttled;
  if (status >= 500 || status === 408) return unavailable;
  if (status === 401 || status === 403) return denied;
  if (status === 301 || status === 307) return { ...invalid, advice: regionAdvice };
  return invalid;
}

/** What a request has beyond the plain protocol, and a store may therefore lack. */
export interface RequestFeatures {
  readonly condition?: boolean;
  readonly checksum?: boolean;
}

/** For HTTP 501, "not implemented": blames what the store names, or else lists what the request had. Undefined for other errors. */
export function adviceOnLack(error: unknown, { condition, checksum }: RequestFeatures): string | undefined {
  const { codes, status, message } = describeS3Error(error);
  if (status !== 501 && !codes.includes('NotImplemented')) return undefined;
  const { Header } = error as { readonly Header?: unknown };
  const said = typeof Header === 'string' ? `${Header} ${message}` : message;
  if (/if-none-match|conditional/i.test(said)) return conditionAdvice;
  if (/checksum|crc32/i.test(said)) return checksumAdvice;
  if (typeof Header === 'string') return `the store does not implement the header ${Header}`;
  return [
    'the store does not implement this request',
    ...(checksum === true ? [checksumAdvice] : []),
    ...(condition === true ? ['it may lack put-if-absent (If-None-Match: *), which snapshots need'] : []),
  ].join('; ');
}

/** For what an endpoint with the wrong scheme causes. Undefined for other errors. */
export function adviceOnScheme(error: unknown, endpoint: string | undefined): string | undefined {
  const { codes, status, message } = describeS3Error(error);
  // How OpenSSL takes an answer in plain HTTP.
  if (/wrong version number|packet length too long/.test(message))
    return 'the store does not answer with TLS: if it speaks plain HTTP, use http:// for its endpoint';
  if (endpoint?.startsWith('http:') !== true) return undefined;
  // A server with TLS hangs up on a plain request, or answers 400 without an error code of S3.
  const hangsUp = status === undefined && codes.some((code) => /^(ECONNRESET|EPIPE|HPE_\w+)$/.test(code));
  const hasNoCode = status === 400 && codes.every((code) => code === 'Unknown');
  return hangsUp || hasNoCode ? 'if the store expects TLS, use https:// for its endpoint' : undefined;
}

/**
 * The facts of an error of the SDK that are fit for a log. The error itself is not: it carries what was signed, a session
 * token among it.
 */
export function describeS3Error(error: unknown): {
  readonly codes: readonly string[];
  readonly status: number | undefined;
  readonly message: string;
} {
  if (!(error instanceof Error)) return { codes: [], status: undefined, message: String(error) };
  const { name, code, message, $metadata } = error as Error & {
    readonly code?: unknown;
    readonly $metadata?: { readonly httpStatusCode?: number };
  };
  const codes = [name, code].filter((each): each is string => typeof each === 'string' && each !== 'Error');
  return { codes, status: $metadata?.httpStatusCode, message };
}
