/**
 * Keeps the `ClusterView` at the newest table, from this node's metadata replica or from other nodes. Shuts the node
 * down if it was removed or replaced.
 */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import {
  decodePartitionTable,
  encodePartitionTable,
  tableTopic,
  type ClusterState,
} from '../../../core/metadata/index.js';
import type { CallMethod } from '../../../core/transport/index.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { appliedState, type LocalReplicas, type MetadataReplica } from '../common/replicas.js';
import { isMetadata } from '../common/own-replicas.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { ClusterLinks } from '../peers/cluster-links.js';
import type { Enrollment } from './enrollment.js';
import { viewOf } from '../../../lib/base/byte-buffer.js';

/** A removed node keeps running for this long, so that others can take over its leaderships. */
const removedGraceMs = 5000;
const confirmMs = 1000;
export const tableMethod = 'cluster-table';
const checkEveryMs = 1000;
/** Ask occasionally even if the view is not stale, because a node may never see the entry that removed it. */
const checksPerAsk = 5;
const versionBytes = 8;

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
  readonly #rounds: PeriodicTask;
  #onKnown: () => void = () => {};
  #unwatch: (() => void) | undefined;
  #metadata: MetadataReplica | undefined;
  #isRemoved = false;
  #checks = 0;
  /** Whether any node has responded since the start. */
  #wasAnswered = false;

  constructor(parts: TableFollowerParts) {
    this.#parts = parts;
    const { environment, view, links } = parts;
    this.known = new Promise((resolve) => (this.#onKnown = resolve));
    this.#rounds = new PeriodicTask(environment.clock, checkEveryMs, (signal) => this.#check(signal));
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
    return this.#parts.view.isStale && !this.#wasAnswered;
  }

  /** Begins to ask other nodes for their tables. */
  run(): void {
    this.#rounds.run();
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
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

  /**
   * Fetches the cluster metadata from other nodes when this node's own replica cannot supply the newest version: there is
   * no replica, it has stopped, or the group has moved to nodes that this one does not know. Each known node responds
   * with the version that it has. Every version was committed, so a response is wrong only if the metadata has lost entries.
   */
  async #check(signal: AbortSignal): Promise<void> {
    const { environment, view, links, joinAddresses } = this.#parts;
    const known = [...links.addresses, ...joinAddresses];
    this.#checks += 1;
    if (view.isStale) {
      await Promise.all(known.map((address) => this.#askAt(address, signal)));
    } else if (this.#checks % checksPerAsk === 0 && known.length > 0) {
      await this.#askAt(known[environment.random.nextUint32() % known.length] as string, signal);
    }
  }

  async #askAt(address: string, signal: AbortSignal): Promise<void> {
    const { environment, links } = this.#parts;
    const request = new Uint8Array(versionBytes);
    viewOf(request).setBigUint64(0, BigInt(this.#knownVersion));
    try {
      const response = await links.callAt(address, tableMethod, request);
      if (response.length > 0 && !signal.aborted) await this.#takeFetched(decodePartitionTable(response));
      this.#wasAnswered = true;
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      if (error.reason === 'NODE_REMOVED') this.#onRemoved(error);
      else environment.logger.debug('cluster metadata request failed', { address, error });
    }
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

/** Responds with this node's table if it is newer than the caller's, otherwise with nothing. */
function tableHandler(view: Pick<ClusterView, 'state'>): CallMethod {
  return {
    kind: 'unary',
    access: 'members',
    requestBytesMax: versionBytes,
    handle: async (request) => {
      const table = view.state;
      const known = request.length === versionBytes ? Number(viewOf(request).getBigUint64(0)) : 0;
      return table === undefined || table.tableVersion <= known ? new Uint8Array(0) : encodePartitionTable(table);
    },
  };
}
