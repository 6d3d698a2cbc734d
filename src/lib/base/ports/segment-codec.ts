/** Writes and reads the content of sealed segments, off the main thread. docs/formats/segments.md has the layout. */
import type { Codec } from './compressor.js';

/** Identifies one immutable file permanently. */
export interface SegmentRef {
  /** The LSN of the entry that began the segment. */
  readonly id: number;
  /** The hash of the whole file, in hex. */
  readonly sha256: string;
  readonly fileBytes: number;
}

/** A sealed file, with its place in the log and in its stream. */
export interface PlacedSegment extends SegmentRef {
  readonly streamId: number;
  /** The LSN of the entry that sealed the segment. Within that entry itself, the value is 0. */
  readonly sealLsn: number;
  readonly fromSeq: number;
  /** The seq after the segment's last record. */
  readonly toSeq: number;
}

/** The stored metadata of a batch. */
export interface BatchHeader {
  readonly lsn: number;
  readonly firstSeq: number;
  readonly recordCount: number;
  /** The append time as it was stored, without any time reset applied. */
  readonly appendTimeMs: number;
  readonly codec: Codec;
  readonly uncompressedBytes: number;
  /** The checksum of the RecordSet. */
  readonly contentCrc: number;
  /** The size of the payload as it was sent. Retention continues to count this size after sealing. */
  readonly storedBytes: number;
  readonly producer: (SegmentProducer & { readonly firstRecordNumber: number }) | undefined;
}

export interface SegmentProducer {
  readonly id: string;
  readonly epoch: number;
  /**
   * The LSN of the entry that created the producer's state, which distinguishes it from an earlier producer with the
   * same id.
   */
  readonly lsn: number;
}

export interface TailBatch {
  readonly header: BatchHeader;
  readonly payload: Uint8Array;
}

/** The cost of loading a batch and of a record's entries in the columns, expressed in bytes of text. */
const weights = { batch: 256, record: 16 };

export const weightOf = (batch: Pick<BatchHeader, 'uncompressedBytes' | 'recordCount'>): number =>
  batch.uncompressedBytes + weights.batch + weights.record * batch.recordCount;

/** A build holds the payloads too, and a zstd frame may be padded to any size. */
export const loadWeightOf = (batch: Parameters<typeof weightOf>[0], payload: Uint8Array): number =>
  Math.max(weightOf(batch), payload.length);

/** The metadata that a search needs without opening the file. */
export interface SearchFacts {
  /** The version of the parts that are derived from the records. A release with another version does not search them. */
  readonly version: number;
  readonly blockBytes: number;
  readonly blockCount: number;
  readonly weight: number;
  /** The least and the greatest event time. */
  readonly minNanos: bigint;
  readonly maxNanos: bigint;
}

export interface SegmentLayout {
  readonly topic: string;
  /** Undefined requests a plain file, which holds the unchanged payloads and no searchable columns. */
  readonly blockBytes: number | undefined;
  /** The `version` of the search facts, to build an existing file again or one that older nodes can search. The newest by default. */
  readonly searchVersion?: number | undefined;
}

export interface BuiltSegment {
  readonly bytes: Uint8Array;
  /** This is undefined for a plain file. The codec also writes one for batches that do not suit columns. */
  readonly search: SearchFacts | undefined;
}

export interface SegmentDraft {
  /** The batches must be consecutive, across calls too. The draft copies the data that it needs. */
  add(batches: readonly TailBatch[]): void;
  /**
   * Builds the file, and checks that every batch can be read back. The same batches, layout and id give the same bytes.
   * A draft is finished once.
   *
   * @throws LogboomError DATA_CORRUPT, WORKER_FAILED; the signal's reason
   */
  finish(id: number, signal: AbortSignal): Promise<BuiltSegment>;
}

