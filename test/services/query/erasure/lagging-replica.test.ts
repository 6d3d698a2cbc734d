import { expect, test } from 'vitest';
import { allTime } from '../../../../src/services/query/common/records.js';
import { holdsShard } from '../../../../src/services/query/fan-out/open-shard.js';
import { decodeQueryPageToken, encodeQueryPageToken } from '../../../../src/services/query/fan-out/page-token.js';
import { pinnedShardOf, streamFieldsOf } from '../../../../src/services/query/fan-out/shard-messages.js';
import { shardOf } from '../../../../src/services/query/fan-out/shards.js';
import { TestPartition } from '../../../core/streams/support/partition.js';

test('a replica that has all records of a query, but not their erasure, does not answer it', async () => {
  const partition = new TestPartition();
  partition.featureLevel = 3;
  partition.create('web');
  await partition.mustAppend('web', ['secret']);
  const router = { partitionOf: () => 1, replica: () => partition };
  const parts = { services: { router, hasReplica: () => true } } as never;
  const { id: streamId, epoch } = partition.view('web');
  const listed = { ...shardOf('web'), epoch, firstSeq: 0, nextSeq: 1, erasedLsn: partition.log.length + 1 };
  // As another node is asked for it.
  const shard = pinnedShardOf({ ...streamFieldsOf(listed), fromSeq: 0, toSeq: 1 });
  // As a later page finds it in its token.
  const scope = { query: '{}', topics: [], time: allTime, direction: 'forward' } as const;
  const position = { shards: [listed], isPartial: true, last: { timeNanos: 0n, rank: 0, seq: 0 } };
  const later = decodeQueryPageToken(scope, encodeQueryPageToken(scope, position));
  expect(later).toEqual(position);
  const holds = (): boolean[] => [shard, ...later.shards].map((each) => holdsShard(parts, each));
  expect(holds()).toEqual([false, false]);
  partition.run({ type: 'erase-records', streamId, ranges: [0, 1] });
  expect(holds()).toEqual([true, true]);
});
