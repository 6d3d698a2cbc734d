import type { FieldParser } from '../../../lib/parsers/common/fields.js';
import type { RecordOutput } from '../common/source.js';
import type { TextEntry } from './entry.js';
import type { RecordEmitter } from './record-emitter.js';

/** Decides where the records of one output end, and gives them to its writer. */
export interface Joiner {
  /** See `LineProcessor.flushAfterMs`. */
  readonly flushAfterMs: number | undefined;
  readonly needsHeader?: boolean;
  readonly isBehind?: boolean;
  /** Whether the last line was a fragment. */
  readonly isInLine?: boolean;
  /** Whether the syntax of the open record shows that more of it must come. */
  readonly lacksEnd?: boolean;
  /** Whether later text can join the records that a flush writes now, or part the last line from them. */
  readonly mayRegroup?: boolean;
  /**
   * Unless a record is open, the lines that continue one become a `headless` record.
   * @param lacksEnd whether the next line is known to continue one
   */
  loseBeginning?(lacksEnd?: boolean): void;
  /** Returns a short text that leaves the joiner as the beginning of a line would, and shows nothing of it. */
  standInFor?(partial: TextEntry): string;
  catchUp?(out: RecordOutput): void;
  beginFile?(): void;
  /** Lines that may hold a later header were skipped. */
  doubtHeader?(): void;
  push(line: TextEntry, out: RecordOutput): void;
  flush(out: RecordOutput): void;
  /** Returns undefined if the state equals that of a new joiner. */
  save(): JoinerState | undefined;
  /** The state must come from a joiner with the same configuration. */
  restore(state: JoinerState): void;
}

export interface JoinerState {
  /** The text that is not yet in a record, oldest first. */
  readonly held: readonly TextEntry[];
  /** The meaning of `phase` and `memory` depends on the kind of joiner. */
  readonly phase: number;
  readonly memory: Buffer | undefined;
  /** A line of the source that `memory` repeats. It is not stored by itself. */
  readonly rememberedLine?: Buffer | undefined;
}

/** Each line is a record. */
export class SingleLines implements Joiner {
  readonly flushAfterMs = undefined;
  readonly #writer: RecordEmitter;
  readonly #parser: FieldParser | undefined;

  constructor(writer: RecordEmitter, parser: FieldParser | undefined) {
    this.#writer = writer;
    this.#parser = parser;
  }

  push(line: TextEntry, out: RecordOutput): void {
    this.#writer.write(line, this.#parser, out);
  }

  flush(): void {}

  save(): undefined {
    return undefined;
  }

  restore(): void {}
}
