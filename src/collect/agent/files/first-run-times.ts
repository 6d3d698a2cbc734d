/**
 * Keeps the time of each pipeline's first run in `first-runs.json`. The server has it too, but only once the pipeline
 * has reached it. Without the time, a restart before that would take the files that were rotated meanwhile for history.
 */
import type { StateFiles } from '../common/state-files.js';

const fileName = 'first-runs.json';

export class FirstRunTimes {
  readonly #files: StateFiles | undefined;
  #times: Map<string, number> | undefined;

  /** Calls must not overlap. */
  constructor(files: StateFiles | undefined) {
    this.#files = files;
  }

  /** Returns the time of an earlier run, if there was one. Otherwise it notes `nowMs` for the next. */
  async earlier(key: string, nowMs: number): Promise<number | undefined> {
    const times = await this.#load();
    const earlierMs = times.get(key);
    if (earlierMs === undefined) await this.#save(times.set(key, nowMs));
    return earlierMs;
  }

  async forget(key: string): Promise<void> {
    const times = await this.#load();
    if (times.delete(key)) await this.#save(times);
  }

  async #load(): Promise<Map<string, number>> {
    try {
      return (this.#times ??= new Map(JSON.parse((await this.#files?.read(fileName)) ?? '[]') as [string, number][]));
    } catch {
      // The server's copy takes the place of a damaged file.
      return (this.#times = new Map());
    }
  }

  async #save(times: ReadonlyMap<string, number>): Promise<void> {
    // A full disk must not stop collection, and the copy of the checkpoints reports it.
    await this.#files?.replace(fileName, `${JSON.stringify([...times])}\n`).catch(() => {});
  }
}
