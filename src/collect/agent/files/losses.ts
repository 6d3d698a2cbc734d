import type { EditEvent, TailerLoss } from '../../tailer/common/events.js';
import type { GenerationRecord } from '../../tailer/tracking/generation.js';
import type { FileEntry, FileListing, UnreadablePath } from '../../tailer/common/paths.js';
import type { Loss } from '../common/source.js';

export type FileLoss = Omit<Loss, 'labels'>;

interface Pending {
  readonly loss: FileLoss;
  /** A copy of the record from when the loss was found. */
  readonly record?: GenerationRecord;
}

/** More losses than this in one outage are summed up. */
const pendingMax = 1000;
const rememberedMax = 64;

const explanations = {
  truncated: 'the file was truncated and no copy has these bytes; anything written after the last poll is lost too',
  deleted: 'the file was deleted while it was not open; anything written after the last poll is lost too',
  damaged: undefined,
};

const unstoredDetail = 'the agent had seen these bytes, and the file lost them before they could be stored';

export function lateWriteOf({ file, cause, bytes, offset }: TailerLoss): FileLoss {
  const detail = 'a program wrote to the deleted file after the agent had closed it; make that program reopen its log';
  return { file, cause, bytes, offset, detail };
}

/** Buffers the losses of one log, between the scan that finds them and the slice that reports them. */
export class Losses {
  #pending: Pending[] = [];
  /**
   * These keys suppress duplicates. The tracker finds a loss again after a restore, and a damaged live file fails at
   * every scan.
   */
  #reported: readonly string[] = [];
  #restoredIds: readonly number[] = [];
  /**
   * The reported losses of whole generations. Each begins at the read position, but the lines before that may still
   * fail to be stored.
   */
  #passed: Pending[] = [];
  /** The files that could not be opened, by inode. */
  #unreadable: Map<string, UnreadablePath> | undefined;

  /** Whether no loss is pending or remembered for `abandon`. */
  get isEmpty(): boolean {
    return this.#pending.length === 0 && this.#passed.length === 0;
  }

