/** What a node with tokens and sign-in shows: access, dashboards, owners, ingest and recording rules, and recovery. */
import path from 'node:path';
import { PassThrough } from 'node:stream';
import { expect } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { startRemoteWrite } from '../../everything/remote-write.js';
import { segmentFiles } from '../../integration/support/sealed-history.js';
import type { ServerHost } from '../../integration/support/server-process.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import type { TestProvider } from '../../services/access/sign-in/provider.js';
import { consoleUrlAt } from '../../services/access/sign-in/support.js';
import { eventually } from '../../support/patience.js';
import type { Build } from '../support/build.js';
import { recordsOf, withRepository } from '../support/contents.js';
import { loseSegment } from '../support/lost-segment.js';
import { hasGrowth, releases } from '../support/releases.js';
import {
  adminToken,
  dashboards,
  fileWith,
  ingestRules,
  post,
  securedNode,
  signIn,
  signInStep,
} from '../support/secured.js';
import { mcpFacts } from './mcp.js';
import { jsonFacts, Session } from './output.js';
import { healthFacts } from './routes.js';

/** The command line of one build against a node of another, or of the same. Only the commands that the release `pinned` has are run. */
export async function securedFacts(commandLine: Build, server: Build, pinned = releases.at(-1)!): Promise<string[]> {
  const repository = temporaryDirectory();
  const { node, provider } = await securedNode(
    {
      ...withRepository(repository),
      stateStore: { flushAgeMs: 100 },
      partitions: 1,
      sealing: { segmentBatches: 4, intervalMs: 50 },
      alerts: { remoteWriteUrl: (await startRemoteWrite()).url },
    },
    server,
  );
  await node.start();
  const client = await commandLine.client({ address: node.address, token: adminToken });
  const env = { LOGBOOM_ADDRESS: node.address, LOGBOOM_TOKEN: adminToken };
  const session = new Session(commandLine, [node.address], env);
  const person = new Session(commandLine, [node.address], { XDG_STATE_HOME: temporaryDirectory() });

  await grantAccess(session);
  await useRecovery(session, node, client, repository);
  await useIngestRules(session, node);
  await useRecordingRules(session, client);
  await useSignIn(person, node, provider);
  await useDashboards(session, node);
  if (hasGrowth(pinned)) await useDashboardVersions(session, client);
  const tools = await mcpFacts(commandLine, env);
  await withdrawAccess(session);
  await useSetup(session);
  const shown = [...(await auditFacts(client)), ...(await healthFacts('node', node.port + 1))];
  await node.process.kill();
  expect(node.process.log).not.toContain('the provider gave no refresh token');
  return [...session.facts, ...person.facts, ...tools, ...shown];
}

async function grantAccess(session: Session): Promise<void> {
  const limits = ['--rate-limit=5MB/s', '--concurrent-queries=4'];
  const rights = ['--grant=read:web', '--cluster=read,alerts', '--agent-group=web', ...limits];
  // This is refused until the new node has raised its feature level.
  await eventually(() => session.run('role set', ['readers', '--group=developers', ...rights]));
  await session.run('token create', ['ci', '--expires=1d', ...rights]);
  for (const command of ['role list', 'token list', 'whoami']) await session.run(command);
}

async function withdrawAccess(session: Session): Promise<void> {
  await session.run('user list');
  for (const action of ['sign-out', 'remove']) await session.run(`user ${action}`, ['dev@example.com']);
  await session.run('role delete', ['readers']);
  await session.run('token revoke', ['ci']);
  await session.run('owner list');
  await session.fail('token revoke ci');
  await session.fail('role delete readers');
}

async function useRecovery(
  session: Session,
  node: ServerHost,
  client: LogboomClient,
  repository: string,
): Promise<void> {
  await client.topics.create('lost');
  for (const line of ['one', 'two', 'three', 'four']) await client.append('lost', [line]);
  await expect.poll(() => client.streams.get('lost')).toMatchObject({ sealedRecords: 4 });
  const { archivedLsn } = await eventually(() => client.cluster.createSnapshot(1));
  await expect.poll(() => client.cluster.trim(1)).toMatchObject({ trimPoint: archivedLsn });
  // The trim point takes effect with the next write.
  await client.append('lost', ['five']);
  await loseSegment(client, segmentFiles(node).at(-1)!, repository);
  await session.run('partition give-up', ['1', '--yes']);
  await session.run('partition give-up', ['1']);
  await session.run('read --partial', ['lost']);
  await session.fail('search lost one');
  await client.topics.delete('lost');
  for (const command of ['snapshot adopt-repository', 'snapshot fork', 'reindex --dry-run']) await session.run(command);
}

