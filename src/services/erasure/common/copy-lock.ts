/**
 * Keeps erasures and the appends of recoveries apart, on the node that coordinates both. A recovered batch is therefore either
 * stored before an erasure begins to search, or not stored without the knowledge of that erasure. An append can outlast
 * this node's leadership, so a recovery looks for erasures once more at its end.
 */
import { BackgroundJobs } from '../../../lib/async/background-jobs.js';
import { invalidField, LogboomError } from '../../../lib/base/errors.js';
import { LruCache } from '../../../lib/base/lru-cache.js';
import { erasuresOf, isOpen, type ErasureTable, type StoredErasure } from './table.js';

export class CopyLock {
  readonly #table: Pick<ErasureTable, 'read'>;
  readonly #copies = new BackgroundJobs();
  /** An erasure is stored only after its search, so the table does not show these. */
  #searches = 0;
  #finishedRecoveries = 0;
  /** The number of finished recoveries when each recent dry run began, by its scope token. */
  readonly #previews = new LruCache<number>(2 ** 22);

  constructor(table: Pick<ErasureTable, 'read'>) {
    this.#table = table;
  }

  noteFinishedRecovery(): void {
    this.#finishedRecoveries += 1;
  }

  async previewing<Result extends { readonly scopeToken?: string | undefined }>(
    work: () => Promise<Result>,
  ): Promise<Result> {
    const finished = this.#finishedRecoveries;
    const result = await work();
    if (result.scopeToken) this.#previews.set(result.scopeToken, finished, 64);
    return result;
  }

  /** A scope leaves out later copies. A recovery that still runs stops and says so, but one that has finished would tell nobody. */
  async erasing<Result>(scopeToken: string, work: () => Promise<Result>): Promise<Result> {
    this.#searches += 1;
    try {
      await this.#copies.settled();
      if ((this.#previews.get(scopeToken) ?? Infinity) < this.#finishedRecoveries) {
        const message = 'Nothing was erased, because a topic was recovered since the matches were counted. Ask again.';
        throw invalidField('scope_token', message);
      }
      return await work();
    } finally {
      this.#searches -= 1;
    }
  }

  /** @param work gets the finished erasures, and must be brief @throws LogboomError ERASURE_PENDING */
  async copying<Result>(
    signal: AbortSignal,
    work: (erasures: readonly StoredErasure[]) => Promise<Result> | Result,
  ): Promise<Result> {
    if (this.#searches > 0) throw underWay();
    const copy = this.#table.read(signal).then(({ entries }) => {
      const erasures = erasuresOf(entries);
      if (erasures.some(isOpen)) throw underWay();
      return work(erasures);
    });
    return this.#copies.track(copy);
  }
}

const underWay = (): LogboomError =>
  new LogboomError('ERASURE_PENDING', 'an erasure or a purge is under way, and no records are recovered meanwhile');
