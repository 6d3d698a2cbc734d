import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import { Batch } from '../../../src/collect/tailer/batch.js';
import { StreamSink } from '../../../src/collect/tailer/stream-sink.js';
import { startTestNode } from '../../support/test-node.js';

async function openSink() {
  const { node } = await startTestNode();
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  await client.streams.create('s');
  const { signal } = new AbortController();
  const patience = { giveUpAfterMs: 0, onInterruption: () => {}, onResumption: () => {} };
  const options = { stream: 's', producerId: 'p', fencingToken: undefined, codec: 'none', signal } as const;
  const sink = await StreamSink.open(client, { ...options, ...patience, labels: { host: 'a' } });
  return { client, sink, signal };
}

test('parts that are sent together are known again one by one, and never go to a later stream of the name', async () => {
  const { client, sink, signal } = await openSink();
  const batch = new Batch();
  for (const line of ['a', 'b', 'c']) batch.add(Buffer.from(line), 0, 1);
  const parts = batch.parts(2, Infinity);
  expect(await sink.sendTogether(0, parts, signal)).toBe(2);
  expect(sink).toMatchObject({ appendedRecords: 3, appendedBytes: 3, firstSeq: 0, lastSeq: 2 });
  expect(await sink.send(0, parts[0]?.values() ?? [], signal)).toBe('stored');
  expect(await sink.send(2, parts[1]?.values() ?? [], signal)).toBe('stored');
  expect((await sink.lastValues()).join()).toBe('a,b,c');
  expect((await client.context('s', 2, { before: 0, after: 0 })).records[0]?.labels).toEqual([
    { key: 'host', value: 'a' },
  ]);

  await client.streams.delete('s');
  await client.streams.create('s');
  expect(await sink.sendTogether(3, parts, signal)).toBe(0);
  expect(await sink.sendTogether(0, parts, signal)).toBe(0);
  expect((await client.producer('s', 'p')).nextRecordNumber).toBe(0);
});

test('lines are not taken for stored when another process has used their numbers', async () => {
  const { client, sink, signal } = await openSink();
  for (const firstRecordNumber of [0, 1])
    await client.append('s', [{ value: 'theirs' }], { producer: { id: 'p', epoch: 0, firstRecordNumber } });

  const sending = sink.send(0, [Buffer.from('one'), Buffer.from('two')], signal);
  await expect(sending).rejects.toMatchObject({ reason: 'PRODUCER_OVERLAP' });
  expect(sink.appendedRecords).toBe(0);
});
