/** Routes a partition's requests: to the local replica if it leads, otherwise to the leader's node. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';

/** How long a request waits for a leader before it is rejected. This covers a few elections, in case of split votes. */
export const leaderWaitMs = 3000;
/** The poll interval, for changes that trigger no notification. */
const pollMs = 50;
const refusedRetryAfterMs = 100;
/** How long a forwarded request waits for a newly elected local replica to become ready to serve. */
export const becomingWaitMs = 1000;
/** After a leader change, responses from the old leader may still be in flight. */
export const lateResponseMs = 250;

/** The part of a local replica that routing uses. */
export interface LeadingReplica {
  readonly isLeader: boolean;
  /**
   * Whether the replica is elected, but cannot serve until it has applied all entries that earlier leaders
   * acknowledged.
   */
  readonly isBecomingLeader: boolean;
  /** The leader's replica id, or 0 if no leader is known. */
  readonly leader: ReplicaId;
  watchLeadership(onChange: () => void): () => void;
}

/** The part of the cluster's state that routing uses. */
export interface RoutingView {
  readonly nodeId: NodeId;
  /** Returns false if the cluster has no such partition, and always true until this node has a table. */
  hasPartition(partitionId: PartitionId): boolean;
  /** Returns undefined if the partition has no replica here, or none yet. */
  replicaOf(partitionId: PartitionId): LeadingReplica | undefined;
  /** Returns the node that claims to lead the partition. Routing uses it when there is no local replica. */
  leaderOf(partitionId: PartitionId): NodeId | undefined;
  /** Calls back when the result of `leaderOf` may have changed. Returns a function that unsubscribes. */
  watchLeaders(onChange: () => void): () => void;
  nodeOf(partitionId: PartitionId, replicaId: ReplicaId): NodeId | undefined;
  /** Returns the node's gRPC `HOST:PORT`, or undefined for an unknown node. */
  addressOf(nodeId: NodeId): string | undefined;
}

export interface RemoteNode {
  readonly nodeId: NodeId;
  readonly address: string;
}

export type LeaderRoute = { readonly type: 'local' } | ({ readonly type: 'remote' } & RemoteNode);

/** The part of a call that routing uses. */
export interface RoutedCall {
  readonly signal: AbortSignal;
  /** Another node forwarded the call. It is executed or rejected here, never forwarded again, so it cannot loop. */
  readonly isForwarded: boolean;
}

export interface RouteExecutors<Result> {
  readonly local: () => Promise<Result>;
  /** Throws NOT_LEADER when the request was certainly not carried out. */
  readonly remote: (node: RemoteNode) => Promise<Result>;
}

export const isSameRoute = (one: LeaderRoute, other: LeaderRoute | undefined): boolean =>
  other?.type === 'remote' && one.type === 'remote' ? one.nodeId === other.nodeId : one.type === other?.type;

export class Leaders {
  readonly #view: RoutingView;
  readonly #clock: Clock;

  constructor(view: RoutingView, clock: Clock) {
    this.#view = view;
    this.#clock = clock;
  }

  /** Returns undefined for an unknown replica. */
  nodeOf(partitionId: PartitionId, replicaId: ReplicaId): NodeId | undefined {
    return this.#view.nodeOf(partitionId, replicaId);
  }

