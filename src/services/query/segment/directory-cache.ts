/** Caches the directories that a worker has read. Decoding them again would take half the time of a search for an id. */
import { LruCache } from '../../../lib/base/caching/lru-cache.js';
import type { Directory } from './directory.js';

/** This holds the directories of about 40,000 blocks, which describe some 12 GB of text. */
const bytesMax = 14_000_000;
/** The approximate memory of a directory: a fixed part, and a part for each block. */
const directoryBytes = { fixed: 14_000, block: 350 };

const cached = new LruCache<{ readonly crc: number; readonly directory: Directory }>(bytesMax);

/** @param crc the directory's checksum from the file's trailer */
export function cachedDirectory(path: string, crc: number, read: () => Directory): Directory {
  const entry = cached.get(path);
  if (entry?.crc === crc) return entry.directory;
  cached.delete(path);
  const directory = read();
  const blocks = directory.groups.reduce((sum, group) => sum + group.blocks.length, 0);
  cached.set(path, { crc, directory }, directoryBytes.fixed + directoryBytes.block * blocks);
  return directory;
}

export function forgetDirectory(path: string): void {
  cached.delete(path);
}
