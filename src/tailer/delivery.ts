import { Batch } from './batch.js';
import type { Checkpoint, Checkpoints } from './checkpoints.js';
import type { Sink } from './sink.js';
import type { TrackedFiles } from './tracker.js';

/** Numbers batches and brings them to the sink, one at a time, each after its checkpoint. */
export class Delivery {
  /** Lines that were handed over and are not acknowledged. */
  pendingLines = 0;
  nextNumber: number;
  readonly #sink: Sink;
  readonly #checkpoints: Checkpoints;
  readonly #signal: AbortSignal;

  /** @param signal gives up on the batch that is under way */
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
    const { nextNumber } = this.#sink;
    if (nextNumber === firstNumber || nextNumber === 0) {
      if (batch.count > 0) await this.deliver(batch, files);
      return files;
    }
    return nextNumber === firstNumber + batch.count && (await this.#isStored(checkpoint)) ? files : undefined;
  }

  /** An empty batch only saves the positions. */
  async deliver(batch: Batch, files: TrackedFiles): Promise<void> {
    this.pendingLines = batch.count;
    for (;;) {
      await this.#checkpoints.save({ firstNumber: this.nextNumber, batch, files });
      if (batch.count === 0) return;
      if ((await this.#sink.send(this.nextNumber, batch.values(), this.#signal)) === 'stored') break;
      this.nextNumber = 0;
    }
    this.nextNumber += batch.count;
    this.pendingLines = 0;
  }

  /** Notes that everything is acknowledged. The sink could not say so any more once it has forgotten the producer. */
  settle(files: TrackedFiles): Promise<void> {
    return this.deliver(new Batch(), files);
  }

  /** The numbers fit; but another process may have used them for other lines. */
  async #isStored({ batch }: Checkpoint): Promise<boolean> {
    const stored = (await this.#sink.lastValues()).reverse();
    const sent = batch.values().reverse();
    return sent.every((value, index) => stored[index]?.equals(value) ?? true);
  }
}
