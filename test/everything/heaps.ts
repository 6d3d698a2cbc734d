/** What the threads of a process hold on to, as collect-garbage.cjs reports it. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { temporaryDirectory } from '../integration/support/temporary-directory.js';

export class Heaps {
  readonly #directory = temporaryDirectory();
  readonly #everyMs: number;

  constructor(everyMs = 20_000) {
    this.#everyMs = everyMs;
  }

  /** The process needs these variables. */
  get environment(): Readonly<Record<string, string>> {
    return {
      NODE_OPTIONS: `--require ${JSON.stringify(path.join(import.meta.dirname, 'collect-garbage.cjs'))}`,
      HEAPS_DIRECTORY: this.#directory,
      HEAPS_EVERY_MS: String(this.#everyMs),
      // Each of glibc's arenas keeps its own peak, and half an hour is too short for all of them to reach it.
      MALLOC_ARENA_MAX: '2',
    };
  }

  /** @throws ENOENT before the first report */
  get mainBytes(): number {
    return Number(readFileSync(path.join(this.#directory, '0'), 'utf8'));
  }

  /** A thread that has ended leaves its file behind. */
  get workerBytes(): number {
    const sinceMs = Date.now() - Math.max(60_000, 3 * this.#everyMs);
    return readdirSync(this.#directory)
      .filter((name) => /^[1-9]\d*$/.test(name))
      .map((name) => path.join(this.#directory, name))
      .filter((file) => statSync(file).mtimeMs > sinceMs)
      .reduce((sum, file) => sum + Number(readFileSync(file, 'utf8')), 0);
  }
}
