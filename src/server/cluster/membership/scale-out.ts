/**
 * Prepares a single node for a second one. A single node may trim its log to its persisted LSN, so a new replica cannot
 * catch up from the log alone. That trimming stops as soon as a node asks to join. With a repository, the new node
 * waits until every trimmed partition has an archived snapshot from which the log continues. Without one, it joins at
 * once, and its replicas get their state from the leader (snapshot-sender.ts).
 *
 * Whichever node crashes meanwhile, the log still has the entries that follow the state sent to a new replica. That
 * state's LSN is past the entry that added the replica to the group, and only the sole member of a group trims to its
 * persisted LSN. A replica that restarts from an older state, in which it is still the sole member, has persisted
 * nothing past that entry, and so cannot trim past it.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { ClusterView } from '../common/cluster-view.js';

/** After this long without a join request, the node acts as a single node again. A waiting node asks every second. */
const askedMs = 60_000;

export interface ScaleOutReplica {
  readonly partitionId: PartitionId;
  readonly status: {
    readonly firstLsn: number;
    readonly archivedLsn?: number | undefined;
    /** Why the last snapshot failed; empty when it did not. */
    readonly snapshotFailure: string;
  };
  snapshot(): Promise<unknown>;
}

export interface ScaleOutParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly replicas: { readonly all: readonly ScaleOutReplica[] };
  readonly hasRepository: boolean;
  readonly view: Pick<ClusterView, 'presentNodes' | 'isSingleNode'>;
}

export class ScaleOut {
  readonly #parts: ScaleOutParts;
  readonly #snapshotsInProgress = new Set<PartitionId>();
  #askedAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ScaleOutParts) {
    this.#parts = parts;
  }

  /** Whether a second node has recently asked to join. */
  get hasBegun(): boolean {
    return this.#parts.clock.monotonicMs() - this.#askedAtMs < askedMs;
  }

  /** The number of nodes, including one that is about to join a single node. The count is 2 until there is a table. */
  get nodesKnown(): number {
    const known = this.#parts.view.presentNodes?.length ?? 2;
    return Math.max(known, this.hasBegun ? 2 : 1);
  }

  /**
   * Once the second node is in the table, its entry holds back trimming. Forget its request, so that removing the node
   * releases the log.
   */
  onTable(): void {
    if (!this.#parts.view.isSingleNode) this.#askedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Returns the reason why a second node must wait, or undefined if it can join. Starts any snapshots that are needed. */
  prepare(): string | undefined {
    const { replicas, view, hasRepository, clock } = this.#parts;
    if (!view.isSingleNode) return undefined;
    this.#askedAtMs = clock.monotonicMs();
    if (!hasRepository) return undefined;
    const all = replicas.all;
    const missing = all.filter(lacksSnapshot);
    if (missing.length === 0) return undefined;
    for (const replica of missing) this.#archive(replica);
    const failure = missing.map(({ status }) => status.snapshotFailure).find((text) => text !== '');
    return (
      `the existing single node has trimmed its Raft log and must take snapshots first; ${missing.length} of ` +
      `${all.length} partitions still need one${failure === undefined ? '' : `; the last one failed: ${failure}`}`
    );
  }

  #archive(replica: ScaleOutReplica): void {
    const { partitionId } = replica;
    if (this.#snapshotsInProgress.has(partitionId)) return;
    this.#snapshotsInProgress.add(partitionId);
    void replica
      .snapshot()
      .catch((error: unknown) => {
        if (!isLogboomError(error)) throw error;
        this.#parts.logger.warn('snapshot for the joining node failed; retrying', {
          partition: partitionId,
          error,
        });
      })
      .finally(() => this.#snapshotsInProgress.delete(partitionId));
  }
}

/** Uses the log's first LSN rather than the reported trim point, because a trim counts as soon as it is requested. */
function lacksSnapshot({ status }: ScaleOutReplica): boolean {
  const trimmedTo = status.firstLsn - 1;
  return trimmedTo > 0 && (status.archivedLsn ?? 0) < trimmedTo;
}
