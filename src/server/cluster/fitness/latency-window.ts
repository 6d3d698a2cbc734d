/** The recent latencies of a disk or a link, sampled once per round. */
const samplesMax = 8;
/** An idle disk gives no samples, and its old ones must not count for ever. */
const sampleLifeMs = 120_000;

export class LatencyWindow {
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
