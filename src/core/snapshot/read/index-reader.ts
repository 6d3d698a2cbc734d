import type { IndexEntry } from '../../../lib/base/state-machine.js';
import type { ObjectOptions } from '../../object-store/types.js';
import type { RecordsEntry } from '../../state-store/index.js';
import { withSecondRead, type ArchivedObjects } from './archived-objects.js';
import { Bandwidth } from '../common/bandwidth.js';
import { hexOf, indexEntriesOf, recordsEntriesOf } from '../format/chunk.js';
import { fetchChunk } from './chunk-source.js';
import { indexChunksOf } from '../format/manifest.js';
import type { Manifest, RecordsChunk } from '../common/types.js';

/**
 * Reads the live index entries of a snapshot, by key, without restoring it. All are held in memory, so the state must
 * be small.
 *
 * @throws LogboomError SNAPSHOT_CORRUPT, REPOSITORY_UNAVAILABLE, REPOSITORY_REFUSED
 */
export async function readIndexEntries(
  archive: ArchivedObjects,
  manifest: Pick<Manifest, 'chunks'>,
  { signal = new AbortController().signal }: ObjectOptions = {},
): Promise<IndexEntry[]> {
  const bandwidth = new Bandwidth(archive.tools.clock, undefined);
  const entries: IndexEntry[] = [];
  for (const chunk of indexChunksOf(manifest.chunks)) {
    const object = `${archive.prefixes.chunks}${chunk.name}`;
    const content = await withSecondRead(() => fetchChunk(archive, chunk, bandwidth, signal));
    entries.push(...indexEntriesOf(object, chunk, content));
  }
  return entries;
}

/**
 * Returns the value of the first key from `key` on that begins with the same byte. It reads one chunk.
 *
 * @throws LogboomError as {@link readIndexEntries} does
 */
export async function readIndexValue(
  archive: ArchivedObjects,
  manifest: Pick<Manifest, 'chunks'>,
  key: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array | undefined> {
  const hex = hexOf(key);
  const chunks = indexChunksOf(manifest.chunks)
    .filter((chunk) => hex <= chunk.lastKeyHex)
    .slice(0, 1);
  const entries = await readIndexEntries(archive, { chunks }, { signal });
  return entries.find((entry) => entry.key[0] === key[0] && Buffer.compare(entry.key, key) >= 0)?.value;
}

/** @throws LogboomError as {@link readIndexEntries} does */
export async function readRecordsEntries(
  archive: ArchivedObjects,
  chunk: RecordsChunk,
  signal: AbortSignal,
): Promise<RecordsEntry[]> {
  const bandwidth = new Bandwidth(archive.tools.clock, undefined);
  const content = await withSecondRead(() => fetchChunk(archive, chunk, bandwidth, signal));
  return recordsEntriesOf(archive.objectOf(chunk), chunk, content);
}
