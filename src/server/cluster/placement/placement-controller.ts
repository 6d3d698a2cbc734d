/** Runs on the metadata leader, and changes replica placement and leaderships step by step. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';
import {
  clusterSettings,
  leaderTransfers,
  nextFeatureLevel,
  nextMove,
  presentNodes,
  shortByZones,
  verdictOn,
} from '../../../core/metadata/index.js';
import type { ClusterState, LeaderTransfer, Liveness, Move } from '../../../core/metadata/index.js';
import { handicapOf, takesReplicas } from '../fitness/fitness.js';
import { LoadBalancer } from './load-balancer.js';
import { TransferPauses } from '../leadership/transfer-pauses.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { MetadataProposals } from '../common/metadata-proposals.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { Leaders } from '../leadership/leaders.js';
import type { NodeLeadership } from '../leadership/node-leadership.js';
import type { JoinHandler } from '../membership/join-handler.js';

const checkEveryMs = 500;
/** Each transfer interrupts a partition, and the next ones are better planned once these have taken effect. */
const transferEveryMs = 2000;
/** Each round makes one transfer per this many partitions, so that a large cluster converges within a minute or two. */
const partitionsPerTransfer = 32;
const transferPauseMsMax = 600_000;
/** A lower cap for a draining node, which cannot be removed until its leaderships have moved. */
const leavingPauseMsMax = 60_000;

export interface PlacementControllerParts {
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'random'>;
  readonly nodeId: NodeId;
  readonly proposals: MetadataProposals;
  /** The highest feature level that this node's build supports. */
  readonly featureLevel: number;
  readonly view: Pick<ClusterView, 'leaderState' | 'state' | 'lostVersion'>;
  /** The other nodes that are connected now, and the feature level that each supports. */
  readonly links: { readonly hellos: ReadonlyMap<NodeId, { readonly featureLevel: number }> };
  readonly joins: Pick<JoinHandler, 'arriving'>;
  readonly leadership: Pick<NodeLeadership, 'causesOf' | 'isHeld' | 'load' | 'transfer'>;
  readonly leaders: Pick<Leaders, 'leaderOf'>;
  readonly zones: { readonly hasStrictZones: boolean };
}

/** The inputs of planning. If a check finds nothing to do, planning is skipped until they change. */
interface Situation {
  readonly state: ClusterState;
  /** The liveness verdict of each node, in table order. */
  readonly verdicts: readonly string[];
  /** The leader of each partition, in table order. */
  readonly leaders: readonly (NodeId | undefined)[];
  /** The partitions that the balance by count leaves alone. */
  readonly pinned: readonly PartitionId[];
  readonly strictZones: boolean;
}

export class PlacementController {
  readonly #parts: PlacementControllerParts;
  readonly #rounds: PeriodicTask;
  readonly #liveness = new LivenessTracker();
  #lastTransferMs = Number.NEGATIVE_INFINITY;
  readonly #pauses: TransferPauses;
  readonly #balancer: LoadBalancer;
  #atRest: Situation | undefined;
  #lastLiveness: Liveness | undefined;

  constructor(parts: PlacementControllerParts) {
    this.#parts = parts;
    this.#pauses = new TransferPauses(parts.environment.clock, transferPauseMsMax);
    this.#balancer = new LoadBalancer({ ...parts, pauses: this.#pauses });
    this.#rounds = new PeriodicTask(parts.environment.clock, checkEveryMs, () => this.#checkIfLeader());
  }

  run(): void {
    this.#rounds.run();
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  /** The partitions that lack a replica only because of strict zones. Only the metadata leader knows them. */
  get shortByZones(): readonly PartitionId[] {
    const { view, zones } = this.#parts;
    const state = zones.hasStrictZones ? view.leaderState : undefined;
    return state && this.#lastLiveness ? shortByZones(state, this.#lastLiveness) : [];
  }

  async #checkIfLeader(): Promise<void> {
    const state = this.#parts.view.leaderState;
    if (state !== undefined) await this.#check(state).catch((error: unknown) => this.#failed(error));
    else {
      this.#liveness.reset();
      this.#lastLiveness = undefined;
      this.#balancer.reset();
      this.#atRest = undefined;
    }
  }

