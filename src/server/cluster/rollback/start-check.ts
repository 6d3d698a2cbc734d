/**
 * Any start may be that of a backup or a clone. So a node notes where its logs ended, and asks the repository whether another
 * copy of the cluster has gone further. The note outlasts restarts until the repository has answered.
 */
import { orAborted } from '../../../lib/async/abort.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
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
  readonly #unchecked: Set<NodeReplica>;

  /** Construct it before the replicas get a message or a request. */
  constructor(parts: StartCheckParts) {
    this.#parts = parts;
    const { file, replicas, repository } = parts;
    const found = replicas.all.filter(({ replayed }) => replayed.to > 0);
    const ends = Object.fromEntries(found.map(({ partitionId, logEnd }) => [partitionId, logEnd]));
    this.#ends = { ...ends, ...file.content.unchecked };
    this.#unchecked = new Set(repository === undefined ? [] : found);
    if (!this.hasPassed) file.change({ unchecked: this.#ends });
    else if (file.content.unchecked !== undefined) file.change({ unchecked: undefined });
  }

  /** Whether the repository has shown no other history, or there is nothing to ask it. */
  get hasPassed(): boolean {
    return this.#unchecked.size === 0;
  }

  /** Returns undefined for a partition that the disk did not have. */
  endOf(partitionId: PartitionId): LogEnd | undefined {
    return this.#ends[partitionId];
  }

  /** Checks the replicas that know a leader, which the others would have to wait for. `repository.divergence` has the result. */
  async step(signal: AbortSignal): Promise<void> {
    if (this.hasPassed || (await this.#usableRepository(signal)) === undefined) return;
    const { all } = this.#parts.replicas;
    for (const replica of this.#unchecked)
      if (!all.includes(replica) || replica.stopped !== undefined) await this.#pass(replica);
    const led = [...this.#unchecked].filter(({ leader }) => leader !== 0);
    await inParallel(led, { width: readsMax, signal }, (replica) => this.check(replica, signal));
  }

  /** Checks one replica, unless it has passed. It waits for no other, because the check of a lagging follower takes long. */
  async check(replica: NodeReplica, signal: AbortSignal): Promise<void> {
    if (!this.#unchecked.has(replica)) return;
    const repository = await this.#usableRepository(signal);
    if (repository === undefined || !this.#unchecked.has(replica)) return;
    try {
      await replica.verifyHistory(repository.archive(replica.partitionId), signal);
    } catch (error) {
      if (isLogboomError(error)) return;
      throw error;
    }
    await this.#pass(replica);
  }

  async #usableRepository(signal: AbortSignal): Promise<RepositoryAccess | undefined> {
    const { file, repository, tableKnown } = this.#parts;
    await file.save();
    await orAborted(Promise.all([tableKnown, repository?.firstCheck]), signal);
    return repository?.problem === '' ? repository : undefined;
  }

  async #pass(replica: NodeReplica): Promise<void> {
    const { file } = this.#parts;
    if (!this.#unchecked.delete(replica) || !this.hasPassed) return;
    file.change({ unchecked: undefined });
    await file.save();
  }
}
