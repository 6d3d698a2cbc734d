/**
 * Asks the metadata leader to rebuild this node's corrupt or diverged replicas (safety rule "Replicas are deterministic and
 * compared"). The replica leaves its group, its data is deleted, and a replica with a new id catches up from a snapshot
 * or the log. The request is rejected while the group would lose its majority, so it is repeated until the other
 * replicas are back.
 */
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { messageOf } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { NodeReplica } from '../common/replicas.js';
import type { MetadataProposals, ReplicaReport } from '../common/metadata-proposals.js';

const checkEveryMs = 1000;
/** A machine or build that made a replica diverge will do so again, and each rebuild copies the whole partition. */
const rebuildAgainMs = 600_000;

export interface RebuilderParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly replicas: {
    readonly diverged: readonly Pick<NodeReplica, 'partitionId' | 'replicaId'>[];
    readonly all: readonly Pick<NodeReplica, 'partitionId' | 'replicaId' | 'repair'>[];
  };
  readonly proposals: Pick<MetadataProposals, 'report'>;
}

export class Rebuilder {
  readonly #parts: RebuilderParts;
  readonly #rounds: PeriodicTask;
  /** When the metadata accepted the last rebuild request for each partition. */
  readonly #acceptedMs = new Map<PartitionId, number>();
  readonly #problems = new Map<PartitionId, string>();

  constructor(parts: RebuilderParts) {
    this.#parts = parts;
    this.#rounds = new PeriodicTask(parts.environment.clock, checkEveryMs, () => this.#check());
  }

  run(): void {
    this.#rounds.run();
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  async #check(): Promise<void> {
    for (const { partitionId, replicaId } of this.#parts.replicas.diverged) {
      if (this.#isDue(partitionId)) await this.#ask(partitionId, { type: 'replace-replica', partitionId, replicaId });
    }
    for (const replica of this.#parts.replicas.all) {
      const { partitionId, replicaId } = replica;
      if ((await replica.repair.corruptionHandover.step()) && this.#isDue(partitionId))
        await this.#ask(partitionId, { type: 'replace-replica', partitionId, replicaId });
    }
  }

  #isDue(partitionId: PartitionId): boolean {
    const { clock } = this.#parts.environment;
    return clock.monotonicMs() - (this.#acceptedMs.get(partitionId) ?? Number.NEGATIVE_INFINITY) >= rebuildAgainMs;
  }

  async #ask(partitionId: PartitionId, report: ReplicaReport): Promise<void> {
    const { environment } = this.#parts;
    const { clock, logger } = environment;
    const facts = { partition: partitionId, replica: report.replicaId };
    try {
      await this.#parts.proposals.report([report]);
      this.#acceptedMs.set(partitionId, clock.monotonicMs());
      this.#problems.delete(partitionId);
      logger.warn('rebuilding a corrupt or diverged replica under a new id', facts);
    } catch (error) {
      const problem = messageOf(error);
      if (this.#problems.get(partitionId) !== problem)
        logger.warn('a corrupt or diverged replica cannot be rebuilt yet', { ...facts, error: problem });
      this.#problems.set(partitionId, problem);
    }
  }
}
