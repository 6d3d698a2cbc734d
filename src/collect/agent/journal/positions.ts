/**
 * Tracks the read position in a journal, and plans the next reads.
 *
 * Each sequence has its own cursor. journalctl orders different sequences by the clock, so one cursor for all would
 * skip the entries of a host that uploads late, or of a boot whose clock is behind.
 */
import path from 'node:path';
import type { JournalFile } from './journal-files.js';

export interface JournalCursor {
  readonly sequence: string;
  readonly number: number;
  readonly micros: number;
}

/** The position in one sequence. The checkpoint stores it as JSON, under the sequence's id. */
export interface JournalPosition {
  /** The entries up to this number are processed. */
  done: number;
  /** The last entry that was read, even if the pipeline did not select it. */
  cursor?: JournalCursor | undefined;
  /** The highest number that a file was seen to have. */
  last: number;
  /** Records for each file id whether the file had unread entries, or could still get some. */
  files: Record<string, boolean>;
  /** After `rollBack`, the entries up to the time of the cursor are stored already. */
  isRolledBack?: boolean;
  /** No file has the sequence any more. The position is kept for a while, in case the files come back. */
  isGone?: boolean;
  /** The entries before the next one are missing, so it may be the rest of a split line. */
  followsGap?: boolean | undefined;
  /** The entries up to this number were there at `start: end`. They are read only to find the lines that go on. */
  skipsTo?: number | undefined;
  /** The entries from this number up to `done` were skipped at `start: end`, and must still be searched for split lines. */
  searchesFrom?: number | undefined;
}

/** The entries that one run of journalctl reads: those after `position.done`, up to `last`. */
export interface JournalRange {
  readonly sequence: string;
  readonly position: JournalPosition;
  readonly directory: string;
  readonly files: readonly JournalFile[];
  readonly last: number;
}

export interface JournalPlan {
  /** The ranges to read, oldest first. */
  readonly ranges: JournalRange[];
  /** A description of each range that was deleted unread. */
  readonly gaps: string[];
}

const gonePositionsMax = 64;
const lookBackEntries = 1000;

/**
 * Brings the positions up to date with the files, and moves them past deleted entries.
 *
 * @param wasWatching the files were last listed a moment ago
 */
export function planReading(
  positions: Map<string, JournalPosition>,
  allFiles: readonly JournalFile[],
  wasWatching: boolean,
): JournalPlan {
  const sequences = new Map<string, JournalFile[]>();
  for (const file of allFiles.toSorted((left, right) => left.first - right.first))
    sequences.set(file.sequence, [...(sequences.get(file.sequence) ?? []), file]);
  const gaps = retire(positions, new Set(sequences.keys()), wasWatching);
  const hasUserFiles = allFiles.some((file) => path.basename(file.path).startsWith('user-'));
  const ranges: JournalRange[] = [];
  for (const [sequence, files] of sequences) {
    const { first } = files[0] as JournalFile;
    const position: JournalPosition = positions.get(sequence) ?? { done: first - 1, last: 0, files: {} };
    if (!positions.has(sequence) && position.done > 0) position.followsGap = true;
    positions.set(sequence, position);
    rewindForReusedNumbers(position, files);
    const gap = passGap(position, files, hasUserFiles);
    if (gap !== undefined) {
      gaps.push(gap);
      position.followsGap = true;
    }
    position.isGone = false;
    position.last = Math.max(...files.map(({ last }) => last));
    position.files = Object.fromEntries(files.map((file) => [file.id, !file.isArchived || file.last > position.done]));
    const range = nextRange(sequence, position, files);
    if (range) ranges.push(range);
  }
  const beginMicros = ({ position, files }: JournalRange): number =>
    position.cursor?.micros ?? files[0]?.firstMicros ?? 0;
  return { ranges: ranges.sort((left, right) => beginMicros(left) - beginMicros(right)), gaps };
}

/**
 * Returns the files that have appeared with entries from before the position, which may have been read from another
 * file. Must be called before `planReading`.
 *
 * @param isOfOneMachine lets times count too where journald may have moved entries from memory to the disk. Elsewhere an
 * earlier time only shows that the clock was set back.
 */
export function backdatedFiles(
  positions: ReadonlyMap<string, JournalPosition>,
  files: readonly JournalFile[],
  isOfOneMachine: boolean,
): JournalFile[] {
  const onDisk = new Set(files.filter((file) => !file.path.startsWith('/run/')).map(({ id }) => id));
  const inMemory = [...positions.values()].filter(
    (position) => isOfOneMachine && !position.isGone && !Object.keys(position.files).some((id) => onDisk.has(id)),
  );
  const movedMicros = Math.max(-1, ...inMemory.map(microsOf));
  return files.filter(({ id, sequence, first, last, firstMicros }) => {
    const own = positions.get(sequence);
    if (first > last || (own && id in own.files && first <= own.last)) return false;
    if (onDisk.has(id) && firstMicros <= movedMicros) return true;
    return own !== undefined && first <= own.done && firstMicros <= microsOf(own);
  });
}

/**
 * Returns the positions after the last entries of the files.
 * @param looksBack see `JournalPosition.skipsTo`
 */