  async #check(state: ClusterState): Promise<void> {
    const { environment, nodeId, links, joins, leadership } = this.#parts;
    const present = presentNodes(state).map(({ id }) => id);
    const nowMs = environment.clock.monotonicMs();
    const heard = [nodeId, ...links.hellos.keys(), ...joins.arriving];
    const alive = new Map(
      heard.map((id) => {
        const causes = leadership.causesOf(id);
        return [id, { isFit: handicapOf(causes) === 0, takesReplicas: takesReplicas(causes) }];
      }),
    );
    const liveness = this.#liveness.observe(present, alive, nowMs);
    this.#lastLiveness = liveness;
    const { view } = this.#parts;
    const seenVersion = Math.max(view.state?.tableVersion ?? 0, view.lostVersion);
    if (seenVersion > state.tableVersion) return overtakeVersion(this.#parts.proposals, state, seenVersion);
    await this.#raiseFeatureLevel(state);
    const byLoad = this.#balancer.moves(state, liveness);
    for (const move of byLoad) await this.#propose(move);
    if (byLoad.length > 0) return;
    const situation = this.#situation(state, present, liveness);
    if (this.#atRest !== undefined && isSame(this.#atRest, situation)) return;
    this.#atRest = undefined;
    const hasMoved = await this.#move(situation, liveness);
    const hasTransferred = await this.#transfer(state, liveness, nowMs);
    if (!hasMoved && !hasTransferred) this.#atRest = situation;
  }

  #situation(state: ClusterState, present: readonly NodeId[], liveness: Liveness): Situation {
    const settings = clusterSettings(state.settings);
    return {
      state,
      verdicts: present.map((id) => verdictOn(id, liveness, settings)),
      leaders: Array.from(state.partitions.keys(), (id) => this.#parts.leaders.leaderOf(id)),
      pinned: [...this.#balancer.pinned(state)],
      strictZones: this.#parts.zones.hasStrictZones,
    };
  }

  async #raiseFeatureLevel(state: ClusterState): Promise<void> {
    const level = nextFeatureLevel(state);
    const { environment, proposals, links } = this.#parts;
    // The table may still record a node's level from before a downgrade, so check the running builds too.
    const supported = [
      this.#parts.featureLevel,
      ...Array.from(links.hellos.values(), ({ featureLevel }) => featureLevel),
    ];
    if (level === undefined || supported.some((own) => level > own)) return;
    environment.logger.info('raising the cluster feature level', { from: state.featureLevel, to: level });
    await proposals.propose({ type: 'raise-feature-level', level });
  }

  /** Returns whether there was something to move. */
  async #move({ state, pinned, strictZones }: Situation, liveness: Liveness): Promise<boolean> {
    const move = nextMove(state, liveness, { pinned: new Set(pinned), strictZones });
    if (move !== undefined) await this.#propose(move);
    return move !== undefined;
  }

  async #propose({ partitionId, expectedVersion, desired, reason, from, to }: Move): Promise<void> {
    const { environment, proposals } = this.#parts;
    const requestId = nextIdentity(environment.random);
    environment.logger.info('changing replica placement', {
      partition: partitionId,
      reason,
      ...(from === undefined ? {} : { fromReplica: from }),
      ...(to === undefined ? {} : { toNode: to }),
    });
    await proposals.propose({ type: 'set-placement', partitionId, requestId, expectedVersion, desired });
  }

  /** Returns whether there was something to transfer, or may be once recent transfers, pauses and holds are over. */
  async #transfer(state: ClusterState, liveness: Liveness, nowMs: number): Promise<boolean> {
    if (nowMs - this.#lastTransferMs < transferEveryMs) return true;
    const leaders = new Map<PartitionId, NodeId>();
    for (const id of state.partitions.keys()) {
      const leader = this.#parts.leaders.leaderOf(id);
      if (leader !== undefined) leaders.set(id, leader);
    }
    // Read this first, so that a pause that expires during this check is not missed.
    const isAnyPaused = this.#pauses.isAny;
    const wanted = leaderTransfers(state, liveness, leaders, (partitionId) => this.#pauses.of(partitionId));
    const transfers = wanted
      .filter((transfer) => !this.#mustWait(transfer))
      .slice(0, Math.ceil(leaders.size / partitionsPerTransfer));
    if (wanted.length === 0) return isAnyPaused;
    if (transfers.length === 0) return true;
    this.#lastTransferMs = nowMs;
    await Promise.all(transfers.map((next) => this.#carryOut(next).catch((error: unknown) => this.#failed(error))));
    return true;
  }

  /** Balancing waits while an operator's transfer holds, and while the preferred replica is damaged. */
  #mustWait({ reason, partitionId, toNodeId }: LeaderTransfer): boolean {
    const { leadership } = this.#parts;
    if (reason !== 'preferred') return false;
    return leadership.isHeld(partitionId) || handicapOf(leadership.causesOf(toNodeId), partitionId) > 0;
  }

  async #carryOut({
    partitionId,
    fromNodeId,
    toNodeId,
    toReplicaId: replicaId,
    reason,
  }: LeaderTransfer): Promise<void> {
    const { environment, leadership } = this.#parts;
    environment.logger.info('rebalancing leadership', {
      partition: partitionId,
      reason,
      from: fromNodeId,
      to: toNodeId,
    });
    try {
      await leadership.transfer(fromNodeId, { partitionId, replicaId });
      this.#pauses.transferred(partitionId);
    } catch (error) {
      this.#pauses.failed(partitionId, replicaId, error, reason === 'leaving-node' ? leavingPauseMsMax : undefined);
      throw error;
    }
  }

  /** The change was outdated, or failed for another transient reason. The next check plans again. */
  #failed(error: unknown): void {
    if (!isLogboomError(error)) throw error;
    this.#parts.environment.logger.debug('placement change failed', { error });
  }
}

