/**
 * The interface of the state that a partition replicates. `streams` is one state machine, `metadata` another; the
 * partition processor runs either. A state machine is deterministic: equal entries in equal order give equal writes,
 * results and hash on every replica.
 */
import { LogboomError } from './errors.js';
import type { Lsn } from './ids.js';
import type { SegmentRef } from './ports/segment-codec.js';

/** A write to the index database. An undefined `value` deletes the key. */
export interface IndexWrite {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

/** Reads the applied state. Values come without their checksum, which was verified. */
export interface StateReader {
  /** The highest LSN whose effects these reads show. */
  readonly appliedLsn: Lsn;
  /** Reads an index key synchronously, from memory or the page cache. Use this for a few keys per entry, not for scans. */
  getIndex(key: Uint8Array): Uint8Array | undefined;
  /** Returns a recently written value without disk access. Undefined does not mean that the key is absent. */
  recentIndex?(key: Uint8Array): Uint8Array | undefined;
  /** Returns at most `limit` entries with `from <= key < to`, in ascending order unless `reverse` is set. */
  scanIndex(range: { from: Uint8Array; to: Uint8Array; reverse?: boolean; limit: number }): Promise<IndexEntry[]>;
  /** Returns the records value stored under each LSN, or undefined where there is none. */
  getRecords(lsns: readonly Lsn[]): Promise<(Uint8Array | undefined)[]>;
}
export interface IndexEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/**
 * The effects of the entries being applied. Reads see the writes made before them in the same transaction. All effects
 * of an entry become visible and durable together, with its LSN.
 */
export interface StateTransaction {
  getIndex(key: Uint8Array): Uint8Array | undefined;
  putIndex(key: Uint8Array, value: Uint8Array): void;
  deleteIndex(key: Uint8Array): void;
  /**
   * Stores the records value of the current entry under its LSN. The value is passed in parts, so that callers need not
   * concatenate a large one. The bytes must not change afterwards.
   */
  putRecords(...parts: readonly Uint8Array[]): void;
}

/** Work that follows from applied entries but is not part of the state: deleting unreferenced data. */
export interface PhysicalDeletion {
  /** Records values that no index entry points to any more. */
  readonly recordLsns: readonly Lsn[];
  readonly index: readonly IndexWrite[];
}

export interface StateMachine<Result> {
  /** Builds the in-memory state from the stored state. Runs before the first apply, and again after a store is reopened. */
  load(reader: StateReader): Promise<void>;
  /**
   * Applies one entry. Never throws for bad commands: it returns a result that says so, and changes nothing. An
   * {@link InvariantViolation} stops the partition.
   *
   * @param command the entry's data, which is not copied and may be passed to `putRecords`
   */
  apply(lsn: Lsn, command: Uint8Array, transaction: StateTransaction): Result;
  /** Returns the wall time with which the leader stamped a command. Without one, the time of the apply is used. */
  timeOf?(command: Uint8Array): number | undefined;
  /**
   * Returns index writes that are local to the replica and outside the state hash. The caller stores them together with the
   * group of entries that ends at `appliedLsn`, behind the group's own writes and before `publish`.
   */
  localWrites?(appliedLsn: Lsn): readonly IndexWrite[];
  /**
   * Makes the applied effects visible to readers, and is called once they are in the store. Returns the notification
   * keys that changed since the last call, such as stream ids, so that waiting readers can be woken.
   */
  publish(): Iterable<number>;
  /**
   * Returns a filter for the replicated part of a stored state, which excludes replica-local data and leftovers that
   * await physical deletion. The view reflects `state` itself, regardless of later applies. It covers only the state
   * machine's index keys, from 0x10 on.
   */
  logicalView(state: StateScan): Promise<LogicalView>;
  /** Describes the published segments. The cost follows what has changed since the LSN. */
  sealedSummary?(sinceLsn: Lsn): SealedSummary;
}

/** One consistent stored state, which does not change. */
export interface StateScan {
  /** Returns at most `limit` entries with `from <= key < to`, in ascending order unless `reverse` is set. */
  scanIndex(range: { from: Uint8Array; to: Uint8Array; reverse?: boolean; limit: number }): Promise<IndexEntry[]>;
}

/** An earlier state, as a base and the commands that lead from it to that state. The two sequences can be iterated once. */
export interface PastState {
  readonly baseLsn: Lsn;
  /** The live index entries of the base, some at a time. */
  readonly index: AsyncIterable<readonly IndexEntry[]> | readonly never[];
  /** Returns a records value of the base. Calls must not overlap, and are fastest in LSN order. */
  getRecords(lsn: Lsn): Promise<Uint8Array | undefined>;
  /** The state machine's entries in LSN order, some at a time. */
  readonly commands: AsyncIterable<readonly { readonly lsn: Lsn; readonly data: Uint8Array }[]>;
}

export interface NamedSegment extends SegmentRef {
  /** The LSN that sealed the segment, if the user allows it to be tiered to the repository. */
  readonly tieredLsn?: number;
}

/** The sealed segments of a state that have a file, and how the state differs from an earlier one. */
export interface SealedSummary {
  readonly count: number;
  readonly fileBytes: number;
  readonly sinceLsn: Lsn;
  /** The ranges of keys in which descriptors were written or replaced above `sinceLsn`; undefined if they are too many. */
  readonly written: readonly { readonly first: Uint8Array; readonly last: Uint8Array }[] | undefined;
}

/** The keys with `from <= key < to` hold the descriptors of segments, and point to no records. */
export interface DescriptorKeys {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  /**
   * Returns a text that changes whenever `isLive` or `segmentOf` changes for an entry from `first` to `last` that stays as it
   * was written.
   */
  describeStreams(first: Uint8Array, last: Uint8Array): Promise<string>;
}

/** The replicated part of a state, which is equal on all replicas regardless of their physical deletions. */
export interface LogicalView {
  /** No key from this one on is live. */
  readonly endKey?: Uint8Array;
  readonly descriptors?: DescriptorKeys;
  /** Whether an index entry is part of the state. */
  isLive(key: Uint8Array, value: Uint8Array): boolean;
  /**
   * Returns the LSN of the records value that a live entry points to. That value must exist, and no other live entry
   * points to it.
   */
  recordsLsn(key: Uint8Array, value: Uint8Array): Lsn | undefined;
  /** Estimates the size of the records value that an entry points to. */
  recordsBytes(key: Uint8Array, value: Uint8Array): number;
  /** Returns the sealed segment that a live entry names. Any copy of the state needs that file too. */
  segmentOf(key: Uint8Array, value: Uint8Array): NamedSegment | undefined;
  /**
   * For an entry that names a segment, returns the index key that a replica deletes first once it has the file. While
   * that key exists, the replica has all the records.
   */
  firstReleasedKey?(key: Uint8Array, value: Uint8Array): Uint8Array;
  /**
   * Returns the index key that owns a records value. The value is live if that entry exists, is live and points to it.
   *
   * @throws LogboomError DATA_CORRUPT
   */
  ownerOf(lsn: Lsn, records: Uint8Array): Uint8Array;
}

/** The view of a machine that stores no records and leaves nothing behind. */
export const indexOnlyView: LogicalView = {
  isLive: () => true,
  recordsLsn: () => undefined,
  recordsBytes: () => 0,
  segmentOf: () => undefined,
  ownerOf(lsn) {
    throw new LogboomError('DATA_CORRUPT', `there is a records value at LSN ${lsn} in a state that has none`);
  },
};
