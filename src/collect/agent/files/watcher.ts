import fs from 'node:fs';
import path from 'node:path';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { decodePath, encodePath } from '../../tailer/common/file-names.js';
import { isAbsence, liveNamesOf } from '../../tailer/common/paths.js';

/**
 * @param name undefined if anything in the directory may have changed
 * @param isWrite whether the name still refers to the same file
 */
export type WatchListener = (name: string | undefined, isWrite: boolean) => void;

export interface WatchHandle {
  /** False while the directory is absent, or the system has no watch left. The caller must then poll. */
  readonly isActive: boolean;
  /** Restarts the watch on whichever directory is now at the path. */
  renew(): void;
  close(): void;
}

interface Watched {
  readonly path: string;
  /** The listeners by live name. Those under undefined receive the events of all names. */
  readonly listeners: Map<string | undefined, Set<WatchListener>>;
  watcher: fs.FSWatcher | undefined;
  pause: NodeJS.Timeout | undefined;
  events: number;
  countedSinceMs: number;
}

/**
 * The system reports every write, which costs more than reading the line. So a directory with more events than this in
 * one period is not watched during the next, unless it has so many files that scanning them all would cost more.
 */
const flood = { events: 50, periodMs: 100, namesMax: 16 };

/**
 * This is a class because an object literal with a getter takes several times the memory, for each of thousands of
 * logs.
 */
class DirectoryWatch implements WatchHandle {
  readonly renew: () => void;
  readonly close: () => void;
  readonly #watched: Watched;

  constructor(watched: Watched, renew: () => void, close: () => void) {
    this.#watched = watched;
    this.renew = renew;
    this.close = close;
  }

  get isActive(): boolean {
    return this.#watched.watcher !== undefined || this.#watched.pause !== undefined;
  }
}

/** Shares one watch per directory among all its listeners. Events can be lost, so listeners must also poll. */
export class DirectoryWatcher {
  readonly #watched = new Map<string, Watched>();
  readonly #logger: Logger;
  readonly #watch: typeof fs.watch;
  #hasWarned = false;

  constructor(logger: Logger, watch = fs.watch) {
    this.#logger = logger;
    this.#watch = watch;
  }

  /** @param liveName limits the events to this name and its rotated names */
  watch(directory: string, liveName: string | undefined, listener: WatchListener): WatchHandle {
    const watched: Watched = this.#watched.get(directory) ?? {
      path: directory,
      listeners: new Map(),
      watcher: undefined,
      pause: undefined,
      events: 0,
      countedSinceMs: 0,
    };
    this.#watched.set(directory, watched);
    const listeners = watched.listeners.get(liveName) ?? new Set();
    const own: WatchListener = (name, isWrite) => listener(name, isWrite);
    watched.listeners.set(liveName, listeners.add(own));
    if (!watched.watcher) this.#start(watched);
    return new DirectoryWatch(
      watched,
      () => void (listeners.has(own) && this.#start(watched)),
      () => {
        if (!listeners.delete(own)) return;
        if (listeners.size === 0) watched.listeners.delete(liveName);
        if (watched.listeners.size === 0) this.#drop(watched);
      },
    );
  }

  close(): void {
    for (const watched of this.#watched.values()) this.#drop(watched);
  }

  #drop(watched: Watched): void {
    stop(watched);
    clearTimeout(watched.pause);
    this.#watched.delete(watched.path);
  }

  #start(watched: Watched): void {
    if (watched.pause) return;
    const former = watched.watcher;
    watched.watcher = undefined;
    try {
      watched.watcher = this.#watch(encodePath(watched.path), 'latin1', (type, name) =>
        this.#onEvent(watched, name && decodePath(name), type === 'change'),
      );
      watched.watcher.on('error', () => {
        stop(watched);
        notifyAll(watched);
      });
    } catch (error) {
      // The code that lists the directory reports missing permissions.
      if (isAbsence(error) || (error as NodeJS.ErrnoException).code === 'EACCES' || this.#hasWarned) return;
      this.#hasWarned = true;
      this.#logger.warn(
        'A directory cannot be watched and is polled instead. On Linux, see fs.inotify.max_user_watches and max_user_instances',
        { directory: watched.path, cause: (error as Error).message },
      );
    } finally {
      former?.close();
    }
  }

  #onEvent(watched: Watched, name: string | null, isWrite: boolean): void {
    // An event of the directory itself comes under its own name.
    if (name === null || (!isWrite && name === path.basename(watched.path))) {
      this.#start(watched);
      return notifyAll(watched);
    }
    const { listeners } = watched;
    const isLiveWrite = isWrite && listeners.has(name);
    for (const key of isLiveWrite ? [undefined, name] : [undefined, name, ...liveNamesOf(name)])
      for (const listener of listeners.get(key) ?? []) listener(name, isWrite);
    if (isWrite && listeners.size <= flood.namesMax) this.#count(watched);
  }

  #count(watched: Watched): void {
    const nowMs = performance.now();
    if (nowMs - watched.countedSinceMs > flood.periodMs) [watched.countedSinceMs, watched.events] = [nowMs, 0];
    if (++watched.events <= flood.events || !watched.watcher) return;
    stop(watched);
    watched.pause = setTimeout(() => {
      watched.pause = undefined;
      this.#start(watched);
      notifyAll(watched);
    }, flood.periodMs);
    // Reads during the pause must not rely on events.
    notifyAll(watched);
  }
}

function stop(watched: Watched): void {
  watched.watcher?.close();
  watched.watcher = undefined;
}

function notifyAll({ listeners }: Watched): void {
  for (const group of listeners.values()) for (const listener of group) listener(undefined, false);
}
