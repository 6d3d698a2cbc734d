/**
 * Keeps the `ClusterView` at the newest table, from this node's metadata replica or from other nodes. Shuts the node
 * down if it was removed or replaced.
 */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { tableTopic, type ClusterState } from '../../../core/metadata/index.js';
import { appliedState, type LocalReplicas } from '../common/local-replicas.js';
import { isMetadata } from '../common/own-replicas.js';
import { TableExchange, tableHandler, tableMethod } from './table-exchange.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { MetadataReplica } from '../common/replicas.js';
import type { ClusterLinks } from '../peers/cluster-links.js';
import type { Enrollment } from './enrollment.js';

/** A removed node keeps running for this long, so that others can take over its leaderships. */
const removedGraceMs = 5000;
const confirmMs = 1000;

export interface TableFollowerParts {
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'random'>;
  readonly enrollment: Pick<Enrollment, 'self' | 'record'>;
  readonly view: ClusterView;
  readonly replicas: Pick<LocalReplicas, 'diverged'>;
  readonly links: Pick<ClusterLinks, 'addresses' | 'callAt' | 'follow' | 'handle'>;
  /** The setting `cluster.join`. */
  readonly joinAddresses: readonly string[];
  /** Receives every newer table that lists this node with its current incarnation. */
  readonly onTable: (state: ClusterState) => void;
  /** The node was removed, or its build is too old for the cluster. */
  readonly onFatal: (error: Error) => void;
  readonly signal: AbortSignal;
}

export class TableFollower {
  /** Resolves after the first call of `onTable`. */
  readonly known: Promise<void>;
  readonly #parts: TableFollowerParts;
  readonly #exchange: TableExchange;
  #onKnown: () => void = () => {};
  #unwatch: (() => void) | undefined;
  #metadata: MetadataReplica | undefined;
  #isRemoved = false;

  constructor(parts: TableFollowerParts) {
    this.#parts = parts;
    const { environment, view, links, joinAddresses } = parts;
    this.known = new Promise((resolve) => (this.#onKnown = resolve));
    this.#exchange = new TableExchange({
      environment,
      view,
      knownVersion: () => this.#knownVersion,
      addresses: () => [...links.addresses, ...joinAddresses],
      ask: (address, request) => links.callAt(address, tableMethod, request),
      onTable: (state) => this.#takeFetched(state),
      onRemoved: (error) => this.#onRemoved(error),
    });
    links.handle(tableMethod, tableHandler(view));
  }

  /** Whether the node is no longer a member, and exits in a moment. */
  get isRemoved(): boolean {
    return this.#isRemoved;
  }

  /**
   * Whether the table dates from before this start, and no other node has confirmed it. This node may have been removed
   * since.
   */
  get isUnconfirmed(): boolean {
    return this.#parts.view.isStale && !this.#exchange.wasAnswered;
  }

  /** Begins to ask other nodes for their tables. */
  run(): void {
    this.#exchange.run();
  }

  stop(): Promise<void> {
    return this.#exchange.stop();
  }

  /** Follows the tables of this node's metadata replica, starting with the current one, until `unwatch`. */
  watch(metadata: MetadataReplica): void {
    const onTable = (): void => {
      const state = appliedState(metadata);
      if (state !== undefined) this.#take(state);
    };
    this.#metadata = metadata;
    this.#unwatch = metadata.watch(tableTopic, onTable);
    onTable();
  }

  unwatch(): void {
    this.#unwatch?.();
    this.#metadata = undefined;
  }

  /** A table that is ahead of a linearizable read comes from lost entries. Following it could delete live replicas. */
  async #takeFetched(state: ClusterState): Promise<void> {
    const { environment, view, signal } = this.#parts;
    const metadata = this.#metadata;
    if (metadata?.hearsLeader !== true) return this.#take(state);
    const current = await ifInTime(environment.clock, { ms: confirmMs, signal }, async (limited) => {
      await metadata.awaitLinearizable(limited);
      return appliedState(metadata);
    }).catch(() => undefined);
    if (current?.clusterId !== state.clusterId || state.tableVersion <= current.tableVersion) this.#take(state);
    else view.lostVersion = Math.max(view.lostVersion, state.tableVersion);
  }

  /** The table of a diverged replica may differ from the majority's table of the same version, which must replace it. */
  get #knownVersion(): number {
    const { view, replicas } = this.#parts;
    if (view.state === undefined) return 0;
    return view.state.tableVersion - (replicas.diverged.some(isMetadata) ? 1 : 0);
  }

  #take(state: ClusterState): void {
    const { enrollment, view, links, signal } = this.#parts;
    if (signal.aborted || state.tableVersion <= this.#knownVersion) return;
    if (state.clusterId !== enrollment.record?.clusterId) return;
    const { id, incarnation, featureLevel: supported } = enrollment.self;
    if (state.featureLevel > supported) return this.#parts.onFatal(tooOldBuild(state.featureLevel, supported));
    view.update(state);
    links.follow(state);
    const known = state.nodes.get(id);
    if (known?.incarnation !== incarnation) {
      // The table describes another incarnation of this node. Its replicas must not be started here with empty logs.
      if (known?.retiredIncarnations.includes(incarnation) === true) this.#onRemoved(removedError(id));
      return;
    }
    this.#parts.onTable(state);
    this.#onKnown();
    // Keep running until all groups have removed this node's replicas, because they may need its vote.
    if (known.state === 'removed' && !hasReplicaOn(state, id)) this.#onRemoved(removedError(id));
  }

  #onRemoved(error: LogboomError): void {
    const { environment, onFatal, signal } = this.#parts;
    if (this.#isRemoved || signal.aborted) return;
    this.#isRemoved = true;
    environment.logger.error('this node was removed from the cluster; shutting down', { error });
    void sleep(environment.clock, removedGraceMs, signal).then(() => {
      if (!signal.aborted) onFatal(error);
    });
  }
}

const hasReplicaOn = (state: ClusterState, nodeId: NodeId): boolean =>
  [...state.partitions.values()].some(({ replicas }) => replicas.some((replica) => replica.nodeId === nodeId));

function tooOldBuild(level: number, supported: number): LogboomError {
  return new LogboomError(
    'FEATURE_LEVEL_UNSUPPORTED',
    `the cluster runs at feature level ${level}, this build supports ${supported}: start a newer build`,
    { facts: { feature_level: level, supported } },
  );
}

function removedError(nodeId: NodeId): LogboomError {
  return new LogboomError('NODE_REMOVED', `node ${nodeId} was removed from the cluster`, { facts: { node: nodeId } });
}
