/** What the replicas of a group have said about checkpoints, as their leader keeps it. */
import { asLsn, type Lsn, type ReplicaId } from '../../base/ids.js';
import type { StateHash } from '../../state-store/types.js';
import type { CheckpointReport } from './checkpoint-messages.js';

/**
 * Of each replica: several checkpoints are asked about at a time: one to be archived, the one that was archived last, one at which
 * states are compared; and none, when the question is how far others have applied.
 */
const checkpointsMax = 6;

/** The newest reports of each replica: bounded by the size of the group. */
export class CheckpointReports {
  readonly #heard = new Map<ReplicaId, Map<Lsn, { readonly report: CheckpointReport; readonly atMs: number }>>();

  /** @param atMs now, monotonic */
  add(replica: ReplicaId, report: CheckpointReport, atMs: number): void {
    const heard = this.#heard.get(replica) ?? new Map<never, never>();
    // To the end: what was heard of last is kept.
    heard.delete(report.lsn);
    heard.set(report.lsn, { report, atMs });
    for (const lsn of [...heard.keys()].slice(0, -checkpointsMax)) heard.delete(lsn);
    this.#heard.set(replica, heard);
  }

  /** What each replica has at the checkpoint, as far as it is known. */
  hashesAt(lsn: Lsn): Map<ReplicaId, StateHash> {
    const hashes = new Map<ReplicaId, StateHash>();
    for (const [replica, heard] of this.#heard) {
      const hash = heard.get(lsn)?.report.hashBefore;
      if (hash !== undefined) hashes.set(replica, hash);
    }
    return hashes;
  }

  /**
   * The repository in which the replica's node has seen the snapshot of `lsn`, by its last word; empty: it sees none.
   * Undefined: it has said nothing of that snapshot, or not since `sinceMs`.
   */
  repositoryOf(replica: ReplicaId, lsn: Lsn, sinceMs = Number.NEGATIVE_INFINITY): string | undefined {
    const heard = this.#heard.get(replica)?.get(lsn);
    return heard !== undefined && heard.atMs >= sinceMs ? heard.report.repositoryId : undefined;
  }

  /** How far the replica had applied at least, by all that it has said; 0: it has said nothing. */
  appliedBy(replica: ReplicaId): Lsn {
    const said = [...(this.#heard.get(replica)?.values() ?? [])].map(({ report }) => report.appliedLsn);
    return asLsn(Math.max(0, ...said));
  }

  /** Leadership begins or ends: what was said to an earlier leader is not asked for again. */
  clear(): void {
    this.#heard.clear();
  }
}
