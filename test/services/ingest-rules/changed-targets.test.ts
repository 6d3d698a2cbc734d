/** A route's target is deleted or forbidden while the node still has a plan that names it. */
import { readFile, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { startSecuredNode } from '../../support/secured-node.js';
import { callsOf } from '../groups/support.js';
import { command, post, textsOf } from './support.js';

const rules =
  'rules:\n  - name: apps\n    topics: [logs]\n    route:\n      - { where: { kind: audit }, to: security }\n';

test('the records for the other topics are stored once', async () => {
  const tokens = {
    admin: { token: 'admin', grants: [{ streams: '*', rights: ['read', 'append', 'admin'] }], cluster: ['admin'] },
    app: { token: 'app', grants: [{ streams: ['logs', 'security'], rights: ['append', 'admin'] }] },
  } as const;
  const secured = await startSecuredNode(tokens, ['--api-enabled']);
  const { node, tokensFile } = secured;
  expect(await command(secured, 'ingest-rules apply -', rules)).toMatchObject({ text: 'rule set apps: created\n' });
  const routed = (name: string): string => JSON.stringify({ kind: 'audit', name });
  const send = async (name: string): Promise<void> =>
    expect(await post(secured, `${name}\n${routed(name)}`, '', 'app')).toMatchObject({ status: 200, accepted: 2 });
  await send('first');

  await callsOf(() => node.api, { authorization: 'Bearer admin' })('DeleteTopic', { name: 'security' });
  await send('deleted');
  expect(await textsOf(secured, 'security')).toEqual([routed('deleted')]);

  await send('allowed');
  await writeFile(tokensFile, (await readFile(tokensFile, 'utf8')).replace('security', 'other'));
  const asApp = callsOf(() => node.api, { authorization: 'Bearer app' });
  await expect
    .poll(() => asApp('GetStream', { name: 'security' }).catch((error: unknown) => error))
    .toMatchObject({ reason: 'PERMISSION_DENIED' });
  await send('forbidden');
  expect(await textsOf(secured, 'logs')).toEqual(['first', 'deleted', 'allowed', 'forbidden', routed('forbidden')]);
});
