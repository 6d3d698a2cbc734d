/** What all requests to a bucket of S3 share: the SDK's client, the keys, the retries and the errors. */
import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3';
import type { Clock } from '../../lib/base/ports/clock.js';
import type { Crc32 } from '../../lib/base/ports/environment.js';
import type { Random } from '../../lib/base/ports/random.js';
import { ChoosingAgent } from '../../lib/platform/outgoing/connections.js';
import { proxyNote, throughProxy, usesProxy } from '../../lib/platform/outgoing/proxy-rule.js';
import { Attempts, AttemptTimeout, defaultAttemptLimits, type AttemptLimits, type AttemptFailure } from './attempts.js';
import type { S3Location } from './location.js';
import {
  adviceOnMissingFeature,
  adviceOnScheme,
  describeS3Error,
  meaningOfS3Error,
  type RequestFeatures,
  type S3ErrorMeaning,
} from './s3-errors.js';
import { isObjectStoreError, ObjectStoreError } from './types.js';

export const contentType = 'application/octet-stream';
/** The HTTP status of a store that does not implement a request. */
export const notImplemented = 501;
/** S3 refuses smaller parts, except for the last. */
const partBytesMin = 5 * 1024 * 1024;

export interface S3Limits extends AttemptLimits {
  readonly connectTimeoutMs: number;
  /** The part size of a multipart upload, at least 5 MiB. Objects up to this size are uploaded in one request. */
  readonly partBytes: number;
}

export const defaultS3Limits: S3Limits = {
  ...defaultAttemptLimits,
  connectTimeoutMs: 5_000,
  partBytes: 8 * 1024 * 1024,
};

interface S3Request extends RequestFeatures {
  readonly what: string;
}

export type S3Attempts = Attempts<S3Request>;

export interface S3Options {
  readonly location: S3Location;
  readonly clock: Clock;
  readonly random: Random;
  readonly crc32: Crc32;
  readonly limits?: Partial<S3Limits>;
  /** Further options for the SDK's client. Without `credentials`, the SDK uses its default provider chain. */
  readonly client?: S3ClientConfig;
}

export class S3Bucket {
  readonly name: string;
  readonly description: string;
  /** The prefix of the store's keys. It is empty or ends with `/`. */
  readonly keyPrefix: string;
  readonly limits: S3Limits;
  readonly client: S3Client;
  readonly #options: S3Options;
  readonly #origin: URL;

  constructor(options: S3Options) {
    const { bucket, prefix } = options.location;
    this.limits = { ...defaultS3Limits, ...options.limits };
    if (this.limits.partBytes < partBytesMin)
      throw new ObjectStoreError('INVALID', `partBytes is ${this.limits.partBytes}, below the ${partBytesMin} of S3.`);
    this.name = bucket;
    this.description = `s3://${bucket}${prefix === '' ? '' : `/${prefix}`}`;
    this.keyPrefix = prefix === '' ? '' : `${prefix}/`;
    this.client = makeClient(options);
    this.#options = options;
    this.#origin = originOf(options.location);
  }

