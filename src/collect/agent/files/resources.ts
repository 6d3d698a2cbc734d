import type fs from 'node:fs';
import { noLogger, type Logger } from '../../../lib/base/ports/logger.js';
import type { FileSystem } from '../../tailer/common/file-system.js';
import { defaultOpenFilesMax, Descriptors } from './descriptors.js';
import { Directories } from './directories.js';
import { DirectoryWatcher } from './watcher.js';

const defaultTimings = {
  /** The interval between polls of an unwatched file, while there are few files. */
  pollMs: 1000,
  /** The interval between full searches of the globs, while there are few directories and all are watched. */
  searchMs: 10_000,
  /** A log's events are batched for this long after each scan. */
  debounceMs: 50,
  /** A rotated or deleted file is followed until it has been idle for this long. */
  lingerMs: 30_000,
  /**
   * The time to wait for `copytruncate` to truncate, when a copy of a live file has a name that another pipeline
   * matches.
   */
  copyMs: 5000,
  /** The time to wait for a missing line feed: `halfLineMs` in a rotated file, `lastLineMs` in a live one. */
  halfLineMs: 5000,
  lastLineMs: 10_000,
};
export type FileTimings = Readonly<typeof defaultTimings>;

export interface FileResourcesOptions {
  readonly openFilesMax?: number | undefined;
  readonly logger?: Logger;
  readonly timings?: Partial<FileTimings>;
  readonly watch?: typeof fs.watch;
}

export interface Polled {
  /** Whether the log may change without raising events. */
  readonly isUnwatched: boolean;
  poll(): Promise<void>;
}

/** A poll takes about 200 µs of processor time. These gaps between any two polls bound the total cost. */
const pollGapMs = { watched: 40, unwatched: 5 };
/** The list of unwatched logs is rebuilt at an interval of this much per log. */
const askGapMs = 5;
/** Each reader holds a chunk of its file. */
const readersMax = 16;

/** The watches, descriptors, caches and poll timer that all logs of an agent share. */
export class FileResources {
  readonly timings: FileTimings;
  readonly watcher: DirectoryWatcher;
  readonly descriptors: Descriptors;
  readonly #directories = new WeakMap<FileSystem, Directories>();
  /** The logs in round-robin order, each with the time of its last poll, or Infinity during one. */
  readonly #polled = new Map<Polled, number>();
  #pollsDue = 0;
  /** The logs that get extra polls. */
  #unwatched: Polled[] = [];
  #askedAtMs = -Infinity;
  /** The cached readers and their times of last use, oldest first. */
  readonly #readers = { plain: new Map<() => void, number>(), archive: new Map<() => void, number>() };
  #timer: NodeJS.Timeout | undefined;

  constructor({ openFilesMax, logger = noLogger, timings, watch }: FileResourcesOptions = {}) {
    this.timings = { ...defaultTimings, ...timings };
    this.watcher = new DirectoryWatcher(logger, watch);
    this.descriptors = new Descriptors(openFilesMax ?? defaultOpenFilesMax());
  }

  /** The number of logs that are followed. */
  get logs(): number {
    return this.#polled.size;
  }

  directoriesOf(files: FileSystem): Directories {
    const directories = this.#directories.get(files) ?? new Directories(files);
    this.#directories.set(files, directories);
    return directories;
  }

  startPolling(polled: Polled): void {
    // Stagger the polls of logs that start together.
    this.#polled.set(polled, performance.now() - this.#polled.size * pollGapMs.unwatched);
    this.#timer ??= setInterval(() => this.#pollDue(), this.timings.pollMs / 2).unref();
  }

  stopPolling(polled: Polled): void {
    this.#polled.delete(polled);
  }

  /**
   * Caches a reader between two slices. When the cache is full, the oldest reader is evicted through its `forget`. An
   * archive's reader would have to decompress from the start again, so there the newest waits instead, unless the
   * oldest is stuck.
   *
   * @param kind undefined if there is no reader to keep
   * @returns false if the caller must wait and try again
   */
  keepReader(forget: () => void, kind: 'plain' | 'archive' | undefined): boolean {
    for (const readers of Object.values(this.#readers)) readers.delete(forget);
    if (kind === undefined) return true;
    const readers = this.#readers[kind].set(forget, performance.now());
    const [oldest] = readers;
    if (!oldest || readers.size <= readersMax) return true;
    const mustWait = kind === 'archive' && performance.now() - oldest[1] < this.timings.lingerMs;
    const dropped = mustWait ? forget : oldest[0];
    readers.delete(dropped);
    dropped();
    return !mustWait;
  }

  close(): void {
    clearInterval(this.#timer);
    this.watcher.close();
  }

  /** Only due logs are touched, because merely visiting a thousand twice per second would take 0.5 % of a core. */
  #pollDue(): void {
    const nowMs = performance.now();
    const { size } = this.#polled;
    if (nowMs - this.#askedAtMs >= size * askGapMs) {
      this.#askedAtMs = nowMs;
      this.#unwatched = [...this.#polled.keys()].filter(({ isUnwatched }) => isUnwatched);
    }
    for (const polled of this.#unwatched)
      if (nowMs - (this.#polled.get(polled) ?? Infinity) >= this.#unwatched.length * pollGapMs.unwatched)
        this.#poll(polled, nowMs);

    const { pollMs } = this.timings;
    this.#pollsDue += (size * pollMs) / 2 / Math.max(pollMs, size * pollGapMs.watched);
    for (const [polled, atMs] of this.#polled) {
      if (this.#pollsDue < 1) break;
      this.#pollsDue -= 1;
      this.#polled.delete(polled);
      this.#polled.set(polled, atMs);
      if (atMs !== Infinity) this.#poll(polled, nowMs);
    }
  }

  #poll(polled: Polled, nowMs: number): void {
    this.#polled.set(polled, Infinity);
    void polled.poll().finally(() => this.#polled.has(polled) && this.#polled.set(polled, nowMs));
  }
}
