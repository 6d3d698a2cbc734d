import { readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { Batch } from '../../../src/collect/tailer/batch.js';
import { CheckpointFile } from '../../../src/collect/tailer/checkpoints.js';
import { TakenOverError } from '../../../src/collect/tailer/events.js';
import type { TrackedFiles } from '../../../src/collect/tailer/tracker.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const at = (firstNumber: number) => ({ firstNumber, batch: new Batch(), files: {} as TrackedFiles });

/** Saves a checkpoint, and calls `meanwhile` when only its temporary file exists. */
async function saveWhile(meanwhile: (directory: string) => unknown) {
  const directory = await temporaryDirectory();
  const file = new CheckpointFile(directory, {});
  const isDue = async () => {
    await expect.poll(() => readdirSync(directory)).toHaveLength(1);
    await meanwhile(directory);
    return true;
  };
  await file.save(at(7), isDue());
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
  const saving = saveWhile(async (directory) => {
    const other = new CheckpointFile(directory, {});
    await other.prepare();
    await other.save(at(9));
  });
  await expect(saving).rejects.toThrow(TakenOverError);
});
