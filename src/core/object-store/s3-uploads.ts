/** The multipart uploads of S3: putting an object in parts, and finding the parts that a killed node has left. */
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  UploadPartCommand,
  type CompletedPart,
} from '@aws-sdk/client-s3';
import { joinBytes } from '../../lib/base/bytes.js';
import { checkNameBeginning } from './names.js';
import { splitIntoChunks } from './parts.js';
import { contentType, meaningOf, notImplemented, unlessExists, type S3Attempts, type S3Bucket } from './s3-bucket.js';
import { describeS3Error } from './s3-errors.js';
import { ObjectStoreError, type ObjectOptions, type UnfinishedUpload } from './types.js';

/** S3 refuses a request whose time is a quarter of an hour off. */
const clockToleranceMs = 5 * 60 * 1000;

/**
 * A multipart upload must declare the checksum algorithm of its parts when it begins, which the SDK does not do by
 * itself.
 */
const crc32Checksum = { ChecksumAlgorithm: 'CRC32' } as const;

/** After these errors the same upload can never complete, but a new upload can. */
const uploadConflicts = ['NoSuchUpload', 'ConditionalRequestConflict', 'OperationAborted'];

export class S3Uploads {
  readonly #bucket: S3Bucket;

  constructor(bucket: S3Bucket) {
    this.#bucket = bucket;
  }

  /**
   * S3 evaluates the condition only at completion, so this method first checks whether the object exists. An upload
   * starts again if it conflicts with a concurrent write, or if the store no longer knows it (it may have completed,
   * and the response was lost).
   */
  async put(
    attempts: S3Attempts,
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
        for (const chunk of splitIntoChunks(parts, this.#bucket.limits.partBytes))
          uploaded.push(await this.#uploadPart(attempts, { name, uploadId, number: uploaded.length + 1, chunk }));
        const outcome = await this.#completeUpload(attempts, { name, uploadId, uploaded });
        completed = outcome === 'created';
        if (outcome !== 'conflict') return outcome;
      } finally {
        // Unless the upload is aborted, its parts stay in the bucket, invisible but billed.
        if (!completed) await this.#abortUpload(name, uploadId);
      }
      if (upload >= this.#bucket.limits.attemptsMax)
        throw new ObjectStoreError(
          'UNAVAILABLE',
          `${this.#bucket.description}: put ${name}: the upload conflicted with a concurrent write ${upload} times in a row`,
        );
    }
  }

  /** If the store cannot list its uploads, they are left to the bucket's lifecycle rule for incomplete uploads. */
  async unfinished(folder: string, { signal }: ObjectOptions): Promise<UnfinishedUpload[]> {
    const attempts = this.#bucket.begin(signal);
    checkNameBeginning('prefix', folder);
    const found: UnfinishedUpload[] = [];
    let after = {};
    for (;;) {
      const input = { Bucket: this.#bucket.name, Prefix: this.#bucket.keyPrefix + folder, ...after };
      const page = await attempts.run(
        { what: `list the unfinished uploads of ${folder} (s3:ListBucketMultipartUploads)` },
        (abortSignal) =>
          this.#bucket.client.send(new ListMultipartUploadsCommand(input), { abortSignal }).catch((error: unknown) => {
            if (describeS3Error(error).status !== notImplemented) throw error;
          }),
      );
      for (const { Key = '', UploadId = '' } of page?.Uploads ?? []) {
        const name = Key.slice(this.#bucket.keyPrefix.length);
        if (Key.startsWith(input.Prefix))
          found.push({
            name,
            discard: (options) => this.#discardUpload(this.#bucket.begin(options?.signal), name, UploadId),
          });
      }
      if (page?.IsTruncated !== true) return found;
      after = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
    }
  }

  /**
   * Whether `unfinished` finds an upload by its folder, which this method tries with an upload of the given name. MinIO
   * finds one only by its whole name.
   */
  async areListed(name: string, options: ObjectOptions): Promise<boolean> {
    const uploadId = await this.#beginUpload(this.#bucket.begin(options.signal), name, {});
    try {
      const uploads = await this.unfinished(name.slice(0, name.lastIndexOf('/') + 1), options);
      return uploads.some((upload) => upload.name === name);
    } finally {
      await this.#abortUpload(name, uploadId);
    }
  }

  #isThere(attempts: S3Attempts, name: string): Promise<boolean> {
    return attempts.run({ what: `look for ${name}` }, async (abortSignal) => {
      try {
        await this.#head(name, abortSignal);
        return true;
      } catch (error) {
        if (meaningOf(error).code === 'NOT_FOUND') return false;
        throw error;
      }
    });
  }

  /**
   * A HEAD response has no body, and so no error code. A rejection for clock skew is recognized by its side effect: the
   * SDK corrects its clock offset from the response.
   */
  async #head(name: string, abortSignal: AbortSignal): Promise<void> {
    const { config } = this.#bucket.client;
    const offsetMs = config.systemClockOffset;
    try {
      await this.#bucket.client.send(new HeadObjectCommand(this.#bucket.object(name)), { abortSignal });
    } catch (error) {
      const isCorrected = Math.abs(config.systemClockOffset - offsetMs) > clockToleranceMs;
      if (!isCorrected || describeS3Error(error).status !== 403) throw error;
      const message = "the request was rejected, and its time differs from the object store's clock";
      throw Object.assign(new Error(message, { cause: error }), { name: 'RequestTimeTooSkewed' });
    }
  }

