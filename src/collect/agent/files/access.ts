import { readlinkSync } from 'node:fs';
import { hostFiles, isLocalDevice } from '../../tailer/file-system.js';
import type { FileSystem } from '../../tailer/file-system.js';
import { LogFile } from '../../tailer/log-file.js';
import type { LogFileOptions } from '../../tailer/log-file.js';

export const notAllowed = 'the configuration of this agent does not allow the pipeline to read it';

/** The path of an open file, where the system tells. */
function pathOf(link: string): string | undefined {
  try {
    return readlinkSync(link).replace(/ \(deleted\)$/, '');
  } catch {
    return undefined;
  }
}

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
  const link = `/proc/self/fd/${handle.fd}`;
  let isLocal: boolean;
  try {
    // A link may have taken the place of the file, or of a directory above it, since the check. Linux says what is open.
    const opened = files === hostFiles ? (pathOf(link) ?? real) : real;
    if (opened !== real && !mayRead(opened)) throw new Error(notAllowed);
    const stats = await handle.stat({ bigint: true });
    if (!stats.isFile()) throw new Error('it is not a regular file');
    isLocal = await isLocalDevice(stats.dev, link);
  } catch (error) {
    await handle.close();
    throw error;
  }
  return LogFile.of(handle, { ...options, isLocal });
}
