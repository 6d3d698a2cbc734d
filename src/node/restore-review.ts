/** Reads the streams, groups and exports that a restore's snapshots hold, and says where they do not fit together. */
import { isLogboomError } from '../lib/base/errors.js';
import { systemStreams } from '../lib/base/shards.js';
import { unlessUnusable, type PartitionArchive, type SnapshotRepository } from '../core/snapshot/index.js';
import { editsOf } from '../server/api/for-node.js';
import type { Configuration } from '../server/config/index.js';
import { prefixOf, type PlannedSnapshot, type RestorePlan } from '../server/restore/plan.js';
import { readSnapshotStreams } from '../server/restore/snapshot-reader.js';
import { GroupEntries, type GroupTableValue } from '../services/groups/table/group-entries.js';
import { noticesOf, unexamined, type RestoredStream, type RestoreNotice } from './restore-notices.js';

/** A snapshot that cannot be read is a notice too: it must not keep a node from restoring the others. */
export async function reviewRestore(
  repositoryOf: (snapshot?: PlannedSnapshot) => SnapshotRepository,
  plan: RestorePlan,
  { retention }: Configuration,
  signal: AbortSignal,
): Promise<RestoreNotice[]> {
  const streams = new Map<string, RestoredStream>();
  const groups = new GroupEntries();
  const erasedLater: string[] = [];
  for (const { id: partition, snapshot, skipped } of plan.partitions) {
    if (snapshot === undefined) continue;
    try {
      const archive = repositoryOf(snapshot).partition(prefixOf(plan, snapshot), partition);
      const found = await readSnapshotStreams(archive, await archive.read(snapshot.manifest, { signal }), signal);
      for (const stream of found.streams) streams.set(stream.name, { ...stream, partition });
      const table = found.streams.find(({ name }) => name === systemStreams.groups);
      if (table !== undefined) await replay(found.payloadsOf(table), groups);
      if (plan.beforeUnixMs !== undefined || skipped.length > 0)
        erasedLater.push(
          ...(await erasedAfter(repositoryOf().partition(plan.sourceClusterId, partition), snapshot, signal)),
        );
    } catch (error) {
      if (!isLogboomError(error) || signal.aborted) throw error;
      return [unexamined(partition, error.message)];
    }
  }
  const retentionResumesMs = retention.afterRestoreMs === 0 ? undefined : plan.createdUnixMs + retention.afterRestoreMs;
  return noticesOf({
    streams,
    groups,
    erasedLater,
    partitions: plan.partitions.map(({ id }) => id),
    retentionResumesMs,
  });
}

/** A finished erasure has deleted all snapshots before it. An unfinished one shows in the newest snapshot. */
async function erasedAfter(
  archive: PartitionArchive,
  { lsn }: PlannedSnapshot,
  signal: AbortSignal,
): Promise<string[]> {
  for (const { name } of await archive.candidates(lsn, { signal })) {
    const manifest = await archive.read(name, { signal }).catch(unlessUnusable);
    const newest = manifest && (await readSnapshotStreams(archive, manifest, signal).catch(unlessUnusable));
    if (newest === undefined) continue;
    return newest.streams.filter(({ erasures }) => erasures.lastLsn > lsn).map((stream) => stream.name);
  }
  return [];
}

async function replay(payloads: AsyncIterable<Uint8Array>, groups: GroupEntries): Promise<void> {
  for await (const payload of payloads) {
    for (const [key, value] of editsOf<GroupTableValue>(payload)) {
      if (value === undefined) groups.delete(key);
      else groups.set(key, value);
    }
  }
}
