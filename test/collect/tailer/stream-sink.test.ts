import { expect, test } from 'vitest';
import { BatchBuffer } from '../../../src/client/append/batch-buffer.js';
import { TakenOverError } from '../../../src/collect/tailer/common/events.js';
import { StreamSink } from '../../../src/collect/tailer/stream-sink.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { ServedCommands } from '../../cli/served-commands.js';

const server = new ServedCommands();
const { signal } = new AbortController();
const outage = new LogboomError('DEADLINE_EXCEEDED', 'no append was answered');

async function openSink(stream: string, isResumable: boolean) {
  await server.client.streams.create(stream, { ifNotExists: true });
  const patience = { giveUpAfterMs: Infinity, onInterruption: () => {}, onResumption: () => {} };
  const options = { stream, producerId: 'p', isResumable, fencingToken: undefined, codec: 'none', signal } as const;
  const sink = await StreamSink.of(server.client, { ...options, ...patience });
  return { sink, writer: await sink.open(signal) };
}

function batchOf(...lines: string[]): BatchBuffer {
  const batch = new BatchBuffer(0, 100, false);
  for (const line of lines) {
    batch.measure(line);
    batch.add(line);
  }
  return batch;
}

test.each([true, false])(
  'a new writer knows what was stored, and never goes to a later stream of the name: checkpoints %s',
  async (isResumable) => {
    const { client } = server;
    const name = `again-${isResumable}`;
    const { sink, writer } = await openSink(name, isResumable);
    await Promise.all([writer.send(batchOf('a', 'b'), {}), writer.send(batchOf('c'), {})]);
    sink.onStored(3, 3);
    expect(sink).toMatchObject({ appendedRecords: 3, appendedBytes: 3, firstSeq: 0, lastSeq: 2 });
    const next = await sink.reopen(outage, signal);
    expect([next.nextNumber, (await sink.lastValues()).join()]).toEqual([3, 'a,b,c']);

    await client.streams.delete(name);
    await client.streams.create(name);
    await expect(next.send(batchOf('d'), {})).rejects.toMatchObject({ reason: 'STREAM_EPOCH_MISMATCH' });
    await expect(sink.reopen(outage, signal)).rejects.toMatchObject({ reason: 'STREAM_EPOCH_MISMATCH' });
    expect((await client.producer(name, 'p')).nextRecordNumber).toBe(0);
  },
);

test('lines are not taken for stored when another process has used their numbers', async () => {
  const { sink, writer } = await openSink('used', false);
  for (const firstRecordNumber of [0, 1])
    await server.client.append('used', [{ value: 'theirs' }], { producer: { id: 'p', epoch: 0, firstRecordNumber } });

  const sending = writer.send(batchOf('one', 'two'), {}).catch((error: unknown) => sink.reopen(error, signal));
  await expect(sending).rejects.toMatchObject({ reason: 'PRODUCER_OVERLAP' });
  expect(sink.appendedRecords).toBe(0);
});

test('a run that was fenced during an outage does not take the producer back', async () => {
  const [first, second] = [await openSink('rivals', true), await openSink('rivals', true)];
  await expect(first.sink.reopen(outage, signal)).rejects.toThrow(TakenOverError);
  expect([await first.sink.isCurrent(), await second.sink.isCurrent()]).toEqual([false, true]);
});
