/** Tracks which replicas are fetching a snapshot, and how long each may block trimming. */
import type { Lsn, ReplicaId } from '../../../lib/base/ids.js';
import type { RaftStatus } from '../../raft/types.js';
import type { BootstrapHold } from './trim.js';

interface Fetching {
  /** This is in the future while the hold is suspended. */
  readonly sinceMs: number;
  readonly holdMs: number;
  /** The replica's match LSN when the leader told it to fetch a snapshot. */
  readonly match: Lsn;
}

/** With a limit of 30 minutes for the first snapshot, the longest hold is 32 hours. */
const growthMax = 64;
/** A replica without room says so every second, so a few lost messages do not bring its hold back. */
const suspendedMs = 5000;

/**
 * A hold on trimming has a time limit, so that a hung replica cannot retain the log forever. But if an import takes
 * longer than the limit, the log is trimmed past every import, and the replica never catches up. So the limit doubles
 * for a replica that installed a snapshot and needs another because the log was trimmed past the first.
 */
export class BootstrapHolds {
  readonly #holdMs: number;
  #fetching = new Map<ReplicaId, Fetching>();

  /** @param holdMs time limit for the first snapshot; 0 disables holds entirely */
  constructor(holdMs: number) {
    this.#holdMs = holdMs;
  }

  /** Call about once a second with the leader's view of its followers. */
  note(progress: RaftStatus['progress'], nowMs: number): void {
    const before = this.#fetching;
    this.#fetching = new Map();
    for (const { replica, state, match } of progress) {
      if (state !== 'snapshot') continue;
      const known = before.get(replica);
      if (known?.match === match) this.#fetching.set(replica, known);
      else this.#fetching.set(replica, { sinceMs: nowMs, match, holdMs: this.#longer(known?.holdMs) });
    }
  }

  /** The replica has no room for the snapshot. Until it has, its hold would only fill the disks of the others. */
  suspend(replica: ReplicaId, nowMs: number): void {
    const known = this.#fetching.get(replica);
    if (known !== undefined) this.#fetching.set(replica, { ...known, sinceMs: nowMs + suspendedMs });
  }

  /** Call when leadership changes: follower progress from an earlier term is no longer valid. */
  clear(): void {
    this.#fetching.clear();
  }

  get isAnyFetching(): boolean {
    return this.#fetching.size > 0;
  }

  at(nowMs: number): readonly BootstrapHold[] {
    return [...this.#fetching]
      .map(([replica, { sinceMs, holdMs }]) => ({ replica, forMs: nowMs - sinceMs, holdMs }))
      .filter(({ forMs }) => forMs >= 0);
  }

  #longer(holdMs: number | undefined): number {
    return holdMs === undefined ? this.#holdMs : Math.min(2 * holdMs, growthMax * this.#holdMs);
  }
}
