/**
 * A store that is always read, and is changed only while its put-if-absent is known to work. A change that finds the probe
 * not passed runs it. A store that is too full for the probe still takes deletions, which free space.
 */
import { abortable } from '../../lib/async/abort.js';
import {
  isObjectStoreError,
  type DeleteOptions,
  type GetOptions,
  type ListOptions,
  type ObjectEntry,
  type ObjectOptions,
  type ObjectStore,
  type PutOptions,
} from './types.js';

export interface Probes {
  readonly full: () => Promise<void>;
  /** This one is cheap, and notices a store that has begun to ignore the condition. */
  readonly brief: (options: ObjectOptions) => Promise<void>;
}

export class GuardedObjectStore implements ObjectStore {
  readonly description: string;
  readonly pageObjects?: number;
  readonly describe?: NonNullable<ObjectStore['describe']>;
  readonly unfinished?: NonNullable<ObjectStore['unfinished']>;
  readonly oldVersions?: NonNullable<ObjectStore['oldVersions']>;
  readonly #store: ObjectStore;
  readonly #probes: Probes;
  /** The full probe that is in progress or has passed. */
  #probed: Promise<void> | undefined;

  constructor(store: ObjectStore, probes: Probes) {
    this.description = store.description;
    if (store.pageObjects !== undefined) this.pageObjects = store.pageObjects;
    // Callers tell what a store can do by the methods that it has.
    if (store.describe) this.describe = store.describe.bind(store);
    if (store.unfinished) this.unfinished = store.unfinished.bind(store);
    if (store.oldVersions) this.oldVersions = store.oldVersions.bind(store);
    this.#store = store;
    this.#probes = probes;
  }

  /** Tests the store now. If it no longer has put-if-absent, it takes no changes until the full probe passes again. */
  async probe(options: ObjectOptions = {}): Promise<void> {
    const isFirst = this.#probed === undefined;
    await this.#passProbe(options);
    if (isFirst) return;
    await this.#probes.brief(options).catch((error: unknown) => {
      if (isObjectStoreError(error, 'INVALID')) this.#probed = undefined;
      throw error;
    });
  }

  async putIfAbsent(
    name: string,
    parts: readonly Uint8Array[],
    options: PutOptions = {},
  ): Promise<'created' | 'exists'> {
    try {
      await this.#passProbe(options);
    } catch (error) {
      // A put of an existing object needs no space and changes nothing, so it may go on without the probe.
      if (!isObjectStoreError(error, 'FULL') || !(await this.#isThere(name, options))) throw error;
    }
    return this.#store.putIfAbsent(name, parts, options);
  }

  get(name: string, options: GetOptions): Promise<Uint8Array> {
    return this.#store.get(name, options);
  }

  list(prefix: string, options: ListOptions): Promise<ObjectEntry[]> {
    return this.#store.list(prefix, options);
  }

  async delete(names: readonly string[], options: DeleteOptions = {}): Promise<void> {
    await this.#passProbe(options).catch((error: unknown) => {
      if (!isObjectStoreError(error, 'FULL')) throw error;
    });
    return this.#store.delete(names, options);
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  /** Concurrent callers share one probe. */
  #passProbe({ signal }: ObjectOptions): Promise<void> {
    return abortable(signal, () => {
      this.#probed ??= this.#probes.full().catch((error: unknown) => {
        this.#probed = undefined;
        throw error;
      });
      return this.#probed;
    });
  }

  async #isThere(name: string, options: ObjectOptions): Promise<boolean> {
    const [first] = await this.#store.list(name, { ...options, limit: 1 });
    return first?.name === name;
  }
}
