/** Every kind of read gives the same answer before its records are sealed, afterwards, and when that happens in the middle of it. */
import { randomUUID } from 'node:crypto';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { LogRecord, ReadPageOptions } from '../../../../src/client/index.js';
import { deleteRecordsApi } from '../../../../src/services/protocols/kafka/records/messages.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { lineOf, readContents, recordsOf } from '../../../released/support/contents.js';
import { definitionIn, linesIn } from '../../../services/export/support.js';
import { callsOf, commitAlone } from '../../../services/groups/support.js';
import { KafkaClient } from '../../../services/protocols/kafka/support/kafka-client.js';
import { fetchOne, listOffset } from '../../../services/protocols/kafka/support/record-calls.js';
import { recordCount, SealingNode, type FilledTopic } from './sealing-node.js';

const range = (from: number, to: number, step = 1): number[] =>
  Array.from({ length: Math.ceil((to - from) / step) }, (_, at) => from + at * step);
const textsAt = (seqs: readonly number[]): string[] => seqs.map((seq) => `record ${seq}`);
const allSeqs = range(0, recordCount);

const seen = (records: readonly LogRecord[]) => ({
  texts: records.map(({ text }) => text),
  lines: records.map(lineOf),
});

async function paged({ client }: SealingNode, name: string, { reverse, ...start }: ReadPageOptions) {
  const [records, tokens]: [LogRecord[], string[]] = [[], []];
  for (let from = start; ;) {
    const page = await client.readPage(name, { ...from, reverse, limit: 16 });
    records.push(...page);
    tokens.push(page.nextPageToken);
    if (page.recordCount < 16) return { ...seen(records), tokens };
    from = { pageToken: page.nextPageToken };
  }
}

async function context({ client }: SealingNode, name: string, sameProducer: boolean) {
  const { records, moreBefore, moreAfter } = await client.context(name, 19, { before: 5, after: 7, sameProducer });
  return { ...seen(records), moreBefore, moreAfter };
}

const kafkaOf = ({ started }: SealingNode): Promise<KafkaClient> => KafkaClient.connect(started.node.addresses.kafka);

const reads: Record<string, { read: (node: SealingNode, topic: FilledTopic) => Promise<object>; has: object }> = {
  'a paged read': {
    read: (node, { name }) => paged(node, name, { fromSeq: 0 }),
    has: { texts: textsAt(allSeqs) },
  },
  'a paged read backward': {
    read: (node, { name }) => paged(node, name, { reverse: true }),
    has: { texts: textsAt(allSeqs.toReversed()) },
  },
  'a tail': {
    read: async ({ client }, { name }) => {
      const records: LogRecord[] = [];
      for await (const record of client.tail(name, { fromSeq: 4, maxBytes: 1024 })) {
        records.push(record);
        if (record.seq === recordCount - 1) break;
      }
      return seen(records);
    },
    has: { texts: textsAt(range(4, recordCount)) },
  },
  'a context by stream': {
    read: (node, { name }) => context(node, name, false),
    has: { texts: textsAt(range(14, 27)) },
  },
  'a context by producer': {
    read: (node, { name }) => context(node, name, true),
    has: { texts: textsAt([8, 12, 13, 14, 18, 19, 20, 24, 25, 26, 30, 31, 32]) },
  },
  'a Kafka fetch': {
    read: async (node, { name }) => {
      const { values, read, highWatermark } = await fetchOne(await kafkaOf(node), name, 6);
      return { values, read, highWatermark };
    },
    has: { values: textsAt(range(6, recordCount)), highWatermark: recordCount },
  },
  'ListOffsets by time': {
    read: async (node, { name, answers }) => listOffset(await kafkaOf(node), name, answers[4]!.appendTimeMs - 1),
    has: { errorCode: 0, offset: 12 },
  },
  'an export': {
    read: async ({ started, exportRoot }, { name: topic }) => {
      const [call, name] = [callsOf(() => started.node.api), `export-${randomUUID()}`];
      await call('CreateExport', { definition: definitionIn(exportRoot, { name, topic }) });
      await call('FlushExport', { name });
      await call('DeleteExport', { name });
      return { lines: linesIn(path.join(exportRoot, name)) };
    },
    has: { lines: textsAt(allSeqs).toSorted() },
  },
  "a group's lag": {
    read: async ({ started, client }, { name: topic }) => {
      const [call, group] = [callsOf(() => started.node.api), randomUUID()];
      const { epoch: streamEpoch } = await client.streams.get(topic);
      expect(await commitAlone(call, group, { topic, streamEpoch, nextSeq: 13 })).toBe('');
      const { lagRecords, lagMs } = (await call('DescribeGroup', { group })).shards[0]!;
      return { lagRecords, lagMs };
    },
    // Seq 13 is in the fifth of twelve batches, which are 10 ms apart.
    has: { lagRecords: recordCount - 13, lagMs: 70 },
  },
};

