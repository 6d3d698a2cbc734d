/** Reads pages of records, forward and backward, by seq, time, count or token. */
import { LogboomError } from '../../../lib/base/errors.js';
import { asSeq, type Seq } from '../../../lib/base/ids.js';
import { Codec, type Compressor } from '../../../lib/base/ports/compressor.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import type { HistoryReader } from './history.js';
import { BackwardCursor, ForwardCursor, RecordsGone, type BatchCursor } from './batch-cursor.js';
import { goneError, loadBatches } from './batch-loader.js';
import { unreadableSegmentOf } from './batch-source.js';
import { readContext } from './context.js';
import { beyondEnd, decodePageToken, encodePageToken, requireReadable, trimmed } from './page-token.js';
import { inRange, pageBytes, pageLimit } from './read-options.js';
import { RemoteNeeded } from './remote-gates.js';
import { sliceBytes, SliceCutter } from './slice-cutter.js';
import { hasLostPrevious, stampAfter, stampAtEnd, wentBack } from './stamp.js';
import { seqAtTime } from './batch-search.js';
import { requireEpoch, requireStream, requireStreamById, type StreamLookup } from '../state/stream-table.js';
import type {
  ContextPage,
  ContextRequest,
  Direction,
  Page,
  PageOptions,
  PageSlice,
  ReadPosition,
  ReadStart,
  SealedSegment,
  StreamBounds,
  StreamView,
} from '../common/types.js';

export interface PageReaderOptions {
  /** The state machine, or any other source of its published streams. */
  readonly machine: StreamLookup;
  readonly compressor: Compressor;
  readonly crc32: Crc32;
}

export interface ReadPageRequest extends PageOptions {
  readonly start: ReadStart;
  readonly direction: Direction;
  /** Read only if this is the stream's epoch. */
  readonly expectedEpoch?: number | undefined;
}

/**
 * The number of stored bytes to read at a time if batches must be decompressed, because their decompressed size is not
 * yet known.
 */
const decompressedReadBytes = 256 * 1024;
/** How often a read restarts because retention deleted its start position. */
const restartsMax = 3;

/**
 * Reads the streams of one partition, with any number of concurrent calls. It keeps no state between calls and creates
 * no record objects: slices are views of stored values. A call holds at most about `maxBytes` plus one batch.
 */
export class PageReader {
  readonly #machine: StreamLookup;
  readonly #compressor: Compressor;
  readonly #crc32: Crc32;

  constructor(options: PageReaderOptions) {
    this.#machine = options.machine;
    this.#compressor = options.compressor;
    this.#crc32 = options.crc32;
  }

