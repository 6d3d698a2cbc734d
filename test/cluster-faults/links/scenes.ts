/** What the benchmark, the test and the soak do with a full link. */
import { setTimeout as delay } from 'node:timers/promises';
import { bytesPerSecondOf, type Limit } from './limited-network.js';
import { founders, type LinkedCluster, type Shard, type Upsets } from './linked-cluster.js';
import { load, SmallAppends, type Loaded, type LoadOptions } from './loads.js';
import { firstBatchOf } from '../../integration/support/first-batch.js';

export interface SceneOptions extends LoadOptions {
  readonly limit: Limit;
  /** `one` loads one partition, and `spread` all of them. */
  readonly layout: 'one' | 'spread';
  /** The load is as large as what the links carry in this time. */
  readonly seconds: number;
}

export interface BulkOutcome extends Upsets, Loaded {
  readonly storedBytes: number;
  /** The time until all replicas had the load. */
  readonly seconds: number;
  /** The stored bytes a second, as a share of what the links can replicate. */
  readonly linkShare: number;
  /** The bytes that reached nodes, to the stored bytes that followers needed. */
  readonly sentRatio: number;
  /** These went to partitions that the load uses. */
  readonly samePartition: SmallAppends;
  /** These went to the other partitions of the same leader, so they needed the same links. */
  readonly otherPartitions: SmallAppends;
}

export interface CatchUpOutcome extends Upsets, Loaded {
  readonly lackedBytes: number;
  readonly sentBytes: number;
  /** The time from the follower's start until it had the log. */
  readonly seconds: number;
}

const smallAppendEveryMs = 40;

/** Returns the stored bytes a second that one leader can bring to both of its followers. */
function leaderRate({ network }: LinkedCluster, limit: Limit): number {
  return (bytesPerSecondOf(limit) * network.payloadShare) / (limit.scope === 'uplink' ? founders - 1 : 1);
}

async function loadedShards(cluster: LinkedCluster, { layout }: SceneOptions): Promise<Shard[]> {
  return (await cluster.shardsOf('bulk')).slice(0, layout === 'one' ? 1 : undefined);
}

/** Gives each leader the same number of bytes. */
function divide(shards: readonly Shard[], leaderBytes: number): Map<string, number> {
  return new Map(
    shards.map(({ name, leader }) => [name, leaderBytes / shards.filter((one) => one.leader === leader).length]),
  );
}

/** The bulk topic must be empty. */
export async function bulkLoad(cluster: LinkedCluster, options: SceneOptions): Promise<BulkOutcome> {
  const { network } = cluster;
  const shards = await loadedShards(cluster, options);
  const leaders = new Set(shards.map(({ leader }) => leader));
  const small = (await cluster.shardsOf('small')).filter(({ leader }) => leaders.has(leader));
  const isLoaded = ({ partition }: Shard): boolean => shards.some((one) => one.partition === partition);
  const client = cluster.newClient();
  // The first append of a client also connects it.
  await Promise.all(small.map(({ name }) => client.append(name, [{ value: 'the first line' }], firstBatchOf())));
  network.limit(options.limit);
  const upsets = await cluster.watchUpsets();
  const received = (): number => cluster.nodes.reduce((sum, { id }) => sum + network.bytesTo(id), 0);
  const [receivedBefore, startedMs] = [received(), performance.now()];

  const samePartition = new SmallAppends(client, small.filter(isLoaded), smallAppendEveryMs);
  const otherPartitions = new SmallAppends(
    client,
    small.filter((shard) => !isLoaded(shard)),
    smallAppendEveryMs,
  );
  const rate = leaderRate(cluster, options.limit);
  const loaded = await load(cluster.client, divide(shards, rate * options.seconds), options);
  const stopped = Promise.all([samePartition.stop(), otherPartitions.stop()]);
  const failure =
    loaded.failure ?? ((await cluster.replicated(options.timeoutMs)) ? undefined : 'a follower did not catch up');
  const [seconds, sentBytes] = [(performance.now() - startedMs) / 1000, received() - receivedBefore];

  // Links that have broken down must not keep the scene from its figures.
  if (failure !== undefined) network.limit(undefined);
  await stopped;
  const storedBytes = await cluster.storedBytes();
  return {
    ...loaded,
    ...(await upsets()),
    failure,
    storedBytes,
    seconds,
    linkShare: storedBytes / seconds / (rate * leaders.size),
    sentRatio: sentBytes / (storedBytes * (founders - 1)),
    samePartition,
    otherPartitions,
  };
}

/** The last founder misses a load, and returns to limited links. */
export async function catchUp(cluster: LinkedCluster, options: SceneOptions): Promise<CatchUpOutcome> {
  const { network } = cluster;
  const follower = cluster.node(founders);
  network.limit(undefined);
  await follower.end('SIGTERM');
  const storedBefore = await cluster.storedBytes();
  const shards = await loadedShards(cluster, options);
  const rate = bytesPerSecondOf(options.limit) * network.payloadShare;
  const loaded = await load(cluster.client, divide(shards, rate * options.seconds), options);
  if (loaded.failure !== undefined) throw new Error(`the load failed without any limit: ${loaded.failure}`);
  const lackedBytes = (await cluster.storedBytes()) - storedBefore;

  network.limit(options.limit);
  const [receivedBefore, startedMs] = [network.bytesTo(follower.id), performance.now()];
  follower.start();
  // Attempts to connect count as broken connections, so the watch begins when they are over.
  await cluster.connected();
  const upsets = await cluster.watchUpsets();
  const hasCaughtUp = await cluster.replicated(options.timeoutMs);
  const seconds = (performance.now() - startedMs) / 1000;

  // Whatever is sent twice may still be on its way, and so may copies of segments.
  let [earlier, received] = [-Infinity, network.bytesTo(follower.id)];
  while (received - earlier > rate / 10 && performance.now() - startedMs < options.timeoutMs) {
    await delay(1000);
    [earlier, received] = [received, network.bytesTo(follower.id)];
  }
  if (!hasCaughtUp) network.limit(undefined);
  const failure = hasCaughtUp ? undefined : 'the follower did not catch up';
  return { ...loaded, ...(await upsets()), failure, lackedBytes, sentBytes: received - receivedBefore, seconds };
}
