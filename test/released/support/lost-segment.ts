import { rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { entriesOf } from './archive.js';

/**
 * Deletes a segment's file in partition 1 and its objects, so that it can be declared lost. The log must be trimmed beyond it.
 * Returns a function that puts the objects back, which mends the older snapshots.
 */
export async function loseSegment(client: LogboomClient, file: string, repository: string): Promise<() => void> {
  const id = Number.parseInt(path.basename(file));
  const objects = entriesOf(repository).filter(([name]) => name.includes(`/1/segments/${id}-`));
  // The node builds the file again for as long as its state store has the batches.
  const removeAndExamine = (): Promise<unknown> => {
    for (const [name] of objects) rmSync(path.join(repository, name), { force: true });
    rmSync(file, { force: true });
    return client.cluster.giveUpSegments(1, { dryRun: true });
  };
  await expect.poll(removeAndExamine).toMatchObject({ givenUp: [{ id }] });
  return () => {
    for (const [name, content] of objects) writeFileSync(path.join(repository, name), content!);
  };
}
