/** Fitness, operators' transfers, load and zones on a few simulated nodes. */
import { expect, test } from 'vitest';
import type { SimulatedNode } from '../../../../cluster-sim/nodes/simulated-node.js';
import { encodeRecordSet, textRecord } from '../../../core/streams/support/records.js';
import { apiOf, besides, simulate, transfer } from '../support/simulate.js';

test("an operator's transfer holds for the stated time, through a restart and a new metadata leader", () =>
  simulate(async (cluster, world) => {
    const preferred = cluster.leaderOf(1)!;
    const chosen = besides(cluster, preferred);
    const { holdMs } = await transfer(cluster, 1, chosen.id);
    await transfer(cluster, 0, 0);
    preferred.restart(1000);
    await world.sleep(holdMs - 5000);
    expect(cluster.leaderOf(1)?.id).toBe(chosen.id);
    await world.sleep(15_000);
    expect(cluster.leaderOf(1)?.id).toBe(preferred.id);
  }));

test('a drain ends a hold', () =>
  simulate(async (cluster, world) => {
    const { node } = await transfer(cluster, 1, 0);
    const api = apiOf(cluster.leaderOf(0)!);
    await api.call('SetClusterSetting', { name: 'moves-max', value: '0' }, {});
    await api.call('SetClusterSetting', { name: 'replication-factor', value: '2' }, {});
    await api.call('DrainNode', { node }, {});
    await world.sleep(10_000);
    expect(cluster.leaderOf(1)!.id).not.toBe(node);
  }));

test('an unreachable node hands over what it holds, is named by every node, and is no successor until it is mended', () =>
  simulate(async (cluster, world) => {
    const odd = cluster.leaderOf(0)!;
    await apiOf(odd).call('SetClusterSetting', { name: 'leader-return-delay-ms', value: '3600000' }, {});
    await transfer(cluster, 1, odd.id);
    const mend = cluster.sockets.block((from, to) => to === odd.id && from !== to);
    await world.sleep(30_000);
    expect(odd.manager!.replicas.filter(({ isLeader }) => isLeader)).toHaveLength(0);
    for (const node of cluster.nodes) {
      const { findings } = await apiOf(node).call('Diagnose', {}, {});
      expect(findings.filter(({ code }) => code === 'NODE_UNFIT')).toMatchObject([
        { nodes: [odd.id], details: { causes: 'UNREACHABLE' } },
      ]);
    }
    const refusal = await transfer(cluster, 1, odd.id).catch(String);
    expect(refusal).toMatch(/unfit to lead partition 1: other nodes cannot forward/);
    for (const partition of [0, 1]) expect((await transfer(cluster, partition, 0)).node).not.toBe(odd.id);
    mend();
    await world.sleep(40_000);
    expect(await transfer(cluster, 1, odd.id)).toMatchObject({ node: odd.id, unfitCause: '' });
  }));

test('a replaced node is not ready while a leader has not reached it', () =>
  simulate(async (cluster, world) => {
    const [steady, leader, replaced] = cluster.nodes as [SimulatedNode, SimulatedNode, SimulatedNode];
    for (const [partition, { id }] of [steady, leader].entries())
      if (cluster.leaderOf(partition)?.id !== id) await transfer(cluster, partition, id);
    const heal = cluster.network.cut([{ from: leader.id, to: replaced.id }]);
    replaced.wipe(0, false);
    await world.sleep(10_000);
    await apiOf(steady).call('ReplaceNode', { node: replaced.id }, {});
    await world.sleep(20_000);
    const reasons = () => replaced.memberProgram!.server!.health.readiness.reasons;
    expect(reasons()).toContain('partition 1 has no leader that has reached this new node yet');
    heal();
    await world.sleep(15_000);
    expect(reasons()).toEqual([]);
  }));

test('nothing moves while the repository is away for all, although they notice it at different times', () =>
  simulate(async (cluster, world) => {
    const terms = (): number[] => cluster.leaderOf(0)!.manager!.replicas.map(({ raftStatus }) => raftStatus.term);
    const before = terms();
    cluster.objectsOutage = { how: 'denied', untilMs: world.nowMs + 45_000 };
    expect(await cluster.leaderOf(1)!.memberProgram!.server!.storage.repository!.connection.check()).toBe(false);
    await world.sleep(90_000);
    expect(terms()).toEqual(before);
  }));

test("every node reports each node's share of the last minute's appends and bytes", () =>
  simulate(async (cluster, world) => {
    const [small, large] = cluster.plan.streams;
    for (const [{ name }, sizes] of [
      [small!, [0, 0, 0]],
      [large!, [10_000]],
    ] as const) {
      const api = apiOf(cluster.nodes[0]!);
      await api.call('CreateStream', { name }, {});
      for (const size of sizes) {
        const batch = { records: encodeRecordSet([textRecord('x'.repeat(size))]) };
        await api.call('Append', { stream: name, batch }, {});
      }
    }
    const loadOf = async (asked: SimulatedNode, partition: number) => {
      const { nodes } = await apiOf(asked).call('DescribeCluster', {}, {});
      return nodes.find(({ id }) => id === cluster.leaderOf(partition)!.id)!.load!;
    };
    for (const node of cluster.nodes) {
      expect((await loadOf(node, small!.partition)).appendShare).toBeCloseTo(0.75);
      expect((await loadOf(node, large!.partition)).byteShare).toBeGreaterThan(0.99);
    }
    await world.sleep(70_000);
    expect(await loadOf(cluster.nodes[0]!, small!.partition)).toMatchObject({ appendsPerSecond: 0, appendShare: 0 });
  }));

const zones = ['a', 'b', 'c', 'a', 'b', 'c'];

test('with strict zones, a dead machine leaves partitions short, and status says so until one of its nodes is back', () =>
  simulate(
    async (cluster, world) => {
      const api = apiOf(cluster.nodes[0]!);
      const findings = async () => (await api.call('Diagnose', {}, {})).findings;
      const zonesOf = async (partition: number) => {
        const { placements } = await api.call('DescribeMembership', {}, {});
        const voters = placements[partition]!.replicas.filter(({ role }) => role === 'voter');
        return voters
          .map(({ node }) => zones[node - 1]!)
          .toSorted()
          .join('');
      };
      expect((await findings()).map(({ code }) => code)).not.toContain('TOO_FEW_ZONES');
      const { placements, members } = await api.call('DescribeMembership', {}, {});
      expect(members).toHaveLength(6);
      const [first, second] = placements[1]!.replicas.map(({ node }) => node);
      const move = { partition: 1, fromNode: first!, toNode: ((second! + 2) % 6) + 1 };
      expect(await api.call('MovePartition', move, {}).catch(String)).toContain('cluster.strictZones forbids');

      await api.call('SetClusterSetting', { name: 'dead-node-delay-ms', value: '5000' }, {});
      for (const id of [3, 6]) cluster.node(id)!.crash('process', id === 3 ? 40_000 : 600_000);
      await world.sleep(30_000);
      for (const partition of [1, 2, 3]) expect(await zonesOf(partition)).toBe('abc');
      expect(await zonesOf(0)).toBe('aabbc');
      expect((await findings()).filter(({ code }) => code === 'TOO_FEW_ZONES')).toMatchObject([
        { severity: 'degraded', partitions: [1, 2, 3], details: { cause: 'SHORT' } },
      ]);
      await world.sleep(40_000);
      expect((await findings()).map(({ code }) => code)).not.toContain('TOO_FEW_ZONES');
    },
    { nodes: 6, tickMs: 200, membership: { replicationFactor: 3, applicationStreams: 0, zones, strictZones: true } },
  ));
