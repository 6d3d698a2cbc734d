/**
 * Routes the search of a shard to a replica. The leader is tried first, which spreads a query over the nodes. If that
 * fails, the local replica is used if it has the range, and otherwise the next leader. The replica that searches
 * may give shares to the others (`shard/share-jobs.ts`).
 */
import { isUnknownMethod, type CallContext, type StaleView } from '../../../server/api/index.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { fourthFeatureLevel, thirdFeatureLevel } from '../../../lib/base/feature-level.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { leaderWaitMs, type LeaderRoute, type RemoteNode } from '../../../server/cluster/index.js';
import type { QueryParts } from '../common/parts.js';
import type { ShardResult, ShardSearch, SearchStats } from '../common/shard-search.js';
import { isUnreadable } from '../../../core/streams/index.js';
import type { LocalSearches, AdmittedSearch } from './local-searches.js';
import { searchAt } from './remote-search.js';
import { budgetMessageOf, shardRequestOf } from './shard-messages.js';
import { isUnreachable, finalErrorOf, type PinnedShard, type ShardGroup } from './shards.js';

export interface RoutedSearch extends AdmittedSearch, Pick<CallContext, 'staleView'> {
  /** Several shards must be a group of `groupsOf`. */
  readonly shards: readonly PinnedShard[];
  readonly search: ShardSearch;
  /** The partitions that the query has given up on, so that it waits only once for each. */
  readonly failed: Map<PartitionId, LogboomError>;
}

/** A group is prepared in one turn of the event loop, and its names go into one message. */
const groupShardsMax = 4096;
const retryAfterMs = 100;

export class RoutedSearches {
  readonly #parts: QueryParts;
  readonly #local: LocalSearches;

  constructor(parts: QueryParts, local: LocalSearches) {
    this.#parts = parts;
    this.#local = local;
  }

