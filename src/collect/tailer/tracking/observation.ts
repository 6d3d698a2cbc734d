/** The first step of a scan: list and open the files of some sources, and check that no rotation happened meanwhile. */
import type { FileGeneration } from './generation.js';
import { copiedPart, type CandidateFile } from './identity.js';
import type { TailedFile } from '../common/tailed-file.js';
import type { OpenFiles } from './open-files.js';
import { isAbsence, type FileEntry, type FileListing, type UnreadablePath } from '../common/paths.js';

/** A consistent view of the files. */
export interface Observation {
  readonly listing: FileListing;
  /** The finished generations whose files have not changed, and so need not be opened. */
  readonly unchanged: ReadonlyMap<FileGeneration, FileEntry>;
  /** The entries of all other listed files. */
  readonly byInode: ReadonlyMap<string, FileEntry>;
  /** The open files that must be matched with generations, oldest first. */
  readonly places: readonly CandidateFile[];
  readonly obstacles: readonly UnreadablePath[];
  readonly unreadable: readonly FileEntry[];
}

/** Returns undefined if the files were being rotated. */
export async function observeFiles(
  files: OpenFiles,
  sourceOfPath: ReadonlyMap<string, string>,
  generations: readonly FileGeneration[],
): Promise<Observation | undefined> {
  const listing = await files.access.list(sourceOfPath);
  const unchanged = unchangedGenerations(listing, generations);
  const unchangedEntries = new Set(unchanged.values());
  const entries = listing.entries.filter((entry) => !unchangedEntries.has(entry));
  const obstacles = [...listing.obstacles];
  const unreadable: FileEntry[] = [];
  for (const entry of entries)
    try {
      if (!(await files.open(entry.path, entry.inode, entry.givenIndex !== undefined))) return undefined;
    } catch (error) {
      if (isAbsence(error)) return undefined;
      obstacles.push({ source: entry.source, path: entry.path, error: error as Error, entry });
      unreadable.push(entry);
    }
  await files.openRenamed(listing, generations, new Set(sourceOfPath.values()));
  // Live files are refreshed first and the names are listed last. So if a live file changed after it was copied, the
  // whole copy is seen.
  const byInode = new Map(entries.map((entry) => [entry.inode, entry]));
  const isLive = (file: TailedFile): number => Number(byInode.get(file.facts.inode)?.isLive ?? false);
  for (const file of [...files.byInode.values()].sort((a, b) => isLive(b) - isLive(a))) await file.refresh();
  for (const file of files.byInode.values()) if (isLive(file) && !(await file.confirmReads())) return undefined;
  const later = await files.access.list(sourceOfPath);
  if (namesOf(later) !== namesOf(listing)) return undefined;
  // A copy that overwrites a finished file keeps its name and inode.
  const stamps = new Set(later.entries.map(({ stamp }) => stamp));
  if ([...unchangedEntries].some(({ stamp }) => !stamps.has(stamp))) return undefined;

  const unchangedInodes = new Set([...unchangedEntries].map(({ inode }) => inode));
  const archives = await archivesOfHeld(files, entries);
  const indexes = new Map<FileEntry | undefined, number>(entries.map((entry, index) => [entry, index]));
  const indexOf = ({ file, entry }: CandidateFile): number => {
    const archive = archives.get(file);
    return (indexes.get(archive ?? entry) ?? -1) - (archive ? 0.5 : 0);
  };
  const places = [...files.byInode]
    .filter(([inode]) => !unchangedInodes.has(inode))
    .map(([inode, file]): CandidateFile => ({ file, entry: byInode.get(inode) ?? files.held.get(file) }))
    .sort((a, b) => isLive(a.file) - isLive(b.file) || indexOf(a) - indexOf(b));
  return { listing, unchanged, byInode, places, obstacles, unreadable };
}

/**
 * A held file that has lost its name counts as the oldest. If it was compressed, it sorts just before its archive
 * instead.
 */
async function archivesOfHeld(files: OpenFiles, entries: readonly FileEntry[]): Promise<Map<TailedFile, FileEntry>> {
  const archives = new Map<TailedFile, FileEntry>();
  for (const file of files.held.keys()) {
    if (entries.some(({ inode }) => inode === file.facts.inode)) continue;
    for (const entry of entries) {
      const archive = files.byInode.get(entry.inode);
      if (!archive?.isCompressed || !(await copiedPart(archive, { file, entry: undefined }))) continue;
      archives.set(file, entry);
      break;
    }
  }
  return archives;
}

function unchangedGenerations(
  { entries }: FileListing,
  generations: readonly FileGeneration[],
): Map<FileGeneration, FileEntry> {
  const byStamp = new Map(entries.filter(({ isLive }) => !isLive).map((entry) => [entry.stamp, entry]));
  const unchanged = new Map<FileGeneration, FileEntry>();
  for (const generation of generations) {
    const { finishedStamp = '', copyOf, isHistory, lines, state } = generation.record;
    const entry = byStamp.get(finishedStamp);
    if (!entry || copyOf !== undefined || state === 'live') continue;
    if (isHistory && lines === 0 && entry.givenIndex !== undefined) continue;
    unchanged.set(generation, entry);
    byStamp.delete(finishedStamp);
  }
  return unchanged;
}

function namesOf({ entries, names }: FileListing): string {
  return [...entries.map((entry) => `${entry.inode} ${entry.path}`), ...names].sort().join('\n');
}
