/** A report of lines that cannot be recovered. */
export interface TailerLoss {
  readonly type: 'loss';
  readonly file: string;
  /** `truncated` and `deleted` are reported only if no copy of the file was found. */
  readonly cause: 'truncated' | 'deleted' | 'damaged';
  /** The number of bytes that were seen but not read. Bytes written after the last scan are not counted. */
  readonly bytes: number;
  /** The offset up to which the content was read. */
  readonly offset: number;
  readonly detail?: string;
}

/** A report that a file contains lines that were already read, because it was edited or rewritten. */
export interface EditEvent {
  readonly type: 'edited';
  readonly file: string;
  /**
   * The number of lines that are skipped. Undefined if the new lines cannot be identified, so that the whole file is
   * read.
   */
  readonly keptLines: number | undefined;
  /** The former version cannot be read any more. */
  readonly isOldGone?: true;
}

/** A condition to report to the user. Each is reported once, when it begins. */
export type TailerEvent =
  | TailerLoss
  | { readonly type: 'absent' | 'replaced' | 'truncated'; readonly file: string }
  | EditEvent
  /** The file got a new time and has the same bytes. Its lines were not sent again, though they may have been written again. */
  | { readonly type: 'doubted'; readonly file: string; readonly keptLines: number }
  | { readonly type: 'unreadable'; readonly file: string; readonly error: Error };

/** The files are not the ones that the producer has appended, or that cannot be proved. Nothing of them was appended. */
export class MismatchError extends Error {
  override readonly name = 'MismatchError';
}

/** Another process has written the checkpoint, so it uses the same producer. */
export class TakenOverError extends Error {
  override readonly name = 'TakenOverError';
}
