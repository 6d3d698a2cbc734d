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
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  PutObjectCommand,
  type GetObjectCommandOutput,
  type ObjectVersion,
} from '@aws-sdk/client-s3';
import { joinBytes, totalBytes } from '../../lib/base/bytes.js';
import { checkListing, checkNameBeginning, checkObjectName, isObjectName } from './names.js';
import { contentType, notImplemented, S3Bucket, unlessExists, type S3Attempts, type S3Options } from './s3-bucket.js';
import { describeS3Error } from './s3-errors.js';
import { S3Uploads } from './s3-uploads.js';
import {
  ObjectStoreError,
  type GetOptions,
  type ListOptions,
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
/** The storage classes whose objects must be restored before a read. */
const archiveClasses: readonly (string | undefined)[] = ['GLACIER', 'DEEP_ARCHIVE'];

export class S3ObjectStore implements ObjectStore {
  readonly description: string;
  readonly #options: S3Options;
  readonly #bucket: S3Bucket;
  readonly #uploads: S3Uploads;
  #multipartAboveBytes: number;

  constructor(options: S3Options, bucket: S3Bucket = new S3Bucket(options), multipartAboveBytes?: number) {
    this.description = bucket.description;
    this.#options = options;
    this.#bucket = bucket;
    this.#uploads = new S3Uploads(bucket);
    this.#multipartAboveBytes = multipartAboveBytes ?? bucket.limits.partBytes;
  }

  /**
   * Returns a view of the store that uses a multipart upload for every non-empty object. The probe needs it, because
   * multipart uploads have their own put-if-absent.
   */
  inParts(): S3ObjectStore {
    return new S3ObjectStore(this.#options, this.#bucket, 0);
  }

  /** From now on, uploads every object in one request. */
  avoidParts(): void {
    this.#multipartAboveBytes = Infinity;
  }

  /** See {@link S3Uploads.areListed}. */
  listsUploads(name: string, options: ObjectOptions = {}): Promise<boolean> {
    return this.#uploads.areListed(name, options);
  }

  async putIfAbsent(
    name: string,
    parts: readonly Uint8Array[],
    { signal, isRepair = false }: PutOptions = {},
  ): Promise<'created' | 'exists'> {
    const attempts = this.#bucket.begin(signal);
    checkObjectName(name);
    const metadata = { [checksumKey]: this.#checksum(parts) };
    // A repair is never multipart: such an upload takes an existing object as proof of completion, and the damaged
    // object exists.
    if (!isRepair && totalBytes(parts) > this.#multipartAboveBytes)
      return this.#uploads.put(attempts, name, parts, metadata);
    return this.#putWhole(attempts, name, joinBytes(parts), { metadata, isRepair });
  }

  async get(name: string, { signal, bytesMax, offset }: GetOptions): Promise<Uint8Array> {
    const attempts = this.#bucket.begin(signal);
    checkObjectName(name);
    return attempts.run({ what: `get ${name}` }, async (abortSignal, transfers) => {
      const range = offset === undefined ? {} : { Range: `bytes=${offset}-${offset + bytesMax - 1}` };
      const command = new GetObjectCommand({ ...this.#bucket.object(name), ...range });
      const response = await this.#bucket.client.send(command, { abortSignal }).catch((error: unknown) => {
        if (offset === undefined || describeS3Error(error).status !== rangeNotSatisfiable) throw error;
      });
      if (response === undefined) return new Uint8Array(0);
      transfers(Math.min(response.ContentLength ?? bytesMax, bytesMax));
      const bytes = await this.#readBody(response, name, bytesMax, abortSignal);
      this.#checkContent(name, bytes, offset === undefined ? response : { ...response, Metadata: {} });
      return bytes;
    });
  }

  async list(prefix: string, { signal, after = '', limit }: ListOptions): Promise<ObjectEntry[]> {
    const attempts = this.#bucket.begin(signal);
    checkListing(prefix, after, limit);
    const entries: ObjectEntry[] = [];
    let continuation: string | undefined;
    do {
      const page = await attempts.run({ what: `list ${prefix}` }, (abortSignal) =>
        this.#bucket.client.send(
          new ListObjectsV2Command({
            Bucket: this.#bucket.name,
            Prefix: this.#bucket.keyPrefix + prefix,
            MaxKeys: Math.min(limit - entries.length, namesPerPage),
            ...(continuation === undefined ? {} : { ContinuationToken: continuation }),
            ...(after === '' ? {} : { StartAfter: this.#bucket.keyPrefix + after }),
          }),
          { abortSignal },
        ),
      );
      for (const { Key = '', Size = 0, LastModified, StorageClass } of page.Contents ?? []) {
        const name = Key.slice(this.#bucket.keyPrefix.length);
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
    const attempts = this.#bucket.begin(signal);
    for (const name of names) checkObjectName(name);
    for (let at = 0; at < names.length; at += namesPerDeletion) {
      const Objects = names.slice(at, at + namesPerDeletion).map((name) => ({ Key: this.#bucket.keyPrefix + name }));
      const what = `delete ${names[at]}${Objects.length > 1 ? ` and ${Objects.length - 1} more` : ''}`;
      await attempts.run({ what, checksum: true }, async (abortSignal) => {
        const command = new DeleteObjectsCommand({ Bucket: this.#bucket.name, Delete: { Objects, Quiet: true } });
        addContentMd5(command, await this.#bucket.sendsChecksums());
        const { Errors = [] } = await this.#bucket.client.send(command, { abortSignal });
        const failed = Errors.find(({ Code }) => Code !== 'NoSuchKey');
        if (failed === undefined) return;
        throw Object.assign(new Error(`${failed.Key}: ${failed.Message}`), { name: failed.Code ?? 'Error' });
      });
    }
  }

  unfinished(folder: string, options: ObjectOptions = {}): Promise<UnfinishedUpload[]> {
    return this.#uploads.unfinished(folder, options);
  }

  oldVersions(folder: string, options: ObjectOptions = {}): Promise<OldVersion[]> {
    return listOldVersions(this.#bucket, folder, options);
  }

  close(): Promise<void> {
    this.#bucket.client.destroy();
    return Promise.resolve();
  }

  async #putWhole(
    attempts: S3Attempts,
    name: string,
    bytes: Uint8Array,
    { metadata, isRepair }: { readonly metadata: Record<string, string>; readonly isRepair: boolean },
  ): Promise<'created' | 'exists'> {
    return attempts.run(
      { what: `put ${name}`, condition: !isRepair, checksum: true },
      async (abortSignal, transfers) => {
        transfers(bytes.length);
        const command = new PutObjectCommand({
          ...this.#bucket.object(name),
          Body: bytes,
          ContentLength: bytes.length,
          ContentType: contentType,
          ...(isRepair ? {} : { IfNoneMatch: '*' }),
          Metadata: metadata,
        });
        return unlessExists(this.#bucket.client.send(command, { abortSignal }));
      },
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
      return parts.length === 1 ? new Uint8Array(parts[0] as Uint8Array) : joinBytes(parts);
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
}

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

type ListedVersion = Pick<ObjectVersion, 'Key' | 'VersionId'>;

/**
 * Lists and deletes what a bucket of S3 with versioning keeps of deleted and replaced objects.
 *
 * A delete marker is left out while its object has a version, which deleting the marker would bring back.
 */
async function listOldVersions(bucket: S3Bucket, folder: string, { signal }: ObjectOptions): Promise<OldVersion[]> {
  checkNameBeginning('prefix', folder);
  const noncurrent: ListedVersion[] = [];
  const markers: ListedVersion[] = [];
  const keysWithVersions = new Set<string | undefined>();
  let after = {};
  for (;;) {
    const input = { Bucket: bucket.name, Prefix: bucket.keyPrefix + folder, ...after };
    const page = await bucket
      .begin(signal)
      .run({ what: `list the versions in ${folder} (s3:ListBucketVersions)` }, (abortSignal) =>
        bucket.client.send(new ListObjectVersionsCommand(input), { abortSignal }).catch((error: unknown) => {
          // A store without this request has no versions.
          if (describeS3Error(error).status !== notImplemented) throw error;
        }),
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
    const name = Key.slice(bucket.keyPrefix.length);
    if (VersionId === undefined || !Key.startsWith(bucket.keyPrefix + folder)) return [];
    return [{ name, discard: (options) => discardVersion(bucket, name, VersionId, options?.signal) }];
  };
  const alone = markers.filter(({ Key }) => !keysWithVersions.has(Key)).flatMap(oldVersionOf);
  return [...noncurrent.flatMap(oldVersionOf), ...alone.map((marker) => ({ ...marker, isMarker: true as const }))];
}

/** Each version takes a request of its own, because some stores refuse a whole batch for one locked version. */
async function discardVersion(
  bucket: S3Bucket,
  name: string,
  VersionId: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  const command = new DeleteObjectCommand({ ...bucket.object(name), VersionId });
  await bucket.begin(signal).run({ what: `delete an old version of ${name} (s3:DeleteObjectVersion)` }, (abortSignal) =>
    bucket.client.send(command, { abortSignal }).catch((error: unknown) => {
      if (describeS3Error(error).status !== 404) throw error;
    }),
  );
}
