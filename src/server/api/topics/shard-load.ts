/** Tells sustained load from bursts, for the shards that this node leads. */

export interface LoadRule {
  readonly sampleEveryMs: number;
  /** The rate counts the bytes before compression, which the work of indexing and searching follows. */
  readonly busyBytesPerSecond: number;
}

export const defaultLoadRule: LoadRule = { sampleEveryMs: 5000, busyBytesPerSecond: 1_000_000 };

/**
 * Each sample covers two intervals, because some senders flush only every ten seconds. So a shard is busy after 30 to 40 seconds of
 * load, and never after a burst of 20.
 */
const busySamplesMin = 7;

interface Load {
  /** The bytes of the running interval, and of the one before. */
  bytes: number;
  earlierBytes: number;
  /** The number of consecutive samples at or above the rate. */
  busySamples: number;
  bytesPerSecond: number;
}

export class ShardLoad {
  readonly rule: LoadRule;
  readonly #loads = new Map<string, Load>();
  /** The starts of the running interval, and of the one before. */
  #startMs: number;
  #earlierStartMs: number;

  constructor(rule: LoadRule, nowMs: number) {
    this.rule = rule;
    this.#startMs = nowMs;
    this.#earlierStartMs = nowMs - rule.sampleEveryMs;
  }

  add(stream: string, bytes: number): void {
    const load = this.#loads.get(stream);
    if (load === undefined) this.#loads.set(stream, { bytes, earlierBytes: 0, busySamples: 0, bytesPerSecond: 0 });
    else load.bytes += bytes;
  }

  sample(nowMs: number): void {
    const seconds = (nowMs - this.#earlierStartMs) / 1000;
    [this.#earlierStartMs, this.#startMs] = [this.#startMs, nowMs];
    for (const [stream, load] of this.#loads) {
      load.bytesPerSecond = (load.earlierBytes + load.bytes) / seconds;
      load.busySamples = load.bytesPerSecond >= this.rule.busyBytesPerSecond ? load.busySamples + 1 : 0;
      [load.earlierBytes, load.bytes] = [load.bytes, 0];
      if (load.bytesPerSecond === 0) this.#loads.delete(stream);
    }
  }

  /** Returns the rate of each busy shard, in bytes per second. */
  busy(): Map<string, number> {
    const busy = [...this.#loads].filter(([, { busySamples }]) => busySamples >= busySamplesMin);
    return new Map(busy.map(([stream, { bytesPerSecond }]) => [stream, bytesPerSecond]));
  }
}
