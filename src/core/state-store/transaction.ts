import { assert } from '../../lib/base/assert.js';
import type { Lsn } from '../../lib/base/ids.js';
import type { Crc32 } from '../../lib/base/ports/environment.js';
import type { IndexWrite, StateReader, StateTransaction } from '../../lib/base/state-machine.js';
import { keyString } from './common/key-strings.js';
import { memtableEntryOverheadBytes } from './common/ordered-store.js';
import { crc32OfAll } from './common/buffers.js';
import { hashEffects } from './state-hash.js';
import type { AppliedBatch, RecordsWrite, StateHash } from './common/types.js';

/** A transaction's base state: the state store, between two writes. */
type AppliedState = Pick<StateReader, 'getIndex' | 'appliedLsn'> & { readonly stateHash: StateHash };

/**
 * The effects of a group of consecutive entries, collected for one {@link AppliedBatch}. Entries of the group see the
 * writes of those before them. The hash is updated per entry, so replicas may group entries differently. Only the last
 * write to each key goes to the store.
 *
 *     begin(lsn) -> apply(lsn, command, transaction) -> end() -> begin(lsn + 1) ... -> finish()
 */
export class ApplyTransaction implements StateTransaction {
  readonly #reader: AppliedState;
  readonly #crc32: Crc32;
  readonly #newest = new Map<string, IndexWrite>();
  readonly #records: RecordsWrite[] = [];
  #entryRecords: RecordsWrite[] = [];
  #entryIndex: IndexWrite[] = [];
  #appliedLsn: Lsn;
  #stateHash: StateHash;
  #open: Lsn | undefined;
  #indexBytes = 0;
  #lookups = 0;

  constructor(reader: AppliedState, crc32: Crc32) {
    this.#reader = reader;
    this.#crc32 = crc32;
    this.#appliedLsn = reader.appliedLsn;
    this.#stateHash = reader.stateHash;
  }

  /** The LSN of the last entry that ended, and the hash after it. */
  get appliedLsn(): Lsn {
    return this.#appliedLsn;
  }
  get stateHash(): StateHash {
    return this.#stateHash;
  }
  /** The approximate memtable bytes of the index writes so far, for deciding when a group is large enough. */
  get indexBytes(): number {
    return this.#indexBytes;
  }
  /** The number of index reads so far, which also limits the size of a group. */
  get lookups(): number {
    return this.#lookups;
  }

  begin(lsn: Lsn): void {
    assert(this.#open === undefined, () => `entry ${lsn} begins while entry ${this.#open} has not ended`);
    assert(lsn > this.#appliedLsn, () => `entry ${lsn} begins after entry ${this.#appliedLsn} was applied`);
    this.#open = lsn;
  }

  end(): void {
    const lsn = this.#openLsn();
    this.#stateHash = hashEffects(this.#stateHash, lsn, this.#entryRecords, this.#entryIndex, this.#crc32);
    this.#records.push(...this.#entryRecords);
    this.#entryRecords = [];
    this.#entryIndex = [];
    this.#appliedLsn = lsn;
    this.#open = undefined;
  }

  getIndex(key: Uint8Array): Uint8Array | undefined {
    this.#lookups += 1;
    if (this.#newest.size > 0) {
      const write = this.#newest.get(keyString(key));
      if (write !== undefined) return write.value;
    }
    return this.#reader.getIndex(key);
  }

  /** Key and value must not change afterwards. */
  putIndex(key: Uint8Array, value: Uint8Array): void {
    this.#write({ key, value });
  }

  deleteIndex(key: Uint8Array): void {
    this.#write({ key, value: undefined });
  }

  #write(write: IndexWrite): void {
    this.#openLsn();
    this.#newest.set(keyString(write.key), write);
    this.#entryIndex.push(write);
    this.#indexBytes += write.key.length + (write.value?.length ?? 0) + memtableEntryOverheadBytes;
  }

  putRecords(...buffers: readonly Uint8Array[]): void {
    const lsn = this.#openLsn();
    assert(this.#entryRecords.length === 0, () => `entry ${lsn} stores a second records value`);
    this.#entryRecords.push({ lsn, buffers, crc32: crc32OfAll(this.#crc32, buffers) });
  }

  /**
   * Ends the transaction and returns the batch for the store. At least one entry must have ended.
   *
   * @param localWrites are not hashed, and have keys that are no part of the replicated state
   */
  finish(localWrites: readonly IndexWrite[] = []): AppliedBatch {
    assert(this.#open === undefined, () => `entry ${this.#open} has not ended`);
    assert(this.#appliedLsn > this.#reader.appliedLsn, () => `no entry after ${this.#reader.appliedLsn} was applied`);
    return {
      records: this.#records,
      index: [...this.#newest.values(), ...localWrites],
      appliedLsn: this.#appliedLsn,
      stateHash: this.#stateHash,
    };
  }

  #openLsn(): Lsn {
    const lsn = this.#open;
    assert(lsn !== undefined, () => 'effects belong to an entry: begin one first');
    return lsn;
  }
}
