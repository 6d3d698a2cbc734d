/** Lines that cannot be saved. */
export interface Loss {
  readonly type: 'loss';
  readonly file: string;
  /** `truncated` and `deleted`: and no copy was found. */
  readonly cause: 'truncated' | 'deleted' | 'damaged';
  /** Bytes that were seen and not read. Whatever was written after the last look comes on top. */
  readonly bytes: number;
  /** Up to here the content was read. */
  readonly offset: number;
  readonly detail?: string;
}

/** A file has lines of one that was read: it was edited, or written anew. */
export interface Edit {
  readonly type: 'edited';
  readonly file: string;
  /** It is read behind these. Undefined when its new lines cannot be told, so that it is read from its start. */
  readonly keptLines: number | undefined;
  /** The former version cannot be read any more. */
  readonly isOldGone?: true;
}

/** What the user should know. Each is told once, when it begins. */
export type TailerEvent =
  | Loss
  | { readonly type: 'absent' | 'replaced' | 'truncated'; readonly file: string }
  | Edit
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
