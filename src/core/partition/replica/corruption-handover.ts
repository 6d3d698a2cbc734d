/**
 * A replica with a corrupt value cannot serve it, and as leader cannot seal its stream or take a snapshot. So its node has it
 * rebuilt from the others, and a leader hands over first. Until then it goes on serving, because most of its state is intact.
 *
 * The others must be a quorum without it (spare-replica.ts). One of them must also have verified all its data, so that nothing
 * is deleted of which this replica has the last copy (intact-peer.ts).
 */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { noReplica } from '../../../lib/base/ids.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import { IntactPeer } from './intact-peer.js';
import type { ReplicaComponents } from './replica-components.js';
import { votersWithoutSelf } from './spare-replica.js';

/** The others count as running for this long after they were asked for their proof. */
const proofMs = 10_000;
const transferMs = 5000;

export class CorruptionHandover<Result, Machine extends StateMachine<Result>> {
  readonly #components: ReplicaComponents<Result, Machine>;
  readonly #intactPeer: IntactPeer;
  readonly #stopping = new AbortController();
  #sparedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(components: ReplicaComponents<Result, Machine>) {
    this.#components = components;
    const { parts, partitionId } = components;
    this.#intactPeer = new IntactPeer({ environment: parts.environment, partitionId, ask: parts.host.ask });
  }

  /** Call it about once a second. Returns true while the replica may be rebuilt. */
  async step(): Promise<boolean> {
    const corruption = await this.#components.processor.lastStore.findCorruption();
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

  /** Ends the requests that other replicas work on for this one. */
  stop(): void {
    this.#stopping.abort(new LogboomError('SHUTTING_DOWN', 'the replica is stopping'));
    this.#intactPeer.cancel();
  }

  get #isSpared(): boolean {
    const { parts, group } = this.#components;
    return group.leadership.role !== 'leader' && parts.environment.clock.monotonicMs() <= this.#sparedUntilMs;
  }

  async #handOver(problem: string): Promise<void> {
    const { parts, group, watermarks, observer } = this.#components;
    const { clock, logger } = parts.environment;
    const { signal } = this.#stopping;
    const others = await votersWithoutSelf(this.#components, noReplica, signal);
    signal.throwIfAborted();
    const intact = this.#intactPeer.among(others, watermarks.applied);
    if (intact === undefined) return;
    const untilMs = clock.monotonicMs() + proofMs;
    await votersWithoutSelf(this.#components, intact, signal);
    if (group.leadership.role === 'leader') {
      logger.warn('stepping down as leader, because the state store is corrupt', { problem, to: intact });
      await group.handOver(intact, { timeoutMs: transferMs });
    }
    this.#sparedUntilMs = untilMs;
    observer?.onCorruptHandover(intact);
  }
}
