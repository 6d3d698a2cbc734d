import type { Lsn } from '../../base/ids.js';
import type { Clock } from '../../base/ports/clock.js';
import type { Crc32 } from '../../base/ports/environment.js';
import type { Logger } from '../../base/ports/logger.js';
import type { MetricLabels, Metrics } from '../../base/ports/metrics.js';
import type { OrderedStoreOptions, OrderedStoreProvider } from './ordered-store.js';

/** Of the files that large records values are in; why these: docs/decisions/0024-large-records-in-blob-files.md. */
export interface BlobSizes {
  /** Smaller values stay in the database. */
  readonly valueBytesMin: number;
  /** A file that has reached it gets no further write. */
  readonly fileBytes: number;
  /** Writes are padded to a multiple of it: at least what the disk may tear. */
  readonly blockBytes: number;
}

/** Sizes of the two databases; why these: docs/decisions/0001-two-databases-a-replica.md. */
export interface StateStoreSizes {
  readonly records: OrderedStoreOptions;
  readonly index: OrderedStoreOptions;
  /** {@link defaultBlobSizes} when not set. */
  readonly blobs?: BlobSizes;
  /** A flush starts by itself before the index memtable holds more; below `index.writeBufferBytes`. */
  readonly indexMemtableBytesMax: number;
  /** Bytes of applied entries that may wait in memory for the databases; above it writes wait. */
  readonly heldBytesMax: number;
  /** How long they wait there for more, to be written together; a second when not set. */
  readonly heldMsMax?: number;
  /** Physical deletions that are carried out without waiting for an idle moment; 1,024 when not set. */
  readonly sweepDeletionsMin?: number;
}

const mebibyte = 1 << 20;
export const defaultBlobSizes: BlobSizes = { valueBytesMin: 16 * 1024, fileBytes: 64 * mebibyte, blockBytes: 4096 };
export const defaultStateStoreSizes: StateStoreSizes = {
  records: { writeBufferBytes: 64 * mebibyte, tableBytes: 64 * mebibyte, blockCacheBytes: mebibyte / 4 },
  index: { writeBufferBytes: 32 * mebibyte, tableBytes: 8 * mebibyte, blockCacheBytes: mebibyte / 4 },
  indexMemtableBytesMax: 24 * mebibyte,
  heldBytesMax: 16 * mebibyte,
};

export interface StateStoreOptions {
  /** Holds `records/` and `index/`; created when it is absent. */
  readonly directory: string;
  readonly provider: OrderedStoreProvider;
  readonly clock: Clock;
  readonly crc32: Crc32;
  readonly logger?: Logger;
  readonly metrics?: Metrics;
  /** Labels of the metrics, such as the partition. */
  readonly labels?: MetricLabels;
  readonly sizes?: StateStoreSizes;
  /** Called with every new persisted LSN, also of flushes that the store starts by itself. */
  readonly onPersisted?: (lsn: Lsn) => void;
  /** Called once, when a write or a flush has failed and the instance is finished: also when nobody waits for it. */
  readonly onFailed?: (error: Error) => void;
}
