/** Reports single replicas that have a fault, fetch a snapshot, differ from their leader or are far behind it. */
import { formatBytes, formatCount, formatDuration } from '../../../lib/base/format.js';
import type { BootstrapProblemCode } from '../../../core/partition/index.js';
import type { Bootstrap, Lag, Node, Partition, Replica } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { areDisconnected } from './cut-findings.js';
import { finding, type Finding } from './finding.js';
import {
  bootstrapText,
  idsOf,
  isSilent,
  leaderOf,
  nodeNameOf,
  partitionsText,
  replicaLag,
  votersOf,
} from './reports.js';

/** The number of entries by which a replica may be behind for a moment under load. */
const lagMax = 10_000;
/** Neither distance nor a moment of load keeps an entry from a replica for this long. */
const lagMsMax = 15_000;

/** A finding whose `what` follows the name of the replica. */
type Trouble = Pick<Finding, 'code' | 'severity' | 'what' | 'action' | 'details'>;

export function replicaFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  return partitions.flatMap((partition) =>
    partition.replicas.flatMap((replica) => {
      const node = nodeNameOf(nodes, replica.nodeId);
      const trouble = isSilent(replica) ? undefined : troubleOf(replica, partition, node);
      if (trouble === undefined) return [];
      const what = `${partitionsText([partition], partitions)} on ${node}${trouble.what}`;
      return [finding({ ...trouble, what, nodes: [replica.nodeId], partitions: [partition.id] })];
    }),
  );
}

function troubleOf(replica: Replica, partition: Partition, node: string): Trouble | undefined {
  const leader = leaderOf(partition);
  const { fault, bootstrap } = replica;
  if (fault !== '') {
    return {
      code: 'REPLICA_FAULT',
      severity: replica === leader ? 'blocked' : 'degraded',
      what: `: ${fault}`,
      action: `See the log of ${node}, and look up the error in docs/operate/recovery.md.`,
      details: { cause: fault },
    };
  }
  if (bootstrap) return bootstrapTrouble(bootstrap, partition.id, replica);
  if (replica.corruption) {
    return {
      code: 'REPLICA_CORRUPT',
      severity: replica === leader ? 'blocked' : 'degraded',
      what: ` is corrupt: ${replica.corruption}`,
      action:
        partition.replicas.length > 1
          ? 'It is rebuilt as soon as the other replicas are a majority without it, and one of them has verified its data.'
          : `\`logboom partition give-up ${partition.id}\` repairs it from the log or a snapshot, and lists what has no copy.`,
      details: { cause: replica.corruption },
    };
  }
  return divergenceOf(replica, partition);
}

/** Reports each node once for all its replicas that are behind, unless another finding explains them. */
export function lagFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  return nodes.flatMap((node) => {
    const followers = partitions.flatMap((partition) => {
      const leader = leaderOf(partition);
      const replica = partition.replicas.find(({ nodeId }) => nodeId === node.id);
      if (!replica || isSilent(replica) || troubleOf(replica, partition, node.name)) return [];
      if (nodes.some((other) => other.id === leader?.nodeId && areDisconnected(node, other))) return [];
      return { partition, replica, entries: replicaLag(replica, leader) ?? 0 };
    });
    const behind = followers.filter(({ replica, entries }) => isLate(replica) || entries > lagMax);
    if (behind.length === 0) return [];
    const some = behind.map(({ partition }) => partition);
    const entries = Math.max(...behind.map((follower) => follower.entries));
    const lags = followers.flatMap(({ replica }) => replica.lag ?? []);
    const lag = behind.some(({ replica }) => isLate(replica)) ? totalLag(lags) : undefined;
    return finding({
      code: 'REPLICA_LAGGING',
      // The group does not rely on a new replica yet.
      severity: behind.every(({ replica }) => replica.learner) ? 'note' : 'degraded',
      what: `node ${node.id} (${node.name}), in ${partitionsText(some, partitions)}, is ${lag ? lagText(lag) : `${formatCount(entries)} entries behind`}`,
      action:
        node.problem?.code === 'DISK_FULL'
          ? 'Its disk is full. Free space on it or enlarge it, and the replica catches up automatically. A deletion reaches it only after the next trim.'
          : 'Keep the other nodes running until it has caught up, which it does automatically. If the lag grows, its disk or its network is too slow.',
      nodes: [node.id],
      partitions: idsOf(some),
      details: { lag_entries: `${entries}`, ...(lag && lagDetails(lag)) },
    });
  });
}

const isLate = ({ lag }: Replica): boolean => (lag?.ageMs ?? 0) >= lagMsMax;

