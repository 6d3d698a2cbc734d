/**
 * Reads and writes the files of the state directory. The server's disk port is not used, because it loads the storage
 * code.
 */
import { mkdir, open, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';

/** Writes are durable when they resolve. Writes to one file must not overlap. */
export interface StateFiles {
  /** Returns undefined if the file does not exist. */
  read(name: string): Promise<string | undefined>;
  /** Replaces the file atomically. */
  replace(name: string, text: string): Promise<void>;
  /** Appends to a file that `replace` created. A crash may leave only part of the text. */
  append(name: string, text: string): Promise<void>;
}

export function stateFilesIn(directory: string): StateFiles {
  return {
    read: (name) =>
      readFile(join(directory, name), 'utf8').catch((error: NodeJS.ErrnoException) => {
        if (error.code === 'ENOENT') return undefined;
        throw error;
      }),
    async replace(name, text) {
      const path = join(directory, name);
      await mkdir(directory, { recursive: true, mode: 0o700 });
      await writeAndSync(`${path}.new`, 'w', text);
      await rename(`${path}.new`, path);
      await writeAndSync(directory, 'r');
    },
    append: (name, text) => writeAndSync(join(directory, name), 'a', text),
  };
}

async function writeAndSync(path: string, flags: string, text?: string): Promise<void> {
  // The file is private because checkpoints hold parts of log lines.
  const file = await open(path, flags, 0o600);
  try {
    if (text !== undefined) await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
}
