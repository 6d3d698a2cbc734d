/** Content-defined chunking of index entries, so that a change moves only the chunk boundaries near it. */
import type { Crc32 } from '../../../lib/base/ports/environment.js';

/**
 * Ends a chunk after an entry with probability (entry size / average chunk size), decided by a hash of the entry's key.
 * It never cuts before a quarter of the average size, and always cuts at four times the average. Two writers whose
 * entries are equal from some point on choose the same boundaries after their next common boundary.
 */
export class KeyCuts {
  readonly #crc32: Crc32;
  readonly #averageBytes: number;

  constructor(crc32: Crc32, averageBytes: number) {
    this.#crc32 = crc32;
    this.#averageBytes = averageBytes;
  }

  /** @param chunkBytes size of the chunk including this entry */
  endsBehind(key: Uint8Array, entryBytes: number, chunkBytes: number): boolean {
    if (chunkBytes < this.#averageBytes / 4) return false;
    if (chunkBytes >= this.#averageBytes * 4) return true;
    return mixed(this.#crc32(key)) < (entryBytes / this.#averageBytes) * 0x1_0000_0000;
  }
}

/** MurmurHash3's finalizer. A CRC is linear, so neighbouring keys would otherwise have correlated values. */
function mixed(word: number): number {
  let hash = word | 0;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
