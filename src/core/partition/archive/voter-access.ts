/**
 * Finds out whether the nodes of all voters can read a snapshot, in the same repository as this node. A snapshot that
 * only one node can read is useless to the others, so a log is trimmed and a file is evicted only with this proof.
 */
import type { Lsn, ReplicaId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { askEveryMs } from '../checkpoint/state-agreement.js';
import type { ArchivingContext } from './archiving-context.js';

/**
 * Selects the reports that count: those on the snapshot of `lsn`, received since `sinceMs`. With `isAway`, a node
 * without such a report is considered unreachable, and its record in the metadata is used instead.
 */
export interface ReportFilter {
  readonly lsn: Lsn;
  readonly sinceMs: number;
  readonly isAway: boolean;
}

/** How long a replica waits for a node's report before it considers the node unreachable. */
export const silenceMs = 5000;

export class VoterAccess {
  readonly #parts: ArchivingContext;

  constructor(parts: ArchivingContext) {
    this.#parts = parts;
  }

  /** Resolves when the nodes of all voters report access to the repository, or after `silenceMs`. */
  async ask(repositoryId: string, lsn: Lsn): Promise<ReportFilter> {
    const { clock } = this.#parts.environment;
    const { signal } = this.#parts;
    const sinceMs = clock.monotonicMs();
    for (;;) {
      const isAway = clock.monotonicMs() - sinceMs >= silenceMs;
      const filter = { lsn, sinceMs, isAway };
      if (isAway || this.unverified(repositoryId, filter).length === 0) return filter;
      this.#parts.agreement.ask(lsn, undefined);
      await sleep(clock, askEveryMs, signal);
      signal.throwIfAborted();
    }
  }

  /** Returns the voters whose nodes have not proved their access. */
  unverified(repositoryId: string, filter: ReportFilter): readonly ReplicaId[] {
    const { replica, recordedRepository } = this.#parts;
    const { voters, votersOutgoing } = replica.confState;
    // A node's own report takes precedence. Its record in the metadata counts only after it has had time to report.
    const repositoryOf = (voter: ReplicaId): string | undefined =>
      this.#parts.agreement.reports.repositoryOf(voter, filter.lsn, filter.sinceMs) ??
      (filter.isAway ? recordedRepository(voter) : undefined);
    const isVerified = (voter: ReplicaId): boolean =>
      repositoryId !== '' && (voter === replica.replicaId || repositoryOf(voter) === repositoryId);
    return [...new Set([...voters, ...votersOutgoing])].filter((voter) => !isVerified(voter));
  }
}
