import { assert } from '../../lib/base/assert.js';
import { asLsn, type Lsn } from '../../lib/base/ids.js';
import type { Crc32 } from '../../lib/base/ports/environment.js';
import type { IndexEntry, StateScan } from '../../lib/base/state-machine.js';
import { defaultStateStoreSizes, type StateStoreOptions } from './common/options.js';
import type { KeyRange, OrderedStore, StoreOperation } from './common/ordered-store.js';
import { RecordsStore } from './records/records-store.js';
import {
  corruptValue,
  encodeMark,
  indexKey,
  logicalIndexKey,
  markKey,
  seal,
  unsealed,
} from './common/sealed-values.js';
import type { RecordsEntry, StateHash } from './common/types.js';

/**
 * Builds a state store from a snapshot, in an empty directory or one with an interrupted import of the same snapshot.
 * Until `finish` resolves the store has no applied mark, and opening rejects an index without one. Writes, flushes and
 * scans reject with StoreFailure; the caller then closes it.
 */
export class StateImport implements StateScan {
  readonly #directory: string;
  readonly #records: RecordsStore;
  readonly #index: OrderedStore;
  readonly #crc32: Crc32;
  #lastRecordsLsn: Lsn;

  private constructor(
    directory: string,
    stores: { records: RecordsStore; index: OrderedStore },
    crc32: Crc32,
    lastRecordsLsn: Lsn,
  ) {
    this.#directory = directory;
    this.#records = stores.records;
    this.#index = stores.index;
    this.#crc32 = crc32;
    this.#lastRecordsLsn = lastRecordsLsn;
  }

  /** @param options.lastRecordsLsn the last records LSN that an earlier attempt imported and flushed */
  static async begin(
    options: Pick<StateStoreOptions, 'directory' | 'provider' | 'crc32' | 'sizes'> & { lastRecordsLsn?: Lsn },
  ): Promise<StateImport> {
    const { directory, provider, crc32, sizes = defaultStateStoreSizes, lastRecordsLsn = asLsn(0) } = options;
    const records = await RecordsStore.open(options);
    try {
      const index = await provider.open(`${directory}/index`, sizes.index);
      return new StateImport(directory, { records, index }, crc32, lastRecordsLsn);
    } catch (error) {
      await records.close();
      throw error;
    }
  }

  /** The highest LSN of a records value that was imported; 0 when there is none. */
  get lastRecordsLsn(): Lsn {
    return this.#lastRecordsLsn;
  }

  /** LSNs must ascend across all calls, so that tables do not overlap and are written only once. */
  async putRecords(entries: readonly RecordsEntry[]): Promise<void> {
    const writes = entries.map(({ lsn, value }) => {
      assert(lsn > this.#lastRecordsLsn, () => `records of LSN ${lsn} are imported after ${this.#lastRecordsLsn}`);
      this.#lastRecordsLsn = lsn;
      return { lsn, buffers: [value] };
    });
    await this.#records.put(writes);
  }

  async putIndex(entries: readonly IndexEntry[]): Promise<void> {
    await this.#index.write(entries.map(({ key, value }) => this.#put(indexKey(key), value)));
  }

  /** @throws LogboomError DATA_CORRUPT */
  getIndex(key: Uint8Array): Uint8Array | undefined {
    const physical = indexKey(key);
    const sealed = this.#index.get(physical);
    return sealed === undefined ? undefined : this.#open(physical, sealed);
  }

  /** Scans the index imported so far. Rejects with LogboomError DATA_CORRUPT at the first corrupt value. */
  async scanIndex(range: KeyRange): Promise<IndexEntry[]> {
    const physical = { ...range, from: indexKey(range.from), to: indexKey(range.to) };
    const entries = await this.#index.scan(physical);
    return entries.map(({ key, value }) => ({ key: logicalIndexKey(key), value: this.#open(key, value) }));
  }

  /** Makes everything imported so far durable. */
  async flush(): Promise<void> {
    await this.#records.flush();
    await this.#index.flush();
  }

  /** Makes the store durable and closes it. It can then be opened or moved like any state store. */
  async finish({ appliedLsn, stateHash }: { appliedLsn: Lsn; stateHash: StateHash }): Promise<void> {
    const lastRecordsLsn = this.#lastRecordsLsn;
    assert(lastRecordsLsn <= appliedLsn, () => `records of LSN ${lastRecordsLsn} in a snapshot of ${appliedLsn}`);
    await this.flush();
    await this.#index.write([this.#put(markKey, encodeMark({ appliedLsn, stateHash, lastRecordsLsn }))]);
    await this.#index.flush();
    await this.close();
  }

  /** Closes the databases, whether the import is finished or abandoned. */
  async close(): Promise<void> {
    await Promise.all([this.#records.close(), this.#index.close()]);
  }

  #put(key: Uint8Array, value: Uint8Array): StoreOperation {
    return { type: 'put', key, value: seal(this.#crc32, key, value) };
  }

  #open(key: Uint8Array, sealed: Uint8Array): Uint8Array {
    const value = unsealed(this.#crc32, key, sealed);
    if (value === undefined) throw corruptValue('index', this.#directory, key);
    return value;
  }
}
