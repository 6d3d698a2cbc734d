import { assert } from '../../lib/base/assert.js';
import type { Timer } from '../../lib/base/ports/clock.js';
import type { RecordSetWriter } from '../../lib/records/writer.js';
import type { ClientClock } from '../../client/common/ports.js';
import type { CheckpointEdit, EncodedRecords } from '../../client/index.js';
import { BatchThrottle } from './batch-throttle.js';
import { bytesOfEdits, type CheckpointEdits } from './checkpoint-entries.js';
import type { BufferPool } from './buffer-pool.js';

export interface BatchWriter {
  readonly limits: { readonly batchBytes: number; readonly batchRecords: number; readonly changeEntries: number };
  /**
   * Stores the records and the edit atomically, in call order. The writer waits out an outage, and its first failure is
   * final.
   */
  send(records: EncodedRecords | undefined, edit: CheckpointEdit): Promise<void>;
  close(): void;
}

/** Records and checkpoint edits that are stored together or not at all. */
export interface BatchItem {
  readonly records?: RecordSetWriter | undefined;
  readonly edits: CheckpointEdits;
  /** The item is not sent until this promise resolves. */
  readonly after?: Promise<void> | undefined;
  /** Whether a caller is waiting for the acknowledgement. */
  readonly isUrgent?: boolean;
  readonly onStored?: () => void;
}

export interface BatcherOptions {
  readonly writer: BatchWriter;
  readonly pool: BufferPool;
  readonly clock: ClientClock;
  /** Runs when a batch is complete. The batch is not sent until the result resolves. */
  readonly prepare?: () => Promise<void>;
  /** Runs once per stored batch, after the `onStored` of its items. */
  readonly onStored: () => void;
  readonly onFailure: (error: unknown) => void;
}

class Batch {
  records: RecordSetWriter | undefined;
  readonly edits: CheckpointEdits = new Map();
  readonly after: Promise<void>[] = [];
  readonly callbacks: (() => void)[] = [];
  /** The total size of the items. The encoded batch is smaller if they share labels or keys. */
  bytes = 0;
}

/** A batch of this size is sent without lingering. */
const fullBytes = 256 * 1024;
/** A larger item keeps its own buffer. Smaller items are copied into one. */
const copiedBytesMax = 64 * 1024;
/** The overhead per item, which covers its objects and label set numbers that get longer in a batch. */
const itemOverheadBytes = 256;
const inFlightBatchesMax = 4;
const lingerMs = 5;
const editsLingerMs = 1000;

const bytesOf = ({ records, edits }: BatchItem): number =>
  (records?.payloadBytes ?? 0) + (records?.recordCount ?? 0) + bytesOfEdits(edits) + itemOverheadBytes;

