/** Reads what nodes report of themselves and of their replicas. */
import { formatBytes, plural } from '../../../lib/base/format.js';
import type { Init } from '../../../lib/proto/codec.js';
import type {
  Bootstrap,
  Cause,
  Node,
  Partition,
  Replica,
  SnapshotProgress,
} from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { isCertificateFailure } from '../common/certificate-failure.js';
import type { Finding } from './finding.js';

export const isSilent = (replica: Replica): boolean => replica.role === 'unreachable';

/** Partition 0 holds no streams. */
export const isMetadata = ({ id }: Partition): boolean => id === 0;

/** Returns the leading replica. If several claim to lead, the highest term wins. */
export function leaderOf<Report extends Init<Pick<Replica, 'role' | 'term'>>>({
  replicas,
}: {
  readonly replicas: readonly Report[];
}): Report | undefined {
  const leaders = replicas.filter(({ role }) => role === 'leader');
  return leaders.toSorted((left, right) => (right.term ?? 0) - (left.term ?? 0))[0];
}

/** Returns the node that leads. If that node has sent no report, the word of its followers counts. */
export function leaderNodeOf(partition: Partition): number | undefined {
  const followed = partition.replicas.find((replica) => replica.nodeId === partition.leaderNode && isSilent(replica));
  return (leaderOf(partition) ?? followed)?.nodeId;
}

export const votersOf = ({ replicas }: Partition): Replica[] => replicas.filter(({ learner }) => !learner);

/** Returns how many committed entries the replica has yet to apply, or undefined if that is not known. */
export function replicaLag(replica: Replica, leader: Replica | undefined): number | undefined {
  if (!leader || isSilent(replica)) return undefined;
  return Math.max(0, leader.commitLsn - replica.appliedLsn);
}

/** The age of the partition's oldest record that is in no snapshot: 0 if there is none, undefined if it is not known. */
export function unarchivedAgeOf(partition: Partition): number | undefined {
  return leaderOf(partition)?.unarchivedAgeMs;
}

/** Returns undefined for a healthy node. */
export function nodeProblemOf({ problem, state, startedUnixMs }: Node): Cause | undefined {
  if (problem !== undefined || state === 'ok') return problem;
  // A server of the first release sends no code. Only a node that responds reports when it started.
  if (startedUnixMs !== 0) return { code: 'OTHER', message: state, details: {} };
  return {
    code: 'UNREACHABLE',
    message: state,
    details: isCertificateFailure(state) ? { failure: 'CERTIFICATE' } : {},
  };
}

export const hasReported = (node: Node): boolean => nodeProblemOf(node)?.code !== 'UNREACHABLE';

/** A node that is slow to report, or cannot be asked, still stores and votes while it has a peer connection. */
export function isRunning(nodes: readonly Node[], id: number): boolean {
  const node = nodes.find((each) => each.id === id);
  if (node === undefined) return false;
  if (hasReported(node) || node.problem?.details['linked'] === 'true') return true;
  // A server of the first release reports neither its clock nor its connections.
  const witnesses = nodes.filter(({ clockUnixMs }) => clockUnixMs > 0);
  // The connections of a lone witness are those of the node that was asked, and `linked` is the later word on them.
  return witnesses.length > 1 && witnesses.some(({ disconnectedPeers }) => !disconnectedPeers.includes(id));
}

/** Returns whether the node that was asked is in touch with none of the others, which may be serving without it. */
export const mayBeCutOff = (nodes: readonly Node[]): boolean =>
  nodes.length > 2 && nodes.filter(({ id }) => isRunning(nodes, id)).length === 1;

export const nodeNameOf = (nodes: readonly Node[], id: number): string =>
  nodes.find((node) => node.id === id)?.name ?? `node ${id}`;

export const idsOf = (partitions: readonly Partition[]): number[] => partitions.map(({ id }) => id);

/** Returns text such as `partitions 1, 2` or `all partitions`. */
export function partitionsText(some: readonly Partition[], all: readonly Partition[]): string {
  if (some.length === all.length && all.length > 1) return 'all partitions';
  const ids = some.map((partition) => (isMetadata(partition) ? '0 (metadata)' : partition.id));
  return ids.length > 12
    ? plural(ids.length, 'partition')
    : `partition${ids.length === 1 ? '' : 's'} ${ids.join(', ')}`;
}

/** Merges equal findings of several partitions' leaders into one, whose nodes are those leaders. */
export function ofLeaders(
  partitions: readonly Partition[],
  findingsOf: (leader: Replica) => readonly Finding[],
): Finding[] {
  const groups = new Map<string, { first: Finding; some: Partition[]; leaders: Set<number> }>();
  for (const partition of partitions) {
    const leader = leaderOf(partition);
    if (leader === undefined) continue;
    for (const found of findingsOf(leader)) {
      const group = groups.get(found.what) ?? { first: found, some: [], leaders: new Set<number>() };
      group.some.push(partition);
      group.leaders.add(leader.nodeId);
      groups.set(found.what, group);
    }
  }
  return [...groups.values()].map(({ first, some, leaders }) => ({
    ...first,
    what: `${partitionsText(some, partitions)}: ${first.what}`,
    nodes: [...leaders].toSorted((left, right) => left - right),
    partitions: idsOf(some),
  }));
}

/**
 * Returns text such as `is fetching a snapshot of LSN 1200, 1.2 of 2.4 GiB (50 %)`, to follow the name of a node.
 */
export function bootstrapText({ neededLsn, progress, problem, fromReplica, preparing, waiting }: Bootstrap): string {
  const failed = problem === '' ? '' : `; the last attempt failed: ${problem}`;
  const done = progress && progress.lsn > 0 ? progressText(progress) : '';
  if (waiting)
    return `needs a snapshot of LSN ${neededLsn} or a later one, and is queued behind other snapshot installs on that node${failed}`;
  if (preparing) return `is waiting for replica ${fromReplica} to read its state${done}${failed}`;
  if (done === '') return `needs a snapshot of LSN ${neededLsn} or a later one${failed}`;
  const what = fromReplica > 0 ? `the state of replica ${fromReplica}` : 'a snapshot';
  return `is fetching ${what}${done}${failed}`;
}

/** Returns text such as ` of LSN 1200, 1.2 GiB of 2.4 GiB (50 %)`, as far as it is known. */
export function progressText({ lsn, bytesDone, bytesTotal }: SnapshotProgress): string {
  const which = lsn > 0 ? ` of LSN ${lsn}` : '';
  if (bytesTotal === 0) return which;
  const share = Math.floor(100 * Math.min(1, bytesDone / bytesTotal));
  return `${which}, ${formatBytes(bytesDone)} of ${formatBytes(bytesTotal)} (${share} %)`;
}
