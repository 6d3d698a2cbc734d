import { readlinkSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { hostFiles } from '../../tailer/file-system.js';
import type { FileSystem } from '../../tailer/file-system.js';
import { LogFile } from '../../tailer/log-file.js';
import type { LogFileOptions } from '../../tailer/log-file.js';

export const notAllowed = 'the configuration of this agent does not allow the pipeline to read it';

/** As `statfs` names them on Linux: ext4, XFS, Btrfs, ZFS, F2FS, tmpfs and OverlayFS. */
const localTypes = new Set([0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1, 0xf2f52010, 0x01021994, 0x794c7630]);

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
  try {
    // A link may have taken the place of the file, or of a directory above it, since the check. Linux says what is open.
    const opened = files === hostFiles ? (pathOf(link) ?? real) : real;
    if (opened !== real && !mayRead(opened)) throw new Error(notAllowed);
    if (!(await handle.stat()).isFile()) throw new Error('it is not a regular file');
  } catch (error) {
    await handle.close();
    throw error;
  }
  const isLocal = localTypes.has((await statfs(link).catch(() => undefined))?.type ?? 0);
  return LogFile.of(handle, { ...options, isLocal });
}
