/** Writes and reads the content of sealed segments, off the main thread. docs/formats/segments.md has the layout. */
import type { Codec } from './compressor.js';

/** Names one file for all time. */
export interface SegmentRef {
  /** The LSN of the entry that began it. */
  readonly id: number;
  /** Of the whole file, in hex. */
  readonly sha256: string;
  readonly fileBytes: number;
}

/** A sealed file, with its place in the log and in its stream. */
export interface PlacedSegment extends SegmentRef {
  readonly streamId: number;
  /** Of the entry that sealed it; 0 in that entry itself. */
  readonly sealLsn: number;
  readonly fromSeq: number;
  /** One above its last record. */
  readonly toSeq: number;
}

/** All that is stored of a batch beside its payload. */
export interface BatchHeader {
  readonly lsn: number;
  readonly firstSeq: number;
  readonly recordCount: number;
  /** As it was stored: no time reset is applied to it. */
  readonly appendTimeMs: number;
  readonly codec: Codec;
  readonly uncompressedBytes: number;
  /** Of the RecordSet. */
  readonly contentCrc: number;
  /** Of the payload as it was sent. Retention goes on counting these. */
  readonly storedBytes: number;
  readonly producer: (SegmentProducer & { readonly firstRecordNumber: number }) | undefined;
}

export interface SegmentProducer {
  readonly id: string;
  readonly epoch: number;
  /** Of the entry that created its state. It tells the producer from an earlier one with the same id. */
  readonly lsn: number;
}

export interface TailBatch {
  readonly header: BatchHeader;
  readonly payload: Uint8Array;
}

/** Loading a batch, and each record's place in the columns, cost about as much as so many bytes of text do. */
const weights = { batch: 256, record: 16 };

export const weightOf = (batch: Pick<BatchHeader, 'uncompressedBytes' | 'recordCount'>): number =>
  batch.uncompressedBytes + weights.batch + weights.record * batch.recordCount;

/** A build holds the payloads too, and a zstd frame may be padded to any size. */
export const loadWeightOf = (batch: Parameters<typeof weightOf>[0], payload: Uint8Array): number =>
  Math.max(weightOf(batch), payload.length);

/** What a search needs to know of a file without opening it. */
export interface SearchFacts {
  /** Of the parts that are derived from the records. A build that derives them otherwise does not search them. */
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
  /** Undefined asks for a plain file: the payloads as they are, and nothing to search by. */
  readonly blockBytes: number | undefined;
}

export interface BuiltSegment {
  readonly bytes: Uint8Array;
  /** Undefined for a plain file, which the codec also makes of batches that do not suit columns. */
  readonly search: SearchFacts | undefined;
}

export interface SegmentDraft {
  /** The batches follow each other, across calls too. The draft copies what it needs of them. */
  add(batches: readonly TailBatch[]): void;
  /**
   * Builds the file, and checks that it gives every batch back. The same batches, layout and id give the same bytes.
   * A draft is finished once.
   *
   * @throws LogboomError DATA_CORRUPT, WORKER_FAILED; the signal's reason
   */
  finish(id: number, signal: AbortSignal): Promise<BuiltSegment>;
}

/** The headers of a segment's batches, as one array for each field. */
export interface BatchTable {
  /** One more than there are batches: the last is the end of the segment. */
  readonly firstSeqs: Float64Array;
  /** Likewise: the stored bytes of the segment's batches before each. */
  readonly bytesBefore: Float64Array;
  readonly lsns: Float64Array;
  readonly appendTimesMs: Float64Array;
  readonly codecs: Uint8Array;
  readonly uncompressedBytes: Uint32Array;
  readonly contentCrcs: Uint32Array;
  /** Into `producers`, from 1; 0 for a batch without one. */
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
  /** Of batches in the table; in any order. */
  readonly indexes: readonly number[];
  /** They go over a network, and are to be about as small as they were sent. Otherwise a zstd frame may hold its content as it is. */
  readonly isCompact: boolean;
}

export interface PayloadsRead extends PayloadsWanted {
  /** Where the stream goes on. It may be read ahead for a reader that nears the end of this file, and need not be readable. */
  readonly next?: string | undefined;
}

export interface SegmentPayloadsWanted extends PayloadsWanted {
  /** The segment of the stream that lies so many after this one, or before it, if readers need it. It may be read ahead. */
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
  /** It is not opened. Its name begins as that of the file does, and the codec may keep what it has decoded under it. */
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
  draft(layout: SegmentLayout): SegmentDraft;
  table(source: SegmentSource, signal?: AbortSignal): Promise<BatchTable>;
  /** Three numbers for each producer that has batches in the file: its LSN, its first record number there, and one above its last. */
  producerSpans(source: SegmentSource, signal?: AbortSignal): Promise<Float64Array>;
  /** Each is in its batch's codec and has the RecordSet that was sent, byte for byte. Its compressed bytes may be others. */
  payloads(source: SegmentSource, wanted: PayloadsRead, signal?: AbortSignal): Promise<Uint8Array[]>;
}

/** The file is gone, is another's, or is not as it was written. */
export class SegmentUnreadable extends Error {
  override readonly name = 'SegmentUnreadable';
}

/**
 * The sealed segments of one replica, for those who read them, from its files or else from the repository. The reads throw
 * LogboomError SEGMENT_UNAVAILABLE, REPOSITORY_UNAVAILABLE and DATA_CORRUPT, each with the fact `segment`.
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

/** What reads of the repository have cost. They add to it. */
export interface ColdUsage {
  requests: number;
  /** Fetched from the repository, with the gaps between ranges that were joined. */
  bytes: number;
  /** Found in the node's cache. */
  cachedBytes: number;
}

export interface ColdReadOptions {
  /** Marks footers, summaries and filters, which the cache prefers. */
  readonly isIndex: boolean;
  readonly signal: AbortSignal;
  readonly usage?: ColdUsage | undefined;
}

/**
 * The segments of which a replica has no file, through the node's cache and within its budget. The methods throw LogboomError
 * REPOSITORY_UNAVAILABLE, which is retryable; DATA_CORRUPT, with the facts `from_seq` and `to_seq`; and the signal's reason.
 */
export interface ColdSegments {
  /** Whether the segment was put in the repository. */
  holds(segment: PlacedSegment): boolean;
  /**
   * Fetches many at once, and neighbours in one request. Nothing is checked. The answers may share their memory with each other
   * and with other callers, so they must not be changed or moved to another thread.
   *
   * @param ranges within the file, in any order
   */
  ranges(segment: PlacedSegment, ranges: readonly ByteRange[], options: ColdReadOptions): Promise<Uint8Array[]>;
  /** Takes memory for the ranges that a caller keeps. Resolves with the function that gives it back. */
  reserve(bytes: number, signal: AbortSignal): Promise<() => void>;
  /** For a caller that has found a checksum wrong. If it resolves, `ranges` gives sound bytes. */
  mend(segment: PlacedSegment, signal: AbortSignal): Promise<void>;
}
