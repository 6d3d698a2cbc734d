/** Maps the errors of S3 and of the network to the error codes of the object store port. */
import type { RefusalMeaning } from './http-bucket.js';

export interface S3ErrorMeaning extends RefusalMeaning {
  /** The credentials may have been replaced since they were read. */
  readonly isCredentialError?: true;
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

const denied: S3ErrorMeaning = { code: 'DENIED', isTransient: false };
const deniedCredentials: S3ErrorMeaning = { ...denied, isCredentialError: true };
const invalid: S3ErrorMeaning = { code: 'INVALID', isTransient: false };
const unavailable: S3ErrorMeaning = { code: 'UNAVAILABLE', isTransient: true };
const throttled: S3ErrorMeaning = { ...unavailable, isThrottled: true };
const full: S3ErrorMeaning = { code: 'FULL', isTransient: false };

/** The keys are the error codes of the store and of the SDK. */
const byCode: Readonly<Record<string, S3ErrorMeaning>> = {
  NoSuchKey: { code: 'NOT_FOUND', isTransient: false },
  NotFound: { code: 'NOT_FOUND', isTransient: false },
  NoSuchBucket: {
    ...invalid,
    advice: 'create the bucket first, or correct its name in the URL; Logboom does not create it',
  },
  InvalidBucketName: invalid,
  InvalidObjectState: {
    code: 'NEEDS_RESTORE',
    isTransient: false,
    advice:
      'the object is in an archive class: remove the lifecycle or tiering rule that has moved it there, restore it, ' +
      'and copy it onto itself in a class with instant reads',
  },
  AccessDenied: denied,
  AllAccessDisabled: denied,
  AccountProblem: denied,
  InvalidAccessKeyId: deniedCredentials,
  // versitygw returns this code when it has a single account.
  XAdminUserNotFound: deniedCredentials,
  SignatureDoesNotMatch: { ...deniedCredentials, advice: 'the secret access key is wrong' },
  ExpiredToken: deniedCredentials,
  InvalidToken: deniedCredentials,
  TokenRefreshRequired: deniedCredentials,
  CredentialsProviderError: { ...denied, advice: credentialsAdvice },
  // The SDK corrects its clock offset from the response, so the next attempt may succeed.
  RequestTimeTooSkewed: { code: 'DENIED', isTransient: true, advice: clockAdvice },
  RequestExpired: { code: 'DENIED', isTransient: true, advice: clockAdvice },
  AuthorizationHeaderMalformed: { ...invalid, advice: regionAdvice },
  PermanentRedirect: { ...invalid, advice: regionAdvice },
  IllegalLocationConstraintException: { ...invalid, advice: regionAdvice },
  NotImplemented: invalid,
  // Another client is writing or deleting the same name.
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
 * @param codes the error codes of the store or the SDK and of the operating system, if any
 * @param status the HTTP status, or undefined if there was no response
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

/** The optional protocol features that a request uses, and that a store may therefore lack. */
export interface RequestFeatures {
  readonly condition?: boolean;
  readonly checksum?: boolean;
}

/**
 * Explains HTTP 501 (not implemented) by the feature that the store names, or else by the features that the request
 * used. Returns undefined for other errors.
 */
export function adviceOnMissingFeature(error: unknown, { condition, checksum }: RequestFeatures): string | undefined {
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

/** Returns a hint if the error suggests an endpoint with the wrong scheme, and otherwise undefined. */
export function adviceOnScheme(error: unknown, endpoint: string | undefined): string | undefined {
  const { codes, status, message } = describeS3Error(error);
  // OpenSSL reports these errors when the response is plain HTTP.
  if (/wrong version number|packet length too long/.test(message))
    return 'the store does not answer with TLS: if it speaks plain HTTP, use http:// for its endpoint';
  if (endpoint?.startsWith('http:') !== true) return undefined;
  // A TLS server closes the connection on a plain request, or responds with 400 and no S3 error code.
  const hangsUp = status === undefined && codes.some((code) => /^(ECONNRESET|EPIPE|HPE_\w+)$/.test(code));
  const hasNoCode = status === 400 && codes.every((code) => code === 'Unknown');
  return hangsUp || hasNoCode ? 'if the store expects TLS, use https:// for its endpoint' : undefined;
}

/**
 * Returns the details of an SDK error that are safe to log. The error itself is not safe, because it carries the signed
 * request, including any session token.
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
