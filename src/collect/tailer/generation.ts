import type { Trail } from './edits.js';
import { fingerprintOf, noEdges } from './fingerprint.js';
import type { Fingerprint } from './fingerprint.js';
import type { LogFile } from './log-file.js';
import type { Entry } from './paths.js';

/** What a checkpoint keeps of a generation. */
export interface GenerationRecord {
  readonly id: number;
  source: string;
  /** Where it was seen last. */
  path: string;
  inode: string;
  born: string;
  state: 'live' | 'rotated' | 'missing';
  /** Behind the last line that was taken. */
  position: Fingerprint;
  lines: number;
  /** A live file has this to find the position again after an edit. */
  trail?: Trail | undefined;
  /** As far as the content is known. It tells generations apart before they are read, and measures a loss. */
  seen: Fingerprint;
  /** The time of the last write to what was seen, in nanoseconds, and whether it was seen a second or more after that. */
  modified?: string;
  isQuiet?: boolean;
  /** NULs followed what was seen. */
  isPadded?: boolean;
  /** The lines up to this offset may be stored already, as lines of another generation. */
  repeatsUntil?: number | undefined;
  /** While its file has this stamp there is nothing to read, and it need not be opened. */
  finishedStamp?: string | undefined;
  /** Why its content cannot be read, as a predicate. */
  refusal?: string | undefined;
  /** The last line was taken without its line feed, which is no empty line if it still comes. */
  lacksLineFeed?: boolean | undefined;
  /** It was rotated before its source was first seen, and was passed over. */
  isHistory?: boolean | undefined;
  /** It may have begun by a truncation: a writer without O_APPEND then leaves NULs up to its old offset. */
  mayHaveHole?: boolean | undefined;
  /** A copy of the beginning of that generation; its lines are read there. */
  copyOf?: number | undefined;
  /** It was a copy, and these bytes were stored from its original. Losing them is no loss, even before a checkpoint knows it. */
  storedBytes?: number;
  /** Another tracker had the file first, under another name, and reads it. */
  owner?: { readonly source: string; readonly id: number } | undefined;
}

/** Where reading begins in a file that is new to the tracker. */
export type NewRecord = Pick<GenerationRecord, 'position'> &
  Partial<
    Pick<
      GenerationRecord,
      'lines' | 'trail' | 'lacksLineFeed' | 'isHistory' | 'copyOf' | 'owner' | 'finishedStamp' | 'repeatsUntil'
    >
  >;

/** One content of a log, from its first byte until rotation ends it, through renames, copies and compression. */
export interface Generation {
  readonly record: GenerationRecord;
  /** Undefined when it is missing, or open under no name that belongs to its source. */
  entry: Entry | undefined;
  /** Undefined when it is missing, or finished and closed. */
  file: LogFile | undefined;
  /** When it was last seen to grow or to be rotated. */
  activeAtMs: number;
  /** When the user was last told that it may have been written anew. */
  doubtedAtMs?: number;
}

/** The attribute of a record whose line may be stored twice. */
export const repeatMark = { key: 'possible_repeat', value: 'true' } as const;

/** @param lineEnd the offset behind the line */
export function mayBeRepeat({ repeatsUntil = 0 }: GenerationRecord, lineEnd: number): boolean {
  return lineEnd <= repeatsUntil;
}

export const fromStart: NewRecord = { position: fingerprintOf(noEdges) };

/** Whether its lines are read here, and not in its original or by another tracker. */
export function isOwn({ copyOf, owner }: GenerationRecord): boolean {
  return copyOf === undefined && owner === undefined;
}

/** Returns the fields of a record that describe the last write to its file. */
export function lastWriteOf({
  facts: { modifiedNs },
  isPadded,
}: LogFile): Pick<GenerationRecord, 'modified' | 'isQuiet' | 'isPadded'> {
  return { modified: String(modifiedNs), isQuiet: Date.now() - Number(modifiedNs / 1_000_000n) > 2000, isPadded };
}
