/**
 * Manages the files that rotation leaves beside a log file: `FILE.TIME` until it is compressed, then `FILE.TIME.gz`.
 *
 * rotating-file-stream can compress and delete them too, but not on a full volume: its list of files is a file that it
 * rewrites, and a failed compression leaves a descriptor open. Here the directory is the only state, so every step can
 * be repeated.
 */
import { createReadStream, createWriteStream } from 'node:fs';
import { readdir, rename, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';

export const fileMode = 0o640;

const suffix = /^\.\d{8}T\d{6}\.\d{3}Z(\.gz(\.part)?)?$/;

export function rotatedName(file: string, timeMs: number): string {
  return `${file}.${new Date(timeMs).toISOString().replaceAll(/[-:]/g, '')}`;
}

/** Returns the oldest file first. */
async function rotatedFiles(file: string): Promise<string[]> {
  const base = path.basename(file);
  return (await readdir(path.dirname(file)))
    .filter((name) => name.startsWith(base) && suffix.test(name.slice(base.length)))
    .toSorted()
    .map((name) => path.join(path.dirname(file), name));
}

/** Compresses what is not compressed, and deletes the oldest files until the rest have at most `bytesMax`. */
export async function tidyRotated(file: string, bytesMax: number): Promise<void> {
  for (const rotated of await rotatedFiles(file)) {
    if (rotated.endsWith('.part')) await rm(rotated, { force: true });
    else if (!rotated.endsWith('.gz')) await compress(rotated);
  }
  let bytes = 0;
  for (const rotated of (await rotatedFiles(file)).reverse()) {
    bytes += (await stat(rotated)).size;
    if (bytes > bytesMax) await rm(rotated, { force: true });
  }
}

/** Without space for the copy, the file stays as it is until the next rotation. */
async function compress(rotated: string): Promise<void> {
  const part = `${rotated}.gz.part`;
  try {
    // Rotation by age also rotates a file without lines.
    if ((await stat(rotated)).size > 0) {
      await pipeline(createReadStream(rotated), createGzip(), createWriteStream(part, { mode: fileMode, flush: true }));
      await rename(part, `${rotated}.gz`);
    }
    await rm(rotated);
  } catch {
    await rm(part, { force: true });
  }
}

/** Frees space on a full volume, where new lines are worth more than the oldest. The newest rotated file is kept. */
export async function deleteOldest(file: string): Promise<void> {
  const [oldest, next] = await rotatedFiles(file);
  if (oldest !== undefined && next !== undefined) await rm(oldest, { force: true });
}
