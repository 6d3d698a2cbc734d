/** A producer repeats batches that are in segment files by now. */
import { expect, test } from 'vitest';
import { recordsOf } from '../../../released/support/contents.js';
import { batchOf, collect } from '../../../support/test-node.js';
import { batchCount, positionOf, recordCount, SealingNode, textsOf } from './sealing-node.js';

async function sealedNode() {
  const node = await SealingNode.start();
  const answers = await node.fill('t');
  await node.control.sealAll();
  node.nowMs += 1000;
  return { node, answers };
}

test('each sealed batch gets its first answer again, also after a restart', async () => {
  const { node, answers } = await sealedNode();
  const repeatAll = async (): Promise<void> => {
    for (const [batch, answer] of answers.entries()) {
      const again = await node.client.append('t', textsOf(batch), { producer: positionOf(batch) });
      expect(again).toEqual({ ...answer, repeated: true });
    }
  };
  await repeatAll();
  await node.restart();
  await repeatAll();
  expect(node.control.fileReads).toBeGreaterThan(0);
  expect((await node.client.streams.get('t')).nextSeq).toBe(recordCount);
});

test('other content is a conflict, and other boundaries are an overlap', async () => {
  const { node } = await sealedNode();
  const refusal = (texts: string[], more = {}): Promise<unknown> =>
    node.client.append('t', texts, { producer: { ...positionOf(4), ...more } }).catch((error: unknown) => error);
  expect(await refusal(textsOf(5))).toMatchObject({ reason: 'PRODUCER_CONFLICT', facts: { first_seq: '12' } });
  const overlap = { reason: 'PRODUCER_OVERLAP', facts: { next_record_number: '18' } };
  expect(await refusal(textsOf(4).slice(0, 2))).toMatchObject(overlap);
  expect(await refusal(textsOf(4), { firstRecordNumber: 7 })).toMatchObject(overlap);
  // A refused append fences nobody.
  expect(await refusal(textsOf(5), { epoch: 2 })).toMatchObject({ reason: 'PRODUCER_CONFLICT' });
  expect(await node.client.producer('t', 'even')).toMatchObject({ epoch: 1, nextRecordNumber: 18 });
});

test('a repeat with a higher epoch fences the earlier one', async () => {
  const { node, answers } = await sealedNode();
  const again = await node.client.append('t', textsOf(2), { producer: { ...positionOf(2), epoch: 2 } });
  expect(again).toEqual({ ...answers[2], repeated: true });
  for (const batch of [2, batchCount]) {
    const stale = node.client.append('t', textsOf(batch), { producer: positionOf(batch) });
    await expect(stale).rejects.toMatchObject({ reason: 'PRODUCER_FENCED' });
  }
});

test('a session that sends all again without waiting, and more, gets its answers in order', async () => {
  const { node } = await sealedNode();
  const session = node.started.streams.appendSession();
  const { messages, ended } = collect(session);
  const batches = Array.from({ length: batchCount + 4 }, (_, batch) => batch);
  for (const batch of batches) {
    const append = { stream: 't', batch: batchOf(textsOf(batch)), producer: { ...positionOf(batch), epoch: 2 } };
    session.write({ requestId: batch, append });
  }
  session.end();
  expect(await ended).toBeUndefined();
  expect(messages).toMatchObject(
    batches.map((batch) => ({
      requestId: String(batch),
      ok: { firstSeq: String(3 * batch), repeated: batch < batchCount },
    })),
  );
  expect((await recordsOf(node.client, 't')).map(({ text }) => text)).toEqual(batches.flatMap(textsOf));
});

test('a repeat that is looked up while later batches are sealed finds its batch', async () => {
  const { node, answers } = await sealedNode();
  const replica = [...node.control.replicas][0]!;
  const propose = replica.propose.bind(replica);
  replica.propose = async (command) => {
    const applied = await propose(command);
    if (applied.result.type !== 'maybe-sealed') return applied;
    replica.propose = propose;
    await node.client.append('t', textsOf(batchCount), { producer: positionOf(batchCount) });
    await node.control.sealAll();
    return applied;
  };
  const again = await node.client.append('t', textsOf(10), { producer: positionOf(10) });
  expect(again).toEqual({ ...answers[10], repeated: true });
  expect((await node.client.streams.get('t')).nextSeq).toBe(recordCount + 3);
});