  /** The ids of the generations whose pending losses leave a gap in the text. A mere truncation most likely leaves none. */
  get gaps(): number[] {
    return this.#pending.flatMap(({ loss: { cause, bytes }, record }) =>
      record && cause !== 'damaged' && (bytes > 0 || cause === 'deleted') ? record.id : [],
    );
  }

  add({ file, cause, bytes, offset, detail }: TailerLoss, record: GenerationRecord | undefined): void {
    const loss = {
      file,
      cause,
      bytes,
      offset,
      detail: detail === undefined ? explanations[cause] : `the file ${detail}`,
    };
    const last = this.#pending.length >= pendingMax ? this.#pending.pop() : undefined;
    if (last) this.#pending.push({ loss: { file, cause, bytes: last.loss.bytes + bytes, detail: 'several losses' } });
    else this.#pending.push({ loss, ...(record && { record: { ...record } }) });
  }

  /** A job that logs some of its last lines again leaves the same file as a tool that removes the others, so the ledger names it. */
  noteEdit({ file, keptLines, isOldGone }: EditEvent): void {
    if (keptLines === undefined || !isOldGone || this.#pending.length >= pendingMax) return;
    const detail = `the file was rewritten; its first ${keptLines} lines equal stored ones and were not sent again; anything written after the last poll is lost`;
    this.#pending.push({ loss: { file, cause: 'truncated', bytes: 0, detail } });
  }

  noteDoubt(file: string, keptLines: number): void {
    if (this.#pending.length >= pendingMax) return;
    const detail = `the file got a new time and no new bytes; if its ${keptLines} lines were written anew, now or within the next minute, they were not sent again. A full disk or a file server also causes this`;
    this.#pending.push({ loss: { file, cause: 'truncated', bytes: 0, detail } });
  }

  /**
   * Must be called after a scan. A file that was never opened has no generation, so the tracker would not report its
   * loss.
   */
  noteUnreadable(
    obstacles: readonly UnreadablePath[],
    { entries }: FileListing,
    isHistory: (entry: FileEntry) => boolean,
  ): void {
    for (const [inode, { entry, path: file, error }] of this.#unreadable ?? [])
      if (entry && !entries.some((other) => other.inode === inode))
        this.#pending.push({ loss: { file, cause: 'unreadable', bytes: entry.bytes, detail: error.message } });
    this.#unreadable = undefined;
    for (const obstacle of obstacles)
      if (obstacle.entry && obstacle.entry.bytes > 0 && !isHistory(obstacle.entry))
        (this.#unreadable ??= new Map<string, UnreadablePath>()).set(obstacle.entry.inode, obstacle);
  }

  /**
   * Must be called before the tracker is restored to these records. Extends their `seen`, so that the tracker finds the
   * pending losses again and measures them from the saved positions.
   */
  restore(records: readonly GenerationRecord[]): void {
    const unmatched = new Set(records.filter(({ state }) => state !== 'missing'));
    this.#pending = this.#pending.filter(({ record, loss }) => {
      if (!record) return true;
      const wasRestored = this.#restoredIds.includes(record.id);
      // A truncated file keeps its inode, so only the id of a checkpoint tells the lost generation from the next.
      const isSame = ({ id, inode, born }: GenerationRecord): boolean =>
        inode === record.inode && born === record.born && (id <= record.id || !wasRestored);
      const saved = [...unmatched].find(isSame) ?? [...unmatched].find((other) => isArchiveOf(record, other));
      if (!saved) return !wasRestored && loss.cause !== 'damaged';
      unmatched.delete(saved);
      if (record.seen.offset > saved.seen.offset) saved.seen = record.seen;
      return false;
    });
    this.#restoredIds = records.map(({ id }) => id);
    const unstored = [...this.#passed.splice(0), ...this.#pending].flatMap(({ loss, record }) =>
      record?.state === 'missing' ? unknownTo(records, record, record.position.offset, loss.cause) : [],
    );
    for (const loss of unstored) this.#pending.push({ loss });
  }

  /**
   * Returns the losses that a later run could not derive from the saved records, when files are closed before
   * everything is stored.
   *
   * @param deleted the generations that exist only in their open files
   */
  abandon(saved: readonly GenerationRecord[], deleted: readonly GenerationRecord[]): FileLoss[] {
    return [
      ...this.#passed
        .splice(0)
        .flatMap(({ loss, record }) => (record ? unknownTo(saved, record, record.position.offset, loss.cause) : [])),
      ...this.#pending.splice(0).flatMap(({ loss, record }) => {
        if (!record) return [loss];
        return record.state === 'missing' ? unknownTo(saved, record, endOf(record), loss.cause) : [];
      }),
      ...deleted.flatMap((record) => unknownTo(saved, record, endOf(record), 'deleted')),
    ];
  }

  take(): FileLoss[] {
    return this.#pending.splice(0).flatMap(({ loss, record }) => {
      if (!record) return [loss];
      if (record.state === 'missing') this.#passed = [...this.#passed.slice(1 - rememberedMax), { loss, record }];
      const key = `${record.id} ${record.inode} ${record.born} ${loss.cause} ${loss.offset} ${record.position.tail}`;
      if (this.#reported.includes(key)) return [];
      this.#reported = [...this.#reported.slice(1 - rememberedMax), key];
      return [loss];
    });
  }
}

/** An archive has another inode than its original, but begins like it and has its time, at least to the second. */
function isArchiveOf(archive: GenerationRecord, original: GenerationRecord): boolean {
  const secondOf = ({ modified = '0' }: GenerationRecord): bigint => BigInt(modified) / 1_000_000_000n;
  const beginsAlike = archive.seen.offset > 0 && archive.seen.head === original.seen.head;
  return original.state === 'rotated' && beginsAlike && secondOf(archive) === secondOf(original);
}

/** Only the beginning of an archive is seen. */
const endOf = ({ seen, position }: GenerationRecord): number => Math.max(seen.offset, position.offset);

/**
 * Returns the part of a generation before `end` that no saved record covers. Ids only rise, so a generation that is
 * absent and older than a saved one is already accounted for.
 */
function unknownTo(
  saved: readonly GenerationRecord[],
  { id, path: file, storedBytes = 0 }: GenerationRecord,
  end: number,
  cause: FileLoss['cause'],
): FileLoss[] {
  const known = saved.find((other) => other.id === id && other.state !== 'missing');
  if (!known && saved.some((other) => other.id >= id)) return [];
  const offset = known ? endOf(known) : storedBytes;
  return end > offset ? [{ file, cause, bytes: end - offset, offset, detail: unstoredDetail }] : [];
}
