/** The entries of `@alerts` that belong to recording rules. See docs/decisions/0061-recording-rules.md. */
import type { LabelSet } from '../common/ports.js';

/** Samples name their series by its id, so this entry is the only place with text from the logs. */
export interface StoredSeries {
  /** The number of its first sample. */
  readonly id: number;
  readonly ruleId: number;
  /** The labels are sorted, and include `__name__`. */
  readonly labels: LabelSet;
  /** The time of its last value, and the time and number of the stale marker after it. */
  readonly ended?: { readonly seenMs: number; readonly timeMs: number; readonly number: number } | undefined;
}

/** The last stored evaluation of a rule. */
export interface RecordedTick {
  readonly atMs: number;
  /** The time of its samples, which is `query_offset` earlier. */
  readonly timeMs: number;
}

/** Samples of one evaluation. They wait in the table until they are a record of the samples' topic. */
export interface SampleRecord {
  readonly metric: string;
  readonly timeMs: number;
  /** The table's epoch. */
  readonly epoch: number;
  /** The number of the first sample. All samples of a cluster are numbered without gaps. */
  readonly first: number;
  /** A value is text, because JSON has no infinity. Null is a stale marker. */
  readonly samples: readonly (readonly [seriesId: number, value: string | null])[];
  /** See `TermParts.sender`. It stays in the table. */
  readonly sender?: number | undefined;
}

export interface SampleCount {
  readonly next: number;
  readonly epoch: number;
  /** The first number of this epoch. After a restore, the topic may have other samples with the numbers from here on. */
  readonly fork: number;
}

export interface SendCheckpoint {
  /** The samples below this number are sent or counted as lost. */
  readonly next: number;
  /** The position in the topic. */
  readonly epoch: number;
  readonly seq: number;
  readonly loss?: { readonly atMs: number; readonly count: number; readonly cause: string } | undefined;
}

export type RecordingValue = StoredSeries | RecordedTick | SampleRecord | SampleCount | SendCheckpoint;

export const recordingKeys = {
  series: (id: number): string => `series/${id}`,
  tick: (ruleId: number): string => `recorded/${ruleId}`,
  record: (first: number): string => `samples/${first}`,
  count: 'sample-count/',
  checkpoint: 'sent/',
} as const;

export const seriesKeyOf = (labels: LabelSet): string => JSON.stringify(labels);

export function put<Key, Item>(map: Map<Key, Item>, key: Key, item: Item | undefined): void {
  if (item === undefined) map.delete(key);
  else map.set(key, item);
}

const noSamples: SampleCount = { next: 0, epoch: 0, fork: 0 };
const nothingSent: SendCheckpoint = { next: 0, epoch: 0, seq: 0 };

export class Recordings {
  readonly series = new Map<number, StoredSeries>();
  readonly seriesByKey = new Map<string, StoredSeries>();
  readonly ticks = new Map<number, RecordedTick>();
  /** The records that are not yet in the topic, by their first number. */
  readonly outbox = new Map<number, SampleRecord>();
  checkpoint = nothingSent;
  /** The number of series that have not ended. */
  liveCount = 0;
  #count = noSamples;
  readonly #liveByRule = new Map<number, Map<number, StoredSeries>>();

  get nextNumber(): number {
    return this.#count.next;
  }

  /** The samples below this number have reached the topic. */
  get appendedNumber(): number {
    return Math.min(this.nextNumber, ...this.outbox.keys());
  }

  get unsent(): number {
    return this.nextNumber - this.checkpoint.next;
  }

  countIn(epoch: number): SampleCount {
    return this.#count.epoch === epoch ? this.#count : { next: this.nextNumber, epoch, fork: this.nextNumber };
  }

  liveOf(ruleId: number): StoredSeries[] {
    return [...(this.#liveByRule.get(ruleId)?.values() ?? [])];
  }

  /** Returns the time of the series' last value. */
  seenMsOf({ ended, ruleId }: StoredSeries): number {
    return ended?.seenMs ?? this.ticks.get(ruleId)?.timeMs ?? 0;
  }

  /** Ignores the entries of other kinds. */
  index(kind: string, id: number, value: unknown): void {
    if (kind === 'series') this.#indexSeries(id, value as StoredSeries | undefined);
    else if (kind === 'recorded') put(this.ticks, id, value as RecordedTick | undefined);
    else if (kind === 'samples') put(this.outbox, id, value as SampleRecord | undefined);
    else if (kind === 'sample-count') this.#count = (value as SampleCount | undefined) ?? noSamples;
    else if (kind === 'sent') this.checkpoint = (value as SendCheckpoint | undefined) ?? nothingSent;
  }

  #indexSeries(id: number, series: StoredSeries | undefined): void {
    const before = this.series.get(id);
    if (before !== undefined) this.#place(before, undefined);
    if (series !== undefined) this.#place(series, series);
  }

  #place({ id, ruleId, labels, ended }: StoredSeries, series: StoredSeries | undefined): void {
    put(this.series, id, series);
    put(this.seriesByKey, seriesKeyOf(labels), series);
    if (ended !== undefined) return;
    const live = this.#liveByRule.get(ruleId) ?? new Map<number, StoredSeries>();
    put(live, id, series);
    put(this.#liveByRule, ruleId, live.size === 0 ? undefined : live);
    this.liveCount += series === undefined ? -1 : 1;
  }
}
