/** Snapshots whose manifests have pages. A page has four segments here. */
import { createHash } from 'node:crypto';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { ArchivedNames } from '../../../src/core/partition/repository/archived-names.js';
import { descriptorChunksOf } from '../../../src/core/snapshot/format/manifest.js';
import {
  CollectionMemory,
  copyRemoteSegments,
  pagesOf,
  removeDamaged,
  restoreSnapshot,
  sweep,
  takeInventory,
  verifyArchive,
  type PartitionArchive,
  type RestoreSnapshotParts,
  type WriteSnapshotParts,
  type WrittenSnapshot,
} from '../../../src/core/snapshot/index.js';
import { readAllSegments } from '../../../src/core/snapshot/read/segment-pages.js';
import { FreshChunks } from '../../../src/core/snapshot/write/fresh-chunks.js';
import { expectResult, updateStreamCommand } from '../../../src/core/streams/index.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { asLsn } from '../../../src/lib/base/ids.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { nextInteger } from '../../../src/lib/base/ports/random.js';
import { readSnapshotSegments } from '../../../src/server/restore/snapshot-reader.js';
import { rounds } from '../../support/rounds.js';
import { seededRandom } from '../state-store/support.js';
import { fileBytes, fileOf, flip, History } from './history.js';
import { graceMs, partitionId, reasonOf, restoreParts, smallSnapshots, StoredPartition, TestHost } from './support.js';

const { signal } = new AbortController();
const fileFacts = (id: number) => ({ id, fileBytes, sha256: createHash('sha256').update(fileOf(id)).digest('hex') });

class Paged extends History {
  archive!: PartitionArchive;
  last!: WrittenSnapshot;
  /** How often a snapshot has begun with the changes, and then looked at every segment. */
  fallbacks = 0;
  #processes = 0;

  static async with(segments: number, localBytes = 0): Promise<Paged> {
    const paged = new Paged();
    paged.log.featureLevel = 4;
    paged.log.create('a');
    paged.limit('a', localBytes);
    paged.stored = await StoredPartition.create();
    await paged.restart();
    await paged.add('a', segments);
    await paged.snapshot();
    return paged;
  }

