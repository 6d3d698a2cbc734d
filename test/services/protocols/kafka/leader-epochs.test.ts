/** What tells a Kafka client that a restore has cut records off. */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { endOfEpoch, leaderEpochsOf } from '../../../../src/services/protocols/kafka/cluster/leader-epochs.js';
import { metadata } from '../../../../src/services/protocols/kafka/cluster/messages.js';
import { offsetCommit, offsetFetch } from '../../../../src/services/protocols/kafka/groups/messages.js';
import { fetchApi, offsetForLeaderEpochApi } from '../../../../src/services/protocols/kafka/records/messages.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { commit } from './groups/support.js';
import { restoredDirectory, startKafkaNode } from './support/kafka-node.js';
import { fetchOne, listOffset } from './support/record-calls.js';
import type { KafkaClient } from './support/kafka-client.js';
import { isTieredRun } from '../../../support/sealing/sealed-run.js';
import { eventually } from '../../../support/patience.js';

async function epochOf(client: KafkaClient): Promise<number> {
  return (await client.call(metadata, { topics: [{ name: 'web' }] })).topics[0]!.partitions[0]!.leaderEpoch;
}

async function endOf(client: KafkaClient, leaderEpoch: number, currentLeaderEpoch = -1): Promise<object> {
  const topics = [{ name: 'web', partitions: [{ leaderEpoch, currentLeaderEpoch }] }];
  return (await client.call(offsetForLeaderEpochApi, { topics })).topics[0]!.partitions[0]!;
}

async function fetchAt(client: KafkaClient, fetchOffset: number, epochs: object): Promise<object> {
  const topics = [{ topic: 'web', partitions: [{ fetchOffset, partitionMaxBytes: 1000, ...epochs }] }];
  return (await client.call(fetchApi, { topics })).responses[0]!.partitions[0]!;
}

async function committedIn(client: KafkaClient, groupId: string): Promise<object | undefined> {
  return (await client.call(offsetFetch, { groupId }, 7)).topics[0]?.partitions[0];
}

/** Epochs count seconds. */
async function afterSecondOf(epoch: number): Promise<void> {
  await expect.poll(() => Date.now()).toBeGreaterThan(Date.UTC(2020, 0) + (epoch + 1) * 1000);
}

test('a fork of a backup raises the epoch under a connected client, and ends the earlier one with the backup', async () => {
  const flags = [`--snapshots-repository=${path.join(await temporaryDirectory(), 'snapshots')}`];
  const directory = path.join(await temporaryDirectory(), 'data');
  const first = await startKafkaNode(flags, directory);
  await first.node.api.call('CreateTopic', { name: 'web' }, {});
  await first.append('web', ['kept', 'kept']);
  await first.stop();
  const { node, append, connect } = await startKafkaNode(flags, directory);
  await append('web', ['new', 'new']);
  const client = await connect();
  const before = await epochOf(client);
  await node.api.call('ForkHistory', {}, {});
  const epoch = await epochOf(client);
  expect(epoch).toBeGreaterThan(before);
  expect(await endOf(client, before, epoch)).toMatchObject({ errorCode: 0, leaderEpoch: before, endOffset: 2 });
  await expect
    .poll(() => fetchAt(client, 3, { currentLeaderEpoch: before }))
    .toMatchObject({ errorCode: ErrorCode.fencedLeaderEpoch });
  const diverged = await fetchAt(client, 3, { currentLeaderEpoch: epoch, lastFetchedEpoch: before });
  expect(diverged).toMatchObject({ divergingEpoch: { leaderEpoch: before, endOffset: 2 } });
});

