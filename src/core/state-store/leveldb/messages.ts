/** The file `LOG`, in which LevelDB describes its work. */
import type { Disk } from '../../../lib/base/ports/disk.js';

/** Only the end of `LOG` is read, because its length grows as long as the database is open. */
const loggedBytesMax = 64 * 1024;

/** Returns the last error in LevelDB's newest messages. LevelDB reports the cause of a background error nowhere else. */
export async function lastLoggedError(disk: Disk, path: string): Promise<string> {
  try {
    const lines = (await readEnd(disk, `${path}/LOG`, loggedBytesMax)).toString().replaceAll('\0', '').split('\n');
    const line = lines.findLast((candidate) => /error/i.test(candidate));
    return line === undefined ? '' : `; LevelDB says: ${line}`;
  } catch {
    return '';
  }
}

async function readEnd(disk: Disk, path: string, bytesMax: number): Promise<Buffer> {
  const file = await disk.open(path, 'read');
  try {
    const sizeBytes = await file.sizeBytes();
    const end = Buffer.alloc(Math.min(sizeBytes, bytesMax));
    return end.subarray(0, await file.read(end, sizeBytes - end.length));
  } finally {
    await file.close();
  }
}

/**
 * Frees the space of the messages, which LevelDB keeps until it is opened again. It goes on writing at its old offset, so the file
 * then begins with a hole.
 */
export async function dropMessages(disk: Disk, path: string): Promise<void> {
  try {
    const file = await disk.open(`${path}/LOG`, 'read-write');
    await file.truncate(0).finally(() => file.close());
  } catch {
    // No data depends on this file, and the next attempt frees the same space.
  }
}
