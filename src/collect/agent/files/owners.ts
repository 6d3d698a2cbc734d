/**
 * One file may be found under the names of several logs: through links, or because it was renamed from one to another.
 * The log that had it first owns it and reads it, wherever it goes. The others keep track of it without reading, notify
 * the owner where it is, and resume at the owner's position if the owner releases it.
 */
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isReadHere } from '../../tailer/tracking/generation.js';
import type { FileGeneration, GenerationRecord, NewRecord } from '../../tailer/tracking/generation.js';
import type { TailedFile } from '../../tailer/common/tailed-file.js';
import type { FileEntry } from '../../tailer/common/paths.js';
import type { Naming } from './naming.js';

/** The id in the `owner` of a file that is left to another log, until that log has a record of it. */
export const unclaimedId = -1;

/** The follower of a running log. */
interface Member {
  readonly problem: string | undefined;
  /** Requests a scan, because another log has seen one of this log's files change. */
  notice(): void;
}

interface Log {
  records: readonly GenerationRecord[];
  /** The inodes under which the log is indexed. */
  inodes: readonly string[];
  /** The new inodes that the log's current scan has claimed, which have no records yet. */
  readonly claimed: Set<string>;
  /** The owners whose files this log has listed. */
  lendsTo: readonly string[];
  /** Undefined if the log has no running source. */
  member: Member | undefined;
  /** The log has not been scanned since it was restored, so its records may be incomplete. */
  isRestored: boolean;
}

export class Owners {
  readonly naming: Naming;
  /** Whether ended logs are remembered. When all logs end, the later ones must still know what the earlier ones read. */
  keepsEnded = false;
  /** The key is the path of the source. */
  readonly #logs = new Map<string, Log>();
  readonly #ownerOfInode = new Map<string, string>();
  /** For each owner, the entries that other logs have found for it. */
  readonly #lent = new Map<string, Map<string, FileEntry[]>>();
  /** Maps a record to its owner's record, whose position is needed even after the owner drops the generation. */
  readonly #originals = new WeakMap<GenerationRecord, GenerationRecord>();
  readonly #claiming = new Semaphore(1);

  constructor(naming: Naming) {
    this.naming = naming;
  }

  join(source: string, member: Member): void {
    this.#log(source).member = member;
  }

  /** @param isForgotten whether the log's checkpoint is deleted too */
  leave(source: string, isForgotten: boolean): void {
    this.#log(source).member = undefined;
    this.#lend(source, []);
    if (!isForgotten || this.keepsEnded) return;
    this.#index(source, []);
    this.#logs.delete(source);
  }

  /**
   * Indexes the records of a checkpoint.
   * @param isRestore false if the source may already have newer records
   */
  saved(source: string, records: readonly GenerationRecord[], isRestore: boolean): void {
    if (!isRestore && this.#log(source).records.length > 0) return;
    this.#index(source, records);
    this.#log(source).isRestored = true;
  }

  /** Indexes the result of a successful scan. */
  publish(source: string, generations: readonly FileGeneration[]): void {
    this.#index(
      source,
      generations.map(({ record }) => record),
    );
    this.#log(source).isRestored = false;
    this.#lend(source, generations);
  }

