/** Caches the directories that a worker has read. Decoding them again would take half the time of a search for an id. */
import type { Directory } from './directory.js';
import { cacheBytesMax } from './part-cache.js';
import { ScanCache } from './scan-cache.js';

/** The approximate memory of a directory: a fixed part, and a part for each block. */
const directoryBytes = { fixed: 19_000, block: 390 };

const cached = new ScanCache<string, { readonly crc: number; readonly directory: Directory }>(cacheBytesMax);

/** @param crc the directory's checksum from the file's trailer */
export function cachedDirectory(path: string, crc: number, read: () => Directory): Directory {
  const entry = cached.get(path);
  if (entry?.crc === crc) return entry.directory;
  cached.delete(path);
  const directory = read();
  const blocks = directory.groups.reduce((sum, group) => sum + group.blocks.length, 0);
  cached.offer(path, { crc, directory }, directoryBytes.fixed + directoryBytes.block * blocks);
  return directory;
}

export function forgetDirectory(path: string): void {
  cached.delete(path);
}
