import { lstat, readdir, readlink, stat } from 'node:fs/promises';
import { factsOf } from './paths.js';

/** One search through all processes serves every file for this long. */
const validMs = 10_000;
const writePermission = 0o200;

let latest: { readonly atMs: number; readonly inodes: Promise<Set<string>> } | undefined;

/**
 * Whether a process has a deleted file open for writing. Closing it would then free no space, and lose the lines to come. Only Linux
 * tells, and only of the processes that this one may inspect.
 *
 * @param deletedAtMs a time of `performance.now()` by which the file was deleted
 */
export async function hasWriter(inode: string, deletedAtMs: number): Promise<boolean> {
  const atMs = performance.now();
  if (!latest || latest.atMs < Math.max(deletedAtMs, atMs - validMs)) latest = { atMs, inodes: writtenInodes() };
  return (await latest.inodes).has(inode);
}

async function writtenInodes(): Promise<Set<string>> {
  const inodes = new Set<string>();
  const inspect = async (link: string): Promise<void> => {
    // The permissions of the link are the mode in which the file is open.
    if ((await readlink(link)).endsWith(' (deleted)') && (await lstat(link)).mode & writePermission)
      inodes.add(factsOf(await stat(link, { bigint: true })).inode);
  };
  const namesIn = (directory: string): Promise<string[]> => readdir(directory).catch(() => []);
  for (const id of (await namesIn('/proc')).filter((name) => /^\d+$/.test(name)))
    for (const descriptor of await namesIn(`/proc/${id}/fd`))
      // Descriptors come and go during the search.
      await inspect(`/proc/${id}/fd/${descriptor}`).catch(() => {});
  return inodes;
}
