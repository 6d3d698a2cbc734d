/** The same records in a node and in exports of each format, read by one suite. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { shardName, topicOfStream } from '../../../../src/lib/base/shards.js';
import { decodeTopicToken, encodeTopicToken } from '../../../../src/server/api/topic-reads/topic-token.js';
import type { FileFormat } from '../../../../src/services/export/files/types.js';
import { loadConfiguration, startNode, type RunningNode } from '../../../../src/node/index.js';
import type { QueryBatch } from '../../../../src/services/query/common/records.js';
import { pagesFrom, paginationContract, recordsOfPages, type ReadPage } from '../../../contracts/pagination.js';
import { messageOfBatch, recordOf, recordsOfBatches, storedBatch } from '../../../support/records.js';
import type { ModelRecord, PlacedRecord } from '../../../support/records.js';
import { isSoak } from '../../../support/rounds.js';
import { tieredRunFlags } from '../../../support/sealing/sealed-run.js';
import { testFlags } from '../../../support/test-node.js';
import { Bucket } from './bucket.js';

const topics = { three: 3, one: 1 } as const;
const formats: readonly FileFormat[] = ['parquet', 'csv', 'json'];
const records = new Map<string, PlacedRecord[]>();
const buckets = new Map<string, Bucket>();
let directory: string;
let node: RunningNode;

function recordAt(shard: number, seq: number, hasLabels: boolean): ModelRecord {
  const line = `shard ${shard}, record ${seq} ${'x'.repeat(seq === 40 ? 6000 : seq % 90)}`;
  return recordOf(seq % 13 === 0 ? Buffer.from(`\xff${line}`, 'latin1') : line, {
    nanos: seq % 3 === 0 ? undefined : 1_700_000_000_123_456_789n + BigInt(seq),
    labels: hasLabels && seq % 5 > 0 ? [{ key: 'host', value: `h${seq % 2}` }] : [],
    attributes: seq % 4 === 0 ? [{ key: 'trace.id', value: `t${seq}` }] : [],
  });
}

/** Batches of all codecs and of many sizes; the shards get theirs at the same time, so that append times tie. */
async function fill(topic: string, shardCount: number): Promise<{ epoch: number; batches: QueryBatch[] }[]> {
  const context = { signal: new AbortController().signal };
  await node.api.call('CreateTopic', { name: topic, shards: shardCount }, context);
  const shards = Array.from({ length: shardCount }, () => ({ epoch: 0, nextSeq: 0, batches: [] as QueryBatch[] }));
  for (let round = 0; round < 12; round++) {
    const appends = shards.map(async (state, shard) => {
      const length = [1, 30, 2, 17][(round + shard) % 4]!;
      const made = Array.from({ length }, (_, index) => recordAt(shard, state.nextSeq + index, round % 3 === 0));
      const batch = storedBatch(state.nextSeq, 0, made, round % 3 === 1 ? Codec.none : Codec.zstd);
      const answer = await node.api.call(
        'Append',
        { stream: shardName(topic, shard), batch: messageOfBatch(batch) },
        context,
      );
      state.batches.push({ ...batch, appendTimeMs: answer.appendTimeUnixMs });
      state.epoch = answer.streamEpoch;
      state.nextSeq += length;
    });
    await Promise.all(appends);
    const doneMs = Date.now();
    while (round % 2 === 1 && Date.now() <= doneMs + 1) await sleep(1);
  }
  return shards;
}

beforeAll(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'logboom-pages-'));
  const flags = [...testFlags, ...tieredRunFlags(`${directory}/data`), `--data-dir=${directory}/data`];
  const { configuration } = loadConfiguration({ flags });
  node = await startNode(configuration, { logger: noLogger });
  for (const [topic, shardCount] of Object.entries(topics)) {
    const shards = await fill(topic, shardCount);
    const all = shards.flatMap(({ batches }, shard) => recordsOfBatches(batches, shard));
    records.set(
      topic,
      all.sort((a, b) => a.appendTimeMs - b.appendTimeMs || a.shard - b.shard || a.seq - b.seq),
    );
    for (const format of formats) {
      const bucket = new Bucket({ format }, { topic });
      buckets.set(`${format} ${topic}`, bucket);
      for (const [shard, { epoch, batches }] of shards.entries()) {
        // Files and pieces end within batches.
        for (const [fromSeq, toSeq] of [
          [0, 20],
          [20, 21],
          [21, 111],
          [111, Infinity],
        ] as const) {
          await bucket.write(batches, { shard, epoch, fromSeq, toSeq, pieceBytes: 5000 });
        }
      }
    }
  }
});

afterAll(async () => {
  await node.stop();
  await rm(directory, { recursive: true });
});

const live: ReadPage = ({ topic, oneShard, ...request }) => {
  const context = { signal: new AbortController().signal };
  return oneShard === true
    ? node.api.call('Read', { ...request, stream: topic }, context)
    : node.api.call('ReadTopic', { ...request, topic }, context);
};
const archived =
  (format: FileFormat): ReadPage =>
  (request) =>
    buckets.get(`${format} ${topicOfStream(request.topic ?? '')}`)!.read(request);
const recordsOf = (topic: string): PlacedRecord[] => records.get(topic)!;

paginationContract('the live store', () => ({ read: live, recordsOf }));
// Paging does not depend on the format, and the last test below reads all three.
for (const format of isSoak ? formats : formats.slice(0, 1))
  paginationContract(`an archive in ${format}`, () => ({ read: archived(format), recordsOf }));

const reads = [{ topic: 'three' }, { topic: 'one' }, { topic: 'three#1', oneShard: true }].flatMap((source) =>
  [0, 1].map((direction) => ({ ...source, direction })),
);

test.each(reads)('an archive gives the tokens of the live store, without stamps: %j', async (source) => {
  const sinceUnixMs = recordsOf('one')[60]!.appendTimeMs;
  const scope = { name: source.topic, direction: source.direction === 0 ? 'forward' : 'backward', crc32 } as const;
  const withoutStamps = (token: string): string =>
    encodeTopicToken(
      scope,
      decodeTopicToken(scope, token).map((position) => ({ ...position, stamp: undefined })),
    );
  for (const start of [{ limit: 9 }, { limit: 100 }, { last: 70, limit: 33 }, { sinceUnixMs, limit: 40 }]) {
    const tokensOf = async (read: ReadPage): Promise<string[]> =>
      (await pagesFrom(read, { ...source, ...start })).map(({ nextPageToken }) => nextPageToken);
    expect(await tokensOf(archived('parquet'))).toEqual((await tokensOf(live)).map(withoutStamps));
  }
});

test.each(reads)('a reader may change between the live store and an archive at every page: %j', async (source) => {
  const request = { ...source, limit: 11, acceptCodecs: Object.values(Codec) };
  const readers = [live, archived('parquet'), archived('csv'), live, archived('json')];
  let count = 0;
  const mixed = await pagesFrom((each) => readers[count++ % readers.length]!(each), request);
  expect(recordsOfPages(mixed, source.direction)).toEqual(
    recordsOfPages(await pagesFrom(live, request), source.direction),
  );
});
