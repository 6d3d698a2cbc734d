/** Snapshots and their collection, where no replica has the files of the segments. */
import { expect, test, vi } from 'vitest';
import {
  CollectionMemory,
  removeDamaged,
  verifyArchive,
  type PartitionArchive,
} from '../../../../src/core/snapshot/index.js';
import { updateStreamCommand } from '../../../../src/core/streams/index.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { fileOf, flip, History } from '../history.js';
import { graceMs, reasonOf, TestRepository } from '../support.js';

const { signal } = new AbortController();
const tiered = { localBytes: 1 };

/** Neither a peer nor the repository gives a file. */
const writeWithoutFiles = (history: History, archive: PartitionArchive, more = {}) =>
  history.write(archive, {
    remoteLsn: history.log.log.length,
    hasFile: () => false,
    loadSegment: () => Promise.reject(new LogboomError('SEGMENT_UNAVAILABLE', 'nobody answers')),
    ...more,
  });

/** Answers the ids of the segments that were found damaged. */
async function collectAll({ repository }: History, archive: PartitionArchive, archived: string): Promise<number[]> {
  const memory = new CollectionMemory();
  const damaged = new Set<number>();
  for (let run = 0; run < 8; run++, repository.clock.aheadMs += graceMs / 2)
    for (const id of (await archive.collect(memory, { keep: 1, graceMs, archived })).damagedSegments) damaged.add(id);
  return [...damaged];
}

test('the segments stay while the archived manifest is lost and no snapshot takes its place', async () => {
  const history = await History.of(1, tiered);
  const archive = await history.repository.archive();
  await history.write(archive);
  await history.seal(2);
  const { name } = await history.write(archive);
  history.store.objects.delete(archive.prefixes.manifests + name);
  await collectAll(history, archive, name);
  expect(history.objects).toHaveLength(3);
});

test('a segment whose object is there is not called missing because it cannot be read just now', async () => {
  const history = await History.of(1, tiered);
  const archive = await history.repository.archive();
  await history.write(archive);
  await history.seal(1);
  const { name } = await history.write(archive);
  history.store.objects.delete(archive.prefixes.manifests + name);
  await history.seal(0);
  await expect(writeWithoutFiles(history, await history.repository.archive(2))).rejects.toThrow(/^nobody answers$/);
});

test('the first snapshot of a fork calls no segment absent that the earlier history gives at the second attempt', async () => {
  const history = await History.of(2, tiered);
  const onAbsent = vi.fn();
  const { manifest } = await writeWithoutFiles(history, await history.repository.archive(), {
    loadFromBeforeFork: async ({ id }: { id: number }) => fileOf(id),
    onAbsent,
  });
  expect(manifest.segments).toMatchObject([{ place: 'remote' }, { place: 'remote' }]);
  expect(history.objects).toHaveLength(2);
  expect(onAbsent).not.toHaveBeenCalled();
});

test('a copy of a missing segment stays, whatever its name, until a snapshot takes it up', async () => {
  const history = await History.of(1, tiered);
  const archive = await history.repository.archive();
  await history.write(archive);
  const [object] = history.objects as [string];
  const stored = history.store.objects.get(object)!;
  history.store.objects.delete(object);
  await history.seal(0);
  const { name, manifest } = await writeWithoutFiles(history, archive);
  expect(manifest.segments).toMatchObject([{ place: 'missing' }]);
  const other = object.replace(/-[0-9a-f]+(\.\w+)?$/, (ending) => ending.replace(/(?<=^-[0-9a-f]*)[0-9a-f]/g, '0'));
  history.store.objects.set(other, stored);
  await collectAll(history, archive, name);
  expect(history.objects).toEqual([other]);
});

/** A segment with the object that its snapshot names, and a sound one that no snapshot names. */
async function withSpareObject() {
  const history = await History.of(1, tiered);
  const archive = await history.repository.archive();
  const { name, manifest } = await history.write(archive);
  const [named] = history.objects as [string];
  const spare = named.replace(/[0-9a-f]+$/, (ending) => '0'.repeat(ending.length));
  history.store.objects.set(spare, { ...history.store.objects.get(named)! });
  return { history, archive, archived: name, segment: manifest.segments[0]!, named, spare };
}

test('a spare object stays while the named one is damaged, and goes after the repair', async () => {
  const { history, archive, archived, segment, named, spare } = await withSpareObject();
  history.store.tamper(named, flip);
  const damaged = await collectAll(history, archive, archived);
  expect(history.objects.toSorted()).toEqual([spare, named]);
  expect(damaged).toEqual([segment.id]);
  await archive.repairSegment(segment, fileOf(segment.id), signal);
  expect([await collectAll(history, archive, archived), history.objects]).toEqual([[], [named]]);
});

test('a spare object stays while the named one cannot be read', async () => {
  const { history, archive, archived, segment, named } = await withSpareObject();
  history.store.intercept = ({ kind, name }) => (kind === 'get' && name === named ? 'fail' : undefined);
  expect(await collectAll(history, archive, archived)).toEqual([segment.id]);
  expect(history.objects).toHaveLength(2);
});

