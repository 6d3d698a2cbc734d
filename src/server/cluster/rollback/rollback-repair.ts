/**
 * Treats a disk that went back in time as a lost one. Its replicas are held, and each is rebuilt under a new id as soon
 * as the other voters of its group have a leader. Nothing is deleted before that.
 */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { decodePartitionTable, encodePartitionTable, isCounted, losesQuorum } from '../../../core/metadata/index.js';
import { appliedState, type LocalReplicas } from '../common/replicas.js';
import { notMetadataLeader, type MetadataProposals } from '../common/metadata-proposals.js';
import { ownReplica } from '../common/own-replicas.js';
import { tableMethod } from '../membership/table-follower.js';
import type { NodeId, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { ClusterState, PartitionView } from '../../../core/metadata/index.js';
import type { ClusterView } from '../common/cluster-view.js';
import type { LeaderGossip } from '../leadership/leader-gossip.js';
import type { ClusterLinks } from '../peers/cluster-links.js';
import type { EpochKeeper } from './epoch-keeper.js';
import type { MarkExchange } from './mark-exchange.js';
import type { MarksFile, Rollback } from './marks-file.js';
import type { RepositoryWitness } from './repository-witness.js';
import type { BackgroundJobs } from '../../../lib/async/background-jobs.js';

const currentTableMethod = 'current-table';
const acceptMethod = 'accept-rollback';
const checkEveryMs = 500;
/** The status goes on naming a rollback for this long, so that the operator learns of one that was repaired at once. */
const notedForMs = 3_600_000;
/** Peers that are a majority, and have no leader after this long, may never elect one. */
const stalledAfterMs = 20_000;
const nothing = new Uint8Array(0);

export interface RollbackRepairParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly nodeId: NodeId;
  readonly file: MarksFile;
  readonly witness: Pick<RepositoryWitness, 'waitsFor' | 'overrule'>;
  readonly epochs: Pick<EpochKeeper, 'beforeAccepting' | 'onRollback'>;
  readonly exchange: Pick<MarkExchange, 'askAll' | 'answerOf'>;
  readonly view: Pick<ClusterView, 'state'>;
  readonly replicas: Pick<LocalReplicas, 'all' | 'find' | 'metadata'>;
  readonly links: Pick<ClusterLinks, 'peers' | 'call' | 'handle'>;
  readonly gossip: Pick<LeaderGossip, 'leaderOf'>;
  readonly proposals: Pick<MetadataProposals, 'report'>;
  readonly signal: AbortSignal;
  readonly jobs: BackgroundJobs;
}

export interface RollbackStatus {
  /** `KEPT` means that the node goes on with the old disk. */
  readonly stage: 'WAITING' | 'REBUILDING' | 'REBUILT' | 'KEPT';
  readonly witness: number | 'repository';
  /** The nodes that are missing from a majority, because they are away or went back too. */
  readonly waitsFor: readonly NodeId[];
}

interface HeldReplica {
  readonly partition: PartitionView;
  readonly replicaId: ReplicaId;
}

export class RollbackRepair {
  readonly #parts: RollbackRepairParts;
  #isRepairing = false;
  /** When the repair began, or last lacked a majority. */
  #blockedMs = 0;
  #last: { readonly status: RollbackStatus; readonly endedMs: number } | undefined;

