/** Lists the files that belong to the given paths: the live files and their rotated files. */
import type { BigIntStats } from 'node:fs';
import path from 'node:path';
import { hostFiles, type FileSystem } from './file-system.js';

/** A file's metadata from `stat`. */
export interface FileFacts {
  /** The device and inode numbers. A deleted file's inode is soon reused. */
  readonly inode: string;
  /** Some file systems give 0 or the time of the last change instead, so this is only a hint. */
  readonly bornNs: bigint;
  readonly modifiedNs: bigint;
  readonly changedNs: bigint;
  readonly bytes: number;
  /** Whether the file has no links left. */
  readonly isDeleted: boolean;
  /** A version tag that survives a rename and a reboot, and changes with a write. */
  readonly stamp: string;
}

export interface FileEntry extends FileFacts {
  /** The path with all symbolic links resolved. */
  readonly path: string;
  /** The given path whose file this is or was. */
  readonly source: string;
  /** Whether this is the file currently at `source`. */
  readonly isLive: boolean;
  /** The index among the given paths, or undefined for a rotated file that was discovered. */
  readonly givenIndex: number | undefined;
  /** The name belongs to another tracker. The file may hold a known generation, but never starts a new one. */
  readonly isLent?: boolean;
}

/** A file or directory that exists but cannot be read. */
export interface UnreadablePath {
  readonly source: string;
  readonly path: string;
  readonly error: Error;
  /** This is set for a file that was found and cannot be opened. */
  readonly entry?: FileEntry;
}

export interface FileListing {
  /** Each file appears once: first the given ones in order, then the rotated ones, oldest first. */
  readonly entries: readonly FileEntry[];
  readonly obstacles: readonly UnreadablePath[];
  /**
   * All rotated names in the directories, including those without an entry. A rotation during the listing may hide a
   * file.
   */
  readonly names: readonly string[];
}

const archiveSuffix = /(\.(gz|zst|zstd|xz|bz2|lz4|zip))+$/;
/** Matches the suffixes of app.log.1, app.log-20240131, app.log.2024-01-31_12 and app.log.old. */
const rotatedSuffix = /^([._-]\d[\dTZ._:-]*|\.old)?$/;
/** Matches in app.1.log and app-2024-01-31.log, but not in worker-2.log, which is more likely another program's log. */
const rotatedInfix = /^(\.\d{1,3}|[._-]\d{4}-?\d\d-?\d\d[\dTZ._:-]*)$/;

function isRotatedName(name: string, liveName: string): boolean {
  if (name === liveName) return false;
  const plain = withoutArchiveSuffix(name);
  if (plain.startsWith(liveName) && rotatedSuffix.test(plain.slice(liveName.length))) return true;
  const { name: stem, ext } = path.parse(liveName);
  if (ext === '' || !plain.startsWith(stem) || !plain.endsWith(ext)) return false;
  return rotatedInfix.test(plain.slice(stem.length, -ext.length));
}

/** The names of which this one may be a rotation, shortest first. */
export function liveNamesOf(name: string): string[] {
  const plain = withoutArchiveSuffix(name);
  const ext = path.extname(plain);
  const names = new Set([plain]);
  for (const { index } of plain.matchAll(/[._-](?=\d|old$)/g))
    names.add(plain.slice(0, index)).add(plain.slice(0, index) + ext);
  return [...names].filter((live) => live !== '' && isRotatedName(name, live)).sort((a, b) => a.length - b.length);
}

export function withoutArchiveSuffix(name: string): string {
  return name.replace(archiveSuffix, '');
}

/**
 * Maps each absolute path to its source. A path is its own source, unless its live file is also given: with `app.log`
 * and `app.log.1`, the source of both is `app.log`.
 */
export function sourcesOf(paths: readonly string[]): Map<string, string> {
  const absolute = new Set(paths.map((given) => path.resolve(given)));
  return new Map([...absolute].map((given) => [given, sourceOf(given, absolute)]));
}

function sourceOf(given: string, paths: ReadonlySet<string>): string {
  const live = liveNamesOf(path.basename(given))
    .map((name) => path.join(path.dirname(given), name))
    .find((other) => paths.has(other));
  return live === undefined ? given : sourceOf(live, paths);
}

export function factsOf(stats: BigIntStats): FileFacts {
  return {
    inode: `${stats.dev}:${stats.ino}`,
    bornNs: stats.birthtimeNs,
    modifiedNs: stats.mtimeNs,
    changedNs: stats.ctimeNs,
    bytes: Number(stats.size),
    isDeleted: stats.nlink === 0n,
    stamp: `${stats.ino}:${stats.size}:${stats.mtimeNs}`,
  };
}

export function isAbsence(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'ENOENT' || code === 'ENOTDIR';
}

/** Returns the names in a directory that may be rotated files of `liveName`. */
export type RotatedNames = (directory: string, liveName: string) => Promise<readonly string[]>;

/** Reads each directory once. */
function rotatedNamesIn(files: FileSystem): RotatedNames {
  const directories = new Map<string, Promise<Map<string, string[]> | undefined>>();
  return async (directory, liveName) => {
    const rotated =
      directories.get(directory) ?? files.readdir(directory).then((names) => byLiveName(names, liveNamesOf));
    directories.set(
      directory,
      rotated.catch(() => undefined),
    );
    return (await rotated)?.get(liveName) ?? [];
  };
}

