/**
 * An {@link ObjectStore} in a bucket of Google Cloud Storage, through its JSON API. Google's S3-compatible API is not
 * enough: it ignores `If-None-Match` on writes, and has no condition for multipart uploads.
 *
 * An object of any size is uploaded in one request, on the condition that its generation is 0, which means that it does
 * not exist. The store verifies and keeps the CRC-32C of an upload, and every get of a whole object verifies it again.
 */
import { crc32c } from '@node-rs/crc32';
import { totalBytes } from '../../lib/base/bytes.js';
import { nextIdentity, type Random } from '../../lib/base/ports/random.js';
import { AccessTokens } from './access-tokens.js';
import { googleTokenRequest } from './gcs-tokens.js';
import { HttpBucket, Refusal, type HttpStoreOptions, type RefusalMeaning } from './http-bucket.js';
import { documentOf, HttpClient, type HttpResponse, type HttpRequest } from './http.js';
import type { GcsLocation } from './location.js';
import { checkListing, checkNameBeginning, checkObjectName, isObjectName } from './names.js';
import {
  ObjectStoreError,
  type GetOptions,
  type ListOptions,
  type ObjectEntry,
  type ObjectOptions,
  type ObjectStore,
  type OldVersion,
  type PutOptions,
} from './types.js';

const namesPerPage = 1000;

interface Item {
  readonly name: string;
  readonly size: string;
  readonly updated: string;
  readonly generation: string;
  /** Only a version that is not the current one has this time. */
  readonly timeDeleted?: string;
  /** Only a soft-deleted object has this time. */
  readonly hardDeleteTime?: string;
}

interface Page {
  readonly kind: string;
  readonly items: readonly Item[];
  readonly nextPageToken: string;
}

export class GcsObjectStore implements ObjectStore {
  readonly description: string;
  /** A page after the first begins with the last name of the page before. */
  readonly pageObjects: number = namesPerPage - 1;
  readonly #random: Random;
  readonly #http = new HttpClient();
  readonly #bucket: HttpBucket;
  readonly #objectsUrl: string;
  readonly #uploadUrl: string;
  /** The prefix of this store's names in the bucket. It is empty or ends with `/`. */
  readonly #namePrefix: string;

  constructor(location: GcsLocation, options: HttpStoreOptions) {
    const { bucket, prefix, endpoint = 'https://storage.googleapis.com' } = location;
    this.description = `gs://${bucket}${prefix === '' ? '' : `/${prefix}`}`;
    this.#random = options.random;
    this.#bucket = new HttpBucket(options, {
      description: this.description,
      endpoint: new URL(endpoint),
      http: this.#http,
      credentials: new AccessTokens(this.#http, options.clock, () =>
        googleTokenRequest(options.clock, options.variables),
      ),
      refusalOf: gcsRefusal,
      verify,
    });
    this.#objectsUrl = `${endpoint}/storage/v1/b/${bucket}/o`;
    this.#uploadUrl = `${endpoint}/upload/storage/v1/b/${bucket}/o`;
    this.#namePrefix = prefix === '' ? '' : `${prefix}/`;
  }

  async putIfAbsent(
    name: string,
    parts: readonly Uint8Array[],
    { signal, isRepair = false }: PutOptions = {},
  ): Promise<'created' | 'exists'> {
    const attempts = this.#bucket.begin(signal);
    checkObjectName(name);
    const resource = JSON.stringify({ name: this.#namePrefix + name, crc32c: checksumOf(parts) });
    return attempts.run(`put ${name}`, async (abortSignal, transfers) => {
      transfers(totalBytes(parts));
      try {
        await this.#bucket.send(this.#upload(resource, parts, isRepair), abortSignal);
        return 'created';
      } catch (error) {
        if (!(error instanceof Refusal) || error.status !== 412 || isRepair) throw error;
        // A policy of the organization refuses with the same status, and nothing is stored then.
        if (await this.#bucket.ask('GET', this.#urlOf(name), abortSignal)) return 'exists';
        throw new ObjectStoreError('UNAVAILABLE', `it was refused, though there is no such object: ${error.message}`);
      }
    });
  }

  async get(name: string, options: GetOptions): Promise<Uint8Array> {
    return this.#bucket.get(name, `${this.#urlOf(name)}?alt=media`, options);
  }

  async list(prefix: string, { signal, after = '', limit }: ListOptions): Promise<ObjectEntry[]> {
    const attempts = this.#bucket.begin(signal);
    checkListing(prefix, after, limit);
    const entries: ObjectEntry[] = [];
    const query = new URLSearchParams({
      prefix: this.#namePrefix + prefix,
      // `startOffset` is inclusive, so the request asks for one extra name.
      startOffset: this.#namePrefix + after,
      maxResults: String(Math.min(limit + 1, namesPerPage)),
      fields: 'kind,items(name,size,updated),nextPageToken',
    });
    for (;;) {
      const { items = [], nextPageToken } = await attempts.run(`list ${prefix}`, (abortSignal) =>
        this.#page(query, abortSignal),
      );
      for (const item of items) {
        const name = item.name.slice(this.#namePrefix.length);
        // Other programs may write to the bucket, so names that are not valid object names are skipped.
        if (name !== after && isObjectName(name))
          entries.push({ name, bytes: Number(item.size), modifiedUnixMs: Date.parse(item.updated) });
      }
      if (!nextPageToken || entries.length >= limit) return entries.slice(0, limit);
      query.set('pageToken', nextPageToken);
    }
  }

  delete(names: readonly string[], { signal }: ObjectOptions = {}): Promise<void> {
    return this.#bucket.deleteAll(names, (name) => this.#urlOf(name), signal);
  }

  async oldVersions(folder: string, { signal }: ObjectOptions = {}): Promise<OldVersion[]> {
    checkNameBeginning('prefix', folder);
    const found: OldVersion[] = [];
    for (const kind of ['versions', 'softDeleted'] as const) {
      for await (const item of this.#itemsOf(folder, kind, signal)) {
        const name = item.name.slice(this.#namePrefix.length);
        if (item.hardDeleteTime !== undefined)
          found.push({ name, keptUntilUnixMs: Date.parse(item.hardDeleteTime), discard: () => Promise.resolve() });
        else if (item.timeDeleted !== undefined)
          found.push({ name, discard: (options) => this.#discardVersion(name, item.generation, options?.signal) });
      }
    }
    return found;
  }

  close(): Promise<void> {
    this.#http.close();
    return Promise.resolve();
  }

  async #page(query: URLSearchParams, signal: AbortSignal): Promise<Partial<Page>> {
    const url = `${this.#objectsUrl}?${query.toString()}`;
    const page = documentOf<Page>(await this.#bucket.send({ method: 'GET', url }, signal));
    // Without this check, any other response would look like an empty bucket.
    if (page.kind !== 'storage#objects') throw new Error('the answer is not a list of objects');
    return page;
  }

  async *#itemsOf(folder: string, kind: 'versions' | 'softDeleted', signal?: AbortSignal): AsyncGenerator<Item> {
    const query = new URLSearchParams({
      prefix: this.#namePrefix + folder,
      [kind]: 'true',
      fields: 'kind,items(name,generation,timeDeleted,hardDeleteTime),nextPageToken',
    });
    for (;;) {
      const page = await this.#bucket.begin(signal).run(`list the old versions in ${folder}`, (abortSignal) =>
        this.#page(query, abortSignal).catch((error: unknown) => {
          // A bucket without a policy of soft delete refuses that list.
          if (kind !== 'softDeleted' || !(error instanceof Refusal) || error.status !== 400) throw error;
        }),
      );
      yield* page?.items ?? [];
      if (!page?.nextPageToken) return;
      query.set('pageToken', page.nextPageToken);
    }
  }

  async #discardVersion(name: string, generation: string, signal: AbortSignal | undefined): Promise<void> {
    await this.#bucket.delete(`an old version of ${name}`, `${this.#urlOf(name)}?generation=${generation}`, signal);
  }

  #urlOf(name: string): string {
    return `${this.#objectsUrl}/${encodeURIComponent(this.#namePrefix + name)}`;
  }

  #upload(resource: string, parts: readonly Uint8Array[], isRepair: boolean): HttpRequest {
    const random = this.#random;
    // If the content happens to contain the boundary, the upload is cut short, fails its checksum, and is retried with
    // a new boundary.
    const boundary = `logboom-${nextIdentity(random).toString(36)}${nextIdentity(random).toString(36)}`;
    const head = (type: string): string => `--${boundary}\r\nContent-Type: ${type}\r\n\r\n`;
    const before = `${head('application/json; charset=UTF-8')}${resource}\r\n${head('application/octet-stream')}`;
    return {
      method: 'POST',
      url: `${this.#uploadUrl}?uploadType=multipart${isRepair ? '' : '&ifGenerationMatch=0'}`,
      headers: { 'content-type': `multipart/related; boundary=${boundary}` },
      body: [Buffer.from(before), ...parts, Buffer.from(`\r\n--${boundary}--\r\n`)],
    };
  }
}

