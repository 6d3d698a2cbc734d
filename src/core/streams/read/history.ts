/** The sources that a read of batches uses: the state store, which has the tail of each stream, and the sealed segments. */
import type { Lsn } from '../../../lib/base/ids.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import type { BatchTable, ColdUsage, PlacedSegment, SegmentReader } from '../../../lib/base/ports/segment-codec.js';
import type { IndexEntry, StateReader } from '../../../lib/base/state-machine.js';
import { erasedRecordSet } from '../../../lib/records/erased.js';
import type { ErasureMark } from '../common/erasures.js';
import type { SealedSegment } from '../common/types.js';
import type { ClearingWork } from '../state/clearing-work.js';
import { indexAbove, type SegmentList } from '../state/segment-list.js';
import { noSegments, type PublishedSegments } from '../state/segment-table.js';
import type { StreamLookup } from '../state/stream-table.js';
import type { BatchTools } from './erased-batches.js';
import { behindGate, type RemoteGate } from './remote-gates.js';

export interface HistoryReader extends StateReader {
  /** The field is undefined for a reader of streams that are never sealed. */
  readonly sealed: SealedHistory | undefined;
}

export interface SealedHistory {
  readonly files: SegmentReader;
  readonly signal: AbortSignal | undefined;
  /** See `PayloadsWanted`. */
  readonly isCompact: boolean;
  readonly usage?: ColdUsage | undefined;
  /** Returns the current segments, whatever view of the stream the reader began with. */
  segmentsOf(streamId: number): SegmentList;
  /** Returns the current erasure marks, whatever view of the stream the reader began with. */
  marksOf(streamId: number): readonly ErasureMark[];
  readonly batchTools: BatchTools;
  /**
   * Returns the seq from which this replica's store has the stream's retained batches, including sealed ones, or 0 if
   * it has all.
   */
  storedFrom(streamId: number): number;
}

export interface HistoryHolder {
  readonly machine: Pick<StreamLookup, 'streamById'> & {
    readonly segments: PublishedSegments;
    readonly clearing: Pick<ClearingWork, 'storedFrom'>;
  };
  readonly reader: StateReader;
  readonly segments: { readonly reads: SegmentReader; readonly batchTools: BatchTools };
}

export interface HistoryOptions {
  readonly signal?: AbortSignal | undefined;
  /** Set it if the payloads go to a client as they are. */
  readonly isCompact?: boolean;
  readonly gate?: RemoteGate | undefined;
  /** See `SegmentPayloadsWanted`. */
  readonly usage?: ColdUsage | undefined;
}

/** Create a reader for each request, because a replica's store changes when it is reopened. */
export function historyReader(replica: HistoryHolder, options: HistoryOptions = {}): HistoryReader {
  return new ReplicaHistory(replica, options);
}

class ReplicaHistory implements HistoryReader, SealedHistory {
  readonly signal: AbortSignal | undefined;
  readonly isCompact: boolean;
  readonly usage: ColdUsage | undefined;
  readonly #replica: HistoryHolder;
  readonly #machine: HistoryHolder['machine'];
  readonly #reader: StateReader;
  readonly #gate: RemoteGate | undefined;

  constructor(replica: HistoryHolder, { signal, isCompact = false, gate, usage }: HistoryOptions) {
    this.#replica = replica;
    this.#machine = replica.machine;
    this.#reader = replica.reader;
    this.#gate = gate;
    this.signal = signal;
    this.isCompact = isCompact;
    this.usage = usage;
  }

  get sealed(): SealedHistory {
    return this;
  }