test.each(Object.entries(reads))('sealing at each step of %s changes no answer', async (_, { read, has }) => {
  const node = await SealingNode.start();
  await node.atEachStep(async (topic) => {
    const before = await read(node, topic);
    expect(before).toMatchObject(has);
    expect(await topic.interrupted(() => read(node, topic))).toEqual(before);
    expect(await read(node, topic)).toEqual(before);
  });
  expect(node.control.fileReads).toBeGreaterThan(0);
});

test('sealing at each step of DeleteRecords leaves the same records and bytes', async () => {
  const node = await SealingNode.start();
  const kafka = await kafkaOf(node);
  const bytesLeft = new Set<number>();
  await node.atEachStep(async ({ name, interrupted }) => {
    const request = { topics: [{ name, partitions: [{ partitionIndex: 0, offset: 24 }] }] };
    const { topics } = await interrupted(() => kafka.call(deleteRecordsApi, request));
    expect(topics[0]?.partitions).toMatchObject([{ errorCode: 0, lowWatermark: 24 }]);
    expect((await fetchOne(kafka, name, 24)).values).toEqual(textsAt(range(24, recordCount)));
    expect((await fetchOne(kafka, name, 23)).errorCode).toBe(ErrorCode.offsetOutOfRange);
    bytesLeft.add((await node.client.streams.get(name)).storedBytes);
  });
  expect(bytesLeft.size).toBe(1);
});

test('a tail that waits at the end goes on across sealing', async () => {
  const node = await SealingNode.start();
  await node.fill('t');
  const texts: string[] = [];
  for await (const { seq, text } of node.client.tail('t', { fromSeq: recordCount - 1 })) {
    texts.push(text);
    if (seq === recordCount + 2) break;
    await node.control.sealAll();
    await node.client.append('t', textsAt([seq + 1]));
  }
  expect(texts).toEqual(textsAt(range(recordCount - 1, recordCount + 3)));
});

test('a stream that is sealed to its end is the same after a restart, and goes on', async () => {
  const node = await SealingNode.start();
  await node.fill('t');
  const contents = await readContents(node.client);
  const { nextPageToken: pageToken } = await node.client.readPage('t', { limit: 10 });
  await node.control.sealAll();
  await node.restart();
  const info = { ...contents[0]!.info, sealedRecords: recordCount, diskBytes: expect.any(Number) as unknown };
  expect(await readContents(node.client)).toEqual([{ ...contents[0], info }]);
  expect(node.control.fileReads).toBeGreaterThan(0);

  // Append times never go back, although the store has no batch to tell the last one.
  const lastMs = node.nowMs;
  node.nowMs -= 50;
  const appended = await node.client.append('t', textsAt([recordCount]));
  expect(appended).toMatchObject({ firstSeq: recordCount, appendTimeMs: lastMs });
  expect(seen([...(await node.client.readPage('t', { pageToken }))]).texts).toEqual(
    textsAt(range(10, recordCount + 1)),
  );
  expect((await node.client.streams.get('t')).storedBytes).toBeGreaterThan(contents[0]!.info.storedBytes);
});

test('a time reset reaches records that are sealed', async () => {
  const node = await SealingNode.start();
  const rightMs = node.nowMs;
  node.nowMs += 365 * 86_400_000;
  await node.fill('t');
  await node.control.sealAll();
  node.nowMs = rightMs;
  const call = callsOf(() => node.started.node.api);
  await call('UpdateStream', { name: 't', resetAppendTimeUnixMs: rightMs });
  node.nowMs += 1000;
  await node.client.append('t', ['later']);

  const expectReset = async (): Promise<void> => {
    const times = (await recordsOf(node.client, 't')).map(({ appendTimeMs }) => appendTimeMs);
    expect(times).toEqual([...allSeqs.map(() => rightMs), rightMs + 1000]);
    const seqSince = async (sinceUnixMs: number): Promise<number | undefined> =>
      (await call('Read', { stream: 't', sinceUnixMs, limit: 1 })).batches[0]?.firstSeq;
    expect([await seqSince(rightMs), await seqSince(rightMs + 1)]).toEqual([0, recordCount]);
  };
  await expectReset();
  await node.control.sealAll();
  await node.restart();
  await expectReset();
});
