/** Who may erase what, and who is told what. */
import { expect, test } from 'vitest';
import { startSecuredNode, type TestToken } from '../../support/secured-node.js';
import { append, search } from '../alerts/support.js';
import { callsOf, type Call } from '../groups/support.js';

const grant = (streams: string, ...rights: string[]): NonNullable<TestToken['grants']>[number] => ({ streams, rights });

test('erasing takes its own right, and counts take the right to read', async () => {
  const { node } = await startSecuredNode({
    owner: { token: 'owner', grants: [grant('*', 'read', 'append', 'admin')], cluster: ['admin'] },
    blind: { token: 'blind', grants: [grant('web', 'erase')] },
    web: { token: 'web', grants: [grant('web', 'erase'), grant('*', 'read')] },
    stranger: { token: 'stranger', grants: [grant('app', 'read', 'erase')] },
  });
  const as = (token: string): Call => callsOf(() => node.api, { authorization: `Bearer ${token}` });
  for (const name of ['web', 'app']) {
    await as('owner')('CreateTopic', { name });
    await append(as('owner'), name, ['both', name]);
  }
  const denied = { reason: 'PERMISSION_DENIED' };
  for (const query of ['{topic="web"}', '{}', '{} |= "nowhere"', '{topic=~"none.*"}'])
    await expect(as('owner')('Erase', { query }), query).rejects.toMatchObject(denied);
  await expect(as('web')('Erase', { query: '{} |= "both"' })).rejects.toMatchObject({
    ...denied,
    facts: { stream: 'app' },
  });
  await expect(as('blind')('Erase', { purgeOnly: true, topics: ['app'] })).rejects.toMatchObject(denied);
  for (const query of ['{} |= "both"', '{} |= "nowhere"'])
    expect(await as('blind')('Erase', { query, dryRun: true })).toMatchObject({
      records: undefined,
      topics: [],
      samples: [],
    });

  expect((await as('web')('Erase', { query: '{} |= "web"' })).records).toBe(1);
  expect(await as('blind')('Erase', { query: '{} |= "both"' })).toMatchObject({
    records: undefined,
    erasure: { records: undefined },
  });
  expect(await search(node.api, '{}', { authorization: 'Bearer owner' })).toEqual(['both', 'app']);
  const seenBy = async (token: string): Promise<unknown[]> =>
    (await as(token)('ListErasures', {})).erasures.map((erasure) => `${erasure.token} ${erasure.records}`).toSorted();
  expect(await seenBy('owner')).toEqual(['blind 1', 'web 1']);
  expect(await seenBy('blind')).toEqual(['blind undefined', 'web undefined']);
  expect(await seenBy('stranger')).toEqual([]);
});
