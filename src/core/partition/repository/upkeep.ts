/**
 * One replica's care for what its partition has in the repository, beside the loop of replica.ts: it notices forks, reads
 * tiered segments, and scrubs and repairs objects. Purges are in archive-purge.ts.
 */
import type { ArchivingContext, RepositoryGuards } from '../archive/archiving-context.js';
import { ArchivedSegments } from './archived-segments.js';
import { ChunkScrub } from './chunk-scrub.js';
import { DamageMarks } from './damage-marks.js';
import { EvictionProof } from './eviction-proof.js';
import { HistoryGuard } from './history-guard.js';
import { RemoteReads } from './remote-reads.js';

export class RepositoryUpkeep implements RepositoryGuards {
  readonly history: HistoryGuard;
  readonly archivedSegments: ArchivedSegments;
  readonly remoteReads: RemoteReads;
  readonly #chunkScrub: ChunkScrub;
  readonly #damageMarks: DamageMarks;

  constructor(context: ArchivingContext) {
    const history = (this.history = new HistoryGuard(context));
    const archived = (this.archivedSegments = new ArchivedSegments(context));
    this.remoteReads = new RemoteReads({ archived, proof: new EvictionProof({ history, ...context }), ...context });
    this.#chunkScrub = new ChunkScrub(context);
    this.#damageMarks = new DamageMarks({ history, archived, ...context });
  }

  /** Call about once a second. */
  tick(isBootstrapping: boolean): void {
    this.history.tick();
    this.#chunkScrub.tick();
    if (isBootstrapping) return;
    this.#damageMarks.tick();
    this.archivedSegments.tick();
  }

  onLeadership(): void {
    this.history.onLeadership();
    this.#damageMarks.onLeadership();
  }
}
