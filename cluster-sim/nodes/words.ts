/** What replicas tell their leader about the repository that their nodes see: it trims the log on their word. */
import { decodeCheckpointMessage } from '../../src/core/partition/checkpoint/checkpoint-messages.js';
import type { WireMessage } from '../../src/core/raft/types.js';
import type { Machine, Surroundings } from './surroundings.js';

export function checkWord({ verdict }: Surroundings, node: Machine, partitionId: number, message: WireMessage): void {
  if (message.type !== 'host') return;
  const word = decodeCheckpointMessage(message.payload);
  if (word?.type !== 'report' || word.repositoryId === '') return;
  const why = node.repository?.whyUnseen(partitionId, word.lsn);
  verdict.require(
    why === undefined,
    'snapshots-are-seen-whole',
    () => `node ${node.id}, partition ${partitionId}: says that it sees the snapshot of LSN ${word.lsn}, and ${why}`,
  );
}
