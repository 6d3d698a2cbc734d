/** Reads the WAL of a stopped node, and changes no byte of it. */
import { asLsn, type PartitionId } from '../../lib/base/ids.js';
import { withoutWrites } from '../../lib/base/ports/read-only-disk.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { noMetrics } from '../../lib/base/ports/metrics.js';
import { EntryReader } from './entry-reader.js';
import type { PartitionState } from './frame.js';
import { walMetrics } from './metrics.js';
import { defaultWalOptions } from './options.js';
import { recoverWal, type RecoveredLog } from './recovery.js';
import { OpenSegments } from './segment.js';
import { PositionMemory } from './segment-index.js';
import type { StoredEntries } from './types.js';

export type StoppedLog = PartitionState & StoredEntries;

export interface StoppedWal {
  readonly logs: ReadonlyMap<PartitionId, StoppedLog>;
  close(): Promise<void>;
}

/** @throws LogboomError WAL_CORRUPT, DATA_DIRECTORY_MISMATCH; DiskError */
export async function readStoppedWal(environment: Environment, directory: string): Promise<StoppedWal> {
  const { openFilesMax, positionBytesMax, segmentBytes } = defaultWalOptions;
  const disk = withoutWrites(environment.disk);
  const openSegments = new OpenSegments(disk, openFilesMax);
  const positions = new PositionMemory(positionBytesMax);
  const reader = new EntryReader(environment, openSegments, positions, walMetrics(noMetrics));
  const logOf = (id: PartitionId, { state, index }: RecoveredLog): StoppedLog => ({
    ...state,
    oldestLsn: index.empty ? asLsn(state.lastLsn + 1) : index.first,
    durableLsn: state.lastLsn,
    async read(from, to, maxBytes) {
      const { segment, section } = index.sectionOf(from);
      while (!section.resident) await reader.loadPositions(id, segment, section);
      return reader.read(id, index, { from, to, maxBytes });
    },
  });
  try {
    const { partitions } = await recoverWal(
      { ...environment, disk },
      { openSegments, positions },
      directory,
      segmentBytes,
    );
    return { logs: new Map([...partitions].map(([id, log]) => [id, logOf(id, log)])), close: () => openSegments.end() };
  } catch (error) {
    await openSegments.end();
    throw error;
  }
}
