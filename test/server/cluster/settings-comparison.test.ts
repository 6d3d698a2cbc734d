/** Nodes whose settings differ: the comparison alone, and what a simulated cluster deletes. */
import { expect, test } from 'vitest';
import type { SimulatedNode } from '../../../cluster-sim/nodes/simulated-node.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { settingsFindings } from '../../../src/server/api/diagnosis/settings-findings.js';
import { partitionManagerOptions } from '../../../src/server/cluster/common/partition-options.js';
import { agreedConfiguration, reportOf } from '../../../src/server/cluster/settings/compared-settings.js';
import { SettingsComparison } from '../../../src/server/cluster/settings/settings-comparison.js';
import { loadConfiguration, type Configuration } from '../../../src/server/config/index.js';
import { commitAlone, simulate } from '../../services/groups/support.js';

const hourMs = 3_600_000;
const configured = (...flags: string[]): Configuration =>
  loadConfiguration({ flags: ['--snapshots-repository=/snapshots', ...flags] }).configuration;

test.each([
  ['new-topics-retention-age-ms', '3s', '3d'],
  ['new-topics-retention-age-ms', '3d', '0'],
  ['new-topics-retention-bytes', '1GiB', '0'],
  ['new-topics-retention-for-all', 'true', 'false'],
  ['new-topics-delete-empty-after-ms', '1s', '0'],
  ['new-topics-local-age-ms', '1h', '1d'],
  ['new-topics-local-bytes', '1GiB', '0'],
  ['retention-disk-min-age-ms', '1s', '1d'],
  ['retention-after-restore-ms', '0', '1d'],
  ['producers-expiry-ms', '1m', '7d'],
  ['groups-expiry-ms', '1s', '0'],
  ['snapshots-keep', '1', '3'],
  ['snapshots-keep-hourly', '0', '3'],
  ['snapshots-recoverable-ms', '0', '1d'],
  ['snapshots-collect-grace-ms', '1h', '6h'],
])('with %s at %s on two nodes, %s of the third applies', (flag, more, least) => {
  const [own, other] = [configured(`--${flag}=${more}`), configured(`--${flag}=${least}`)];
  const reports = [own, own, other].map(reportOf);
  expect(reportOf(agreedConfiguration(own, reports))).toEqual(reportOf(other));
  expect(settingsFindings(new Map(reports.map((report, at) => [at + 1, report])))[0]).toMatchObject({
    code: 'SETTINGS_DIFFER',
    severity: 'degraded',
    nodes: [3],
  });
});

test('without a majority, a new topic gets the limits that delete least among the nodes heard', () => {
  const [own, other] = ['1h', '2h'].map((age) =>
    configured(
      `--new-topics-retention-age-ms=${age}`,
      `--new-topics-local-age-ms=${age}`,
      '--new-topics-retention-for-all=true',
    ),
  ) as [Configuration, Configuration];
  expect(agreedConfiguration(own, [own, other].map(reportOf), false).newTopics).toEqual(other.newTopics);
});

test('a difference in a setting that each node applies by itself is a note', () => {
  const reports = new Map([1, 2].map((id) => [id, reportOf(configured(`--new-topics-shards=${id}`))]));
  expect(settingsFindings(reports)).toMatchObject([
    { severity: 'note', what: 'newTopics.shards is 1 on node 1 and 2 on node 2', nodes: [1, 2] },
  ]);
});

test('garbage collection is given the agreed values', () => {
  const parts = { agreed: () => configured('--snapshots-keep=9') };
  const { replica } = partitionManagerOptions(configured(), 1 as never, parts as never, () => {}, {} as never);
  expect(replica!.archiving!.keptByCluster!()).toMatchObject({ manifestsKept: 9, hoursKept: 9 });
});

test('nothing is deleted before a majority is heard; an earlier release abstains, and a removed node does not count', async () => {
  const answers = new Map<number, object | LogboomError>();
  const hellos = new Map<number, object>();
  const view = { state: {}, presentNodes: [{ id: 1 }, { id: 2 }, { id: 3 }] };
  const call = (id: number): Promise<Buffer> => {
    const answer = answers.get(id);
    return answer instanceof Error ? Promise.reject(answer) : Promise.resolve(Buffer.from(JSON.stringify(answer)));
  };
  let nowMs = 0;
  const settings = new SettingsComparison({
    clock: { monotonicMs: () => nowMs },
    configuration: configured('--new-topics-retention-age-ms=1h', '--new-topics-delete-empty-after-ms=1h'),
    nodeId: 1,
    view,
    links: { hellos, call, handle: () => {} },
  } as never);
  const ageAfter = async (id: number, answer: object): Promise<number> => {
    answers.set(id, answer);
    if (!hellos.has(id)) hellos.set(id, {});
    await settings.compare();
    return settings.agreed.newTopics.retentionAgeMs;
  };
  expect(await ageAfter(2, new LogboomError('NODE_UNREACHABLE', 'it is silent'))).toBe(hourMs);
  expect(settings.agreed.newTopics.deleteEmptyAfterMs).toBe(0);
  expect(settings.agreed.snapshots.keep).toBe(Number.MAX_SAFE_INTEGER);
  expect(settings.overdue).toEqual([]);
  nowMs += 30_000;
  expect(settingsFindings(settings.reports, settings.overdue)).toMatchObject([
    { code: 'SETTINGS_DIFFER', severity: 'degraded', nodes: [2, 3] },
  ]);
  expect(await ageAfter(2, new LogboomError('UNIMPLEMENTED', 'no such method'))).toBe(hourMs);
  expect(settingsFindings(settings.reports, settings.overdue)).toEqual([]);
  expect(await ageAfter(3, { 'newTopics.retentionAgeMs': 2 * hourMs, 'later.setting': 'on' })).toBe(2 * hourMs);
  expect(settingsFindings(settings.reports)).toMatchObject([
    { what: 'newTopics.retentionAgeMs is 1h on node 1 and 2h on node 3; 2h applies, which deletes least' },
  ]);
  Object.assign(view, { state: {}, presentNodes: [{ id: 1 }, { id: 2 }] });
  expect(settings.agreed.newTopics.retentionAgeMs).toBe(hourMs);
});

