/**
 * Leadership transfers, requested by the metadata leader or made by a node that is stopping. A transfer takes a few
 * round trips, whereas an election takes many.
 */
import * as z from 'zod';
import { asPartitionId, asReplicaId, type ReplicaId } from '../../../lib/base/ids.js';
import { LogboomError, isLogboomError } from '../../../lib/base/errors.js';
import type { CallMethod } from '../../../core/transport/index.js';
import type { LocalReplicas } from '../common/local-replicas.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import { chooseSuccessor, otherVoters } from '../../../core/partition/index.js';
import type { NodeReplica } from '../common/replicas.js';

export const transferMethod = 'transfer-leader';

const requestBytesMax = 1024;
/** This must be shorter than the timeout of the peer call. */
const transferTimeoutMs = 1500;

const requestSchema = z.object({
  partitionId: z.int().min(0).transform(asPartitionId),
  replicaId: z.int().min(1).transform(asReplicaId),
});
export type TransferRequest = z.infer<typeof requestSchema>;

export const encodeTransferRequest = (request: TransferRequest): Uint8Array =>
  new TextEncoder().encode(JSON.stringify(request));

export function transferHandler(replicas: LocalReplicas): CallMethod {
  return {
    kind: 'unary',
    access: 'members',
    requestBytesMax,
    handle: async (bytes) => {
      await transferLocally(replicas, requestSchema.parse(JSON.parse(new TextDecoder().decode(bytes))));
      return new Uint8Array(0);
    },
  };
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
  await replica.handOver(replicaId, { timeoutMs: transferTimeoutMs });
}

const attemptsMax = 2;
/** A healthy voter responds to a heartbeat, so stop waiting for one that has been silent this long. */
const unknownMsMax = 1000;
const pollMs = 10;

/** Resolves when this node has no leadership left that another could take over, or on timeout. */
export async function transferAllLeaderships(
  replicas: readonly NodeReplica[],
  { clock, timeoutMs }: { readonly clock: Clock; readonly timeoutMs: number },
): Promise<void> {
  const untilMs = clock.monotonicMs() + timeoutMs;
  await Promise.all(replicas.map((replica) => handOver(replica, clock, untilMs)));
}

async function handOver(replica: NodeReplica, clock: Clock, untilMs: number): Promise<void> {
  const tried = new Set<ReplicaId>();
  while (tried.size < attemptsMax && replica.isLeader) {
    const successor = await nextSuccessor(replica, tried, clock, untilMs);
    if (successor === undefined) return;
    tried.add(successor);
    const timeoutMs = (untilMs - clock.monotonicMs()) / (1 + attemptsMax - tried.size);
    try {
      await replica.handOver(successor, { timeoutMs });
    } catch (error) {
      if (!isLogboomError(error)) throw error;
    }
  }
}

/**
 * The leader's quorum check resets its list of active followers once per election timeout. A single check just after
 * that would find no successor, so this polls.
 */
async function nextSuccessor(
  replica: NodeReplica,
  tried: ReadonlySet<ReplicaId>,
  clock: Clock,
  untilMs: number,
): Promise<ReplicaId | undefined> {
  const pollUntilMs = Math.min(untilMs, clock.monotonicMs() + unknownMsMax);
  while (replica.isLeader) {
    const status = replica.raftStatus;
    const successor = chooseSuccessor(status, replica.partitionId, tried);
    if (successor !== undefined) return successor;
    const mayBecomeFit = otherVoters(status).some((voter) => !tried.has(voter));
    if (!mayBecomeFit || clock.monotonicMs() >= pollUntilMs) return undefined;
    await sleep(clock, pollMs);
  }
  return undefined;
}
