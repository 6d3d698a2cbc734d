/** Summaries let a caller choose among a stream's segments without reading their descriptors. */
import type { SealedSegment } from './types.js';

/** Describes one segment, or several consecutive ones. */
export interface SegmentSummary {
  readonly streamId: number;
  readonly fromSeq: number;
  readonly toSeq: number;
  readonly count: number;
  readonly lostCount: number;
  /** The number of files without search data. */
  readonly plainCount: number;
  readonly idMin: number;
  readonly idMax: number;
  readonly sealLsnMax: number;
  readonly fileBytes: number;
  readonly fileBytesMin: number;
  /** These cover only the files that have search data. Without any, they are Infinity, 0 and 0. */
  readonly searchVersionMin: number;
  readonly searchVersionMax: number;
  readonly blockCount: number;
  /** The bounds of the event times, as `eventMsOf` gives them. They are infinite where they are not known. */
  readonly eventMsMin: number;
  readonly eventMsMax: number;
  readonly appendTimeMsMax: number;
  /** The least of the append times of the segments' last batches. */
  readonly lastAppendMsMin: number;
}

/** A summary that stays in memory, with the id of each segment as its distance from `idMin`. */
export interface SegmentRun extends SegmentSummary {
  readonly idOffsets: Uint32Array | Float64Array;
}

/** Rounds down. A time that is too far off for an exact number becomes infinite, which keeps the order. */
export function eventMsOf(nanos: bigint): number {
  const ms = Number((nanos < 0n ? nanos - 999_999n : nanos) / 1_000_000n);
  return Number.isSafeInteger(ms) ? ms : Math.sign(ms) * Infinity;
}

export function summaryOf(segment: SealedSegment): SegmentSummary {
  const { id, search, isLost = false, fileBytes, appendTimeMsMax } = segment;
  const usable = isLost ? undefined : search;
  return {
    streamId: segment.streamId,
    fromSeq: segment.fromSeq,
    toSeq: segment.toSeq,
    count: 1,
    lostCount: Number(isLost),
    plainCount: Number(!isLost && search === undefined),
    idMin: id,
    idMax: id,
    sealLsnMax: segment.sealLsn,
    fileBytes,
    fileBytesMin: fileBytes,
    searchVersionMin: usable?.version ?? Infinity,
    searchVersionMax: usable?.version ?? 0,
    blockCount: usable?.blockCount ?? 0,
    eventMsMin: search ? eventMsOf(search.minNanos) : -Infinity,
    eventMsMax: search ? eventMsOf(search.maxNanos) : Infinity,
    appendTimeMsMax,
    lastAppendMsMin: segment.last.appendTimeMs,
  };
}

/** @param next begins where `first` ends */
export const joinSummaries = (first: SegmentSummary, next: SegmentSummary): SegmentSummary => ({
  streamId: first.streamId,
  fromSeq: first.fromSeq,
  toSeq: next.toSeq,
  count: first.count + next.count,
  lostCount: first.lostCount + next.lostCount,
  plainCount: first.plainCount + next.plainCount,
  idMin: Math.min(first.idMin, next.idMin),
  idMax: Math.max(first.idMax, next.idMax),
  sealLsnMax: Math.max(first.sealLsnMax, next.sealLsnMax),
  fileBytes: first.fileBytes + next.fileBytes,
  fileBytesMin: Math.min(first.fileBytesMin, next.fileBytesMin),
  searchVersionMin: Math.min(first.searchVersionMin, next.searchVersionMin),
  searchVersionMax: Math.max(first.searchVersionMax, next.searchVersionMax),
  blockCount: first.blockCount + next.blockCount,
  eventMsMin: Math.min(first.eventMsMin, next.eventMsMin),
  eventMsMax: Math.max(first.eventMsMax, next.eventMsMax),
  appendTimeMsMax: Math.max(first.appendTimeMsMax, next.appendTimeMsMax),
  lastAppendMsMin: Math.min(first.lastAppendMsMin, next.lastAppendMsMin),
});

export const newIdOffsets = ({ idMin, idMax, count }: SegmentSummary): SegmentRun['idOffsets'] =>
  idMax - idMin < 2 ** 32 ? new Uint32Array(count) : new Float64Array(count);

/** Returns whether one of the ids passes the test, which gets them in seq order. @param summary is of a run or of one segment */
export function someId(summary: SegmentSummary | SegmentRun, test: (id: number) => boolean): boolean {
  const { idMin } = summary;
  if (!('idOffsets' in summary)) return test(idMin);
  for (const offset of summary.idOffsets) if (test(idMin + offset)) return true;
  return false;
}

/** Returns the position of the segment in the run, or -1. */
export const indexOfId = (run: SegmentRun, id: number): number =>
  id < run.idMin || id > run.idMax ? -1 : run.idOffsets.indexOf(id - run.idMin);
