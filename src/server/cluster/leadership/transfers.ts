/**
 * Leadership transfers, requested by the metadata leader or made by a node that is stopping. A transfer takes a few
 * round trips, whereas an election takes many.
 */
import * as z from 'zod';
import { asPartitionId, asReplicaId, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import { LogboomError, isLogboomError } from '../../../lib/base/errors.js';
import type { LocalReplicas } from '../common/local-replicas.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import { chooseSuccessor, otherVoters } from '../../../core/partition/index.js';
import type { NodeReplica } from '../common/replicas.js';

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
