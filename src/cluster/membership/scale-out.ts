/**
 * What a node that was alone does before it takes a second one: a log that was trimmed to what the node itself had persisted tells
 * a new replica nothing of what is gone. So trimming to the persisted LSN is off from the moment a node asks to join. With a
 * repository, that node waits until each partition has an archived snapshot from which its log goes on. Without one it is let in at
 * once, and its replicas begin with the state that the leader streams to them (snapshot-sender.ts).
 *
 * Whoever is killed on the way, what was given to a new replica has its sequel in the log: that state is of an LSN behind the entry by
 * which the replica came into its group, and a log is trimmed to the persisted LSN by a replica alone in its group only. One that begins
 * anew at an older state, where it is alone still, has persisted nothing behind that entry.
 */
import { isLogboomError } from '../../base/errors.js';
import type { PartitionId } from '../../base/ids.js';
import type { Clock } from '../../base/ports/clock.js';
import type { Logger } from '../../base/ports/logger.js';
import type { ClusterView } from '../common/cluster-view.js';

/** After that long without a node that asks, the node is alone as before. A node that waits asks every second. */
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
  readonly #underWay = new Set<PartitionId>();
  #askedAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ScaleOutParts) {
    this.#parts = parts;
  }

  /** Whether a second node is to be counted on already. */
  get hasBegun(): boolean {
    return this.#parts.clock.monotonicMs() - this.#askedAtMs < askedMs;
  }

  /** The number of nodes, with one that is about to join a single node. Before there is a table, a second one is assumed. */
  get nodesKnown(): number {
    const known = this.#parts.view.presentNodes?.length ?? 2;
    return Math.max(known, this.hasBegun ? 2 : 1);
  }

  /** A node that is in the table holds the log by being there, and no longer once it is removed. */
  onTable(): void {
    if (!this.#parts.view.isSingleNode) this.#askedAtMs = Number.NEGATIVE_INFINITY;
  }

  /** What a second node has to wait for; undefined: nothing. Begins what has to be done. */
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
    if (this.#underWay.has(partitionId)) return;
    this.#underWay.add(partitionId);
    void replica
      .snapshot()
      .catch((error: unknown) => {
        if (!isLogboomError(error)) throw error;
        this.#parts.logger.warn('snapshot for the joining node failed; retrying', {
          partition: partitionId,
          error,
        });
      })
      .finally(() => this.#underWay.delete(partitionId));
  }
}

/** By where the log begins, not by the trim point that is reported: a trim counts from the moment that it is asked for. */
function lacksSnapshot({ status }: ScaleOutReplica): boolean {
  const trimmedTo = status.firstLsn - 1;
  return trimmedTo > 0 && (status.archivedLsn ?? 0) < trimmedTo;
}
