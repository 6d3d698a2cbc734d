/** Today's build opens a release's tokens, sign-ins, dashboards, ingest and recording rules. pin/secured.pin.ts wrote them. */
import { describe, expect, test } from 'vitest';
import type { LogboomClient } from '../../src/client/index.js';
import { startRemoteWrite, type RemoteWrite } from '../everything/remote-write.js';
import type { ServerHost } from '../integration/support/server-process.js';
import { consoleUrlAt, statusOfRead } from '../services/access/sign-in/support.js';
import { withRepository } from './support/contents.js';
import { hasSignIn, releases, restoresAll } from './support/releases.js';
import { adminToken, post, readSecured, securedNode, signInStep, type RecordedSecured } from './support/secured.js';
import { textsOf } from './support/services.js';
import { extract, recordedIn, setClocks, verifyAndRestore } from './support/stored.js';

describe.each(releases.filter(hasSignIn))('the secured node of $version', (release) => {
  const recorded = recordedIn<RecordedSecured>(release, 'secured');

  const sources = restoresAll(release) ? ['data directory', 'repository'] : ['data directory'];

  test.each(sources)('opens whole from its %s, and goes on', async (source) => {
    const isRestored = source === 'repository';
    const remoteWrite = await startRemoteWrite();
    const { node } = await securedNode({
      ...withRepository(extract(release, 'secured-repository')),
      alerts: { remoteWriteUrl: remoteWrite.url },
      newTopics: { deleteEmptyAfterMs: '1s' },
    });
    if (isRestored) await verifyAndRestore(node);
    else extract(release, 'secured-node', node.dataDirectory);
    setClocks([node], recorded.writtenUnixMs);
    await node.start();

    const client = node.client({ token: adminToken });
    expect(await readSecured(client)).toMatchObject(recorded.state);
    await expectTokensToWork(node, recorded, isRestored);
    await expectIngestRulesToApply(node, client);
    await expectRulesToGoOn(client, remoteWrite, recorded);
    await expectDashboardToChange(client);
    await expectEmptyTopicsToGo(client);
    expect(node.process.faults).toEqual([]);
  });
});

async function expectTokensToWork(node: ServerHost, { tokens }: RecordedSecured, isRestored: boolean): Promise<void> {
  const url = consoleUrlAt(node.port);
  await expect.poll(() => statusOfRead(url, tokens.ci)).toBe(200);
  expect(await statusOfRead(url, tokens.ci, 'team-shop')).toBe(403);
  expect(await statusOfRead(url, tokens.revoked)).toBe(401);
  // A restore ends every sign-in.
  expect(await statusOfRead(url, tokens.person)).toBe(isRestored ? 401 : 200);
  if (isRestored) return;
  const renewed = await signInStep(node, 'renew', { renewal_token: tokens.renewal });
  expect(renewed).toMatchObject({ token: tokens.person, roles: ['readers'] });
}

async function expectIngestRulesToApply(node: ServerHost, client: LogboomClient): Promise<void> {
  await post(node, '/v1/topics/web/records?message_field=text', [
    { text: 'healthz' },
    { text: 'panic password=hunter2' },
    { text: 'beyond maxTopics', team: 'bank' },
    { text: 'routed too', team: 'shop' },
  ]);
  expect(await textsOf(client, 'web')).toEqual(['first', 'panic password=***', 'beyond maxTopics']);
  expect(await textsOf(client, 'team-shop')).toEqual(['routed', 'routed too']);
}

async function expectRulesToGoOn(
  client: LogboomClient,
  { samples }: RemoteWrite,
  { unsentTimesMs }: RecordedSecured,
): Promise<void> {
  await expect.poll(() => client.alerts.list()).toMatchObject({ alerts: [{ rule: 'Panic', state: 'firing' }] });
  await expect.poll(() => samples.at(-1)?.value).toBe(3);
  // The samples begin with those that waited, and have neither a repeat nor a gap.
  const timesMs = samples.map(({ timeMs }) => timeMs);
  expect(timesMs).toEqual(timesMs.map((_, at) => unsentTimesMs[0]! + 1000 * at));
}

async function expectDashboardToChange({ views }: LogboomClient): Promise<void> {
  const { view } = await views.get('dashboard', 'Shop');
  await views.apply([{ ...view, description: 'Changed.' }]);
  expect(await views.get('dashboard', 'Shop')).toMatchObject({
    owner: 'ci',
    view: { description: 'Changed.', panels: view.panels },
  });
}

/** The node deletes `idle` only if it still knows that a sender has created it. */
async function expectEmptyTopicsToGo({ topics, groups }: LogboomClient): Promise<void> {
  const missing = { reason: 'STREAM_NOT_FOUND' };
  await expect(topics.get('deleted')).rejects.toMatchObject(missing);
  expect((await topics.get('idle')).shards).toHaveLength(2);
  await groups.delete('billing');
  await expect.poll(() => topics.get('idle').catch((error: unknown) => error)).toMatchObject(missing);
}