/** Combines items into batches, and sends them in order through one writer. */
export class Batcher {
  /** The total size of the unacknowledged items. */
  pendingBytes = 0;
  readonly #options: BatcherOptions;
  readonly #throttle = new BatchThrottle();
  #open: Batch | undefined;
  #dueMs = Infinity;
  #timer: Timer | undefined;
  #sealedAtMs = -Infinity;
  #sealedCount = 0;
  #sending: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(options: BatcherOptions) {
    this.#options = options;
  }

  /** Whether the item fits into an empty batch. */
  canHold(item: BatchItem): boolean {
    return this.#fitsInto(undefined, item, bytesOf(item));
  }

  /** Sends an item immediately as a batch of its own. The caller must have kept it within the server's limits. */
  addAlone(item: BatchItem): void {
    this.#seal();
    this.#addToBatch(item, bytesOf(item));
    this.#seal();
  }

  /** @throws if the item does not fit into a batch, in which case nothing has changed */
  add(item: BatchItem): void {
    const { records, isUrgent = false } = item;
    const { clock } = this.#options;
    const bytes = bytesOf(item);
    if (!this.#fitsInto(undefined, item, bytes))
      throw new Error(
        `${records?.recordCount ?? 0} records and their checkpoint, ${bytes} bytes together, do not fit into one batch: ` +
          "raise the server's limits.batchBytes or limits.batchRecords",
      );
    if (!this.#fitsInto(this.#open, item, bytes) || (this.#open?.records !== undefined && bytes > copiedBytesMax))
      this.#seal();
    if (this.#addToBatch(item, bytes).bytes >= fullBytes) return this.#seal();
    const nowMs = clock.monotonicMs();
    if (isUrgent) this.#sealBy(nowMs + lingerMs);
    else if (records === undefined) this.#sealBy(nowMs + editsLingerMs);
    else this.#sealBy(Math.max(nowMs + lingerMs, this.#sealedAtMs + this.#throttle.everyMs));
  }

  /** Sends the open batch without lingering. */
  hurry(): void {
    if (this.#open !== undefined) this.#sealBy(this.#options.clock.monotonicMs());
  }

  /** Drops the pending items. The server may still store some of them. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#options.writer.close();
  }

  #fitsInto(batch: Batch | undefined, { records, edits }: BatchItem, bytes: number): boolean {
    const { batchBytes, batchRecords, changeEntries } = this.#options.writer.limits;
    return (
      (batch?.bytes ?? 0) + bytes <= batchBytes &&
      (batch?.records?.recordCount ?? 0) + (records?.recordCount ?? 0) <= batchRecords &&
      (batch?.edits.size ?? 0) + edits.size <= changeEntries
    );
  }

  #addToBatch({ records, edits, after, onStored }: BatchItem, bytes: number): Batch {
    assert(!this.#isClosed, () => 'a piece is added to a closed batcher');
    const batch = (this.#open ??= new Batch());
    if (batch.records === undefined) batch.records = records;
    else if (records !== undefined) {
      batch.records.writeAll(records);
      this.#options.pool.give(records);
    }
    for (const [key, value] of edits) batch.edits.set(key, value);
    if (after !== undefined) batch.after.push(after);
    if (onStored !== undefined) batch.callbacks.push(onStored);
    batch.bytes += bytes;
    this.pendingBytes += bytes;
    return batch;
  }

  #sealBy(dueMs: number): void {
    if (dueMs >= this.#dueMs) return;
    const { clock } = this.#options;
    this.#dueMs = dueMs;
    this.#timer?.cancel();
    this.#timer = clock.setAwaitedTimer(Math.max(0, dueMs - clock.monotonicMs()), () => {
      this.#timer = undefined;
      // With too many batches in flight, the batch stays open until the next acknowledgement.
      if (this.#sealedCount < inFlightBatchesMax) this.#seal();
    });
  }

  #seal(): void {
    const batch = this.#open;
    if (batch === undefined) return;
    this.#open = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#dueMs = Infinity;
    this.#sealedAtMs = this.#options.clock.monotonicMs();
    this.#sealedCount += 1;
    this.#sending = Promise.all([this.#sending, this.#options.prepare?.(), ...batch.after]).then(
      () => void this.#send(batch),
    );
  }

  async #send(batch: Batch): Promise<void> {
    if (this.#isClosed) return;
    const set: [string, Buffer][] = [];
    const remove: string[] = [];
    for (const [key, value] of batch.edits) {
      if (value === undefined) remove.push(key);
      else set.push([key, value]);
    }
    const { writer, clock } = this.#options;
    const sentMs = clock.monotonicMs();
    try {
      await writer.send(batch.records, { set, remove });
      // A large batch is slow on an idle server too, so its latency says nothing about load.
      if (batch.bytes < fullBytes) this.#throttle.observeLatency(clock.monotonicMs() - sentMs);
      this.#stored(batch);
    } catch (error) {
      this.#failed(error);
    }
  }

  #stored(batch: Batch): void {
    if (this.#isClosed) return;
    this.#sealedCount -= 1;
    this.pendingBytes -= batch.bytes;
    const sealedBytes = this.pendingBytes - (this.#open?.bytes ?? 0);
    assert(
      Math.sign(sealedBytes) === Math.sign(this.#sealedCount),
      () => `${this.#sealedCount} batches in flight have ${sealedBytes} bytes`,
    );
    // Buffers are reused only after success, because a failed batch may still be queued for compression.
    this.#options.pool.give(batch.records);
    if (this.#timer === undefined) this.#seal();
    for (const callback of batch.callbacks) callback();
    this.#options.onStored();
  }

  #failed(error: unknown): void {
    if (!this.#isClosed) this.#options.onFailure(error);
  }
}
