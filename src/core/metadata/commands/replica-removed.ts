import { refused, type CommandDefinition } from './apply-context.js';
import type { ReplicaRemovedCommand } from './commands.js';
import { isDesired, onReplica } from './replica-edits.js';

export const replicaRemoved: CommandDefinition<ReplicaRemovedCommand> = {
  type: 10,
  version: 1,
  sinceFeatureLevel: 1,

  encode: (command) => [command.partitionId, command.replicaId],

  decode: (header) => ({ type: 'replica-removed', partitionId: header.integer(), replicaId: header.integer() }),

  apply: onReplica((partition, replica, draft) => {
    if (isDesired(replica)) {
      return refused(
        'PLACEMENT_INVALID',
        `Replica ${replica.replicaId} of partition ${partition.id} was reported as removed, but is not scheduled ` +
          'for removal.',
        { partition: partition.id, replica: replica.replicaId },
      );
    }
    draft.putPartition({ ...partition, replicas: partition.replicas.filter((one) => one !== replica) });
    return undefined;
  }),
};
