import { cpSync, readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { CheckpointFile, SavedLines } from '../../../src/collect/tailer/checkpoints.js';
import { TakenOverError } from '../../../src/collect/tailer/common/events.js';
import type { TrackedFiles } from '../../../src/collect/tailer/tracking/tracker.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const at = (firstNumber: number) => ({ firstNumber, lines: new SavedLines(), files: {} as TrackedFiles });

/** Saves a checkpoint, and calls `meanwhile` when only its temporary file exists. */
async function saveWhile(meanwhile: (directory: string) => unknown) {
  const directory = await temporaryDirectory();
  const file = new CheckpointFile(directory, {});
  const saving = file.save(at(7));
  // Blocking this thread holds the save up after its first step, which another thread does.
  while (readdirSync(directory).length === 0);
  meanwhile(directory);
  await saving;
  return file.load();
}

test('a checkpoint whose temporary file is cleaned away is written again', async () => {
  const saved = await saveWhile((directory) => rmSync(path.join(directory, readdirSync(directory)[0]!)));
  expect(saved?.firstNumber).toBe(7);
});

test('a state directory that is deleted during a save is not taken for another process', async () => {
  const saving = saveWhile((directory) => rmSync(directory, { recursive: true }));
  await expect(saving).rejects.toMatchObject({ code: 'ENOENT' });
});

test('a process that saves meanwhile takes over', async () => {
  const other = await temporaryDirectory();
  await new CheckpointFile(other, {}).save(at(9));
  const saving = saveWhile((directory) => cpSync(other, directory, { recursive: true }));
  await expect(saving).rejects.toThrow(TakenOverError);
});
