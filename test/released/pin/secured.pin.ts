/** Lets a release write the fixtures that stored-secured.test.ts opens. */
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { startRemoteWrite } from '../../everything/remote-write.js';
import type { ServerHost } from '../../integration/support/server-process.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import type { TestProvider } from '../../services/access/sign-in/provider.js';
import { eventually } from '../../support/patience.js';
import { takeSnapshots, withRepository } from '../support/contents.js';
import { claimFixedDirectory, fixedDirectory } from '../support/fixed-directory.js';
import {
  adminToken,
  dashboards,
  fileWith,
  ingestRules,
  post,
  readSecured,
  securedNode,
  signIn,
  type RecordedSecured,
} from '../support/secured.js';
import { textsOf } from '../support/services.js';
import { thousandYearsMs } from './cluster.js';
import { archive, release, writeRecorded } from './release.js';

const rules = `
groups:
  - name: web
    interval: 1s
    rules:
      - { record: 'web:lines', expr: 'sum(count_over_time({topic="web"}[1h]))', labels: { team: shop } }
      - { alert: Panic, expr: '{topic="web"} | __line__ =~ anywhere "panic" or level="fatal"' }
`;

async function grantAccess(
  node: ServerHost,
  { access }: LogboomClient,
  provider: TestProvider,
): Promise<RecordedSecured['tokens']> {
  const grants = [{ streams: ['web'], rights: ['read'] }];
  const rights = { grants, cluster: ['alerts'], agentGroups: ['web'], rateLimit: 1024, concurrentQueries: 2 };
  // This is refused until the new node has raised its feature level.
  await eventually(() => access.setRole({ name: 'readers', groups: ['developers'], rights }));
  const ci = await access.createToken('ci', rights, { expiresUnixMs: Date.now() + thousandYearsMs });
  const revoked = await access.createToken('revoked', rights);
  await access.revokeToken('revoked');
  const session = await signIn(node, provider);
  return { ci: ci.token, revoked: revoked.token, person: session['token']!, renewal: session['renewal_token']! };
}

async function applyDefinitions(node: ServerHost, client: LogboomClient): Promise<void> {
  const env = { LOGBOOM_ADDRESS: node.address, LOGBOOM_TOKEN: adminToken };
  await client.topics.create('web');
  await client.exports.create('lake', { topic: 'web', location: fixedDirectory });
  await client.exports.pause('lake');
  for (const [command, text] of Object.entries({ dashboard: dashboards, 'ingest-rules': ingestRules, alert: rules }))
    await release.output([command, 'apply', fileWith(text)], { env });
  await client.owners.change('ops', { newOwner: 'ci' });
  await post(node, '/v1/topics/web/records?message_field=message', [
    { message: 'first' },
    { message: 'routed', team: 'shop' },
  ]);
  expect(await textsOf(client, 'team-shop')).toHaveLength(1);
}

const sampleTimes = async (client: LogboomClient): Promise<number[]> =>
  (await textsOf(client, 'logboom.samples')).map((text) => (JSON.parse(text) as { timeMs: number }).timeMs);

test('one node with tokens, roles, a sign-in, dashboards, owners, ingest and recording rules, and audited reads', async () => {
  await claimFixedDirectory();
  const repository = temporaryDirectory();
  const remoteWrite = await startRemoteWrite();
  const { node, provider } = await securedNode(
    {
      ...withRepository(repository),
      export: { allowedLocations: [fixedDirectory] },
    },
    release,
  );
  await node.start({ alerts: { remoteWriteUrl: remoteWrite.url } });
  const client = await release.client({ address: node.address, token: adminToken });
  const tokens = await grantAccess(node, client, provider);
  await applyDefinitions(node, client);
  // The node counts a sample once it has stored its checkpoint.
  await expect.poll(async () => (await node.metrics()).sum('logboom_alert_samples_total')).toBeGreaterThan(1);
  await node.process.stop();

  // From here on samples wait, and the topics that senders create are soon empty. A group keeps `idle` from deletion.
  await node.start({ newTopics: { shards: 2, retentionAgeMs: '1s', deleteEmptyAfterMs: '3s' } });
  await post(node, '/v1/topics/idle/records', { message: 'expires' });
  await client.groups.reset('billing', { topic: 'idle', to: 'newest' });
  await expect.poll(() => textsOf(client, 'idle')).toEqual([]);
  await expect.poll(async () => (await sampleTimes(client)).length).toBeGreaterThan(remoteWrite.samples.length + 1);
  const unsentTimesMs = (await sampleTimes(client)).slice(remoteWrite.samples.length);
  const state = await readSecured(client);
  expect(state).toMatchObject({
    tokens: [{ name: 'ci', source: 'cluster' }, { name: 'ops' }],
    roles: [{ name: 'readers' }],
    users: [{ roles: ['readers'] }],
    ingestRules: [{ name: 'apps' }],
    rules: [{ rule: { record: 'web:lines' } }, { rule: { alert: 'Panic' } }],
    owned: ['dashboard', 'export', 'rules', 'search'].map((kind) => ({ kind, owner: 'ci' })),
    reads: { 0: expect.any(String) as string },
  });
  await takeSnapshots(client);

  // The commands that delete an empty topic stay in the WAL alone.
  await post(node, '/v1/topics/deleted/records', { message: 'expires' });
  await expect.poll(async () => (await textsOf(client, 'logboom.audit')).at(-1)).toContain('"cause":"empty"');
  await node.process.kill();
  writeRecorded('secured', { state, tokens, unsentTimesMs, writtenUnixMs: Date.now() } satisfies RecordedSecured);
  archive(node.dataDirectory, 'secured-node');
  archive(repository, 'secured-repository');
});
