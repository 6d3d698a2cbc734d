/** The methods of ClusterService that change where the cluster keeps its snapshots. They run on the metadata leader. */
import { orAborted } from '../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { fourthFeatureLevel, requireFeatureLevel } from '../../../lib/base/feature-level.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { forksSetting, historiesOf, presentNodes, repositoryOfNode } from '../../../core/metadata/index.js';
import { noRepository, type RepositoryAccess } from '../../../core/partition/index.js';
import { metadataPartition } from '../../cluster/index.js';
import type { MembershipAdmin } from '../../cluster/for-admin.js';
import type { CallContext } from '../common/context.js';

export interface RepositoryMethodsParts {
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'random'>;
  readonly membership: Pick<MembershipAdmin, 'state' | 'propose' | 'beforeFork'>;
  /** The repository is undefined if none is configured. */
  readonly repository: RepositoryAccess | undefined;
}

/** A node records the repository that it sees within about a second of its start. */
export const recordedWithinMs = 5000;
export const pollMs = 100;

export class RepositoryMethods {
  readonly #parts: RepositoryMethodsParts;

  constructor(parts: RepositoryMethodsParts) {
    this.#parts = parts;
  }

  /** @throws LogboomError REPOSITORY_MISMATCH, REPOSITORY_UNAVAILABLE, REPOSITORY_NOT_CONFIGURED */
  async adopt(
    { allowEmpty }: messages.AdoptRepositoryRequest,
    { signal }: Pick<CallContext, 'signal'>,
  ): Promise<messages.AdoptRepositoryResponse> {
    const { environment, membership, repository } = this.#parts;
    if (repository === undefined) throw noRepository(metadataPartition);
    await orAborted(repository.firstCheck, signal);
    const archive = repository.readable(metadataPartition);
    const repositoryId = repository.seenId;
    await archive.requireSameRepository({ signal });
    if (repositoryId === membership.state().repositoryId) return { repositoryId, previousRepositoryId: repositoryId };
    if (!allowEmpty) await this.#requireSnapshots(repository, signal);
    await this.#requireMajority(repository.location, repositoryId, signal);
    const previousRepositoryId = membership.state().repositoryId;
    await membership.propose({ type: 'set-repository', repositoryId, expectedRepositoryId: previousRepositoryId });
    environment.logger.info('snapshot repository adopted', { repository: repositoryId, before: previousRepositoryId });
    return { repositoryId, previousRepositoryId };
  }

  /** @throws LogboomError FEATURE_LEVEL_UNSUPPORTED, REPOSITORY_MISMATCH, REPOSITORY_UNAVAILABLE, REPOSITORY_NOT_CONFIGURED */
  async fork({ signal }: Pick<CallContext, 'signal'>): Promise<messages.ForkHistoryResponse> {
    const { environment, membership, repository } = this.#parts;
    if (repository === undefined) throw noRepository(metadataPartition);
    const state = membership.state();
    requireFeatureLevel('a fork', fourthFeatureLevel, state.featureLevel);
    await orAborted(repository.firstCheck, signal);
    if (!(await this.#isForking(repository, signal))) {
      await orAborted(membership.beforeFork(), signal);
      const forkId = environment.random.nextUint32().toString(16).padStart(8, '0');
      const expectedVersion = state.settings.get(forksSetting)?.version ?? 0;
      await membership.propose({ type: 'fork-history', forkId, expectedVersion });
      environment.logger.info('history forked', { history: historiesOf(membership.state())[0] ?? '' });
    }
    const [history = '', previousHistory = ''] = historiesOf(membership.state());
    return { history, previousHistory };
  }

  /** Whether a partition has no snapshot in the last fork yet. Repeating an interrupted command then continues that fork. */
  async #isForking(repository: RepositoryAccess, signal: AbortSignal): Promise<boolean> {
    const state = this.#parts.membership.state();
    try {
      for (const id of state.partitions.keys()) {
        if (id !== metadataPartition && (await repository.archive(id).claims.confirmedLsn({ signal })) === 0)
          return state.settings.has(forksSetting);
      }
    } catch (error) {
      if (!isLogboomError(error, 'HISTORY_DIVERGED')) throw error;
    }
    return false;
  }

  /** An empty directory is far more often a missing mount than a new beginning. */
  async #requireSnapshots(repository: RepositoryAccess, signal: AbortSignal): Promise<void> {
    // A restored cluster has stored only its plan and the tiered segments.
    if (await repository.readable(metadataPartition).hasRestorePlan(signal)) return;
    for (const id of this.#parts.membership.state().partitions.keys())
      if ((await repository.readable(id).confirmations({ signal })).size > 0) return;
    throw new LogboomError(
      'REPOSITORY_MISMATCH',
      `${repository.location} has no snapshot of this cluster. Mount or copy the old repository first. If that is lost, or ` +
        'you need neither its snapshots nor the history that has left the disks, add --allow-empty',
      { facts: { repository: repository.location } },
    );
  }

  /** A majority suffices, so that a cluster can replace a lost repository while a node is down. */
  async #requireMajority(location: string, repositoryId: string, signal: AbortSignal): Promise<void> {
    const { environment, membership } = this.#parts;
    const deadlineMs = environment.clock.monotonicMs() + recordedWithinMs;
    for (;;) {
      const nodes = presentNodes(membership.state());
      const others = nodes.filter((node) => repositoryOfNode(node) !== repositoryId).map(({ name }) => name);
      if (2 * others.length < nodes.length) return;
      if (environment.clock.monotonicMs() >= deadlineMs) {
        throw new LogboomError(
          'REPOSITORY_MISMATCH',
          `the repository ${repositoryId} in ${location} is not seen by ${others.join(', ')}. Set snapshots.repository on ` +
            'every node to the same storage, restart them one after another, and try again',
          { facts: { repository: location } },
        );
      }
      await sleep(environment.clock, pollMs, signal);
      signal.throwIfAborted();
    }
  }
}
