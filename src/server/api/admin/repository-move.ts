/**
 * Ends a move of the snapshot repository when an operator asks for a snapshot. Automatic snapshots never do that, and a
 * location that is not a copy of the cluster's repository takes `AdoptRepository`.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { asPartitionId, type PartitionId } from '../../../lib/base/ids.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import { methods } from '../../../lib/proto/methods.js';
import { repositoryOfNode } from '../../../core/metadata/index.js';
import type { RepositoryAccess } from '../../../core/partition/index.js';
import { repositoryCreatedUnixMs, unlessUnusable } from '../../../core/snapshot/index.js';
import type { Manifest, PartitionArchive } from '../../../core/snapshot/index.js';
import { metadataPartition } from '../../cluster/index.js';
import type { CallContext } from '../common/context.js';
import type { Forwarding } from '../forwarding/forwarding.js';
import type { ClusterNodes } from './cluster-nodes.js';
import { pollMs, recordedWithinMs, type RepositoryMethods } from './repository-methods.js';
import type { SnapshotParts } from './snapshot-methods.js';

export interface RepositoryMoveParts extends SnapshotParts {
  readonly clock: Clock;
  readonly nodes: Pick<ClusterNodes, 'partitions'>;
  readonly forwarding: Pick<Forwarding, 'ofPartition'>;
  readonly adoption: Pick<RepositoryMethods, 'adopt'>;
}

/** A copy that was made during a snapshot may have its confirmation without its manifest. */
const manifestsMax = 4;

export class RepositoryMove {
  readonly #parts: RepositoryMoveParts;

  constructor(parts: RepositoryMoveParts) {
    this.#parts = parts;
  }

  /**
   * Adopts the repository that this node sees, if it is a copy of the pinned one. The copy may be incomplete, because a
   * snapshot fails while it lacks a tiered segment.
   *
   * @throws LogboomError REPOSITORY_MISMATCH if some node does not see the copy; as `AdoptRepository` does
   */
  async finish(partition: number, context: CallContext): Promise<void> {
    const { repository, forwarding, adoption } = this.#parts;
    const { signal } = context;
    const seenId = repository?.seenId ?? '';
    const pinnedId = repository?.pin?.repositoryId ?? '';
    if (repository === undefined || seenId === '' || pinnedId === '' || seenId === pinnedId) return;
    if (!(await this.#isCopyOf(pinnedId, repository, asPartitionId(partition), signal))) return;
    const isSeenByAll = (): boolean =>
      repository.pin?.records.every((repositoryId) => repositoryOfNode({ repositoryId }) === seenId) === true;
    if (!(await this.#becomesTrue(isSeenByAll, signal))) {
      throw new LogboomError(
        'REPOSITORY_MISMATCH',
        `${repository.location} is a copy of this cluster's snapshot repository, and not all nodes see it. Set ` +
          'snapshots.repository on every node to the same storage, restart them one after another, and try again',
        { facts: { repository: repository.location } },
      );
    }
    const { name, request, response } = methods.AdoptRepository;
    const local = async (): Promise<Buffer> => response.encode(await adoption.adopt({ allowEmpty: false }, context));
    const atLeader = forwarding.ofPartition({ name, isIdempotent: true }, metadataPartition, local);
    await atLeader(request.encode({}), { ...context, isForwarded: false });
    await this.#becomesTrue(() => repository.pin?.repositoryId === seenId, signal);
  }

  /**
   * A copy has snapshots that were written elsewhere. Any snapshot of this cluster is not enough: the location before an
   * earlier move has some, and so has a mount point to which an older release has written.
   */
  async #isCopyOf(
    pinnedId: string,
    repository: RepositoryAccess,
    asked: PartitionId,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { nodes, replicaOf } = this.#parts;
    const createdUnixMs = await repositoryCreatedUnixMs(repository.readable(asked).tools, signal);
    let isCopy = false;
    for (const id of new Set([asked, ...nodes.partitions.map((view) => view.id)])) {
      const archive = repository.readable(id);
      const names = [...(await archive.confirmations({ signal }))];
      const newest = await firstReadable(archive, names, signal);
      if (newest?.repositoryId === repository.seenId) return false;
      // Only a manifest with segments names its repository. Another one was copied if it is older than the id here.
      isCopy ||=
        newest?.repositoryId === pinnedId ||
        ((await firstReadable(archive, names.toReversed(), signal))?.createdUnixMs ?? Infinity) < createdUnixMs;
    }
    if (isCopy) return true;
    // A restored cluster has stored only its plan and the tiered segments.
    return replicaOf(asked).status.archivedManifest === '' && repository.readable(asked).hasRestorePlan(signal);
  }

  /** Waits for a change of the metadata to reach this node. */
  async #becomesTrue(condition: () => boolean, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#parts;
    const deadlineMs = clock.monotonicMs() + recordedWithinMs;
    while (!condition() && clock.monotonicMs() < deadlineMs) {
      await sleep(clock, pollMs, signal);
      signal.throwIfAborted();
    }
    return condition();
  }
}

async function firstReadable(
  archive: PartitionArchive,
  names: readonly string[],
  signal: AbortSignal,
): Promise<Manifest | undefined> {
  for (const name of names.slice(0, manifestsMax)) {
    const manifest = await archive.read(name, { signal }).catch(unlessUnusable);
    if (manifest !== undefined) return manifest;
  }
  return undefined;
}