  constructor(parts: RollbackRepairParts) {
    this.#parts = parts;
    const method = { kind: 'unary', access: 'members', requestBytesMax: 256 } as const;
    parts.links.handle(currentTableMethod, { ...method, handle: (_, { signal }) => this.#currentTable(signal) });
    parts.links.handle(acceptMethod, { ...method, handle: () => this.accept(parts.nodeId).then(() => nothing) });
  }

  get status(): RollbackStatus | undefined {
    const { environment, file, view, nodeId } = this.#parts;
    const { rollback } = file.content;
    if (rollback === undefined) {
      const { waitsFor } = this.#parts.witness;
      if (waitsFor.length > 0) return { stage: 'WAITING', witness: 'repository', waitsFor };
      const last = this.#last;
      return last && environment.clock.monotonicMs() - last.endedMs < notedForMs ? last.status : undefined;
    }
    const held = this.#heldIn(view.state);
    const blocked = held.filter(({ partition }) => !this.#hasMajority(partition));
    const voters = blocked.flatMap(({ partition }) => partition.replicas.filter(isCounted).map((each) => each.nodeId));
    const waitsFor = [...new Set(voters)].filter((id) => id !== nodeId && !this.#isSound(id));
    const isStalled =
      environment.clock.monotonicMs() - this.#blockedMs > stalledAfterMs &&
      (rollback.oldReplicas === undefined || held.some(({ partition }) => !this.#isLed(partition)));
    return { stage: blocked.length > 0 || isStalled ? 'WAITING' : 'REBUILDING', witness: rollback.witness, waitsFor };
  }

  /** Whether this node's replica may have forgotten votes or entries, and so must hear nothing. */
  holds(partitionId: PartitionId, replicaId: ReplicaId, state = this.#parts.view.state): boolean {
    const { rollback } = this.#parts.file.content;
    if (rollback === undefined) return false;
    if (rollback.oldReplicas !== undefined) return replicaId <= (rollback.oldReplicas[partitionId] ?? 0);
    if (state === undefined || state.tableVersion < rollback.tableVersion) return true;
    // A group of one or two voters cannot replace one. Nor need it: the other has every committed entry, and will lead.
    const voters = state.partitions.get(partitionId)?.replicas.filter(isCounted) ?? [];
    return voters.length > 2 || !voters.some((voter) => voter.replicaId === replicaId);
  }

  begin(found: Rollback): void {
    const { environment, file } = this.#parts;
    const { rollback } = file.content;
    if (rollback !== undefined && rollback.oldReplicas === undefined && rollback.epoch >= found.epoch) return;
    environment.logger.error(
      'the data directory went back in time; its replicas neither vote nor store entries until they are rebuilt',
      { witness: found.witness },
    );
    file.change({ rollback: found });
    this.#parts.epochs.onRollback();
    this.resume();
  }

  /** Goes on with a repair that an earlier process has begun, if there is one. */
  resume(): void {
    this.#blockedMs = this.#parts.environment.clock.monotonicMs();
    if (this.#parts.file.content.rollback === undefined || this.#isRepairing) return;
    this.#isRepairing = true;
    void this.#parts.jobs.track(this.#repeat());
  }

  /** Makes the old disk this node's own again, as it is. */
  goOn(rollback: Rollback): void {
    const facts = { witness: rollback.witness };
    this.#parts.environment.logger.warn('the node goes on with a data directory that went back in time', facts);
    this.#voidEarlierMarks(rollback);
    if (this.#parts.file.content.rollback === undefined) this.#parts.epochs.onRollback();
    this.#end('KEPT', rollback);
  }

  /** Lets a waiting node, which may be another one, vote with its old disk. @throws LogboomError */
  async accept(nodeId: NodeId): Promise<void> {
    const { file, links, view } = this.#parts;
    const facts = { node: nodeId };
    if (view.state?.nodes.has(nodeId) !== true)
      throw new LogboomError('NODE_NOT_FOUND', `the cluster has no node ${nodeId}`, { facts });
    if (nodeId !== this.#parts.nodeId) return void (await links.call(nodeId, acceptMethod, nothing));
    if (this.status?.stage !== 'WAITING') {
      const problem = `node ${nodeId} is not waiting after a rollback, so there is nothing to accept; see \`logboom status\``;
      throw new LogboomError('INVALID_ARGUMENT', problem, { facts: { ...facts, field: 'node' } });
    }
    await this.#parts.epochs.beforeAccepting();
    const { rollback } = file.content;
    this.#parts.witness.overrule();
    if (rollback !== undefined) this.goOn(rollback);
    await file.save();
  }

  async #repeat(): Promise<void> {
    const { environment, file, exchange, signal } = this.#parts;
    while (file.content.rollback !== undefined && !signal.aborted) {
      await file.save();
      await exchange.askAll();
      if (signal.aborted) return;
      await this.#step().catch((error: unknown) => this.#logFailure(error));
      await sleep(environment.clock, checkEveryMs, signal);
    }
    this.#isRepairing = false;
  }

  async #step(): Promise<void> {
    const { environment, file, view, replicas, proposals } = this.#parts;
    const { rollback } = file.content;
    if (rollback === undefined || view.state === undefined || view.state.tableVersion < rollback.tableVersion) return;
    const held = this.#heldIn(view.state);
    if (held.some(({ partition }) => !this.#hasMajority(partition))) this.#blockedMs = environment.clock.monotonicMs();
    if (rollback.oldReplicas === undefined)
      return held.length === 0 ? this.goOn(rollback) : this.#findOldReplicas(rollback);
    const reports = held
      .filter(({ partition }) => this.#hasMajority(partition) && this.#isLed(partition))
      .map(({ partition, replicaId }) => ({ type: 'replace-replica' as const, partitionId: partition.id, replicaId }));
    if (reports.length > 0) return proposals.report(reports);
    if (held.length > 0 || replicas.all.some(({ partitionId, replicaId }) => this.holds(partitionId, replicaId)))
      return;
    environment.logger.info('the replicas that went back in time are replaced');
    this.#end('REBUILT', rollback);
  }

  /** The node may have had replicas of which its disk knows nothing. Only a table that is current lists them all. */
  async #findOldReplicas(rollback: Rollback): Promise<void> {
    const { file, links, signal } = this.#parts;
    for (const peer of links.peers.filter((id) => this.#parts.exchange.answerOf(id) !== undefined)) {
      const answer = await this.#tableOf(peer).catch((error: unknown) => this.#logFailure(error));
      if (signal.aborted || file.content.rollback !== rollback) return;
      if (answer === undefined || answer.length === 0) continue;
      const state = decodePartitionTable(answer);
      const oldReplicas: Record<number, number> = {};
      for (const partition of state.partitions.values()) {
        const own = ownReplica(partition, this.#parts.nodeId);
        const isKept = own !== undefined && !this.holds(partition.id, own.replicaId, state);
        oldReplicas[partition.id] = (isKept ? own.replicaId : partition.nextReplicaId) - 1;
      }
      file.change({ rollback: { ...rollback, tableVersion: state.tableVersion, oldReplicas } });
      return this.#voidEarlierMarks(rollback);
    }
  }

  /** A peer of 0.4.0 can only give its newest table. A heartbeat gives away a replica that this one leaves out. */
  #tableOf(peer: NodeId): Promise<Uint8Array> {
    const { links } = this.#parts;
    return links.call(peer, currentTableMethod, nothing).catch((error: unknown) => {
      if (!isLogboomError(error, 'UNIMPLEMENTED')) throw error;
      return links.call(peer, tableMethod, nothing);
    });
  }

  async #currentTable(signal: AbortSignal): Promise<Uint8Array> {
    const { metadata } = this.#parts.replicas;
    await metadata?.awaitLinearizable(signal);
    const state = metadata && appliedState(metadata);
    if (state === undefined) throw notMetadataLeader();
    return encodePartitionTable(state);
  }

  #heldIn(state: ClusterState | undefined): HeldReplica[] {
    return [...(state?.partitions.values() ?? [])].flatMap((partition) => {
      const own = ownReplica(partition, this.#parts.nodeId);
      return own !== undefined && this.holds(partition.id, own.replicaId)
        ? [{ partition, replicaId: own.replicaId }]
        : [];
    });
  }

  #hasMajority(partition: PartitionView): boolean {
    return !losesQuorum(partition, ({ nodeId }) => !this.#isSound(nodeId));
  }

  /** The other voters may be a majority and still elect nobody, because their logs differ. The old replica is then needed. */
  #isLed({ id }: PartitionView): boolean {
    const leader = this.#parts.gossip.leaderOf(id);
    return leader !== undefined && this.#isSound(leader);
  }

  #isSound(nodeId: NodeId): boolean {
    return this.#parts.exchange.answerOf(nodeId)?.isRolledBack === false;
  }

  #voidEarlierMarks({ epoch }: Rollback): void {
    const { file } = this.#parts;
    const { own } = file.content;
    file.change({ own: { ...own, epoch: Math.max(own.epoch, epoch) + 1 } });
  }

  #end(stage: 'REBUILT' | 'KEPT', { witness }: Rollback): void {
    const { environment, file } = this.#parts;
    this.#last = { status: { stage, witness, waitsFor: [] }, endedMs: environment.clock.monotonicMs() };
    file.change({ rollback: undefined });
    void file.save();
  }

  #logFailure(error: unknown): undefined {
    if (!isLogboomError(error)) throw error;
    this.#parts.environment.logger.debug('the replicas that went back in time cannot be replaced yet', { error });
  }
}
