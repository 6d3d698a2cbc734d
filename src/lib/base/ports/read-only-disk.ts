import type { Disk, DiskFile } from './disk.js';

const skip = (): Promise<void> => Promise.resolve();
const refuse = (path: string): Promise<never> => Promise.reject(new Error(`${path} may only be read`));

/**
 * Returns a view that changes nothing on the disk. Code that loads files also syncs them and tidies up after a crash, so
 * those steps are skipped. Creating or moving anything fails.
 */
export function withoutWrites(disk: Disk): Disk {
  return {
    open: async (path) => fileWithoutWrites(await disk.open(path, 'read')),
    readFile: (path) => disk.readFile(path),
    list: (path) => disk.list(path),
    entries: (path) => disk.entries(path),
    exists: (path) => disk.exists(path),
    status: (path) => disk.status(path),
    freeBytes: (path) => disk.freeBytes(path),
    totalBytes: (path) => disk.totalBytes(path),
    removeFile: skip,
    removeTree: skip,
    syncDirectory: skip,
    makeDirectory: refuse,
    rename: refuse,
    link: refuse,
    lock: refuse,
  };
}

function fileWithoutWrites(file: DiskFile): DiskFile {
  return {
    path: file.path,
    read: (target, position) => file.read(target, position),
    sizeBytes: () => file.sizeBytes(),
    close: () => file.close(),
    write: skip,
    writeDurably: skip,
    datasync: skip,
    truncate: skip,
    reserve: () => refuse(file.path),
  };
}
