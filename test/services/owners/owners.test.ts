import { expect, onTestFinished, test, vi } from 'vitest';
import { MirroredTokens } from '../../../src/services/access/mirrored-tokens.js';
import { freePorts } from '../../integration/support/free-ports.js';
import { eventually } from '../../support/patience.js';
import { startSecuredNode, type TestToken } from '../../support/secured-node.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { alertsOf, append, apply, linesOf, search, statusesOf } from '../alerts/support.js';
import { callsOf, type Call } from '../groups/support.js';
import { checkedFetch } from '../protocols/http/openapi.js';

const admin = (token: string, streams: string): TestToken => ({
  token,
  grants: [{ streams, rights: ['read', 'append', 'admin'] }],
  cluster: ['admin'],
});

test('what an owner has left is listed and given to another, with its state, and lends no rights', async () => {
  const staying = { ops: admin('ops', '*'), web: admin('web', 'web'), app: admin('app', 'app') };
  const [first, lake] = [await freePorts(9), await temporaryDirectory()];
  const listed = [0, 1, 2].map((index) => `${index + 1}@127.0.0.1:${first + 3 * index + 2}`);
  const flags = [
    `--cluster-nodes=${listed.join(',')}`,
    '--partitions=1',
    `--export-allowed-locations=${lake}`,
    '--security-audit-reads',
    '--api-enabled',
    '--api-port=0',
  ];
  const nodes = await Promise.all(
    [0, 1, 2].map((index) =>
      startSecuredNode({ ...staying, old: admin('old', 'web') }, [
        ...flags,
        `--node-id=${index + 1}`,
        `--port=${first + 3 * index}`,
      ]),
    ),
  );
  const as = (token: string, at = 0): Call => callsOf(() => nodes[at]!.node.api, { authorization: `Bearer ${token}` });
  const ops = as('ops');
  await eventually(() => ops('CreateTopic', { name: 'web', ifNotExists: true }));
  await apply(as('old'), { alert: 'Early', expr: '{} |= "early"' }, { alert: 'Late', expr: '{topic="web"} |= "late"' });
  await as('old')('CreateExport', {
    definition: { name: 'lake', topic: 'web', format: 'json', location: `${lake}/web` },
  });
  const view = { kind: 'dashboard', name: 'Team' };
  for (const dryRun of [true, false, false])
    await as('old')('ApplyViews', { views: [{ ...view, panels: [{ title: 'All' }] }], dryRun });
  await append(ops, 'web', ['early']);
  await ops('FlushExport', { name: 'lake' });
  await eventually(async () => expect(await alertsOf(ops, 'Early')).toHaveLength(1));
  const [early] = await alertsOf(ops, 'Early');
  const owners = async (at = 0): Promise<string[]> =>
    (await as('ops', at)('ListOwned', {})).items.map(
      ({ name, owner, ownerLeft }) => `${name} ${owner}${ownerLeft ? ' left' : ''}`,
    );
  const findings = async (): Promise<string[]> =>
    (await ops('Diagnose', {})).findings
      .filter(({ code }) => code === 'OWNER_LEFT')
      .map(({ severity, details }) => `${severity} ${details['kind']}`);
  expect(await owners()).toEqual(['Team old', 'lake old', 'ops/g old']);

  for (const { setTokens } of nodes) await setTokens(staying);
  const left = ['Team old left', 'lake old left', 'ops/g old left'];
  for (const at of [0, 1, 2]) await eventually(async () => expect(await owners(at)).toEqual(left));
  await eventually(async () => expect(await findings()).toEqual(['degraded rules', 'note export']));
  await eventually(async () => expect((await statusesOf(ops))[1]?.lastError).toContain('logboom owner list'));
  await append(ops, 'web', ['late']);

  for (const [caller, newOwner, problem, kind = ''] of [
    ['app', 'ops', 'does not have the read right on stream web', 'rules'],
    ['web', 'ops', 'needs the read right on *'],
    ['web', 'web', 'needs the read right on *', 'rules'],
    ['ops', 'app', 'without the read right on web'],
    ['ops', 'old', 'new owner is unknown'],
    ['ops', '@alerts', 'new owner is unknown'],
  ] as const)
    await expect(as(caller)('ChangeOwner', { owner: 'old', newOwner, kind })).rejects.toThrow(problem);
  expect(await owners()).toEqual(left);

  await as('ops', 1)('ChangeOwner', { owner: 'old', newOwner: 'web', kind: 'rules' });
  await as('ops', 2)('ChangeOwner', { owner: 'old', name: 'lake' });
  const headers = { authorization: 'Bearer ops' };
  const given = await checkedFetch(`${nodes[0]!.node.addresses.api}/v1/owned`, {
    method: 'POST',
    headers,
    body: '{"owner":"old","new_owner":"app"}',
  });
  expect(given.status).toBe(200);
  expect(await owners()).toEqual(['Team app', 'lake ops', 'ops/g web']);
  expect(await findings()).toEqual([]);
  await eventually(async () => expect((await alertsOf(ops, 'Late')).map(linesOf)).toEqual([['late']]));
  expect(await alertsOf(ops, 'Early')).toEqual([early]);
  expect((await ops('DescribeExport', { name: 'lake' })).export).toMatchObject({ objects: 1, lagRecords: 1 });

  await eventually(async () => {
    const methods = await search(
      nodes[0]!.node.api,
      '{topic="logboom.audit.reads"} |= `"web"` | json | line_format "{{.method}}"',
      headers,
    );
    expect(new Set(methods)).toEqual(new Set(['ChangeOwner', 'CreateExport', 'ListAlerts', 'ListRuleGroups']));
  });
  await ops('DeleteView', view);
  await eventually(async () => {
    const events = await search(nodes[0]!.node.api, '{topic="logboom.audit"} | token!=""', headers);
    expect(events.map((line): unknown => JSON.parse(line))).toMatchObject([
      { action: 'apply-rules', token: 'old', namespace: 'ops', groups: [{ name: 'g', change: 'created' }] },
      { action: 'apply-view', token: 'old', ...view, change: 'created' },
      { action: 'change-owner', token: 'ops', name: 'ops/g', from: 'old', to: 'web', topics: ['web'] },
      { action: 'change-owner', token: 'ops', name: 'lake', to: 'ops' },
      { action: 'change-owner', token: 'ops', ...view, to: 'app' },
      { action: 'delete-view', token: 'ops', ...view },
    ]);
  });
});

