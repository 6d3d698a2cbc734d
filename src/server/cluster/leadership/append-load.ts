/**
 * Measures the appends that this node serves as a leader, and keeps the recent load of all partitions. Every node keeps
 * that history, so a new metadata leader knows at once which partitions are busy.
 */
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { LoadSample } from '../../../core/metadata/index.js';

export interface LoadScale {
  readonly sampleMs: number;
  /** A load is in uncompressed bytes per second, and each append counts as this many more. */
  readonly bytesPerAppend: number;
  /** A partition with less is idle. It is not announced, and its leadership is balanced by count. */
  readonly busyLoad: number;
}

/** A sample lasts as long as an announcement, so load causes no further messages. */
const defaultScale: LoadScale = { sampleMs: 10_000, bytesPerAppend: 4096, busyLoad: 128 * 1024 };

export const loadSamplesMax = 128;
/** A partition stays busy for this many samples, so that a pause does not bring back the balance by count. */
const busySamples = 90;
/** Status shows the average over this many samples. */
const shownSamples = 6;

export interface AppendRates {
  readonly appendsPerSecond: number;
  readonly bytesPerSecond: number;
}

interface Totals {
  readonly atMs: number;
  readonly appends: number;
  readonly bytes: number;
}

export class AppendLoad {
  readonly scale: LoadScale;
  readonly #clock: Clock;
  readonly #announced: () => readonly LoadSample[];
  readonly #counted = new Map<PartitionId, number>();
  readonly #samples: LoadSample[] = [];
  /** These are the totals at the start of each recent sample, the oldest first. */
  readonly #starts: Totals[];
  #appends = 0;
  #bytes = 0;
  #own: LoadSample = new Map();
  #wasBusy: ReadonlySet<PartitionId> = new Set();
  #samplesTaken = 0;

  /** @param announced returns the loads that the connected nodes have announced last */
  constructor(clock: Clock, announced: () => readonly LoadSample[], scale = defaultScale) {
    this.scale = scale;
    this.#clock = clock;
    this.#announced = announced;
    this.#starts = [this.#totals()];
  }

  /** The busy partitions among those that this node has led in its last sample. */
  get own(): LoadSample {
    return this.#own;
  }

  /** The number of samples since the node started. */
  get samplesTaken(): number {
    return this.#samplesTaken;
  }

  get busy(): ReadonlySet<PartitionId> {
    return new Set([...this.#wasBusy, ...partitionsIn(this.#announced())]);
  }

  get rates(): AppendRates {
    const { atMs, appends, bytes } = this.#starts[0] as Totals;
    const seconds = Math.max(1, (this.#clock.monotonicMs() - atMs) / 1000);
    return { appendsPerSecond: (this.#appends - appends) / seconds, bytesPerSecond: (this.#bytes - bytes) / seconds };
  }

  /** Returns the cluster's last samples, the oldest first. */
  recent(count: number): readonly LoadSample[] {
    return this.#samples.slice(-count);
  }

  count(partitionId: PartitionId, bytes: number): void {
    this.#appends += 1;
    this.#bytes += bytes;
    this.#counted.set(partitionId, (this.#counted.get(partitionId) ?? 0) + this.scale.bytesPerAppend + bytes);
  }

  /** Ends the sample if it is due. The caller's timer may be a little early. */
  step(): void {
    const totals = this.#totals();
    const elapsedMs = totals.atMs - (this.#starts.at(-1) as Totals).atMs;
    if (elapsedMs < 0.9 * this.scale.sampleMs) return;
    const loads = [...this.#counted].map(([id, bytes]) => [id, Math.round((1000 * bytes) / elapsedMs)] as const);
    this.#own = new Map(loads.filter(([, load]) => load >= this.scale.busyLoad));
    this.#counted.clear();
    if (this.#starts.push(totals) > shownSamples) this.#starts.shift();

    // A partition whose leader has changed has a part of its load on each of the two.
    const sample = new Map(this.#own);
    for (const announced of this.#announced()) {
      for (const [id, load] of announced) sample.set(id, (sample.get(id) ?? 0) + load);
    }
    if (this.#samples.push(sample) > loadSamplesMax) this.#samples.shift();
    this.#samplesTaken += 1;
    this.#wasBusy = new Set(partitionsIn(this.recent(busySamples)));
  }

  #totals(): Totals {
    return { atMs: this.#clock.monotonicMs(), appends: this.#appends, bytes: this.#bytes };
  }
}

const partitionsIn = (samples: readonly LoadSample[]): PartitionId[] => samples.flatMap((sample) => [...sample.keys()]);
