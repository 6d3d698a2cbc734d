/** Deletions and declared losses follow from an unusable object, so one bad transfer must not make it so. */
import { expect, test, vi } from 'vitest';
import {
  readIndexEntries,
  readRecordsEntries,
  type Manifest,
  type PartitionArchive,
} from '../../../../src/core/snapshot/index.js';
import { flip, History } from '../history.js';
import { reasonOf } from '../support.js';

const { signal } = new AbortController();
const recordsChunkOf = ({ chunks }: Manifest) => chunks.find((chunk) => chunk.kind === 'records')!;

type Read = (archive: PartitionArchive, written: { name: string; manifest: Manifest }) => Promise<unknown>;

test.each<[string, Read]>([
  ['a manifest', (archive, { name }) => archive.read(name)],
  ['a confirmation', (archive, { name, manifest }) => archive.requireConfirmed(manifest, name)],
  ['an index chunk', (archive, { manifest }) => readIndexEntries(archive, manifest)],
  ['a records chunk', (archive, { manifest }) => readRecordsEntries(archive, recordsChunkOf(manifest), signal)],
])('%s is corrupt only after two bad reads', async (_what, read) => {
  const history = await History.of(1);
  const archive = await history.repository.archive();
  const written = await history.write(archive);
  const expected = await read(archive, written);
  const get = history.store.get.bind(history.store);
  const garbled: typeof get = async (name, options) => flip(await get(name, options));

  const spy = vi.spyOn(history.store, 'get').mockImplementationOnce(garbled);
  expect(await read(archive, written)).toEqual(expected);
  spy.mockImplementationOnce(garbled).mockImplementationOnce(garbled);
  expect(await reasonOf(read(archive, written))).toBe('SNAPSHOT_CORRUPT');
});
