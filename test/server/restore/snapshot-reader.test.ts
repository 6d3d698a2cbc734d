import { expect, test } from 'vitest';
import { readSnapshotStreams } from '../../../src/server/restore/snapshot-reader.js';
import { append, filled, TestRepository } from '../../core/snapshot/support.js';

test('streams that lie in many chunks are read as they were, without the records of the others', async () => {
  const { log, stored } = await filled(0);
  for (const name of ['b', 'empty']) log.create(name);
  for (const round of [0, 1, 2]) {
    await log.mustAppend('b', [`first of ${round}`, `second of ${round}`]);
    await append(log, stored, 40);
  }
  const repository = new TestRepository();
  const archive = await repository.archive();
  const { manifest } = await stored.write(archive);
  expect(manifest.chunks.filter(({ kind }) => kind === 'index').length).toBeGreaterThan(5);

  const before = repository.store.operations.length;
  const found = await readSnapshotStreams(archive, manifest, new AbortController().signal);
  expect(found.streams).toEqual([...stored.machine.streams()]);
  const texts: string[] = [];
  for await (const payload of found.payloadsOf(log.view('b'))) texts.push(Buffer.from(payload).toString());
  expect(texts).toEqual([0, 1, 2].map((round) => expect.stringContaining(`second of ${round}`) as string));
  expect(repository.store.operations.length - before).toBeLessThan(manifest.chunks.length / 2);
});
