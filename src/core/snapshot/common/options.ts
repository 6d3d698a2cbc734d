import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Compressor } from '../../../lib/base/ports/compressor.js';
import type { Crc32, Sha256 } from '../../../lib/base/ports/environment.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { Random } from '../../../lib/base/ports/random.js';
import { mib } from '../../../lib/base/units.js';
import type { ObjectStore } from '../../object-store/types.js';
import type { SnapshotSizes } from './types.js';

export const defaultSnapshotSizes: SnapshotSizes = {
  recordsChunkBytes: 8 * mib,
  indexChunkBytes: mib,
  pageSegments: 500,
  chunksInFlightMax: 4,
  bytesInFlightMax: 64 * mib,
  checkpointBytes: 256 * mib,
};

export const defaultGraceMs = 6 * 60 * 60 * 1000;

/** Dependencies shared by all parts of this package. */
export interface SnapshotTools {
  readonly store: ObjectStore;
  /** The id is undefined until it has been read, and for a snapshot that is not stored. */
  readonly repositoryId?: string;
  readonly clock: Clock;
  readonly crc32: Crc32;
  readonly sha256: Sha256;
  readonly compressor: Compressor;
  readonly random: Random;
  readonly logger: Logger;
  readonly sizes: SnapshotSizes;
  /**
   * How long an unreferenced chunk is kept. It must be equal on all nodes that use the repository, because a writer
   * abandons its snapshot after half of it (src/core/snapshot/gc/collector.ts has the proof).
   */
  readonly graceMs: number;
}

export interface SnapshotOptions extends Omit<SnapshotTools, 'logger' | 'sizes' | 'graceMs'> {
  readonly logger?: Logger;
  readonly sizes?: Partial<SnapshotSizes>;
  /** The default is six hours. */
  readonly graceMs?: number;
}
