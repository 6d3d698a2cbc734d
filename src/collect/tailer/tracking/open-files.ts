import path from 'node:path';
import type { TailerLoss } from '../common/events.js';
import { hostFiles } from '../common/file-system.js';
import type { FileGeneration } from './generation.js';
import { TailedFile } from '../common/tailed-file.js';
import { findByInode, listFiles, type FileEntry, type FileListing } from '../common/paths.js';
import { DeletedFile } from '../common/writers.js';

/** The file system operations that a tracker needs. */
export interface FileAccess {
  list(sources: ReadonlyMap<string, string>): Promise<FileListing>;
  open(path: string, mayDecompress: boolean): Promise<TailedFile>;
  findByInode(directory: string, inode: string): Promise<string | undefined>;
}

const directAccess: FileAccess = {
  list: listFiles,
  open: async (at, mayDecompress) => TailedFile.of(await hostFiles.open(at), { mayDecompress }),
  findByInode,
};

interface OpenFilesOptions {
  readonly access?: FileAccess;
  readonly decompress: boolean;
  readonly onEvent: (loss: TailerLoss) => void;
  readonly onLateWrite?: (loss: TailerLoss) => void;
}

/** Owns the descriptors of a tracker. An open file stays readable after it is renamed or deleted. */
export class OpenFiles {
  readonly access: FileAccess;
  /** The files that `hold` keeps open until the next complete scan, each with its last known name. */
  readonly held = new Map<TailedFile, FileEntry>();
  readonly #options: OpenFilesOptions;
  readonly #byInode = new Map<string, TailedFile>();
  /** The open files that were deleted while they held a generation. */
  #deleted: Map<TailedFile, DeletedFile> | undefined;

  constructor(options: OpenFilesOptions) {
    this.#options = options;
    this.access = options.access ?? directAccess;
  }

  get byInode(): ReadonlyMap<string, TailedFile> {
    return this.#byInode;
  }

  /** Returns false if another file is now at that path. */
  async open(at: string, inode: string, isGiven: boolean): Promise<boolean> {
    if (this.#byInode.has(inode)) return true;
    const file = await this.access.open(at, this.#options.decompress || !isGiven);
    if (file.facts.inode === inode) this.#byInode.set(inode, file);
    else await file.close();
    return this.#byInode.has(inode);
  }

  /** Finds files that got an unusual name, or lost their symbolic link, while they were closed. */
  async openRenamed(
    { entries }: FileListing,
    generations: readonly FileGeneration[],
    sources: ReadonlySet<string>,
  ): Promise<void> {
    for (const { record, file } of generations) {
      const isFinished = record.state !== 'live' && record.finishedStamp !== undefined;
      if (file || isFinished || record.state === 'missing' || !sources.has(record.source)) continue;
      if (this.#byInode.has(record.inode) || entries.some(({ inode }) => inode === record.inode)) continue;
      const found = await this.access.findByInode(path.dirname(record.path), record.inode);
      // A file that cannot be opened is later reported as lost.
      if (found !== undefined) await this.open(found, record.inode, false).catch(() => false);
    }
  }

  /** Keeps the files of these generations open while the tracker replaces them with saved ones. */
  hold(generations: readonly FileGeneration[]): void {
    for (const { file, record } of generations) {
      if (!file || record.copyOf !== undefined) continue;
      this.held.set(file, {
        path: record.path,
        source: record.source,
        isLive: false,
        givenIndex: undefined,
        ...file.facts,
      });
    }
  }

  /** Ends `hold`. A generation that was placed under a file's last known name has no entry, because that name is gone. */
  releaseHeld(generations: readonly FileGeneration[]): void {
    for (const generation of generations)
      if (generation.file && generation.entry === this.held.get(generation.file)) generation.entry = undefined;
    this.held.clear();
  }

  /** Registers a file as deleted, so that a write after it is closed is reported as a loss. */
  markDeleted(file: TailedFile, lastPath: string): DeletedFile {
    const deleted = (this.#deleted ??= new Map<TailedFile, DeletedFile>()).get(file) ?? new DeletedFile(file, lastPath);
    this.#deleted.set(file, deleted);
    return deleted;
  }

  async closeUnused(generations: readonly FileGeneration[]): Promise<void> {
    const needed = new Set(generations.map(({ file }) => file));
    for (const [inode, file] of this.#byInode)
      if (!needed.has(file) && !this.held.has(file)) {
        this.#byInode.delete(inode);
        await this.#closeAndWatch(file);
      }
  }

  async closeAll(watchesLateWrites: boolean): Promise<void> {
    for (const file of this.#byInode.values()) await (watchesLateWrites ? this.#closeAndWatch(file) : file.close());
    this.#byInode.clear();
  }

  #closeAndWatch(file: TailedFile): Promise<void> {
    const lastPath = this.#deleted?.get(file)?.path;
    if (lastPath === undefined) return file.close();
    this.#deleted?.delete(file);
    const { onEvent, onLateWrite = onEvent } = this.#options;
    const loss: TailerLoss = { type: 'loss', file: lastPath, cause: 'deleted', bytes: 0, offset: file.facts.bytes };
    return file.abandon(() => onLateWrite(loss));
  }
}