test('a run reads for a limited time, and an object that is slow to fail keeps no other spare', async () => {
  const history = await History.of(3, tiered);
  const { repository, store } = history;
  const archive = await repository.archive();
  const { name: archived } = await history.write(archive);
  const named = history.objects;
  const spares = named.map((name) => name.replace(/[0-9a-f]+$/, (ending) => '0'.repeat(ending.length)));
  for (const [at, spare] of spares.entries()) store.objects.set(spare, { ...store.objects.get(named[at]!)! });
  let read = new Set<string>();
  store.intercept = ({ kind, name }) => {
    if (kind !== 'get' || !named.includes(name)) return undefined;
    if (!read.has(name)) repository.clock.aheadMs += 30_000;
    read.add(name);
    return name === named[0] ? 'fail' : undefined;
  };
  const memory = new CollectionMemory();
  const hourMs = 3_600_000;
  for (let run = 0; run < 12; run++, repository.clock.aheadMs += hourMs / 4) {
    read = new Set();
    await archive.collect(memory, { keep: 1, graceMs: hourMs, archived });
    expect(read.size).toBeLessThanOrEqual(1);
  }
  expect(history.objects.toSorted()).toEqual([spares[0], ...named].toSorted());
});

test('all objects of a retired segment go, although the named one is damaged', async () => {
  const { history, archive, named } = await withSpareObject();
  history.store.tamper(named, flip);
  await history.deleteStream();
  await collectAll(history, archive, (await writeWithoutFiles(history, archive)).name);
  expect(history.objects).toEqual([]);
});

test('a cluster that returns to its former repository does not call missing what it has left only in the other', async () => {
  const history = await History.of(1, tiered);
  const former = await history.repository.archive();
  await history.write(former);
  await history.seal(1);
  await history.write(await new TestRepository().archive(2));
  await history.seal(0);
  await expect(writeWithoutFiles(history, former)).rejects.toThrow('"Moving the repository"');
});

test('every manifest that is listed during a collection can be read with all its segments', async () => {
  const history = await History.of(3, tiered);
  const { repository, store } = history;
  const archive = await repository.archive();
  await history.write(archive);
  await history.deleteStream();
  const { name: archived } = await writeWithoutFiles(history, archive);
  const reader = await repository.archive(2);
  const problems: unknown[] = [];
  let reads = 0;
  const readAll = async (): Promise<void> => {
    for (const { name } of await reader.manifests()) {
      for (const segment of (await reader.readBack(name)).segments) {
        expect(Buffer.from(await reader.readSegment(segment, signal))).toEqual(fileOf(segment.id));
        reads += 1;
      }
    }
  };
  store.intercept = async ({ kind }) => void (kind === 'delete' && problems.push(await reasonOf(readAll())));
  await collectAll(history, archive, archived);
  expect([new Set(problems), reads > 0, history.objects]).toEqual([new Set([undefined]), true, []]);
});

test('removing what is damaged spares a segment that may be the only copy', async () => {
  const history = await History.of(1, tiered);
  const archive = await history.repository.archive();
  await history.write(archive);
  const [object] = history.objects as [string];
  const stored = history.store.objects.get(object)!;
  history.store.objects.set(object, { ...stored, bytes: flip(stored.bytes) });
  const { damaged } = await verifyArchive(archive);
  expect(damaged).toMatchObject([{ object, mayBeOnlyCopy: true }]);
  expect([await removeDamaged(archive, damaged), history.objects]).toEqual([[], [object]]);
});

test('it also spares one that has left the disks since the verification', async () => {
  const history = await History.of(1);
  const archive = await history.repository.archive();
  await history.write(archive);
  const [object] = history.objects as [string];
  history.store.tamper(object, flip);
  const { damaged } = await verifyArchive(archive);
  expect(damaged).toEqual([{ object, problem: expect.any(String) as string }]);
  const listedBefore = await archive.manifests();
  history.log.run(updateStreamCommand(history.log.view('a'), tiered, history.log.limits));
  await history.seal(0);
  expect((await writeWithoutFiles(history, archive)).manifest.segments).toMatchObject([{ place: 'remote' }]);
  expect([await removeDamaged(archive, damaged), history.objects]).toEqual([[], [object]]);
  // A scan that began before that snapshot says why the object stays.
  vi.spyOn(archive, 'manifests').mockResolvedValueOnce(listedBefore);
  expect((await verifyArchive(archive)).damaged).toMatchObject([{ object, mayBeOnlyCopy: true }]);
});

test('an object that is lost after the limits were removed, and before its file is back, stops no snapshot', async () => {
  const history = await History.of(2, tiered);
  const archive = await history.repository.archive();
  const placesAfter = async (write: () => ReturnType<History['write']>): Promise<unknown[]> => {
    await history.seal(0);
    return (await write()).manifest.segments.map(({ place }) => place);
  };
  const { manifest } = await history.write(archive);
  history.log.run(updateStreamCommand(history.log.view('a'), { localBytes: 0 }, history.log.limits));
  expect(await placesAfter(() => writeWithoutFiles(history, archive))).toEqual(['remote', 'remote']);
  history.store.objects.delete(archive.prefixes.segments + manifest.segments[0]!.name);
  expect(await placesAfter(() => writeWithoutFiles(history, archive))).toEqual(['missing', 'remote']);
  expect(await placesAfter(() => history.write(archive, { hasFile: () => true }))).toEqual([undefined, undefined]);
});

test('a leader that has the file of a missing segment stores it again', async () => {
  const history = await History.of(1, tiered);
  const archive = await history.repository.archive();
  await history.write(archive);
  history.store.objects.delete(history.objects[0]!);
  await history.seal(0);
  await writeWithoutFiles(history, archive);
  await history.seal(0);
  const { manifest } = await history.write(archive, { remoteLsn: history.log.log.length, hasFile: () => true });
  expect([manifest.segments[0]?.place, history.objects.length]).toEqual(['remote', 1]);
});
