import type { Labels, SourceRecordLimits, RecordOutput } from './source.js';

/** The current line of a reader, in UTF-8 and without its line feed. A `LineReader` of the tailer is one. */
export interface SourceLine {
  readonly buffer: Buffer;
  readonly start: number;
  readonly end: number;
  /** The file offset after the line. */
  readonly offset: number;
  /** The line's original size if it was cut, otherwise 0. */
  readonly oversizeBytes: number;
  /** Whether this is a fragment of a line that continues. */
  readonly isPartial?: boolean;
  readonly warning: string | undefined;
  /** Whether the line is known to be UTF-8 without NULs, and needs no further check. */
  readonly isValidText?: boolean;
  /** The time at which the journal took the line. */
  readonly timeNanos?: bigint | undefined;
}

/** The lines of a file, chunk by chunk. */
export type SourceLines = AsyncIterable<Iterable<SourceLine>> | Iterable<Iterable<SourceLine>>;

/** Describes a line that its source has cut. */
export interface LineCut {
  /** Whether this text continues the previous line. An empty rest means that only the line feed was missing. */
  readonly isRest: boolean;
  /** Its line feed has not come. */
  readonly isUnfinished: boolean;
}

/** Turns the lines of one source into records: container format, multiline, parser, event time. It reports cuts and parse failures. */
export interface LineProcessor {
  /**
   * Must be called before the first line of every file. Unfinished records are kept, because a rotation may fall inside
   * one.
   */
  beginFile(): void;
  /** Whether the CSV header is unknown. If so, call `readHeader` before pushing a line from the middle of a file. */
  readonly needsHeader: boolean;
  /**
   * Takes the first lines of the current file, up to the offset at which reading begins, and makes no records of them.
   * @param hasGap the lines end before that offset, so the rows are marked up to the next header
   */
  readHeader(chunks: SourceLines, hasGap?: boolean): Promise<void>;
  /**
   * Whether times are looked for, and nothing is known of the lines above. Those may fix the zone, as the directives of
   * IIS do, or name the time's column. If so, call `readTimeFormat` before pushing a line.
   */
  lacksTimeFormat(out: RecordOutput): boolean;
  /** Takes the same lines as `readHeader`. */
  readTimeFormat(chunks: SourceLines, hasGap: boolean): Promise<void>;
  /**
   * A longer line should be pushed in fragments, because it may hold many records. Undefined if fragments are not
   * supported.
   */
  readonly fragmentBytes: number | undefined;
  /** Whether masks or drops apply. They need every line in UTF-8, even one that is invalid in its encoding. */
  readonly redacts?: boolean;
  /**
   * A line or a flush had more records than the output accepted. `catchUp` must write them before the source continues
   * or ends.
   */
  readonly isBehind: boolean;
  catchUp(out: RecordOutput): void;
  /** Whether the pipeline or the topic asks for event times. */
  findsTimes?(out: RecordOutput): boolean;
  /** Sets the modification time of the current file, for dates without a year. */
  setWrittenMs(writtenMs: number): void;
  /** A CR at the end of the line is dropped. */
  push(line: SourceLine, out: RecordOutput, cut?: LineCut): void;
  /**
   * Declares that text is missing before the next line. With masks or drops, what may continue that text is withheld.
   * @param isLineCut whether the next line itself may lack its beginning
   */
  skip(out: RecordOutput, isLineCut: boolean): void;
  /** The idle time after which `flush` is due. Undefined while only a final flush would write anything. */
  readonly flushAfterMs: number | undefined;
  /**
   * Writes the buffered records.
   * @param isEnd whether the input has ended, so that a container's partial line is written too
   * @param silentMs the time since the last line
   */
  flush(out: RecordOutput, isEnd: boolean, silentMs?: number): void;
  /**
   * Returns the buffered data and parser state for the checkpoint, if any. The Buffer is the same object until they
   * change.
   * @param isTopicMasked whether the text must be encrypted even if the pipeline neither drops nor masks
   */
  state(isTopicMasked?: boolean): Buffer | undefined;
}

export interface LineProcessorOptions {
  readonly labels: Labels;
  /** With `docker` and `cri`, records also get the label `stream`. */
  readonly format: 'plain' | 'docker' | 'cri';
  readonly limits: SourceRecordLimits;
  /** Whether the pieces of a line are joined even if the pipeline neither drops nor masks. */
  readonly joinsPieces?: boolean;
  /** An earlier result of `state()`. No buffered data is lost, even if the configuration has changed since. */
  readonly state: Buffer | undefined;
}

/** Each pipeline has one factory, so that its patterns and formats are compiled once. */
export type LineProcessorFactory = (options: LineProcessorOptions) => LineProcessor;
