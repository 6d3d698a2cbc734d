import { expect, test } from 'vitest';
import { holdsShard } from '../../../../src/services/query/fan-out/open-shard.js';
import { pinnedShardOf, streamFieldsOf } from '../../../../src/services/query/fan-out/shard-messages.js';
import { shardOf } from '../../../../src/services/query/fan-out/shards.js';
import { TestPartition } from '../../../core/streams/support/partition.js';

test('a replica that has all records of a query, but not their erasure, does not answer it', async () => {
  const partition = new TestPartition();
  partition.featureLevel = 3;
  partition.create('web');
  await partition.mustAppend('web', ['secret']);
  const router = { partitionOf: () => 1, replicaOfStream: () => partition };
  const parts = { services: { router, hasReplica: () => true } } as never;
  const { id: streamId, epoch } = partition.view('web');
  const listed = { ...shardOf('web'), epoch, firstSeq: 0, nextSeq: 1, erasedLsn: partition.log.length + 1 };
  // As another node is asked for it.
  const shard = pinnedShardOf({ ...streamFieldsOf(listed), fromSeq: 0, toSeq: 1 });
  expect(holdsShard(parts, shard)).toBe(false);
  partition.run({ type: 'erase-records', streamId, ranges: [0, 1] });
  expect(holdsShard(parts, shard)).toBe(true);
});
