import type { Lsn } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { MetricLabels, Metrics } from '../../../lib/base/ports/metrics.js';
import { mib } from '../../../lib/base/units.js';
import type { Reservations } from '../../disk-space/disk-space.js';
import type { OrderedStoreOptions, OrderedStoreProvider } from './ordered-store.js';

/**
 * Sizes for the blob files, which hold large records values. Rationale:
 * docs/decisions/0024-large-records-in-blob-files.md.
 */
export interface BlobSizes {
  /** Smaller values stay in the database. */
  readonly valueBytesMin: number;
  /** A file that has reached this size gets no further writes. */
  readonly fileBytes: number;
  /** Writes are padded to a multiple of this size. It must be at least the unit that a torn write can corrupt. */
  readonly blockBytes: number;
}

/** Sizes of the two databases. Rationale: docs/decisions/0001-two-databases-a-replica.md. */
export interface StateStoreSizes {
  readonly records: OrderedStoreOptions;
  readonly index: OrderedStoreOptions;
  /** The default is {@link defaultBlobSizes}. */
  readonly blobs?: BlobSizes;
  /** The store flushes before the index memtable exceeds this size. Must be below `index.writeBufferBytes`. */
  readonly indexMemtableBytesMax: number;
  /** Bytes of applied entries that may be buffered for the databases. Above this limit, writers wait. */
  readonly heldBytesMax: number;
  /** How long buffered writes wait to be grouped with later ones. Default: one second. */
  readonly heldMsMax?: number;
  /** This many pending physical deletions are executed without waiting for the store to be idle. Default: 1,024. */
  readonly sweepDeletionsMin?: number;
}

export const defaultBlobSizes: BlobSizes = { valueBytesMin: 16 * 1024, fileBytes: 64 * mib, blockBytes: 4096 };
export const defaultStateStoreSizes: StateStoreSizes = {
  records: { writeBufferBytes: 64 * mib, tableBytes: 64 * mib, blockCacheBytes: mib / 4 },
  index: { writeBufferBytes: 32 * mib, tableBytes: 8 * mib, blockCacheBytes: mib / 4 },
  indexMemtableBytesMax: 24 * mib,
  heldBytesMax: 16 * mib,
};

export interface StateStoreOptions {
  /** The directory that holds `records/` and `index/`. It is created if it is missing. */
  readonly directory: string;
  readonly provider: OrderedStoreProvider;
  readonly clock: Clock;
  readonly crc32: Crc32;
  readonly logger?: Logger;
  readonly metrics?: Metrics;
  /** Labels of the metrics, such as the partition. */
  readonly labels?: MetricLabels;
  readonly sizes?: StateStoreSizes;
  readonly space?: Reservations;
  /** Receives every new persisted LSN, including those of flushes that the store starts by itself. */
  readonly onPersisted?: (lsn: Lsn) => void;
  /** This is called once, when a failed write or flush has ended the instance, even if no caller awaits that operation. */
  readonly onFailed?: (error: Error) => void;
}
