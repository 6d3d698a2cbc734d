import type { Trail } from './edits.js';
import { fingerprintOfEdges, noEdges, type Fingerprint } from '../common/fingerprint.js';
import type { TailedFile } from '../common/tailed-file.js';
import type { FileEntry } from '../common/paths.js';

/** The part of a generation that is saved in a checkpoint. */
export interface GenerationRecord {
  readonly id: number;
  source: string;
  /** The path at which the file was last seen. */
  path: string;
  inode: string;
  born: string;
  state: 'live' | 'rotated' | 'missing';
  /** The position after the last consumed line. */
  position: Fingerprint;
  lines: number;
  /** The last lines of a live file, by which the position is found again after an edit. */
  trail?: Trail | undefined;
  /** The end of the known content, which distinguishes generations before they are read and gives the size of a loss. */
  seen: Fingerprint;
  /**
   * The modification time of the seen content, in nanoseconds. `isQuiet` is set if that was over two seconds old when
   * seen.
   */
  modified?: string;
  isQuiet?: boolean;
  /** Whether NULs followed the seen content. */
  isPadded?: boolean;
  /** The lines up to this offset may be stored already, as lines of another generation. */
  repeatsUntil?: number | undefined;
  /** While the file has this stamp, it has nothing to read and need not be opened. */
  finishedStamp?: string | undefined;
  /** The reason why the content cannot be read, phrased to follow the file's name. */
  refusal?: string | undefined;
  /** The last line was consumed without its line feed. If that arrives later, it must not produce an empty line. */
  lacksLineFeed?: boolean | undefined;
  /** The file was rotated before its source was first seen, and was skipped. */
  isHistory?: boolean | undefined;
  /** The generation may have begun with a truncation. A writer without O_APPEND then leaves NULs up to its old offset. */
  mayHaveHole?: boolean | undefined;
  /** The id of the generation whose beginning this one copies. The lines are read from that original. */
  copyOf?: number | undefined;
  /**
   * The number of bytes of a former copy that were stored from its original. These never count as lost, even before a
   * checkpoint records that.
   */
  storedBytes?: number;
  /** Another tracker had the file first, under another name, and reads it. */
  owner?: { readonly source: string; readonly id: number } | undefined;
}

/** The starting point in a file that is new to the tracker. */
export type NewRecord = Pick<GenerationRecord, 'position'> &
  Partial<
    Pick<
      GenerationRecord,
      'lines' | 'trail' | 'lacksLineFeed' | 'isHistory' | 'copyOf' | 'owner' | 'finishedStamp' | 'repeatsUntil'
    >
  >;

/**
 * The content of one log file, from its first byte until it is rotated. A generation keeps its identity when its file
 * is renamed, copied or compressed.
 */
export interface FileGeneration {
  readonly record: GenerationRecord;
  /** Undefined if the file is missing, or is open but has no name that belongs to its source. */
  entry: FileEntry | undefined;
  /** Undefined if the file is missing, or finished and closed. */
  file: TailedFile | undefined;
  /** The time when the file was last seen to grow or be rotated. */
  activeAtMs: number;
  /** The time when the user was last warned that the file may have been rewritten. */
  doubtedAtMs?: number;
}

/** The attribute of a record whose line may be stored twice. */
export const repeatMark = { key: 'possible_repeat', value: 'true' } as const;

/** @param lineEnd the offset after the line */
export function mayBeRepeat({ repeatsUntil = 0 }: GenerationRecord, lineEnd: number): boolean {
  return lineEnd <= repeatsUntil;
}

export const fromStart: NewRecord = { position: fingerprintOfEdges(noEdges) };

/** Whether this generation's lines are read from it, rather than from its original or by another tracker. */
export function isReadHere({ copyOf, owner }: GenerationRecord): boolean {
  return copyOf === undefined && owner === undefined;
}

/** Returns the fields of a record that describe the last write to its file. */
export function lastWriteOf({
  facts: { modifiedNs },
  isPadded,
}: TailedFile): Pick<GenerationRecord, 'modified' | 'isQuiet' | 'isPadded'> {
  return { modified: String(modifiedNs), isQuiet: Date.now() - Number(modifiedNs / 1_000_000n) > 2000, isPadded };
}
