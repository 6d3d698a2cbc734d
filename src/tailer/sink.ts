/** Where lines go: one producer of one stream. It numbers its records from 0, and stores each number once. */
export interface Sink {
  /** The number that the sink expected next when it was opened; 0 also when it has forgotten the producer. */
  readonly nextNumber: number;
  readonly lineBytesMax: number;
  readonly batchLinesMax: number;
  /** A batch is closed by the line that takes it to this size. */
  readonly batchBytes: number;

  /**
   * Stores all values or none, and waits for an absent server. Values that it has under these numbers are not stored again.
   *
   * @returns `forgotten` when it expects number 0, because the producer has expired
   * @throws why they cannot be stored, or the reason of the signal; then they may be stored or not
   */
  send(firstNumber: number, values: readonly Buffer[], signal: AbortSignal): Promise<'stored' | 'forgotten'>;

  /** The producer's newest records, oldest first; none when retention has deleted them. */
  lastValues(): Promise<Buffer[]>;
}
