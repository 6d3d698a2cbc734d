import { expect, test } from 'vitest';
import { diagnose } from '../../../../src/server/api/diagnosis/diagnose.js';
import { decodeWait, membershipFindings } from '../../../../src/server/api/diagnosis/membership-findings.js';
import { LogboomError, type Reason } from '../../../../src/lib/base/errors.js';
import {
  DescribeMembershipResponse as Membership,
  Node,
  Partition,
} from '../../../../src/lib/proto/generated/logboom/v1/cluster.js';

const silence = { code: 'UNREACHABLE', message: 'it does not answer' };
const nodes = [undefined, silence, silence].map((problem, index) =>
  Node.fromPartial({
    id: index + 1,
    name: `n${index + 1}`,
    state: problem ? `unreachable: ${problem.message}` : 'ok',
    problem,
    advertisedAddresses: [`127.0.0.1:${7401 + index}`],
  }),
);

const membership = Membership.fromPartial({
  pending: [
    { id: 2, name: 'n2', kind: 'replace', linkAddress: '127.0.0.1:7502' },
    { id: 3, name: 'n3', kind: 'none', linkAddress: '127.0.0.1:7503', because: 'node 3 is there already' },
  ],
  featureLevel: 1,
});

/** Of a cluster whose metadata is led, or not. */
function diagnosed(role: 'leader' | 'candidate', answer: () => Promise<Membership>, some = nodes) {
  const metadata = Partition.fromPartial({ id: 0, replicas: [{ nodeId: 1, role, term: 1 }] });
  const source = { describe: async () => ({ nodes: some }), partitions: async () => [metadata], membership: answer };
  return diagnose(source, new AbortController().signal);
}
const refusing = (reason: Reason) => () => Promise.reject(new LogboomError(reason, 'no'));

test('a node that waits for `cluster replace` is not to be started; one that is turned away may have to be', async () => {
  const advice = async (known: Membership): Promise<string[][]> =>
    (await diagnosed('leader', async () => known)).findings.map(({ code, action }) => [code, action]);
  expect(await advice({ ...membership, pending: [] })).toEqual([
    ['NODE_UNREACHABLE', expect.stringContaining('127.0.0.1:7402')],
    ['NODE_UNREACHABLE', expect.stringContaining('127.0.0.1:7403')],
  ]);
  expect(await advice(membership)).toEqual([
    ['NODE_AWAITS_REPLACEMENT', expect.stringContaining('`logboom cluster replace 2`')],
    ['NODE_UNREACHABLE', expect.stringMatching(/^Start the node if it is down\. .* can reach 127\.0\.0\.1:7403,/)],
    ['NODE_REFUSED', ''],
  ]);
});

test('who belongs to the cluster is asked only where somebody can answer, and shown only when it is known', async () => {
  expect((await diagnosed('leader', async () => membership)).membership).toBe(membership);
  const leaderless = await diagnosed('candidate', () => new Promise(() => {}));
  expect(leaderless.membership).toBeUndefined();
  expect(leaderless.findings[0]?.what).toMatch(/^partition 0 \(metadata\): no leader now/);
  expect((await diagnosed('leader', refusing('CLUSTER_NOT_FORMED'))).membership).toBeUndefined();
  await expect(diagnosed('leader', refusing('PERMISSION_DENIED'))).rejects.toMatchObject({
    reason: 'PERMISSION_DENIED',
  });
});

test('a membership that could not be read is a finding, in a cluster that seems well otherwise', async () => {
  const { findings } = await diagnosed('leader', refusing('DEADLINE_EXCEEDED'), nodes.slice(0, 1));
  expect(findings).toMatchObject([
    { code: 'MEMBERSHIP_UNKNOWN', severity: 'degraded', details: { reason: 'DEADLINE_EXCEEDED' } },
  ]);
});

test('nodes that come, go or are upgraded, and replicas that move, have their codes', () => {
  const moving = (partition: number, waitsFor: string) => ({
    partition,
    waitsFor,
    replicas: [{ replicaId: 7, node: 2, state: 'joining' }],
  });
  const findings = membershipFindings(
    Membership.fromPartial({
      featureLevel: 1,
      pending: [{ id: 4, kind: 'add', linkAddress: 'a:1' }],
      members: [
        { id: 1, state: 'draining', replicas: 2, featureLevel: 1 },
        { id: 2, state: 'active', featureLevel: 2 },
        { id: 3, state: 'draining', featureLevel: 2 },
      ],
      placements: [moving(1, 'catching-up: replica 7'), moving(2, 'quorum-at-risk'), moving(3, '')],
    }),
  );
  expect(findings.map(({ code, severity, nodes, details }) => [code, severity, nodes, details])).toEqual([
    ['NODE_AWAITS_APPROVAL', 'degraded', [4], { link_address: 'a:1' }],
    ['NODE_DRAINING', 'note', [1], { replicas_left: '2' }],
    ['NODE_DRAINED', 'note', [3], {}],
    ['UPGRADE_INCOMPLETE', 'note', [1], { feature_level: '1', highest_feature_level: '2' }],
    ['REPLICAS_MOVING', 'note', [2], { wait: 'CATCHING_UP', replica: '7' }],
    ['REPLICAS_MOVING', 'degraded', [2], { wait: 'QUORUM_AT_RISK' }],
    ['REPLICAS_MOVING', 'note', [2], {}],
  ]);
  const capped = Membership.fromPartial({ featureLevel: 1, members: [{ id: 1, state: 'active', featureLevel: 2 }] });
  expect(membershipFindings(capped)).toMatchObject([{ code: 'FEATURE_LEVEL_CAPPED' }]);
  expect(decodeWait('change-pending')).toEqual({ code: 'CHANGE_PENDING', message: 'change-pending', details: {} });
});

test.each([
  [['active', 'active'], 1, ['SINGLE_COPY']],
  [['active', 'active'], 2, []],
  [['active', 'removed'], 1, []],
])('members that are %j and keep %i copies get the notes %j', (states, copies, codes) => {
  const members = states.map((state) => ({ state }));
  const placements = [{ partition: 1, replicas: Array.from({ length: copies }, () => ({ state: 'settled' })) }];
  expect(membershipFindings(Membership.fromPartial({ members, placements })).map(({ code }) => code)).toEqual(codes);
});

test.each([
  [true, 'aab', [{ code: 'TOO_FEW_ZONES', partitions: [1], details: { cause: 'MAJORITY' } }]],
  [true, 'abc', []],
  [false, 'aab', []],
])('with strict zones %s, voters in the zones %s get the findings %j', (strictZones, zones, findings) => {
  const members = [...zones].map((zone, at) => ({ id: at + 1, zone, state: 'active' }));
  const replicas = members.map(({ id }) => ({ node: id, role: 'voter', state: 'settled' }));
  const membership = Membership.fromPartial({ strictZones, members, placements: [{ partition: 1, replicas }] });
  expect(membershipFindings(membership)).toMatchObject(findings);
});
