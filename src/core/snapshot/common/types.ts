/** The stored form of a partition's snapshot, and this package's input and output types. */
import type { Lsn, NodeId, PartitionId, ReplicaId, Term } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import { mib } from '../../../lib/base/units.js';
import type { ObjectStore } from '../../object-store/types.js';
import type { ConfState } from '../../raft/types.js';
import type { StateHash } from '../../state-store/index.js';

/** The Raft position and state hash of a snapshot, and the replica that takes it. */
export interface SnapshotFacts {
  readonly lsn: Lsn;
  readonly term: Term;
  readonly confState: ConfState;
  readonly stateHash: StateHash;
  readonly replicaId: ReplicaId;
  readonly nodeId: NodeId;
  readonly softwareVersion: string;
}

interface ChunkFacts {
  /** The last part of the object's name: the content's SHA-256 in hex, a dash, and a random suffix. */
  readonly name: string;
  /** The size of the uncompressed content. */
  readonly bytes: number;
  /** The size of the stored object. */
  readonly storedBytes: number;
  readonly entries: number;
}

/** A chunk of records values, in LSN order. */
export interface RecordsChunk extends ChunkFacts {
  readonly kind: 'records';
  readonly firstLsn: Lsn;
  readonly lastLsn: Lsn;
}

/** A chunk of index entries, in key order. */
export interface IndexChunk extends ChunkFacts {
  readonly kind: 'index';
  readonly firstKeyHex: string;
  readonly lastKeyHex: string;
  /** A snapshot with pages keeps the descriptors of segments in chunks of their own, which a later one reuses unread. */
  readonly descriptors?: {
    /** A hash of `DescriptorKeys.describeStreams` for the chunk's keys. */
    readonly stamp: string;
    /** The entries, counted from 1, at which runs of segments with and without local limits begin in turn. */
    readonly tiered: readonly number[];
  };
}

/** A chunk that names the objects of segments. Its ids ascend as text, and not as numbers. */
export interface SegmentPage extends ChunkFacts {
  readonly kind: 'segments';
  readonly firstId: number;
  readonly lastId: number;
  /** The size of all its segments, and of those without a `place`. */
  readonly fileBytes: number;
  readonly localBytes: number;
  /** The ids of those whose place is `missing`. */
  readonly missing: readonly number[];
}

export type ManifestChunk = RecordsChunk | IndexChunk | SegmentPage;

/** What a manifest says about a chunk's entries, apart from their number and size. */
export type ChunkRange<Chunk = ManifestChunk> = Chunk extends ManifestChunk ? Omit<Chunk, keyof ChunkFacts> : never;

export interface Paging {
  /**
   * The `lastId` of the pages whose objects every check of this snapshot looks for. The first moves on with each snapshot. A
   * second has the newest segment.
   */
  readonly audited: readonly number[];
  /** Whether each segment's `place` follows from its stream's limits: none is missing, or on its way back to the disks. */
  readonly isSettled: boolean;
}

/** An object that holds the file of a sealed segment, byte for byte. */
export interface ManifestSegment extends SegmentRef {
  /** The last part of the object's name. */
  readonly name: string;
  /**
   * `remote` means that the repository may have the only copy. `missing` means that it had the only copy, and has lost
   * it. A replica that installs the snapshot fetches only the segments without a `place`.
   */
  readonly place?: 'remote' | 'missing';
}

export interface Manifest extends SnapshotFacts {
  readonly clusterId: string;
  /**
   * The id of the repository to which the manifest was written, set only if it has segments. The id distinguishes a
   * lost object from one that was never copied to a new repository.
   */
  readonly repositoryId?: string;
  readonly partitionId: PartitionId;
  /** The writing node's wall time. Garbage collection keeps the recent and the hourly snapshots by it. */
  readonly createdUnixMs: number;
  /**
   * SHA-256, in hex, over the live index entries in key order, each encoded as in an index chunk. It leaves out
   * the chunks that have `descriptors`.
   */
  readonly digest: string;
  /** Index chunks by key, then records chunks by LSN, then pages; ranges do not overlap. */
  readonly chunks: readonly ManifestChunk[];
  /** The sealed segments that the index names, by ascending id. With `paging` it is empty: see `readAllSegments`. */
  readonly segments: readonly ManifestSegment[];
  /** This is set if pages name the segments. */
  readonly paging?: Paging;
}

/** The fields encoded in a manifest's name. */
export interface ManifestEntry {
  readonly name: string;
  readonly lsn: Lsn;
  readonly term: Term;
}

export interface WrittenSnapshot {
  readonly name: string;
  readonly manifest: Manifest;
  /** Stored bytes of the uploaded chunks and segments, and the manifest. */
  readonly uploadedBytes: number;
  /** Stored bytes of the chunks and segments that already existed. */
  readonly reusedBytes: number;
  /** Whether a reused chunk has batches that were deleted or sealed since. */
  readonly hasDeadRecords: boolean;
}

/** Progress is counted in bytes of content. The total is an estimate that becomes exact at the end. */
export interface SnapshotProgress {
  readonly bytesDone: number;
  readonly bytesTotal: number;
}

export interface SnapshotSizes {
  /** Content size at which a records chunk ends. A single value may be larger. */
  readonly recordsChunkBytes: number;
  /** Average content size of an index chunk. */
  readonly indexChunkBytes: number;
  /** The usual number of segments in a page. Up to this number, a manifest lists them itself. */
  readonly pageSegments: number;
  /** The maximum number of chunks that are compressed, stored or fetched at once. */
  readonly chunksInFlightMax: number;
  /** The maximum content size of the chunks in flight. A single chunk may be larger. */
  readonly bytesInFlightMax: number;
  /** Content bytes imported between two checkpoints, from which an interrupted restore resumes. */
  readonly checkpointBytes: number;
}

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
export interface SnapshotTools extends Omit<Environment, 'disk' | 'metrics'> {
  readonly store: ObjectStore;
  /** The id is undefined until it has been read, and for a snapshot that is not stored. */
  readonly repositoryId?: string;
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