/** Leaves a record in the topic `web`. */
async function useIngestRules(session: Session, node: ServerHost): Promise<void> {
  const file = fileWith(ingestRules);
  await session.run('ingest-rules try', [file, '--label=team=shop'], { stdin: 'healthz\npassword=hunter2\n' });
  await session.run('ingest-rules apply', [file]);
  await post(node, '/v1/topics/web/records', [{ level: 'error', note: 'password=hunter2' }, { team: 'shop' }]);
  await session.run('query', ['level:error (password OR timeout)']);
  await session.run('ingest-rules show');
  await session.run('ingest-rules delete', ['apps']);
  await session.fail('ingest-rules delete apps');
}

async function useRecordingRules(session: Session, client: LogboomClient): Promise<void> {
  const rule = { record: 'web:lines', expr: 'sum(count_over_time({topic="web"}[1h]))', labels: { team: 'shop' } };
  const file = fileWith(JSON.stringify({ groups: [{ name: 'web', interval: '1s', rules: [rule] }] }));
  await session.run('alert apply', [file]);
  await expect.poll(() => recordsOf(client, 'logboom.samples')).not.toEqual([]);
  await session.run('alert list');
  await session.run('alert test', [file, '--since=10s']);
}

async function useSignIn(person: Session, node: ServerHost, provider: TestProvider): Promise<void> {
  const stdin = new PassThrough();
  let shown = '';
  const login = person.run('login', [consoleUrlAt(node.port), '--no-browser'], {
    stdin,
    onStderr: (text) => (shown = text),
  });
  await expect.poll(() => shown).toContain(provider.issuer);
  stdin.write(`${await provider.visit(/http\S+/.exec(shown)![0])}\n`);
  await login;
  await person.run('whoami');
  await person.run('logout');
  await person.fail('whoami');

  const finished = await signIn(node, provider);
  const renewed = await signInStep(node, 'renew', { renewal_token: finished['renewal_token'] });
  person.facts.push(
    ...jsonFacts('http api POST /v1/sign-in/finish ', finished),
    ...jsonFacts('http api POST /v1/sign-in/renew ', renewed),
  );
}

async function useDashboards(session: Session, { port }: ServerHost): Promise<void> {
  await session.run('dashboard apply', [fileWith(dashboards)]);
  for (const command of ['dashboard list', 'dashboard export', 'owner list --all']) await session.run(command);
  const headers = { authorization: `Bearer ${adminToken}` };
  for (const name of ['views', 'view?kind=dashboard&name=Shop', 'owned', 'tokens', 'roles', 'users', 'whoami']) {
    const response = await fetch(`${consoleUrlAt(port)}/v1/${name}`, { headers });
    expect(response.status, name).toBe(200);
    session.facts.push(...jsonFacts(`http api GET /v1/${name} `, await response.json()));
  }
  await session.run('owner change', ['ops', 'ci']);
  await session.run('dashboard delete', ['Shop']);
  await session.fail('dashboard delete Shop');
}

async function useDashboardVersions(session: Session, { views }: LogboomClient): Promise<void> {
  for (const text of [dashboards, dashboards.replace('from: 6h', 'from: 1h')])
    await session.run('dashboard apply', [fileWith(text)]);
  await session.run('dashboard history', ['Shop']);
  const [, earlier] = await views.history('dashboard', 'Shop');
  await session.run('dashboard rollback', ['Shop', earlier!.view.version]);
}

async function useSetup(session: Session): Promise<void> {
  const out = ['--out', path.join(temporaryDirectory(), 'cluster'), '--skip-checks'];
  await session.run('cluster setup', [...out, '--nodes=localhost', '--repository', temporaryDirectory()]);
  await session.run('cluster setup --renew', out);
}

/** Programs read the audit topics, so the fields of their records are facts too. */
async function auditFacts(client: LogboomClient): Promise<string[]> {
  await expect.poll(() => recordsOf(client, 'logboom.audit.reads')).not.toEqual([]);
  const [read] = await recordsOf(client, 'logboom.audit.reads');
  return [read!, ...(await recordsOf(client, 'logboom.audit'))].flatMap(({ text }) => {
    const event = JSON.parse(text) as { action?: string };
    return jsonFacts(`audit ${event.action ?? 'read'} `, event);
  });
}
