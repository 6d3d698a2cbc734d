/** Reports the nodes that are unfit to lead. */
import type { Node } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';

/** The causes that are not listed have findings of their own: a full disk, a corrupt replica, and a node that stops. */
const actions: Readonly<Record<string, string>> = {
  UNREACHABLE: 'Check its advertisedAddresses and its certificate, and that no firewall blocks its gRPC port.',
  CLOCK: 'Set its clock right, and keep it so with NTP.',
  REPOSITORY: 'Compare its snapshots.repository, mount and credentials with those of the other nodes.',
  SLOW_DISK: 'Check the disk of its data directory, and what else uses that disk.',
  SLOW_LINK: 'Check its network.',
  RECOVERING: 'Wait, or restart the node if you have mended the cause.',
};

export function fitnessFindings(nodes: readonly Node[]): Finding[] {
  return nodes.flatMap(({ id, name, unfitCauses }) => {
    const causes = unfitCauses.filter(({ code }) => code in actions);
    if (causes.length === 0) return [];
    const codes = [...new Set(causes.map(({ code }) => code))];
    return finding({
      code: 'NODE_UNFIT',
      severity: codes.includes('RECOVERING') ? 'note' : 'degraded',
      what: `node ${id} (${name}) is unfit to lead: ${causes.map(({ message }) => message).join('; ')}`,
      action: `${codes.map((code) => actions[code]).join(' ')} Meanwhile it stores and votes, and leads only where no fitter node can.`,
      nodes: [id],
      details: { causes: codes.join(',') },
    });
  });
}
