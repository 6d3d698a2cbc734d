import { type OrderedStore, StoreFailure } from './common/ordered-store.js';
import { endOfKeys, startOfKeys } from './common/sealed-values.js';
import type { PurgeStage } from './common/types.js';
import type { PhysicalDeletions } from './records/physical-deletions.js';
import type { RecordsStore } from './records/records-store.js';

export interface StorePurgeParts {
  readonly records: RecordsStore;
  readonly index: OrderedStore;
  readonly deletions: PhysicalDeletions;
  /** Rejects if the store has failed or is closed. */
  readonly flush: () => Promise<unknown>;
  /** Runs the work directly after a flush, while nothing is written to the index. */
  readonly whileFlushed: (work: () => Promise<void>) => Promise<void>;
}

/** Removes physically deleted values from the files of a state store. */
export class StorePurge {
  readonly #parts: StorePurgeParts;
  /**
   * The number of index keys deleted since the last purge. A non-empty store starts at 1, because an earlier instance
   * may have deleted some.
   */
  #deletedKeys: number;

  constructor(parts: StorePurgeParts, { isEmpty }: { readonly isEmpty: boolean }) {
    this.#parts = parts;
    this.#deletedKeys = isEmpty ? 0 : 1;
  }

  deleted(keys: number): void {
    this.#deletedKeys += keys;
  }

  /** Calls must not overlap. */
  async run(onStage: (stage: PurgeStage) => void): Promise<void> {
    const { records, deletions, flush } = this.#parts;
    const newest = deletions.newest;
    const deletedKeys = this.#deletedKeys;
    onStage('rewriting');
    await flush();
    while (newest !== undefined && deletions.has(newest)) {
      await deletions.sweep();
      await flush();
    }
    await records.purge(onStage);
    // The snapshots that could see these keys have ended, because each has a snapshot of the records too.
    if (deletedKeys > 0) await this.#purgeIndex();
    this.#deletedKeys -= deletedKeys;
  }

  async #purgeIndex(): Promise<void> {
    const { index, records } = this.#parts;
    const steps = await this.#whileFlushed(async () =>
      index.planPurge?.([{ from: startOfKeys, to: endOfKeys }], records.space),
    );
    for (const step of steps ?? []) await this.#whileFlushed(step);
  }

  /** Only a failure of the database ends the store. Any other, such as a lack of space, fails just the purge. */
  async #whileFlushed<Result>(work: () => Promise<Result>): Promise<Result> {
    let outcome: Promise<Result> | undefined;
    await this.#parts.whileFlushed(async () => {
      outcome = work();
      await outcome.catch((error: unknown) => {
        if (error instanceof StoreFailure) throw error;
      });
    });
    return outcome as Promise<Result>;
  }
}
