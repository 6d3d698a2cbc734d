import { readFileSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Semaphore } from '../../../lib/async/semaphore.js';

/** Keeps the files of one log open. */
export interface Holder {
  readonly openFiles: number;
  /** Whether closing the files now would lose nothing, even if they were deleted right after. */
  readonly isCaughtUp: boolean;
  /** Closes the files that can be reopened. */
  release(): Promise<void>;
}

/** Returns half of the process's descriptor limit, which leaves the rest for sockets. */
export function defaultOpenFilesMax(): number {
  try {
    const limit = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1];
    return Math.min(8192, Number(limit ?? Infinity) >> 1 || 8192);
  } catch {
    return 2048;
  }
}

/**
 * Caps the number of open files. A few holders are active at a time, and the least recently used ones close their
 * files. A deleted file with unread lines stays open regardless, and an active holder opens all rotated files that it
 * needs.
 */
export class Descriptors {
  readonly #workers: Semaphore;
  readonly #background: Semaphore;
  readonly #keptMax: number;
  /** The idle holders and their numbers of open files, least recently used first. */
  readonly #idle = new Map<Holder, number>();
  /** The idle holders that were caught up when their work ended. */
  readonly #caughtUp = new Set<Holder>();
  readonly #work = new WeakMap<Holder, Semaphore>();
  #kept = 0;

  constructor(openFilesMax: number) {
    const workersMax = Math.max(1, Math.min(16, openFilesMax >> 2));
    this.#keptMax = openFilesMax - workersMax;
    this.#workers = new Semaphore(workersMax);
    this.#background = new Semaphore(workersMax);
  }

  /** Runs `work` after the holder's earlier work, and not while its files are being released. */
  use<Result>(holder: Holder, work: () => Promise<Result>): Promise<Result> {
    return this.#inOrder(holder, async () => {
      const release = await this.#workers.acquire(1);
      this.#remove(holder);
      try {
        return await work();
      } finally {
        await this.#evictFor(holder);
        release();
      }
    });
  }

  /** Works like `use`, for low-priority work. A separate queue keeps reads from waiting behind thousands of scans. */
  useInBackground(holder: Holder, work: () => Promise<unknown>): Promise<unknown> {
    return this.#background.run(async () => {
      // Calls to a local disk do not yield, and a long queue of them would hold up signals and timers.
      if (this.#background.isAwaited) await nextTurn();
      await this.use(holder, work);
    });
  }

  #inOrder<Result>(holder: Holder, work: () => Promise<Result>): Promise<Result> {
    const mutex = this.#work.get(holder) ?? new Semaphore(1);
    this.#work.set(holder, mutex);
    return mutex.run(work);
  }

  #remove(holder: Holder): void {
    this.#kept -= this.#idle.get(holder) ?? 0;
    this.#idle.delete(holder);
    this.#caughtUp.delete(holder);
  }

  /**
   * Evicts other holders to fit the files of one whose work just ended. If none can be evicted, that holder closes its
   * own.
   */
  async #evictFor(holder: Holder): Promise<void> {
    while (holder.openFiles > 0 && this.#kept + holder.openFiles > this.#keptMax) {
      const other = this.#leastNeeded();
      if (!other) return holder.release().catch(() => {});
      this.#remove(other);
      await this.#inOrder(other, () => other.release()).catch(() => {});
    }
    if (holder.openFiles === 0) return;
    this.#idle.set(holder, holder.openFiles);
    if (holder.isCaughtUp) this.#caughtUp.add(holder);
    this.#kept += holder.openFiles;
  }

  /** A holder with queued work cannot be evicted, because that work may be waiting for the caller's permit. */
  #leastNeeded(): Holder | undefined {
    for (const holder of this.#caughtUp) {
      if (holder.isCaughtUp && this.#work.get(holder)?.used === 0) return holder;
      // The holder has pending work, and is added again afterwards.
      this.#caughtUp.delete(holder);
    }
    return undefined;
  }
}
