import { readdir, readFile } from 'node:fs/promises';
import { join, relative } from 'node:path';

/** The files below a directory that contain the text as it is. Files may vanish during the search. */
export async function filesHolding(directory: string, text: string): Promise<string[]> {
  const found: string[] = [];
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    // Closing a lock file would release this process's lock on it.
    if (!entry.isFile() || entry.name === 'LOCK') continue;
    const bytes = await readFile(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error;
    });
    if (bytes?.includes(text) === true) found.push(relative(directory, path));
  }
  return found;
}
