import { nodeNotFound, type CommandDefinition } from './apply-context.js';
import type { ReplaceReplicaCommand } from './commands.js';
import { countRefusal, onReplica, quorumRefusal, withRebuiltReplica } from './replica-edits.js';

export const replaceReplica: CommandDefinition<ReplaceReplicaCommand> = {
  type: 8,
  version: 1,
  sinceFeatureLevel: 1,

  encode: (command) => [command.partitionId, command.replicaId],

  decode: (header) => ({ type: 'replace-replica', partitionId: header.integer(), replicaId: header.integer() }),

  /** The command is idempotent by replica id: a repeated command finds the replica already lost or gone. */
  apply: onReplica((partition, replica, draft) => {
    if (replica.state === 'lost') return undefined;
    if (draft.node(replica.nodeId) === undefined) return nodeNotFound(replica.nodeId);
    const refusal = quorumRefusal(partition, (one) => one === replica) ?? countRefusal(partition, 1, draft);
    if (refusal !== undefined) return refusal;
    draft.putPartition(withRebuiltReplica(partition, replica));
    return undefined;
  }),
};
