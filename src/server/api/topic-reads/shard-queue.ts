/** Queues the slices that were read from one shard, and defines the order in which such queues are merged. */
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { BatchSliceMessage } from '../../../lib/proto/hot-messages.js';
import { recordOffsets, sliceRecords } from '../../../lib/records/windows.js';
import { stampAfter, type Direction, type ReadStart } from '../../../core/streams/index.js';

/** A reader's position in one shard; `seq`, `boundSeq` and `stamp` are those of a stream's ReadPosition. */
export interface ShardPosition {
  readonly epoch: number;
  readonly seq: number;
  readonly boundSeq: number;
  readonly stamp?: number | undefined;
  /** The shard has more, and none of it comes before this append time in reading order: until then it need not be read. */
  readonly nextTimeMs?: number | undefined;
}

export type ShardStart = ReadStart | { readonly type: 'position'; readonly position: ShardPosition };

/** A response of Read, or a message of Tail. */
export interface ShardPage {
  readonly batches: readonly BatchSliceMessage[];
  /** The position before the page's first record. */
  readonly start: ShardPosition;
  readonly firstSeq: number;
  readonly nextSeq: number;
  readonly appliedLsn: number;
}

export interface ShardRequest {
  /** Aborts when the page is no longer needed, though the call goes on. */
  readonly signal?: AbortSignal | undefined;
  readonly start: ShardStart;
  readonly direction: Direction;
  readonly limit: number;
  readonly maxBytes: number;
  /** A probe uses only positions and times, so any codec will do. */
  readonly isProbe?: boolean;
}

export type ReadShard = (shard: number, request: ShardRequest) => Promise<ShardPage>;

/** The most that a slice's fields take beside its payload, with the longest producer id. */
const sliceFieldsBytes = 96 + 128;

export const sliceMessageBytes = ({ batch }: BatchSliceMessage): number =>
  sliceFieldsBytes + ((batch?.records ?? batch?.compressed)?.length ?? 0);

export class ShardQueue {
  readonly shard: number;
  readonly #isBackward: boolean;
  /** The slices are in reverse order, so the next one is last. */
  #slices: BatchSliceMessage[] = [];
  #start: ShardStart;
  #nextTimeMs: number | undefined;
  #hasUnread = true;
  #bytes = 0;

  constructor(shard: number, direction: Direction, start: ShardStart) {
    this.shard = shard;
    this.#isBackward = direction === 'backward';
    this.#start = start;
    if (start.type !== 'position') return;
    this.#nextTimeMs = start.position.nextTimeMs;
    if (this.#isBackward && start.position.seq <= start.position.boundSeq) this.#hasUnread = false;
  }

  get head(): BatchSliceMessage | undefined {
    return this.#slices.at(-1);
  }

  /** The size of the slices that the queue holds. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether all records that the shard had at its last read have been taken. */
  get isDone(): boolean {
    return this.#slices.length === 0 && !this.#hasUnread;
  }

  /** The time of the next record, or a time before it in reading order. It is undefined when nothing is known. */
  get nextTimeMs(): number | undefined {
    return this.isDone ? undefined : (this.head?.appendTimeUnixMs ?? this.#nextTimeMs);
  }

  /** The position after the records that were taken. */
  get start(): ShardStart {
    return this.#start;
  }

  /** Returns `start` as a position, and throws if it is not one yet. */
  get position(): ShardPosition {
    if (this.#start.type !== 'position') throw new Error(`shard ${this.shard} was not read yet`);
    const { position } = this.#start;
    // A shard that was read back to its oldest record gets a bound there, so that retention cannot invalidate its
    // position.
    const boundSeq = this.#isBackward && this.isDone ? position.seq : position.boundSeq;
    return { ...position, boundSeq, nextTimeMs: this.nextTimeMs };
  }

  /** Takes the page that begins at `start`. */
  fill({ batches, start, firstSeq, nextSeq }: ShardPage): void {
    // A page with records has no stamp for its start.
    const known = this.#start.type === 'position' ? this.#start.position : undefined;
    const stamp = start.stamp ?? (known?.seq === start.seq ? known.stamp : undefined);
    this.#start = { type: 'position', position: { ...start, stamp } };
    this.#slices = batches.map((slice) => ({ ...slice, shard: this.shard })).reverse();
    this.#bytes = batches.reduce((sum, slice) => sum + sliceMessageBytes(slice), 0);
    const count = recordsOf(batches);
    this.#hasUnread = this.#isBackward
      ? start.seq - count > Math.max(start.boundSeq, firstSeq)
      : start.seq + count < nextSeq;
  }

  /** Drops the queued slices, which are read again when they are needed. */
  drop(): void {
    this.#nextTimeMs = this.nextTimeMs;
    this.#hasUnread ||= this.#slices.length > 0;
    this.#slices = [];
    this.#bytes = 0;
  }

  /** Takes the next slice. When that has more than `recordsMax` records, the rest is read again. */
  take(recordsMax: number): BatchSliceMessage {
    const { head } = this;
    if (head === undefined) throw new Error(`shard ${this.shard} has nothing to take`);
    const { epoch, boundSeq } = this.position;
    const count = Math.min(head.windowCount, recordsMax);
    // The seq comes from the slice, because the archive of a filtered export has holes between its slices.
    const seq = head.firstSeq + head.windowOffset + (this.#isBackward ? head.windowCount - count : count);
    const stamp = this.#isBackward ? undefined : stampAfter(seq, head.lsn, head.appendTimeUnixMs);
    this.#start = { type: 'position', position: { epoch, boundSeq, seq, stamp } };
    this.#nextTimeMs = head.appendTimeUnixMs;
    if (count < head.windowCount) {
      this.drop();
      return narrowed(head, this.#isBackward ? head.windowCount - count : 0, count);
    }
    this.#slices.pop();
    this.#bytes -= sliceMessageBytes(head);
    return head;
  }
}

export const recordsOf = (slices: readonly BatchSliceMessage[]): number =>
  slices.reduce((sum, slice) => sum + slice.windowCount, 0);

/** Returns the queue that is next by append time, then by shard. A queue with an unknown time comes first. */
export function firstOf(queues: readonly ShardQueue[], direction: Direction): ShardQueue | undefined {
  let first: ShardQueue | undefined;
  let firstTimeMs = 0;
  for (const queue of queues) {
    if (queue.isDone) continue;
    const timeMs = queue.nextTimeMs;
    if (timeMs === undefined) return queue;
    if (first !== undefined && (direction === 'forward' ? timeMs >= firstTimeMs : timeMs < firstTimeMs)) continue;
    first = queue;
    firstTimeMs = timeMs;
  }
  return first;
}

/**
 * Returns `count` records of a slice's window, after `skipped` of them. A slice without a codec holds nothing beside
 * its window.
 */
function narrowed(slice: BatchSliceMessage, skipped: number, count: number): BatchSliceMessage {
  const { batch, producer } = slice;
  if (batch?.codec !== Codec.none || batch.records === undefined) {
    return { ...slice, windowOffset: slice.windowOffset + skipped, windowCount: count };
  }
  const records = sliceRecords(
    batch.records,
    recordOffsets(batch.records, batch.recordCount),
    skipped,
    count,
  ) as Buffer;
  return {
    ...slice,
    firstSeq: slice.firstSeq + skipped,
    batch: { ...batch, recordCount: count, uncompressedBytes: records.length, records },
    windowCount: count,
    producer: producer && { ...producer, firstRecordNumber: producer.firstRecordNumber + skipped },
  };
}