test("a token of the cluster has left once it is revoked, and not while the node's copy is stale", async () => {
  const { node } = await startSecuredNode({ ops: { ...admin('ops', '*'), cluster: ['admin', 'access'] } });
  const as = (token: string): Call => callsOf(() => node.api, { authorization: `Bearer ${token}` });
  const ops = as('ops');
  const { token } = await ops('CreateToken', { name: 'ci', rights: { cluster: ['alerts'] } });
  await eventually(() => apply(as(token), { alert: 'Always', expr: 'vector(1)' }));
  const codes = async (): Promise<string[]> => (await ops('Diagnose', {})).findings.map(({ code }) => code);
  expect((await ops('ListOwned', {})).items).toMatchObject([{ owner: 'ci', ownerLeft: false }]);

  const stale = vi.spyOn(MirroredTokens.prototype, 'isStale', 'get').mockReturnValue(true);
  onTestFinished(() => stale.mockRestore());
  await expect(ops('ListOwned', {})).rejects.toMatchObject({ reason: 'ACCESS_UNAVAILABLE' });
  expect(await codes()).not.toContain('OWNER_LEFT');
  stale.mockRestore();

  await ops('RevokeToken', { name: 'ci' });
  await eventually(async () => expect(await codes()).toContain('OWNER_LEFT'));
});
