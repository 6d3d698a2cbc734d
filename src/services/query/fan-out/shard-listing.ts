/**
 * Finds the shards that a caller may read, each with all records that were acknowledged before the call. A stale call gets
 * the records that this node has applied.
 */
import { setImmediate } from 'node:timers/promises';
import {
  callLeaderOf,
  recoveredSeqOf,
  refuseShardName,
  topicNotFound,
  type CallContext,
} from '../../../server/api/index.js';
import { linkAbort, orAborted } from '../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { asksForUnlisted, isSystemStream, isUnlisted, shardName, topicOfStream } from '../../../lib/base/shards.js';
import { leaderWaitMs, type StreamsReplica } from '../../../server/cluster/index.js';
import type { Gap } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { Stream } from '../../../lib/proto/generated/logboom/v1/streams.js';
import { methods } from '../../../lib/proto/methods.js';
import { readLimits, type StreamView } from '../../../core/streams/index.js';
import { leavesOf, type Query } from '../common/syntax.js';
import { hasTimedPositions, type QueryParts } from '../common/parts.js';
import { topicLabel } from '../common/records.js';
import type { QueryPermit } from './admission.js';
import { invalidField } from './requests.js';
import { gapOf, isUnreachable, finalErrorOf, shardOf, shardsMax, type PinnedShard } from './shards.js';
import { compareShards } from '../common/joint-seqs.js';

export type ListingParts = Pick<QueryParts, 'environment' | 'services' | 'cluster'> &
  Partial<Pick<QueryPermit, 'hold'>>;

export interface ListingRequest {
  /** Each topic must be readable. An empty list means all topics that the query's equalities on `topic` allow. */
  readonly topics: readonly string[];
  readonly allowMissingTopics?: boolean;
  readonly query: Query;
}

export interface ShardListing {
  /** The shards, including empty ones, sorted by topic and index. */
  readonly shards: readonly PinnedShard[];
  /** Shards that cannot be reached. A gap without a topic stands for whatever else its partition holds, and comes last. */
  readonly gaps: readonly Gap[];
}

type ListedStream = Pick<
  Stream,
  | 'name'
  | 'epoch'
  | 'firstSeq'
  | 'nextSeq'
  | 'lastAppendUnixMs'
  | 'shardCount'
  | 'deleting'
  | 'erasedLsn'
  | 'recoveredSeq'
> & { readonly localPartition?: PartitionId };

export const readPermission = { on: 'stream', anyOf: ['read'] } as const;

const topicsMax = 10_000;
const callsAtOnce = 32;
/** This many streams are listed in about a millisecond. */
const streamsAtOnce = 128;
/** The same for streams that are read from a replica, without a message. */
const localStreamsAtOnce = 4096;
/** If the replicas here take longer to confirm a read, their leaders are asked instead, so that each partition fails by itself. */
const confirmationMs = 100;
/** The approximate memory that a query holds per shard. */
const shardBytes = 512;
/** The timeout for an unresponsive leader leaves time for an election. */
const responseTimeoutMs = 2 * leaderWaitMs;

/** @throws LogboomError PERMISSION_DENIED, STREAM_NOT_FOUND, STREAM_NAME_INVALID */
export async function listShards(
  parts: ListingParts,
  { topics, query, allowMissingTopics = false }: ListingRequest,
  context: CallContext,
): Promise<ShardListing> {
  if (topics.length > topicsMax) {
    throw invalidField('topics', `has ${topics.length} names, more than ${topicsMax}; match the label topic instead`);
  }
  const lister = new Lister(parts, context);
  for (const topic of topics) {
    refuseShardName(topic);
    context.caller.require(readPermission, topic);
  }
  const named = topics.length > 0 ? topics : selectedTopicsOf(query);
  if (named === undefined) await lister.list('');
  else await lister.get([...new Set(named)].filter((name) => topicOfStream(name) === name));
  const missing = topics.find((topic) => lister.isMissing(topic));
  if (missing !== undefined && !allowMissingTopics)
    throw context.staleView?.topicMissing(missing) ?? topicNotFound(missing);
  return lister.listing();
}

/** Returns the topic of each selector, or undefined unless every selector has an equality on `topic`. */
export function selectedTopicsOf(query: Query): string[] | undefined {
  const logs = query.type === 'log' ? [query] : leavesOf(query).map(({ log }) => log);
  const names = logs.map(({ selector }) => selector.find((each) => each.name === topicLabel && each.operator === '='));
  return names.every((each) => each !== undefined) ? names.map(({ value }) => value) : undefined;
}