  /** Drops the claims that a scan made but did not publish. */
  withdraw(source: string): void {
    const { claimed, inodes } = this.#log(source);
    for (const inode of claimed)
      if (this.#ownerOfInode.get(inode) === source && !inodes.includes(inode)) this.#ownerOfInode.delete(inode);
    claimed.clear();
  }

  isOwnedByOther(source: string, { inode, born }: GenerationRecord): boolean {
    const owner = this.#ownerOfInode.get(inode) ?? source;
    const isRead = (other: GenerationRecord): boolean =>
      other.inode === inode && other.born === born && !other.isHistory;
    return owner !== source && this.#log(owner).records.some(isRead);
  }

  /** Whether `source` reads the file that another log has this record of. */
  isReadAs(source: string, record: GenerationRecord): boolean {
    return this.#logs.get(source)?.records.some((other) => isReadHere(other) && isSameInode(other, record)) ?? false;
  }

  /** Returns the record that `source` had for this file at its last scan. An archive stands for its original. */
  async recordOf(source: string, file: TailedFile): Promise<GenerationRecord | undefined> {
    const { records, isRestored } = this.#log(source);
    for (const record of isRestored ? [] : records)
      if (record.inode === file.facts.inode && record.state !== 'missing' && (await file.has(record.seen)))
        return (file.isCompressed && records.find(({ id }) => id === record.copyOf)) || record;
    // A file that was deleted may live on in its archive.
    for (const record of !isRestored && file.facts.isDeleted ? records : [])
      if (record.position.offset === (await file.end()).offset && (await file.has(record.position))) return record;
    return undefined;
  }

  /** Whether that log runs and has that generation. */
  hasGeneration({ source, id }: { source: string; id: number }): boolean {
    return this.isRunning(source) && this.#log(source).records.some((record) => record.id === id && isReadHere(record));
  }

  /** Returns the reason why a log cannot read its files. */
  problemOf(source: string): string | undefined {
    return this.#logs.get(source)?.member?.problem;
  }

  isRunning(source: string): boolean {
    return this.#logs.get(source)?.member !== undefined;
  }

  /** Asks a log to scan its files. */
  notify(source: string): void {
    this.#logs.get(source)?.member?.notice();
  }

  lentTo(source: string): FileEntry[] {
    return [...(this.#lent.get(source)?.values() ?? [])].flat();
  }

  /** Returns where `source` starts in a new file if another log knows that file. Otherwise makes `source` its owner. */
  claim(source: string, file: TailedFile): Promise<NewRecord | undefined> {
    return this.#claiming.run(() => this.#claim(source, file));
  }

  /**
   * Must be called before a scan. Copies the owners' positions into the records, and takes over files that their owners
   * released.
   */
  follow(generations: readonly FileGeneration[]): void {
    for (const { record } of generations) {
      if (!record.owner) continue;
      const isUnclaimed = record.owner.id === unclaimedId;
      const source = (isUnclaimed && this.#ownerOfInode.get(record.inode)) || record.owner.source;
      const log = this.#logs.get(source);
      if (log?.member && log.isRestored) continue;
      const owned = log?.records.filter(isReadHere) ?? [];
      const current =
        owned.find((other) => (isUnclaimed ? isSameInode : isSameFile)(other, record)) ??
        owned.find(({ id }) => id === record.owner?.id);
      const handedOver = log?.records.find((other) => other.owner?.id === unclaimedId && isSameInode(other, record));
      const original = current ?? handedOver ?? this.#originals.get(record);
      if (original) {
        this.#originals.set(record, original);
        Object.assign(record, resumePointOf(original));
      }
      if (current && log?.member) record.owner = { source, id: current.id };
      else if (!this.naming.isOthers(record.source, record.path)) record.owner = undefined;
    }
  }

  async #claim(source: string, file: TailedFile): Promise<NewRecord | undefined> {
    const { inode, bornNs } = file.facts;
    const owner = this.#ownerOfInode.get(inode) ?? source;
    const log = owner === source ? undefined : this.#logs.get(owner);
    const own = log?.records.filter((record) => isReadHere(record) && record.inode === inode) ?? [];
    for (const record of own) {
      // Where the birth time is really ctime, only the content shows that an inode was not reused.
      const isSame = record.born === String(bornNs) || (bornNs === file.facts.changedNs && record.seen.offset > 0);
      if (!isSame || record.isHistory || !(await file.has(record.seen))) continue;
      return { ...resumePointOf(record), owner: log?.member && { source: owner, id: record.id } };
    }
    if (log?.claimed.has(inode)) throw new OwnerUndecided();
    this.#ownerOfInode.set(inode, source);
    this.#log(source).claimed.add(inode);
    return undefined;
  }

  #log(source: string): Log {
    const log = this.#logs.get(source) ?? {
      records: [],
      inodes: [],
      lendsTo: [],
      claimed: new Set(),
      member: undefined,
      isRestored: true,
    };
    this.#logs.set(source, log);
    return log;
  }

  #index(source: string, records: readonly GenerationRecord[]): void {
    const log = this.#log(source);
    for (const inode of [...log.inodes, ...log.claimed])
      if (this.#ownerOfInode.get(inode) === source) this.#ownerOfInode.delete(inode);
    log.claimed.clear();
    log.records = records;
    log.inodes = records.filter(({ owner }) => !owner).map(({ inode }) => inode);
    for (const { inode, state, owner } of records)
      if (!owner && (state !== 'missing' || !this.#ownerOfInode.has(inode))) this.#ownerOfInode.set(inode, source);
  }

  #lend(source: string, generations: readonly FileGeneration[]): void {
    const stampsOf = (entries: FileEntry[] = []): string => entries.map(({ path, stamp }) => path + stamp).join();
    const owners = generations.flatMap(({ record }) => record.owner?.source ?? []);
    const log = this.#log(source);
    const concerned = new Set([...owners, ...log.lendsTo]);
    log.lendsTo = owners;
    for (const owner of concerned) {
      const lent = this.#lent.get(owner) ?? new Map<string, FileEntry[]>();
      const entries = generations.flatMap(({ record, entry }) => (record.owner?.source === owner && entry) || []);
      if (stampsOf(entries) === stampsOf(lent.get(source))) continue;
      if (entries.length > 0) lent.set(source, entries);
      else lent.delete(source);
      if (lent.size > 0) this.#lent.set(owner, lent);
      else this.#lent.delete(owner);
      this.notify(owner);
    }
  }
}

/** Two logs have found a file at the same moment. The later one must scan again. */
export class OwnerUndecided extends Error {
  override readonly name = 'OwnerUndecided';
}

function isSameInode(a: GenerationRecord, b: GenerationRecord): boolean {
  return a.inode === b.inode && a.born === b.born;
}

function isSameFile(a: GenerationRecord, b: GenerationRecord): boolean {
  return isSameInode(a, b) && a.seen.head === b.seen.head;
}

export function resumePointOf({ position, lines, lacksLineFeed }: GenerationRecord): NewRecord {
  return { position, lines, lacksLineFeed };
}
