export { needsRestore, onObjectStore } from './common/failures.js';
export { PartitionArchive } from './archive.js';
export { isUnusable, lostManifests, unlessUnusable, withSecondRead } from './read/archived-objects.js';
export type { ChunkSource } from './read/chunk-source.js';
export { CollectionMemory, type UnusedAges } from './gc/collector.js';
export { needsSweep, removeOldVersions, sweep, takeInventory } from './gc/sweep.js';
export { defaultSnapshotSizes, type SnapshotOptions } from './common/types.js';
export {
  hasRemoteSegments,
  isLocal,
  localSnapshotBytes,
  pagesOf,
  manifestChecksum as manifestSha256,
  parseManifest,
  snapshotBytes,
} from './format/manifest.js';
export { PinnedSnapshot } from './write/pinned-snapshot.js';
export { readProgress, removeProgress } from './restore/restore-progress.js';
export { repositoryCreatedUnixMs, SnapshotRepository } from './repository.js';
export { readIndexEntries, readIndexValue, readRecordsEntries } from './read/index-reader.js';
export { copyRemoteSegments } from './restore/remote-copy.js';
export { restoreSnapshot, type RestoreSnapshotParts, type SegmentTarget } from './restore/restorer.js';
export type * from './common/types.js';
export { removeDamaged, verifyArchive, type ArchiveVerification } from './read/verification.js';
export type { WriteSnapshotParts } from './write/writer.js';
export { isLiveEntry } from './common/state-pages.js';
export type { Claim } from './format/claim.js';
export type { StoredClaim } from './write/claims.js';
export { folderLevels, newestLsn, parseSegmentObjectName, restorePlanName } from './format/names.js';
export { pageIndexOf } from './format/segment-page.js';
export { salvageSegments } from './restore/salvaged-segments.js';
