import type { Batch } from './batch.js';

/** Where lines go: one producer of one stream. It numbers its records from 0, and stores each number once. */
export interface Sink {
  /** The number that the sink expected next when it was opened; 0 also when it has forgotten the producer. */
  readonly nextNumber: number;
  readonly lineBytesMax: number;
  /** One call of `send` takes at most so many lines. */
  readonly batchLinesMax: number;
  /** The values of one call end with the line that takes them to this size, each counted with four bytes more. */
  readonly batchBytes: number;

  /**
   * Stores all values or none, and waits for an absent server. Values that it has under these numbers are not stored again.
   *
   * @returns `forgotten` when it expects number 0, because the producer has expired
   * @throws why they cannot be stored, or the reason of the signal; then they may be stored or not
   */
  send(firstNumber: number, values: readonly Buffer[], signal: AbortSignal): Promise<'stored' | 'forgotten'>;

  /**
   * The quick way for several parts: all are in flight at once, each as `send` would send it. It does not wait long for a server.
   *
   * @returns how many parts were acknowledged. The others may be stored or not, and `send` tells why.
   */
  sendTogether(firstNumber: number, parts: readonly Batch[], signal: AbortSignal): Promise<number>;

  /** The producer's newest records, oldest first; none when retention has deleted them. */
  lastValues(): Promise<Buffer[]>;
}
