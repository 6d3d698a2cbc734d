import { vi } from 'vitest';
import { Replica } from '../../src/core/partition/replica/replica.js';
import { noLogger } from '../../src/lib/base/ports/logger.js';
import type { StreamsReplica } from '../../src/server/cluster/index.js';
import { beginEpochs } from '../../src/server/cluster/rollback/new-epochs.js';
import type { Api } from '../../src/server/api/index.js';

/**
 * Ends a stream's epoch at `seq` on a node of this process, as if the cluster had gone back. The records stay.
 *
 * @param neighbour for a system stream, a topic of the same partition
 */
export async function endEpoch(api: Api, name: string, seq: number, neighbour = name): Promise<void> {
  // Only a proposal gives the replica away.
  const propose = vi.spyOn(Replica.prototype, 'propose');
  await api.call('UpdateStream', { name: neighbour, deleteBeforeSeq: 0 }, {});
  const replicas = propose.mock.contexts as Partial<StreamsReplica>[];
  const replica = replicas.find(({ machine }) => machine?.streamByName?.(name) !== undefined) as StreamsReplica;
  propose.mockRestore();
  const { id: streamId, epoch } = replica.machine.streamByName(name)!;
  const environment = { clock: { wallMs: Date.now }, random: { nextUint32: () => 7 }, logger: noLogger };
  await beginEpochs(environment as never, replica, [{ streamId, epoch, seq }]);
}
