import { constants, readlinkSync, realpathSync, statSync, type BigIntStats } from 'node:fs';
import { open, readdir, readlink, realpath, stat, statfs, type FileHandle } from 'node:fs/promises';
import { decodePath, encodePath } from './file-names.js';

/** The calls by which files are found and read. They behave and fail like those of `node:fs/promises`. */
export interface FileSystem {
  realpath(path: string): Promise<string>;
  readlink(path: string): Promise<string>;
  stat(path: string): Promise<BigIntStats>;
  readdir(path: string): Promise<string[]>;
  /** Opens a file for reading. */
  open(path: string): Promise<FileHandle>;
  /** Returns the path at which this process can watch a directory. If there is none, the directory is polled. */
  watchPath?(directory: string): Promise<string | undefined>;
}

/** The Linux `statfs` types of ext4, XFS, Btrfs, ZFS, F2FS, tmpfs and OverlayFS. */
const localTypes = new Set([0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1, 0xf2f52010, 0x01021994, 0x794c7630]);
/**
 * The paths last seen on a local disk, where a call cannot hang. Calls on them bypass the thread pool, which costs ten
 * times as much as the call itself.
 */
const localPaths = new Set<string>();
const isLocalByDevice = new Map<bigint, boolean>();
/** Both caches are cleared after this time, because paths disappear and device numbers are reused. */
const rememberMs = 10 * 60_000;
let forgetAtMs = 0;

/** @param path any path on `device` */
export async function isLocalDevice(device: bigint, path: string): Promise<boolean> {
  if (performance.now() > forgetAtMs) {
    forgetAtMs = performance.now() + rememberMs;
    localPaths.clear();
    isLocalByDevice.clear();
  }
  const known = isLocalByDevice.get(device);
  if (known !== undefined) return known;
  const type = (await statfs(encodePath(path)).catch(() => undefined))?.type;
  if (type !== undefined) isLocalByDevice.set(device, localTypes.has(type));
  return localTypes.has(type ?? 0);
}

export const hostFiles: FileSystem = {
  async realpath(path) {
    const at = encodePath(path);
    return decodePath(localPaths.has(path) ? realpathSync.native(at, 'latin1') : await realpath(at, 'latin1'));
  },
  async readlink(path) {
    const at = encodePath(path);
    return decodePath(localPaths.has(path) ? readlinkSync(at, 'latin1') : await readlink(at, 'latin1'));
  },
  async stat(path) {
    const at = encodePath(path);
    const stats = localPaths.has(path) ? statSync(at, { bigint: true }) : await stat(at, { bigint: true });
    if (await isLocalDevice(stats.dev, path)) localPaths.add(path);
    else localPaths.delete(path);
    return stats;
  },
  readdir: async (path) => (await readdir(encodePath(path), 'latin1')).map(decodePath),
  // A FIFO that has just taken the place of the file would block a thread until it has a writer.
  open: (path) => open(encodePath(path), constants.O_RDONLY | constants.O_NONBLOCK),
  watchPath: (directory) => Promise.resolve(directory),
};
