import { backoffMs } from '../../../lib/async/backoff.js';
import { type Clock, sleep } from '../../../lib/base/ports/clock.js';
import type { Disk, DiskFile } from '../../../lib/base/ports/disk.js';

const pollMs = 4;
/** LevelDB writes one table at a time for all databases; polling backs off while it writes another one. */
const pollMsMax = 64;
/** A portion takes about a millisecond of disk time, which is how long other writes wait behind one sync. */
const portionBytes = 1 << 20;

/**
 * Syncs a table one MiB at a time while LevelDB writes it. LevelDB syncs only the finished table, and the WAL on the
 * same disk would wait for all of it. Durability still rests on LevelDB's own sync, which then has little left to
 * write.
 */
export class TableSync {
  readonly #written = new AbortController();
  #newestSync: Promise<void> = Promise.resolve();

  /**
   * @param directory the database's directory
   * @param newestBefore the number of the newest file of any kind before the table was begun
   */
  constructor(environment: { readonly disk: Disk; readonly clock: Clock }, directory: string, newestBefore: number) {
    // If anything but a sync fails, LevelDB's own sync does all the work. `end` reports a failed sync.
    this.#run(environment, directory, newestBefore).catch(() => {});
  }

  /**
   * Call when LevelDB has finished, successfully or not. Waits only for a sync in progress, because an open could be
   * stuck waiting for a file descriptor.
   *
   * @throws DiskError if a sync failed. The kernel reports a lost write only once, so LevelDB's own sync may not see it
   */
  async end(): Promise<void> {
    this.#written.abort();
    await this.#newestSync;
  }

  async #run({ disk, clock }: { disk: Disk; clock: Clock }, directory: string, newestBefore: number): Promise<void> {
    const { signal } = this.#written;
    let table: DiskFile | undefined;
    let syncedBytes = 0;
    let pauseMs = pollMs;
    let polls = 1;
    try {
      for (await sleep(clock, pauseMs, signal); !signal.aborted; await sleep(clock, pauseMs, signal)) {
        table ??= await openNewest(disk, directory, newestBefore);
        polls += 1;
        pauseMs = table === undefined ? backoffMs({ minMs: pollMs, maxMs: pollMsMax }, polls) : pollMs;
        const bytes = (await table?.sizeBytes()) ?? 0;
        if (table === undefined || bytes - syncedBytes < portionBytes || signal.aborted) continue;
        this.#newestSync = table.datasync();
        await this.#newestSync;
        syncedBytes = bytes;
      }
    } finally {
      await table?.close();
    }
  }
}

/** Opens the table that is being written. Returns undefined if it does not exist yet. */
async function openNewest(disk: Disk, directory: string, newestBefore: number): Promise<DiskFile | undefined> {
  const tables = (await disk.list(directory)).filter((name) => name.endsWith('.ldb'));
  const newest = tables.reduce((highest, name) => Math.max(highest, fileNumber(name)), newestBefore);
  if (newest === newestBefore) return undefined;
  return disk.open(`${directory}/${String(newest).padStart(6, '0')}.ldb`, 'read-write');
}

/** Returns the number of a log or table, which share one sequence, or 0 for any other file. */
export const fileNumber = (name: string): number => Number(/^(\d+)\.(ldb|log)$/.exec(name)?.[1] ?? 0);