  begin(signal: AbortSignal | undefined, limits: AttemptLimits = this.limits): S3Attempts {
    signal?.throwIfAborted();
    return new Attempts({ ...this.#options, limits, signal, judge: (request, error) => this.#judge(request, error) });
  }

  /** Reads the SDK's own setting: AWS_REQUEST_CHECKSUM_CALCULATION, or request_checksum_calculation of the profile. */
  async sendsChecksums(): Promise<boolean> {
    return (await this.client.config.requestChecksumCalculation()) === 'WHEN_SUPPORTED';
  }

  object(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.name, Key: this.keyPrefix + name };
  }

  #judge({ what, ...features }: S3Request, error: unknown): AttemptFailure {
    if (isObjectStoreError(error)) {
      const isTransient = error.code === 'UNAVAILABLE' || error.code === 'CORRUPT';
      if (!isTransient) return { error, isTransient };
      const text = error.message + (error instanceof AttemptTimeout ? proxyNote(this.#origin) : '');
      return { error: new ObjectStoreError(error.code, `${this.description}: ${what}: ${text}`), isTransient };
    }
    const { codes, status, message } = describeS3Error(error);
    const {
      code,
      isTransient,
      isCredentialError,
      isThrottled = false,
      advice = adviceOnMissingFeature(error, features) ?? adviceOnScheme(error, this.#options.location.endpoint),
    } = meaningOf(error);
    const said = [...codes, ...(status === undefined ? [] : [`HTTP ${status}`])].join(', ');
    const note = status === undefined ? proxyNote(this.#origin, error) : throughProxy(this.#origin);
    const text = `${this.description}: ${what}: ${message}${said === '' ? '' : ` (${said})`}${note}`;
    const failure = {
      error: new ObjectStoreError(code, advice === undefined ? text : `${text}; ${advice}`),
      isTransient,
      isThrottled,
    };
    if (isCredentialError !== true) return failure;
    // The SDK would cache credentials without an expiry forever, such as those from a file that is rotated.
    return { ...failure, remedy: () => this.client.config.credentials({ forceRefresh: true }) };
  }
}

export function meaningOf(error: unknown): S3ErrorMeaning {
  const { codes, status } = describeS3Error(error);
  return meaningOfS3Error(codes, status);
}

export async function unlessExists(sent: Promise<unknown>): Promise<'created' | 'exists'> {
  try {
    await sent;
    return 'created';
  } catch (error) {
    if (describeS3Error(error).status === 412) return 'exists';
    throw error;
  }
}

/**
 * The default credential chain gets the client's options. Without this one it would read each file only once per
 * process.
 */
const uncachedCredentialFiles = { ignoreCache: true };

/**
 * Readers of remote segments may use 192 sockets. They could take all of the SDK's default 50, and a snapshot would
 * have to wait.
 */
const sockets = { maxSockets: 256 };

/** Only messages use this. The SDK may also take a region or an endpoint from its own settings. */
function originOf({ bucket, region, endpoint, pathStyle }: S3Location): URL {
  const url = new URL(endpoint ?? 'https://s3.amazonaws.com');
  if (endpoint === undefined && region !== undefined) url.hostname = `s3.${region}.amazonaws.com`;
  if (!pathStyle) url.hostname = `${bucket}.${url.hostname}`;
  return url;
}

/** The credential chain asks STS and SSO with `clientConfig`, and the metadata servers directly. */
function requestHandlers(connectionTimeout: number): { requestHandler: object; clientConfig?: object } {
  // The SDK keeps its own agents where it can, because only with them does a large body wait for 100 Continue.
  if (!usesProxy()) return { requestHandler: { connectionTimeout, httpAgent: sockets, httpsAgent: sockets } };
  const options = { ...sockets, keepAlive: true };
  const [httpAgent, httpsAgent] = [new ChoosingAgent('http:', options), new ChoosingAgent('https:', options)];
  const requestHandler = { connectionTimeout, httpAgent, httpsAgent };
  return { requestHandler, clientConfig: { requestHandler } };
}

function makeClient({ location, limits, client }: S3Options): S3Client {
  const { region, endpoint, pathStyle } = location;
  const connectionTimeout = limits?.connectTimeoutMs ?? defaultS3Limits.connectTimeoutMs;
  return new S3Client({
    ...uncachedCredentialFiles,
    // Stores other than S3 mostly have one region, and want a name for it all the same.
    ...(region !== undefined ? { region } : endpoint !== undefined ? { region: 'us-east-1' } : {}),
    ...(endpoint === undefined ? {} : { endpoint }),
    forcePathStyle: pathStyle,
    // The SDK must not retry, because `Attempts` handles retries, timeouts and jitter.
    maxAttempts: 1,
    ...requestHandlers(connectionTimeout),
    // This store verifies content itself. The SDK's validation would put another stream between the body and the
    // socket.
    responseChecksumValidation: 'WHEN_REQUIRED',
    ...client,
  });
}
