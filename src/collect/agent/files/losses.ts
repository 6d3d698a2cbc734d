import type { Edit, Loss as TailerLoss } from '../../tailer/events.js';
import type { GenerationRecord } from '../../tailer/generation.js';
import type { Entry, Listing, Obstacle } from '../../tailer/paths.js';
import type { Loss } from '../common/source.js';

export type FileLoss = Omit<Loss, 'labels'>;

interface Pending {
  readonly loss: FileLoss;
  /** As it was when the loss was found. */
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

/** The losses of one log, from the scan that finds them to the turn that reports them. */
export class Losses {
  #pending: Pending[] = [];
  /** After a restore the tracker finds a loss again, and a damaged live file is damaged at every look. */
  #reported: readonly string[] = [];
  #restoredIds: readonly number[] = [];
  /** Reported losses of whole generations. They begin behind what was read, which may yet turn out not to be stored. */
  #passed: Pending[] = [];
  /** By inode. */
  #unreadable: Map<string, Obstacle> | undefined;

  /** `abandon` would find nothing here. */
  get isEmpty(): boolean {
    return this.#pending.length === 0 && this.#passed.length === 0;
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
  noteEdit({ file, keptLines, isOldGone }: Edit): void {
    if (keptLines === undefined || !isOldGone || this.#pending.length >= pendingMax) return;
    const detail = `the file was rewritten; its first ${keptLines} lines equal stored ones and were not sent again; anything written after the last poll is lost`;
    this.#pending.push({ loss: { file, cause: 'truncated', bytes: 0, detail } });
  }

  noteDoubt(file: string, keptLines: number): void {
    if (this.#pending.length >= pendingMax) return;
    const detail = `the file got a new time and no new bytes; if its ${keptLines} lines were written anew, now or within the next minute, they were not sent again. A full disk or a file server also causes this`;
    this.#pending.push({ loss: { file, cause: 'truncated', bytes: 0, detail } });
  }

  /** After a scan. A file that could never be opened has no generation, so the tracker does not miss it. */
  noteUnreadable(obstacles: readonly Obstacle[], { entries }: Listing, isHistory: (entry: Entry) => boolean): void {
    for (const [inode, { entry, path: file, error }] of this.#unreadable ?? [])
      if (entry && !entries.some((other) => other.inode === inode))
        this.#pending.push({ loss: { file, cause: 'unreadable', bytes: entry.bytes, detail: error.message } });
    this.#unreadable = undefined;
    for (const obstacle of obstacles)
      if (obstacle.entry && obstacle.entry.bytes > 0 && !isHistory(obstacle.entry))
        (this.#unreadable ??= new Map<string, Obstacle>()).set(obstacle.entry.inode, obstacle);
  }

  /**
   * The tracker is about to go to these records. It will find the losses of their generations again, measured from the saved
   * positions, once they show how much there was.
   */
  restore(records: readonly GenerationRecord[]): void {
    const unmatched = new Set(records.filter(({ state }) => state !== 'missing'));
    this.#pending = this.#pending.filter(({ record, loss }) => {
      if (!record) return true;
      const saved =
        [...unmatched].find(({ inode, born }) => inode === record.inode && born === record.born) ??
        [...unmatched].find((other) => isArchiveOf(record, other));
      if (!saved) return !this.#restoredIds.includes(record.id) && loss.cause !== 'damaged';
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
   * The files are closed before all was stored. Answers the losses that a later run cannot find from the saved records.
   *
   * @param deleted the generations that only their open files still have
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

/** The part of a generation before `end` that no saved record knows of. Ids rise, so one that is absent and older is settled. */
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
