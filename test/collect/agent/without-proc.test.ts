/** The lock of the state directory on a system that has no /proc, such as macOS. */
import { existsSync } from 'node:fs';
import { mkdir, readdir } from 'node:fs/promises';
import path from 'node:path';
import { expect, test, vi } from 'vitest';
import { askStatus, openSocketDirectory, StatusSocket } from '../../../src/collect/agent/status/status-socket.js';
import type { StatusReport } from '../../../src/collect/agent/status/status.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

vi.mock(import('node:fs'), async (importOriginal) => {
  const fs = await importOriginal();
  return { ...fs, existsSync: (file) => !String(file).startsWith('/proc/') && fs.existsSync(file) };
});

async function directoryOf(characters: number, filler: string) {
  const directory = `${await temporaryDirectory()}/a`.padEnd(characters, filler);
  await mkdir(directory);
  return directory;
}

test.each([
  [79, 'a'],
  [80, 'a'],
  [98, 'a'],
  [250, 'a'],
  [79, '日'],
])('a directory of %i characters (%s) is locked, and answers for its agent', async (characters, filler) => {
  const directory = await directoryOf(characters, filler);
  const lock = () => StatusSocket.lock(directory, () => Promise.resolve({ name: 'first' } as StatusReport));
  const socket = await lock();
  await expect(lock()).rejects.toMatchObject({ reason: 'STATE_DIRECTORY_LOCKED' });
  expect(await askStatus(directory)).toEqual({ name: 'first' });

  const short = await openSocketDirectory(directory);
  const [name] = await readdir(short.path);
  expect(Buffer.byteLength(path.join(short.path, name!))).toBeLessThanOrEqual(103);
  await short.close();
  expect(existsSync(short.path)).toBe(short.path === directory);

  await socket.close();
  expect(await readdir(directory)).toEqual([]);
});