// It chooses what its snapshots hold, and the tiered run takes more.
test.skipIf(isTieredRun)(
  'each restore from a snapshot raises the epoch, and ends the earlier ones at the snapshot',
  async () => {
    const url = pathToFileURL(path.join(await temporaryDirectory(), 'snapshots')).href;
    const first = await startKafkaNode([`--snapshots-repository=${url}`]);
    await first.node.api.call('CreateTopic', { name: 'web' }, {});
    await first.append('web', ['kept', 'kept']);
    // A node serves before it has reached its repository.
    await eventually(() => first.node.api.call('ListSnapshots', { partition: 1 }, {}));
    for (const partition of [0, 1, 2]) await first.node.api.call('CreateSnapshot', { partition }, {});
    await first.append('web', ['undone', 'undone']);
    const original = await epochOf(await first.connect());
    await first.stop();

    let before = original;
    for (let time = 0; time < 2; time += 1) {
      await afterSecondOf(before);
      const { append, connect, stop } = await startKafkaNode([], await restoredDirectory(url));
      await append('web', ['new', 'new', 'new']);
      const client = await connect();
      const epoch = await epochOf(client);
      expect(epoch).toBeGreaterThan(before);
      const cut = { leaderEpoch: original, endOffset: 2 };
      const fenced = { errorCode: ErrorCode.fencedLeaderEpoch };
      expect(await fetchAt(client, 4, { currentLeaderEpoch: before })).toMatchObject(fenced);
      expect(await endOf(client, before, before)).toMatchObject(fenced);
      expect(await endOf(client, before, epoch)).toMatchObject({ errorCode: 0, ...cut });
      expect(await endOf(client, epoch, epoch)).toMatchObject({ leaderEpoch: epoch, endOffset: 5 });
      const diverged = await fetchAt(client, 4, { currentLeaderEpoch: epoch, lastFetchedEpoch: before });
      expect(diverged).toMatchObject({ errorCode: 0, divergingEpoch: cut, records: Buffer.alloc(0) });
      expect(await fetchAt(client, 2, { lastFetchedEpoch: before })).toMatchObject({ highWatermark: 5 });

      for (const [committedLeaderEpoch, stored] of [
        [before, 2],
        [epoch, 4],
      ]) {
        const topics = [{ name: 'web', partitions: [{ committedOffset: 4, committedLeaderEpoch }] }];
        await client.call(offsetCommit, { groupId: 'g', topics });
        expect(await committedIn(client, 'g')).toMatchObject({ committedOffset: stored, committedLeaderEpoch: epoch });
      }
      before = epoch;
      await stop();
    }
  },
);

test('all answers have the same epoch, which a restart keeps and a topic of the same name does not', async () => {
  const first = await startKafkaNode();
  await first.node.api.call('CreateTopic', { name: 'web' }, {});
  await first.append('web', ['a', 'b']);
  const epoch = await epochOf(await first.connect());
  await first.stop();
  await afterSecondOf(epoch);

  const { node, connect } = await startKafkaNode([], first.directory);
  const client = await connect();
  expect(await epochOf(client)).toBe(epoch);
  expect((await fetchOne(client, 'web', 0)).records?.readInt32BE(12)).toBe(epoch);
  expect(await listOffset(client, 'web', -1)).toMatchObject({ offset: 2, leaderEpoch: epoch });
  expect(await endOf(client, epoch, epoch)).toMatchObject({ leaderEpoch: epoch, endOffset: 2 });
  for (const currentLeaderEpoch of [-1, 0, epoch])
    expect(await fetchAt(client, 0, { currentLeaderEpoch })).toMatchObject({ errorCode: 0 });
  await commit(client, { groupId: 'beyond' }, [['web', 0, 3]]);
  expect(await committedIn(client, 'beyond')).toMatchObject({ committedOffset: 3, committedLeaderEpoch: -1 });

  await node.api.call('DeleteTopic', { name: 'web' }, {});
  await node.api.call('CreateTopic', { name: 'web' }, {});
  expect(await epochOf(client)).toBeGreaterThan(epoch);
  expect(await endOf(client, epoch)).toMatchObject({ leaderEpoch: epoch, endOffset: 0 });
});

test('a client goes on whose epoch is from before a reset of times, or whose offset is from a Kafka cluster', async () => {
  const { node, append, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  await append('web', ['a', 'b']);
  const client = await connect();
  const epoch = await epochOf(client);
  const ahead = epoch + 3600;
  const fetched = await fetchAt(client, 1, { currentLeaderEpoch: ahead, lastFetchedEpoch: ahead });
  expect(fetched).toMatchObject({ errorCode: 0, highWatermark: 2 });
  expect(await endOf(client, ahead, ahead)).toMatchObject({ errorCode: 0, leaderEpoch: epoch, endOffset: 2 });
  for (const committedLeaderEpoch of [ahead, 7]) {
    const groupId = `from ${committedLeaderEpoch}`;
    const topics = [{ name: 'web', partitions: [{ committedOffset: 1, committedLeaderEpoch }] }];
    await client.call(offsetCommit, { groupId, topics });
    expect(await committedIn(client, groupId)).toMatchObject({ committedOffset: 1, committedLeaderEpoch: epoch });
  }
});

test('epochs ascend although a restore has no time, or a clock went back', () => {
  const times = [Date.UTC(2020, 0, 1, 0, 1), 0, Date.UTC(2020, 0, 1), Date.UTC(2020, 0, 1, 1)];
  const epochs = leaderEpochsOf(times.map((beganUnixMs, index) => ({ epoch: index, beganUnixMs, endSeq: 10 * index })));
  expect(epochs.map(({ leaderEpoch }) => leaderEpoch)).toEqual([60, 61, 62, 3600]);
  const ends = [-1, 59, 61, 100, 3600, 3601].map((epoch) => endOfEpoch(epochs, epoch)?.endOffset);
  expect(ends).toEqual([undefined, 0, 10, 20, 30, 30]);
});
