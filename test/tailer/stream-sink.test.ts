import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../src/client/index.js';
import { StreamSink } from '../../src/tailer/stream-sink.js';
import { startTestNode } from '../support/test-node.js';

test('lines are not taken for stored when another process has used their numbers', async () => {
  const { node } = await startTestNode();
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  await client.streams.create('s');
  const { signal } = new AbortController();
  const patience = { giveUpAfterMs: 0, onInterruption: () => {}, onResumption: () => {} };
  const options = { stream: 's', producerId: 'p', fencingToken: undefined, codec: 'none', signal } as const;
  const sink = await StreamSink.open(client, { ...options, ...patience });
  for (const firstRecordNumber of [0, 1])
    await client.append('s', [{ value: 'theirs' }], { producer: { id: 'p', epoch: 0, firstRecordNumber } });

  const sending = sink.send(0, [Buffer.from('one'), Buffer.from('two')], signal);
  await expect(sending).rejects.toMatchObject({ reason: 'PRODUCER_OVERLAP' });
  expect(sink.appendedRecords).toBe(0);
});
