/** A directory tree as one small file: gzip of a MessagePack list. It needs no `tar`, and keeps no owners or times. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { pack, unpack } from 'msgpackr';

/** A relative path and the bytes of that file; null for a directory. */
export type Entry = readonly [name: string, content: Buffer | null];

export function entriesOf(directory: string): Entry[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .map((entry): Entry => {
      const file = path.join(entry.parentPath, entry.name);
      return [path.relative(directory, file), entry.isDirectory() ? null : readFileSync(file)];
    })
    .toSorted(([left], [right]) => (left < right ? -1 : 1));
}

export function writeArchive(file: string, entries: readonly Entry[]): void {
  writeFileSync(file, gzipSync(pack(entries), { level: 9 }));
}

export function extractArchive(file: string, directory: string): void {
  mkdirSync(directory, { recursive: true });
  for (const [name, content] of unpack(gunzipSync(readFileSync(file))) as Entry[]) {
    if (content === null) mkdirSync(path.join(directory, name));
    else writeFileSync(path.join(directory, name), content);
  }
}
