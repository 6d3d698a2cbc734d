import { expect, test } from 'vitest';
import { shardName } from '../../../../src/lib/base/shards.js';
import { ServedCommands } from '../../../cli/served-commands.js';

const served = new ServedCommands(['--partitions=2', '--read-in-flight-bytes=1MiB']);

test('a tail gets past shards whose large records together exceed the read budget', async () => {
  const { client } = served;
  await client.topics.create('large', { shards: 3 });
  const places = [0, 1].flatMap((seq) => [0, 1, 2].map((shard) => `${shard}/${seq}`));
  for (const place of places) {
    await client.append(shardName('large', Number(place[0])), [place.padEnd(400_000)], { codec: 'none' });
  }
  const expected = [];
  for await (const { text } of client.readTopic('large')) expected.push(text.trimEnd());
  expect(expected.toSorted()).toEqual(places.toSorted());
  const tailed = [];
  for await (const { text } of client.tailTopic('large', { sinceMs: 0 })) {
    if (tailed.push(text.trimEnd()) === places.length) break;
  }
  expect(tailed).toEqual(expected);
});
