/**
 * Keeps Raft messages from the replicas of a disk that went back in time (safety rule "No votes from the past"). A
 * replica that hears nothing can neither vote, nor acknowledge, nor win an election.
 */
import { orAborted } from '../../../lib/async/abort.js';
import { covers, hasForked, MarksFile } from './marks-file.js';
import { EpochKeeper, type EpochKeeperParts } from './epoch-keeper.js';
import { LostEntries, type LostEntriesParts } from './lost-entries.js';
import { MarkExchange, type MarkExchangeParts, type PeerAnswer } from './mark-exchange.js';
import { RepositoryWitness, type RepositoryWitnessParts } from './repository-witness.js';
import { RollbackRepair, type RollbackRepairParts } from './rollback-repair.js';
import type { NodeId, PartitionId, Term } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { RepositoryAccess } from '../../../core/partition/index.js';
import type { WireMessage } from '../../../core/raft/types.js';
import type { DataDirectory } from '../common/data-directory.js';
import type { NodeReplica } from '../common/replicas.js';
import type { MessageGate } from '../peers/cluster-links.js';
import { BackgroundJobs } from '../../../lib/async/background-jobs.js';

export type RollbackGuardParts = Omit<
  RollbackRepairParts & MarkExchangeParts & RepositoryWitnessParts & EpochKeeperParts & LostEntriesParts,
  'witness' | 'epochs' | 'file' | 'exchange' | 'onAnswer' | 'jobs'
> & {
  readonly environment: Environment;
  readonly directory: Pick<DataDirectory, 'path' | 'isNew'>;
};

/** A node makes promises, or acts on those of others, only after these messages. */
const takesPart = ({ type }: WireMessage): boolean =>
  type === 'append' || type === 'append-response' || type === 'vote';

export class RollbackGuard implements MessageGate {
  readonly repair: RollbackRepair;
  readonly epochs: EpochKeeper;
  readonly lostEntries: LostEntries;
  readonly #parts: RollbackGuardParts;
  readonly #jobs = new BackgroundJobs();
  readonly #file: MarksFile;
  readonly #exchange: MarkExchange;
  readonly #witness: RepositoryWitness;
  /** The term of a leader that counts on entries which the replica no longer has. */
  readonly #forgottenTerms = new WeakMap<NodeReplica, Term>();
  #hasAskedAll: boolean;

  constructor(parts: RollbackGuardParts) {
    this.#parts = parts;
    this.#hasAskedAll = parts.directory.isNew;
    const file = new MarksFile(parts.environment, parts.directory.path);
    this.#file = file;
    this.#exchange = new MarkExchange({ ...parts, file, onAnswer: (nodeId, answer) => this.#judge(nodeId, answer) });
    this.#witness = new RepositoryWitness({ ...parts, exchange: this.#exchange });
    this.epochs = new EpochKeeper({ ...parts, file });
    this.lostEntries = new LostEntries(parts);
    this.repair = new RollbackRepair({
      ...parts,
      file,
      epochs: this.epochs,
      witness: this.#witness,
      exchange: this.#exchange,
      jobs: this.#jobs,
    });
  }

  get hasSeenFork(): boolean {
    return this.#exchange.hasSeenFork;
  }

  /** Until then, the node may not know yet that a peer has gone on with an old disk. */
  get hasAskedAll(): boolean {
    return this.#hasAskedAll;
  }

  /** Call it before the node listens for peers, who rely on its answers. */
  load(): Promise<void> {
    return this.#file.load();
  }

  /** Every peer is asked before any is heard, because the first to answer may have been away and know nothing. */
  async run(repository: RepositoryAccess | undefined, tableKnown: Promise<void>): Promise<void> {
    const { directory, signal } = this.#parts;
    this.repair.resume();
    try {
      await orAborted(this.#exchange.askAll(), signal);
      this.#hasAskedAll = true;
      if (repository !== undefined && !directory.isNew) await this.#witness.run(repository, tableKnown);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** Call it after the signal has aborted, and before the peer connections are closed. */
  async stop(): Promise<void> {
    await this.#jobs.settled();
    await this.#exchange.stop();
  }

  admits(from: NodeId, partitionId: PartitionId, message: WireMessage): boolean {
    if (this.#exchange.answerOf(from) === undefined) {
      void this.#exchange.ask(from);
      return false;
    }
    if (!this.#hasAskedAll || !this.#witness.admits(from) || this.repair.holds(partitionId, message.to)) return false;
    if (this.#countsOnForgottenEntries(from, partitionId, message)) return false;
    if (takesPart(message)) this.#exchange.onTakingPart();
    return true;
  }

  onDisconnected(nodeId: NodeId): void {
    this.#exchange.onDisconnected(nodeId);
  }

  #judge(witness: NodeId, { seen, tableVersion }: PeerAnswer): void {
    const { own, rollback } = this.#file.content;
    if (covers(own, seen)) return;
    const found = { witness, tableVersion, epoch: seen.epoch };
    // A majority has gone on with this disk, and may need it for its newest entries. The witness keeps what was lost.
    if (rollback === undefined && hasForked(own, seen)) this.repair.goOn(found);
    else this.repair.begin(found);
  }

  /**
   * Notices a rollback that is shorter than the interval of marks: a heartbeat commits only what its receiver has
   * acknowledged. That leader would never send the entries again, so the replica ignores the rest of its term.
   */
  #countsOnForgottenEntries(witness: NodeId, partitionId: PartitionId, message: WireMessage): boolean {
    const replica = this.#parts.replicas.find(partitionId);
    if (replica?.replicaId !== message.to || !('term' in message)) return false;
    if (message.term === this.#forgottenTerms.get(replica)) return true;
    if (message.type !== 'heartbeat' && message.type !== 'quiet') return false;
    if (message.commit <= replica.lsns.durable || replica.stopped !== undefined) return false;
    if (message.term < replica.group.leadership.term || message.commit <= replica.raftStatus.lastLsn) return false;
    this.#forgottenTerms.set(replica, message.term);
    const tableVersion = this.#exchange.answerOf(witness)?.tableVersion ?? 0;
    this.repair.begin({ witness, tableVersion, epoch: this.#file.content.own.epoch });
    return true;
  }
}
