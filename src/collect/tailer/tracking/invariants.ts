import { assert } from '../../../lib/base/assert.js';
import type { FileGeneration } from './generation.js';
import type { TailedFile } from '../common/tailed-file.js';

/** Checks the invariants after every scan. A violation would skip or repeat lines, so it must not reach a checkpoint. */
export function assertGenerations(
  generations: readonly FileGeneration[],
  openFiles: ReadonlyMap<string, TailedFile>,
): void {
  const records = new Map(generations.map(({ record }) => [record.id, record]));
  assert(records.size === generations.length, () => `${generations.length} generations have ${records.size} ids`);
  const taken = new Set<TailedFile>();
  for (const { record, file, entry } of generations) {
    const { id, path, state, copyOf, position, inode } = record;
    const name = (): string => `the ${state} generation ${id} of ${path}`;
    if (copyOf !== undefined)
      assert(
        copyOf !== id && (records.get(copyOf)?.state ?? 'missing') !== 'missing',
        () => `${name()} is skipped as a copy of ${copyOf}, which nobody reads`,
      );
    assert(state !== 'missing' || (!file && !entry), () => `${name()} has a file`);
    assert(!entry || entry.isLive === (state === 'live'), () => `${name()} is at ${entry?.path}`);
    assert(position.offset > 0 || record.lines === 0, () => `${name()} has ${record.lines} lines in no bytes`);
    if (!file) continue;
    assert(!taken.has(file), () => `${name()} shares its file with another`);
    assert(openFiles.get(inode) === file, () => `${name()} has the inode ${inode}, and reads ${file.facts.inode}`);
    taken.add(file);
  }
}
