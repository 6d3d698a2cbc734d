/**
 * Leadership transfers, requested by the metadata leader or made by a node that is stopping or unfit. A transfer takes
 * a few round trips, whereas an election takes many.
 */
import * as z from 'zod';
import { asPartitionId, asReplicaId, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { LocalReplicas, NodeReplica } from '../common/replicas.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import { chooseSuccessor, otherVoters } from '../../../core/partition/index.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { handicapOf, takesReplicas, yieldsToOperator, type UnfitCause } from '../fitness/fitness.js';
import { TransferPauses } from './transfer-pauses.js';

/** This must be shorter than the timeout of the peer call. */
const transferTimeoutMs = 1500;

const requestSchema = z.object({
  partitionId: z.int().min(0).transform(asPartitionId),
  replicaId: z.int().min(1).transform(asReplicaId),
});
export type TransferRequest = z.infer<typeof requestSchema>;

export const transferMethod = { name: 'transfer-leader', request: requestSchema, answer: z.void() };

/** Returns the handicap of a replica as a successor, which is 0 on a fit node. */
export type ReplicaHandicap = (partitionId: PartitionId, replicaId: ReplicaId) => number;

export interface Succession {
  readonly clock: Clock;
  readonly handicapOf: ReplicaHandicap;
  readonly untilMs: number;
}

/** Resolves when the other replica leads. @throws LogboomError NOT_LEADER, or why it cannot lead now */
export async function transferLocally(
  replicas: LocalReplicas,
  { partitionId, replicaId }: TransferRequest,
): Promise<void> {
  const replica = replicas.find(partitionId);
  if (replica === undefined) {
    throw new LogboomError('NOT_LEADER', `partition ${partitionId} has no replica here`, {
      facts: { partition: partitionId },
      retryAfterMs: 1000,
    });
  }
  await replica.group.handOver(replicaId, { timeoutMs: transferTimeoutMs });
}

const attemptsMax = 2;
/** A healthy voter responds to a heartbeat, so stop waiting for one that has been silent this long. */
const unknownMsMax = 1000;
const pollMs = 10;

/** Resolves when this node has no leadership left that another could take over, or on timeout. */
export async function transferAllLeaderships(replicas: readonly NodeReplica[], succession: Succession): Promise<void> {
  await Promise.all(replicas.map((replica) => handOver(replica, succession)));
}

async function handOver(replica: NodeReplica, succession: Succession): Promise<void> {
  const { clock, untilMs } = succession;
  const tried = new Set<ReplicaId>();
  while (tried.size < attemptsMax && replica.isLeader) {
    const successor = await nextSuccessor(replica, tried, succession);
    if (successor === undefined) return;
    tried.add(successor);
    const timeoutMs = (untilMs - clock.monotonicMs()) / (1 + attemptsMax - tried.size);
    try {
      await replica.group.handOver(successor, { timeoutMs });
    } catch (error) {
      if (!isLogboomError(error)) throw error;
    }
  }
}

/**
 * The leader's quorum check resets its list of active followers once per election timeout. A single check just after
 * that would find no successor, or miss the fittest, so this polls.
 */
export async function nextSuccessor(
  replica: Pick<NodeReplica, 'partitionId' | 'isLeader' | 'raftStatus'>,
  excluded: ReadonlySet<ReplicaId>,
  { clock, handicapOf, untilMs }: Succession,
): Promise<ReplicaId | undefined> {
  const { partitionId } = replica;
  const pollUntilMs = Math.min(untilMs, clock.monotonicMs() + unknownMsMax);
  while (replica.isLeader) {
    const status = replica.raftStatus;
    const candidates = otherVoters(status).filter((voter) => !excluded.has(voter));
    if (candidates.length === 0) return undefined;
    const lowest = Math.min(...candidates.map((voter) => handicapOf(partitionId, voter)));
    const lessFit = candidates.filter((voter) => handicapOf(partitionId, voter) > lowest);
    const fittest = chooseSuccessor(status, partitionId, new Set([...excluded, ...lessFit]));
    if (fittest !== undefined) return fittest;
    if (clock.monotonicMs() >= pollUntilMs) return chooseSuccessor(status, partitionId, excluded);
    await sleep(clock, pollMs);
  }
  return undefined;
}

const transferMs = 8000;
const pauseMsMax = 60_000;

interface UnfitHandoverParts {
  readonly environment: Pick<Environment, 'clock' | 'logger'>;
  readonly replicas: Pick<LocalReplicas, 'all'>;
  readonly handicapOf: ReplicaHandicap;
  /** Whether an operator has put the partition's leadership here. */
  readonly isHeld: (partitionId: PartitionId) => boolean;
}

/**
 * An unfit node hands its leaderships to fitter ones. It does so itself, so this needs neither the metadata leader nor
 * leader balancing. It still campaigns and never just steps down, because a poor leader is better than none.
 */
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
