/**
 * Looks for tables that the disk cannot read, in databases that were not closed.
 *
 * LevelDB maps its tables and cannot be told not to. A mapped page that the disk fails to read, or that lies beyond the
 * end of a truncated file, kills the process with SIGBUS, which JavaScript cannot handle. A plain read of the same
 * bytes gives an error and names the file. So an open database has a marker file, and if the marker is found at
 * startup, the database's tables are checked with plain reads.
 */
import { type Clock, sleep } from '../../../lib/base/ports/clock.js';
import { type Disk, isDiskError } from '../../../lib/base/ports/disk.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { StoreCorruption } from '../common/ordered-store.js';
import { fileNumber } from './table-sync.js';

const markerName = 'UNCLOSED';
/**
 * The time that the check may add to startup, over all databases. It is short, because most unclean exits are not
 * SIGBUS.
 */
const defaultWaitMsMax = 1000;
const readBytes = 1 << 20;
const progressEveryMs = 10_000;
const advice = 'See "The process ends with SIGBUS" in docs/operate/recovery.md';

interface StoreEnvironment {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The part of the check that goes with one open database. */
export interface DatabaseCheck {
  /**
   * @param tables LevelDB's property `leveldb.sstables`
   * @throws StoreCorruption when a table is shorter than LevelDB has written it
   */
  opened(tables: string): Promise<void>;
  closed(): Promise<void>;
}

export class TableCheck {
  readonly #environment: StoreEnvironment;
  #waitMsLeft: number;
  #hasWarned = false;
  /** Databases are read one after another. */
  readonly #background = new Semaphore(1);
  #tablesLeft = 0;
  #reportedMs = 0;

  constructor(environment: StoreEnvironment, waitMsMax = defaultWaitMsMax) {
    this.#environment = environment;
    this.#waitMsLeft = waitMsMax;
  }

  /**
   * Call before LevelDB opens the database, because LevelDB may begin a compaction at once.
   *
   * @throws StoreCorruption when a table cannot be read
   */
  async begin(directory: string): Promise<DatabaseCheck> {
    const { disk } = this.#environment;
    const marker = `${directory}/${markerName}`;
    const wasUnclosed = await disk.exists(marker);
    const unread = wasUnclosed ? await this.#readAtStart(directory) : [];
    const closed = new AbortController();
    return {
      opened: async (tables) => {
        if (wasUnclosed) await checkSizes(disk, directory, tables);
        else await touch(disk, marker);
        if (unread.length > 0) this.#readLater(unread, closed.signal);
      },
      closed: async () => {
        closed.abort();
        // A leftover marker only costs an extra check.
        await disk.removeFile(marker).catch(() => {});
      },
    };
  }

  /**
   * Reads the newest tables first, because compactions and most readers need those. Returns the tables left unread when
   * time ran out.
   */
  async #readAtStart(directory: string): Promise<string[]> {
    const { disk, clock, logger } = this.#environment;
    if (!this.#hasWarned) {
      logger.warn('unclean shutdown; checking the stored files. Nothing needs to be done unless an error follows');
    }
    this.#hasWarned = true;
    const names = (await disk.list(directory)).filter((name) => name.endsWith('.ldb'));
    const paths = names.sort((a, b) => fileNumber(b) - fileNumber(a)).map((name) => `${directory}/${name}`);
    for (const [at, path] of paths.entries()) {
      if (this.#waitMsLeft <= 0) return paths.slice(at);
      const startedMs = clock.monotonicMs();
      const problem = await readProblem(disk, path);
      if (problem !== undefined) throw damaged(problem);
      this.#waitMsLeft -= clock.monotonicMs() - startedMs;
    }
    return [];
  }

  #readLater(paths: readonly string[], closed: AbortSignal): void {
    const { disk, clock, logger } = this.#environment;
    if (this.#tablesLeft === 0) this.#reportedMs = -Infinity;
    this.#tablesLeft += paths.length;
    void this.#background.run(async () => {
      for (const path of paths) {
        if (!closed.aborted) {
          const startedMs = clock.monotonicMs();
          this.#reportProgress(startedMs);
          const problem = await readProblem(disk, path);
          if (problem !== undefined)
            logger.error(`${problem}: the node will crash with SIGBUS when it reads that part. ${advice}`, { path });
          // Three quarters of the disk's time are left to the node's own work.
          await sleep(clock, 3 * (clock.monotonicMs() - startedMs), closed).catch(() => {});
        }
        this.#tablesLeft -= 1;
      }
      if (this.#tablesLeft === 0 && !closed.aborted) logger.info('LevelDB table check finished');
    });
  }

  #reportProgress(nowMs: number): void {
    if (nowMs - this.#reportedMs < progressEveryMs) return;
    this.#reportedMs = nowMs;
    this.#environment.logger.info('LevelDB table check continues in the background', {
      tablesLeft: this.#tablesLeft,
    });
  }
}

const damaged = (problem: string): StoreCorruption => new StoreCorruption(`${problem}. ${advice}`);

/** Never rejects. A file that cannot be opened was compacted away, or LevelDB reports it as an ordinary error. */
async function readProblem(disk: Disk, path: string): Promise<string | undefined> {
  const file = await disk.open(path, 'read').catch(() => undefined);
  if (file === undefined) return undefined;
  const buffer = Buffer.allocUnsafe(readBytes);
  try {
    for (let position = 0; (await file.read(buffer, position)) === readBytes;) position += readBytes;
    return undefined;
  } catch (error) {
    return `a table cannot be read: ${(error as Error).message}`;
  } finally {
    await file.close().catch(() => {});
  }
}

/**
 * Checks for truncated tables. Only LevelDB knows which tables are live, because a crash also leaves unfinished ones.
 * Its list has a line ` number:bytes[keys]` for each live table.
 */
async function checkSizes(disk: Disk, directory: string, tables: string): Promise<void> {
  const checks = [...tables.matchAll(/^ (\d+):(\d+)\[/gm)].map(async ([, number = '', bytes]) => {
    const path = `${directory}/${number.padStart(6, '0')}.ldb`;
    try {
      const { sizeBytes } = await disk.status(path);
      if (sizeBytes < Number(bytes)) throw damaged(`the table ${path} has ${sizeBytes} of its ${bytes} bytes`);
    } catch (error) {
      // A compaction may have deleted the table meanwhile.
      if (!isDiskError(error, 'ENOENT')) throw error;
    }
  });
  await Promise.all(checks);
}

/** A full disk must not keep a node from starting to serve reads. */
async function touch(disk: Disk, path: string): Promise<void> {
  try {
    await (await disk.open(path, 'create')).close();
  } catch (error) {
    if (!isDiskError(error, 'ENOSPC')) throw error;
  }
}
