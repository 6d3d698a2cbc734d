import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';
import { expect } from 'vitest';
import { hasTrace } from '../../../cluster-sim/erasure/unpacked.js';
import type { Erasure } from '../../../src/lib/proto/generated/logboom/v1/erasures.js';
import { eventually } from '../../support/patience.js';
import type { Call } from '../groups/support.js';

export const untilDone = (call: Call, id: string | undefined): Promise<Erasure> =>
  eventually(async () => {
    const { erasures } = await call('ListErasures', { id });
    expect(erasures).toMatchObject([{ state: 'done', waitsFor: '' }]);
    return erasures[0]!;
  });

/** It looks into every zstd frame too. */
export async function filesWith(directory: string, text: string): Promise<string[]> {
  const found: string[] = [];
  for (const name of await readdir(directory, { recursive: true })) {
    const bytes = await readFile(path.join(directory, name)).catch(() => undefined);
    if (bytes !== undefined && hasTrace(bytes, text)) found.push(name);
  }
  return found;
}
