import { MismatchError } from './common/events.js';

/**
 * Finds where a producer stopped without a checkpoint: line N of the input is record N, and the newest stored records must
 * equal their lines.
 */
export class StoredLines {
  readonly count: number;
  #lines = 0;
  #difference: string | undefined;
  readonly #lastValues: readonly Buffer[];

  /**
   * @param count how many records the producer has appended
   * @param lastValues the newest of them
   * @throws MismatchError when nothing is left to compare
   */
  constructor(count: number, lastValues: readonly Buffer[]) {
    if (count > 0 && lastValues.length === 0)
      throw new MismatchError(`retention has deleted the ${count} lines that it appended, so they cannot be compared`);
    this.count = count;
    this.#lastValues = lastValues;
  }

  /** Whether all stored lines were found, so that the next one is new. */
  get isPassed(): boolean {
    return this.#lines === this.count;
  }

  /** @throws MismatchError on reaching the last stored line, if any line differed */
  pass(line: { buffer: Buffer; start: number; end: number }, file: string, lineNumber: number): void {
    const index = this.#lines - this.count + this.#lastValues.length;
    const stored = index < 0 ? undefined : this.#lastValues[index];
    this.#lines += 1;
    if (stored && stored.compare(line.buffer, line.start, line.end) !== 0)
      this.#difference = `line ${lineNumber} of ${file} differs from what it appended`;
    if (this.isPassed && this.#difference !== undefined) throw new MismatchError(this.#difference);
  }

  /**
   * Must be called at the end of the input.
   * @throws MismatchError if the input has fewer lines than are stored
   */
  checkPassed(): void {
    if (!this.isPassed)
      throw new MismatchError(`it has appended ${this.count} lines, and the input has only ${this.#lines}`);
  }
}
