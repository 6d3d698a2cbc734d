/** The state of one replica: two databases, records and index, that together reflect one prefix of the log. */
import type { Lsn } from '../../../lib/base/ids.js';
import type { IndexEntry, IndexWrite, LogicalView, StateReader } from '../../../lib/base/state-machine.js';

/** Effects of consecutive entries up to and including `appliedLsn`, written atomically. */
export interface AppliedBatch {
  /** The LSNs must ascend, and lie above the previous applied LSN and at or below the new one. */
  readonly records: readonly RecordsWrite[];
  readonly index: readonly IndexWrite[];
  readonly appliedLsn: Lsn;
  readonly stateHash: StateHash;
}

export interface RecordsWrite {
  readonly lsn: Lsn;
  /** The value is the concatenation of these buffers. */
  readonly buffers: readonly Uint8Array[];
  /** The CRC-32 of the value if already known, so that a large value is checksummed once for both hash and store. */
  readonly crc32?: number;
}

/** Rolling hash over the effects of all entries up to the applied LSN: two 32-bit lanes. */
export interface StateHash {
  readonly low: number;
  readonly high: number;
}

export type PurgeStage = 'readers' | 'rewriting';

export interface StateStoreStats {
  /**
   * The bytes added since the start of the last completed flush, as an upper bound on their size in the buffer and the
   * memtables.
   */
  readonly dirtyBytes: number;
  /** The part of `dirtyBytes` that a running or requested flush covers. */
  readonly flushingBytes: number;
  /** The monotonic time of the oldest unflushed write, or undefined if there is none. */
  readonly dirtySinceMs: number | undefined;
  /** Bytes in memory that the databases do not have yet. */
  readonly heldBytes: number;
}

/**
 * A write is part of the state as soon as it is in memory. It reaches the databases slightly later, in a group.
 *
 * Invariant: the index is never durable ahead of the records. Records are written before the index, the applied LSN and
 * the hash, and are also flushed first. A crash may leave records above the applied LSN. They are ignored, and replay
 * writes the same values again.
 */
export interface StateStore extends StateReader {
  readonly appliedLsn: Lsn;
  readonly stateHash: StateHash;
  /** The highest LSN whose effects survive power loss. It never decreases while the store lives in its directory. */
  readonly persistedLsn: Lsn;
  readonly stats: StateStoreStats;
  /**
   * LSNs must ascend. Readers see the effects when the call returns. Returns a promise only if the write buffer is over
   * its limit; it resolves when the buffer has space or the instance has failed.
   *
   * @throws LogboomError STATE_STORE_FAILED: the instance is finished (safety rule
   *   "A failed write is not retried in place"), possibly because an earlier write failed
   */
  write(batch: AppliedBatch): Promise<void> | undefined;
  /**
   * Deletes unreferenced data. This changes neither the logical state nor its hash, and needs no flush.
   *
   * Index deletions are written atomically with deletion requests for their records, in batches of 512, so readers stop
   * seeing both at once. The records are deleted later, after a flush covers the requests. The requests survive a crash
   * in between.
   */
  deletePhysically(deletion: { recordLsns: readonly Lsn[]; index: readonly IndexWrite[] }): Promise<void>;
  /** Reclaims the space of physically deleted values without waiting for more garbage. Call it when disk space is low. */
  reclaim(): Promise<void>;
  /**
   * Resolves when no file holds a value that was physically deleted before the call. The purge waits for open
   * snapshots. Calls must not overlap.
   *
   * @throws LogboomError STATE_STORE_FAILED; DiskError, for example for lack of space, after which the store stays
   *   usable
   */
  purge(onStage?: (stage: PurgeStage) => void): Promise<void>;
  /** Flushes both databases and returns the new persisted LSN. Calls made while one runs share the next. */
  flush(): Promise<Lsn>;
  /**
   * Returns a view as of the applied LSN at the time of the call, unaffected by later writes. Resolves once the
   * databases have that state. The caller must close it.
   */
  snapshot(): Promise<StateSnapshot>;
  /** Reads every value of one snapshot and verifies its checksum; reports progress; returns the corrupt values. */
  verify(
    onProgress?: (done: { values: number; bytes: number }) => void,
    signal?: AbortSignal,
    viewOf?: (state: StateSnapshot) => Promise<LogicalView | undefined>,
  ): Promise<StateStoreVerification>;
  /** Describes a corrupt value that a read has met and that is still stored; undefined if there is none. This reads no others. */
  findCorruption(): Promise<string | undefined>;
  sizeBytes(): Promise<number>;
  /** Flushes first, unless `flush` is false. */
  close(options?: { flush?: boolean }): Promise<void>;
}

/** Reads of a snapshot reject with LogboomError DATA_CORRUPT at the first corrupt value. */
export interface StateSnapshot {
  readonly appliedLsn: Lsn;
  readonly stateHash: StateHash;
  /**
   * Returns the records values with `from <= lsn < to`, up to the applied LSN, ascending; cut at `maxBytes`, but at
   * least one if any exists.
   */
  scanRecords(range: { from: Lsn; to: Lsn; limit: number; maxBytes: number }): Promise<RecordsEntry[]>;
  /** Returns the value of an index key, from memory or the page cache. */
  getIndex(key: Uint8Array): Uint8Array | undefined;
  /** Works like {@link StateReader.scanIndex}. */
  scanIndex(range: { from: Uint8Array; to: Uint8Array; reverse?: boolean; limit: number }): Promise<IndexEntry[]>;
  close(): Promise<void>;
}

export interface RecordsEntry {
  readonly lsn: Lsn;
  readonly value: Uint8Array;
}

export interface StateStoreVerification {
  readonly appliedLsn: Lsn;
  readonly stateHash: StateHash;
  readonly values: number;
  readonly bytes: number;
  /**
   * A digest of the logical content, which is equal on equal replicas at the same applied LSN. With a view, it covers
   * the live index entries and the records that they point to. Without one, it covers everything up to the applied LSN,
   * and so is equal only among replicas that have physically deleted the same values.
   */
  readonly digest: string;
  /** The list is cut off after 1,000 values. */
  readonly damaged: readonly DamagedValue[];
}

export interface DamagedValue {
  readonly database: 'records' | 'index';
  readonly keyHex: string;
  readonly problem: string;
}
