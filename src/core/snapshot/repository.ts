import { LogboomError, isLogboomError } from '../../lib/base/errors.js';
import { asPartitionId, type PartitionId } from '../../lib/base/ids.js';
import { noLogger } from '../../lib/base/ports/logger.js';
import type { ObjectOptions, ObjectStore } from '../object-store/types.js';
import { PartitionArchive } from './archive.js';
import { corrupt, onObject } from './common/failures.js';
import { jsonChecksum, JsonFieldReader } from './format/fields.js';
import { isClusterId, randomHex, repositoryName } from './format/names.js';
import { defaultGraceMs, defaultSnapshotSizes, type SnapshotOptions, type SnapshotTools } from './common/types.js';

const formatVersion = 1;
const repositoryBytesMax = 64 * 1024;
const documentBytesMax = 16 << 20;

/** A snapshot repository. It has its own id, and holds the snapshots of any number of clusters. */
export class SnapshotRepository {
  /** 128 random bits in hex, written once. It identifies the repository, although a copy has the same id. */
  readonly id: string;
  readonly #tools: SnapshotTools;

  private constructor(id: string, tools: SnapshotTools) {
    this.id = id;
    this.#tools = tools;
  }

  /**
   * Reads the repository's id, or creates one. Processes that create one concurrently all end up with the same id.
   *
   * @throws LogboomError SNAPSHOT_CORRUPT or SNAPSHOT_VERSION_UNSUPPORTED, naming `repository.json`;
   * REPOSITORY_UNAVAILABLE, REPOSITORY_REFUSED
   */
  static async open(options: SnapshotOptions, { signal }: ObjectOptions = {}): Promise<SnapshotRepository> {
    const tools = toolsOf(options);
    const found = await readId(tools, signal);
    if (found !== undefined) return new SnapshotRepository(found, tools);
    const content = encodeRepository(randomHex(tools.random, 4), tools.clock.wallMs());
    const { store } = tools;
    const outcome = await onObject(store, repositoryName, () =>
      store.putIfAbsent(repositoryName, [content], signal === undefined ? {} : { signal }),
    );
    const id = await readId(tools, signal);
    if (id === undefined) throw corrupt(repositoryName, `is not there after it was written (${outcome})`);
    return new SnapshotRepository(id, tools);
  }

