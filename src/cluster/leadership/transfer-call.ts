/** The call by which the leader of the metadata asks a leader to hand over. */
import { z } from 'zod';
import { asPartitionId, asReplicaId } from '../../base/ids.js';
import { LogboomError } from '../../base/errors.js';
import type { CallMethod } from '../../transport/index.js';
import type { LocalReplicas } from '../common/local-replicas.js';

export const transferMethod = 'transfer-leader';

const requestBytesMax = 1024;
/** Less than the call waits for its answer. */
const handOverMs = 1500;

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
      await handOverHere(replicas, requestSchema.parse(JSON.parse(new TextDecoder().decode(bytes))));
      return new Uint8Array(0);
    },
  };
}

/** Resolves when the other replica leads. @throws LogboomError NOT_LEADER, or why it cannot lead now */
export async function handOverHere(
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
  await replica.handOver(replicaId, { timeoutMs: handOverMs });
}
