/** Reports nodes whose data directory went back in time. */
import type { Cause, Node, Partition } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { RollbackStatus } from '../../cluster/for-admin.js';
import { finding, type Finding } from './finding.js';
import { leaderNodeOf } from './reports.js';

/** Returns what a node reports of itself. */
export function rollbackCause({ stage, witness, waitsFor }: RollbackStatus): Cause {
  const missing = waitsFor.map((id) => `node ${id}`).join(' or ') || 'a majority';
  const proof =
    witness === 'repository'
      ? 'its data directory, or that of another running node, went back in time: the repository has a newer snapshot'
      : `its data directory went back in time: node ${witness} has seen a newer one`;
  const consequences = {
    WAITING: `It does not vote, and waits for ${missing}`,
    REBUILDING: 'It does not vote, and its replicas are being replaced',
    REBUILT: 'Its replicas were replaced with copies from the other nodes',
    KEPT: 'It goes on with that directory',
  };
  return {
    code: stage,
    message: `${proof}. ${consequences[stage]}`,
    details: { witness: `${witness}`, waits_for: waitsFor.join(',') },
  };
}

export function rollbackFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  // The node may be waiting for peers that serve without it.
  const areAllLed = partitions.every((partition) => leaderNodeOf(partition) !== undefined);
  return nodes.flatMap(({ id, name, rollback }) => {
    if (rollback === undefined) return [];
    const { code: stage, message, details } = rollback;
    const about = { what: `node ${id} (${name}): ${message}`, nodes: [id], details: { ...details, stage } };
    return [finding({ ...about, code: 'DISK_ROLLED_BACK', ...adviceOn(stage, id, areAllLed) })];
  });
}

function adviceOn(stage: string, nodeId: number, areAllLed: boolean): Pick<Finding, 'severity' | 'action'> {
  if (stage === 'WAITING') {
    const action =
      'Start the other nodes with their newest data directories, which may have the only copy of acknowledged records. ' +
      `If those are gone for good, \`logboom cluster accept-rollback ${nodeId}\` goes on without those records.`;
    return { severity: areAllLed ? 'degraded' : 'blocked', action };
  }
  const action =
    'If nobody has put back a backup or a virtual machine, check whether the disk loses synced writes. A partition ' +
    'with no other replica has lost what was appended since.';
  return { severity: stage === 'REBUILDING' ? 'degraded' : 'note', action };
}
