import type { AssignedShard } from '../../proto/generated/logboom/v1/groups.js';
import { ClientError } from '../common/errors.js';
import { expectListeners } from '../common/retry.js';
import { BatchRecords } from '../wire/records.js';
import type { LogRecord } from '../wire/records.js';
import type { OwnedShard, RecordLoss } from './options.js';
import { Wakeup } from './wakeup.js';

/** What a batch costs in memory beside its bytes. */
const batchOverheadBytes = 256;

/**
 * One ownership of one shard: what is read ahead, and how far the loop has come.
 * Always `committedSeq <= processedSeq <= deliveredSeq`; each is the first seq that is not yet so.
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
  /** The shard has answered a read, so the positions are known to be its own. */
  isConfirmed = false;
  deliveredSeq: number;
  processedSeq: number;
  committedSeq: number;
  /** In the order of the shard. An error is the last item. */
  #queue: (BatchRecords | RecordLoss | Error)[] = [];
  #queuedBytes = 0;
  /** Of the next record in the first batch of the queue. */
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

  /** Aborts when the lease stops delivering. */
  get signal(): AbortSignal {
    return this.#reading.signal;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  get hasQueued(): boolean {
    return this.#queue.length > 0;
  }

  describe(): OwnedShard {
    return { topic: this.topic, shard: this.shard, generation: this.generation, nextSeq: this.deliveredSeq };
  }

  push(item: BatchRecords | RecordLoss | Error): void {
    if (this.state !== 'owned') return;
    if (item instanceof BatchRecords) {
      if (item.recordCount === 0) return;
      item.origin = this;
      this.#queuedBytes += item.bytes.length + batchOverheadBytes;
    }
    this.#queue.push(item);
  }

  /** Resolves when fewer than `bytes` are queued. */
  async drainedBelow(bytes: number): Promise<void> {
    this.#wakeBelowBytes = bytes;
    while (this.#queuedBytes >= bytes) await this.#drained.wait();
  }

  /** The next record, unless nothing or something else comes next. */
  takeRecord(): LogRecord | undefined {
    const batch = this.#queue[0];
    if (!(batch instanceof BatchRecords)) return undefined;
    const record = batch.at(this.#index);
    this.deliveredSeq = record.seq + 1;
    if (++this.#index < batch.recordCount) return record;
    this.#index = 0;
    this.#queue.shift();
    this.#queuedBytes -= batch.bytes.length + batchOverheadBytes;
    if (this.#queuedBytes < this.#wakeBelowBytes) this.#drained.notify();
    return record;
  }

  /** The loss or the error that comes next, if one does. */
  takeNotice(): RecordLoss | Error | undefined {
    const item = this.#queue[0];
    if (item instanceof BatchRecords) return undefined;
    this.#queue.shift();
    return item;
  }

  /** Goes past lost records. The checkpoint follows only if that skips no record that is still being processed. */
  skip({ nextSeq }: RecordLoss): void {
    if (this.processedSeq === this.deliveredSeq) this.processedSeq = nextSeq;
    this.deliveredSeq = nextSeq;
  }

  /** Stops reading, and drops what was read ahead. */
  stop(state: 'revoked' | 'ended'): void {
    if (this.state !== 'ended') this.state = state;
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#reading.abort();
    this.#drained.notify();
  }
}