const isSame = (one: Situation, other: Situation): boolean =>
  one.state === other.state &&
  one.strictZones === other.strictZones &&
  areSame(one.verdicts, other.verdicts) &&
  areSame(one.leaders, other.leaders) &&
  areSame(one.pinned, other.pinned);

const areSame = (one: readonly unknown[], other: readonly unknown[]): boolean =>
  one.length === other.length && one.every((value, at) => value === other[at]);

interface Fitness {
  readonly isFit: boolean;
  readonly takesReplicas: boolean;
}

interface Seen extends Partial<Fitness> {
  readonly lastSeenMs: number;
  readonly upSinceMs: number;
}

/** The metadata leader's record of when each node was last seen, and since when it has been up. See `Liveness`. */
class LivenessTracker {
  readonly #seen = new Map<NodeId, Seen>();

  /** Forgets all nodes, so that a new leader treats every node as last seen when its leadership began. */
  reset(): void {
    this.#seen.clear();
  }

  /** @param alive the nodes that are alive now */
  observe(nodes: Iterable<NodeId>, alive: ReadonlyMap<NodeId, Fitness>, nowMs: number): Liveness {
    const known = new Set(nodes);
    for (const nodeId of this.#seen.keys()) if (!known.has(nodeId)) this.#seen.delete(nodeId);
    for (const nodeId of known) {
      const before = this.#seen.get(nodeId);
      const fitness = alive.get(nodeId);
      const lastSeenMs = fitness === undefined ? (before?.lastSeenMs ?? nowMs) : nowMs;
      // An unfit node is treated like one that has just returned.
      const upSinceMs = fitness?.isFit === true ? (before?.upSinceMs ?? nowMs) : nowMs;
      this.#seen.set(nodeId, { ...fitness, lastSeenMs, upSinceMs });
    }
    return { nowMs, nodes: new Map(this.#seen) };
  }
}

/**
 * Raises the version of the leader's table above `seenVersion`, unless it only seemed to be behind.
 *
 * Nodes and clients take only tables with a higher version than they have. If the metadata has lost committed entries, the
 * node that still had them spreads a table which is ahead of the leader's, and the leader's changes would reach nobody.
 */
async function overtakeVersion(
  proposals: Pick<MetadataProposals, 'propose'>,
  { settings }: ClusterState,
  seenVersion: number,
): Promise<void> {
  const name = 'leader-return-delay-ms';
  const set = async (value: string | undefined, expectedVersion?: number): Promise<number> =>
    (await proposals.propose({ type: 'set-setting', name, value, expectedVersion })).tableVersion;
  const current = settings.get(name);
  // This changes nothing, but its result reflects every committed entry.
  let version = await set(current?.value, current?.version ?? 0);
  if (version >= seenVersion) return;
  // Only a change raises the version, so a harmless delay moves by a millisecond and back.
  const moved = String(Math.abs(clusterSettings(settings).leaderReturnDelayMs - 1));
  while (version <= seenVersion) version = await set(current?.value, await set(moved));
}
