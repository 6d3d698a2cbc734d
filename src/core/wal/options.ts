import { LogboomError } from '../../lib/base/errors.js';
import { mib } from '../../lib/base/units.js';
import { headerBlockBytes } from './segment-format.js';

export interface WalOptions {
  /** The size of a segment file. It may differ from one start to the next. */
  readonly segmentBytes: number;
  /** A commit group ends at about this size. */
  readonly maxGroupBytes: number;
  /** The limit on bytes submitted and not yet durable, over all partitions. At the limit, `canAccept` is false. */
  readonly maxPendingBytes: number;
  /**
   * The size of the cache of newest entries, over all partitions. Entries that are not yet durable are kept even beyond
   * it.
   */
  readonly recentEntriesCacheBytes: number;
  /** The size of the cache of older entries loaded for `entriesInMemory`, over all partitions. */
  readonly loadedEntriesCacheBytes: number;
  /**
   * The memory for the positions of entries in sealed segments, at 8 bytes per entry. Other positions are read from the
   * footers.
   */
  readonly positionBytesMax: number;
  /** The number of dropped segment files kept for reuse; more are deleted. */
  readonly spareSegments: number;
  /** The interval between attempts to create a segment on a full disk. */
  readonly spaceRetryMs: number;
  /**
   * How long hard states that need no sync, and trim points, wait for another write's commit group before they get
   * their own.
   */
  readonly lazySyncDelayMs: number;
  /**
   * The rate at which the next segment is zero-filled, unless appends need it sooner. The fill competes for the disk
   * with commit groups and state store flushes, so a fast fill delays both.
   */
  readonly zeroFillBytesPerSecond: number;
  /**
   * Groups below this size should be written to zero-filled blocks, because the first write to a reserved block makes
   * its sync commit file system metadata too. For larger groups that extra cost is negligible.
   */
  readonly zeroedGroupBytes: number;
  /** The number of segment files that stay open for reading. */
  readonly openFilesMax: number;
}

export const defaultWalOptions: WalOptions = {
  segmentBytes: 64 * mib,
  maxGroupBytes: 4 * mib,
  maxPendingBytes: 32 * mib,
  recentEntriesCacheBytes: 16 * mib,
  loadedEntriesCacheBytes: 32 * mib,
  positionBytesMax: 32 * mib,
  spareSegments: 2,
  spaceRetryMs: 1000,
  lazySyncDelayMs: 50,
  zeroFillBytesPerSecond: 16 * mib,
  zeroedGroupBytes: 256 * 1024,
  openFilesMax: 64,
};

/**
 * Returns the size limit of an entry. With its frame and the partitions' state, an entry must fit into an empty
 * segment.
 */
export function maxEntryBytes(options: WalOptions): number {
  return Math.floor(options.segmentBytes / 2);
}

/** Returns the size limit of the partitions' state at the start of a segment. */
export function maxStateBytes(options: WalOptions): number {
  return Math.floor(options.segmentBytes / 4);
}

/** @throws LogboomError CONFIGURATION_INVALID */
export function checkWalOptions(options: WalOptions): void {
  const invalid = (message: string): never => {
    throw new LogboomError('CONFIGURATION_INVALID', `write-ahead log: ${message}`);
  };
  for (const [name, value] of Object.entries(options) as [string, number][]) {
    if (!Number.isFinite(value) || value < 0) invalid(`${name} is ${value}; it must be a number of 0 or more`);
  }
  const { segmentBytes, maxPendingBytes } = options;
  if (segmentBytes % headerBlockBytes !== 0 || segmentBytes < 4 * headerBlockBytes || segmentBytes > 2 ** 31) {
    invalid(`segmentBytes is ${segmentBytes}; it must be a multiple of ${headerBlockBytes} in [16 KiB, 2 GiB]`);
  }
  if (maxPendingBytes > segmentBytes / 2) {
    // Writes accepted before the disk is found full must fit into the current segment.
    invalid(`maxPendingBytes is ${maxPendingBytes}; it must not exceed half of segmentBytes, ${segmentBytes / 2}`);
  }
}
