import type { Environment } from '../../lib/base/ports/environment.js';
import { FileObjectStore } from './file.js';
import { GcsObjectStore } from './gcs.js';
import { GuardedObjectStore } from './guarded.js';
import type { HttpStoreOptions } from './http-bucket.js';
import {
  urlForms,
  type AzureLocation,
  type FileLocation,
  type GcsLocation,
  type ObjectStoreLocation,
  type S3Location,
} from './location.js';
import { defaultProbePrefix, probeBriefly, probeName, probePutIfAbsent } from './probe.js';
import type { S3Options } from './s3-bucket.js';
import type { S3ObjectStore } from './s3.js';
import { isObjectStoreError, ObjectStoreError, type ObjectOptions, type ObjectStore } from './types.js';

export type ObjectStoreEnvironment = Pick<Environment, 'clock' | 'random' | 'disk' | 'crc32'>;

export interface OpeningOptions extends ObjectOptions {
  /** Opens the store for reading only. The store is not probed and nothing is created in it, so it need not be writable. */
  readonly withoutProbe?: boolean;
  /** See `FileObjectStoreOptions.linkLevels`. */
  readonly linkLevels?: number;
  /** The prefix of the names that the probe uses. */
  readonly probePrefix?: string;
  readonly s3?: Pick<S3Options, 'limits' | 'client'>;
  readonly gcs?: Pick<HttpStoreOptions, 'limits' | 'variables'>;
  readonly azure?: Pick<HttpStoreOptions, 'limits' | 'variables'>;
}

/**
 * Opens a store and verifies that it supports put-if-absent. A store that is too full for the probe is probed before
 * the first put instead.
 *
 * @throws ObjectStoreError INVALID if the store lacks put-if-absent; DENIED or UNAVAILABLE
 */
export async function openObjectStore(
  location: ObjectStoreLocation,
  environment: ObjectStoreEnvironment,
  options: OpeningOptions = {},
): Promise<ObjectStore> {
  const { store, probe } = await makeStore(location, environment, options);
  if (options.withoutProbe === true) return store;
  try {
    await probe(options.signal === undefined ? {} : { signal: options.signal });
    return store;
  } catch (error) {
    if (isObjectStoreError(error, 'FULL')) return guarded(store, () => probe({}), environment, options);
    await store.close();
    throw withAdviceOnGoogle(location, error);
  }
}

/**
 * Opens a store whose reads do not depend on the probe, which runs before the first change.
 *
 * @param options its signal also ends later probes, so it must last as long as the store is used
 */
export async function openGuardedObjectStore(
  location: ObjectStoreLocation,
  environment: ObjectStoreEnvironment,
  options: OpeningOptions & { readonly signal: AbortSignal },
): Promise<GuardedObjectStore> {
  const { store, probe } = await makeStore(location, environment, options);
  const full = (): Promise<void> =>
    probe({ signal: options.signal }).catch((error: unknown) => {
      throw withAdviceOnGoogle(location, error);
    });
  return guarded(store, full, environment, options);
}

function guarded(
  store: ObjectStore,
  full: () => Promise<void>,
  { random }: ObjectStoreEnvironment,
  { probePrefix }: OpeningOptions,
): GuardedObjectStore {
  return new GuardedObjectStore(store, { full, brief: (request) => probeBriefly(store, random, request, probePrefix) });
}

function withAdviceOnGoogle(location: ObjectStoreLocation, error: unknown): unknown {
  if (location.kind !== 's3' || !location.endpoint?.endsWith('.googleapis.com') || !isObjectStoreError(error))
    return error;
  const advice = `Google Cloud Storage has no put-if-absent over the protocol of S3: use gs://${location.bucket}/${location.prefix}`;
  return new ObjectStoreError(error.code, `${error.message} ${advice}`);
}

interface ProbedStore {
  readonly store: ObjectStore;
  readonly probe: (options: ObjectOptions) => Promise<void>;
}

function makeStore(
  location: ObjectStoreLocation,
  environment: ObjectStoreEnvironment,
  options: OpeningOptions,
): ProbedStore | Promise<ProbedStore> {
  switch (location.kind) {
    case 'file':
      return openDirectory(location, environment, options);
    case 's3':
      return makeS3(location, environment, options);
    case 'gcs':
      return makeGcs(location, environment, options);
    case 'azure':
      return makeAzure(location, environment, options);
  }
}

