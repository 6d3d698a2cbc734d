/**
 * An {@link ObjectStore} in a bucket of S3, or of a compatible store that has put-if-absent (`If-None-Match: *`) for
 * PutObject. This file loads the SDK, so import it only when such a store is used.
 *
 * A put whose response was lost is retried, finds its own object, and returns `exists`, which is true. The CRC-32 of
 * the content is stored as object metadata, and every get of a whole object verifies it. The SDK and the store verify
 * uploads.
 */
import { createHash } from 'node:crypto';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  PutObjectCommand,
  S3Client,
  UploadPartCommand,
  type CompletedPart,
  type GetObjectCommandOutput,
  type ObjectVersion,
  type S3ClientConfig,
} from '@aws-sdk/client-s3';
import type { Clock } from '../../lib/base/ports/clock.js';
import type { Crc32 } from '../../lib/base/ports/environment.js';
import type { Random } from '../../lib/base/ports/random.js';
import { Attempts, defaultAttemptLimits, type AttemptLimits, type AttemptFailure } from './attempts.js';
import type { S3Location } from './location.js';
import { checkListLimit, checkNameBeginning, checkObjectName, isObjectName } from './names.js';
import { joined, splitIntoChunks, totalBytes } from './parts.js';
import {
  adviceOnMissingFeature,
  adviceOnScheme,
  describeS3Error,
  meaningOfS3Error,
  type RequestFeatures,
  type S3ErrorMeaning,
} from './s3-errors.js';
import {
  isObjectStoreError,
  ObjectStoreError,
  type GetOptions,
  type ObjectEntry,
  type ObjectOptions,
  type ObjectStore,
  type OldVersion,
  type PutOptions,
  type UnfinishedUpload,
} from './types.js';

const checksumKey = 'logboom-crc32';
/** Both are limits of S3. */
const namesPerPage = 1000;
const namesPerDeletion = 1000;
/** The HTTP status for a range that begins beyond the object's end. */
const rangeNotSatisfiable = 416;
/** The HTTP status of a store that does not implement a request. */
const notImplemented = 501;
/** The storage classes whose objects must be restored before a read. */
const archiveClasses: readonly (string | undefined)[] = ['GLACIER', 'DEEP_ARCHIVE'];
/** S3 refuses smaller parts, except for the last. */
const partBytesMin = 5 * 1024 * 1024;
/** S3 refuses a request whose time is a quarter of an hour off. */
const clockToleranceMs = 5 * 60 * 1000;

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

type ListedVersion = Pick<ObjectVersion, 'Key' | 'VersionId'>;

export interface S3Options {
  readonly location: S3Location;
  readonly clock: Clock;
  readonly random: Random;
  readonly crc32: Crc32;
  readonly limits?: Partial<S3Limits>;
  /** Further options for the SDK's client. Without `credentials`, the SDK uses its default provider chain. */
  readonly client?: S3ClientConfig;
}

export class S3ObjectStore implements ObjectStore {
  readonly description: string;
  readonly #client: S3Client;
  readonly #endpoint: string | undefined;
  readonly #bucket: string;
  /** The prefix of this store's keys. It is empty or ends with `/`. */
  readonly #keyPrefix: string;
  readonly #options: S3Options;
  readonly #limits: S3Limits;
  #multipartAboveBytes: number;