function verify(body: Uint8Array, headers: HttpResponse['headers']): void {
  const stored = /crc32c=([^,\s]+)/.exec(String(headers['x-goog-hash']))?.[1];
  if (stored === undefined || stored === checksumOf([body])) return;
  throw new ObjectStoreError('CORRUPT', `its bytes have the CRC-32C ${checksumOf([body])}, not the stored ${stored}`);
}

/** Returns the CRC-32C in the API's format: four big-endian bytes in base64. */
function checksumOf(parts: readonly Uint8Array[]): string {
  let checksum = 0;
  for (const part of parts) checksum = crc32c(part, checksum);
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(checksum);
  return bytes.toString('base64');
}

const bucketAdvice = 'create the bucket first, or correct its name in the URL; Logboom does not create it';
const roleAdvice =
  'the account needs the role roles/storage.objectUser on the bucket, and a token whose scope may write';

/** Maps the errors of Google Cloud Storage to the error codes of the object store port. */
function gcsRefusal(response: HttpResponse): Refusal {
  const { error } = documentOf<{ error: { message?: string; errors?: { reason?: string }[] } }>(response);
  // The error response to a download is plain text, not JSON.
  const said = error?.message ?? new TextDecoder().decode(response.body?.subarray(0, 300)).trim();
  return new Refusal(response.status, said, meaningOf(response.status, error?.errors?.[0]?.reason ?? '', said));
}

function meaningOf(status: number, reason: string, said: string): RefusalMeaning {
  if (status === 404 && /bucket does not exist/i.test(said))
    return { code: 'INVALID', isTransient: false, advice: bucketAdvice };
  if (status === 404) return { code: 'NOT_FOUND', isTransient: false };
  if (status === 429 || status === 503 || /rateLimitExceeded/i.test(reason))
    return { code: 'UNAVAILABLE', isTransient: true, isThrottled: true };
  // A 400 that mentions CRC32C means that the upload was damaged in transit.
  if (status >= 500 || status === 408 || status === 409 || (status === 400 && /CRC32C/i.test(said)))
    return { code: 'UNAVAILABLE', isTransient: true };
  if (status === 401) return { code: 'DENIED', isTransient: false };
  if (status === 403) return { code: 'DENIED', isTransient: false, advice: roleAdvice };
  return { code: 'INVALID', isTransient: false };
}
