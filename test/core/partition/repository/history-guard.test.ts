/** Claims tell another copy of the cluster from this one's own failovers and crashes. */
import { expect, onTestFinished, test, vi } from 'vitest';
import type { MemoryObjectStore } from '../../../../cluster-sim/memory-object-store.js';
import { GarbageCollection } from '../../../../src/core/partition/archive/garbage-collection.js';
import { encodePartitionCommand } from '../../../../src/core/partition/common/partition-command.js';
import type { ArchivingOptions } from '../../../../src/core/partition/index.js';
import { encodeClaim } from '../../../../src/core/snapshot/format/claim.js';
import { claimName, parseClaimName } from '../../../../src/core/snapshot/format/names.js';
import { parseRepository } from '../../../../src/core/snapshot/repository.js';
import { rounds } from '../../../support/rounds.js';
import { appendMany, archived, three } from '../support/archived-groups.js';
import { partitionId, sharedObjects, type NodeOptions, type TestGroup } from '../support/nodes.js';

const prefix = `${'c'.repeat(14)}/1/`;
const rival = { token: 'f'.repeat(16) };
const diverged = { reason: 'HISTORY_DIVERGED' };

function clustered(objects: MemoryObjectStore, mayClaim = true, over: Partial<ArchivingOptions> = {}): NodeOptions {
  const pin: NodeOptions['pin'] = () => {
    const identity = objects.objects.get('repository.json');
    const repositoryId = identity === undefined ? '' : parseRepository(identity.bytes);
    return { isKnown: true, repositoryId, histories: [], records: [], mayClaim };
  };
  return { ...archived(objects, over), pin };
}

const namesIn = ({ objects }: MemoryObjectStore, folder = ''): string[] =>
  [...objects.keys()].filter((name) => name.startsWith(prefix + folder)).sort();
const newestClaim = (objects: MemoryObjectStore): number =>
  parseClaimName(namesIn(objects, 'claims/')[0]!.split('/').at(-1)!)!;
const problems = ({ nodes }: TestGroup): string[] =>
  nodes.map(({ repository }) => repository?.problem ?? '').filter((problem) => problem !== '');

test('the formats of a claim', () => {
  const claim = { number: 2, token: '0123456789abcdef' };
  expect(claimName(2)).toBe('1ffffffffffffd.json');
  expect(Buffer.from(encodeClaim(claim)).toString()).toBe(
    '{"formatVersion":1,"number":2,"token":"0123456789abcdef","sha256":"1d698c609588c531c28157d7a54dacb6e25ad734624d08a80cc6004bf340f99c"}\n',
  );
  expect(Buffer.from(encodePartitionCommand({ type: 'claim', ...claim })).toString('hex')).toBe(
    `01f20000001b0100000000000000020010${Buffer.from(claim.token).toString('hex')}`,
  );
});

test.each(Array.from({ length: rounds(2, 20) }, (_, seed) => seed))(
  'leaders that die or are cut off in the middle of a snapshot are no second history (%i)',
  (seed) => {
    const objects = sharedObjects();
    const put = objects.putIfAbsent.bind(objects);
    return three(seed, clustered(objects, seed % 2 === 0), async (group) => {
      for (const folder of ['claims', 'manifests', 'confirmations']) {
        for (const fate of ['dies', 'is cut off']) {
          await appendMany(group, 2);
          const leader = await group.leader();
          let isStruck = false;
          objects.putIfAbsent = async (name, ...rest) => {
            if (!isStruck && name.includes(`/${folder}/`)) {
              isStruck = true;
              group.travel = (_, from, to) => (from === leader.id || to === leader.id ? undefined : 1);
              // The request arrives when the successor has taken over, or has taken a snapshot too.
              await group.world.sleep(seed % 4 < 2 ? 9000 : 1000);
            }
            return put(name, ...rest);
          };
          void leader.replica.snapshot().catch(() => {});
          await group.world.sleep(500);
          if (fate === 'dies') leader.crash('power');
          await group.world.sleep(5000);
          isStruck = true;
          await group.nodes.find((node) => node.manager !== undefined && node.replica.isLeader)!.replica.snapshot();
          await group.world.sleep(5000);
          group.travel = () => 1;
          if (fate === 'dies') await leader.start();
          await group.world.sleep(3000);
          await (await group.leader()).replica.snapshot();
          expect(problems(group)).toEqual([]);
        }
      }
      // Below the fourth feature level there are no claims, and above it the old ones are deleted.
      expect(namesIn(objects, 'claims/').length).toBeLessThan(seed % 2 === 0 ? 12 : 1);
    });
  },
);

test.each([
  ['claims', true],
  ['only snapshots, as an older release does', false],
])('a copy writes and deletes nothing where another has left %s', async (_, mayClaim) => {
  const objects = sharedObjects();
  await three(1, clustered(objects, mayClaim), async (group, leader) => {
    await appendMany(group, 10);
    await leader.replica.snapshot();
  });
  const before = namesIn(objects);
  await three(2, clustered(objects, true, { graceMs: 20_000, collectEveryMs: 2000 }), async (group, leader) => {
    // Its log is the longer one.
    await appendMany(group, 30);
    await expect(leader.replica.snapshot()).rejects.toMatchObject(diverged);
    await group.world.sleep(60_000);
    expect(leader.replica.purgeArchive(leader.replica.status.appliedLsn).waitsFor).toContain('another copy');
  });
  expect(namesIn(objects)).toEqual(before);
});