  /** Splits the positions of the shards that have records into groups, one for each node that leads some and can search them together. */
  groupsOf(shards: readonly PinnedShard[]): number[][] {
    const { cluster, services } = this.#parts;
    const byNode = new Map<number | string, number[]>();
    const byPartition = new Map<PartitionId, number[] | undefined>();
    const groupOf = (partition: PartitionId): number[] | undefined => {
      const route = cluster.leaders.routeOf(partition);
      if (route !== undefined && !this.#takesGroups(route)) return undefined;
      const node = route === undefined ? `leader of ${partition}` : route.type === 'local' ? route.type : route.nodeId;
      return byNode.set(node, byNode.get(node) ?? []).get(node);
    };
    const alone: number[][] = [];
    shards.forEach(({ stream, firstSeq, nextSeq, partition = services.router.partitionOf(stream) }, rank) => {
      if (nextSeq <= firstSeq) return;
      if (!byPartition.has(partition)) byPartition.set(partition, groupOf(partition));
      const group = byPartition.get(partition);
      if (group === undefined) alone.push([rank]);
      else group.push(rank);
    });
    const groups: number[][] = [];
    for (const group of byNode.values()) while (group.length > 0) groups.push(group.splice(0, groupShardsMax));
    return [...groups, ...alone];
  }

  /** Splits a group that has failed: into its partitions, or into its shards if it has only one. Returns their ranks. */
  split({ shards, ranks }: ShardGroup): number[][] {
    const partitions = shards.map(({ stream }) => this.#parts.services.router.partitionOf(stream));
    const groups = Array.from(new Set(partitions), (partition) =>
      ranks.filter((_, at) => partitions[at] === partition),
    );
    return groups.length > 1 ? groups : ranks.map((rank) => [rank]);
  }

  #takesGroups(route: LeaderRoute): boolean {
    return route.type === 'local' || this.#parts.cluster.levelOfNode(route.nodeId) >= fourthFeatureLevel;
  }

  /**
   * A group waits only for what concerns all its shards. After any other failure, the caller splits it.
   *
   * @throws LogboomError as `ShardSearcher`; one that `isUnreachable`; UNIMPLEMENTED of a node of release 0.1.0
   */
  async search(call: RoutedSearch): Promise<ShardResult> {
    if (call.staleView) return this.#searchStale(call, call.staleView);
    const { environment, services } = this.#parts;
    const { clock } = environment;
    const { signal, failed } = call;
    const shard = call.shards[0] as PinnedShard;
    const partition = services.router.partitionOf(shard.stream);
    const failure = failed.get(partition);
    if (failure !== undefined && !call.shards.every((each) => this.#local.holds(each))) throw failure;
    let untilMs: number | undefined;
    const onProgress = (work: SearchStats): void => {
      // A long search may meet more than one election.
      if (work.recordsDone > 0) untilMs = undefined;
      call.onProgress(work);
    };
    for (;;) {
      try {
        return await this.#attempt({ ...call, onProgress }, partition);
      } catch (error) {
        signal.throwIfAborted();
        if (isUnreachable(error)) {
          const isOfAll =
            !isUnreadable(error) &&
            call.shards.every(({ stream }) => services.router.partitionOf(stream) === partition);
          if (call.shards.length > 1 && !isOfAll) throw error;
          untilMs ??= clock.monotonicMs() + leaderWaitMs;
          if (clock.monotonicMs() >= untilMs) {
            const { gapReasons = [] } = call;
            // The segment was not repaired in time, and a partial result should still include the rest of the shard.
            if (isUnreadable(error) && gapReasons.length > 0)
              return this.#attempt({ ...call, gapReasons: [...gapReasons, error.reason] }, partition);
            const last = finalErrorOf(partition, error);
            failed.set(partition, last);
            throw last;
          }
        } else if (!isLogboomError(error, 'QUEUE_FULL')) throw error;
        await sleep(clock, retryAfterMs, signal);
      }
    }
  }

  /** A stale search waits neither for a replica to catch up nor for the repair of a segment. */
  #searchStale(call: RoutedSearch, view: StaleView): Promise<ShardResult> {
    const { shards, search, gapReasons = [] } = call;
    const missing = shards.find((shard) => !view.hasReplicaOf(shard.stream) || !this.#local.holds(shard));
    if (missing !== undefined) throw view.shardMissing(missing.stream);
    const reasons = [...gapReasons, 'SEGMENT_UNAVAILABLE'];
    return this.#local.search(shards, search, { ...call, gapReasons: reasons, staysHere: true });
  }

  async #attempt(call: RoutedSearch, partition: PartitionId): Promise<ShardResult> {
    const { shards, search, signal } = call;
    const isHere = (): boolean => shards.every((shard) => this.#local.holds(shard));
    const { leaders, levelOfNode } = this.#parts.cluster;
    const route = leaders.routeOf(partition);
    if (route?.type === 'remote') {
      // Release 0.2.0 would silently omit implied names and the fields of truncated lines.
      if (levelOfNode(route.nodeId) < thirdFeatureLevel && this.#parts.services.hasReplica(partition))
        return this.#local.search(shards, search, call);
      try {
        return await this.#searchAt(route, partition, call);
      } catch (error) {
        signal.throwIfAborted();
        // This node has compiled the query, so a node that cannot is of an earlier release.
        const isOlder =
          isUnknownMethod(error) ||
          isLogboomError(error, 'QUERY_INVALID') ||
          isLogboomError(error, 'QUERY_NOT_SUPPORTED');
        const isOfNode = isUnreachable(error) || isOlder || isLogboomError(error, 'QUEUE_FULL');
        if (!isOfNode) throw error;
        // A replica here that is a little behind catches up, which an older node never does.
        const mayCatchUp = isOlder && this.#parts.services.hasReplica(partition);
        if (!mayCatchUp && !isHere()) throw isOlder ? tooOld(route, error) : error;
      }
    } else if (route === undefined && !isHere()) throw leaders.notLeader(partition);
    return this.#local.search(shards, search, call);
  }

  async #searchAt(node: RemoteNode, partitionId: PartitionId, call: RoutedSearch): Promise<ShardResult> {
    await call.awaitSlot?.();
    const search =
      call.search.type === 'hits' && call.untilNanos ? { ...call.search, untilNanos: call.untilNanos() } : call.search;
    const budget = call.budget && budgetMessageOf(call.budget, this.#parts.environment.clock.monotonicMs());
    const request = { ...shardRequestOf(call.shards, search), budget, gapReasons: call.gapReasons ?? [] };
    const result = await searchAt(this.#parts, node, request, { ...call, partitionId });
    // Leadership may have passed to a node of an earlier release, which has searched only the first shard.
    if (result.restFromSeqs.length !== call.shards.length)
      throw new LogboomError('UNIMPLEMENTED', `node ${node.nodeId} searches only one shard at a time`);
    // Such a node also ignores a backlog, and has counted records again that earlier pages had.
    if (search.type === 'samples' && call.budget?.backlog !== undefined && result.rest === undefined)
      throw new LogboomError('UNIMPLEMENTED', `node ${node.nodeId} cannot continue a count until it is upgraded`);
    return result;
  }
}

function tooOld({ nodeId, address }: RemoteNode, refusal: unknown): LogboomError {
  if (!isUnknownMethod(refusal)) {
    const problem = `Node ${nodeId} (${address}) runs a release that cannot read this query.`;
    const advice = 'Until it is upgraded, search the bytes of lines: |= "text".';
    return new LogboomError('QUERY_NOT_SUPPORTED', `${problem} ${advice}`, { facts: { node_id: nodeId } });
  }
  const message = `its leader, node ${nodeId} (${address}), runs a release without search and is yet to be upgraded`;
  return new LogboomError('UNIMPLEMENTED', message);
}