async function openDirectory(
  { directory }: FileLocation,
  environment: ObjectStoreEnvironment,
  options: OpeningOptions,
): Promise<ProbedStore> {
  const onlyRead = options.withoutProbe === true;
  const { linkLevels = 0 } = options;
  await refuseMistyped(directory, environment);
  const store = await FileObjectStore.open({ directory, ...environment, onlyRead, linkLevels }, options);
  const probe = async (request: ObjectOptions): Promise<void> => {
    await store.prepareWrites(request);
    await probePutIfAbsent(store, environment.random, request, options.probePrefix);
  };
  return { store, probe };
}

/** The path up to a part such as `s3:` of a URL that lacks a slash, `host:` of an NFS export, `~` or `$BACKUP`. */
const mistypedPattern = /^.*?\/(~|\$[^/]+|[^/]+:|(?:s3|gs|azure|file):[^/]+)(?=\/|$)/i;

/**
 * Such a location is a valid relative path, so the objects would silently go to the node's own disk. A directory that
 * exists stays in use, because it may hold the only copies.
 */
async function refuseMistyped(directory: string, { disk }: ObjectStoreEnvironment): Promise<void> {
  const [path, part] = mistypedPattern.exec(directory) ?? [];
  if (path === undefined || (await disk.exists(path).catch(() => true))) return;
  throw new ObjectStoreError(
    'INVALID',
    `${directory} looks mistyped, because "${part}" would be the name of a local directory. Write a full path, ` +
      `${urlForms}. If you do mean this directory, create it first.`,
  );
}

function makeGcs(
  location: GcsLocation,
  { clock, random }: ObjectStoreEnvironment,
  options: OpeningOptions,
): ProbedStore {
  const store = new GcsObjectStore(location, { clock, random, ...options.gcs });
  return { store, probe: (request) => probePutIfAbsent(store, random, request, options.probePrefix) };
}

async function makeAzure(
  location: AzureLocation,
  { clock, random }: ObjectStoreEnvironment,
  { azure, probePrefix = defaultProbePrefix }: OpeningOptions,
): Promise<ProbedStore> {
  const { AzureObjectStore } = await import('./azure.js');
  const store = new AzureObjectStore(location, { clock, random, ...azure });
  const probe = async (request: ObjectOptions): Promise<void> => {
    await probePutIfAbsent(store, random, request, probePrefix);
    // An account with a hierarchical namespace now has the probe's folder, and a list that shows a folder is refused.
    await store.list(probePrefix.slice(0, -1), { ...request, limit: 1 });
  };
  return { store, probe };
}

/** Preloads the SDK, for a caller that will open an S3 store later and cannot wait for the import then. */
export async function loadS3(): Promise<void> {
  await import('./s3.js');
}

/** The SDK is loaded on demand, which saves 20 MiB on a node that does not use S3. */
async function makeS3(
  location: S3Location,
  environment: ObjectStoreEnvironment,
  { s3, probePrefix }: OpeningOptions,
): Promise<ProbedStore> {
  const sdk = await import('./s3.js');
  const store = new sdk.S3ObjectStore({ location, ...environment, ...s3 });
  const probe = async (request: ObjectOptions): Promise<void> => {
    await probePutIfAbsent(store, environment.random, request, probePrefix);
    if (!(await takesParts(store, environment, request, probePrefix))) store.avoidParts();
  };
  return { store, probe };
}

/**
 * A multipart upload needs a put-if-absent of its own, which older gateways of Ceph lack. And an erasure must be able to
 * find the parts that a killed node has left.
 */
async function takesParts(
  store: S3ObjectStore,
  { random }: ObjectStoreEnvironment,
  request: ObjectOptions,
  prefix: string | undefined,
): Promise<boolean> {
  try {
    await probePutIfAbsent(store.inParts(), random, request, prefix);
    return await store.listsUploads(probeName(random, prefix), request).catch((error: unknown) => {
      // Only an erasure needs the permission to list uploads, and it asks for it.
      if (!isObjectStoreError(error, 'DENIED')) throw error;
      return true;
    });
  } catch (error) {
    if (!isObjectStoreError(error, 'INVALID') && !isObjectStoreError(error, 'NOT_FOUND')) throw error;
    return false;
  }
}
