/** Reads one shard of an export, one file piece at a time. */
import { asSeq } from '../../../lib/base/ids.js';
import type { Semaphore } from '../../../lib/async/semaphore.js';
import { isObjectStoreError } from '../../../core/object-store/index.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { QueryBatch, SeqRange, TimeRange } from '../../query/common/records.js';
import { unpackBatches } from '../../query/for-any-thread.js';
import { forkSeqOf, type StreamBounds, type StreamFork } from '../../../core/streams/index.js';
import type { FilePiece } from '../files/index-entry.js';
import type { FileSpec } from '../files/types.js';
import { decodeTask } from '../files/writer.js';
import { damagedObject, isUnreadableRange, missingObject, notIndexed } from './errors.js';
import type { LruCache } from '../../../lib/base/lru-cache.js';
import { cacheKey, ShardIndex, type ShardIndexParts } from './shard-index.js';
import type { ExportedShard, FeedOptions } from './types.js';

/** The memory overhead of a cached batch. */
const batchBytes = 256;

export interface ShardArchiveParts extends ShardIndexParts {
  readonly spec: FileSpec;
  readonly workers: Workers;
  /** The permits to fetch and decode a piece. */
  readonly loads: Semaphore;
  readonly pieces: LruCache<readonly QueryBatch[]>;
}

/** The records that were exported under one epoch. A restore begins another. */
interface History extends SeqRange {
  readonly index: ShardIndex;
}

/** The batches that the archive has in a range. */
interface Records extends SeqRange {
  readonly batches: readonly QueryBatch[];
  readonly lastAppendMs: number;
}

interface PieceChoice {
  /** Returns false if the piece's index data is enough to skip it. */
  readonly isWanted?: (piece: FilePiece) => boolean;
  /**
   * A scan sets this end. It gets no records outside its range, and bypasses the cache so as not to evict the pieces of
   * pages.
   */
  readonly scanToSeq?: number;
}

export class ShardArchive {
  /** The stream as far as the archive has it. */
  readonly stream: StreamBounds;
  readonly #parts: ShardArchiveParts;
  /** The histories are sorted oldest first. */
  readonly #histories: readonly History[];

  private constructor(
    parts: ShardArchiveParts,
    end: ExportedShard,
    forks: readonly StreamFork[],
    histories: History[],
  ) {
    this.#parts = parts;
    this.#histories = histories;
    const firstSeq = asSeq(startOfGapBefore(histories[0]?.fromSeq ?? end.nextSeq, { ...end, forks }));
    this.stream = { name: parts.place.stream, epoch: end.epoch, forks, firstSeq, nextSeq: asSeq(end.nextSeq) };
  }

  /** The archive begins with its oldest index entry, so that old objects can be deleted with their entries, or with a gap before it. */
  static async open(parts: ShardArchiveParts, shard: number, end: ExportedShard): Promise<ShardArchive> {
    const histories: History[] = [];
    const add = async (epoch: number, toSeq: number): Promise<void> => {
      const index = new ShardIndex(parts, { shard, epoch }, toSeq);
      const [first] = await index.from(0);
      if (first !== undefined && first.fromSeq < toSeq) histories.unshift({ index, fromSeq: first.fromSeq, toSeq });
    };
    await add(end.epoch, end.nextSeq);
    const forks = end.forks?.[0] === undefined ? await forksOf(histories[0]) : end.forks;
    for (const { epoch } of forks.toReversed()) {
      await add(epoch, Math.min(histories[0]?.fromSeq ?? end.nextSeq, forkSeqOf({ forks }, epoch) ?? 0));
    }
    return new ShardArchive(parts, end, forks, histories);
  }

