import { isLogboomError, LogboomError } from '../../base/errors.js';
import { isTransient } from '../common/errors.js';
import { pause, retryDelayMs } from '../common/retry.js';
import { readPages } from '../read/reader.js';
import type { Page, ReaderSetup } from '../read/reader.js';
import { tailPages } from '../read/tail.js';
import type { TailPage } from '../read/tail.js';
import type { Lease } from './lease.js';

export interface ShardReaderParts {
  readonly setup: ReaderSetup;
  readonly group: string;
  /** The size of a page, and of the queue below which the next one is added. */
  pageBytes(): number;
  /** The lease has something new in its queue, or is confirmed. */
  onQueued(): void;
  /** Undefined when the shard answers. */
  onHealth(lease: Lease, error: Error | undefined): void;
}

/**
 * Fills the queue of a lease until the lease stops. A backlog is read page by page, and only the end of the shard is tailed: a
 * tail that nobody takes from would fill megabytes of the connection's buffers, for each shard.
 */
export class ShardReader {
  readonly #parts: ShardReaderParts;
  readonly #lease: Lease;
  /** The first seq that is not queued yet. */
  #nextSeq: number;
  #failures = 0;

  constructor(parts: ShardReaderParts, lease: Lease) {
    this.#parts = parts;
    this.#lease = lease;
    this.#nextSeq = lease.deliveredSeq;
  }

  /** Never rejects: an error is queued behind the records before it. */
  async run(): Promise<void> {
    const lease = this.#lease;
    try {
      while (lease.state === 'owned') await this.#read().catch((error: unknown) => this.#recover(error));
    } catch (error) {
      lease.push(error as Error);
      this.#parts.onQueued();
    }
    this.#parts.onHealth(lease, undefined);
  }

  /** Returns when the queue is full at the end of the shard. */
  async #read(): Promise<void> {
    const lease = this.#lease;
    const { setup } = this.#parts;
    const source = { name: lease.stream, isTopic: false };
    const maxBytes = this.#parts.pageBytes();
    const options = (): object => ({
      fromSeq: this.#nextSeq,
      expectedEpoch: lease.streamEpoch || undefined,
      maxBytes,
      signal: lease.signal,
    });
    await lease.drainedBelow(maxBytes);
    for await (const page of readPages(setup, source, options())) {
      this.#queue(page);
      await lease.drainedBelow(maxBytes);
    }
    // A lost connection ends the tail, and a read finds out when the shard is back.
    for await (const page of tailPages(setup, source, { ...options(), resumeForMs: -1 })) {
      this.#queue(page);
      if (lease.queuedBytes >= maxBytes) return;
    }
  }

  #queue({ batches, recordCount, streamEpoch }: Page | TailPage): void {
    const lease = this.#lease;
    for (const batch of batches) lease.push(batch);
    this.#nextSeq += recordCount;
    lease.streamEpoch = streamEpoch;
    lease.isConfirmed = true;
    this.#failures = 0;
    this.#parts.onHealth(lease, undefined);
    this.#parts.onQueued();
  }

  /** @throws what the reader cannot go on after */
  async #recover(error: unknown): Promise<void> {
    const lease = this.#lease;
    if (lease.state !== 'owned') return;
    if (isLogboomError(error, 'RECORD_TRIMMED')) return this.#skipTrimmed(error);
    if (isLogboomError(error, 'STREAM_EPOCH_MISMATCH')) return this.#followRestore(error);
    if (!isTransient(error)) throw error;
    const { clock, options } = this.#parts.setup.connection;
    // One failure is the ordinary end of a tail whose node stops.
    if (++this.#failures > 1) this.#parts.onHealth(lease, error as Error);
    await pause(clock, retryDelayMs(options.retry, this.#failures, error, options.random), lease.signal);
  }

  #skipTrimmed(error: LogboomError): void {
    const { topic, shard } = this.#lease;
    const nextSeq = Number(error.facts['first_seq']);
    if (!(nextSeq > this.#nextSeq)) throw error;
    this.#lease.push({ topic, shard, firstSeq: this.#nextSeq, nextSeq });
    this.#nextSeq = nextSeq;
    this.#parts.onQueued();
  }

  /** As with a page token, a position stays valid if the restore kept every record before it. */
  #followRestore(error: LogboomError): void {
    const { topic, shard } = this.#lease;
    const { group } = this.#parts;
    if (this.#nextSeq <= Number(error.facts['fork_seq'])) {
      this.#lease.streamEpoch = Number(error.facts['stream_epoch']);
      return;
    }
    const message = `${error.message} Group ${group} was at seq ${this.#nextSeq}: reset it to say where it goes on.`;
    throw new LogboomError(error.reason, message, { facts: { ...error.facts, group, topic, shard }, cause: error });
  }
}
