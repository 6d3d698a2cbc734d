import { asLsn, type Lsn } from '../../lib/base/ids.js';
import type { IndexEntry } from '../../lib/base/state-machine.js';
import type { KeyRange, StoreSnapshot } from './common/ordered-store.js';
import type { RecordsSnapshot } from './records/records-store.js';
import {
  type AppliedMark,
  type DatabaseName,
  indexKey,
  logicalIndexKey,
  lsnOfRecordsKey,
} from './common/sealed-values.js';
import type { RecordsEntry, StateHash, StateSnapshot } from './common/types.js';

interface Parts {
  readonly records: RecordsSnapshot;
  readonly index: StoreSnapshot;
  /** The applied mark of the index snapshot. The records snapshot may be ahead of it. */
  readonly mark: AppliedMark;
  /** Verifies a value; throws LogboomError DATA_CORRUPT. */
  readonly open: (database: DatabaseName, key: Uint8Array, sealed: Uint8Array) => Uint8Array;
  /** Converts database errors to state store errors. */
  readonly reading: <Value>(read: Promise<Value>) => Promise<Value>;
  readonly readingNow: <Value>(read: () => Value) => Value;
}

/** A view of both databases at one applied LSN. */
export class PairSnapshot implements StateSnapshot {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get appliedLsn(): Lsn {
    return this.#parts.mark.appliedLsn;
  }
  get stateHash(): StateHash {
    return this.#parts.mark.stateHash;
  }

  async scanRecords(range: { from: Lsn; to: Lsn; limit: number; maxBytes: number }): Promise<RecordsEntry[]> {
    const entries: RecordsEntry[] = [];
    for (const { key, value } of await this.#parts.reading(this.sealedRecords(range))) {
      const lsn = lsnOfRecordsKey(key);
      const content = this.#parts.open('records', key, value);
      if (lsn !== undefined) entries.push({ lsn, value: content });
    }
    return entries;
  }

  getIndex(key: Uint8Array): Uint8Array | undefined {
    const physical = indexKey(key);
    const sealed = this.#parts.readingNow(() => this.#parts.index.get(physical));
    return sealed === undefined ? undefined : this.#parts.open('index', physical, sealed);
  }

  async scanIndex(range: KeyRange): Promise<IndexEntry[]> {
    const physical = { ...range, from: indexKey(range.from), to: indexKey(range.to) };
    const entries = await this.#parts.reading(this.sealedIndex(physical));
    return entries.map(({ key, value }) => ({
      key: logicalIndexKey(key),
      value: this.#parts.open('index', key, value),
    }));
  }

  /** Returns keys and values as stored, without verifying their checksums. */
  sealedRecords(range: { from: Lsn; to: Lsn; limit: number; maxBytes: number }): ReturnType<StoreSnapshot['scan']> {
    const to = asLsn(Math.min(range.to, this.appliedLsn + 1));
    if (range.from >= to) return Promise.resolve([]);
    return this.#parts.records.scan({ ...range, to });
  }

  /** Returns the keys and values in a range of physical keys as stored, without verifying their checksums. */
  sealedIndex(range: KeyRange): ReturnType<StoreSnapshot['scan']> {
    return this.#parts.index.scan(range);
  }

  sealedRecordsAt(lsn: Lsn): Promise<Uint8Array | undefined> {
    return this.#parts.records.get(lsn);
  }

  async close(): Promise<void> {
    await Promise.all([this.#parts.records.close(), this.#parts.index.close()]);
  }
}