/** The headers of a segment's batches, as one array for each field. */
export interface BatchTable {
  /** The first seq of each batch, followed by the end of the segment. */
  readonly firstSeqs: Float64Array;
  /** The stored bytes that precede each batch in the segment, followed by the total. */
  readonly bytesBefore: Float64Array;
  readonly lsns: Float64Array;
  readonly appendTimesMs: Float64Array;
  readonly codecs: Uint8Array;
  readonly uncompressedBytes: Uint32Array;
  readonly contentCrcs: Uint32Array;
  /** Each batch's index into `producers`, counted from 1. A batch without a producer has 0. */
  readonly producerNumbers: Uint32Array;
  readonly firstRecordNumbers: Float64Array;
  readonly producers: readonly SegmentProducer[];
}

export function headerAt(table: BatchTable, index: number): BatchHeader {
  const firstSeq = table.firstSeqs[index] as number;
  const producer = table.producers[(table.producerNumbers[index] as number) - 1];
  return {
    lsn: table.lsns[index] as number,
    firstSeq,
    recordCount: (table.firstSeqs[index + 1] as number) - firstSeq,
    appendTimeMs: table.appendTimesMs[index] as number,
    codec: table.codecs[index] as Codec,
    uncompressedBytes: table.uncompressedBytes[index] as number,
    contentCrc: table.contentCrcs[index] as number,
    storedBytes: (table.bytesBefore[index + 1] as number) - (table.bytesBefore[index] as number),
    producer: producer && {
      id: producer.id,
      epoch: producer.epoch,
      lsn: producer.lsn,
      firstRecordNumber: table.firstRecordNumbers[index] as number,
    },
  };
}

export interface PayloadsWanted {
  /** The indexes of batches in the table, in any order. */
  readonly indexes: readonly number[];
  /**
   * Whether to compress the payloads to about their original size, for the network. Otherwise a zstd frame may be
   * uncompressed.
   */
  readonly isCompact: boolean;
}

export interface PayloadsRead extends PayloadsWanted {
  /** The path of the stream's next file, for prefetching near the end of this one. The file need not be readable. */
  readonly next?: string | undefined;
}

export interface SegmentPayloadsWanted extends PayloadsWanted {
  /** Returns the stream's segment at this signed distance, for prefetching, if readers would need it. */
  readonly neighbour?: (distance: number) => PlacedSegment | undefined;
  /** Counts the objects that are fetched for this reader. */
  readonly usage?: ColdUsage | undefined;
}

export interface FetchedRange {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** Some or all of a file, in memory. */
export interface FetchedFile {
  /** The codec uses this path as a cache key and never opens it. The name must begin like that of the real file. */
  readonly path: string;
  readonly size: number;
  readonly ranges: readonly FetchedRange[];
}

/** A string is a path. */
export type SegmentSource = string | FetchedFile;

export const pathOfSource = (source: SegmentSource): string => (typeof source === 'string' ? source : source.path);

/** The ranges that a worker needs and that its `FetchedFile` does not have. */
export interface MissingRanges {
  readonly ranges: readonly ByteRange[];
  /** Whether the ranges hold metadata, such as the directory, the summary or filters, rather than columns or text. */
  readonly isIndex: boolean;
}

/** The caller must fetch the missing ranges and repeat the call. */
export class RangesNeeded extends Error {
  override readonly name = 'RangesNeeded';
  readonly missing: MissingRanges;

