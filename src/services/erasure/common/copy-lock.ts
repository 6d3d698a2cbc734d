/**
 * Keeps erasures and the writes of recoveries apart, on the node that coordinates both. A recovered batch is therefore either
 * stored before an erasure begins to search, or not stored without the knowledge of that erasure. An append can outlast
 * this node's leadership, so a recovery looks for erasures once more at its end.
 */
import { BackgroundJobs } from '../../../lib/async/background-jobs.js';
import { invalidField, LogboomError, type ErrorFacts } from '../../../lib/base/errors.js';
import { LruCache } from '../../../lib/base/lru-cache.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import { limits } from './limits.js';
import { erasuresOf, isOpen, positionsOf, type Entries, type ErasureTable, type StoredErasure } from './table.js';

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

  /** @param work gets the listed erasures, and must be brief @throws LogboomError ERASURE_PENDING */
  async copying<Result>(
    topics: readonly string[],
    signal: AbortSignal,
    work: (erasures: readonly StoredErasure[]) => Promise<Result> | Result,
  ): Promise<Result> {
    if (this.#searches > 0) throw underWay('an erasure or a purge is looking for its records', {});
    const copy = this.#table.read(signal).then(({ entries }) => {
      const erasures = erasuresOf(entries);
      const open = erasures.find((erasure) => isOpen(erasure) && concerns(erasure, entries, topics));
      if (open !== undefined)
        throw underWay(`erasure ${open.id} is removing records of the topic`, { erasure: open.id });
      return work(erasures);
    });
    return this.#copies.track(copy);
  }
}

/** Until such an erasure is done, snapshots may have records of these topics that it has removed. */
function concerns(erasure: StoredErasure, entries: Entries, topics: readonly string[]): boolean {
  if (erasure.topics.length >= limits.listedTopicsMax) return true;
  if (erasure.topics.some(({ topic }) => topics.includes(topic))) return true;
  return positionsOf(entries, erasure).some(({ stream }) => topics.includes(topicOfStream(stream)));
}

const underWay = (cause: string, facts: ErrorFacts): LogboomError =>
  new LogboomError('ERASURE_PENDING', `${cause}, and nothing is recovered meanwhile`, { facts });