  /**
   * Reads the first page. A tail calls it once, and then `readPageAt` from `page.next` on. If retention deletes the
   * start position meanwhile, the read restarts, unless it asked for a specific record.
   *
   * @throws LogboomError STREAM_NOT_FOUND, STREAM_EPOCH_MISMATCH, PAGE_TOKEN_INVALID, PAGE_TOKEN_WRONG_STREAM,
   * PAGE_TOKEN_WRONG_DIRECTION, and the errors of `readPageAt`
   */
  async readPage(reader: HistoryReader, name: string, request: ReadPageRequest): Promise<Page> {
    const { start, direction, expectedEpoch } = request;
    const isRelative = start.type === 'edge' || start.type === 'last' || start.type === 'since';
    for (let restarts = 0; ; restarts++) {
      const stream = requireStream(this.#machine, name);
      requireEpoch(stream, expectedEpoch);
      const seqAt = (timeMs: number): Promise<number> => seqAtTime(reader, stream, timeMs);
      const position = await resolveReadStart(seqAt, stream, start, direction, this.#crc32);
      try {
        return await this.readPageAt(reader, stream.id, position, request);
      } catch (error) {
        const isTrimmed = error instanceof LogboomError && error.reason === 'RECORD_TRIMMED';
        if (!isTrimmed || !isRelative || restarts === restartsMax) throw error;
      }
    }
  }

  /**
   * Reads the page at a position. If there are no records (yet), the page is empty and its token continues from there.
   *
   * @throws LogboomError STREAM_NOT_FOUND, STREAM_EPOCH_MISMATCH, RECORD_TRIMMED, SEQ_BEYOND_END, INVALID_ARGUMENT,
   *   DATA_CORRUPT
   */
  async readPageAt(
    reader: HistoryReader,
    streamId: number,
    position: ReadPosition,
    options: PageOptions,
  ): Promise<Page> {
    const limit = pageLimit(options.limit);
    const bytesMax = pageBytes(options.maxBytes);
    const stream = requireStreamById(this.#machine, streamId);
    // A position beyond the end is refused as such, or awaited by a replica that lags.
    if (
      position.stamp !== undefined &&
      position.seq <= stream.nextSeq &&
      (await hasLostPrevious(reader, stream, position))
    )
      throw wentBack(stream, position.seq);
    requireReadable(position, stream, options.mayLag);
    const cutter = new SliceCutter(this.#compressor, options.acceptCodecs ?? []);
    const page = new PageInProgress(stream, position, limit, bytesMax);
    try {
      await this.#fillUpToDamage(page, reader, cutter, options);
    } catch (error) {
      if (!(error instanceof RecordsGone)) throw error;
      // The slices read so far are valid, so return them. The next page hits the gap again.
      if (page.slices.length === 0) throw goneError(this.#machine, streamId, error.seq);
    }
    const next = { ...position, seq: page.seq, stamp: page.stamp };
    return {
      slices: page.slices,
      recordCount: limit - page.recordsLeft,
      next,
      nextPageToken: encodePageToken(stream, next, this.#crc32),
      end: page.isAtEnd ? 'stream' : 'limit',
      stream,
    };
  }

  /**
   * Returns the records around one record.
   *
   * @throws LogboomError STREAM_NOT_FOUND, STREAM_EPOCH_MISMATCH, RECORD_TRIMMED, SEQ_BEYOND_END, PRODUCER_NOT_FOUND,
   *   INVALID_ARGUMENT, DATA_CORRUPT
   */
  async getContext(
    reader: HistoryReader,
    name: string,
    request: ContextRequest & { readonly expectedEpoch?: number | undefined },
  ): Promise<ContextPage> {
    const stream = requireStream(this.#machine, name);
    requireEpoch(stream, request.expectedEpoch);
    if (request.seq < stream.firstSeq) throw trimmed(request.seq, stream);
    if (request.seq >= stream.nextSeq) throw beyondEnd(request.seq, stream);
    const cutter = new SliceCutter(this.#compressor, request.acceptCodecs ?? []);
    try {
      return await readContext({ reader, stream, cutter }, request);
    } catch (error) {
      throw error instanceof RecordsGone ? goneError(this.#machine, stream.id, error.seq) : error;
    }
  }

  /** A page ends before a segment that cannot be read, so that only a reader that has reached its records fails. */
  async #fillUpToDamage(
    page: PageInProgress,
    reader: HistoryReader,
    cutter: SliceCutter,
    options: PageOptions,
  ): Promise<void> {
    let needed: RemoteNeeded | undefined;
    for (;;) {
      try {
        await this.#fill(page, reader, cutter, options);
        break;
      } catch (error) {
        // The cursor looks further than the page may need.
        if (error instanceof RemoteNeeded && page.stopBefore(error.segment)) {
          needed = error;
          continue;
        }
        const segment = unreadableSegmentOf(reader, page.stream.id, error);
        if (segment === undefined) throw error;
        if (page.stopBefore(segment)) continue;
        if (page.slices.length === 0) throw error;
        return;
      }
    }
    if (needed !== undefined && page.isAtStop && page.recordsLeft > 0 && page.bytesLeft > 0) throw needed;
  }

  /** Takes batches until the page is full or the stream is read. */
  async #fill(page: PageInProgress, reader: HistoryReader, cutter: SliceCutter, options: PageOptions): Promise<void> {
    const cursor = page.cursor(reader);
    const acceptsAll = options.acceptCodecs?.includes(Codec.zstd) === true;
    while (page.recordsLeft > 0 && page.bytesLeft > 0 && !page.isAtStop) {
      const refs = await cursor.take(
        page.recordsLeft,
        acceptsAll ? page.bytesLeft : Math.min(page.bytesLeft, decompressedReadBytes),
      );
      for (const batch of await loadBatches(reader, page.stream, refs)) {
        const window = page.windowOf(batch.records);
        if (window.to <= window.from) return;
        const cutting = cutter.cut(batch, window, page.budget, options.wholeBatches);
        const slice = cutting instanceof Promise ? await cutting : cutting;
        if (slice === undefined) return;
        page.add(slice, sliceBytes(batch, slice));
        if (slice.windowCount < window.to - window.from) return;
      }
    }
  }
}

/** A page while it fills. Its position moves over every record that was taken, in reading order. */
class PageInProgress {
  readonly stream: StreamView;
  readonly slices: PageSlice[] = [];
  seq: Seq;
  recordsLeft: number;
  bytesLeft: number;
  readonly #bytesMax: number;
  readonly #startStamp: number | undefined;
  readonly #isBackward: boolean;
  /** The last record that belongs to a backward read. */
  readonly #lowest: number;
  /** The position beyond which the page takes nothing. */
  #stop: number;

  constructor(stream: StreamView, position: ReadPosition, limit: number, bytesMax: number) {
    this.stream = stream;
    this.seq = position.seq;
    this.recordsLeft = limit;
    this.bytesLeft = bytesMax;
    this.#bytesMax = bytesMax;
    this.#startStamp = position.stamp;
    this.#isBackward = position.direction === 'backward';
    this.#lowest = Math.max(position.boundSeq, stream.firstSeq);
    this.#stop = this.#isBackward ? this.#lowest : stream.nextSeq;
  }

  get isAtStop(): boolean {
    return this.#isBackward ? this.seq <= this.#stop : this.seq >= this.#stop;
  }

  /** Returns false, and changes nothing, unless the segment begins between the position and the present stop. */
  stopBefore({ fromSeq, toSeq }: Pick<SealedSegment, 'fromSeq' | 'toSeq'>): boolean {
    const isAhead = this.#isBackward
      ? this.#stop < toSeq && toSeq < this.seq
      : this.seq < fromSeq && fromSeq < this.#stop;
    if (isAhead) this.#stop = this.#isBackward ? toSeq : fromSeq;
    return isAhead;
  }

  get isAtEnd(): boolean {
    return this.#isBackward ? this.seq <= this.#lowest : this.seq >= this.stream.nextSeq;
  }

  get stamp(): number | undefined {
    if (this.#isBackward) return undefined;
    const last = this.slices.at(-1);
    if (last !== undefined) return stampAfter(this.seq, last.lsn, last.appendTimeMs);
    return this.#startStamp ?? (this.seq === this.stream.nextSeq ? stampAtEnd(this.stream) : undefined);
  }

  get budget(): { bytesLeft: number; bytesMax: number; fromEnd: boolean } {
    return { bytesLeft: this.bytesLeft, bytesMax: this.#bytesMax, fromEnd: this.#isBackward };
  }

  cursor(reader: HistoryReader): BatchCursor {
    return this.#isBackward
      ? new BackwardCursor(reader, this.stream, this.seq, this.#stop)
      : new ForwardCursor(reader, { id: this.stream.id, nextSeq: asSeq(this.#stop) }, this.seq);
  }

  /** Returns the records of a batch that the page may still take. */
  windowOf(batch: { readonly firstSeq: number; readonly recordCount: number }): { from: number; to: number } {
    if (this.#isBackward) {
      const to = this.seq - batch.firstSeq;
      return { from: Math.max(0, this.#lowest - batch.firstSeq, to - this.recordsLeft), to };
    }
    const from = this.seq - batch.firstSeq;
    return { from, to: Math.min(batch.recordCount, from + this.recordsLeft) };
  }

  add(slice: PageSlice, bytes: number): void {
    this.slices.push(slice);
    this.bytesLeft -= bytes;
    this.recordsLeft -= slice.windowCount;
    const first = slice.firstSeq + slice.windowOffset;
    this.seq = asSeq(this.#isBackward ? first : first + slice.windowCount);
  }
}

/**
 * Resolves a client's requested start to a read position.
 *
 * @param seqAtTime finds the oldest record appended at or after a time, or the end of the stream if there is none
 */
export async function resolveReadStart(
  seqAtTime: (timeMs: number) => Promise<number>,
  stream: StreamBounds,
  start: ReadStart,
  direction: Direction,
  crc32: Crc32,
): Promise<ReadPosition> {
  switch (start.type) {
    case 'edge':
      return newestOr(stream, direction, stream.firstSeq);
    case 'end':
      return { direction, seq: stream.nextSeq, boundSeq: asSeq(direction === 'forward' ? 0 : stream.nextSeq) };
    case 'seq':
      return atSeq(stream, direction, start.seq);
    case 'since':
      return newestOr(stream, direction, await seqAtTime(start.timeMs), true);
    case 'last':
      inRange('last', start.count, 0, Number.MAX_SAFE_INTEGER);
      return newestOr(stream, direction, Math.max(stream.firstSeq, stream.nextSeq - start.count), true);
    // Whether the position is within the stream is checked when it is read.
    case 'token':
      return decodePageToken(start.token, stream, direction, crc32);
  }
}

/** Starts forward from `oldest`; backward from the newest record, down to `oldest` when the read is bound to it. */
function newestOr(stream: StreamBounds, direction: Direction, oldest: number, isBound = false): ReadPosition {
  if (direction === 'forward') return { direction, seq: asSeq(oldest), boundSeq: asSeq(0) };
  return { direction, seq: stream.nextSeq, boundSeq: asSeq(isBound ? oldest : 0) };
}

function atSeq(stream: StreamBounds, direction: Direction, seq: number): ReadPosition {
  inRange('from_seq', seq, 0, Number.MAX_SAFE_INTEGER);
  if (seq > stream.nextSeq) throw beyondEnd(seq, stream);
  if (seq < stream.firstSeq) throw trimmed(seq, stream);
  if (direction === 'forward') return { direction, seq: asSeq(seq), boundSeq: asSeq(0) };
  // Backward a position is one above the record that comes next; the end of the stream is such a position already.
  return { direction, seq: asSeq(Math.min(seq + 1, stream.nextSeq)), boundSeq: asSeq(0) };
}