  async restart(): Promise<void> {
    const logger = { ...noLogger, warn: () => {}, info: () => void (this.fallbacks += 1) };
    const sizes = { ...smallSnapshots, indexChunkBytes: 1 << 20, pageSegments: 4 };
    this.archive = await this.repository.archive((this.#processes += 1), { sizes, logger });
  }

  limit(name: string, localBytes: number): void {
    this.log.run(updateStreamCommand(this.log.view(name), { localBytes }, this.log.limits));
  }

  async add(name: string, segments: number): Promise<void> {
    for (let at = 0; at < segments; at += 1) {
      await this.log.append(name, ['a line']);
      const { type, segment } = await this.log.build(name);
      expectResult(this.log.run({ type, segment: { ...segment, ...fileFacts(segment.id) } }), 'segment-sealed');
    }
  }

  segmentsOf(name: string) {
    return [...this.log.machine.segments.of(this.log.view(name).id)];
  }

  retireThrough(name: string, at: number): void {
    const { streamId, toSeq: firstSeq, bytesThrough: bytesBefore } = this.segmentsOf(name)[at]!;
    expect(this.log.run({ type: 'set-first-seq', streamId, firstSeq, bytesBefore }).type).not.toBe('refused');
  }

  rewrite(name: string, at: number): void {
    const old = this.segmentsOf(name)[at]!;
    if (old.isLost) return;
    const { id } = expectResult(this.log.run({ type: 'begin-segment', streamId: old.streamId }), 'segment-begun');
    const segment = { ...old, ...fileFacts(id), generation: old.generation + 1 };
    expectResult(this.log.run({ type: 'seal-segment', segment }), 'segment-sealed');
  }

  merge(name: string, at: number, count: number): void {
    const parts = this.segmentsOf(name).slice(at, at + count);
    if (parts.some(({ isLost }) => isLost)) return;
    const { streamId, fromSeq, bytesBefore } = parts[0]!;
    const { id } = expectResult(this.log.run({ type: 'begin-segment', streamId }), 'segment-begun');
    const segment = { ...parts.at(-1)!, ...fileFacts(id), fromSeq, bytesBefore, generation: 1 };
    const partIds = parts.map((part) => part.id);
    expectResult(this.log.run({ type: 'merge-segments', segment, partIds }), 'segment-sealed');
  }

  async snapshot(options: Partial<WriteSnapshotParts> = {}): Promise<void> {
    this.log.run({ type: 'abort-segments', ids: [] });
    await this.stored.apply(this.log.log);
    const sealed = this.stored.machine.sealedSummary(this.last?.manifest.lsn ?? asLsn(0));
    this.last = await this.write(this.archive, { sealed, ...options });
    await this.archive.readBack(this.last.name);
  }

  get pages() {
    return pagesOf(this.last.manifest.chunks);
  }

  named() {
    return readAllSegments(this.archive, this.last.manifest);
  }

  async namedObjects(): Promise<string[]> {
    return (await this.named()).map(({ name }) => this.archive.prefixes.segments + name).sort();
  }

  async collect(runs: number, memory = new CollectionMemory()): Promise<void> {
    for (let run = 0; run < runs; run += 1, this.repository.clock.aheadMs += graceMs / 2)
      await this.archive.collect(memory, { keep: 1, graceMs, archived: this.last.name });
  }

  async expectRestorable(parts: Partial<RestoreSnapshotParts> = {}): Promise<void> {
    const host = new TestHost(2);
    await restoreSnapshot({
      ...restoreParts(host, this.archive, this.last.manifest),
      ...parts,
      segments: { has: () => false, fetch: async (segment) => void (await this.archive.readSegment(segment, signal)) },
    });
    const copy = await StoredPartition.on(await host.openState('/target'));
    expect(await copy.digest()).toBe(await this.stored.digest());
  }
}

test('a snapshot, its checks and a collection take as many requests with 200 segments as with 40', async () => {
  const requestsWith = async (segments: number): Promise<number> => {
    const paged = await Paged.with(segments);
    const before = paged.store.operations.length;
    await paged.add('a', 1);
    await paged.snapshot();
    expect(await paged.archive.hasSnapshotOf(paged.last.manifest.lsn)).toBe(true);
    await paged.collect(1);
    return paged.store.operations.length - before;
  };
  // The new segment may or may not be in a page that is read anyway.
  expect(await requestsWith(200)).toBeLessThan(1.25 * (await requestsWith(40)));
});

test('a partition that seals nothing more does not keep the names of all its objects in memory', async () => {
  const attempts = vi.spyOn(FreshChunks.prototype, 'beginAttempt');
  onTestFinished(() => attempts.mockRestore());
  const paged = await Paged.with(12);
  const { segments } = attempts.mock.contexts[0] as FreshChunks;
  expect(segments.size).toBe(12);
  await paged.snapshot();
  expect(segments.size).toBe(0);
  await paged.expectRestorable();
});

test('a manifest has pages only if the cluster allows them, and a page would be full', async () => {
  const paged = await Paged.with(4);
  expect(paged.last.manifest.segments).toHaveLength(4);
  await paged.add('a', 4);
  await paged.snapshot({ sealed: undefined });
  expect(paged.last.manifest.segments).toHaveLength(8);
  await paged.snapshot();
  expect([paged.last.manifest.segments, paged.pages.length]).toEqual([[], 2]);
  paged.retireThrough('a', 4);
  await paged.snapshot();
  expect([paged.last.manifest.segments.length, paged.pages.length, paged.requests('put')]).toEqual([3, 0, 8]);
});

test.each(Array.from({ length: rounds(1, 10) }, (_, at) => at + 1))(
  'any changes give the state and its segments, seed %i',
  async (seed) => {
    const random = seededRandom(seed);
    const pick = (count: number): number => nextInteger(random, count);
    const paged = await Paged.with(20);
    const { log } = paged;
    const names = ['a', 'b', 'c', 'd'];
    for (const name of names.slice(1)) log.create(name);
    const memory = new CollectionMemory();
    for (let step = 0; step < 30; step += 1) {
      let hasNewLimits = false;
      for (let changes = pick(5); changes > 0; changes -= 1) {
        const name = names[pick(names.length)]!;
        const [streamId, segments, kind] = [log.view(name).id, paged.segmentsOf(name), pick(14)];
        const at = pick(Math.max(1, segments.length));
        if (segments.length === 0 || kind > 7) await paged.add(name, 1 + pick(9));
        else if (kind > 5) paged.retireThrough(name, at);
        else if (kind > 3) paged.merge(name, at, 2 + pick(12));
        else if (kind === 3) paged.rewrite(name, at);
        else if (kind === 2) log.run({ type: 'lose-segment', streamId, id: segments[at]!.id });
        else if (kind === 1) paged.limit(name, log.view(name).config.localBytes ? 0 : 1);
        else {
          log.run({ type: 'delete-stream', streamId } as never);
          log.create(name);
        }
        hasNewLimits ||= kind === 1;
      }
      if (pick(4) === 0) await paged.stored.clear();
      if (pick(8) === 0) await paged.restart();
      paged.fallbacks = 0;
      await paged.snapshot();
      await paged.collect(1, memory);
      expect(paged.fallbacks).toBeLessThanOrEqual(Number(hasNewLimits));
      const expected = names.flatMap((name) =>
        paged
          .segmentsOf(name)
          .flatMap(({ id, isLost }) =>
            isLost ? [] : `${id} ${log.view(name).config.localBytes ? 'remote' : undefined}`,
          ),
      );
      expect((await paged.named()).map(({ id, place }) => `${id} ${place}`).sort()).toEqual(expected.sort());
      expect(paged.objects).toEqual(expect.arrayContaining(await paged.namedObjects()));
      if (step % 5 === 4) await paged.expectRestorable();
    }
    await paged.collect(30, memory);
    expect(paged.objects).toEqual(await paged.namedObjects());
    expect(await verifyArchive(paged.archive)).toMatchObject({
      snapshots: [{ problems: [] }],
      unreferencedChunks: 0,
      segments: paged.objects.length,
    });
  },
);

test('a merge across three chunks of descriptors rewrites all three, without a look at every segment', async () => {
  const paged = await Paged.with(32);
  const before = descriptorChunksOf(paged.last.manifest.chunks);
  expect(before.map(({ entries }) => entries)).toEqual([8, 8, 8, 8]);
  paged.merge('a', 6, 12);
  await paged.snapshot();
  expect(paged.fallbacks).toBe(0);
  const names = paged.last.manifest.chunks.map(({ name }) => name);
  expect(before.map(({ name }) => names.includes(name))).toEqual([false, false, false, true]);
  expect(await paged.named()).toHaveLength(21);
  await paged.expectRestorable();
});

test('a change that the summary omits is noticed by its totals', async () => {
  const paged = await Paged.with(20);
  await paged.add('a', 1);
  await paged.snapshot({ sealed: { ...paged.log.machine.sealedSummary(paged.last.manifest.lsn), written: [] } });
  expect([paged.fallbacks, (await paged.named()).length]).toEqual([1, 21]);
});

test.each([false, true])(
  'the uploads of an interrupted attempt are taken up; by another process: %s',
  async (isOther) => {
    const paged = await Paged.with(20);
    await paged.add('a', 3);
    paged.store.intercept = ({ kind, name }) => (kind === 'put' && name.includes('/manifests/') ? 'fail' : undefined);
    expect(await reasonOf(paged.snapshot())).toBe('REPOSITORY_UNAVAILABLE');
    paged.store.intercept = undefined;
    if (isOther) await paged.restart();
    await paged.snapshot();
    expect([paged.requests('put'), paged.fallbacks]).toEqual([23, 0]);
  },
);

describe('an object that vanishes', () => {
  test.each([0, 9, 19])(
    'is stored again within a round of snapshots, while segments are added: number %i',
    async (at) => {
      const paged = await Paged.with(20);
      const object = paged.objects[at]!;
      paged.store.objects.delete(object);
      for (let snapshots = 0; snapshots < paged.pages.length; snapshots += 1) {
        await paged.add('a', 1);
        await paged.snapshot();
      }
      expect([paged.objects.includes(object), paged.fallbacks]).toEqual([true, 1]);
    },
  );

  test('fails every check of the snapshot if it is the newest', async () => {
    const paged = await Paged.with(20);
    await paged.add('a', 1);
    await paged.snapshot();
    const [object] = paged.store.names(`/segments/${paged.segmentsOf('a').at(-1)!.id}-`);
    paged.store.tamper(object!, (bytes) => bytes.subarray(1));
    await paged.restart();
    expect(await paged.archive.hasSnapshotOf(paged.last.manifest.lsn)).toBe(false);
    expect(await reasonOf(paged.archive.readBack(paged.last.name))).toBe('SNAPSHOT_CORRUPT');
    await paged.snapshot();
    await paged.expectRestorable();
  });

  test('is noticed by the collector of an idle partition, is marked as missing, and may come back', async () => {
    const paged = await Paged.with(40, 1);
    const object = paged.objects[30]!;
    const kept = paged.store.objects.get(object)!;
    paged.store.objects.delete(object);
    await paged.collect(6);
    expect(await reasonOf(paged.archive.readBack(paged.last.name))).toBe('SNAPSHOT_CORRUPT');
    const withoutFiles = {
      remoteLsn: paged.last.manifest.lsn,
      hasFile: () => false,
      loadSegment: () => Promise.reject(new LogboomError('SEGMENT_UNAVAILABLE', 'nobody answers')),
    };
    await paged.snapshot(withoutFiles);
    expect((await paged.named())[30]?.place).toBe('missing');
    paged.store.objects.set(object, kept);
    await paged.snapshot(withoutFiles);
    expect([(await paged.named())[30]?.place, paged.last.manifest.paging?.isSettled]).toEqual(['remote', true]);
  });

  test('because `verify` has removed it is stored again by the next snapshot', async () => {
    const paged = await Paged.with(40);
    const { archive, objects } = paged;
    paged.store.tamper(objects[30]!, flip);
    expect(await removeDamaged(archive, (await verifyArchive(archive)).damaged)).toEqual([objects[30]]);
    await paged.snapshot();
    expect(paged.objects).toEqual(objects);
    await paged.collect(8);
    expect(await verifyArchive(archive)).toMatchObject({ snapshots: [{ problems: [] }], unreferencedChunks: 0 });
  });

  test('in a move of the repository is noticed at once', async () => {
    const paged = await Paged.with(40);
    for (const object of [paged.objects[30]!, 'repository.json']) paged.store.objects.delete(object);
    await paged.restart();
    expect(await paged.archive.hasSnapshotOf(paged.last.manifest.lsn)).toBe(false);
    await paged.snapshot();
    expect(paged.objects).toHaveLength(40);
  });
});

test('a damaged page costs no object, and the next snapshot does without it', async () => {
  const paged = await Paged.with(40);
  const { archive, objects } = paged;
  const { manifest } = paged.last;
  const object = archive.objectOf(paged.pages[6]!);
  paged.store.tamper(object, (bytes) => bytes.map(() => 0));
  await paged.collect(12);
  const swept = sweep(archive, await takeInventory(archive, {}), { keptLsn: manifest.lsn }, manifest);
  expect([await reasonOf(swept), paged.objects]).toEqual(['SNAPSHOT_CORRUPT', objects]);
  expect((await verifyArchive(archive)).damaged).toMatchObject([{ object }]);
  await paged.snapshot();
  await paged.collect(30);
  expect(paged.objects).toEqual(await paged.namedObjects());
  await paged.expectRestorable();
});

test.each([0, 1])('a restore does without damaged and missing pages, with a local limit of %i', async (localBytes) => {
  const paged = await Paged.with(20, localBytes);
  const { archive, store, pages } = paged;
  const sound = await paged.named();
  store.tamper(archive.objectOf(pages[1]!), flip);
  store.objects.delete(archive.objectOf(pages[4]!));
  const named = await readSnapshotSegments(archive, paged.last.manifest, signal);
  expect(new Set(named)).toEqual(new Set(sound));
  await paged.expectRestorable({ named });
});

test('an unreferenced segment keeps its age over restarts, wherever the listing is', async () => {
  const paged = await Paged.with(80);
  const last = paged.objects.at(-1)!;
  const spare = last.replace(/.{16}$/, '0'.repeat(16));
  paged.store.objects.set(spare, paged.store.objects.get(last)!);
  let memory = new CollectionMemory();
  for (let run = 0; run < 20 && Object.keys(memory.ages.chunks).length === 0; run += 1) await paged.collect(1, memory);
  expect(Object.values(memory.ages.chunks).map((ageMs) => Math.round((2 * ageMs) / graceMs))).toEqual([1]);
  memory = new CollectionMemory(memory.ages);
  await paged.collect(1, memory);
  expect(paged.objects).toContain(spare);
  await paged.collect(2, memory);
  expect(paged.objects).toEqual(await paged.namedObjects());
});

test('a spare object stays while the named one is damaged, wherever the listing is', async () => {
  const paged = await Paged.with(80);
  const object = paged.objects[1]!;
  const spare = object.replace(/.{16}$/, '0'.repeat(16));
  paged.store.objects.set(spare, paged.store.objects.get(object)!);
  paged.store.tamper(object, flip);
  await paged.collect(14);
  expect(paged.objects).toContain(spare);
});

test('a damaged chunk of descriptors is replaced, although none of them changes', async () => {
  const paged = await Paged.with(8);
  paged.store.tamper(paged.archive.objectOf(descriptorChunksOf(paged.last.manifest.chunks)[0]!), flip);
  await paged.snapshot();
  await paged.expectRestorable();
});

test('a sweep leaves only what the new snapshot names', async () => {
  const paged = await Paged.with(40);
  paged.rewrite('a', 17);
  const inventory = await takeInventory(paged.archive, {});
  await paged.snapshot({ isOnlyLive: true });
  const { manifest } = paged.last;
  await sweep(paged.archive, inventory, { keptLsn: manifest.lsn }, manifest);
  expect(paged.objects).toEqual(await paged.namedObjects());
  expect([paged.objects.length, paged.store.names('/chunks/').length]).toEqual([40, manifest.chunks.length]);
});

test('a restore copies the remote segments of all pages', async () => {
  const { archive: source, last, repository, store } = await Paged.with(20, 1);
  const target = (await repository.open(9)).partition('c2', partitionId);
  await copyRemoteSegments({ source, target, manifest: last.manifest, start: 0.5, signal, onProgress: () => {} });
  expect(store.names(target.prefixes.segments)).toHaveLength(20);
});

test("a replica reads one page for an object's name, and its scrub goes through all", async () => {
  const paged = await Paged.with(40);
  const { archive, store } = paged;
  const all = await paged.named();
  const committed = { state: { manifest: paged.last.name } as never };
  const names = new ArchivedNames({ committed, stopping: signal, onChanged: () => {} });
  const before = store.operations.length;
  const some = all.slice(20, 24);
  expect(await Promise.all(some.map(({ id }) => names.current(archive, id, signal)))).toEqual(some);
  expect(store.operations.length - before).toBe(2);
  expect(await names.current(archive, 99_999, signal)).toBeUndefined();
  const round: typeof all = [];
  while (round.length < names.count) round.push(...(await names.following(archive, round.at(-1)?.id, 12)));
  expect((await names.following(archive, undefined, 13))[0]).toEqual(all[13]);
  expect(round).toEqual([...all.slice(12), ...all.slice(0, 12)]);
});