  get files(): SegmentReader {
    const { reads, batchTools } = this.#replica.segments;
    return withLostSegments(this.#gate === undefined ? reads : behindGate(reads, this.#gate), batchTools.crc32);
  }

  segmentsOf(streamId: number): SegmentList {
    return this.#machine.segments.of(streamId);
  }

  marksOf(streamId: number): readonly ErasureMark[] {
    return this.#machine.streamById(streamId)?.erasures.marks ?? [];
  }

  get batchTools(): BatchTools {
    return this.#replica.segments.batchTools;
  }

  storedFrom(streamId: number): number {
    const seq = this.#machine.clearing.storedFrom(streamId);
    return seq > (this.#machine.streamById(streamId)?.firstSeq ?? 0) ? seq : 0;
  }

  get appliedLsn(): Lsn {
    return this.#reader.appliedLsn;
  }

  getIndex(key: Uint8Array): Uint8Array | undefined {
    return this.#reader.getIndex(key);
  }

  recentIndex(key: Uint8Array): Uint8Array | undefined {
    return this.#reader.recentIndex?.(key);
  }

  scanIndex(range: Parameters<StateReader['scanIndex']>[0]): Promise<IndexEntry[]> {
    return this.#reader.scanIndex(range);
  }

  getRecords(lsns: readonly Lsn[]): Promise<(Uint8Array | undefined)[]> {
    return this.#reader.getRecords(lsns);
  }
}

/** Where a stream's batches are read at one moment: below `storeSeq` in the segments, and from it on in the store. */
export interface Boundary {
  readonly segments: SegmentList;
  readonly storeSeq: number;
}

const allInStore: Boundary = { segments: noSegments, storeSeq: 0 };

/** The store is preferred for as long as it has a batch: it is cheaper to read, and the file may not be here yet. */
export function boundaryOf({ sealed }: HistoryReader, streamId: number): Boundary {
  if (sealed === undefined) return allInStore;
  const segments = sealed.segmentsOf(streamId);
  const last = segments.runs.at(-1);
  if (last === undefined) return allInStore;
  const storeSeq = Math.min(last.toSeq, sealed.storedFrom(streamId));
  // The batches that stand in for a lost segment end elsewhere than those in the store, so the two must not meet inside of it.
  const { lost } = segments;
  const next = lost[indexAbove(lost, storeSeq)];
  return { segments, storeSeq: next !== undefined && next.fromSeq <= storeSeq ? next.toSeq : storeSeq };
}

/**
 * Reads at one boundary. A read is repeated if the store has released batches that it looked for there, or if it fails
 * while retention retires a segment, or a rewrite or a merge replaces one.
 *
 * @param read `lowestSeq` in its result is the lowest seq that it looked for
 */
export async function atOneBoundary<Found>(
  reader: HistoryReader,
  streamId: number,
  read: (boundary: Boundary) => Promise<{ readonly found: Found; readonly lowestSeq: number }>,
): Promise<Found> {
  for (let boundary = boundaryOf(reader, streamId); ;) {
    const before = boundary;
    const { revision } = before.segments;
    try {
      const { found, lowestSeq } = await read(before);
      boundary = boundaryOf(reader, streamId);
      if (boundary.storeSeq <= Math.max(before.storeSeq, lowestSeq)) return found;
    } catch (error) {
      if (before.segments.revision === revision) throw error;
      boundary = boundaryOf(reader, streamId);
    }
  }
}

const batchRecordsMax = 4096;

const tables = new WeakMap<SealedSegment, BatchTable>();

const isLost = (segment: PlacedSegment | SealedSegment): segment is SealedSegment => 'isLost' in segment;

/**
 * Stands in for the files of lost segments. Released clients count records to know their position, so a lost record keeps its
 * seq: it is read as an erased one, in a batch with LSN 0.
 */
function withLostSegments(files: SegmentReader, crc32: Crc32): SegmentReader {
  const tableOf = (segment: SealedSegment): BatchTable => {
    const table = tables.get(segment) ?? lostTable(segment, crc32);
    tables.set(segment, table);
    return table;
  };
  return {
    isRemote: (segment) => !isLost(segment) && files.isRemote(segment),
    table: (segment, signal) => (isLost(segment) ? Promise.resolve(tableOf(segment)) : files.table(segment, signal)),
    producerSpans: (segment, signal) =>
      isLost(segment) ? Promise.resolve(new Float64Array(0)) : files.producerSpans(segment, signal),
    payloads(segment, wanted, signal) {
      if (!isLost(segment)) return files.payloads(segment, wanted, signal);
      const { firstSeqs } = tableOf(segment);
      const countAt = (index: number): number => (firstSeqs[index + 1] as number) - (firstSeqs[index] as number);
      return Promise.resolve(wanted.indexes.map((index) => erasedRecordSet(countAt(index))));
    },
  };
}

/** The last batch is the one that the descriptor has. The others share the remaining bytes, and have the time of the first. */
function lostTable(segment: SealedSegment, crc32: Crc32): BatchTable {
  const { fromSeq, toSeq, last, firstAppendTimeMs } = segment;
  const lastSeq = toSeq - last.recordCount;
  const bytes = segment.bytesThrough - segment.bytesBefore;
  const earlier = Array.from(
    { length: Math.ceil((lastSeq - fromSeq) / batchRecordsMax) },
    (_, index) => fromSeq + index * batchRecordsMax,
  );
  const bytesBelow = (seq: number): number =>
    Math.floor(((bytes - last.storedBytes) * (seq - fromSeq)) / (lastSeq - fromSeq));
  const firstSeqs = [...earlier, lastSeq, toSeq];
  const counts = firstSeqs.slice(1).map((endSeq, index) => endSeq - (firstSeqs[index] as number));
  const contents = new Map(Array.from(new Set(counts), (count) => [count, erasedRecordSet(count)]));
  const contentOf = (count: number): Uint8Array => contents.get(count) as Uint8Array;
  return {
    firstSeqs: Float64Array.from(firstSeqs),
    bytesBefore: Float64Array.from([...earlier.map(bytesBelow), bytes - last.storedBytes, bytes]),
    lsns: new Float64Array(counts.length),
    appendTimesMs: Float64Array.from([...earlier.map(() => firstAppendTimeMs), last.appendTimeMs]),
    codecs: new Uint8Array(counts.length).fill(Codec.none),
    uncompressedBytes: Uint32Array.from(counts, (count) => contentOf(count).length),
    contentCrcs: Uint32Array.from(counts, (count) => crc32(contentOf(count))),
    producerNumbers: new Uint32Array(counts.length),
    firstRecordNumbers: new Float64Array(counts.length),
    producers: [],
  };
}
