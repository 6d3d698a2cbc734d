/**
 * The requests that a client had sent before it learned that a batch was refused. They are answered without a pause,
 * and those for the same partition are refused too, so that they do not overtake the batch.
 */
import { beginningOf } from './batch-header.js';

export interface PartitionBatch {
  readonly topic: string;
  readonly index: number;
  readonly records: Buffer | null;
}

/**
 * Clients back off for longer before a retry. A batch that comes sooner and begins like the refused one is another
 * with the same timestamp.
 */
const retryMsMin = 50;
/** Some clients give a retry new timestamps, so a backlog also ends after this long without a refusal. */
export const backlogQuietMs = 1000;
/** A backlog ends after this long in any case, because the client may have given up the batch. */
const backlogMsMax = 10_000;

export const partitionKeyOf = ({ topic, index }: PartitionBatch): string => `${index} ${topic}`;

export class Backlog {
  /** Whether a refused batch has come again, so that all requests from before the refusal have been read. */
  isRead = false;
  /** The first refused batch of each partition. */
  readonly #awaited = new Map<string, { readonly mark: string; readonly refusedMs: number }>();
  readonly #beganMs: number;
  #lastRefusalMs: number;

  constructor(nowMs: number) {
    this.#beganMs = this.#lastRefusalMs = nowMs;
  }

  hasEnded(nowMs: number): boolean {
    return nowMs - this.#lastRefusalMs >= backlogQuietMs || nowMs - this.#beganMs >= backlogMsMax;
  }

  noteRefusal(batch: PartitionBatch, nowMs: number): void {
    const key = partitionKeyOf(batch);
    this.#lastRefusalMs = nowMs;
    if (!this.#awaited.has(key)) this.#awaited.set(key, { mark: beginningOf(batch.records).mark, refusedMs: nowMs });
  }

  /** Whether a refused batch of the same partition has yet to come again. */
  awaits(batch: PartitionBatch): boolean {
    return this.#awaited.has(partitionKeyOf(batch));
  }

  /** Notes that the batch has arrived, and returns whether it would overtake a refused one. */
  overtakes(batch: PartitionBatch, nowMs: number): boolean {
    const key = partitionKeyOf(batch);
    const awaited = this.#awaited.get(key);
    if (awaited === undefined) return false;
    if (nowMs - awaited.refusedMs < retryMsMin || beginningOf(batch.records).mark !== awaited.mark) return true;
    this.#awaited.delete(key);
    this.isRead = true;
    return false;
  }
}