test.each(['leader', 'follower'])('the %s of an overtaken copy changes no damage marks', (role) => {
  const objects = sharedObjects();
  // A leader that checked the marks would delete the follower's, and so hide it.
  const collectEveryMs = role === 'leader' ? 20_000 : 600_000;
  return three(8, clustered(objects, true, { collectEveryMs }), async (group, leader) => {
    await leader.replica.snapshot();
    await group.world.sleep(3000);
    const number = newestClaim(objects) + 1;
    objects.put(`${prefix}claims/${claimName(number)}`, [encodeClaim({ number, ...rival })]);
    // The leader's regular looks must not notice the rival first.
    const { claims } = leader.repository!.archive(partitionId);
    vi.spyOn(claims, 'has').mockResolvedValue(false);
    vi.spyOn(GarbageCollection.prototype, 'tick').mockReturnValue();
    onTestFinished(() => void vi.restoreAllMocks());
    const follower = group.nodes.find((node) => node !== leader)!;
    if (role === 'leader') objects.put(`${prefix}damage/7`, []);
    else follower.repository!.archive(partitionId).doubted.add('a-chunk');
    const before = namesIn(objects, 'damage/');

    await group.world.sleep(25_000);
    expect(namesIn(objects, 'damage/')).toEqual(before);
    expect(problems(group)).toHaveLength(1);
  });
});

test('a copy that has lost the race for a claim stays the loser after a restart', () => {
  const objects = sharedObjects();
  const put = objects.putIfAbsent.bind(objects);
  objects.putIfAbsent = (name, parts, options) =>
    put(name, name.includes('/claims/') ? [encodeClaim({ number: 1, ...rival })] : parts, options);
  return three(3, clustered(objects), async (group, leader) => {
    await expect(leader.replica.snapshot()).rejects.toMatchObject(diverged);
    for (const node of group.nodes) await node.stop();
    await group.startAll();
    await expect((await group.leader()).replica.snapshot()).rejects.toMatchObject(diverged);
    expect(namesIn(objects, 'manifests/')).toEqual([]);
  });
});

test.each([
  ['a rival’s claim is noticed', true],
  ['the cluster’s own claims are no second history', false],
])('while listings lag, %s', (_, hasRival) => {
  const objects = sharedObjects();
  const list = objects.list.bind(objects);
  objects.list = async (listed, options) => (listed.endsWith('/claims/') ? [] : list(listed, options));
  if (hasRival) objects.put(`${prefix}claims/${claimName(1)}`, [encodeClaim({ number: 1, ...rival })]);
  return three(7, clustered(objects), async (group, { replica }) => {
    for (const round of [1, 2]) {
      await appendMany(group, round);
      if (hasRival) await expect(replica.snapshot()).rejects.toMatchObject(diverged);
      else await replica.snapshot();
    }
    expect(namesIn(objects, 'manifests/')).toHaveLength(hasRival ? 0 : 2);
  });
});

test('a damaged or deleted claim stops no snapshot', () => {
  const objects = sharedObjects();
  return three(4, clustered(objects), async (group, leader) => {
    await leader.replica.snapshot();
    objects.put(namesIn(objects, 'claims/')[0]!, [Buffer.from('rot')]);
    await leader.replica.snapshot();
    for (const name of namesIn(objects, 'claims/')) objects.objects.delete(name);
    await leader.replica.snapshot();
    expect(problems(group)).toEqual([]);
  });
});

test('an idle original that its clone has overtaken objects within 45 s', () => {
  const objects = sharedObjects();
  return three(5, clustered(objects), async (group, leader) => {
    await leader.replica.snapshot();
    await group.world.sleep(60_000);
    const number = newestClaim(objects) + 1;
    objects.put(`${prefix}claims/${claimName(number)}`, [encodeClaim({ number, ...rival })]);
    await group.until(() => namesIn(objects, 'objections/').length === 1, 45_000);
    await expect(leader.replica.snapshot()).rejects.toMatchObject(diverged);
  });
});

test('a purge deletes nothing for the grace period after an objection', () => {
  const objects = sharedObjects();
  return three(6, clustered(objects, true, { graceMs: 120_000 }), async (group, { replica }) => {
    const { manifest } = await replica.snapshot();
    const objection = `${prefix}objections/${rival.token}.json`;
    objects.put(objection, [encodeClaim({ number: 1, ...rival })]);
    const lsn = replica.status.appliedLsn;
    await group.until(() => replica.purgeArchive(lsn).waitsFor.includes(objection), 30_000);
    await group.world.sleep(100_000);
    expect(namesIn(objects, 'manifests/')).toContain(`${prefix}manifests/${manifest}`);
    await group.until(() => replica.purgeArchive(lsn).isDone, 60_000);
    expect([namesIn(objects, 'manifests/').length, namesIn(objects, 'objections/')]).toEqual([1, []]);
  });
});
