/** On the node that leads the metadata: changes where replicas are to be, and who is to lead, one thing after another. */
import { isLogboomError } from '../../base/errors.js';
import { Rounds } from '../../base/rounds.js';
import { nextIdentity } from '../../base/ports/random.js';
import {
  clusterSettings,
  leaderTransfers,
  nextFeatureLevel,
  nextMove,
  presentNodes,
  verdictOn,
} from '../../metadata/index.js';
import { NodeLiveness } from './node-liveness.js';
import { TransferPauses } from '../leadership/transfer-pauses.js';
import type { NodeId, PartitionId } from '../../base/ids.js';
import type { Environment } from '../../base/ports/environment.js';
import type { ClusterState, LeaderTransfer, Liveness } from '../../metadata/index.js';
import type { MetadataProposals } from '../common/metadata-proposals.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { Leaders } from '../leadership/leaders.js';
import type { NodeLeadership } from '../leadership/node-leadership.js';
import type { JoinHandler } from '../membership/join-handler.js';

const checkEveryMs = 500;
/** Each is an interruption of a partition; and the next are better decided when these have come to pass. */
const transferEveryMs = 2000;
/** Of a cluster with many partitions several at a time, so that it comes to rest within a minute or two. */
const partitionsPerTransfer = 32;
const transferPauseMsMax = 600_000;
/** Of a node that is being emptied: it cannot go before its leaderships do. */
const leavingPauseMsMax = 60_000;

export interface PlacementControllerParts {
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'random'>;
  readonly nodeId: NodeId;
  readonly proposals: MetadataProposals;
  /** The highest that this node's build supports. */
  readonly featureLevel: number;
  readonly view: Pick<ClusterView, 'leaderState'>;
  /** The other nodes that are connected now, and the feature level that each supports. */
  readonly links: { readonly hellos: ReadonlyMap<NodeId, { readonly featureLevel: number }> };
  readonly joins: Pick<JoinHandler, 'arriving'>;
  readonly leadership: Pick<NodeLeadership, 'mayLead' | 'transfer'>;
  readonly leaders: Pick<Leaders, 'leaderOf'>;
}

/** What a plan is made of. With nothing to do, and nothing of it changed, there is nothing to do the next time. */
interface Situation {
  readonly state: ClusterState;
  /** What counts of the liveness of each node, in the order of the table. */
  readonly verdicts: readonly string[];
  /** Of each partition, in the order of the table. */
  readonly leaders: readonly (NodeId | undefined)[];
}

export class PlacementController {
  readonly #parts: PlacementControllerParts;
  readonly #rounds: Rounds;
  readonly #liveness = new NodeLiveness();
  #lastTransferMs = Number.NEGATIVE_INFINITY;
  readonly #pauses: TransferPauses;
  #atRest: Situation | undefined;

  constructor(parts: PlacementControllerParts) {
    this.#parts = parts;
    this.#pauses = new TransferPauses(parts.environment.clock, transferPauseMsMax);
    this.#rounds = new Rounds(parts.environment.clock, checkEveryMs, () => this.#checkIfLeader());
  }

  run(): void {
    this.#rounds.run();
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  async #checkIfLeader(): Promise<void> {
    const state = this.#parts.view.leaderState;
    if (state !== undefined) await this.#check(state).catch((error: unknown) => this.#failed(error));
    else {
      this.#liveness.reset();
      this.#atRest = undefined;
    }
  }

  async #check(state: ClusterState): Promise<void> {
    const { environment, nodeId, links, joins, leadership } = this.#parts;
    const present = presentNodes(state).map(({ id }) => id);
    const nowMs = environment.clock.monotonicMs();
    const heard = [nodeId, ...links.hellos.keys(), ...joins.arriving];
    const alive = new Map(heard.map((id) => [id, { mayLead: leadership.mayLead(id) }]));
    const liveness = this.#liveness.observe(present, alive, nowMs);
    await this.#raiseFeatureLevel(state);
    const situation = this.#situation(state, present, liveness);
    if (this.#atRest !== undefined && isSame(this.#atRest, situation)) return;
    this.#atRest = undefined;
    const hasMoved = await this.#move(state, liveness);
    const hasTransferred = await this.#transfer(state, liveness, nowMs);
    if (!hasMoved && !hasTransferred) this.#atRest = situation;
  }

  #situation(state: ClusterState, present: readonly NodeId[], liveness: Liveness): Situation {
    const settings = clusterSettings(state.settings);
    return {
      state,
      verdicts: present.map((id) => verdictOn(id, liveness, settings)),
      leaders: Array.from(state.partitions.keys(), (id) => this.#parts.leaders.leaderOf(id)),
    };
  }

  async #raiseFeatureLevel(state: ClusterState): Promise<void> {
    const level = nextFeatureLevel(state);
    const { environment, proposals, links } = this.#parts;
    // What the table has of a node may be of a newer build that it was before.
    const supported = [
      this.#parts.featureLevel,
      ...Array.from(links.hellos.values(), ({ featureLevel }) => featureLevel),
    ];
    if (level === undefined || supported.some((own) => level > own)) return;
    environment.logger.info('raising the cluster feature level', { from: state.featureLevel, to: level });
    await proposals.propose({ type: 'raise-feature-level', level });
  }

  /** Answers whether there was something to move. */
  async #move(state: ClusterState, liveness: Liveness): Promise<boolean> {
    const { environment, proposals } = this.#parts;
    const move = nextMove(state, liveness);
    if (move === undefined) return false;
    const { partitionId, expectedVersion, desired, reason, from, to } = move;
    const requestId = nextIdentity(environment.random);
    environment.logger.info('changing replica placement', {
      partition: partitionId,
      reason,
      ...(from === undefined ? {} : { fromReplica: from }),
      ...(to === undefined ? {} : { toNode: to }),
    });
    await proposals.propose({ type: 'set-placement', partitionId, requestId, expectedVersion, desired });
    return true;
  }

  /** Answers whether there was something to transfer, or may be as soon as the last ones have come to pass. */
  async #transfer(state: ClusterState, liveness: Liveness, nowMs: number): Promise<boolean> {
    if (nowMs - this.#lastTransferMs < transferEveryMs) return true;
    const leaders = new Map<PartitionId, NodeId>();
    for (const id of state.partitions.keys()) {
      const leader = this.#parts.leaders.leaderOf(id);
      if (leader !== undefined) leaders.set(id, leader);
    }
    // Asked first: a pause that ends during the look must not be forgotten.
    const isAnyPaused = this.#pauses.isAny;
    const wanted = leaderTransfers(state, liveness, leaders, (partitionId) => this.#pauses.of(partitionId));
    const transfers = wanted.slice(0, Math.ceil(leaders.size / partitionsPerTransfer));
    if (transfers.length === 0) return isAnyPaused;
    this.#lastTransferMs = nowMs;
    await Promise.all(transfers.map((next) => this.#carryOut(next).catch((error: unknown) => this.#failed(error))));
    return true;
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

  /** Refused because things have changed meanwhile, or not done for another reason that passes: the next look sees it. */
  #failed(error: unknown): void {
    if (!isLogboomError(error)) throw error;
    this.#parts.environment.logger.debug('placement change failed', { error });
  }
}

const isSame = (one: Situation, other: Situation): boolean =>
  one.state === other.state && areSame(one.verdicts, other.verdicts) && areSame(one.leaders, other.leaders);

const areSame = (one: readonly unknown[], other: readonly unknown[]): boolean =>
  one.length === other.length && one.every((value, at) => value === other[at]);
