/** Shows the progress that replicas report while they take snapshots. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { LogboomClient } from '../../client/index.js';
import type { CommandContext } from '../common/context.js';
import { ProgressBar } from './progress.js';

const pollMs = 500;

/** Runs `work`, which takes snapshots of the partitions. In a terminal, one bar shows their sum meanwhile. */
export async function withSnapshotProgress<Result>(
  client: LogboomClient,
  { io, format, signal }: CommandContext,
  partitions: readonly number[],
  work: () => Promise<Result>,
): Promise<Result> {
  if (format !== 'text' || io.stderr.isTTY !== true) return work();
  const ended = new AbortController();
  const reported = new Map<number, Progress>();
  const sum = (field: keyof Progress): number => [...reported.values()].reduce((total, each) => total + each[field], 0);
  const progress = new ProgressBar(io.stderr, () => ({
    bytes: sum('bytesDone'),
    bytesBefore: sum('bytesBefore'),
    totalBytes: sum('bytesTotal') || undefined,
  }));
  const polling = pollProgress(client, partitions, reported, AbortSignal.any([ended.signal, signal]));
  progress.start();
  try {
    return await work();
  } finally {
    ended.abort();
    await polling;
    progress.stop();
  }
}

type Progress = Readonly<Record<'bytesBefore' | 'bytesDone' | 'bytesTotal', number>>;

/** Keeps `reported` up to date until `signal` aborts, and ignores failed polls. */
async function pollProgress(
  { cluster }: LogboomClient,
  partitions: readonly number[],
  reported: Map<number, Progress>,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    for (const { id, replicas } of await cluster.partitions({ signal, withMetadata: true }).catch(() => [])) {
      const snapshot = replicas.find((replica) => replica.snapshot !== undefined)?.snapshot;
      if (snapshot === undefined || !partitions.includes(id)) continue;
      // The snapshot may have been in progress already. Its earlier bytes must not count toward the rate.
      const bytesBefore = reported.get(id)?.bytesBefore ?? snapshot.bytesDone;
      reported.set(id, { ...snapshot, bytesBefore });
    }
    await sleep(pollMs, undefined, { signal }).catch(() => {});
  }
}