test('leases need the same timing on every node, as reported over its present connection', async () => {
  const hellos = new Map<number, object>();
  const view = { state: {}, presentNodes: [{ id: 1 }, { id: 2 }] };
  let askPeer: (request: Uint8Array) => Promise<Uint8Array>;
  const nodeOf = (nodeId: number, flags: string[], links: object): SettingsComparison =>
    new SettingsComparison({
      clock: { monotonicMs: () => 0 },
      configuration: configured(...flags),
      nodeId,
      view,
      links,
    } as never);
  const leases = '--cluster-lease-drift-bound=2';
  const own = nodeOf(1, [leases], {
    hellos,
    handle: () => {},
    call: (_id: number, _name: string, request: Uint8Array) => askPeer(request),
  });
  const agreesWith = async (...flags: string[]): Promise<boolean> => {
    const handle = (
      _name: string,
      method: { handle: (request: Uint8Array, context: object) => Promise<Uint8Array> },
    ): void => {
      askPeer = (request) => method.handle(request, { hello: { nodeId: 1 } });
    };
    nodeOf(2, flags, { handle });
    hellos.set(2, {});
    expect(own.timingsAgree).toBe(false);
    await own.compare();
    return own.timingsAgree;
  };
  expect(await agreesWith(leases)).toBe(true);
  expect(await agreesWith()).toBe(false);
  expect(await agreesWith(leases, '--cluster-election-timeout-ms=3s')).toBe(false);
  expect(await agreesWith(leases, '--cluster-heartbeat-ms=77')).toBe(false);
  expect(await agreesWith(leases)).toBe(true);
});

test('a rolling change that deletes more applies with its last node, even if that is down', () =>
  simulate(
    async ({ call, world, cluster }) => {
      const change = async (node: SimulatedNode, downMs = 200): Promise<void> => {
        node.memberProgram!.oddSettings = {
          newTopics: { retentionAgeMs: 3000, deleteEmptyAfterMs: 1000 },
          groups: { expiryMs: 1000 },
        };
        node.crash('process', downMs);
        await world.sleep(8000);
      };
      let topics = 0;
      const newAges = async (): Promise<number[]> => {
        const ages = new Set<number>();
        for (let at = 0; at < 6; at++) {
          const { topic } = await call(at % 2 === 0 ? 'EnsureTopic' : 'CreateTopic', { name: `new-${topics++}` });
          ages.add(topic!.config!.retentionAgeMs);
        }
        return [...ages];
      };
      const differing = async (): Promise<string[]> =>
        (await call('Diagnose', {})).findings
          .filter(({ code }) => code === 'SETTINGS_DIFFER')
          .map(({ details, nodes }) => `${details['setting']} ${nodes.join()}`);
      const left = async (): Promise<number[]> => [
        (await call('ListTopics', { prefix: 'new-' })).topics.length,
        (await call('ListGroups', {})).groups.length,
      ];
      const [first, second, third] = cluster.nodes as [SimulatedNode, SimulatedNode, SimulatedNode];
      await commitAlone(call, 'idle', { topic: 't', nextSeq: 0 });
      expect(await differing()).toEqual([]);

      await change(first);
      expect(await newAges()).toEqual([hourMs]);
      expect(await differing()).toEqual([
        'newTopics.retentionAgeMs 1',
        'newTopics.deleteEmptyAfterMs 1',
        'groups.expiryMs 1',
      ]);
      await change(second);
      await change(third, 20_000);
      expect(await newAges()).toEqual([hourMs]);
      await world.sleep(6000);
      expect(await left()).toEqual([12, 1]);

      await world.sleep(15_000);
      expect(await differing()).toEqual([]);
      expect(await left()).toEqual([6, 0]);
      expect(await newAges()).toEqual([3000]);
    },
    { newTopics: { retentionAgeMs: hourMs, retentionForAll: true } },
  ));
