import { assert } from '../../lib/base/assert.js';
import { Batch } from './batch.js';
import type { Checkpoints } from './checkpoints.js';
import type { Sink } from './sink.js';
import type { TrackedFiles } from './tracker.js';

/** A part is closed by the line that takes it to this size. */
const partBytes = 1024 * 1024;
/** So is a batch. Nothing is in flight between two batches, and each costs a synced checkpoint. */
export const batchBytes = 16 * partBytes;
/** How many times the sink's `batchLinesMax` a batch may have. */
export const partsMax = 16;

/**
 * Numbers batches and brings them to the sink, one at a time, each after its checkpoint. A batch goes in parts that are in flight
 * together. It is always cut at the same lines, so that the sink knows a part that an earlier run has sent.
 */
export class Delivery {
  /** Lines that were handed over and are not acknowledged. */
  pendingLines = 0;
  nextNumber: number;
  /** Lines that an earlier run has read and `resume` has sent. */
  resumedLines = 0;
  readonly #sink: Sink;
  readonly #checkpoints: Checkpoints;
  readonly #signal: AbortSignal;
  #last: Promise<void> = Promise.resolve();

  /** @param signal gives up on the batch that is in flight */
  constructor(sink: Sink, checkpoints: Checkpoints, signal: AbortSignal) {
    this.#sink = sink;
    this.#checkpoints = checkpoints;
    this.#signal = signal;
    this.nextNumber = sink.nextNumber;
  }

  /**
   * Completes the batch of an earlier run, and answers the positions behind it; undefined when there is no checkpoint, or when
   * the producer has appended without it since.
   */
  async resume(): Promise<TrackedFiles | undefined> {
    const checkpoint = await this.#checkpoints.load();
    if (!checkpoint) return undefined;
    const { firstNumber, batch, files } = checkpoint;
    const storedCount = this.nextNumber === 0 ? 0 : this.nextNumber - firstNumber;
    const rest = this.#partsOf(batch);
    const stored: Batch[] = [];
    for (let count = 0; count !== storedCount;) {
      const part = rest.shift();
      if (!part) return undefined;
      stored.push(part);
      count += part.count;
    }
    if (stored.length > 0 && !(await this.#isStored(Batch.joined(stored)))) return undefined;
    this.resumedLines = batch.count - storedCount;
    if (rest.length > 0) await this.deliver(Batch.joined(rest), files);
    return files;
  }

  /**
   * May be called while the batch before is in flight: the checkpoint is written meanwhile, and takes effect when that one is
   * stored. An empty batch only saves the positions.
   */
  deliver(batch: Batch, files: TrackedFiles): Promise<void> {
    const firstNumber = this.nextNumber + this.pendingLines;
    this.pendingLines += batch.count;
    return (this.#last = this.#deliverAfter(this.#last, firstNumber, batch, files));
  }

  /** Notes that everything is acknowledged. The sink could not say so any more once it has forgotten the producer. */
  settle(files: TrackedFiles): Promise<void> {
    assert(this.pendingLines === 0, () => `settled while ${this.pendingLines} lines are not acknowledged`);
    return this.deliver(new Batch(), files);
  }

  async #deliverAfter(before: Promise<void>, firstNumber: number, batch: Batch, files: TrackedFiles): Promise<void> {
    const isDue = before.then(
      () => this.nextNumber === firstNumber,
      () => false,
    );
    await this.#checkpoints.save({ firstNumber, batch, files }, isDue).finally(() => before);
    let parts = this.#partsOf(batch);
    for (let isSaved = await isDue; ; isSaved = false) {
      if (!isSaved) await this.#checkpoints.save({ firstNumber: this.nextNumber, batch: Batch.joined(parts), files });
      parts = await this.#send(parts);
      if (parts.length === 0) return;
      this.nextNumber = 0;
    }
  }

  /** Answers the parts that are left when the sink has forgotten the producer. */
  async #send(parts: readonly Batch[]): Promise<Batch[]> {
    const acknowledged = parts.length > 1 ? await this.#sink.sendTogether(this.nextNumber, parts, this.#signal) : 0;
    for (const [index, part] of parts.entries()) {
      const outcome = index < acknowledged || (await this.#sink.send(this.nextNumber, part.values(), this.#signal));
      if (outcome === 'forgotten') return parts.slice(index);
      assert(part.count <= this.pendingLines, () => `${part.count} lines stored, of ${this.pendingLines} pending`);
      this.nextNumber += part.count;
      this.pendingLines -= part.count;
    }
    return [];
  }

  #partsOf(batch: Batch): Batch[] {
    return batch.parts(this.#sink.batchLinesMax, Math.min(partBytes, this.#sink.batchBytes));
  }

  /** The numbers fit; but another process may have used them for other lines. */
  async #isStored(batch: Batch): Promise<boolean> {
    const stored = (await this.#sink.lastValues()).reverse();
    const sent = batch.values().reverse();
    return sent.every((value, index) => stored[index]?.equals(value) ?? true);
  }
}
