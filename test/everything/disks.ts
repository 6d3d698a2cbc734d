/**
 * Measures the disk of a node that gets killed. Its databases keep deleted values until a compaction, which each restart puts off, or
 * until a bootstrap. So their size at any moment is a matter of chance, while the size that they return to is not.
 */
import { readdirSync, statSync } from 'node:fs';
import path from 'node:path';

/** Bytes by the path within a data directory. */
export type Listing = ReadonlyMap<string, number>;

export const coldCacheBytes = 2 * 2 ** 20;

const databaseFile = /^(partitions\/\d+\/(?:records|index))\/(?:\d+\.(?:ldb|log)|LOG|LOG\.old|MANIFEST-\d+)$/;

/** The WAL is left out, because it has a level of its own. */
export function listingOf(directory: string): Listing {
  return new Map(
    readdirSync(directory, { recursive: true, encoding: 'utf8' })
      .filter((name) => !name.split(path.sep).includes('wal'))
      .map((name) => [name, 512 * (statSync(path.join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0)]),
  );
}

export class DiskFloor {
  readonly #windowMs: number;
  #recent: { readonly atMs: number; readonly databases: ReadonlyMap<string, number> }[] = [];

  constructor(lengthMs: number) {
    this.#windowMs = lengthMs / 3;
  }

  /**
   * A database counts with its smallest size during the preceding third of a run's length, so a leak in it shows that much later.
   * The cache counts beyond its limit, because it fills only while its node is read. Every other file counts in full and at once.
   */
  measure(atMs: number, listing: Listing): number {
    const databases = new Map<string, number>();
    let [bytes, cachedBytes] = [0, 0];
    for (const [name, size] of listing) {
      const database = databaseFile.exec(name)?.[1];
      if (database !== undefined) databases.set(database, (databases.get(database) ?? 0) + size);
      else if (name.startsWith('cold-cache/')) cachedBytes += size;
      else bytes += size;
    }
    this.#recent = [...this.#recent.filter((each) => each.atMs > atMs - this.#windowMs), { atMs, databases }];
    // A database is absent for a moment of a bootstrap, which says nothing about its size.
    for (const name of databases.keys())
      bytes += Math.min(...this.#recent.map((each) => each.databases.get(name) ?? Infinity));
    return bytes + Math.max(0, cachedBytes - coldCacheBytes);
  }
}
