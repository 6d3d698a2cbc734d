/** Takes the snapshots from which `logboom topic recover` undoes a shorter retention, as the command line does. */
import type { Cluster } from '../cluster/cluster.js';
import { api, asApiError, pause } from '../lib/api.js';
import { formatDuration } from '../lib/format.js';
import { sumOf } from '../lib/sum.js';
import type { Topic } from './topics.js';

const listWaitMs = 5000;
const snapshotWaitMs = 20_000;

interface Snapshots {
  readonly snapshots: readonly { readonly lsn: number; readonly archived: boolean; readonly created_unix_ms: number }[];
  readonly recoverable_ms: number;
}

/** Says for how long a snapshot would keep the deleted records, or why none would. */
export type WayBack = { readonly recoverableMs: number } | { readonly warning: string };

const partitionsOf = ({ shards }: Topic): number[] => [...new Set(shards.map(({ partition }) => partition))];

const within = (waitMs: number, signal: AbortSignal): AbortSignal =>
  AbortSignal.any([signal, AbortSignal.timeout(waitMs)]);

const list = (partition: number, signal: AbortSignal): Promise<Snapshots> =>
  api('/v1/snapshots', { params: { partition }, signal });

export function warningOf(thrown: unknown): string {
  const { reason, message } = asApiError(thrown);
  if (reason === 'REPOSITORY_NOT_CONFIGURED')
    return 'There is no snapshot repository, so the records cannot be recovered.';
  const cause = reason === 'PERMISSION_DENIED' ? 'that needs the admin right on the cluster' : message;
  return `No snapshot can be taken (${cause}). Records that no earlier snapshot has will be lost for good.`;
}

export async function findWayBack(topic: Topic, closed: AbortSignal): Promise<WayBack> {
  const signal = within(listWaitMs, closed);
  const ids = partitionsOf(topic);
  try {
    const lists = await Promise.all(ids.map((partition) => list(partition, signal)));
    const recoverableMs = Math.min(...lists.map((each) => each.recoverable_ms));
    if (recoverableMs === 0)
      return { warning: 'Below feature level 5, only a restore of the whole cluster brings the records back.' };
    if (isSharedDiskTight(await api('/v1/cluster', { signal }), ids))
      return { warning: warningOf('the repository is on the disk of the data, which has too little room') };
    return { recoverableMs };
  } catch (error) {
    return { warning: warningOf(signal.aborted ? `no answer within ${formatDuration(listWaitMs)}` : error) };
  }
}

/** On the disk of the data, a snapshot could take all the space that the deletion frees, and more. */
function isSharedDiskTight({ nodes, partitions }: Cluster, ids: readonly number[]): boolean {
  const own = partitions.filter(({ id }) => ids.includes(id));
  const bytes = sumOf(own, ({ replicas }) => Math.max(0, ...replicas.map((each) => each.store_bytes)));
  return nodes.some((node) => node.repository_shares_disk === true && node.disk_free_bytes <= 2 * bytes);
}

/** Returns the command that brings the records back. */
export async function takeSnapshots(topic: Topic, closed: AbortSignal): Promise<string> {
  const signal = within(snapshotWaitMs, closed);
  const take = async (partition: number): Promise<{ timeMs: number; seenMs: number }> => {
    const request = { method: 'POST', params: { partition }, signal } as const;
    const { archived_lsn: lsn } = await api<{ archived_lsn: number }>('/v1/snapshots', request);
    // A follower may answer, and learns of a new snapshot a moment after its leader.
    for (; ; await pause(50, signal)) {
      const newest = (await list(partition, signal)).snapshots.find(({ archived }) => archived);
      if ((newest?.lsn ?? 0) >= lsn) return { timeMs: newest?.created_unix_ms ?? 0, seenMs: performance.now() };
    }
  };
  const taken = await Promise.all(partitionsOf(topic).map(take)).catch((error: unknown) => {
    throw signal.aborted ? new Error(`it took more than ${formatDuration(snapshotWaitMs)}`) : error;
  });
  const beforeMs = Math.max(...taken.map(({ timeMs }) => timeMs)) + 1;
  // A leader whose clock lags could otherwise date a snapshot from after the deletion before this time.
  const lagMs = beforeMs - Math.min(...taken.map(({ timeMs, seenMs }) => timeMs + performance.now() - seenMs));
  await pause(Math.min(lagMs, listWaitMs), closed);
  return `logboom topic recover ${topic.name} --before ${new Date(beforeMs).toISOString()}`;
}
