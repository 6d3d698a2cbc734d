/**
 * Tracks whether a node of the group is running out of disk space that the partition's log holds. The leader then takes
 * its snapshot at once and at full speed, and trims without the delay and the margin. That node need not be the
 * leader's. A purge asks for the same, and gets its snapshot even if automatic snapshots are off.
 */
import { asLsn, noReplica, type Lsn } from '../../../lib/base/ids.js';
import type { ArchivingContext } from './archiving-context.js';

const askEveryMs = 5000;
const askToPurgeEveryMs = 900;
/** A request lasts for several intervals, so that a lost message does not end the pressure. */
const lastsMs = 3 * askEveryMs;

export class SpacePressure {
  readonly #parts: ArchivingContext;
  readonly #onPressed: (demandedLsn: number) => void;
  #askedToPurgeMs = Number.NEGATIVE_INFINITY;
  #purgedLsn = asLsn(0);
  #askedMs = Number.NEGATIVE_INFINITY;
  #neededLsn = asLsn(0);
  #pressedMs = Number.NEGATIVE_INFINITY;

  /** @param onPressed called on the leader, for each request, with the LSN that a purge needs archived, or 0 */
  constructor(parts: ArchivingContext, onPressed: (demandedLsn: number) => void) {
    this.#parts = parts;
    this.#onPressed = onPressed;
  }

  get isOn(): boolean {
    return this.#parts.environment.clock.monotonicMs() - this.#pressedMs < lastsMs;
  }

  /**
   * The highest applied LSN of the replicas that have asked. Trimming beyond it would free nothing on their disks, and
   * would make one that is stuck install a snapshot.
   */
  get neededLsn(): Lsn {
    return this.#neededLsn;
  }

  /** Notifies the leader that this node needs disk space. Call repeatedly while it does. */
  ask(): void {
    const { environment, replica, agreement, repository } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    if (repository === undefined || nowMs - this.#askedMs < askEveryMs) return;
    const { leader, applied } = replica.raftStatus;
    if (leader === noReplica) return;
    this.#askedMs = nowMs;
    if (replica.isLeader) this.onAsked(applied);
    else agreement.send(leader, { type: 'short-of-space', lsn: applied });
  }

  /**
   * Notifies the leader that a purge waits for a snapshot and a trim at or above the LSN. Call repeatedly while it
   * does.
   */
  askToPurge(lsn: Lsn): void {
    const { environment, replica, agreement } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    const { leader } = replica.raftStatus;
    this.#purgedLsn = asLsn(Math.max(this.#purgedLsn, lsn));
    if (leader === noReplica || nowMs - this.#askedToPurgeMs < askToPurgeEveryMs) return;
    this.#askedToPurgeMs = nowMs;
    if (replica.isLeader) this.onAsked(this.#purgedLsn, true);
    else agreement.send(leader, { type: 'purging', lsn: this.#purgedLsn });
  }

  /** Notifies the leader that this replica has no room for the snapshot that it needs. Call every second while it has none. */
  reportNoRoom(): void {
    const { leader, applied } = this.#parts.replica.raftStatus;
    if (leader !== noReplica) this.#parts.agreement.send(leader, { type: 'no-room', lsn: applied });
  }

  onAsked(appliedLsn: Lsn, isDemand = false): void {
    const { environment, replica, signal } = this.#parts;
    if (!replica.isLeader || signal.aborted) return;
    this.#pressedMs = environment.clock.monotonicMs();
    this.#neededLsn = asLsn(Math.max(this.#neededLsn, appliedLsn));
    this.#onPressed(isDemand ? appliedLsn : 0);
  }
}
