/**
 * Any start may be that of a backup or a clone. So a node notes where its logs ended, and asks the repository whether another
 * copy of the cluster has gone further. The note outlasts restarts until the repository has answered.
 */
import { orAborted } from '../../../lib/async/abort.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { LogEnd, RepositoryAccess } from '../../../core/partition/index.js';
import type { LocalReplicas } from '../common/local-replicas.js';
import type { NodeReplica } from '../common/replicas.js';
import type { LogEnds, MarksFile } from './marks-file.js';

const readsMax = 8;

export interface StartCheckParts {
  readonly file: MarksFile;
  readonly replicas: Pick<LocalReplicas, 'all'>;
  readonly repository: RepositoryAccess | undefined;
  readonly tableKnown: Promise<void>;
}

export class StartCheck {
  readonly #parts: StartCheckParts;
  readonly #ends: LogEnds;
  readonly #checking = new Semaphore(1);
  #unchecked: readonly NodeReplica[] = [];

  /** Construct it before the replicas get a message or a request. */
  constructor(parts: StartCheckParts) {
    this.#parts = parts;
    const { file, replicas, repository } = parts;
    const found = replicas.all.filter(({ replayed }) => replayed.to > 0);
    const ends = Object.fromEntries(found.map(({ partitionId, logEnd }) => [partitionId, logEnd]));
    this.#ends = { ...ends, ...file.content.unchecked };
    if (repository !== undefined) this.#unchecked = found;
    if (!this.hasPassed) file.change({ unchecked: this.#ends });
    else if (file.content.unchecked !== undefined) file.change({ unchecked: undefined });
  }

  /** Whether the repository has shown no other history, or there is nothing to ask it. */
  get hasPassed(): boolean {
    return this.#unchecked.length === 0;
  }

  /** Returns undefined for a partition that the disk did not have. */
  endOf(partitionId: PartitionId): LogEnd | undefined {
    return this.#ends[partitionId];
  }

  /** Checks the replicas that know a leader, which the others would have to wait for. `repository.divergence` has the result. */
  async step(signal: AbortSignal): Promise<void> {
    const { file, replicas, repository, tableKnown } = this.#parts;
    if (repository === undefined || this.hasPassed) return;
    await file.save();
    await orAborted(Promise.all([tableKnown, repository.firstCheck]), signal);
    const release = await this.#checking.acquire(1, signal);
    try {
      if (repository.problem !== '' || this.hasPassed) return;
      const left = new Set(this.#unchecked.filter((each) => replicas.all.includes(each) && each.stopped === undefined));
      const led = [...left].filter(({ leader }) => leader !== 0);
      await inParallel(led, { width: readsMax, signal }, async (replica) => {
        try {
          await replica.verifyHistory(repository.archive(replica.partitionId), signal);
          left.delete(replica);
        } catch (error) {
          if (!isLogboomError(error)) throw error;
        }
      });
      this.#unchecked = [...left];
      if (left.size > 0) return;
      file.change({ unchecked: undefined });
      await file.save();
    } finally {
      release();
    }
  }
}
