/**
 * An {@link ObjectStore} in a container of Azure Blob Storage, through its REST API.
 *
 * An object is uploaded in one request, which may have 5,000 MiB. An upload in blocks would leave uncommitted ones after
 * a crash, which an erasure could not abort. The store verifies and keeps the MD5 of an upload, and every get of a
 * whole object verifies it again.
 */
import { createHash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { totalBytes } from '../../lib/base/bytes.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import { dayMs } from '../../lib/base/units.js';
import { azureRefusal, pageOf, type BlobItem } from './azure-answers.js';
import { azureAccess } from './azure-credentials.js';
import { HttpBucket, Refusal, type HttpStoreOptions } from './http-bucket.js';
import { HttpClient, type HttpResponse } from './http.js';
import type { AzureLocation } from './location.js';
import { checkListing, checkNameBeginning, checkObjectName, isObjectName } from './names.js';
import { splitIntoChunks } from './parts.js';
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
const hashSliceBytes = 1024 * 1024;

export class AzureObjectStore implements ObjectStore {
  readonly description: string;
  /** A page after the first begins with the last name of the page before. */
  readonly pageObjects: number = namesPerPage - 1;
  readonly #clock: Clock;
  readonly #http = new HttpClient();
  readonly #bucket: HttpBucket;
  readonly #containerUrl: string;
  /** The prefix of this store's names in the container. It is empty or ends with `/`. */
  readonly #namePrefix: string;

  /** @throws ObjectStoreError DENIED if the environment has no usable credentials */
  constructor(location: AzureLocation, options: HttpStoreOptions) {
    const { account, container, prefix } = location;
    const description = `azure://${account}/${container}${prefix === '' ? '' : `/${prefix}`}`;
    const { endpoint, credentials } = azureAccess(location, this.#http, options);
    this.description = description;
    this.#clock = options.clock;
    this.#bucket = new HttpBucket(options, {
      description,
      endpoint: new URL(endpoint),
      http: this.#http,
      credentials,
      refusalOf: azureRefusal,
      verify,
    });
    this.#containerUrl = `${endpoint}/${container}`;
    this.#namePrefix = prefix === '' ? '' : `${prefix}/`;
  }

  async putIfAbsent(
    name: string,
    parts: readonly Uint8Array[],
    { signal, isRepair = false }: PutOptions = {},
  ): Promise<'created' | 'exists'> {
    const attempts = this.#bucket.begin(signal);
    checkObjectName(name);
    const headers = {
      'x-ms-blob-type': 'BlockBlob',
      'content-type': 'application/octet-stream',
      'content-md5': await checksumOf(parts),
      ...(isRepair ? {} : { 'if-none-match': '*' }),
    };
    const request = { method: 'PUT', url: this.#urlOf(name), headers, body: parts } as const;
    return attempts.run(`put ${name}`, async (abortSignal, transfers) => {
      transfers(totalBytes(parts));
      try {
        const { status } = await this.#bucket.send(request, abortSignal);
        if (status !== 201) throw new Error(`the answer (HTTP ${status}) does not say that the blob was created`);
        return 'created';
      } catch (error) {
        if (!isRepair && error instanceof Refusal && ['BlobAlreadyExists', 'ConditionNotMet'].includes(error.said))
          return 'exists';
        throw error;
      }
    });
  }

  get(name: string, options: GetOptions): Promise<Uint8Array> {
    return this.#bucket.get(name, this.#urlOf(name), options);
  }

  async list(prefix: string, { signal, after = '', limit }: ListOptions): Promise<ObjectEntry[]> {
    signal?.throwIfAborted();
    checkListing(prefix, after, limit);
    if (after > prefix && !after.startsWith(prefix)) return [];
    const parameters = {
      // `startFrom` is inclusive, so the request asks for one extra name.
      maxresults: String(Math.min(limit + 1, namesPerPage)),
      ...(after > prefix ? { startFrom: this.#namePrefix + after } : {}),
    };
    const entries: ObjectEntry[] = [];
    for await (const { name, bytes, modifiedUnixMs, isArchived } of this.#itemsOf(prefix, parameters, signal)) {
      // Azurite ignores `startFrom`.
      if (name > after) entries.push({ name, bytes, modifiedUnixMs, ...(isArchived ? { needsRestore: true } : {}) });
      if (entries.length === limit) break;
    }
    return entries;
  }

  delete(names: readonly string[], { signal }: ObjectOptions = {}): Promise<void> {
    return this.#bucket.deleteAll(names, (name) => this.#urlOf(name), signal);
  }

  async oldVersions(folder: string, { signal }: ObjectOptions = {}): Promise<OldVersion[]> {
    checkNameBeginning('prefix', folder);
    const found: OldVersion[] = [];
    // Without versioning, soft delete keeps a replaced blob as a deleted snapshot.
    const items = this.#itemsOf(folder, { include: 'deleted,snapshots,versions' }, signal);
    for await (const { name, oldVersionId, isSoftDeleted, remainingDays: days } of items) {
      if (isSoftDeleted) {
        const until = days === undefined ? {} : { keptUntilUnixMs: this.#clock.wallMs() + (days + 1) * dayMs };
        found.push({ name, ...until, discard: () => Promise.resolve() });
      } else if (oldVersionId !== undefined) {
        const url = `${this.#urlOf(name)}?versionid=${encodeURIComponent(oldVersionId)}`;
        found.push({
          name,
          discard: (options) => this.#bucket.delete(`an old version of ${name}`, url, options?.signal),
        });
      }
    }
    return found;
  }

  close(): Promise<void> {
    this.#http.close();
    return Promise.resolve();
  }

  /** The names of the items are relative to the store's location. */
  async *#itemsOf(prefix: string, parameters: Record<string, string>, signal?: AbortSignal): AsyncGenerator<BlobItem> {
    const maxresults = String(namesPerPage);
    const query = new URLSearchParams({ restype: 'container', comp: 'list', maxresults, ...parameters });
    if (this.#namePrefix + prefix !== '') query.set('prefix', this.#namePrefix + prefix);
    for (;;) {
      const request = {
        method: 'GET',
        url: `${this.#containerUrl}?${query.toString().replaceAll('+', '%20')}`,
      } as const;
      const { items, nextMarker } = await this.#bucket
        .begin(signal)
        .run(`list ${prefix}`, async (abortSignal) => pageOf(await this.#bucket.send(request, abortSignal)));
      for (const item of items) {
        const name = item.name.slice(this.#namePrefix.length);
        // Other programs may write to the container, so names that are not valid object names are skipped.
        if (isObjectName(name)) yield { ...item, name };
      }
      if (nextMarker === undefined) return;
      query.delete('startFrom');
      query.set('marker', nextMarker);
      query.set('maxresults', maxresults);
    }
  }

  /** A valid name has no character that a path must escape. */
  #urlOf(name: string): string {
    return `${this.#containerUrl}/${this.#namePrefix}${name}`;
  }
}

async function verify(body: Uint8Array, { 'content-md5': stored }: HttpResponse['headers']): Promise<void> {
  // A blob that another program has copied in blocks may have no checksum.
  if (typeof stored !== 'string') return;
  const actual = await checksumOf([body]);
  if (actual !== stored)
    throw new ObjectStoreError('CORRUPT', `its bytes have the MD5 ${actual}, not the stored ${stored}`);
}

/** MD5 is slow, so a large object is hashed in slices, between which the node answers its peers. */
async function checksumOf(parts: readonly Uint8Array[]): Promise<string> {
  const hash = createHash('md5');
  for (const slice of splitIntoChunks(parts, hashSliceBytes)) {
    for (const part of slice) hash.update(part);
    await setImmediate();
  }
  return hash.digest('base64');
}
