import { expect, test, vi } from 'vitest';
import type { MemoryObjectStore } from '../../../../cluster-sim/memory-object-store.js';
import { ObjectStoreError } from '../../../../src/core/object-store/types.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { appendMany, archived, three } from '../support/archived-groups.js';
import { partitionId, sharedObjects, type TestNode } from '../support/nodes.js';

const damagedWarnings = ({ complaints }: TestNode): string[] =>
  complaints.filter((text) => text.includes('is damaged'));
const flipped = (bytes: Uint8Array): Uint8Array => bytes.with(bytes.length >> 1, bytes[bytes.length >> 1]! ^ 1);

async function newestOf(node: TestNode) {
  const archive = node.repository!.archive(partitionId);
  const [newest] = await archive.manifests();
  return { archive, manifest: await archive.read(newest!.name) };
}

function rot({ objects }: MemoryObjectStore, name: string): void {
  const object = objects.get(name)!;
  objects.set(name, { ...object, bytes: flipped(object.bytes) });
}

test.each(['records', 'index'])('an idle leader replaces a corrupt chunk of %s that has the right size', (kind) => {
  const objects = sharedObjects();
  return three(1, archived(objects, { automatic: true, scrubIntervalMs: 8000 }), async (group, leader) => {
    await appendMany(group, 20);
    await leader.replica.snapshot();
    const { archive, manifest: before } = await newestOf(leader);
    const rotten = before.chunks.find((chunk) => chunk.kind === kind)!;
    rot(objects, archive.objectOf(rotten));

    await group.world.sleep(30_000);
    const { manifest: after } = await newestOf(leader);
    expect(after.lsn).toBeGreaterThan(before.lsn);
    expect(after.chunks.map((chunk) => chunk.kind)).toContain(kind);
    for (const chunk of after.chunks) await archive.checkChunk(chunk, {});
    expect(damagedWarnings(leader)).toEqual([expect.stringContaining(rotten.name)]);
  });
});

test('a chunk that is misread once costs no snapshot', () => {
  const objects = sharedObjects();
  return three(2, archived(objects, { automatic: true, scrubIntervalMs: 8000 }), async (group, leader) => {
    await appendMany(group, 20);
    const { archivedLsn } = await leader.replica.snapshot();
    const { archive } = await newestOf(leader);
    const getStored = archive.getStored.bind(archive);
    const spy = vi
      .spyOn(archive, 'getStored')
      .mockImplementationOnce(async (chunk, signal) => flipped(await getStored(chunk, signal)));

    await group.world.sleep(30_000);
    expect(spy).toHaveBeenCalled();
    expect((await newestOf(leader)).manifest.lsn).toBe(archivedLsn);
    expect([damagedWarnings(leader), archive.doubted.size]).toEqual([[], 0]);
  });
});

test('the next leader replaces a corrupt chunk that a dead one has found', () => {
  const objects = sharedObjects();
  const options = { automatic: true, scrubIntervalMs: 0, collectEveryMs: 20_000 };
  return three(3, archived(objects, options), async (group, leader) => {
    await appendMany(group, 20);
    await leader.replica.snapshot();
    const { archive, manifest: before } = await newestOf(leader);
    // The finder must not replace the chunks itself.
    vi.spyOn(leader.repository!, 'takeSlot').mockRejectedValue(new LogboomError('REPOSITORY_UNAVAILABLE', 'no slot'));
    for (const kind of ['records', 'index']) {
      const rotten = before.chunks.find((chunk) => chunk.kind === kind)!;
      rot(objects, archive.objectOf(rotten));
      await expect(archive.checkChunk(rotten, {})).rejects.toThrow();
    }
    await group.world.sleep(3000);
    expect((await newestOf(leader)).manifest.lsn).toBe(before.lsn);
    leader.crash('power');

    await group.world.sleep(15_000);
    const { archive: next, manifest: after } = await newestOf(await group.leader());
    for (const chunk of after.chunks) await next.checkChunk(chunk, {});
    await group.world.sleep(90_000);
    expect(await next.damageMarks({})).toEqual([]);
  });
});

test('an old mark that the bucket refuses to delete hides no later one', () => {
  const objects = sharedObjects();
  objects.delete = () => Promise.reject(new ObjectStoreError('DENIED', 'The bucket is locked.'));
  const options = { automatic: true, scrubIntervalMs: 0, collectEveryMs: 20_000 };
  return three(4, archived(objects, options), async (group, leader) => {
    await appendMany(group, 20);
    await leader.replica.snapshot();
    const { archive, manifest: before } = await newestOf(leader);
    const rotten = before.chunks.find(({ kind }) => kind === 'records')!;
    rot(objects, archive.objectOf(rotten));
    for (const name of ['0', rotten.name]) await archive.markDamage(name, {});

    await group.world.sleep(30_000);
    for (const chunk of (await newestOf(leader)).manifest.chunks) await archive.checkChunk(chunk, {});
    expect(await archive.damageMarks({})).toContain('0');
  });
});
