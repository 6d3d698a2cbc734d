import type { CommandDefinition } from './apply-context.js';
import type { ReplicaJoinedCommand } from './commands.js';
import { onReplica, withState } from './replica-edits.js';

export const replicaJoined: CommandDefinition<ReplicaJoinedCommand> = {
  type: 9,
  version: 1,
  sinceFeatureLevel: 1,

  encode: (command) => [command.partitionId, command.replicaId],

  decode: (header) => ({ type: 'replica-joined', partitionId: header.integer(), replicaId: header.integer() }),

  /** A late report changes nothing if the replica is already leaving, lost or gone. */
  apply: onReplica((partition, replica, draft) => {
    if (replica.state === 'joining') {
      draft.putPartition(withState(partition, replica, 'settled'));
    }
    return undefined;
  }),
};
