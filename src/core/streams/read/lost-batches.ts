/**
 * Stands in for the files of lost segments. Released clients count records to know their position, so a lost record keeps its
 * seq: it is read as an erased one, in a batch with LSN 0.
 */
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import type { BatchTable, PlacedSegment, SegmentReader } from '../../../lib/base/ports/segment-codec.js';
import { erasedRecordSet } from '../../../lib/records/erased.js';
import type { SealedSegment } from '../common/types.js';

const batchRecordsMax = 4096;

const tables = new WeakMap<SealedSegment, BatchTable>();

const isLost = (segment: PlacedSegment | SealedSegment): segment is SealedSegment => 'isLost' in segment;

export function withLostSegments(files: SegmentReader, crc32: Crc32): SegmentReader {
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
