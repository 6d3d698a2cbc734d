/** Caches the directories that a worker has read. Decoding them again would take half the time of a search for an id. */
import type { Directory } from './directory.js';

/** The directories of this many blocks take about 14 MB, and describe some 12 GB of text. */
const blocksMax = 40_000;
/** A directory's other parts take as much memory as this many blocks do. */
const blocksBeside = 40;

/** The directories by path, least recently used first. */
const cached = new Map<string, { readonly crc: number; readonly directory: Directory; readonly blocks: number }>();
let blocks = 0;

/** @param crc the directory's checksum from the file's trailer */
export function cachedDirectory(path: string, crc: number, read: () => Directory): Directory {
  let entry = cached.get(path);
  forgetDirectory(path);
  if (entry?.crc !== crc) {
    const directory = read();
    entry = {
      crc,
      directory,
      blocks: directory.groups.reduce((sum, group) => sum + group.blocks.length, blocksBeside),
    };
  }
  cached.set(path, entry);
  for (blocks += entry.blocks; blocks > blocksMax;) forgetDirectory(cached.keys().next().value as string);
  return entry.directory;
}

export function forgetDirectory(path: string): void {
  blocks -= cached.get(path)?.blocks ?? 0;
  cached.delete(path);
}