class Lister {
  readonly #parts: ListingParts;
  readonly #context: CallContext;
  readonly #streams = new Map<string, ListedStream>();
  readonly #missed = new Map<string, LogboomError>();
  /** A partition is waited for once, not for each of its shards. */
  readonly #failed = new Map<PartitionId, LogboomError>();
  readonly #unlisted: Gap[] = [];
  readonly #yields = new Semaphore(1);
  /** The number of streams that were listed without yielding to the event loop. */
  #unpaused = 0;

  constructor(parts: ListingParts, context: CallContext) {
    this.#parts = parts;
    this.#context = { ...context, isForwarded: false };
  }

  async get(topics: readonly string[]): Promise<void> {
    // The query goes on without such a topic, so no error tells the audit of the attempt.
    for (const topic of topics) if (!this.#mayRead(topic)) this.#context.onRead?.(topic, 'refused');
    await this.#getStreams(topics.filter((topic) => this.#mayRead(topic)));
    await this.#getStreams([...this.#streams.values()].flatMap((first) => shardsOf(first).slice(1)));
    // Only the first shard knows how many there are.
    for (const topic of topics.filter((name) => this.#missed.has(name))) await this.list(`${topic}#`);
  }

  /** Lists each partition separately, so that one without a leader does not hide the others. */
  async list(prefix: string): Promise<void> {
    const partitions = this.#parts.cluster.nodes.partitions.map(({ id }) => id);
    const here = partitions.filter(this.#isHere);
    const others = partitions.filter((each) => !this.#isHere(each));
    await Promise.all([this.#listHere(here, prefix), others.length > 0 && this.#listEach(others, prefix)]);
    const { staleView } = this.#context;
    if (this.#failed.size === 0 && !staleView) return;
    for (const name of new Set([...this.#streams.values()].flatMap(shardsOf))) {
      if (this.#streams.has(name)) continue;
      const failure = staleView?.shardMissing(name) ?? this.#failed.get(this.#parts.services.router.partitionOf(name));
      if (failure !== undefined) this.#miss(name, failure);
    }
  }

  isMissing(topic: string): boolean {
    // A further shard shows that the topic exists, though the replica of the first is behind.
    if (this.#context.staleView && this.#missed.has(topic)) return false;
    return this.#streams.get(topic)?.deleting ?? !this.#failed.has(this.#parts.services.router.partitionOf(topic));
  }

  listing(): ShardListing {
    const shards: PinnedShard[] = [];
    const isTimed = hasTimedPositions(this.#parts);
    for (const {
      name,
      epoch,
      firstSeq,
      nextSeq,
      lastAppendUnixMs,
      erasedLsn,
      recoveredSeq,
      deleting,
      localPartition: partition,
    } of this.#streams.values()) {
      const { topic, index } = shardOf(name);
      const lastAppendMs = isTimed && nextSeq > 0 ? lastAppendUnixMs : undefined;
      if (!(index === 0 ? deleting : this.isMissing(topic)))
        shards.push({
          stream: name,
          topic,
          index,
          epoch,
          firstSeq,
          nextSeq,
          lastAppendMs,
          recoveredSeq,
          erasedLsn,
          partition,
        });
    }
    const missed = [...this.#missed]
      .map(([name, failure]) => ({ ...shardOf(name), failure }))
      .filter(({ topic }) => !this.isMissing(topic));
    const gaps = missed.toSorted(compareShards).map((shard) => gapOf(shard, shard.failure));
    return { shards: sorted(shards), gaps: [...gaps, ...this.#unlisted] };
  }

  /** GetStream and ListStreams also show streams that the caller may only append to or administer. */
  #mayRead(stream: string): boolean {
    return !isSystemStream(stream) && this.#context.caller.mayOn(stream, readPermission.anyOf);
  }

  #add(stream: ListedStream): void {
    this.#streams.set(stream.name, stream);
    this.#parts.hold?.(shardBytes);
    if (this.#streams.size <= shardsMax) return;
    const message = `The query covers more than ${shardsMax} shards. Name the topics to search.`;
    throw new LogboomError('QUERY_LIMIT_EXCEEDED', message, { facts: { limit: 'shards', max: shardsMax } });
  }

  #miss(stream: string, failure: LogboomError): void {
    if (!this.#streams.has(stream)) this.#missed.set(stream, failure);
  }

  readonly #isHere = (partition: PartitionId): boolean => {
    const { staleView } = this.#context;
    if (staleView) return staleView.replica(partition) !== undefined;
    return this.#parts.services.hasReplica(partition) && this.#parts.cluster.leaders.routeOf(partition) !== undefined;
  };

  /**
   * Returns the replicas after a linearizable read, or undefined if that fails or takes long. Reading them directly spares a
   * message for each stream.
   */
  #confirmed(partitions: readonly PartitionId[]): Promise<StreamsReplica[] | undefined> {
    const { environment, services } = this.#parts;
    return ifInTime(environment.clock, { ms: confirmationMs, signal: this.#context.signal }, async () => {
      const all = partitions.map((partition) => services.router.replica(partition));
      if (!this.#context.staleView) await Promise.all(all.map(async (replica) => replica.awaitLinearizable()));
      return all;
    });
  }

  async #listHere(partitions: readonly PartitionId[], prefix: string): Promise<void> {
    if (partitions.length === 0) return;
    const replicas = await this.#confirmed(partitions);
    if (replicas === undefined) return this.#listEach(partitions, prefix);
    let listed = 0;
    for (const [at, { machine, partitionId }] of replicas.entries()) {
      for (const name of machine.sortedStreamNames()) {
        const stream = name.startsWith(prefix) && this.#mayRead(name) ? machine.streamByName(name) : undefined;
        if (stream !== undefined && (!isUnlisted(stream) || asksForUnlisted(prefix)))
          this.#addLocal(stream, partitionId);
      }
      if ((listed += machine.streamCount) < localStreamsAtOnce) continue;
      await setImmediate();
      return this.#listHere(partitions.slice(at + 1), prefix);
    }
  }

  #addLocal(stream: StreamView, localPartition: PartitionId): void {
    const { name, epoch, firstSeq, nextSeq, lastAppendMs, sharding, erasures } = stream;
    const shardCount = sharding?.shardCount ?? 1;
    const deleting = sharding?.isDeleting ?? false;
    this.#add({
      name,
      epoch,
      firstSeq,
      nextSeq,
      lastAppendUnixMs: lastAppendMs,
      shardCount,
      deleting,
      erasedLsn: erasures.lastLsn || undefined,
      recoveredSeq: recoveredSeqOf(stream),
      localPartition,
    });
  }

  /** Adds the streams that the replicas here have, and returns the other names. */
  async #getHere(names: readonly string[]): Promise<readonly string[]> {
    const { router } = this.#parts.services;
    const partitions = names.map((name) => router.partitionOf(name));
    const here = [...new Set(partitions)].filter(this.#isHere);
    const replicas = here.length === 0 ? undefined : await this.#confirmed(here);
    return names.filter((name, at) => {
      const partition = partitions[at] as PartitionId;
      const stream = replicas?.[here.indexOf(partition)]?.machine.streamByName(name);
      if (stream === undefined || stream.sharding?.isDeleting === true) return true;
      this.#addLocal(stream, partition);
      return false;
    });
  }

  async #listEach(partitions: readonly PartitionId[], prefix: string): Promise<void> {
    const options = { width: partitions.length, signal: this.#context.signal };
    await inParallel(partitions, options, async (partition, signal) => {
      const failure = await this.#ask(partition, signal, (context) => this.#listPartition(partition, prefix, context));
      if (failure === undefined) return;
      // A replica here may be behind, but it can name the missing shards.
      const { services } = this.#parts;
      const known =
        services.hasReplica(partition) && !this.#context.staleView
          ? services.router.replica(partition).machine.sortedStreamNames()
          : [];
      for (const name of known) if (name.startsWith(prefix) && this.#mayRead(name)) this.#miss(name, failure);
      if (prefix !== '') return;
      const message = `the topics of partition ${partition} cannot be listed: ${failure.message}`;
      this.#unlisted.push(gapOf(shardOf(''), { reason: failure.reason, message }));
    });
  }

  async #getStreams(names: readonly string[]): Promise<void> {
    const { forwarding, router, streams } = this.#parts.services;
    await inParallel(
      await this.#getHere(names),
      { width: callsAtOnce, signal: this.#context.signal, pause: setImmediate },
      async (name, signal) => {
        const { staleView } = this.#context;
        if (staleView?.hasReplicaOf(name)) {
          // The first shard says that a further one exists, so this replica has yet to create it.
          if (topicOfStream(name) !== name) this.#miss(name, staleView.shardMissing(name));
          return;
        }
        const failure = await this.#ask(router.partitionOf(name), signal, async (context) => {
          const request = { name, bound: undefined };
          const call = { method: 'GetStream', request, context } as const;
          try {
            const { stream } = await callLeaderOf(forwarding, call, () => streams.getStream(request, context));
            if (stream !== undefined) this.#add(stream);
          } catch (error) {
            if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
          }
        });
        if (failure !== undefined) this.#miss(name, failure);
      },
    );
  }

  async #listPartition(partition: PartitionId, prefix: string, context: CallContext): Promise<void> {
    const { forwarding, streams, hasReplica, router } = this.#parts.services;
    const { request, response } = methods.ListStreams;
    const send = forwarding.ofPartition({ name: 'ListStreams', isIdempotent: true }, partition, async (bytes) =>
      response.encode(await streams.listStreams(request.decode(bytes), context)),
    );
    // An empty page costs as much as a few streams.
    const size = hasReplica(partition) ? router.replica(partition).machine.streamCount + 4 : Infinity;
    const isSmall = this.#unpaused + size <= streamsAtOnce;
    if (isSmall) this.#unpaused += size;
    let pageToken = '';
    do {
      // Only one page is listed per turn of the event loop, because the pages of all partitions together would delay
      // consensus.
      if (!isSmall || pageToken !== '') await this.#yields.run(() => setImmediate());
      const asked = request.encode({ partition, prefix, limit: readLimits.listMax, pageToken });
      const page = response.decode(await send(asked, context));
      for (const stream of page.streams) {
        // A node of release 0.1.0 lists all of its partitions.
        if (stream.partition === partition && this.#mayRead(stream.name)) this.#add(stream);
      }
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
  }

  /** A stale call asks no leader. Any other waits for a majority once, and not again for each further partition. */
  #refusalOf(partition: PartitionId): LogboomError | undefined {
    const { nodes, leaders } = this.#parts.cluster;
    if (this.#context.staleView) return this.#context.staleView.replicaMissing(partition);
    if (this.#failed.size === 0 || nodes.reachesMajorityOf(partition)) return undefined;
    return finalErrorOf(partition, leaders.notLeader(partition));
  }

  /** Returns the error if the partition is unreachable. */
  async #ask(
    partition: PartitionId,
    signal: AbortSignal,
    call: (context: CallContext) => Promise<void>,
  ): Promise<LogboomError | undefined> {
    const refusal = this.#failed.get(partition) ?? this.#refusalOf(partition);
    if (refusal !== undefined) {
      this.#failed.set(partition, refusal);
      return refusal;
    }
    const limited = new AbortController();
    const unlink = linkAbort(limited, signal);
    const timer = this.#parts.environment.clock.setTimer(responseTimeoutMs, () => {
      const message = `the leader of partition ${partition} does not answer within ${responseTimeoutMs} ms`;
      limited.abort(new LogboomError('NODE_UNREACHABLE', message));
    });
    try {
      await orAborted(call({ ...this.#context, signal: limited.signal }), limited.signal);
      return undefined;
    } catch (error) {
      signal.throwIfAborted();
      if (!isUnreachable(error)) throw error;
      this.#failed.set(partition, finalErrorOf(partition, error));
      return this.#failed.get(partition);
    } finally {
      timer.cancel();
      unlink();
    }
  }
}

/** Returns the shards of a topic whose existence follows from this one. Only the first shard stores the count. */
function shardsOf({ name, shardCount }: ListedStream): string[] {
  const { topic, index } = shardOf(name);
  return Array.from({ length: Math.max(shardCount, index + 1) }, (_, each) => shardName(topic, each));
}

let lastSort: { readonly names: readonly string[]; readonly order: readonly number[] } = { names: [], order: [] };

/** The panels of a dashboard list the same shards, and sorting thousands of them takes longer than listing them. */
function sorted(shards: PinnedShard[]): PinnedShard[] {
  if (shards.length < streamsAtOnce) return shards.sort(compareShards);
  const shardAt = (at: number): PinnedShard => shards[at] as PinnedShard;
  if (lastSort.names.length !== shards.length || lastSort.names.some((name, at) => name !== shardAt(at).stream)) {
    const order = [...shards.keys()].sort((a, b) => compareShards(shardAt(a), shardAt(b)));
    lastSort = { names: shards.map(({ stream }) => stream), order };
  }
  return lastSort.order.map(shardAt);
}
