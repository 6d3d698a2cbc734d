/**
 * Whether a node of the group is running out of disk space that the partition's log holds. The leader then takes its
 * snapshot at once and at full speed, and trims without the delay and the margin. That node need not be the leader's.
 */
import { asLsn, noReplica, type Lsn } from '../../../lib/base/ids.js';
import type { ArchivingContext } from './archiving-context.js';

const askEveryMs = 5000;
/** A few requests may be lost before the leader relaxes. */
const lastsMs = 3 * askEveryMs;

export class SpacePressure {
  readonly #parts: ArchivingContext;
  readonly #onPressed: () => void;
  #askedMs = Number.NEGATIVE_INFINITY;
  #neededLsn = asLsn(0);
  #pressedMs = Number.NEGATIVE_INFINITY;

  /** @param onPressed called on the leader, for each request */
  constructor(parts: ArchivingContext, onPressed: () => void) {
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

  /** Tells the leader that this node needs the space. To be called for as long as it does. */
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

  onAsked(appliedLsn: Lsn): void {
    const { environment, replica, signal } = this.#parts;
    if (!replica.isLeader || signal.aborted) return;
    this.#pressedMs = environment.clock.monotonicMs();
    this.#neededLsn = asLsn(Math.max(this.#neededLsn, appliedLsn));
    this.#onPressed();
  }
}