export function positionsAtEnd(files: readonly JournalFile[], looksBack = false): Map<string, JournalPosition> {
  const positions = new Map<string, JournalPosition>();
  planReading(positions, files, true);
  for (const [sequence, position] of positions) {
    const { last } = position;
    const live = files.filter((file) => looksBack && file.sequence === sequence && !file.isArchived);
    position.done = Math.max(last - lookBackEntries, Math.min(last, ...live.map(({ first }) => first - 1)));
    position.skipsTo = position.done < last ? last : undefined;
    position.searchesFrom = looksBack && position.done > 0 ? 1 : undefined;
    position.followsGap = undefined;
  }
  return positions;
}

/**
 * Rewinds after the files were rolled back, as by a disk snapshot, so that new entries reuse numbers that were already
 * read.
 */
export function rollBack(position: JournalPosition, files: readonly JournalFile[]): void {
  const newer = files.filter(({ lastMicros }) => lastMicros > microsOf(position));
  position.done = Math.min(position.done, ...newer.map(({ first }) => first - 1));
  position.isRolledBack = true;
}

/** Returns the file that was read incompletely, given that journalctl printed no entry between the position and `next`. */
export function unfinishedFile({ position, files }: JournalRange, next: number): JournalFile | undefined {
  const { done } = position;
  return files.find(({ first, last, isDense, lastMicros }) => {
    if (first >= next || last <= done) return false;
    if (isDense || first > done) return true;
    // A write that finds the file full uses up one number, and leaves the time in the header as it was.
    return last < next && last > done + 1 && lastMicros !== microsOf(position);
  });
}

const microsOf = ({ cursor }: JournalPosition): number => cursor?.micros ?? 0;

/** Marks the sequences that have no file left, and returns their gaps. */
function retire(positions: Map<string, JournalPosition>, present: ReadonlySet<string>, wasWatching: boolean): string[] {
  const gaps: string[] = [];
  const newestFirst = [...positions].sort(([, left], [, right]) => microsOf(right) - microsOf(left));
  const newest = newestFirst.find(([, { isGone }]) => !isGone)?.[1];
  for (const [index, [sequence, position]] of newestFirst.filter(([id]) => !present.has(id)).entries()) {
    if (index >= gonePositionsMax) positions.delete(sequence);
    if (position.isGone) continue;
    position.isGone = true;
    // Vacuuming begins with the oldest files, so it has not passed the reader while the newest sequence is there.
    const mayHaveGrown = position === newest && !wasWatching && Object.values(position.files).includes(true);
    if (position.last > position.done) gaps.push(gapText(position, `about ${position.last - position.done}`));
    else if (mayHaveGrown) gaps.push(gapText(position, undefined));
  }
  return gaps;
}

function rewindForReusedNumbers(position: JournalPosition, files: readonly JournalFile[]): void {
  // After a power loss, a new file takes the numbers of the entries that never reached the disk.
  const added = files.find(({ id }) => !(id in position.files));
  if (added && added.first <= position.done) {
    position.done = added.first - 1;
    position.cursor = position.skipsTo = undefined;
  }
  const { cursor, isRolledBack } = position;
  const top = files.reduce((best, file) => (file.last > best.last ? file : best));
  if (cursor && !isRolledBack && top.last <= cursor.number && top.lastMicros > cursor.micros) rollBack(position, files);
}

function passGap(position: JournalPosition, files: readonly JournalFile[], hasUserFiles: boolean): string | undefined {
  const { done } = position;
  const next = files.find(({ last }) => last > done);
  const missing = Math.max(0, (next ? next.first - 1 : position.last) - done);
  if (next) position.done += missing;
  if (!hasUserFiles) return missing > 0 ? gapText(position, String(missing)) : undefined;
  // The system and its users draw numbers from one counter, so only a missing file shows a gap.
  const isFileLost = Object.entries(position.files).some(
    ([id, isUnfinished]) => isUnfinished && !files.some((file) => file.id === id),
  );
  return isFileLost && !files.some(({ first }) => first === done + 1) ? gapText(position, undefined) : undefined;
}

function gapText({ cursor }: JournalPosition, count: string | undefined): string {
  const after = cursor ? ` after ${new Date(cursor.micros / 1000).toISOString()}` : '';
  return count === undefined
    ? `journal files were vacuumed or deleted before their end was seen; any entries that they had${after} are lost`
    : `journal files were vacuumed or deleted with ${count} unread ${count === '1' ? 'entry' : 'entries'}${after}`;
}

/** The range ends before the next gap, which a later plan then reports. */
function nextRange(sequence: string, position: JournalPosition, all: readonly JournalFile[]): JournalRange | undefined {
  const unread = all.filter(({ first, last }) => last > position.done && first <= last);
  if (unread[0] === undefined) return undefined;
  const directory = path.dirname(unread[0].path);
  const files: JournalFile[] = [];
  let { last } = unread[0];
  for (const file of unread) {
    if (file.first > last + 1 || path.dirname(file.path) !== directory) continue;
    files.push(file);
    last = Math.max(last, file.last);
  }
  return { sequence, position, directory, files, last };
}
