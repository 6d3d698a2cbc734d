/** What a replica must know before it evicts the file of a segment. */
import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import type { PlacedSegment } from '../../../../src/lib/base/ports/segment-codec.js';
import { archived, three } from '../support/archived-groups.js';
import { sharedObjects, type TestGroup, type TestNode } from '../support/nodes.js';

const { signal } = new AbortController();

async function sealAndArchive(group: TestGroup, leader: TestNode): Promise<PlacedSegment> {
  const { lsn: id } = await leader.replica.propose(Buffer.from('begin'));
  const bytes = Buffer.alloc(1000, `segment ${id} `);
  const segment = { id, sha256: createHash('sha256').update(bytes).digest('hex'), fileBytes: bytes.length };
  for (const { replica } of group.nodes) await replica.segments.files.store(segment, { bytes: async () => bytes });
  await group.propose(leader, `seal ${id} ${segment.sha256} ${bytes.length}`);
  const { archivedLsn } = await leader.replica.snapshot();
  await group.until(() => group.nodes.every(({ replica }) => replica.status.archivedLsn === archivedLsn));
  return { ...segment, sealLsn: id + 1, fromSeq: 0, toSeq: 1 } as PlacedSegment;
}

const mayEvict = ({ replica }: TestNode, segment: PlacedSegment): Promise<boolean> =>
  replica.segments.remote.isKept(segment, signal).catch(() => false);

test('a leader that has found its archived snapshot lost lets no file go, until it has another', () => {
  const objects = sharedObjects();
  return three(1, archived(objects, { trimDelayMs: 2000 }), async (group, leader) => {
    const segment = await sealAndArchive(group, leader);
    expect(await mayEvict(leader, segment)).toBe(true);
    // The segment's object stays sound, and the proof above is still recent.
    for (const name of objects.objects.keys()) if (name.includes('/manifests/')) objects.objects.delete(name);
    await group.until(() => leader.replica.status.trimHeldBecause.includes('cannot be read back'), 30_000);
    expect(await mayEvict(leader, segment)).toBe(false);
    await leader.replica.snapshot();
    expect(await mayEvict(leader, segment)).toBe(true);
  });
});

test('no replica lets a file go while the snapshot lacks a chunk', () => {
  const objects = sharedObjects();
  return three(2, archived(objects, { trimDelayMs: 3_600_000 }), async (group, leader) => {
    const segment = await sealAndArchive(group, leader);
    await group.world.sleep(1000);
    for (const name of objects.objects.keys()) if (name.includes('/chunks/')) objects.objects.delete(name);
    for (const node of group.nodes) expect(await mayEvict(node, segment)).toBe(false);
  });
});

test.each([
  ['a repository of its own', false],
  ['a copy of the repository, with its id', true],
])('no replica lets a file go while a voter sees %s', (_, hasSameId) => {
  const [shared, own] = [sharedObjects(), sharedObjects()];
  return three(3, archived(shared), async (group, leader) => {
    const apart = group.nodes.find((node) => node !== leader)!;
    const restartWith = async (objects: typeof own): Promise<void> => {
      await apart.stop();
      apart.options = archived(objects);
      await apart.start();
    };
    if (hasSameId) for (const [name, object] of shared.objects) own.objects.set(name, object);
    await restartWith(own);
    const segment = await sealAndArchive(group, leader);
    for (const node of group.nodes) expect(await mayEvict(node, segment)).toBe(false);
    await restartWith(shared);
    await group.world.sleep(10_000);
    for (const node of group.nodes) expect(await mayEvict(node, segment)).toBe(true);
  });
});

test('a node that is down counts by its record, as it does for a trim', () =>
  three(4, archived(sharedObjects()), async (group, leader) => {
    const segment = await sealAndArchive(group, leader);
    const [away, follower] = group.nodes.filter((node) => node !== leader) as [TestNode, TestNode];
    away.crash('process');
    await group.world.sleep(100);
    expect(await mayEvict(follower, segment)).toBe(true);
    away.recordedRepository = '';
    expect(await mayEvict(leader, segment)).toBe(false);
  }));
