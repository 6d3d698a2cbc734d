/**
 * Finds the files of a journal and reads their headers, which say what there is to read. The entries are left to journalctl.
 *
 * ```
 *   0  "LPKSHHRH"        72  id of the sequence        168  number of the first entry
 *  16  state            152  count of entries          184  time of the first entry
 *  24  id of the file   160  number of the last entry  192  time of the last entry
 * ```
 */
import { open, readdir, readFile, realpath, stat } from 'node:fs/promises';
import path from 'node:path';
import { systemJournalDirectories } from '../../../server/pipelines/pipeline.js';

export interface JournalFile {
  readonly path: string;
  /** An id that stays the same when the file is rotated. */
  readonly id: string;
  /** The files of one writer number their entries in one sequence. */
  readonly sequence: string;
  /** In a file without entries, `first` is `last + 1`. */
  readonly first: number;
  readonly last: number;
  /** Whether the file has an entry for every number from `first` to `last`. */
  readonly isDense: boolean;
  readonly firstMicros: number;
  readonly lastMicros: number;
  readonly isArchived: boolean;
  /** A version tag that changes when there may be more to read. */
  readonly stamp: string;
}

export interface JournalListing {
  readonly paths: readonly string[];
  readonly files: readonly JournalFile[];
  /** The files that have a journal's name but no valid header. */
  readonly invalidPaths: readonly string[];
}

const signature = 'LPKSHHRH';
const headerBytes = 200;
const archivedState = 2;
const attemptsMax = 10;
/** Matches the id of a machine, perhaps with a namespace. */
const machineDirectory = /^[\da-f]{32}(\..+)?$/;

export class JournalFiles {
  readonly #directory: string | undefined;
  readonly #mayRead: (realPath: string) => boolean;
  /** Caches the headers of archived files by path. Nearly all files are archived, and need not be reopened. */
  #archived = new Map<string, JournalFile>();

  /** @param directory undefined for the journal of this machine */
  constructor(directory: string | undefined, mayRead: (realPath: string) => boolean) {
    this.#directory = directory;
    this.#mayRead = mayRead;
  }

  get place(): string {
    return this.#directory ?? systemJournalDirectories.join(' or ');
  }

  /** @throws if any file may not be read: it can share its sequence with others, so reading those would skip its entries */
  async list(): Promise<JournalListing> {
    for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
      const paths = await this.#paths().catch(explain);
      const headers = await this.#headers(paths);
      const files = headers.filter((file) => typeof file === 'object');
      const listing = { paths, files, invalidPaths: paths.filter((_, index) => headers[index] === 'invalid') };
      // A file that was just being created or renamed must not count as missing.
      const others = await this.#headers(paths.filter((_, index) => typeof headers[index] !== 'object'));
      if (others.some((file) => typeof file === 'object') || !(await this.isCurrent(listing))) continue;
      this.#archived = new Map(files.filter(({ isArchived }) => isArchived).map((file) => [file.path, file]));
      return listing;
    }
    throw new Error(`the files in ${this.place} change faster than they can be listed`);
  }

  /** Whether no file was added, rotated or deleted since. */
  async isCurrent({ paths }: JournalListing): Promise<boolean> {
    return (await this.#paths().catch(explain)).join('\0') === paths.join('\0');
  }

  async #paths(): Promise<string[]> {
    const paths: string[] = [];
    for (const directory of await this.#directories())
      for (const name of (await readdir(directory).catch(ignoreMissing)) ?? [])
        if (/\.journal~?$/.test(name)) paths.push(path.join(directory, name));
    return paths.sort();
  }

  async #directories(): Promise<string[]> {
    const root = this.#directory;
    if (root === undefined) {
      const machine = (await readFile('/etc/machine-id', 'utf8').catch(ignoreMissing))?.trim() ?? '';
      return systemJournalDirectories.map((directory) => path.join(directory, machine));
    }
    const machines = (await readdir(root)).filter((name) => machineDirectory.test(name));
    return [root, ...machines.map((name) => path.join(root, name))];
  }

  async #headers(paths: readonly string[]): Promise<(JournalFile | 'invalid' | undefined)[]> {
    const headers: (JournalFile | 'invalid' | undefined)[] = [];
    for (const file of paths) headers.push(await this.#header(file).catch(ignoreMissing).catch(explain));
    return headers;
  }

  async #header(file: string): Promise<JournalFile | 'invalid' | undefined> {
    const stats = await stat(file);
    const stamp = `${stats.ino} ${stats.size} ${stats.ctimeMs} `;
    const known = this.#archived.get(file);
    if (known?.stamp.startsWith(stamp)) return known;
    const real = await realpath(file);
    if (!this.#mayRead(real))
      throw new Error(`this pipeline may not read ${real}; add it to allowedPaths (--allow-path) of the agent`);
    if (!stats.isFile() || stats.size === 0) return undefined;
    const header = Buffer.alloc(headerBytes);
    const handle = await open(real);
    const { bytesRead } = await handle.read(header, 0, headerBytes, 0).finally(() => handle.close());
    if (bytesRead < headerBytes || header.toString('latin1', 0, signature.length) !== signature) return 'invalid';
    const numberAt = (offset: number): number => Number(header.readBigUInt64LE(offset));
    const last = numberAt(160);
    const first = numberAt(168) || last + 1;
    if (!Number.isSafeInteger(last) || first > last + 1) return 'invalid';
    return {
      path: file,
      id: header.toString('hex', 24, 30),
      sequence: header.toString('hex', 72, 88),
      first,
      last,
      isDense: numberAt(152) === last - first + 1,
      firstMicros: numberAt(184),
      lastMicros: numberAt(192),
      isArchived: header[16] === archivedState || file.endsWith('~'),
      stamp: `${stamp}${numberAt(152)}`,
    };
  }
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT' && error.code !== 'ENOTDIR') throw error;
  return undefined;
}

function explain(cause: NodeJS.ErrnoException): never {
  if (cause.code === 'EACCES')
    throw new Error(`no permission to read ${cause.path}; add the agent's user to the group systemd-journal`, {
      cause,
    });
  if (cause.code === 'ENOENT' || cause.code === 'ENOTDIR')
    throw new Error(`there is no directory ${cause.path}; name the one that has the .journal files`, { cause });
  throw cause;
}
