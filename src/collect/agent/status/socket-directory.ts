/** A Unix socket's path is limited to about 100 bytes, so the sockets of a deep directory need a shorter path to it. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { open, rm, symlink } from 'node:fs/promises';
import path from 'node:path';

/** macOS allows 103 bytes, of which the socket's own name takes 24. */
const directoryBytesMax = 79;

export interface SocketDirectory {
  /** This path leads to the directory until `close` is called. */
  readonly path: string;
  close(): Promise<void>;
}

/** @throws Error with the code ENOENT if the directory does not exist */
export async function openSocketDirectory(directory: string): Promise<SocketDirectory> {
  const handle = await open(directory);
  const throughProc = `/proc/self/fd/${handle.fd}`;
  if (existsSync(throughProc)) return { path: throughProc, close: () => handle.close() };
  await handle.close();

  if (Buffer.byteLength(directory) <= directoryBytesMax) return { path: directory, close: () => Promise.resolve() };
  // The link is in /tmp, because the path in TMPDIR can be too long as well.
  const link = `/tmp/logboom-${randomBytes(12).toString('hex')}`;
  await symlink(path.resolve(directory), link);
  return { path: link, close: () => rm(link, { force: true }) };
}
