import { readFileSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Semaphore } from '../../../lib/async/semaphore.js';

/** Keeps the files of one log open. */
export interface Holder {
  readonly openFiles: number;
  /** Closing its files now would lose nothing, even if they were deleted right after. */
  readonly isCaughtUp: boolean;
  /** Closes what can be opened again. */
  release(): Promise<void>;
}

/** Half of what the process may open; the rest is for sockets. */
export function defaultOpenFilesMax(): number {
  try {
    const limit = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1];
    return Math.min(8192, Number(limit ?? Infinity) >> 1 || 8192);
  } catch {
    return 2048;
  }
}

/**
 * Caps the open files: a few holders work at a time, and those that have been unused for longest close theirs. A deleted file with
 * unread lines stays open regardless, and a holder at work opens all rotated files that it needs.
 */
export class Descriptors {
  readonly #workers: Semaphore;
  readonly #background: Semaphore;
  readonly #keptMax: number;
  /** The holders that are not at work, with their open files; least recently used first. */
  readonly #resting = new Map<Holder, number>();
  /** Those of them that were caught up when their work ended. */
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
        await this.#makeRoom(holder);
        release();
      }
    });
  }

  /** As `use`, for work that can wait. It has a queue of its own, so that reading does not wait behind thousands of looks. */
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
    this.#kept -= this.#resting.get(holder) ?? 0;
    this.#resting.delete(holder);
    this.#caughtUp.delete(holder);
  }

  /** For the files of a holder whose work has just ended. If there is none, it closes its own. */
  async #makeRoom(holder: Holder): Promise<void> {
    while (holder.openFiles > 0 && this.#kept + holder.openFiles > this.#keptMax) {
      const other = this.#leastNeeded();
      if (!other) return holder.release().catch(() => {});
      this.#remove(other);
      await this.#inOrder(other, () => other.release()).catch(() => {});
    }
    if (holder.openFiles === 0) return;
    this.#resting.set(holder, holder.openFiles);
    if (holder.isCaughtUp) this.#caughtUp.add(holder);
    this.#kept += holder.openFiles;
  }

  /** One that waits for its turn cannot be asked: it would wait for the worker that asks. */
  #leastNeeded(): Holder | undefined {
    for (const holder of this.#caughtUp) {
      if (holder.isCaughtUp && this.#work.get(holder)?.used === 0) return holder;
      // It has work ahead, after which it comes back.
      this.#caughtUp.delete(holder);
    }
    return undefined;
  }
}
