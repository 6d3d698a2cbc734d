/**
 * A replica with a corrupt value cannot serve it, and as leader cannot seal its stream or take a snapshot. So its node has it
 * rebuilt from the others, and a leader hands over first. Until then it goes on serving, because most of its state is intact.
 *
 * The others must be a quorum without it (spare-replica.ts). One of them must also have verified all its data, so that nothing
 * is deleted of which this replica has the last copy (intact-peer.ts).
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import { noReplica } from '../../../lib/base/ids.js';
import type { ApplyProcessor } from '../apply/processor.js';
import type { ReplicaObserver } from '../common/observer.js';
import { IntactPeer } from './intact-peer.js';
import { votersWithoutSelf, type SpareParts } from './spare-replica.js';

/** The others count as running for this long after they were asked for their proof. */
const proofMs = 10_000;
const transferMs = 5000;

export interface CorruptionHandoverParts extends SpareParts {
  readonly replica: SpareParts['replica'] & { readonly stopped: Error | undefined };
  readonly processor: Pick<ApplyProcessor<unknown>, 'lastStore'>;
  readonly observer: ReplicaObserver | undefined;
  /** The signal aborts when the replica stops or fails, which ends the requests that other replicas work on for this one. */
  readonly signal: AbortSignal;
}

export class CorruptionHandover {
  readonly #parts: CorruptionHandoverParts;
  readonly #intactPeer: IntactPeer;
  #sparedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(parts: CorruptionHandoverParts) {
    this.#parts = parts;
    this.#intactPeer = new IntactPeer({ ask: parts.host.ask, ...parts });
    parts.signal.addEventListener('abort', () => this.#intactPeer.cancel());
  }

  /** Call it about once a second. Returns true while the replica may be rebuilt. */
  async step(): Promise<boolean> {
    if (this.#parts.replica.stopped !== undefined) return false;
    const corruption = await this.#parts.processor.lastStore.findCorruption();
    if (corruption === undefined) {
      this.#intactPeer.cancel();
      return false;
    }
    try {
      if (!this.#isSpared) await this.#handOver(corruption);
    } catch (error) {
      if (!isLogboomError(error)) throw error;
    }
    return this.#isSpared;
  }

  get #isSpared(): boolean {
    const { environment, group } = this.#parts;
    return group.leadership.role !== 'leader' && environment.clock.monotonicMs() <= this.#sparedUntilMs;
  }

  async #handOver(problem: string): Promise<void> {
    const { environment, group, watermarks, observer, signal } = this.#parts;
    const { clock, logger } = environment;
    const others = await votersWithoutSelf(this.#parts, noReplica, signal);
    signal.throwIfAborted();
    const intact = this.#intactPeer.among(others, watermarks.applied);
    if (intact === undefined) return;
    const untilMs = clock.monotonicMs() + proofMs;
    await votersWithoutSelf(this.#parts, intact, signal);
    if (group.leadership.role === 'leader') {
      logger.warn('stepping down as leader, because the state store is corrupt', { problem, to: intact });
      await group.handOver(intact, { timeoutMs: transferMs });
    }
    this.#sparedUntilMs = untilMs;
    observer?.onCorruptHandover(intact);
  }
}
