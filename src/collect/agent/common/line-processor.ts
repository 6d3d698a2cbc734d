import type { Labels, RecordLimits, RecordOutput } from './source.js';

/** The current line of a reader, in UTF-8 and without its line feed. A `LineReader` of the tailer is one. */
export interface Line {
  readonly buffer: Buffer;
  readonly start: number;
  readonly end: number;
  /** In the file, behind the line. */
  readonly offset: number;
  /** Its size before it was cut, or 0. */
  readonly oversizeBytes: number;
  /** It is a piece of a line, of which more follows. */
  readonly isPartial?: boolean;
  readonly warning: string | undefined;
}

/** Turns the lines of one source into records: container format, multiline, parser, event time. It reports cuts and parse failures. */
export interface LineProcessor {
  /** The next line is the first of a file, also of the source's first. Unfinished records stay, because a rotation may fall inside one. */
  beginFile(): void;
  /** It lacks a CSV file's header. If the next line is not the first of its file, `readHeader` should come before it. */
  readonly needsHeader: boolean;
  /** Takes the first lines of the current file, up to the offset at which reading begins, and makes no records of them. */
  readHeader(chunks: AsyncIterable<Iterable<Line>> | Iterable<Iterable<Line>>): Promise<void>;
  /** A longer line should come in pieces, because it may hold many records. Undefined when it takes no pieces. */
  readonly pieceBytes: number | undefined;
  /** A line or a flush had more records than the output took. `catchUp` must write them before the source goes on or ends. */
  readonly isBehind: boolean;
  catchUp(out: RecordOutput): void;
  /** Takes the modification time of the current file, for dates without a year. */
  setWrittenMs(writtenMs: number): void;
  /** A CR at the end of the line is dropped. */
  push(line: Line, out: RecordOutput): void;
  /** How long the source must be silent before `flush` is due; undefined while it would write nothing but at the end. */
  readonly flushAfterMs: number | undefined;
  /** Writes what is held back. @param isEnd nothing can follow, so a container's partial line goes too */
  flush(out: RecordOutput, isEnd: boolean): void;
  /** What is held back or remembered, for the checkpoint; undefined when nothing is. The same Buffer while it does not change. */
  state(): Buffer | undefined;
}

export interface LineProcessorOptions {
  readonly labels: Labels;
  /** With `docker` and `cri`, records also get the label `stream`. */
  readonly format: 'plain' | 'docker' | 'cri';
  readonly limits: RecordLimits;
  /** From `state()`, perhaps under another configuration. Nothing of it is lost. */
  readonly state: Buffer | undefined;
}

/** One for each pipeline: patterns and formats are compiled once. */
export type LineProcessorFactory = (options: LineProcessorOptions) => LineProcessor;
