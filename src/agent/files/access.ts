import { readlink } from 'node:fs/promises';
import { hostFiles } from '../../tailer/file-system.js';
import type { FileSystem } from '../../tailer/file-system.js';
import { LogFile } from '../../tailer/log-file.js';
import type { LogFileOptions } from '../../tailer/log-file.js';

export const notAllowed = 'the configuration of this agent does not allow the pipeline to read it';

/** Opens a regular file, if its real path is allowed. */
export async function openAllowed(
  files: FileSystem,
  at: string,
  mayRead: (realPath: string) => boolean,
  options: LogFileOptions,
): Promise<LogFile> {
  const real = await files.realpath(at);
  if (!mayRead(real)) throw new Error(notAllowed);
  const handle = await files.open(real);
  try {
    // A link may have taken the place of the file, or of a directory above it, since the check. Linux says what is open.
    const opened = files === hostFiles ? await readlink(`/proc/self/fd/${handle.fd}`).catch(() => real) : real;
    if (opened !== real && !mayRead(opened.replace(/ \(deleted\)$/, ''))) throw new Error(notAllowed);
    if (!(await handle.stat()).isFile()) throw new Error('it is not a regular file');
  } catch (error) {
    await handle.close();
    throw error;
  }
  return LogFile.of(handle, options);
}
