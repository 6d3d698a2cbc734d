/**
 * An unfit node hands its leaderships to fitter ones. It does so itself, so this needs neither the metadata leader nor
 * leader balancing. It still campaigns and never just steps down, because a poor leader is better than none.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { otherVoters } from '../../../core/partition/index.js';
import type { LocalReplicas } from '../common/local-replicas.js';
import type { NodeReplica } from '../common/replicas.js';
import { handicapOf, takesReplicas, yieldsToOperator, type UnfitCause } from '../fitness/fitness.js';
import { TransferPauses } from './transfer-pauses.js';
import { nextSuccessor, type ReplicaHandicap } from './transfers.js';

const transferMs = 8000;
const pauseMsMax = 60_000;

export interface UnfitHandoverParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly replicas: Pick<LocalReplicas, 'all'>;
  readonly handicapOf: ReplicaHandicap;
  /** Whether an operator has put the partition's leadership here. */
  readonly isHeld: (partitionId: PartitionId) => boolean;
}

export class UnfitHandover {
  readonly #parts: UnfitHandoverParts;
  readonly #pauses: TransferPauses;
  readonly #underWay = new Set<PartitionId>();

  constructor(parts: UnfitHandoverParts) {
    this.#parts = parts;
    this.#pauses = new TransferPauses(parts.environment.clock, pauseMsMax);
  }

  /**
   * Starts the transfers that are due. A node that stops resigns instead. A replica that is out of space or corrupt
   * hands over by itself, after it has made sure that the others can do without it (storage-faults.ts, corruption-handover.ts).
   */
  step(causes: readonly UnfitCause[]): void {
    const handicap = handicapOf(causes);
    if (handicap === 0 || !takesReplicas(causes)) return;
    for (const replica of this.#parts.replicas.all) {
      const { partitionId } = replica;
      if (!replica.isLeader || this.#underWay.has(partitionId)) continue;
      if (causes.every(yieldsToOperator) && this.#parts.isHeld(partitionId)) continue;
      this.#underWay.add(partitionId);
      void this.#handOver(replica, handicap).finally(() => this.#underWay.delete(partitionId));
    }
  }

  async #handOver(replica: NodeReplica, ownHandicap: number): Promise<void> {
    const { environment, handicapOf } = this.#parts;
    const { clock, logger } = environment;
    const { partitionId } = replica;
    let to: ReplicaId | undefined;
    try {
      const noFitter = otherVoters(replica.raftStatus).filter((id) => handicapOf(partitionId, id) >= ownHandicap);
      const excluded = new Set([...noFitter, ...this.#pauses.of(partitionId)]);
      to = await nextSuccessor(replica, excluded, { clock, handicapOf, untilMs: clock.monotonicMs() + transferMs });
      if (to === undefined) return;
      await replica.group.handOver(to, { timeoutMs: transferMs, isLeaderSlow: true });
      this.#pauses.transferred(partitionId);
      logger.info('transferred leadership to a fitter node', { partition: partitionId, to });
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      if (to !== undefined) this.#pauses.failed(partitionId, to, error);
      logger.debug('leadership transfer failed', { partition: partitionId, error });
    }
  }
}
