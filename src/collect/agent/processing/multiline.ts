/** Joins lines by a rule: a start pattern, or one for stack traces. */
import type { FieldParser } from '../../../lib/parsers/common/fields.js';
import { begins, continues, follows, mayContinue, verdictMask, type LineRule } from '../../../lib/parsers/traces.js';
import type { RecordOutput } from '../common/source.js';
import { headless, TextEntry, HeldEntry } from './entry.js';
import type { Joiner, JoinerState } from './joiner.js';
import type { RecordEmitter } from './record-emitter.js';
import type { Joint } from './record-pieces.js';

/** After more doubtful lines in a row, the trace is assumed to have ended before them. */
const doubtfulLinesMax = 200;

export class MultilineJoiner implements Joiner {
  readonly mayRegroup = true;
  readonly #writer: RecordEmitter;
  readonly #parser: FieldParser | undefined;
  readonly #rule: LineRule;
  readonly #timeoutMs: number;
  /** The current record, followed by its doubtful lines: those that belong to it only if the trace continues. */
  readonly #record = new HeldEntry();
  /** The start of each doubtful line in the record, and the offset and time that it would have as a record of its own. */
  readonly #starts: number[] = [];
  readonly #offsets: number[] = [];
  readonly #times: (bigint | undefined)[] = [];
  #doubtful = 0;
  #phase = 0;

  constructor(writer: RecordEmitter, parser: FieldParser | undefined, rule: LineRule, timeoutMs: number) {
    this.#writer = writer;
    this.#parser = parser;
    this.#rule = rule;
    this.#timeoutMs = timeoutMs;
  }

  get flushAfterMs(): number | undefined {
    return this.#record.isOpen ? this.#timeoutMs : undefined;
  }

  loseBeginning(): void {
    if (!this.#record.isOpen) this.#record.hold(Object.assign(new TextEntry(), { problem: headless }));
  }

  push(line: TextEntry, out: RecordOutput): void {
    const record = this.#record;
    const step = this.#rule(this.#phase, line.buffer, line.start, line.end);
    const verdict = step & verdictMask;
    const fits = record.isOpen && record.canTakeLine(line, this.#writer.joinedBytesMax);
    if (record.isOpen && this.#endsDoubt(verdict, line, fits)) {
      this.#close(out);
      return this.push(line, out);
    }
    if (verdict !== mayContinue) this.#doubtful = 0;
    if (verdict === begins || !fits) {
      // A line that does not fit starts another record.
      if (record.isOpen) this.#close(out, verdict === begins ? undefined : '\n');
      record.hold(line);
    } else if (verdict === mayContinue) this.#appendDoubtful(line);
    else record.appendLine(line);
    this.#phase = step - verdict;
  }

  flush(out: RecordOutput): void {
    while (this.#record.isOpen) this.#close(out);
  }

  save(): JoinerState | undefined {
    const record = this.#record;
    if (!record.isOpen) return undefined;
    const sure = Object.assign(new TextEntry(), record, { end: this.#sureEnd() });
    return { held: [sure, ...this.#doubtfulLines(record.buffer)], phase: this.#phase, memory: undefined };
  }

  restore({ held: [sure, ...doubtful], phase }: JoinerState): void {
    if (sure === undefined) return;
    this.#record.hold(sure);
    for (const line of doubtful) this.#appendDoubtful(line);
    this.#phase = phase;
  }

  /** Whether the record ends before its doubtful lines, after which `line` must be classified again. */
  #endsDoubt(verdict: number, line: TextEntry, fits: boolean): boolean {
    if (verdict === continues) return false;
    if (verdict === begins || verdict === follows) return this.#doubtful > 0;
    return !fits || this.#doubtful >= doubtfulLinesMax || line.problem !== undefined || line.cutBytes > 0;
  }

  #appendDoubtful(line: TextEntry): void {
    const index = this.#doubtful++;
    this.#starts[index] = this.#record.end + 1;
    this.#offsets[index] = line.offset;
    this.#times[index] = line.timeNanos;
    this.#record.appendLine(line);
  }

  /** Writes the record without its doubtful lines, and pushes those again. */
  #close(out: RecordOutput, joint?: Joint): void {
    const record = this.#record;
    const again =
      this.#doubtful === 0 ? undefined : this.#doubtfulLines(Buffer.from(record.buffer.subarray(0, record.end)));
    record.end = this.#sureEnd();
    this.#writer.write(record, this.#parser, out, joint);
    record.close();
    this.#doubtful = 0;
    this.#phase = 0;
    if (again !== undefined) for (const line of again) this.push(line, out);
  }

  #sureEnd(): number {
    return this.#doubtful === 0 ? this.#record.end : (this.#starts[0] as number) - 1;
  }

  #doubtfulLines(buffer: Buffer): TextEntry[] {
    return Array.from({ length: this.#doubtful }, (_, index) => {
      const line = new TextEntry();
      line.buffer = buffer;
      line.start = this.#starts[index] as number;
      line.end = index + 1 < this.#doubtful ? (this.#starts[index + 1] as number) - 1 : this.#record.end;
      line.offset = this.#offsets[index] as number;
      line.timeNanos = this.#times[index];
      return line;
    });
  }
}
