import { expect, test } from 'vitest';
import { append, search } from '../../../services/alerts/support.js';
import { callsOf } from '../../../services/groups/support.js';
import { eventually } from '../../../support/patience.js';
import { startTestNode } from '../../../support/test-node.js';

test('a protected topic grows and is erased from, but loses no other record until the protection is lifted', async () => {
  const { node } = await startTestNode({ flags: ['--partitions=2'] });
  const call = callsOf(() => node.api, {});
  const name = 'web';
  await call('CreateTopic', { name, config: { retentionAgeMs: 1e9, protected: true } });
  await append(call, name, ['one', 'hunter2']);
  for (const [index, shard] of ['web', 'web#1'].entries()) {
    await call('UpdateTopic', { name, shards: index + 1, retentionAgeMs: 2e9 });
    const results = await Promise.allSettled([
      call('DeleteTopic', { name }),
      call('UpdateTopic', { name, retentionAgeMs: 1e9 }),
      call('UpdateTopic', { name, retentionAgeMs: 0, retentionBytes: 1e12 }),
      call('UpdateTopic', { name, retentionAgeMs: 1, protected: false }),
      call('DeleteStream', { name: shard }),
      call('UpdateStream', { name: shard, retentionBytes: 1 }),
      call('UpdateStream', { name: shard, deleteBeforeSeq: 2 }),
    ]);
    expect(results).toMatchObject(results.map(() => ({ reason: { reason: 'TOPIC_PROTECTED' } })));
  }
  await call('Erase', { query: '{topic="web"} |= "hunter2"' });
  expect(await search(node.api, '{topic="web"}', {})).toEqual(['one']);

  const { topic } = await call('UpdateTopic', { name, protected: false });
  expect(topic?.shards.map(({ config }) => config?.protected)).toEqual([undefined, undefined]);
  await eventually(async () =>
    expect(await search(node.api, '{topic="logboom.audit"} |= "protected"', {})).toEqual([
      expect.stringContaining('"changes":{"protected":{"from":true,"to":false}}'),
    ]),
  );
  await call('DeleteTopic', { name });
  expect((await call('ListStreams', {})).streams).toEqual([]);
});
