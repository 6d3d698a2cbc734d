/** Gathers the messages of all senders into few writes. One write is in flight at a time, which keeps their order. */
import { persist } from '../common/persist.js';
import { entryBytes, writeSyslogEntry, type SyslogEntry } from './format.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';

export interface MessageQueueParts {
  readonly clock: Clock;
  /** The maximum size of one write, which must be enough for the largest entry. */
  readonly bodyBytes: number;
  readonly write: (body: Buffer) => Promise<unknown>;
  /** See `ReceiverSink.waitForRateLimit`. */
  readonly waitForRateLimit?: () => Promise<void> | undefined;
  readonly onDropped: (messages: number, bytes: number, error: LogboomError) => void;
}

interface Batch {
  readonly bytes: Buffer;
  length: number;
  messages: number;
  /** The size of the messages without their entry headers. */
  messageBytes: number;
}

export class MessageQueue {
  /** The size of the entries that are not stored yet. */
  bytes = 0;
  readonly #parts: MessageQueueParts;
  readonly #batches: Batch[] = [];
  readonly #stopping = new AbortController();
  /** The last batch, until its write begins. */
  #open: Batch | undefined;
  #spare: Buffer | undefined;
  #isWriting = false;
  #waiters: (() => void)[] = [];
  #stopReason: LogboomError | undefined;

  constructor(parts: MessageQueueParts) {
    this.#parts = parts;
  }

  /** Copies the message. Callers bound the queue by looking at `bytes`. */
  add(entry: SyslogEntry): void {
    if (this.#stopReason !== undefined) return this.#parts.onDropped(1, entry.message.length, this.#stopReason);
    const size = entryBytes(entry);
    if (this.#open === undefined || this.#open.length + size > this.#open.bytes.length) {
      const bytes = this.#spare ?? Buffer.allocUnsafeSlow(this.#parts.bodyBytes);
      this.#open = { bytes, length: 0, messages: 0, messageBytes: 0 };
      this.#spare = undefined;
      this.#batches.push(this.#open);
    }
    this.#open.length = writeSyslogEntry(entry, this.#open.bytes, this.#open.length);
    this.#open.messages += 1;
    this.#open.messageBytes += entry.message.length;
    this.bytes += size;
    if (this.#isWriting) return;
    this.#isWriting = true;
    // The write waits for the other messages that arrive in this turn of the event loop.
    setImmediate(() => void this.#writeAll());
  }

  /** Resolves when `bytes` has decreased. Waiters are woken in the order in which they came. */
  shrunk(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  /** Drops the messages that are not stored yet, and all that are added later. */
  stop(reason: LogboomError): void {
    this.#stopReason = reason;
    this.#stopping.abort();
    for (const { messages, messageBytes } of this.#batches.splice(0))
      this.#parts.onDropped(messages, messageBytes, reason);
    this.#release(this.bytes);
  }

  async #writeAll(): Promise<void> {
    for (let batch = this.#batches[0]; batch !== undefined; batch = this.#batches[0]) {
      const throttleEnd = this.#parts.waitForRateLimit?.();
      if (throttleEnd !== undefined) await throttleEnd;
      if (batch === this.#open) this.#open = undefined;
      await this.#write(batch);
      if (this.#stopReason !== undefined) return;
      this.#batches.shift();
      this.#spare = batch.bytes;
      this.#release(batch.length);
    }
    this.#isWriting = false;
  }

  async #write({ bytes, length, messages, messageBytes }: Batch): Promise<void> {
    const { clock, write, onDropped } = this.#parts;
    const fault = await persist(clock, this.#stopping.signal, () => write(bytes.subarray(0, length)));
    if (fault !== undefined) onDropped(messages, messageBytes, fault);
  }

  #release(bytes: number): void {
    this.bytes -= bytes;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const wake of waiters) wake();
  }
}