  constructor(missing: MissingRanges) {
    super('ranges of the segment have not been fetched');
    this.missing = missing;
  }
}

/**
 * Adds ranges to those already fetched. Their contents are copied, because a view would take its whole buffer along to a worker.
 * Content that is too short is padded, and then fails its checksum.
 */
export const withRanges = (
  fetched: readonly FetchedRange[],
  added: readonly ByteRange[],
  contents: readonly Uint8Array[],
): FetchedRange[] =>
  fetched.concat(
    added.map(({ offset, length }, at) => {
      const bytes = new Uint8Array(length);
      bytes.set((contents[at] as Uint8Array).subarray(0, length));
      return { offset, bytes };
    }),
  );

/** The methods that read a file throw {@link SegmentUnreadable}, {@link RangesNeeded}, LogboomError WORKER_FAILED, and the signal's reason. */
export interface SegmentCodec {
  /** The newest `version` of the search facts. */
  readonly searchVersion: number;
  draft(layout: SegmentLayout): SegmentDraft;
  table(source: SegmentSource, signal?: AbortSignal): Promise<BatchTable>;
  /**
   * Returns three numbers for each producer that has batches in the file: its LSN, its first record number there, and
   * one above its last.
   */
  producerSpans(source: SegmentSource, signal?: AbortSignal): Promise<Float64Array>;
  /** Returns the ranges in which a search of the repository finds the directory and the summary. A plain file is unreadable. */
  overview(path: string, signal?: AbortSignal): Promise<ByteRange[]>;
  /**
   * Each payload is in its batch's codec and holds the RecordSet that was sent, byte for byte. The compressed bytes may
   * differ.
   */
  payloads(source: SegmentSource, wanted: PayloadsRead, signal?: AbortSignal): Promise<Uint8Array[]>;
}

/** The file is missing, damaged, or belongs to another segment. */
export class SegmentUnreadable extends Error {
  override readonly name = 'SegmentUnreadable';
}

/**
 * Reads the sealed segments of one replica, from its files or else from the repository. The reads throw LogboomError
 * SEGMENT_UNAVAILABLE, REPOSITORY_UNAVAILABLE and DATA_CORRUPT, each with the fact `segment`.
 */
export interface SegmentReader {
  /** Whether a read would go to the repository now. */
  isRemote(segment: PlacedSegment): boolean;
  table(segment: PlacedSegment, signal?: AbortSignal): Promise<BatchTable>;
  producerSpans(segment: PlacedSegment, signal?: AbortSignal): Promise<Float64Array>;
  payloads(segment: PlacedSegment, wanted: SegmentPayloadsWanted, signal?: AbortSignal): Promise<Uint8Array[]>;
}

export interface ByteRange {
  readonly offset: number;
  readonly length: number;
}

/** The cost of reads from the repository. Each read adds to these counters. */
export interface ColdUsage {
  requests: number;
  /** The bytes fetched from the repository, including the gaps between joined ranges. */
  bytes: number;
  /** The bytes found in the node's cache. */
  cachedBytes: number;
}

export interface ColdReadOptions {
  /** Marks footers, summaries and filters, which the cache prefers. */
  readonly isIndex: boolean;
  readonly signal: AbortSignal;
  readonly usage?: ColdUsage | undefined;
}

/**
 * Reads the segments of which a replica has no file, through the node's cache and within its budget. The methods throw
 * LogboomError REPOSITORY_UNAVAILABLE, which is retryable; DATA_CORRUPT, with the facts `from_seq` and `to_seq`; and
 * the signal's reason.
 */
export interface ColdSegments {
  /** Whether the segment was put in the repository. */
  holds(segment: Pick<PlacedSegment, 'sealLsn'>): boolean;
  /**
   * Fetches ranges concurrently, and nearby ones in one request. Nothing is checked. The results may share their memory
   * with each other and with other callers, so they must not be changed or moved to another thread.
   *
   * @param ranges within the file, in any order
   */
  ranges(segment: PlacedSegment, ranges: readonly ByteRange[], options: ColdReadOptions): Promise<Uint8Array[]>;
  /** Reserves memory for the ranges that a caller keeps, and resolves with the function that releases it. */
  reserve(bytes: number, signal: AbortSignal): Promise<() => void>;
  /** A caller calls this after a checksum has failed. Once it resolves, `ranges` returns verified bytes. */
  repair(segment: PlacedSegment, signal: AbortSignal): Promise<void>;
}