  /** Returns undefined if no leader is known. */
  routeOf(partitionId: PartitionId): LeaderRoute | undefined {
    const replica = this.#view.replicaOf(partitionId);
    if (replica?.isLeader === true) return { type: 'local' };
    // Prefer the local replica to gossip, which still names the previous leader during an election.
    const nodeId = replica ? this.#view.nodeOf(partitionId, replica.leader) : this.#view.leaderOf(partitionId);
    // A replica that stopped while it led still believes that it does.
    if (nodeId === undefined || nodeId === this.#view.nodeId) return undefined;
    const address = this.#view.addressOf(nodeId);
    return address === undefined ? undefined : { type: 'remote', nodeId, address };
  }

  /** Returns the node that leads a partition, which may be this one, or undefined if none is known. */
  leaderOf(partitionId: PartitionId): NodeId | undefined {
    const route = this.routeOf(partitionId);
    return route?.type === 'local' ? this.#view.nodeId : route?.nodeId;
  }

  /** Calls back when the route may have changed. Returns a function that unsubscribes. */
  watch(partitionId: PartitionId, onChange: () => void): () => void {
    const unwatchReplica = this.#view.replicaOf(partitionId)?.watchLeadership(onChange);
    const unwatchLeaders = this.#view.watchLeaders(onChange);
    return () => {
      unwatchReplica?.();
      unwatchLeaders();
    };
  }

  /**
   * Executes a request at the partition's leader. A rejection that certainly changed nothing is retried at the current
   * leader, for as long as an election may take.
   *
   * @throws LogboomError NOT_LEADER with a hint; PARTITION_NOT_FOUND; any error of the executors
   */
  async run<Result>(partitionId: PartitionId, call: RoutedCall, executors: RouteExecutors<Result>): Promise<Result> {
    // An unknown partition never gets a leader, so do not wait for an election.
    if (!this.#view.hasPartition(partitionId)) {
      throw new LogboomError('PARTITION_NOT_FOUND', `the cluster has no partition ${partitionId}`, {
        facts: { partition: partitionId },
      });
    }
    const untilMs = this.#clock.monotonicMs() + leaderWaitMs;
    for (;;) {
      const route = call.isForwarded
        ? await this.arrived(partitionId, call.signal)
        : await this.await(partitionId, call.signal, untilMs);
      try {
        return await (route.type === 'local' ? executors.local() : executors.remote(route));
      } catch (error) {
        const mayWait = !call.isForwarded && this.#clock.monotonicMs() < untilMs;
        if (!isLogboomError(error, 'NOT_LEADER') || !mayWait) throw error;
        // A route change while the rejection was in flight triggers no further notification, so check before waiting.
        if (isSameRoute(route, this.routeOf(partitionId))) await this.#changeOrPause(partitionId, call.signal);
      }
    }
  }

  /**
   * Waits until a leader is known.
   *
   * @param untilMs the deadline on the monotonic clock
   * @throws LogboomError NOT_LEADER; the signal's reason
   */
  async await(
    partitionId: PartitionId,
    signal: AbortSignal,
    untilMs = this.#clock.monotonicMs() + leaderWaitMs,
  ): Promise<LeaderRoute> {
    for (;;) {
      if (signal.aborted) throw signal.reason;
      const route = this.routeOf(partitionId);
      if (route !== undefined) return route;
      if (this.#clock.monotonicMs() >= untilMs) throw this.notLeader(partitionId);
      await this.#changeOrPause(partitionId, signal);
    }
  }

  /**
   * Waits until this node, if it was just elected, is ready to serve as leader. Forwarded requests use this, because a
   * rejection would cost them a retry delay that is much longer than the wait.
   *
   * @param untilMs the deadline on the monotonic clock
   * @throws LogboomError NOT_LEADER; the signal's reason
   */
  async arrived(
    partitionId: PartitionId,
    signal: AbortSignal,
    untilMs = this.#clock.monotonicMs() + becomingWaitMs,
  ): Promise<LeaderRoute> {
    for (;;) {
      if (signal.aborted) throw signal.reason;
      const replica = this.#view.replicaOf(partitionId);
      if (replica?.isLeader === true) return { type: 'local' };
      const mayWait = replica?.isBecomingLeader === true && this.#clock.monotonicMs() < untilMs;
      if (!mayWait) throw this.notLeader(partitionId);
      await this.#changeOrPause(partitionId, signal);
    }
  }

  /** Returns the NOT_LEADER error for a caller, with the leader's address if it is known. */
  notLeader(partitionId: PartitionId): LogboomError {
    const route = this.routeOf(partitionId);
    const hint = route?.type === 'remote' ? { leader_node: route.nodeId, leader_address: route.address } : {};
    const message =
      route?.type === 'remote'
        ? `node ${route.nodeId} (${route.address}) leads partition ${partitionId}`
        : `partition ${partitionId} has no leader now`;
    return new LogboomError('NOT_LEADER', message, {
      facts: { partition: partitionId, ...hint },
      retryAfterMs: refusedRetryAfterMs,
    });
  }

  /** A replica's NOT_LEADER names replica ids, which mean nothing to callers. Converts it to one that names a node. */
  explained(error: LogboomError): LogboomError {
    const { partition, leader_address: address } = error.facts;
    if (error.reason !== 'NOT_LEADER' || typeof partition !== 'number' || address !== undefined) return error;
    return this.notLeader(partition as PartitionId);
  }

  #changeOrPause(partitionId: PartitionId, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        unwatch();
        signal.removeEventListener('abort', finish);
        resolve();
      };
      const timer = this.#clock.setTimer(pollMs, finish);
      const unwatch = this.watch(partitionId, finish);
      signal.addEventListener('abort', finish, { once: true });
    });
  }
}
