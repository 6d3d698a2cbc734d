/** Tracks whether each local replica has caught up with everything acknowledged before this node started. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { NodeReplica } from '../common/replicas.js';

const tryAgainMs = 200;

export class CatchUp {
  readonly #clock: Clock;
  readonly #behind = new Set<PartitionId>();
  /** Each replica has its own controller, because Node.js warns of more than ten listeners on one signal. */
  readonly #stops: AbortController[] = [];
  readonly #loops: Promise<void>[] = [];
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  watch(replica: NodeReplica): void {
    this.#behind.add(replica.partitionId);
    if (this.#isStopped) return;
    const stop = new AbortController();
    this.#stops.push(stop);
    this.#loops.push(this.#untilCaughtUp(replica, stop.signal));
  }

  /** Call this when the replica is removed. */
  forget(partitionId: PartitionId): void {
    this.#behind.delete(partitionId);
  }

  isBehind(partitionId: PartitionId): boolean {
    return this.#behind.has(partitionId);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const stop of this.#stops) stop.abort();
    await Promise.all(this.#loops);
  }

  /** Uses a linearizable read, which waits until the leader's current commit LSN is applied here. */
  async #untilCaughtUp(replica: NodeReplica, signal: AbortSignal): Promise<void> {
    while (!signal.aborted && replica.stopped === undefined) {
      try {
        await replica.awaitLinearizable(signal);
        this.#behind.delete(replica.partitionId);
        return;
      } catch (error) {
        if (signal.aborted) return;
        if (!isLogboomError(error)) throw error;
        await sleep(this.#clock, tryAgainMs, signal);
      }
    }
  }
}