/** Where a majority agrees at the replica's LSN, the one that differs from it is at fault, even if that is the leader. */
function divergenceOf(replica: Replica, partition: Partition): Trouble | undefined {
  const { appliedLsn, stateHash } = replica;
  const leader = leaderOf(partition);
  if (leader?.appliedLsn !== appliedLsn) return undefined;
  const voters = votersOf(partition);
  const hashes = voters.filter((one) => !isSilent(one) && one.appliedLsn === appliedLsn).map((one) => one.stateHash);
  const agreed = hashes.find((hash) => 2 * hashes.filter((other) => other === hash).length > voters.length);
  if (stateHash === (agreed ?? leader.stateHash)) return undefined;
  return {
    code: 'REPLICA_DIVERGED',
    severity: agreed === leader.stateHash ? 'degraded' : 'blocked',
    what: `: at LSN ${appliedLsn} its content differs from the ${agreed === undefined ? 'leader' : 'majority'}'s`,
    action: `Keep the data directories, and check the replicas with \`logboom partition verify ${partition.id}\`.`,
    details: { applied_lsn: `${appliedLsn}` },
  };
}

/**
 * A replica installs a snapshot if it was down for longer than the log goes back, or if it is new. The group does not
 * rely on a new one yet.
 */
function bootstrapTrouble(bootstrap: Bootstrap, partition: number, { learner: isNew, lag }: Replica): Trouble {
  // The size of the snapshot is known only while it is being fetched.
  const known = bootstrap.preparing || !bootstrap.progress?.bytesTotal ? undefined : lag;
  const behind = known ? `; it is at least ${lagText(known)}` : '';
  const about = { code: 'REPLICA_BOOTSTRAPPING', what: ` ${bootstrapText(bootstrap)}${behind}` } as const;
  const details = { needed_lsn: `${bootstrap.neededLsn}`, ...(known && lagDetails(known)) };
  if (bootstrap.problem === '') {
    const action =
      'Nothing to do: the replica installs the snapshot, catches up from the Raft log, and then serves again.';
    return { ...about, severity: isNew ? 'note' : 'degraded', action, details };
  }
  // A server of the first release sends no code.
  const problem = bootstrap.problemCode || 'OTHER';
  const actions = bootstrapActions(partition);
  const action = Object.hasOwn(actions, problem) ? actions[problem as BootstrapProblemCode] : actions.OTHER;
  return { ...about, severity: 'degraded', action, details: { ...details, problem, cause: bootstrap.problem } };
}

const bootstrapActions = (partition: number): Record<BootstrapProblemCode, string> => ({
  DISK_FULL:
    'Free space on that node’s disk, or enlarge it. The install is retried automatically. A deletion helps only if the next snapshot then fits beside the replica’s old data.',
  LEADER_DAMAGED:
    'The leader’s data is corrupt. Stop its node, so that another replica becomes leader and sends its state.',
  NO_MAJORITY: 'Bring back nodes until that partition has a quorum. Its leader then sends its state.',
  NO_REPOSITORY: 'Set snapshots.repository on that node to the location that the other nodes use, and restart it.',
  NO_SNAPSHOT: `Take a snapshot with \`logboom snapshot create ${partition}\`, and check that all nodes use the same repository.`,
  OTHER:
    'The install is retried automatically. If this persists, see docs/operate/recovery.md and the log of that node.',
});

/**
 * Adds up the lags of replicas.
 *
 * A node's replicas share its link, so only their sum tells when the last of them will have caught up.
 */
export function totalLag(lags: readonly Lag[]): Lag | undefined {
  if (lags.length === 0) return undefined;
  const ageMs = Math.max(...lags.map((lag) => lag.ageMs));
  const bytes = lags.reduce((sum, lag) => sum + lag.bytes, 0);
  if (lags.some((lag) => lag.bytes > 0 && lag.gainBytesPerSecond === undefined)) return { ageMs, bytes };
  const gainBytesPerSecond = Math.round(lags.reduce((sum, lag) => sum + (lag.gainBytesPerSecond ?? 0), 0));
  if (bytes === 0 || gainBytesPerSecond <= 0) return { ageMs, bytes, gainBytesPerSecond };
  return { ageMs, bytes, gainBytesPerSecond, catchUpMs: Math.round((1000 * bytes) / gainBytesPerSecond) };
}

/** Returns text such as `1m 05s and 12.0 MiB behind, and should have caught up in 50 s`. */
function lagText({ ageMs, bytes, gainBytesPerSecond: gain, catchUpMs }: Lag): string {
  const behind = `${formatDuration(ageMs)} and ${formatBytes(bytes)} behind`;
  if (catchUpMs !== undefined) return `${behind}, and should have caught up in ${formatDuration(catchUpMs)}`;
  if (gain === undefined) return behind;
  return `${behind}, and ${gain < 0 ? `falls further behind by ${formatBytes(-gain)}/s` : 'is not catching up'}`;
}

const lagDetails = ({ ageMs, bytes, catchUpMs }: Lag): Record<string, string> => ({
  lag_ms: `${ageMs}`,
  lag_bytes: `${bytes}`,
  ...(catchUpMs !== undefined && { catch_up_ms: `${catchUpMs}` }),
});
