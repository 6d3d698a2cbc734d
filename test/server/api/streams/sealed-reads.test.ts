/** Every kind of read gives the same answer before its records are sealed, afterwards, and when that happens in the middle of it. */
import { expect, test } from 'vitest';
import { deleteRecordsApi } from '../../../../src/services/protocols/kafka/records/messages.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { readContents, recordsOf } from '../../../released/support/contents.js';
import { callsOf } from '../../../services/groups/support.js';
import { fetchOne } from '../../../services/protocols/kafka/support/record-calls.js';
import { allSeqs, kafkaOf, range, reads, seen, textsAt } from './every-read.js';
import { recordCount, SealingNode } from './sealing-node.js';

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
