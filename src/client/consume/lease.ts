import type { Compressor } from '../../lib/base/ports/compressor.js';
import type { AssignedShard } from '../../lib/proto/generated/logboom/v1/groups.js';
import type { BatchSliceMessage } from '../../lib/proto/hot-messages.js';
import { ClientError } from '../common/errors.js';
import { expectListeners } from '../common/retry.js';
import { unpackBatches, type BatchRecords, type LogRecord } from '../wire/records.js';
import type { OwnedShard, RecordLoss } from './options.js';
import { Wakeup } from './wakeup.js';

type Notice = RecordLoss | Error;

/** The memory that a batch uses in addition to its bytes. */
const batchOverheadBytes = 256;
/**
 * Prefetched batches stay compressed, because log text expands tenfold. This many bytes are unpacked at a time, but at
 * least one batch.
 */
const unpackBytesMax = 256 * 1024;

const bytesOf = ({ batch }: BatchSliceMessage): number =>
  ((batch?.compressed?.length ?? 0) || (batch?.records?.length ?? 0)) + batchOverheadBytes;

/**
 * One period of ownership of one shard, with its prefetched batches and the loop's progress. `committedSeq <=
 * processedSeq <= deliveredSeq` always holds, and each is the first seq that has not reached that state.
 */
export class Lease {
  readonly topic: string;
  readonly shard: number;
  readonly generation: number;
  readonly stream: string;
  /** A `revoked` lease delivers nothing, but may still commit. An `ended` one does neither. */
  state: 'owned' | 'revoked' | 'ended' = 'owned';
  /** The epoch that the reader is in. It follows a restore only where all earlier positions keep their meaning. */
  streamEpoch: number;
  /** Whether the shard has responded to a read, so the positions are known to be its own. */
  isConfirmed = false;
  /** The token after the last prefetched record. With it, the server notices if the shard has gone back. */
  pageToken: string | undefined;
  deliveredSeq: number;
  processedSeq: number;
  committedSeq: number;
  /** The prefetched items, in the shard's order. An error is always the last item. */
  #queue: (BatchSliceMessage | { readonly notice: Notice })[] = [];
  #queuedBytes = 0;
  /** The unpacked batches, which precede those in the queue. */
  #unpacked: BatchRecords[] = [];
  /** The position of the next record in the first unpacked batch. */
  #index = 0;
  readonly #reading = new AbortController();
  readonly #drained = new Wakeup();
  #wakeBelowBytes = 0;

  constructor({ lease, stream, nextSeq, streamEpoch }: AssignedShard) {
    if (!lease) throw new ClientError('PROTOCOL', 'an assigned shard without its lease');
    this.topic = lease.topic;
    this.shard = lease.shard;
    this.generation = lease.generation;
    this.stream = stream;
    this.streamEpoch = streamEpoch;
    this.deliveredSeq = this.processedSeq = this.committedSeq = nextSeq;
    expectListeners(this.signal);
  }

  /** The signal aborts when the lease stops delivering. */
  get signal(): AbortSignal {
    return this.#reading.signal;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  get hasQueued(): boolean {
    return this.#unpacked.length > 0 || this.#queue.length > 0;
  }

  describe(): OwnedShard {
    return { topic: this.topic, shard: this.shard, generation: this.generation, nextSeq: this.deliveredSeq };
  }

  pushSlice(slice: BatchSliceMessage): void {
    if (this.state !== 'owned' || slice.windowCount === 0) return;
    this.#queue.push(slice);
    this.#queuedBytes += bytesOf(slice);
  }

  pushNotice(notice: Notice): void {
    if (this.state === 'owned') this.#queue.push({ notice });
  }

  /** Resolves when fewer than `bytes` are queued. */
  async drainedBelow(bytes: number): Promise<void> {
    this.#wakeBelowBytes = bytes;
    while (this.#queuedBytes >= bytes) await this.#drained.wait();
  }

  /** Returns the next record, if it is unpacked. */
  takeRecord(): LogRecord | undefined {
    const batch = this.#unpacked[0];
    if (batch === undefined) return undefined;
    const record = batch.at(this.#index);
    this.deliveredSeq = record.seq + 1;
    if (++this.#index < batch.recordCount) return record;
    this.#index = 0;
    this.#unpacked.shift();
    return record;
  }

  /**
   * Unpacks the next records, or returns the loss or the error that comes in their place. Call this only when no record
   * is unpacked.
   */
  async advance(compressor: Compressor): Promise<Notice | undefined> {
    const slices: BatchSliceMessage[] = [];
    let unpackedBytes = 0;
    for (const item of this.#queue) {
      if ('notice' in item) {
        if (slices.length > 0) break;
        this.#queue.shift();
        return item.notice;
      }
      unpackedBytes += Math.max(item.batch?.uncompressedBytes ?? 0, bytesOf(item));
      if (unpackedBytes > unpackBytesMax && slices.length > 0) break;
      slices.push(item);
      this.#queuedBytes -= bytesOf(item);
    }
    this.#queue.splice(0, slices.length);
    if (this.#queuedBytes < this.#wakeBelowBytes) this.#drained.notify();
    const batches = await unpackBatches(slices, compressor);
    for (const batch of batches) batch.origin = this;
    if (this.state === 'owned') this.#unpacked = batches;
    return undefined;
  }

  /** Goes past lost records. The checkpoint follows only if that skips no record that is still being processed. */
  skip({ nextSeq }: RecordLoss): void {
    if (this.processedSeq === this.deliveredSeq) this.processedSeq = nextSeq;
    this.deliveredSeq = nextSeq;
  }

  /** Stops reading, and drops the prefetched batches. */
  stop(state: 'revoked' | 'ended'): void {
    if (this.state !== 'ended') this.state = state;
    this.#queue = [];
    this.#unpacked = [];
    this.#queuedBytes = 0;
    this.#reading.abort();
    this.#drained.notify();
  }
}
