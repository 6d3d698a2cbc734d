/** The setting leader-zones, on simulated nodes. */
import { expect, test } from 'vitest';
import type { Cluster } from '../../../../cluster-sim/nodes/cluster.js';
import { apiOf, simulate, transfer } from '../support/simulate.js';

const inZones = (zones: string[], partitions: number) => ({
  nodes: zones.length,
  partitions,
  tickMs: 200,
  membership: { replicationFactor: 3, applicationStreams: 0, zones },
});
const setZones = (cluster: Cluster, value?: string) =>
  apiOf(cluster.leaderOf(0)!).call('SetClusterSetting', { name: 'leader-zones', value }, {});
const leaders = (cluster: Cluster) =>
  Array.from({ length: cluster.plan.partitions + 1 }, (_, partition) => cluster.leaderOf(partition)?.id);
const findingsOf = async (cluster: Cluster) => (await apiOf(cluster.leaderOf(0)!).call('Diagnose', {}, {})).findings;
const moveAway = ({ network, nodes }: Cluster, far: number): void => {
  for (const { id } of nodes) if (id !== far) network.slow(far, id, 220, 0);
};

test('the named zones share the leaderships, and a distant node is no finding', () =>
  simulate(
    async (cluster, world) => {
      moveAway(cluster, 1);
      await world.sleep(30_000);
      expect((await findingsOf(cluster)).find(({ code }) => code === 'NODE_UNFIT')?.action).toContain('leader-zones');
      await setZones(cluster, 'b, c');
      await world.sleep(15_000);
      expect(leaders(cluster)[0]).not.toBe(1);
      expect(leaders(cluster).slice(1).toSorted()).toEqual([2, 2, 2, 3, 3, 3]);
      expect((await findingsOf(cluster)).map(({ code }) => code)).not.toContain('NODE_UNFIT');
      await transfer(cluster, 1, 1);
      await world.sleep(5000);
      expect(leaders(cluster)[1]).toBe(1);

      await setZones(cluster, 'far');
      await world.sleep(60_000);
      expect(new Set(leaders(cluster))).toEqual(new Set([1]));
    },
    inZones(['far', 'b', 'c'], 6),
  ));

test('others lead while the leader zone cannot or an operator says so, and again when the setting is cleared', () =>
  simulate(
    async (cluster, world) => {
      expect(await setZones(cluster, 'c,d').catch(String)).toContain('zone "d"; the zones are a, b, c');
      expect(await setZones(cluster, ' , ').catch(String)).toContain('it names no zone');
      await setZones(cluster, 'c');
      await world.sleep(10_000);
      expect(leaders(cluster)).toEqual([3, 3, 3, 3]);
      cluster.node(3)!.crash('process', 10_000);
      await world.sleep(8000);
      for (const leader of leaders(cluster)) expect([1, 2]).toContain(leader);
      await world.sleep(15_000);
      expect(leaders(cluster)).toEqual([3, 3, 3, 3]);

      await transfer(cluster, 0, 1);
      await world.sleep(15_000);
      expect(leaders(cluster)).toEqual([1, 3, 3, 3]);
      expect(await setZones(cluster)).toMatchObject({ value: '', isDefault: true });
      await world.sleep(30_000);
      expect(leaders(cluster).slice(1).toSorted()).toEqual([1, 2, 3]);
    },
    inZones(['a', 'b', 'c'], 3),
  ));

test('a node that has joined gets the replicas and the vote that it needs to lead', () =>
  simulate(
    async (cluster, world) => {
      await setZones(cluster, 'd');
      await world.sleep(30_000);
      expect(leaders(cluster)).toEqual([4, 4, 4]);
      const { placements } = await apiOf(cluster.node(4)!).call('DescribeMembership', {}, {});
      expect(placements[0]!.replicas.map(({ role, state }) => `${role} ${state}`).toSorted()).toEqual([
        'learner settled',
        ...Array<string>(3).fill('voter settled'),
      ]);
    },
    { ...inZones(['a', 'b', 'c', 'd'], 2), initialVoters: [1, 2, 3] },
  ));