  async hasFileBefore(timeMs: number): Promise<boolean> {
    const [first] = (await this.#histories[0]?.index.from(0)) ?? [];
    return first !== undefined && first.lastAppendMs < timeMs;
  }

  /** Returns whether the index has the record, without checking the data object. */
  async has(seq: number): Promise<boolean> {
    const history = this.#histories.find(({ fromSeq, toSeq }) => fromSeq <= seq && seq < toSeq);
    return (await history?.index.from(seq))?.some(({ fromSeq }) => fromSeq <= seq) ?? false;
  }

  /**
   * Returns the seq of the oldest record that was appended at or after the time, or the end if there is none. If
   * missing records may be of that time, it returns the first of them, so that the read reports the gap.
   */
  async seqAtTime(timeMs: number): Promise<number> {
    const isBefore = ({ lastAppendMs }: { readonly lastAppendMs: number }): boolean => lastAppendMs < timeMs;
    let seq: number = this.stream.firstSeq;
    for (const { index, fromSeq, toSeq } of this.#histories) {
      const end = await index.endOfLast(fromSeq, toSeq, isBefore);
      if (end > fromSeq) seq = end;
    }
    let missingSeq: number | undefined;
    while (seq < this.stream.nextSeq) {
      try {
        const { batches, toSeq, lastAppendMs } = await this.recordsAt(seq, { isWanted: (piece) => !isBefore(piece) });
        const index = batches.findIndex(({ appendTimeMs }) => appendTimeMs >= timeMs);
        if (lastAppendMs >= timeMs) return (index > 0 ? undefined : missingSeq) ?? batches[index]?.firstSeq ?? toSeq;
        missingSeq = undefined;
        seq = toSeq;
      } catch (error) {
        if (!isUnreadableRange(error)) throw error;
        missingSeq ??= seq;
        seq = Number(error.facts['next_seq']);
      }
    }
    return missingSeq ?? this.stream.nextSeq;
  }

  async *batches(time?: TimeRange, { seqs, onGap }: FeedOptions = {}): AsyncGenerator<readonly QueryBatch[]> {
    const isWanted = ({ minNanos, maxNanos }: FilePiece): boolean =>
      time === undefined || (BigInt(maxNanos) >= time.startNanos && BigInt(minNanos) < time.endNanos);
    const whole = { fromSeq: this.stream.firstSeq, toSeq: this.stream.nextSeq };
    const scan = overlap(whole, seqs ?? whole);
    for (let seq = scan.fromSeq; seq < scan.toSeq;) {
      try {
        const { batches, toSeq } = await this.recordsAt(seq, { isWanted, scanToSeq: scan.toSeq });
        if (batches.length > 0) yield batches;
        seq = toSeq;
      } catch (error) {
        if (onGap === undefined || !isUnreadableRange(error)) throw error;
        const toSeq = Math.min(Number(error.facts['next_seq']), scan.toSeq);
        onGap({ fromSeq: seq, toSeq }, error);
        seq = toSeq;
      }
    }
  }

  /**
   * Loads the piece that holds `seq`, which lies within the archive. An entry is stored before its object, and of
   * writers that raced for the object only one has won: so every entry for the seq is tried, and the checksum tells
   * which is right.
   *
   * @throws LogboomError ARCHIVE_INCOMPLETE, ARCHIVE_CORRUPT; ObjectStoreError
   */
  async recordsAt(seq: number, { isWanted = () => true, scanToSeq }: PieceChoice = {}): Promise<Records> {
    const history = this.#histories.find(({ fromSeq, toSeq }) => fromSeq <= seq && seq < toSeq);
    const ranges = (await history?.index.from(seq))?.filter(({ fromSeq }) => fromSeq <= seq) ?? [];
    const isScan = scanToSeq !== undefined;
    let failure: unknown;
    for (const indexed of ranges) {
      try {
        const { object, pieces } = await (history as History).index.entry(indexed);
        const piece = pieces.find(({ toSeq }) => toSeq > seq) as FilePiece;
        const range = overlap(overlap(piece, history as History), {
          fromSeq: isScan ? seq : 0,
          toSeq: scanToSeq ?? Infinity,
        });
        const batches =
          piece.rows > 0 && isWanted(piece) ? await this.#load(object, indexed, piece, range, !isScan) : [];
        return { ...range, batches, lastAppendMs: piece.lastAppendMs };
      } catch (error) {
        if (!isUnreadableRange(error)) throw error;
        failure ??= error;
      }
    }
    throw (failure as Error | undefined) ?? notIndexed(this.#parts.place, await this.#gapAt(seq));
  }

  async #load(
    object: string,
    whole: SeqRange,
    piece: FilePiece,
    range: SeqRange,
    keeps: boolean,
  ): Promise<readonly QueryBatch[]> {
    const { store, place, spec, workers, loads, pieces, signal } = this.#parts;
    const key = cacheKey(this.#parts, `${object} ${piece.crc32} ${range.fromSeq} ${range.toSeq}`);
    const known = pieces.get(key);
    if (known !== undefined) return known;
    const release = await loads.acquire(1, signal);
    try {
      const bytes = await store.get(object, { offset: piece.offset, bytesMax: piece.bytes, signal });
      const packed = await workers.run(decodeTask, { spec, piece, bytes, range }, [], signal);
      if (packed === undefined) throw damagedObject(place, range, object);
      const batches = unpackBatches(packed);
      return keeps ? pieces.set(key, batches, packed.payloads.length + batchBytes * batches.length) : batches;
    } catch (error) {
      if (isObjectStoreError(error, 'NOT_FOUND')) throw missingObject(place, whole, object);
      throw isObjectStoreError(error, 'CORRUPT') ? damagedObject(place, range, object) : error;
    } finally {
      release();
    }
  }

  /** Returns the range around `seq` that the index does not have. */
  async #gapAt(seq: number): Promise<SeqRange> {
    const before = this.#histories.findLast(({ fromSeq }) => fromSeq <= seq);
    const endSeq = this.#histories.find(({ fromSeq }) => fromSeq > seq)?.fromSeq ?? this.stream.nextSeq;
    if (before === undefined) return { fromSeq: this.stream.firstSeq, toSeq: endSeq };
    const last = Math.min(seq, before.toSeq);
    const fromSeq = await before.index.endOfLast(before.fromSeq, last, ({ toSeq }) => toSeq <= seq);
    const [next] = await before.index.from(seq);
    const isOfHistory = next !== undefined && next.fromSeq > seq && next.fromSeq < before.toSeq;
    return { fromSeq, toSeq: isOfHistory ? next.fromSeq : endSeq };
  }
}

/** Returns `seq` itself if no gap reaches it. A gap that a restore has cut counts up to the fork. */
function startOfGapBefore(seq: number, { epoch, forks = [], gaps = [] }: ExportedShard): number {
  let start = seq;
  for (const { fromSeq, toSeq = 0, ...gap } of gaps.toReversed()) {
    const endSeq = gap.epoch === epoch ? toSeq : Math.min(toSeq, forkSeqOf({ forks }, gap.epoch) ?? 0);
    if (fromSeq < start && endSeq >= start) start = fromSeq;
  }
  return start;
}

const overlap = (a: SeqRange, b: SeqRange): SeqRange => ({
  fromSeq: Math.max(a.fromSeq, b.fromSeq),
  toSeq: Math.min(a.toSeq, b.toSeq),
});

/** Every index entry of a history lists the forks, so a damaged entry is skipped. */
async function forksOf(history: History | undefined): Promise<readonly StreamFork[]> {
  if (history === undefined) return [];
  for (const range of await history.index.from(0)) {
    try {
      return (await history.index.entry(range)).forks;
    } catch (error) {
      if (!isUnreadableRange(error)) throw error;
    }
  }
  return [];
}
