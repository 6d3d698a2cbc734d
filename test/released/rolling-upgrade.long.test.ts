/** Three nodes of a release are upgraded to today's build one after another, while the release's client appends. */
import { beforeAll, describe, expect, test } from 'vitest';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { hasReleased, segmentFiles, smallSegments } from '../integration/support/sealed-history.js';
import { smallSettings } from '../integration/support/small-settings.js';
import { StreamChecker } from '../integration/support/stream-checker.js';
import { temporaryDirectory } from '../integration/support/temporary-directory.js';
import { Writer } from '../integration/support/writers.js';
import type { WriterKind } from '../integration/support/writers.js';
import { eventually } from '../support/patience.js';
import { rounds } from '../support/rounds.js';
import { today } from './support/build.js';
import type { Build } from './support/build.js';
import { lineOf, recordsOf, streamPartitions, withRepository } from './support/contents.js';
import { buildOf, buildTimeoutMs } from './support/history.js';
import { hasSealing, upgradedReleases } from './support/releases.js';

const seed = 1;
/** Steady, and light enough for snapshots to finish: they give way to appends. */
const pace = { valueBytesMax: 300, batchRecordsMax: 5, pendingRecordsMax: 5, pauseMs: 50 };
const nodes = [1, 2, 3];
/** One in each partition. */
const streams = ['events', 'payments', 'orders'];
/** With these settings, segments are due in every stream from the start. */
const dueSegments = { ...smallSegments, sealing: { segmentBytes: '8KiB', segmentBatches: 20, intervalMs: 50 } };
/** A release that seals does so throughout the test, so it gets fewer segments. */
const steadySegments = { ...smallSegments, sealing: { segmentBytes: '64KiB', intervalMs: 200 } };

describe.each(upgradedReleases)('release $version', (pinned) => {
  let release: Build;
  beforeAll(async () => {
    release = await buildOf(pinned.commit);
  }, buildTimeoutMs);

  test('a rolling upgrade under load loses and repeats nothing, and seals only when all nodes can', async () => {
    const cluster = await ClusterHosts.make({
      ...smallSettings,
      ...withRepository(temporaryDirectory()),
      partitions: streamPartitions.length,
      trim: { delayMs: 0 },
      ...(hasSealing(pinned) ? steadySegments : {}),
    });
    for (const host of cluster.hosts) host.program = release.server;
    await cluster.start();
    const releasedClient = await release.client({ addresses: cluster.hosts.map(({ address }) => address) });
    const client = cluster.client();
    const partitions = new Set<number>();
    for (const stream of streams)
      partitions.add((await releasedClient.streams.create(stream, { ifNotExists: true })).partition);
    expect(partitions).toEqual(new Set(streamPartitions));

    // Writers without a producer tell errors by today's classes, so they use today's client.
    const kinds: readonly WriterKind[] = ['producer', 'restarting producer', 'unary'];
    const writers = streams
      .flatMap((stream) => kinds.map((kind) => ({ stream, kind })))
      .map(({ stream, kind }, index) => {
        const codec = index % 2 === 0 ? 'zstd' : 'none';
        const options = { index, stream, kind, codec, ...pace } as const;
        return new Writer(kind === 'producer' ? releasedClient : client, options, seed);
      });
    for (const writer of writers) writer.run();
    const everyWriterGetsOn = async (): Promise<void> => {
      const before = writers.map(({ lastAcknowledged }) => lastAcknowledged);
      const waiting = (): unknown[] =>
        writers
          .filter(({ lastAcknowledged }, index) => lastAcknowledged < before[index]! + 10)
          .map((one) => one.options);
      await Promise.race([expect.poll(waiting).toEqual([]), ...writers.map(({ failure }) => failure)]);
    };

    const takeSnapshots = async (): Promise<void> => {
      for (const partition of [0, ...streamPartitions]) await client.cluster.createSnapshot(partition);
    };
    /** Each build leads the other, and takes snapshots, which count only when the replicas agree on their state. */
    const leadInTurn = async (leaders: readonly number[]): Promise<void> => {
      for (const node of leaders) {
        // A transfer is refused while its successor lags.
        for (const partition of [0, ...streamPartitions])
          await eventually(() => client.cluster.transferLeadership(partition, { node }));
        await everyWriterGetsOn();
        await takeSnapshots();
      }
    };
    const expectNoErrorIn = (id: number): void => expect(cluster.node(id).process.faults).toEqual([]);

    await everyWriterGetsOn();
    await takeSnapshots();
    const readAll = (): Promise<string[][]> =>
      Promise.all(streams.map(async (stream) => (await recordsOf(client, stream)).map(lineOf)));
    const released = await readAll();
    for (const id of nodes) {
      const host = cluster.node(id);
      expectNoErrorIn(id);
      if (hasSealing(pinned)) await hasReleased(cluster.hosts);
      else expect(cluster.hosts.flatMap(segmentFiles)).toEqual([]);
      // The second node is killed, so that today's build also replays a log that the release did not close.
      if (id === 2) await host.process.kill();
      else expect((await host.process.stop()).code).toBe(0);
      await everyWriterGetsOn();
      host.program = today.server;
      if (!hasSealing(pinned)) host.settings = { ...host.settings, ...dueSegments };
      await cluster.start();
      // In the short case the first new node leads, then the last old one, then a new one again.
      await leadInTurn(rounds([id === 2 ? 3 : 1], nodes));
    }

    // A release that seals has left no backlog, so the last node needs new records to show that it releases batches.
    await hasReleased(cluster.hosts);
    await Promise.all(writers.map((writer) => writer.stop()));
    // A batch has a record at least, and streams take turns, so this is about all that the release had stored by then.
    if (!hasSealing(pinned)) await hasReleased(cluster.hosts, released.flat().length);
    expect((await readAll()).map((lines, at) => lines.slice(0, released[at]!.length))).toEqual(released);
    for (const stream of streams) {
      for (const reader of [releasedClient, client]) await new StreamChecker(stream, writers).check(reader);
    }
    const stateHashCounts = async (): Promise<number[]> =>
      (await client.cluster.partitions()).map(({ replicas }) => new Set(replicas.map((one) => one.stateHash)).size);
    await expect.poll(async () => new Set(await stateHashCounts())).toEqual(new Set([1]));
    for (const node of nodes) {
      expectNoErrorIn(node);
      for (const partition of [0, ...streamPartitions]) {
        expect((await client.cluster.verifyPartition(partition, { node })).damaged).toEqual([]);
      }
    }
  });
});
