import { readlinkSync } from 'node:fs';
import { decodePath } from '../../tailer/common/file-names.js';
import { hostFiles, isLocalDevice, type FileSystem } from '../../tailer/common/file-system.js';
import { TailedFile, type TailedFileOptions } from '../../tailer/common/tailed-file.js';

export const notAllowedMessage = 'the configuration of this agent does not allow the pipeline to read it';

/** Returns the path of an open file, on systems that report it. */
function pathOf(link: string): string | undefined {
  try {
    return decodePath(readlinkSync(link, 'latin1')).replace(/ \(deleted\)$/, '');
  } catch {
    return undefined;
  }
}

/** Opens a regular file, if its real path is allowed. */
export async function openAllowed(
  files: FileSystem,
  at: string,
  mayRead: (realPath: string) => boolean,
  options: TailedFileOptions,
): Promise<TailedFile> {
  const real = await files.realpath(at);
  if (!mayRead(real)) throw new Error(notAllowedMessage);
  const handle = await files.open(real);
  const link = `/proc/self/fd/${handle.fd}`;
  let isLocal: boolean;
  try {
    // A link may have taken the place of the file, or of a directory above it, since the check. Linux reports which
    // file is open.
    const opened = files === hostFiles ? (pathOf(link) ?? real) : real;
    if (opened !== real && !mayRead(opened)) throw new Error(notAllowedMessage);
    const stats = await handle.stat({ bigint: true });
    if (!stats.isFile()) throw new Error('it is not a regular file');
    isLocal = await isLocalDevice(stats.dev, link);
  } catch (error) {
    await handle.close();
    throw error;
  }
  return TailedFile.of(handle, { ...options, isLocal });
}

/** Returns false if an archive's content begins differently from the file that it is named after. */
export async function mayBeArchiveOf(
  files: FileSystem,
  archive: string,
  original: string,
  mayRead: (realPath: string) => boolean,
): Promise<boolean> {
  const headOf = async (at: string): Promise<Buffer> => {
    const file = await openAllowed(files, at, mayRead, { mayDecompress: true });
    // An archive that has just been begun is too short to show its format.
    return (file.isCompressed || at === original ? file.head() : Promise.resolve(Buffer.alloc(0))).finally(() =>
      file.close(),
    );
  };
  try {
    const head = await headOf(archive);
    return head.equals((await headOf(original)).subarray(0, head.length));
  } catch {
    // A compressor denies other users access to its output until that is complete.
    return true;
  }
}
