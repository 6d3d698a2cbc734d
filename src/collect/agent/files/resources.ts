import type fs from 'node:fs';
import { noLogger } from '../../../lib/base/ports/logger.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { FileSystem } from '../../tailer/file-system.js';
import { defaultOpenFilesMax, Descriptors } from './descriptors.js';
import { Directories } from './directories.js';
import { DirectoryWatcher } from './watcher.js';

const defaultTimings = {
  /** Between two looks at a file that no event announces, while there are few files. */
  pollMs: 1000,
  /** Between two full searches of the globs, while there are few directories and all are watched. */
  searchMs: 10_000,
  /** Events of a log are gathered for this long after a look at it. */
  gatherMs: 50,
  /** A rotated or deleted file is followed until it has been quiet for this long. */
  lingerMs: 30_000,
  /** How long a copy of a live file, under a name that another pipeline has, waits for `copytruncate` to truncate. */
  copyMs: 5000,
  /** How long the end of a rotated file waits for its line feed, and that of a live file. */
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
  /** Its changes are not announced by events. */
  readonly isUnwatched: boolean;
  poll(): Promise<void>;
}

/** A poll takes some 200 µs of processor time. With these gaps between two polls, many files cost no more than few. */
const pollGapMs = { watched: 40, unwatched: 5 };
/** All logs are asked whether they are watched, at an interval of this much for each log. */
const askGapMs = 5;
/** Each reader holds a chunk of its file. */
const readersMax = 16;

/** What all files of an agent share. */
export class FileResources {
  readonly timings: FileTimings;
  readonly watcher: DirectoryWatcher;
  readonly descriptors: Descriptors;
  readonly #directories = new WeakMap<FileSystem, Directories>();
  /** In the order of their turns, with the time of the last poll; Infinity during one. */
  readonly #polled = new Map<Polled, number>();
  #turnsDue = 0;
  /** Those that are polled out of turn too. */
  #unwatched: Polled[] = [];
  #askedAtMs = -Infinity;
  /** With the time of their last turns, oldest first. */
  readonly #readers = { plain: new Map<() => void, number>(), archive: new Map<() => void, number>() };
  #timer: NodeJS.Timeout | undefined;

  constructor({ openFilesMax, logger = noLogger, timings, watch }: FileResourcesOptions = {}) {
    this.timings = { ...defaultTimings, ...timings };
    this.watcher = new DirectoryWatcher(logger, watch);
    this.descriptors = new Descriptors(openFilesMax ?? defaultOpenFilesMax());
  }

  /** How many logs are followed. */
  get logs(): number {
    return this.#polled.size;
  }

  directoriesOf(files: FileSystem): Directories {
    const directories = this.#directories.get(files) ?? new Directories(files);
    this.#directories.set(files, directories);
    return directories;
  }

  startPolling(polled: Polled): void {
    // Logs that begin together are not polled together.
    this.#polled.set(polled, performance.now() - this.#polled.size * pollGapMs.unwatched);
    this.#timer ??= setInterval(() => this.#pollDue(), this.timings.pollMs / 2).unref();
  }

  stopPolling(polled: Polled): void {
    this.#polled.delete(polled);
  }

  /**
   * A reader stays in the middle of its file between two turns. If many do, the oldest is told to `forget` its chunk. In an archive
   * it would have to decompress all again to get back there, so the newest gives way instead, unless the oldest is stuck.
   *
   * @param kind undefined when there is no reader to keep
   * @returns false when the caller must wait, and ask again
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

  /** It touches only the logs that are due: merely to visit a thousand twice a second would take 0.5 % of a core. */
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
    this.#turnsDue += (size * pollMs) / 2 / Math.max(pollMs, size * pollGapMs.watched);
    for (const [polled, atMs] of this.#polled) {
      if (this.#turnsDue < 1) break;
      this.#turnsDue -= 1;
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