  /**
   * Opens an existing repository, and writes nothing. Its id is empty if it has snapshots and no `repository.json`, like
   * a copy that was made for a move.
   *
   * @throws LogboomError as {@link open}, and SNAPSHOT_NOT_FOUND
   */
  static async find(
    options: SnapshotOptions,
    { signal, mayBeEmpty = false }: ObjectOptions & { readonly mayBeEmpty?: boolean } = {},
  ): Promise<SnapshotRepository> {
    const tools = toolsOf(options);
    const id = await readId(tools, signal);
    const repository = new SnapshotRepository(id ?? '', tools);
    const reading = signal === undefined ? {} : { signal };
    if (id !== undefined || (await repository.#hasSnapshots(reading))) return repository;
    if (mayBeEmpty && (await repository.clusters(reading)).length === 0) return repository;
    const { description } = tools.store;
    throw new LogboomError(
      'SNAPSHOT_NOT_FOUND',
      `${description} is not a snapshot repository: it has no ${repositoryName} and no snapshots${await repository.#nearMiss(reading)}`,
      { facts: { repository: description, object: repositoryName } },
    );
  }

  async #hasSnapshots(options: ObjectOptions): Promise<boolean> {
    for (const cluster of await this.clusters(options)) {
      for (const id of await this.partitions(cluster, options))
        if ((await this.partition(cluster, id).manifests(options)).length > 0) return true;
    }
    return false;
  }

  /** Returns advice if the location is one level above or below a repository, and otherwise an empty string. */
  async #nearMiss(options: ObjectOptions): Promise<string> {
    for (const folder of await this.clusters(options)) {
      if (await this.#hasBelow(`${folder}/${repositoryName}`, options))
        return `. Its folder ${folder} is one: add that to the location`;
      if (await this.#hasBelow(`${folder}/manifests/`, options))
        return '. It is the folder of one cluster: give the location above it';
    }
    return '';
  }

  async #hasBelow(prefix: string, options: ObjectOptions): Promise<boolean> {
    const { store } = this.#tools;
    return (await onObject(store, prefix, () => store.list(prefix, { ...options, limit: 1 }))).length > 0;
  }

  partition(clusterId: string, partitionId: PartitionId): PartitionArchive {
    const tools = { ...this.#tools, repositoryId: this.id };
    return new PartitionArchive(tools, clusterId, partitionId, (options) => this.#requireSame(options));
  }

  async #requireSame({ signal }: ObjectOptions): Promise<void> {
    if ((await readId(this.#tools, signal)) === this.id) return;
    throw new LogboomError(
      'REPOSITORY_MISMATCH',
      `${this.description} is no longer the snapshot repository ${this.id}: its ${repositoryName} is gone or has another id`,
      { facts: { repository: this.description } },
    );
  }

  /** Ids of the clusters that have any object in the repository. */
  async clusters(options: ObjectOptions = {}): Promise<string[]> {
    const folders = await foldersBelow(this.#tools.store, '', options);
    return folders.filter(isClusterId);
  }

  hasObjectsOf(clusterId: string, options: ObjectOptions = {}): Promise<boolean> {
    return this.#hasBelow(`${clusterId}/`, options);
  }

  /** The cluster's partitions that have any object in the repository, ascending. */
  async partitions(clusterId: string, options: ObjectOptions = {}): Promise<PartitionId[]> {
    const folders = await foldersBelow(this.#tools.store, `${clusterId}/`, options);
    const ids = folders
      .filter((name) => /^(?:0|[1-9][0-9]{0,9})$/.test(name))
      .map((name) => asPartitionId(Number(name)));
    return ids.sort((one, other) => one - other);
  }

  get description(): string {
    return this.#tools.store.description;
  }

  /** Reads a small cluster-level object, stored beside the partitions. @throws LogboomError SNAPSHOT_NOT_FOUND */
  readDocument(clusterId: string, name: string, options: ObjectOptions = {}): Promise<Uint8Array> {
    const { store } = this.#tools;
    const object = `${clusterId}/${name}`;
    return onObject(store, object, () => store.get(object, { ...options, bytesMax: documentBytesMax }));
  }

  /** Stores a document with put-if-absent. The caller must read it back to learn whether another already existed. */
  async writeDocument(clusterId: string, name: string, bytes: Uint8Array, options: ObjectOptions = {}): Promise<void> {
    const { store } = this.#tools;
    const object = `${clusterId}/${name}`;
    await onObject(store, object, () => store.putIfAbsent(object, [bytes], options));
  }
}

function toolsOf(options: SnapshotOptions): SnapshotTools {
  return {
    ...options,
    logger: options.logger ?? noLogger,
    sizes: { ...defaultSnapshotSizes, ...options.sizes },
    graceMs: options.graceMs ?? defaultGraceMs,
  };
}

/**
 * The folder names directly below a prefix, ascending. Each is found by listing a single object, because a folder may
 * contain millions.
 */
async function foldersBelow(store: ObjectStore, prefix: string, options: ObjectOptions): Promise<string[]> {
  const folders = new Set<string>();
  for (let after = prefix; ;) {
    const [found] = await onObject(store, prefix, () => store.list(prefix, { ...options, after, limit: 1 }));
    if (found === undefined) return [...folders];
    const rest = found.name.slice(prefix.length);
    const slash = rest.indexOf('/');
    if (slash >= 0) folders.add(rest.slice(0, slash));
    // Skip the rest of the folder: `0` sorts directly after `/`.
    after = slash < 0 ? found.name : `${prefix}${rest.slice(0, slash)}0`;
    if (slash >= 0 && folders.size > foldersMax) return [...folders];
  }
}

const foldersMax = 100_000;

async function readId({ store }: SnapshotTools, signal: AbortSignal | undefined): Promise<string | undefined> {
  try {
    const limits = { bytesMax: repositoryBytesMax, ...(signal === undefined ? {} : { signal }) };
    return parseRepository(await onObject(store, repositoryName, () => store.get(repositoryName, limits)));
  } catch (error) {
    if (isLogboomError(error, 'SNAPSHOT_NOT_FOUND')) return undefined;
    if (!isLogboomError(error, 'SNAPSHOT_CORRUPT')) throw error;
    const advice =
      'This file only identifies the repository: put it back as it was, or delete it. A running cluster then needs ' +
      'a rolling restart, and `logboom snapshot adopt-repository`.';
    throw new LogboomError('SNAPSHOT_CORRUPT', `${error.message} (${store.description}). ${advice}`, {
      facts: error.facts,
      cause: error,
    });
  }
}

/** Returns when the repository got its id. @throws LogboomError SNAPSHOT_NOT_FOUND, SNAPSHOT_CORRUPT, REPOSITORY_UNAVAILABLE */
export async function repositoryCreatedUnixMs({ store }: SnapshotTools, signal: AbortSignal): Promise<number> {
  const limits = { bytesMax: repositoryBytesMax, signal };
  const bytes = await onObject(store, repositoryName, () => store.get(repositoryName, limits));
  return JsonFieldReader.parse(repositoryName, bytes).integer('createdUnixMs', 0);
}

export function encodeRepository(id: string, createdUnixMs: number): Uint8Array {
  const fields = { formatVersion, id, createdUnixMs: Math.floor(createdUnixMs) };
  const content = { ...fields, sha256: checksum(fields.id, fields.createdUnixMs) };
  return new TextEncoder().encode(`${JSON.stringify(content, null, 2)}\n`);
}

export function parseRepository(bytes: Uint8Array): string {
  const fields = JsonFieldReader.parse(repositoryName, bytes);
  fields.version('formatVersion', formatVersion);
  const id = fields.text('id', /^[0-9a-f]{32}$/);
  const createdUnixMs = fields.integer('createdUnixMs', 0);
  const stored = fields.text('sha256', /^[0-9a-f]{64}$/);
  fields.end();
  if (stored !== checksum(id, createdUnixMs)) throw corrupt(repositoryName, 'is damaged: its checksum does not match');
  return id;
}

const checksum = (id: string, createdUnixMs: number): string => jsonChecksum({ formatVersion, id, createdUnixMs });