/** Groups the rotated names among `names` by each live name that they may come from. */
export function byLiveName(
  names: readonly string[],
  liveNames: (name: string) => readonly string[],
): Map<string, string[]> {
  const rotated = new Map<string, string[]>();
  for (const name of names)
    for (const live of liveNames(name)) if (rotated.get(live)?.push(name) === undefined) rotated.set(live, [name]);
  return rotated;
}

/**
 * @param sources the source of each given path, in order
 * @param mayBeArchiveOf is called for a pair such as `app.log.1.gz` beside `app.log.1`. By default the names decide.
 */
export async function listFiles(
  sources: ReadonlyMap<string, string>,
  files = hostFiles,
  rotatedNames = rotatedNamesIn(files),
  mayBeArchiveOf?: (archive: FileEntry, original: FileEntry) => Promise<boolean>,
): Promise<FileListing> {
  const obstacles: UnreadablePath[] = [];
  const attempt = <Result>(source: string, at: string, action: Promise<Result>): Promise<Result | undefined> =>
    action.catch((error: Error) => {
      if (!isAbsence(error)) obstacles.push({ source, path: at, error });
      return undefined;
    });
  const entryAt = async (source: string, at: string, givenIndex?: number): Promise<FileEntry | undefined> => {
    const real = await attempt(source, at, files.realpath(at));
    const stats = real === undefined ? undefined : await attempt(source, at, files.stat(real));
    if (real === undefined || stats === undefined) return undefined;
    // V8 makes a hidden class, of over a kilobyte, for each object that begins with a spread and gets more fields.
    if (stats.isFile()) return { path: real, source, isLive: at === source, givenIndex, ...factsOf(stats) };
    if (givenIndex !== undefined) obstacles.push({ source, path: at, error: new Error('it is not a regular file') });
    return undefined;
  };

  const given = await Promise.all([...sources].map(([at, source], index) => entryAt(source, at, index)));
  const rotated: (FileEntry | undefined)[] = [];
  const names: string[] = [];
  const realPaths = new Set(given.map((entry) => entry?.path));
  for (const source of new Set(sources.values()))
    for (const live of realPaths.has(source) ? [source] : await linkedPaths(source, files)) {
      const directory = path.dirname(live);
      const found = new Set(await attempt(source, directory, rotatedNames(directory, path.basename(live))));
      for (const name of found) {
        names.push(name);
        // An archive is incomplete until its original is removed.
        const original = withoutArchiveSuffix(name);
        if (original === name || !found.has(original)) rotated.push(await entryAt(source, path.join(directory, name)));
        else if (mayBeArchiveOf) {
          const [archive, plain] = await Promise.all(
            [name, original].map((each) => entryAt(source, path.join(directory, each))),
          );
          if (archive && plain && !(await mayBeArchiveOf(archive, plain))) rotated.push(archive);
        }
      }
    }

  const byInode = new Map<string, FileEntry>();
  for (const entry of [...given, ...rotated.filter((found) => found !== undefined).sort(oldestFirst)])
    if (entry && !byInode.has(entry.inode)) byInode.set(entry.inode, entry);
  return { entries: [...byInode.values()], obstacles, names };
}

/** Returns whether a rotated file already existed when collection began, and so is skipped. */
export type HistoryFilter = (entry: FileEntry) => boolean;

/** Records the current rotated files for a run that starts reading later. Files rotated from now on are not history. */
export async function historyFilterOf(paths: readonly string[]): Promise<HistoryFilter> {
  const nowNs = BigInt(Date.now() - 1000) * 1_000_000n;
  const { entries } = await listFiles(sourcesOf(paths));
  const stamps = new Set(entries.filter(({ isLive }) => !isLive).map(({ stamp }) => stamp));
  const liveNs = new Map(entries.filter(({ isLive }) => isLive).map(({ source, modifiedNs }) => [source, modifiedNs]));
  return ({ stamp, source, modifiedNs }) => stamps.has(stamp) || modifiedNs < (liveNs.get(source) ?? nowNs);
}

/** Finds a file that was renamed within its directory to a name that matches no rotation pattern. */
export async function findByInode(directory: string, inode: string): Promise<string | undefined> {
  for (const name of await hostFiles.readdir(directory).catch(() => [])) {
    const at = path.join(directory, name);
    const stats = await hostFiles.stat(at).catch(() => undefined);
    if (stats?.isFile() && factsOf(stats).inode === inode) return at;
  }
  return undefined;
}

/** Returns a path and its chain of link targets. Rotation may happen at either end, even while the last link dangles. */
async function linkedPaths(source: string, files: FileSystem): Promise<string[]> {
  const paths = [source];
  for (let at = source; paths.length < 8; paths.push(at)) {
    const target = await files.readlink(at).catch(() => undefined);
    if (target === undefined) break;
    at = path.resolve(await files.realpath(path.dirname(at)).catch(() => path.dirname(at)), target);
  }
  return paths;
}

/**
 * Matches the kubelet's rotated names. The kubelet compresses a file only at the next rotation, so modification times
 * give the wrong order.
 */
const stampedName = /\.(\d{8}-\d{6})(\.gz)?$/;

function oldestFirst(a: FileEntry, b: FileEntry): number {
  const [stampA, stampB] = [a, b].map((entry) => stampedName.exec(entry.path)?.[1]);
  if (stampA && stampB && stampA !== stampB) return stampA < stampB ? -1 : 1;
  if (a.modifiedNs !== b.modifiedNs) return a.modifiedNs < b.modifiedNs ? -1 : 1;
  // Within one tick of the clock the names decide: counters grow with age, dates do not.
  const order = a.path.localeCompare(b.path, 'en', { numeric: true });
  return /\d{4}/.test(path.basename(a.path)) ? order : -order;
}
