/** Samples the sync times of this node's WAL and the round trips of its peer connections. */
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import type { NodeId } from '../../../lib/base/ids.js';
import { slowDiskMs } from './comparison.js';
import { LatencyWindow } from './latency-window.js';

/** A sync or a ping may wait for the event loop several times. */
const loopTurnsMax = 4;

export class Latencies {
  readonly #clock: Clock;
  readonly #disk = new LatencyWindow();
  readonly #links = new Map<NodeId, LatencyWindow>();
  /** A node that is short of processor time sees every completion late, which says nothing of its disk or its network. */
  readonly #eventLoop = new LatencyWindow();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async sample(syncMs: number | undefined, roundTrips: ReadonlyMap<NodeId, number>): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    this.#disk.sample(syncMs, nowMs);
    for (const nodeId of this.#links.keys()) if (!roundTrips.has(nodeId)) this.#links.delete(nodeId);
    for (const [nodeId, roundTripMs] of roundTrips) {
      const link = this.#links.get(nodeId) ?? new LatencyWindow();
      link.sample(roundTripMs, nowMs);
      this.#links.set(nodeId, link);
    }
    if (Math.max(syncMs ?? 0, ...roundTrips.values()) < slowDiskMs) return;
    await sleep(this.#clock, 1);
    this.#eventLoop.sample(this.#clock.monotonicMs() - nowMs, nowMs);
  }

  /** The latencies by which this node is judged. Each is 0 if it is unknown, or if a busy event loop explains it. */
  get sustained(): { readonly syncMs: number; readonly roundTripMs: number } {
    const explainedMs = loopTurnsMax * (this.#eventLoop.medianMs ?? 0);
    const unexplained = (latencyMs = 0): number => (latencyMs > explainedMs ? latencyMs : 0);
    const roundTrips = Array.from(this.#links.values(), ({ sustainedMs }) => sustainedMs);
    return { syncMs: unexplained(this.#disk.sustainedMs), roundTripMs: unexplained(least(roundTrips)) };
  }

  /** The latencies with which another node compares its own. */
  baselineFor(asker: NodeId): { readonly syncMs: number | undefined; readonly roundTripMs: number | undefined } {
    const roundTrips = [...this.#links].flatMap(([nodeId, link]) => (nodeId === asker ? [] : (link.medianMs ?? [])));
    return { syncMs: this.#disk.medianMs, roundTripMs: least(roundTrips) };
  }
}

const least = (values: readonly number[]): number | undefined => (values.length > 0 ? Math.min(...values) : undefined);
