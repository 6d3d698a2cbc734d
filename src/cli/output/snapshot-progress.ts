/** Shows the progress that replicas report while they take snapshots. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { LogboomClient } from '../../client/index.js';
import type { CommandContext } from '../common/context.js';
import { ProgressBar, type ProgressBarState } from './progress.js';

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
  const watch = new SnapshotWatch(client, partitions);
  const progress = new ProgressBar(io.stderr, () => watch.state);
  const polling = watch.run(AbortSignal.any([ended.signal, signal]));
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

class SnapshotWatch {
  readonly #client: LogboomClient;
  readonly #partitions: readonly number[];
  readonly #progress = new Map<number, Progress>();

  constructor(client: LogboomClient, partitions: readonly number[]) {
    this.#client = client;
    this.#partitions = partitions;
  }

  get state(): ProgressBarState {
    const sum = (field: keyof Progress): number =>
      [...this.#progress.values()].reduce((total, each) => total + each[field], 0);
    return { bytes: sum('bytesDone'), bytesBefore: sum('bytesBefore'), totalBytes: sum('bytesTotal') || undefined };
  }

  /** Polls until `signal` aborts, and ignores failed polls. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#poll(signal).catch(() => {});
      await sleep(pollMs, undefined, { signal }).catch(() => {});
    }
  }

  async #poll(signal: AbortSignal): Promise<void> {
    for (const { id, replicas } of await this.#client.cluster.partitions({ signal, withMetadata: true })) {
      const snapshot = replicas.find((replica) => replica.snapshot !== undefined)?.snapshot;
      if (snapshot === undefined || !this.#partitions.includes(id)) continue;
      // The snapshot may have been in progress already. Its earlier bytes must not count toward the rate.
      const bytesBefore = this.#progress.get(id)?.bytesBefore ?? snapshot.bytesDone;
      this.#progress.set(id, { ...snapshot, bytesBefore });
    }
  }
}
