/** A zstd frame may have any number of empty blocks, so a payload can be far larger than its records. A build holds the payloads too. */
import { beforeAll, expect, it } from 'vitest';
import { loadSegmentRange as loadSealed } from '../../../../src/core/sealing/segment-loader.js';
import { appendCommand } from '../../../../src/core/streams/index.js';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { storedZstdFrame, zstdContentBytes } from '../../../../src/lib/zstd/frame.js';
import { decompressZstd } from '../../../../src/lib/zstd/sync.js';
import type { StreamsReplica } from '../../../../src/server/cluster/common/partitions.js';
import { loadIndexInput as loadDerived } from '../../../../src/services/query/index/index-input.js';
import { TestPartition } from '../../../core/streams/support/partition.js';
import { textBatch } from '../../../core/streams/support/records.js';
import { codecOver } from '../sealed/support.js';

const partition = new TestPartition();
const { signal } = new AbortController();
const weightMax = 300_000;

beforeAll(async () => {
  partition.create('web');
  const batch = await textBatch(['a line']);
  const frame = storedZstdFrame(batch.payload);
  const payload = Buffer.concat([frame.subarray(0, 9), Buffer.alloc(3 * 20_000), frame.subarray(9)]);
  expect(decompressZstd(payload, zstdContentBytes(payload))).toEqual(new Uint8Array(batch.payload));
  for (let count = 0; count < 100; count += 1)
    partition.run(appendCommand(partition.view('web'), { ...batch, codec: Codec.zstd, payload }, {}, partition.limits));
});

it('the sealer loads no more of them than a segment weighs', async () => {
  const range = { streamId: partition.view('web').id, fromSeq: 0, toSeq: 100 };
  const bounds = { ...range, weightMax, batchesMax: Infinity, spanMsMax: Infinity, marks: [] };
  const draft = codecOver().draft({ topic: 'web', blockBytes: 1024 });
  expect(
    (await loadSealed({ replica: { reader: partition.store } } as never, bounds, draft, signal)).facts,
  ).toMatchObject({ fromSeq: 0, toSeq: 5 });
});

it('nor does the indexer', async () => {
  const replica = { machine: partition.machine, reader: partition.store } as unknown as StreamsReplica;
  const piece = await loadDerived(replica, partition.view('web'), { fromSeq: 0, toSeq: 100 }, weightMax, signal);
  expect(piece).toMatchObject({ fromSeq: 95, toSeq: 100 });
});
