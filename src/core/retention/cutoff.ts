/**
 * Finds the cutoff of retention by disk share: the append time before which records must go to free some bytes. A segment
 * frees its file only with its last record, so it goes whole or not at all.
 */
import { sleep, type Clock } from '../../lib/base/ports/clock.js';
import {
  appendTimeOf,
  firstIndexWhere,
  scanStoredBatches,
  seqAtTime,
  type HistoryReader,
  type SegmentList,
  type SegmentSummary,
  type StreamView,
} from '../streams/index.js';
import type { MeasuredReplica } from './disk-usage.js';

/** A segment or an unsealed batch, with the append time of its last record. */
interface Piece {
  readonly timeMs: number;
  readonly bytes: number;
}

export interface DeletableStream {
  readonly replica: MeasuredReplica;
  readonly stream: StreamView;
}

export interface Cutoff {
  /** The time is 0 if nothing may go. */
  readonly cutoffMs: number;
  readonly freedBytes: number;
  /** The time of the oldest piece that goes, or Infinity. */
  readonly oldestMs: number;
}

const batchesPerScan = 32;
/** The search yields to the event loop after this many pieces. */
const piecesPerSlice = 500;

const endTimeOf = (stream: StreamView, segment: SegmentSummary): number =>
  appendTimeOf(stream, segment.toSeq - 1, segment.lastAppendMsMin);

/**
 * Returns the earliest cutoff that frees `bytes`, or as much as `cutoffMsMax` allows. It merges the streams by time, so it
 * looks only at what will go, and at the next piece of each stream.
 */
export async function findCutoff(
  streams: readonly DeletableStream[],
  { bytes, cutoffMsMax }: { readonly bytes: number; readonly cutoffMsMax: number },
  clock: Clock,
): Promise<Cutoff> {
  /** The next piece of each stream, with the oldest at the end. */
  const heads: (Piece & { readonly rest: AsyncIterator<Piece, void> })[] = [];
  let pieces = 0;
  const advance = async (rest: AsyncIterator<Piece, void>): Promise<void> => {
    pieces += 1;
    if (pieces % piecesPerSlice === 0) await sleep(clock, 1);
    const { done, value } = await rest.next();
    if (done || value.timeMs >= cutoffMsMax) return;
    const at = firstIndexWhere(heads.length, (index) => (heads[index] as Piece).timeMs < value.timeMs);
    heads.splice(at, 0, { ...value, rest });
  };
  for (const stream of streams) await advance(piecesOf(stream));
  const oldestMs = heads.at(-1)?.timeMs ?? Infinity;
  let cutoffMs = 0;
  let freedBytes = 0;
  for (let head = heads.pop(); head !== undefined && freedBytes < bytes; head = heads.pop()) {
    cutoffMs = head.timeMs + 1;
    freedBytes += head.bytes;
    await advance(head.rest);
  }
  return { cutoffMs, freedBytes, oldestMs };
}

async function* piecesOf({ replica, stream }: DeletableStream): AsyncGenerator<Piece, void> {
  let seq: number = stream.firstSeq;
  for (const segment of replica.machine.segments.of(stream.id).summaries(() => true)) {
    yield { timeMs: endTimeOf(stream, segment), bytes: segment.fileBytes };
    seq = segment.toSeq;
  }
  while (seq < stream.nextSeq) {
    const batches = await scanStoredBatches(replica.store, stream.id, seq, stream.nextSeq, batchesPerScan);
    for (const { firstSeq, appendTimeMs, storedBytes } of batches)
      yield { timeMs: appendTimeOf(stream, firstSeq, appendTimeMs), bytes: storedBytes };
    seq = batches.at(-1)?.endSeq ?? stream.nextSeq;
  }
}

/** Returns the first seq that a cutoff leaves. */
export async function firstSeqAtCutoff(
  reader: HistoryReader,
  stream: StreamView,
  segments: SegmentList,
  cutoffMs: number,
): Promise<number> {
  const isKept = (index: number): boolean => endTimeOf(stream, segments.summaryAt(index) as SegmentSummary) >= cutoffMs;
  const kept = segments.summaryAt(firstIndexWhere(segments.length, isKept));
  return kept?.fromSeq ?? seqAtTime(reader, stream, cutoffMs);
}

/** Returns the latest cutoff to which a majority agrees. A voter that asks for none has 0. */
export function majorityCutoffMs(cutoffsMs: readonly number[]): number {
  return cutoffsMs.toSorted((left, right) => right - left)[Math.floor(cutoffsMs.length / 2)] ?? 0;
}
