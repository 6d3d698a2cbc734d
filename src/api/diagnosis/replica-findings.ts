/** Single replicas that have a fault, fetch a snapshot, differ from their leader or are far behind it. */
import { formatCount } from '../../base/format.js';
import type { BootstrapProblemCode } from '../../partition/index.js';
import type { Bootstrap, Node, Partition, Replica } from '../../proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';
import { bootstrapText } from './progress-text.js';
import { isSilent, leaderOf, nameOf, partitionsText, replicaLag } from './reports.js';

/** Entries by which a replica may be behind for a moment under load. */
const lagMax = 10_000;

/** A finding whose `what` follows the name of the replica. */
type Trouble = Pick<Finding, 'code' | 'severity' | 'what' | 'action' | 'details'>;

export function replicaFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  return partitions.flatMap((partition) =>
    partition.replicas.flatMap((replica) => {
      const node = nameOf(nodes, replica.nodeId);
      const trouble = isSilent(replica) ? undefined : troubleOf(replica, partition, node);
      if (trouble === undefined) return [];
      const what = `${partitionsText([partition], partitions)} on ${node}${trouble.what}`;
      return [finding({ ...trouble, what, nodes: [replica.nodeId], partitions: [partition.id] })];
    }),
  );
}

function troubleOf(replica: Replica, partition: Partition, node: string): Trouble | undefined {
  const leader = leaderOf(partition);
  const { fault, bootstrap, appliedLsn } = replica;
  if (fault !== '') {
    return {
      code: 'REPLICA_FAULT',
      severity: replica === leader ? 'blocked' : 'degraded',
      what: `: ${fault}`,
      action: `See the log of ${node}, and docs/recovery.md for what it names.`,
      details: { cause: fault },
    };
  }
  if (bootstrap) return bootstrapTrouble(bootstrap, partition.id, replica.learner);
  if (leader?.appliedLsn === appliedLsn && leader.stateHash !== replica.stateHash) {
    return {
      code: 'REPLICA_DIVERGED',
      severity: 'blocked',
      what: `: at LSN ${appliedLsn} its content differs from the leader's`,
      action: 'Do not trust either before `logboom partition verify` of both; keep the data directories.',
      details: { applied_lsn: `${appliedLsn}` },
    };
  }
  const lag = replicaLag(replica, leader) ?? 0;
  if (lag <= lagMax) return undefined;
  return {
    code: 'REPLICA_LAGGING',
    severity: 'degraded',
    what: ` is ${formatCount(lag)} entries behind`,
    action: 'It catches up by itself after it was away. If the number grows, its disk or its link is too slow.',
    details: { lag_entries: `${lag}` },
  };
}

/** A replica that was away for longer than the log goes back, or is new and missed by nobody while it begins. */
function bootstrapTrouble(bootstrap: Bootstrap, partition: number, isNew: boolean): Trouble {
  const about = { code: 'REPLICA_BOOTSTRAPPING', what: ` ${bootstrapText(bootstrap)}` } as const;
  const details = { needed_lsn: `${bootstrap.neededLsn}` };
  if (bootstrap.problem === '') {
    const action = 'Nothing to do: the log goes on where the snapshot ends, and it serves again by itself.';
    return { ...about, severity: isNew ? 'note' : 'degraded', action, details };
  }
  // A server of the first release sends no code.
  const problem = bootstrap.problemCode || 'OTHER';
  const actions = bootstrapActions(partition);
  const action = Object.hasOwn(actions, problem) ? actions[problem as BootstrapProblemCode] : actions.OTHER;
  return { ...about, severity: 'degraded', action, details: { ...details, problem, cause: bootstrap.problem } };
}

const bootstrapActions = (partition: number): Record<BootstrapProblemCode, string> => ({
  DISK_FULL: 'Make room on that node’s disk: it is tried again by itself.',
  LEADER_DAMAGED:
    'The data of the replica that leads is damaged: stop its node, so that another one leads and sends its state.',
  NO_MAJORITY:
    'Bring back nodes until a majority of the replicas of that partition is there: its leader sends its state then.',
  NO_REPOSITORY: 'Set snapshots.repository on that node to the place that the others use, and restart it.',
  NO_SNAPSHOT: `Take one with \`logboom snapshot create ${partition}\`, and see that all nodes use the same repository.`,
  OTHER: 'It is tried again by itself. If this stays, see docs/recovery.md and the log of that node.',
});
