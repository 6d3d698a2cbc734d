/** The interfaces of archives: to the exports that write them, and to their readers. */
import type { CallContext } from '../../../server/api/index.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import type { ObjectStore } from '../../../core/object-store/index.js';
import type { QueryBatch, SeqRange, TimeRange } from '../../query/common/records.js';
import type { StreamFork } from '../../../core/streams/index.js';
import type { FileSpec } from '../files/types.js';

/** How far one shard is exported: every object below `nextSeq` is stored. */
export interface ExportedShard {
  readonly epoch: number;
  readonly nextSeq: number;
  /** The stream's forks. If none are given, they are taken from the index, which outlives the stream. */
  readonly forks?: readonly StreamFork[] | undefined;
  /**
   * The ranges that were deleted before they were exported. The index cannot distinguish them from old objects that
   * have expired.
   */
  readonly gaps?:
    readonly { readonly epoch: number; readonly fromSeq: number; readonly toSeq?: number | undefined }[] | undefined;
}

/** An export, as of one moment. */
export interface ExportedTopic {
  readonly name: string;
  readonly topic: string;
  readonly location: string;
  readonly spec: FileSpec;
  /**
   * There is one item for each shard of the topic. A shard of which nothing is exported yet has its present epoch, and
   * any `nextSeq`.
   */
  readonly shards: readonly ExportedShard[];
  /** Opens the store at the export's location. The store is shared, so the caller must not close it. */
  store(): Promise<ObjectStore>;
}

/** control/catalog.ts implements this interface. Both methods work on any node. */
export interface ExportCatalog {
  /** @throws LogboomError when there is no such export, or none that the caller may see */
  get(name: string, context: CallContext): Promise<ExportedTopic>;
  ofTopic(topic: string, context: Pick<CallContext, 'caller' | 'signal'>): Promise<readonly ExportedTopic[]>;
}

export interface FeedOptions {
  /** Restricts the feed to these records. */
  readonly seqs?: SeqRange;
  /**
   * Is called for records that were never exported, or whose object is missing or damaged. Without this callback such
   * records fail the feed.
   */
  readonly onGap?: (gap: SeqRange, cause: LogboomError) => void;
}

/** One shard of an archive, with the end that it had when the archive was opened. */
export interface ArchivedShard extends SeqRange {
  readonly shard: number;
  readonly epoch: number;
  /**
   * Yields batches in the stored form, by seq, a few MiB of text at a time. A filter and erasures leave holes between
   * batches.
   *
   * @param time only narrows the feed: pieces that cannot have an event time in it may be left out
   * @throws LogboomError ARCHIVE_INCOMPLETE, ARCHIVE_CORRUPT, ARCHIVE_UNAVAILABLE, ARCHIVE_REFUSED
   */
  batches(time?: TimeRange, options?: FeedOptions): AsyncIterable<readonly QueryBatch[]>;
}

export interface Archive {
  readonly topic: string;
  /** The export's filter, which is empty if the archive has every record as it was appended. */
  readonly filter: string;
  /** Whether it has files of a topic of the same name that no longer exists. */
  readonly hasEarlierTopic: boolean;
  /** The shards of earlier topics of the same name come first, so a shard's number may repeat. */
  readonly shards: readonly ArchivedShard[];
}

/** The interface through which SQL reads archives. */
export interface Archives {
  /**
   * Checks that the caller may read the export's topic. Reading ends with `context.signal`.
   *
   * @throws LogboomError PERMISSION_DENIED, and as `ExportCatalog.get`
   */
  open(name: string, context: CallContext): Promise<Archive>;
}
