/**
 * Trims one replica's own log: decides the trim point, asserts that it is safe, and applies it (safety rules
 * "LSN order", "A cluster trims only what is archived" and "A replica keeps what it must replay").
 */
import { assert } from '../../../lib/base/assert.js';
import type { Lsn } from '../../../lib/base/ids.js';
import type { PartitionLog } from '../../wal/types.js';
import type { ArchiveState } from '../common/archive-state.js';
import type { ConfHistory } from '../consensus/conf-history.js';
import type { ReplicaObserver } from '../common/observer.js';
import type { ReplicaHost } from '../common/replica-host.js';
import { decideTrim, type TrimDecision } from './trim.js';
import type { TrimHold } from '../common/trim-holds.js';
import type { TrimMode } from '../common/types.js';
import type { Watermarks } from '../common/watermarks.js';

export interface LogTrimmingParts {
  readonly mode: TrimMode;
  readonly hasRepository: boolean;
  readonly log: PartitionLog;
  readonly trimmedTerms: ReplicaHost['trimmedTerms'];
  readonly watermarks: Watermarks;
  readonly observer: ReplicaObserver | undefined;
  readonly confHistory: () => ConfHistory;
  readonly archive: () => ArchiveState;
  /** The reasons why this replica, as leader, cannot archive or propose a trim; empty if there are none. */
  readonly leaderHolds: () => readonly TrimHold[];
  readonly nodesKnown: () => number;
}

export class LogTrimming {
  readonly #parts: LogTrimmingParts;

  constructor(parts: LogTrimmingParts) {
    this.#parts = parts;
  }

  /** @param leaderHolds the reasons why this replica, as leader, cannot archive or propose a trim */
  decide(leaderHolds = this.#parts.leaderHolds()): TrimDecision {
    const { mode, hasRepository, log, watermarks, archive, nodesKnown } = this.#parts;
    return decideTrim({
      mode,
      hasRepository,
      trimPoint: log.trimPoint,
      persistedLsn: watermarks.persisted,
      archive: archive(),
      leaderHolds,
      nodesKnown: nodesKnown(),
    });
  }

  /** Trims as far as is safe now, and stores the configuration in force at the new trim point. */
  trim(): void {
    const { mode, log, watermarks, observer, archive, confHistory } = this.#parts;
    const { trimPoint } = this.decide();
    if (trimPoint <= log.trimPoint) return;
    this.#assertSafe(mode, trimPoint, watermarks.persisted, archive().archivedLsn);
    if (this.#parts.nodesKnown() > 1) this.#parts.trimmedTerms.beforeTrim(log, trimPoint);
    observer?.onTrimPoint(trimPoint);
    log.setTrimPoint(trimPoint, confHistory().atTrimPoint(trimPoint));
    confHistory().forgetBelow(trimPoint);
  }

  /**
   * Safety rules "LSN order" and "A replica keeps what it must replay". With more than one node, the safe point is the
   * archived LSN.
   */
  #assertSafe(mode: TrimMode, trimPoint: Lsn, persistedLsn: Lsn, archivedLsn: Lsn): void {
    assert(trimPoint <= persistedLsn, () => `trim point ${trimPoint} is above the persisted LSN ${persistedLsn}`);
    assert(
      mode !== 'archived' || trimPoint <= archivedLsn,
      () => `trim point ${trimPoint} is above the archived LSN ${archivedLsn}`,
    );
  }
}
