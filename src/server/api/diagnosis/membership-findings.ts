/** Reports changes of membership and placement that are in progress or blocked. */
import { plural } from '../../../lib/base/format.js';
import type {
  Cause,
  DescribeMembershipResponse as Membership,
  Member,
  PartitionPlacement,
  PendingNode,
} from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';
import { majorityZone } from '../../../core/metadata/index.js';

/** The reasons for which a Raft group may wait. Other waits last only a moment, and are not reported. */
const waits: readonly {
  readonly code: string;
  readonly what: string;
  readonly action: string;
  readonly isLong: boolean;
}[] = [
  {
    code: 'CATCHING_UP',
    what: 'the new replica is catching up',
    action: 'Nothing to do. The time this takes depends on the size of the partition.',
    isLong: false,
  },
  {
    code: 'UNREACHABLE',
    what: 'the new replica does not answer',
    action:
      'Start its node, or wait if it is starting. If it is permanently lost, see "A node is lost" in docs/operate/recovery.md.',
    isLong: true,
  },
  {
    code: 'QUORUM_AT_RISK',
    what: 'the old replica cannot be removed: the remaining healthy replicas would not form a quorum',
    action: 'Bring the other nodes back first, or free space on their disks.',
    isLong: true,
  },
  {
    code: 'NO_SUCCESSOR',
    what: 'the leader is to be removed, but no other replica is ready to take over',
    action: 'Wait until another replica has caught up, or bring its node back.',
    isLong: true,
  },
  {
    code: 'REPLICA_SPENT',
    what: 'an assigned replica was removed from its Raft group earlier and cannot rejoin',
    action: 'Nothing to do: the cluster rebuilds the replica under a new id.',
    isLong: true,
  },
];

export function membershipFindings(membership: Membership): Finding[] {
  return [
    ...membership.pending.map(pendingFinding),
    ...membership.members.filter(({ state }) => state === 'draining').map(drainFinding),
    ...featureLevelFindings(membership),
    ...membership.placements.flatMap(placementFindings),
    ...singleCopyFindings(membership),
    ...zoneFindings(membership),
  ];
}

/** Whoever runs several nodes expects to survive the loss of one. */
function singleCopyFindings({ members, placements }: Membership): Finding[] {
  const partitions = placements
    .filter(({ partition, replicas }) => partition !== 0 && replicas.length === 1)
    .map(({ partition }) => partition);
  if (partitions.length === 0 || members.filter(({ state }) => state === 'active').length < 2) return [];
  return [
    finding({
      code: 'SINGLE_COPY',
      severity: 'note',
      what: `the cluster keeps only one copy of ${plural(partitions.length, 'partition')}, so a lost disk loses the records that are in no snapshot`,
      action: 'Unless that is intended, run `logboom cluster set replication-factor 3`.',
      partitions,
    }),
  ];
}

function drainFinding({ id, name, replicas }: Member): Finding {
  const node = `node ${id} (${name})`;
  const about = { severity: 'note' as const, nodes: [id] };
  if (replicas === 0) {
    const action = `Remove it with \`logboom cluster remove ${id}\`.`;
    return finding({ ...about, code: 'NODE_DRAINED', what: `${node} is drained`, action });
  }
  const what = `${node} is draining: ${plural(replicas, 'replica')} to go`;
  return finding({ ...about, code: 'NODE_DRAINING', what, details: { replicas_left: `${replicas}` } });
}

function pendingFinding({ id, name, kind, linkAddress, because }: PendingNode): Finding {
  const node = `node ${id} (${name})`;
  const about = { severity: 'degraded' as const, nodes: [id], details: { link_address: linkAddress } };
  switch (kind) {
    case 'add':
      return finding({
        ...about,
        code: 'NODE_AWAITS_APPROVAL',
        what: `${node} at ${linkAddress} is waiting for approval to join`,
        action: `Approve it with \`logboom cluster add ${id}\`.`,
      });
    case 'replace':
      return finding({
        ...about,
        code: 'NODE_AWAITS_REPLACEMENT',
        what: `${node} at ${linkAddress} started with an empty data directory and is waiting to replace the old node`,
        action: `Check that its disk is mounted, and restart it with its old data directory. If that data is permanently lost, run \`logboom cluster replace ${id}\`.`,
      });
    default:
      return finding({
        ...about,
        code: 'NODE_REFUSED',
        what: `${node} at ${linkAddress} asked to join and was rejected: ${because}`,
        details: { ...about.details, cause: because },
      });
  }
}

/** Reports an upgrade in progress, or one that is held back. */
function featureLevelFindings({ members, featureLevel }: Membership): Finding[] {
  const present = members.filter(({ state }) => state !== 'removed');
  const highest = Math.max(featureLevel, ...present.map((member) => member.featureLevel));
  if (highest === featureLevel) return [];
  const behind = present.filter((member) => member.featureLevel < highest);
  const runs = `the cluster runs at feature level ${featureLevel}, newer builds support ${highest}`;
  const details = { feature_level: `${featureLevel}`, highest_feature_level: `${highest}` };
  if (behind.length === 0) {
    const action =
      '`logboom cluster set feature-level-max --default` lets the level rise. After that, nodes cannot be downgraded to an older build.';
    const what = `${runs}, but the setting feature-level-max caps the level`;
    return [finding({ code: 'FEATURE_LEVEL_CAPPED', severity: 'note', what, action, details })];
  }
  const which = behind.map((member) => `node ${member.id} (${member.name}) supports ${member.featureLevel}`).join(', ');
  return [
    finding({
      code: 'UPGRADE_INCOMPLETE',
      severity: 'note',
      what: `${runs}: ${which}`,
      action: 'Upgrade these nodes; the level then rises automatically.',
      nodes: behind.map(({ id }) => id),
      details,
    }),
  ];
}

/**
 * Decodes `waits_for`, which is also how leaders gossip it: a WaitReason, then `: replica ID` if one replica is meant.
 * The first release has the same format, so this serves for its responses too.
 */
export function decodeWait(waitsFor: string): Cause | undefined {
  if (waitsFor === '') return undefined;
  const [reason = '', replica] = waitsFor.split(': replica ');
  const code = reason.toUpperCase().replaceAll('-', '_');
  const message = waits.find((wait) => wait.code === code)?.what ?? waitsFor;
  return { code, message, details: replica === undefined ? {} : { replica } };
}

/** Reports a partition with a replica that is joining or leaving. */
function placementFindings({ partition, replicas, waitsFor }: PartitionPlacement): Finding[] {
  const moving = replicas.filter(({ state }) => state !== 'settled');
  if (moving.length === 0) return [];
  const what = moving
    .map(({ replicaId, node, state }) => `replica ${replicaId} on node ${node} is ${state}`)
    .join(', ');
  const cause = decodeWait(waitsFor);
  const wait = waits.find(({ code }) => code === cause?.code);
  const name = partition === 0 ? 'the metadata' : `partition ${partition}`;
  return [
    finding({
      code: 'REPLICAS_MOVING',
      severity: wait?.isLong === true ? 'degraded' : 'note',
      what: `${name}: ${what}${wait === undefined ? '' : `; ${wait.what}`}`,
      action: wait?.action ?? '',
      nodes: moving.map(({ node }) => node),
      partitions: [partition],
      details: cause === undefined ? {} : { ...cause.details, wait: cause.code },
    }),
  ];
}

/** Reports what strict zones hold back, and what they cannot mend. */
function zoneFindings(membership: Membership): Finding[] {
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
