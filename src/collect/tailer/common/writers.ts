import { lstat, readdir, readlink, stat } from 'node:fs/promises';
import type { TailedFile } from './tailed-file.js';
import { factsOf, isAbsence } from './paths.js';

/** The result of a search through all processes is cached for this long. */
const validMs = 10_000;
/**
 * The exit of a writer that is not visible in /proc cannot be seen, so it counts as running for this long after its
 * last write.
 */
const hiddenWriterMs = 10 * 60_000;
const writePermission = 0o200;
/** Linux gives this number to the namespace that has all processes of the machine. */
const machineNamespace = 'pid:[4026531836]';

interface Search {
  /** The deleted files that are open for writing. */
  readonly inodes: ReadonlySet<string>;
  /** Every process of this machine was inspected. */
  readonly isComplete: boolean;
}

let latest: { readonly atMs: number; readonly search: Promise<Search> } | undefined;

/**
 * Tracks the writers of a deleted file. While the file has a writer, closing it would free no space and lose future
 * lines.
 */
export class DeletedFile {
  /** The file's last known path. */
  readonly path: string;
  readonly #file: TailedFile;
  #bytes: number;
  #grownAtMs: number | undefined;
  #isWriterHidden: boolean | undefined;

  constructor(file: TailedFile, path: string) {
    this.path = path;
    this.#file = file;
    this.#bytes = file.facts.bytes;
  }

  /** Whether the file has grown since it was first seen without a name. */
  get hasGrown(): boolean {
    return this.#grownAtMs !== undefined;
  }

  /** Must be called after each refresh of the file. */
  async noteGrowth(): Promise<void> {
    const { bytes, inode } = this.#file.facts;
    if (bytes === this.#bytes) return;
    this.#bytes = bytes;
    this.#grownAtMs = performance.now();
    if (this.#isWriterHidden !== undefined) return;
    const { inodes, isComplete } = await searchSince(this.#grownAtMs);
    this.#isWriterHidden = !inodes.has(inode) && (!isComplete || this.#file.isRemote);
  }

  /** @param deletedAtMs a time of `performance.now()` by which the file was deleted */
  async hasWriter(deletedAtMs: number): Promise<boolean> {
    if (this.#isWriterHidden && performance.now() - (this.#grownAtMs ?? 0) < hiddenWriterMs) return true;
    return (await searchSince(deletedAtMs)).inodes.has(this.#file.facts.inode);
  }
}

function searchSince(sinceMs: number): Promise<Search> {
  const atMs = performance.now();
  if (!latest || latest.atMs < Math.max(sinceMs, atMs - validMs)) latest = { atMs, search: searchProcesses() };
  return latest.search;
}

/** This works only on Linux, and only for the processes that this one may inspect. */
async function searchProcesses(): Promise<Search> {
  const inodes = new Set<string>();
  let isComplete = (await readlink('/proc/1/ns/pid').catch(() => undefined)) === machineNamespace;
  const passOver = (error: unknown): string[] => {
    // Processes and descriptors come and go during the search.
    isComplete &&= isAbsence(error);
    return [];
  };
  const inspect = async (link: string): Promise<void> => {
    // The permissions of the link are the mode in which the file is open.
    if ((await readlink(link)).endsWith(' (deleted)') && (await lstat(link)).mode & writePermission)
      inodes.add(factsOf(await stat(link, { bigint: true })).inode);
  };
  for (const id of (await readdir('/proc').catch(passOver)).filter((name) => /^\d+$/.test(name)))
    for (const descriptor of await readdir(`/proc/${id}/fd`).catch(passOver))
      await inspect(`/proc/${id}/fd/${descriptor}`).catch(passOver);
  return { inodes, isComplete };
}
