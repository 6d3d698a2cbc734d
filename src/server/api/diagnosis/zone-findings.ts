/** Reports what strict zones hold back, and what they cannot mend. */
import { plural } from '../../../lib/base/format.js';
import type { DescribeMembershipResponse as Membership } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { majorityZone } from '../../../core/metadata/index.js';
import { finding, type Finding } from './finding.js';

export function zoneFindings(membership: Membership): Finding[] {
  return membership.strictZones ? [...shortFindings(membership), ...majorityFindings(membership)] : [];
}

function shortFindings({ shortByZones: partitions }: Membership): Finding[] {
  if (partitions.length === 0) return [];
  return [
    finding({
      code: 'TOO_FEW_ZONES',
      severity: 'degraded',
      what: `cluster.strictZones keeps ${plural(partitions.length, 'partition')} short of a replica: every node that could take it would give its zone the majority`,
      action: 'Bring the nodes of the missing zone back, or add a node in a zone that has none of the other replicas.',
      partitions,
      details: { cause: 'SHORT' },
    }),
  ];
}

function majorityFindings({ members, placements }: Membership): Finding[] {
  const crowded = placements.flatMap(({ partition, replicas }) => {
    const voters = replicas.filter(({ role, state }) => role === 'voter' && state !== 'leaving');
    const zone = majorityZone(voters.flatMap(({ node }) => members.find(({ id }) => id === node) ?? []));
    return zone === undefined ? [] : [{ partition, zone }];
  });
  if (crowded.length === 0) return [];
  const zones = [...new Set(crowded.map(({ zone }) => JSON.stringify(zone)))].join(' or ');
  return [
    finding({
      code: 'TOO_FEW_ZONES',
      severity: 'note',
      what: `despite cluster.strictZones, zone ${zones} has the majority of ${plural(crowded.length, 'partition')}, which would stop with it`,
      action:
        "Check each node's zone, and run nodes in at least three zones; replicas of streams then move by themselves. For partition 0, drain and remove voters in that zone.",
      partitions: crowded.map(({ partition }) => partition),
      details: { cause: 'MAJORITY' },
    }),
  ];
}