  #beginUpload(attempts: S3Attempts, name: string, Metadata: Record<string, string>): Promise<string> {
    return attempts.run({ what: `begin the upload of ${name}`, checksum: true }, async (abortSignal) => {
      const command = new CreateMultipartUploadCommand({
        ...this.#bucket.object(name),
        ContentType: contentType,
        ...((await this.#bucket.sendsChecksums()) ? crc32Checksum : {}),
        Metadata,
      });
      const { UploadId } = await this.#bucket.client.send(command, { abortSignal });
      if (UploadId === undefined) throw new Error('the store returned no upload id for a multipart upload');
      return UploadId;
    });
  }

  #uploadPart(
    attempts: S3Attempts,
    part: {
      readonly name: string;
      readonly uploadId: string;
      readonly number: number;
      readonly chunk: readonly Uint8Array[];
    },
  ): Promise<CompletedPart> {
    const Body = joinBytes(part.chunk);
    return attempts.run(
      { what: `upload part ${part.number} of ${part.name}`, checksum: true },
      async (abortSignal, transfers) => {
        transfers(Body.length);
        const hasChecksum = await this.#bucket.sendsChecksums();
        const command = new UploadPartCommand({
          ...this.#bucket.object(part.name),
          UploadId: part.uploadId,
          PartNumber: part.number,
          ...(hasChecksum ? crc32Checksum : {}),
          Body,
          ContentLength: Body.length,
        });
        const { ETag, ChecksumCRC32 } = await this.#bucket.client.send(command, { abortSignal });
        if (ETag === undefined) throw new Error('the store returned no ETag for an uploaded part');
        return {
          PartNumber: part.number,
          ETag,
          ...(hasChecksum && ChecksumCRC32 !== undefined ? { ChecksumCRC32 } : {}),
        };
      },
    );
  }

  #completeUpload(
    attempts: S3Attempts,
    upload: { readonly name: string; readonly uploadId: string; readonly uploaded: CompletedPart[] },
  ): Promise<'created' | 'exists' | 'conflict'> {
    return attempts.run(
      { what: `complete the upload of ${upload.name}`, condition: true, checksum: true },
      async (abortSignal) => {
        const command = new CompleteMultipartUploadCommand({
          ...this.#bucket.object(upload.name),
          UploadId: upload.uploadId,
          MultipartUpload: { Parts: upload.uploaded },
          IfNoneMatch: '*',
        });
        try {
          return await unlessExists(this.#bucket.client.send(command, { abortSignal }));
        } catch (error) {
          const { codes } = describeS3Error(error);
          if (uploadConflicts.some((code) => codes.includes(code))) return 'conflict';
          throw error;
        }
      },
    );
  }

  /**
   * The abort has its own deadline, because the caller's may have passed. If the abort fails, the upload is left to the
   * bucket's lifecycle rule.
   */
  async #abortUpload(name: string, UploadId: string): Promise<void> {
    const { attemptTimeoutMs } = this.#bucket.limits;
    const limits = { ...this.#bucket.limits, overallTimeoutMs: attemptTimeoutMs, attemptsMax: 2 };
    await this.#discardUpload(this.#bucket.begin(undefined, limits), name, UploadId).catch(() => {});
  }

  async #discardUpload(attempts: S3Attempts, name: string, UploadId: string): Promise<void> {
    const command = new AbortMultipartUploadCommand({ ...this.#bucket.object(name), UploadId });
    await attempts.run({ what: `abort the upload of ${name}` }, (abortSignal) =>
      this.#bucket.client.send(command, { abortSignal }).catch((error: unknown) => {
        if (!describeS3Error(error).codes.includes('NoSuchUpload')) throw error;
      }),
    );
  }
}
