/** Today's commands against a server like the first release: it has no Diagnose, and its reports have no codes. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { FakeServer } from '../../client/fake-server.js';
import { runHere, type CommandResult } from '../command-runner.js';

const trimHeldBecause = 'no complete snapshot exists yet';
let server: FakeServer;
beforeEach(async () => {
  server = await new FakeServer().start();
  const up = { state: 'ok', startedUnixMs: 5 };
  server.cluster = () => ({
    nodes: [
      { id: 1, name: 'n1', ...up },
      { id: 2, name: 'n2', state: 'unreachable: it does not answer' },
    ],
  });
  const replicas = [
    { replicaId: 1, nodeId: 1, role: 'leader', term: 1, trimHeldBecause },
    { replicaId: 2, nodeId: 2, role: 'unreachable' },
  ];
  server.partitions = [{ id: 1, replicas }];
});
afterEach(() => server.stop());

const run = (...args: string[]): Promise<CommandResult> => runHere(args, { env: { LOGBOOM_ADDRESS: server.address } });

test('cluster status concludes the findings itself, and says what it could not check', async () => {
  const { code, text } = await run('cluster', 'status', '--output', 'json');
  expect(code).toBe(0);
  const shown = JSON.parse(text) as { findings: { code: string }[] };
  expect(shown.findings.map(({ code }) => code)).toEqual([
    'NO_MAJORITY',
    'NODE_UNREACHABLE',
    'MEMBERSHIP_UNKNOWN',
    'TRIM_HELD',
  ]);
  expect(shown).not.toHaveProperty('slot_partitions');
  expect((await run('cluster', 'status')).text).toMatch(/something is blocked[^]*n2 +unreachable/);
});

test('a hold without a code is still a hold', async () => {
  const { text } = await run('trim', 'explain');
  expect(text).toMatch(/^partition 1: held/);
  expect(text).toContain(`held: ${trimHeldBecause}`);
});
