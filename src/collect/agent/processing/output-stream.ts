/** One output of a source: the lines of a file, or a container's stdout or stderr. */
import type { Labels, RecordOutput } from '../common/source.js';
import { headless, HeldEntry, TextEntry } from './entry.js';
import type { Joiner } from './joiner.js';
import type { RecordEmitter } from './record-emitter.js';
import { noPieces, type Pause } from './record-pieces.js';
import type { OutputState } from './state.js';

/**
 * A record waits this long for more text if it ends in a partial match of a mask or drop, because sending it could reveal the
 * beginning of a secret. An unfinished record waits as long if a drop could match its rest.
 */
const undecidedMs = 300_000;
/**
 * A record that looks complete may still get another line, which a drop may match. The wait for that line is short, because it
 * delays the last record before every pause.
 */
const lateDropMs = 10_000;

const seamDetail = 'a file ended within a line that a mask or drop matches, so the next line was taken for its rest';

export class OutputStream {
  readonly writer: RecordEmitter;
  joiner: Joiner;
  /** The last line, while its line feed has not arrived. */
  readonly partial = new HeldEntry();
  /** See `OutputState.timeNanos`. */
  timeNanos: bigint | undefined;
  readonly #newJoiner: () => Joiner;
  /** A container runtime always finishes a line that it has split, so a container's partial line is never sent early. */
  readonly #isContainer: boolean;
  /**
   * The result of the last pause: either the open record was sent, or it will be after this many milliseconds of silence. New text
   * resets it.
   */
  #paused: 'sent' | number | undefined;

  constructor(writer: RecordEmitter, newJoiner: () => Joiner, isContainer: boolean) {
    this.writer = writer;
    this.joiner = newJoiner();
    this.#newJoiner = newJoiner;
    this.#isContainer = isContainer;
  }

  /** Whether the last line lacks its end. */
  get isInLine(): boolean {
    return this.partial.isOpen || this.joiner.isInLine === true;
  }

  get flushAfterMs(): number | undefined {
    if (this.#paused !== undefined) return this.#paused === 'sent' ? undefined : this.#paused;
    // The reader has already waited for the line feed.
    return this.#hasUnfinishedLine() ? 0 : this.joiner.flushAfterMs;
  }

  push(line: TextEntry, out: RecordOutput): void {
    this.#paused = undefined;
    this.joiner.push(line, out);
  }

  /** Adds to the partial line. */
  append(piece: TextEntry): void {
    this.#paused = undefined;
    if (!this.partial.isOpen) this.partial.begin(piece);
    this.partial.append(piece, this.writer.recordBytesMax);
  }

  closePartial(out: RecordOutput): void {
    const { partial } = this;
    if (!partial.isOpen) return;
    partial.dropCarriageReturn();
    this.push(partial, out);
    partial.close();
  }

  /**
   * Decides whether a line from elsewhere, such as the next file, is the rest of the partial line. It counts as the rest if the
   * masks and drops find more in the two lines joined, or if the text of the partial line is unknown.
   */
  isContinuedBy(line: TextEntry, labels: Labels, out: RecordOutput): boolean {
    const { partial, writer } = this;
    if (partial.problem === headless) return true;
    if (writer.redactor?.matchesAcross(partial.text, line.text) !== true) return false;
    out.loss({ labels, cause: 'withheld', bytes: line.end - line.start, offset: line.offset, detail: seamDetail });
    return true;
  }

  end(out: RecordOutput): void {
    this.closePartial(out);
    this.joiner.flush(out);
    if (!this.joiner.isBehind) this.writer.pieces.state = noPieces;
  }

  /** Sends the held text when the source is silent. With a redactor the record stays open, because its rest may still come. */
  pause(silentMs: number, out: RecordOutput): void {
    if (this.writer.redactor === undefined) {
      if (!this.#isContainer) this.closePartial(out);
      return this.joiner.flush(out);
    }
    if (this.#paused !== 'sent') this.#sendEarly(silentMs, this.#hasUnfinishedLine(), out);
  }

  /** Handles a gap in the input. The open record ends, and lines that continue a record from within the gap are withheld. */
  skip(isLineCut: boolean, out: RecordOutput): void {
    const { isInLine } = this;
    this.#sendEarly(Infinity, isInLine, out);
    this.end(out);
    this.loseBeginning(isLineCut || isInLine);
  }

  /** Handles a change of the rules for joining lines. The open record was already written, so its further lines are withheld. */
  loseForeignRecord(): void {
    const { pieces } = this.writer;
    const { carried } = pieces.state;
    if (carried === 'dropped' || carried?.length === 0) pieces.state = { ...pieces.state, carried: undefined };
    this.loseBeginning(false);
  }

  /** Starts in the middle of a file. Unless the joiner has a saved state, the next line may continue an unknown record. */
  resume(): void {
    if (!this.isInLine && this.joiner.save() === undefined) this.loseBeginning(false);
  }

  /** Withholds the lines that continue an earlier record, and the next line in any case if `isInLine`. */
  loseBeginning(isInLine: boolean): void {
    this.joiner.loseBeginning?.();
    if (isInLine && !this.isInLine) this.append(Object.assign(new TextEntry(), { problem: headless }));
  }

  save(stream: number): OutputState | undefined {
    const { writer, partial } = this;
    const joiner = this.joiner.save();
    const times = writer.times.save();
    const pieces = writer.pieces.state;
    const hasPieces = pieces.sentBytes > 0 || pieces.carried !== undefined;
    if (joiner === undefined && times === undefined && !partial.isOpen && !hasPieces) return undefined;
    const timeNanos = joiner?.held.length ? this.timeNanos : undefined;
    const openLine = partial.isOpen ? partial : undefined;
    const openRecord = hasPieces ? pieces : undefined;
    const standIn = openLine && this.joiner.standInFor?.(openLine);
    return { stream, timeNanos, partial: openLine, standIn, joiner, times, pieces: openRecord };
  }

  #hasUnfinishedLine(): boolean {
    return !this.#isContainer && (this.partial.isOpen || (this.writer.redactor !== undefined && this.isInLine));
  }

  /** A copy of the joiner is flushed, so that the joiner itself goes on as if there had been no pause. */
  #sendEarly(silentMs: number, isInLine: boolean, out: RecordOutput): void {
    const copy = this.#newJoiner();
    const state = this.joiner.save();
    if (state !== undefined) copy.restore(state);
    const { redactor } = this.writer;
    const lacksEnd = (isInLine && this.partial.isOpen) || this.joiner.lacksEnd === true;
    const dropMs = redactor?.dropsAnywhere ? (lacksEnd ? undecidedMs : lateDropMs) : 0;
    let waitMs = 0;
    const mustWait: Pause['mustWait'] = (...text) => {
      waitMs = redactor?.isUndecided(...text) ? undecidedMs : dropMs;
      return silentMs < waitMs;
    };
    const pause: Pause = { joint: isInLine ? '' : '\n', mayRegroup: this.joiner.mayRegroup === true, mustWait };
    const isSent = this.writer.writeEarly(pause, out, (roomy) => {
      if (isInLine && this.partial.isOpen) {
        const line = Object.assign(new TextEntry(), this.partial);
        line.dropCarriageReturn();
        copy.push(line, roomy);
      }
      copy.flush(roomy);
    });
    this.#paused = isSent ? 'sent' : waitMs;
  }
}