  constructor(options: S3Options, client = makeClient(options), multipartAboveBytes?: number) {
    const { bucket, prefix, endpoint } = options.location;
    this.#endpoint = endpoint;
    this.#limits = { ...defaultS3Limits, ...options.limits };
    if (this.#limits.partBytes < partBytesMin)
      throw new ObjectStoreError('INVALID', `partBytes is ${this.#limits.partBytes}, below the ${partBytesMin} of S3.`);
    this.description = `s3://${bucket}${prefix === '' ? '' : `/${prefix}`}`;
    this.#client = client;
    this.#bucket = bucket;
    this.#keyPrefix = prefix === '' ? '' : `${prefix}/`;
    this.#options = options;
    this.#multipartAboveBytes = multipartAboveBytes ?? this.#limits.partBytes;
  }

  /**
   * Returns a view of the store that uses a multipart upload for every non-empty object. The probe needs it, because
   * multipart uploads have their own put-if-absent.
   */
  inParts(): S3ObjectStore {
    return new S3ObjectStore(this.#options, this.#client, 0);
  }

  /** From now on, uploads every object in one request. */
  avoidParts(): void {
    this.#multipartAboveBytes = Infinity;
  }

  /**
   * Whether `unfinished` finds an upload by its folder, which this method tries with an upload of the given name. MinIO
   * finds one only by its whole name.
   */
  async listsUploads(name: string, options: ObjectOptions = {}): Promise<boolean> {
    const uploadId = await this.#beginUpload(this.#begin(options.signal), name, {});
    try {
      const uploads = await this.unfinished(name.slice(0, name.lastIndexOf('/') + 1), options);
      return uploads.some((upload) => upload.name === name);
    } finally {
      await this.#abortUpload(name, uploadId);
    }
  }

  async putIfAbsent(
    name: string,
    parts: readonly Uint8Array[],
    { signal, isRepair = false }: PutOptions = {},
  ): Promise<'created' | 'exists'> {
    const attempts = this.#begin(signal);
    checkObjectName(name);
    const metadata = { [checksumKey]: this.#checksum(parts) };
    // A repair is never multipart: such an upload takes an existing object as proof of completion, and the damaged
    // object exists.
    if (!isRepair && totalBytes(parts) > this.#multipartAboveBytes)
      return this.#putInParts(attempts, name, parts, metadata);
    return this.#putWhole(attempts, name, joined(parts), { metadata, isRepair });
  }

  async get(name: string, { signal, bytesMax, offset }: GetOptions): Promise<Uint8Array> {
    const attempts = this.#begin(signal);
    checkObjectName(name);
    return attempts.run(
      async (abortSignal, transfers) => {
        const range = offset === undefined ? {} : { Range: `bytes=${offset}-${offset + bytesMax - 1}` };
        const command = new GetObjectCommand({ ...this.#object(name), ...range });
        const response = await this.#client.send(command, { abortSignal }).catch((error: unknown) => {
          if (offset === undefined || describeS3Error(error).status !== rangeNotSatisfiable) throw error;
        });
        if (response === undefined) return new Uint8Array(0);
        transfers(Math.min(response.ContentLength ?? bytesMax, bytesMax));
        const bytes = await this.#readBody(response, name, bytesMax, abortSignal);
        this.#checkContent(name, bytes, offset === undefined ? response : { ...response, Metadata: {} });
        return bytes;
      },
      (error) => this.#judge(`get ${name}`, error),
    );
  }

  async list(
    prefix: string,
    { signal, after = '', limit }: ObjectOptions & { readonly after?: string; readonly limit: number },
  ): Promise<ObjectEntry[]> {
    const attempts = this.#begin(signal);
    checkNameBeginning('prefix', prefix);
    checkNameBeginning('after', after);
    checkListLimit(limit);
    const entries: ObjectEntry[] = [];
    let continuation: string | undefined;
    do {
      const page = await attempts.run(
        (abortSignal) =>
          this.#client.send(
            new ListObjectsV2Command({
              Bucket: this.#bucket,
              Prefix: this.#keyPrefix + prefix,
              MaxKeys: Math.min(limit - entries.length, namesPerPage),
              ...(continuation === undefined ? {} : { ContinuationToken: continuation }),
              ...(after === '' ? {} : { StartAfter: this.#keyPrefix + after }),
            }),
            { abortSignal },
          ),
        (error) => this.#judge(`list ${prefix}`, error),
      );
      for (const { Key = '', Size = 0, LastModified, StorageClass } of page.Contents ?? []) {
        const name = Key.slice(this.#keyPrefix.length);
        // Other programs may write to the bucket, so names that are not valid object names are skipped.
        if (!isObjectName(name)) continue;
        const entry = { name, bytes: Size, modifiedUnixMs: LastModified?.getTime() ?? 0 };
        entries.push(archiveClasses.includes(StorageClass) ? { ...entry, needsRestore: true } : entry);
      }
      continuation = page.IsTruncated === true ? page.NextContinuationToken : undefined;
    } while (continuation !== undefined && entries.length < limit);
    return entries;
  }

  async delete(names: readonly string[], { signal }: ObjectOptions = {}): Promise<void> {
    const attempts = this.#begin(signal);
    for (const name of names) checkObjectName(name);
    for (let at = 0; at < names.length; at += namesPerDeletion) {
      const Objects = names.slice(at, at + namesPerDeletion).map((name) => ({ Key: this.#keyPrefix + name }));
      const what = `delete ${names[at]}${Objects.length > 1 ? ` and ${Objects.length - 1} more` : ''}`;
      await attempts.run(
        async (abortSignal) => {
          const command = new DeleteObjectsCommand({ Bucket: this.#bucket, Delete: { Objects, Quiet: true } });
          addContentMd5(command, await this.#sendsChecksums());
          const { Errors = [] } = await this.#client.send(command, { abortSignal });
          const failed = Errors.find(({ Code }) => Code !== 'NoSuchKey');
          if (failed === undefined) return;
          throw Object.assign(new Error(`${failed.Key}: ${failed.Message}`), { name: failed.Code ?? 'Error' });
        },
        (error) => this.#judge(what, error, { checksum: true }),
      );
    }
  }

  /** If the store cannot list its uploads, they are left to the bucket's lifecycle rule for incomplete uploads. */
  async unfinished(folder: string, { signal }: ObjectOptions = {}): Promise<UnfinishedUpload[]> {
    const attempts = this.#begin(signal);
    checkNameBeginning('prefix', folder);
    const found: UnfinishedUpload[] = [];
    let after = {};
    for (;;) {
      const input = { Bucket: this.#bucket, Prefix: this.#keyPrefix + folder, ...after };
      const page = await attempts.run(
        (abortSignal) =>
          this.#client.send(new ListMultipartUploadsCommand(input), { abortSignal }).catch((error: unknown) => {
            if (describeS3Error(error).status !== notImplemented) throw error;
          }),
        (error) => this.#judge(`list the unfinished uploads of ${folder} (s3:ListBucketMultipartUploads)`, error),
      );
      for (const { Key = '', UploadId = '' } of page?.Uploads ?? []) {
        const name = Key.slice(this.#keyPrefix.length);
        if (Key.startsWith(input.Prefix))
          found.push({ name, discard: (options) => this.#discardUpload(this.#begin(options?.signal), name, UploadId) });
      }
      if (page?.IsTruncated !== true) return found;
      after = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
    }
  }

  /** A delete marker is left out while its object has a version, which deleting the marker would bring back. */
  async oldVersions(folder: string, { signal }: ObjectOptions = {}): Promise<OldVersion[]> {
    checkNameBeginning('prefix', folder);
    const noncurrent: ListedVersion[] = [];
    const markers: ListedVersion[] = [];
    const keysWithVersions = new Set<string | undefined>();
    let after = {};
    for (;;) {
      const input = { Bucket: this.#bucket, Prefix: this.#keyPrefix + folder, ...after };
      const page = await this.#begin(signal).run(
        (abortSignal) =>
          this.#client.send(new ListObjectVersionsCommand(input), { abortSignal }).catch((error: unknown) => {
            // A store without this request has no versions.
            if (describeS3Error(error).status !== notImplemented) throw error;
          }),
        (error) => this.#judge(`list the versions in ${folder} (s3:ListBucketVersions)`, error),
      );
      for (const version of page?.Versions ?? []) {
        keysWithVersions.add(version.Key);
        if (version.IsLatest === false) noncurrent.push(version);
      }
      markers.push(...(page?.DeleteMarkers ?? []));
      if (page?.IsTruncated !== true) break;
      after = { KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
    }
    const oldVersionOf = ({ Key = '', VersionId }: ListedVersion): OldVersion[] => {
      const name = Key.slice(this.#keyPrefix.length);
      if (VersionId === undefined || !Key.startsWith(this.#keyPrefix + folder)) return [];
      return [{ name, discard: (options) => this.#discardVersion(name, VersionId, options?.signal) }];
    };
    const alone = markers.filter(({ Key }) => !keysWithVersions.has(Key)).flatMap(oldVersionOf);
    return [...noncurrent.flatMap(oldVersionOf), ...alone.map((marker) => ({ ...marker, isMarker: true as const }))];
  }

  close(): Promise<void> {
    this.#client.destroy();
    return Promise.resolve();
  }

  #begin(signal: AbortSignal | undefined): Attempts {
    signal?.throwIfAborted();
    return new Attempts({ ...this.#options, limits: this.#limits, signal });
  }

  /** Reads the SDK's own setting: AWS_REQUEST_CHECKSUM_CALCULATION, or request_checksum_calculation of the profile. */
  async #sendsChecksums(): Promise<boolean> {
    return (await this.#client.config.requestChecksumCalculation()) === 'WHEN_SUPPORTED';
  }

  async #putWhole(
    attempts: Attempts,
    name: string,
    bytes: Uint8Array,
    { metadata, isRepair }: { readonly metadata: Record<string, string>; readonly isRepair: boolean },
  ): Promise<'created' | 'exists'> {
    return attempts.run(
      async (abortSignal, transfers) => {
        transfers(bytes.length);
        const command = new PutObjectCommand({
          ...this.#object(name),
          Body: bytes,
          ContentLength: bytes.length,
          ContentType: contentType,
          ...(isRepair ? {} : { IfNoneMatch: '*' }),
          Metadata: metadata,
        });
        return unlessExists(this.#client.send(command, { abortSignal }));
      },
      (error) => this.#judge(`put ${name}`, error, { condition: !isRepair, checksum: true }),
    );
  }

  /**
   * S3 evaluates the condition only at completion, so this method first checks whether the object exists. An upload
   * starts again if it conflicts with a concurrent write, or if the store no longer knows it (it may have completed,
   * and the response was lost).
   */
  async #putInParts(
    attempts: Attempts,
    name: string,
    parts: readonly Uint8Array[],
    metadata: Record<string, string>,
  ): Promise<'created' | 'exists'> {
    for (let upload = 1; ; upload++) {
      if (await this.#isThere(attempts, name)) return 'exists';
      const uploadId = await this.#beginUpload(attempts, name, metadata);
      let completed = false;
      try {
        const uploaded: CompletedPart[] = [];
        for (const chunk of splitIntoChunks(parts, this.#limits.partBytes))
          uploaded.push(await this.#uploadPart(attempts, { name, uploadId, number: uploaded.length + 1, chunk }));
        const outcome = await this.#completeUpload(attempts, { name, uploadId, uploaded });
        completed = outcome === 'created';
        if (outcome !== 'conflict') return outcome;
      } finally {
        // Unless the upload is aborted, its parts stay in the bucket, invisible but billed.
        if (!completed) await this.#abortUpload(name, uploadId);
      }
      if (upload >= this.#limits.attemptsMax)
        throw new ObjectStoreError(
          'UNAVAILABLE',
          `${this.description}: put ${name}: the upload conflicted with a concurrent write ${upload} times in a row`,
        );
    }
  }

  #isThere(attempts: Attempts, name: string): Promise<boolean> {
    return attempts.run(
      async (abortSignal) => {
        try {
          await this.#head(name, abortSignal);
          return true;
        } catch (error) {
          if (meaningOf(error).code === 'NOT_FOUND') return false;
          throw error;
        }
      },
      (error) => this.#judge(`look for ${name}`, error),
    );
  }

  /**
   * A HEAD response has no body, and so no error code. A rejection for clock skew is recognized by its side effect: the
   * SDK corrects its clock offset from the response.
   */
  async #head(name: string, abortSignal: AbortSignal): Promise<void> {
    const { config } = this.#client;
    const offsetMs = config.systemClockOffset;
    try {
      await this.#client.send(new HeadObjectCommand(this.#object(name)), { abortSignal });
    } catch (error) {
      const isCorrected = Math.abs(config.systemClockOffset - offsetMs) > clockToleranceMs;
      if (!isCorrected || describeS3Error(error).status !== 403) throw error;
      const message = "the request was rejected, and its time differs from the object store's clock";
      throw Object.assign(new Error(message, { cause: error }), { name: 'RequestTimeTooSkewed' });
    }
  }

  #beginUpload(attempts: Attempts, name: string, Metadata: Record<string, string>): Promise<string> {
    return attempts.run(
      async (abortSignal) => {
        const command = new CreateMultipartUploadCommand({
          ...this.#object(name),
          ContentType: contentType,
          ...((await this.#sendsChecksums()) ? crc32Checksum : {}),
          Metadata,
        });
        const { UploadId } = await this.#client.send(command, { abortSignal });
        if (UploadId === undefined) throw new Error('the store returned no upload id for a multipart upload');
        return UploadId;
      },
      (error) => this.#judge(`begin the upload of ${name}`, error, { checksum: true }),
    );
  }

  #uploadPart(
    attempts: Attempts,
    part: {
      readonly name: string;
      readonly uploadId: string;
      readonly number: number;
      readonly chunk: readonly Uint8Array[];
    },
  ): Promise<CompletedPart> {
    const Body = joined(part.chunk);
    return attempts.run(
      async (abortSignal, transfers) => {
        transfers(Body.length);
        const hasChecksum = await this.#sendsChecksums();
        const command = new UploadPartCommand({
          ...this.#object(part.name),
          UploadId: part.uploadId,
          PartNumber: part.number,
          ...(hasChecksum ? crc32Checksum : {}),
          Body,
          ContentLength: Body.length,
        });
        const { ETag, ChecksumCRC32 } = await this.#client.send(command, { abortSignal });
        if (ETag === undefined) throw new Error('the store returned no ETag for an uploaded part');
        return {
          PartNumber: part.number,
          ETag,
          ...(hasChecksum && ChecksumCRC32 !== undefined ? { ChecksumCRC32 } : {}),
        };
      },
      (error) => this.#judge(`upload part ${part.number} of ${part.name}`, error, { checksum: true }),
    );
  }

  #completeUpload(
    attempts: Attempts,
    upload: { readonly name: string; readonly uploadId: string; readonly uploaded: CompletedPart[] },
  ): Promise<'created' | 'exists' | 'conflict'> {
    return attempts.run(
      async (abortSignal) => {
        const command = new CompleteMultipartUploadCommand({
          ...this.#object(upload.name),
          UploadId: upload.uploadId,
          MultipartUpload: { Parts: upload.uploaded },
          IfNoneMatch: '*',
        });
        try {
          return await unlessExists(this.#client.send(command, { abortSignal }));
        } catch (error) {
          const { codes } = describeS3Error(error);
          if (uploadConflicts.some((code) => codes.includes(code))) return 'conflict';
          throw error;
        }
      },
      (error) => this.#judge(`complete the upload of ${upload.name}`, error, { condition: true, checksum: true }),
    );
  }

  /**
   * The abort has its own deadline, because the caller's may have passed. If the abort fails, the upload is left to the
   * bucket's lifecycle rule.
   */
  async #abortUpload(name: string, UploadId: string): Promise<void> {
    const { attemptTimeoutMs } = this.#limits;
    const limits = { ...this.#limits, overallTimeoutMs: attemptTimeoutMs, attemptsMax: 2 };
    const attempts = new Attempts({ ...this.#options, limits, signal: undefined });
    await this.#discardUpload(attempts, name, UploadId).catch(() => {});
  }

  async #discardUpload(attempts: Attempts, name: string, UploadId: string): Promise<void> {
    const command = new AbortMultipartUploadCommand({ ...this.#object(name), UploadId });
    await attempts.run(
      (abortSignal) =>
        this.#client.send(command, { abortSignal }).catch((error: unknown) => {
          if (!describeS3Error(error).codes.includes('NoSuchUpload')) throw error;
        }),
      (error) => this.#judge(`abort the upload of ${name}`, error),
    );
  }

  /** Each version takes a request of its own, because some stores refuse a whole batch for one locked version. */
  async #discardVersion(name: string, VersionId: string, signal: AbortSignal | undefined): Promise<void> {
    const command = new DeleteObjectCommand({ ...this.#object(name), VersionId });
    await this.#begin(signal).run(
      (abortSignal) =>
        this.#client.send(command, { abortSignal }).catch((error: unknown) => {
          if (describeS3Error(error).status !== 404) throw error;
        }),
      (error) => this.#judge(`delete an old version of ${name} (s3:DeleteObjectVersion)`, error),
    );
  }

  async #readBody(
    response: GetObjectCommandOutput,
    name: string,
    bytesMax: number,
    abortSignal: AbortSignal,
  ): Promise<Uint8Array> {
    const body = response.Body as unknown as SocketBody;
    const abort = (): void => void body.destroy(abortSignal.reason as Error);
    abortSignal.addEventListener('abort', abort, { once: true });
    try {
      let length = response.ContentLength ?? 0;
      const parts: Uint8Array[] = [];
      // The bytes are counted as they arrive, so that a response with a missing or wrong length also stays within
      // `bytesMax`.
      if (length <= bytesMax) {
        length = 0;
        for await (const part of body) {
          length += part.length;
          if (length > bytesMax) break;
          parts.push(part);
        }
      }
      if (length > bytesMax)
        throw new ObjectStoreError(
          'TOO_LARGE',
          `${this.description}: ${name} has ${length} or more bytes, more than ${bytesMax}.`,
        );
      return parts.length === 1 ? new Uint8Array(parts[0] as Uint8Array) : joined(parts);
    } finally {
      abortSignal.removeEventListener('abort', abort);
      body.destroy();
    }
  }

  /** A failed check causes a retry, because the bytes may have been damaged in transit. */
  #checkContent(name: string, bytes: Uint8Array, { ContentLength, Metadata }: GetObjectCommandOutput): void {
    if (ContentLength !== undefined && ContentLength !== bytes.length)
      throw new ObjectStoreError('CORRUPT', `${bytes.length} bytes of ${name} arrived instead of ${ContentLength}`);
    const stored = Metadata?.[checksumKey];
    const computed = this.#checksum([bytes]);
    // An object that another tool copied here may have lost its checksum.
    if (stored === undefined || stored === computed) return;
    throw new ObjectStoreError('CORRUPT', `the bytes of ${name} have the CRC-32 ${computed}, not the stored ${stored}`);
  }

  #checksum(parts: readonly Uint8Array[]): string {
    let checksum = 0;
    for (const part of parts) checksum = this.#options.crc32(part, checksum);
    return checksum.toString(16).padStart(8, '0');
  }

  #object(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#bucket, Key: this.#keyPrefix + name };
  }

  #judge(what: string, error: unknown, features: RequestFeatures = {}): AttemptFailure {
    if (isObjectStoreError(error)) {
      const isTransient = error.code === 'UNAVAILABLE' || error.code === 'CORRUPT';
      if (!isTransient) return { error, isTransient };
      return { error: new ObjectStoreError(error.code, `${this.description}: ${what}: ${error.message}`), isTransient };
    }
    const { codes, status, message } = describeS3Error(error);
    const {
      code,
      isTransient,
      isCredentialError,
      isThrottled = false,
      advice = adviceOnMissingFeature(error, features) ?? adviceOnScheme(error, this.#endpoint),
    } = meaningOf(error);
    const said = [...codes, ...(status === undefined ? [] : [`HTTP ${status}`])].join(', ');
    const text = `${this.description}: ${what}: ${message}${said === '' ? '' : ` (${said})`}`;
    const failure = {
      error: new ObjectStoreError(code, advice === undefined ? text : `${text}; ${advice}`),
      isTransient,
      isThrottled,
    };
    if (isCredentialError !== true) return failure;
    // The SDK would cache credentials without an expiry forever, such as those from a file that is rotated.
    return { ...failure, remedy: () => this.#client.config.credentials({ forceRefresh: true }) };
  }
}

const contentType = 'application/octet-stream';
/**
 * A multipart upload must declare the checksum algorithm of its parts when it begins, which the SDK does not do by
 * itself.
 */
const crc32Checksum = { ChecksumAlgorithm: 'CRC32' } as const;

/**
 * A deletion must carry a checksum. The SDK sends a CRC-32 whatever its setting says, and many stores know Content-MD5 only.
 */
function addContentMd5(command: DeleteObjectsCommand, keepsCrc32: boolean): void {
  command.middlewareStack.add(
    (next) => (args) => {
      const { headers, body } = args.request as { headers: Record<string, string>; body: string };
      try {
        headers['content-md5'] = createHash('md5').update(body).digest('base64');
      } catch {
        // In FIPS mode there is no MD5, and the CRC-32 has to do.
        return next(args);
      }
      if (!keepsCrc32) {
        delete headers['x-amz-checksum-crc32'];
        delete headers['x-amz-sdk-checksum-algorithm'];
      }
      return next(args);
    },
    // The middleware runs after the SDK has added its checksum, and before the request is signed.
    { step: 'build', priority: 'low' },
  );
}

/** The response body as the SDK returns it on Node.js: a readable stream. */
interface SocketBody extends AsyncIterable<Uint8Array> {
  destroy(error?: Error): unknown;
}

/** After these errors the same upload can never complete, but a new upload can. */
const uploadConflicts = ['NoSuchUpload', 'ConditionalRequestConflict', 'OperationAborted'];

function meaningOf(error: unknown): S3ErrorMeaning {
  const { codes, status } = describeS3Error(error);
  return meaningOfS3Error(codes, status);
}

async function unlessExists(sent: Promise<unknown>): Promise<'created' | 'exists'> {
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
    requestHandler: { connectionTimeout, httpAgent: sockets, httpsAgent: sockets },
    // This store verifies content itself. The SDK's validation would put another stream between the body and the
    // socket.
    responseChecksumValidation: 'WHEN_REQUIRED',
    ...client,
  });
}
