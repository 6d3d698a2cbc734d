/**
 * A producer that sends its old batches again, long after they were sealed. It does so also as its own successor, with a higher
 * epoch, and then as the predecessor whom that has fenced. checkers/history-book.ts judges the answers as they are applied.
 */
import { isLogboomError } from '../../src/lib/base/errors.js';
import type { Batch } from './node-calls.js';
import { OwnStreamClient } from './own-stream-client.js';

const batchRecords = 2;

export class Repeater extends OwnStreamClient {
  /** The last is not acknowledged yet if there are more than `#stored`. */
  readonly #batches: Batch[] = [];
  #stored = 0;
  #epoch = 1;
  /** The highest that an answer has confirmed. */
  #epochInForce = 0;

  protected async step(): Promise<void> {
    if (this.#batches.length === this.#stored) this.#batches.push(this.newBatch(batchRecords));
    await this.#send(this.#stored, this.#epoch);
    this.#stored += 1;
    // The leader's clock may be behind that of the one before it.
    if (this.random.chance(0.2)) await this.callLeader(this.stream, (node) => node.resetTime(this.stream));
    const earlier = Math.max(0, this.#stored - this.random.integer(1, 30));
    if (this.random.chance(0.3)) this.#epoch += 1;
    await this.#send(earlier, this.#epoch);
    // The predecessor comes before the next new batch, which would fence it whatever the repeat has done.
    if (this.random.chance(0.6)) await this.#send(this.random.pick([earlier, this.#stored - 1]), this.#epoch - 1);
  }

  async #send(index: number, epoch: number): Promise<void> {
    const firstRecordNumber = index * batchRecords;
    const producer = { id: 'repeater', epoch, firstRecordNumber };
    try {
      const { firstSeq } = await this.append(this.#batches[index] as Batch, { producer });
      this.require(firstSeq === firstRecordNumber, () => `record number ${firstRecordNumber} is at seq ${firstSeq}`);
      this.require(epoch >= this.#epochInForce, () => `epoch ${epoch} is accepted after ${this.#epochInForce}`);
      this.#epochInForce = epoch;
    } catch (error) {
      // Retention has deleted the batch.
      if (isLogboomError(error, 'PRODUCER_OVERLAP')) return;
      if (!isLogboomError(error, 'PRODUCER_FENCED') || epoch === this.#epoch) throw error;
    }
  }
}
