import type { Clock } from '../../../lib/base/ports/clock.js';

export interface CapOptions {
  /** This limits records and checkpoints, before compression. */
  readonly bandwidthBytesPerSecond?: number | undefined;
  /** The share of one core, for the whole process: 0.25 is a quarter. */
  readonly cpuShare?: number | undefined;
}

/** Unused budget accumulates for at most this long, and may then be spent in a burst. */
const burstMs = 200;
/** Pauses are capped, because unavoidable work such as process startup must not stop collection. */
const cpuPauseMsMax = 5000;

/** A token bucket that may be overdrawn, kept as the time at which the debt is paid. */
class Bucket {
  #paidAtMs = -Infinity;

  spend(costMs: number, nowMs: number, debtMsMax = Infinity): void {
    this.#paidAtMs = Math.min(Math.max(this.#paidAtMs, nowMs - burstMs) + costMs, nowMs + debtMsMax);
  }

  pauseMs(nowMs: number): number {
    return Math.max(0, this.#paidAtMs - nowMs);
  }
}

function processCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** Keeps bandwidth and processor time below their caps, by pauses between time slices. */
export class Caps {
  /** A slice size that is small enough for the bandwidth cap to throttle smoothly. */
  readonly sliceBytesMax: number;
  readonly #options: CapOptions;
  readonly #clock: Clock;
  readonly #cpuMs: () => number;
  readonly #bandwidth = new Bucket();
  readonly #cpu = new Bucket();
  #counted: { readonly cpuMs: number; readonly atMs: number };

  constructor(options: CapOptions, clock: Clock, cpuMs = processCpuMs) {
    this.#options = options;
    this.#clock = clock;
    this.#cpuMs = cpuMs;
    this.#counted = { cpuMs: cpuMs(), atMs: clock.monotonicMs() };
    this.sliceBytesMax = (options.bandwidthBytesPerSecond ?? Infinity) / 16;
  }

  /** Charges the bytes of a finished slice, and the processor time since the previous call. */
  spend(bytes: number): void {
    const { bandwidthBytesPerSecond: rate, cpuShare } = this.#options;
    const nowMs = this.#clock.monotonicMs();
    if (rate !== undefined) this.#bandwidth.spend((1000 * bytes) / rate, nowMs);
    if (cpuShare === undefined) return;
    const { cpuMs, atMs } = this.#counted;
    this.#counted = { cpuMs: this.#cpuMs(), atMs: nowMs };
    // The charge is dated at the previous call, because the time since then has paid for part of it.
    this.#cpu.spend((this.#counted.cpuMs - cpuMs) / cpuShare, atMs, nowMs - atMs + cpuPauseMsMax);
  }

  /** Returns how long the next slice must wait. */
  pauseMs(): number {
    const nowMs = this.#clock.monotonicMs();
    return Math.max(this.#bandwidth.pauseMs(nowMs), this.#cpu.pauseMs(nowMs));
  }
}
