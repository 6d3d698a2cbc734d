/** Samples the sync times of this node's WAL and the round trips of its peer connections. */
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import type { NodeId } from '../../../lib/base/ids.js';
import { slowDiskMs, slowLinkMs } from './comparison.js';

/** A sync or a ping may wait for the event loop several times. */
const loopTurnsMax = 4;

const samplesMax = 8;
/** An idle disk gives no samples, and its old ones must not count for ever. */
const sampleLifeMs = 120_000;

/** The recent latencies of a disk or a link, sampled once per round. */
class LatencyWindow {
  #samples: readonly { readonly latencyMs: number; readonly atMs: number }[] = [];

  /** @param latencyMs undefined if the round has measured nothing */
  sample(latencyMs: number | undefined, nowMs: number): void {
    const recent = this.#samples.filter(({ atMs }) => nowMs - atMs < sampleLifeMs);
    if (latencyMs !== undefined) recent.push({ latencyMs, atMs: nowMs });
    this.#samples = recent.slice(-samplesMax);
  }

  /** The latency that all samples but one reach, so that no burst counts. It is 0 until the window is full. */
  get sustainedMs(): number {
    return this.#samples.length < samplesMax ? 0 : (this.#ascending[1] as number);
  }

  get medianMs(): number | undefined {
    return this.#ascending[Math.floor(this.#samples.length / 2)];
  }

  get #ascending(): number[] {
    return this.#samples.map(({ latencyMs }) => latencyMs).sort((one, other) => one - other);
  }
}

/** Less traffic than this fills no link on which a cluster can work. */
const fillingBytesPerMs = 64;
/** The usual traffic is an average over about this many rounds. */
const usualRounds = 150;

/** Tells a full link from a slow one: its round trips have grown together with the node's own traffic. */
class Traffic {
  #last: { readonly bytes: number; readonly atMs: number } | undefined;
  #usualBytesPerMs = 0;

  /** Returns whether the traffic since the last call explains the round trip. */
  explains(roundTripMs: number, bytes: number, nowMs: number): boolean {
    const last = this.#last ?? { bytes, atMs: nowMs };
    this.#last = { bytes, atMs: nowMs };
    const bytesPerMs = Math.max(0, bytes - last.bytes) / Math.max(1, nowMs - last.atMs);
    if (roundTripMs >= slowLinkMs && bytesPerMs > Math.max(fillingBytesPerMs, 2 * this.#usualBytesPerMs)) return true;
    this.#usualBytesPerMs += (bytesPerMs - this.#usualBytesPerMs) / usualRounds;
    return false;
  }
}

export class Latencies {
  readonly #clock: Clock;
  readonly #disk = new LatencyWindow();
  readonly #links = new Map<NodeId, LatencyWindow>();
  readonly #traffic = new Traffic();
  /** A node that is short of processor time sees every completion late, which says nothing of its disk or its network. */
  readonly #eventLoop = new LatencyWindow();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param trafficBytes the total that this node has exchanged with its peers */
  async sample(
    syncMs: number | undefined,
    roundTrips: ReadonlyMap<NodeId, number>,
    trafficBytes: number,
  ): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    this.#disk.sample(syncMs, nowMs);
    for (const nodeId of this.#links.keys()) if (!roundTrips.has(nodeId)) this.#links.delete(nodeId);
    const isFull = this.#traffic.explains(least([...roundTrips.values()]) ?? 0, trafficBytes, nowMs);
    for (const [nodeId, roundTripMs] of roundTrips) {
      const link = this.#links.get(nodeId) ?? new LatencyWindow();
      link.sample(isFull ? undefined : roundTripMs, nowMs);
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
