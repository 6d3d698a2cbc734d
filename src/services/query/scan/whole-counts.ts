/**
 * Counts a whole segment by its summary. Each count returns the number of sources that match, or counts nothing and
 * returns undefined if the rows of one must be looked at.
 */
import { Intervals } from '../columns/period.js';
import type { QueryPipeline } from '../common/records.js';
import type { SampleCollector } from '../metrics/samples.js';
import type { Summary } from '../segment/summary.js';
import type { SourceCollector } from './source-counts.js';

export function countSources(summary: Summary, sources: SourceCollector): number | undefined {
  const { whole, undecided } = sources.sort(summary);
  if (undecided.length > 0) return undefined;
  sources.countWhole(summary.totals, whole);
  return whole.length;
}

/** What a range aggregation makes of a source: none of its records count, all count for one series, or its rows decide. */
interface Judged {
  readonly verdict: ReturnType<QueryPipeline['judge']>;
  series: number | undefined;
}

/** Most sources are in many segments, so each is judged once for as long as the segments have the same attributes. */
export class SummarySamples {
  readonly #samples: SampleCollector;
  readonly #judge: QueryPipeline['judge'];
  readonly #intervals: Intervals;
  /** The sources by their numbers, which hold for `#last`. */
  readonly #judged = new Map<number, Judged>();
  #last: Summary | undefined;

  constructor(samples: SampleCollector, judge: QueryPipeline['judge']) {
    this.#samples = samples;
    this.#judge = judge;
    this.#intervals = new Intervals((nanos) => samples.intervalAt(nanos));
  }

  count(summary: Summary): number | undefined {
    const { labelSets, sources, minMs, maxMs, records, bytes } = summary.totals;
    if (labelSets !== this.#last?.totals.labelSets || summary.attributesKey !== this.#last.attributesKey)
      this.#judged.clear();
    this.#last = summary;
    const counted: { readonly at: number; readonly judged: Judged; readonly key: number }[] = [];
    for (let at = 0; at < sources.length; at += 1) {
      const judged = this.#judgedOf(summary, sources[at] as number);
      if (judged.verdict === 'none') continue;
      const period = this.#intervals.at(minMs[at] as number, summary.minNanos[at] as number);
      if (period.place(maxMs[at] as number, summary.maxNanos[at] as number) !== 0) return undefined;
      if (period.key === undefined || records[at] === 0) continue;
      if (judged.verdict === 'some') return undefined;
      counted.push({ at, judged, key: period.key });
    }
    const samples = this.#samples;
    for (const { at, judged, key } of counted) {
      judged.series ??= samples.seriesOfSource(labelSets.at(sources[at] as number));
      samples.table.add(judged.series, key, (samples.countsBytes ? bytes : records)[at]);
    }
    return counted.length;
  }

  #judgedOf({ totals, mayHaveAttribute, mayHaveInLine }: Summary, source: number): Judged {
    let judged = this.#judged.get(source);
    if (judged !== undefined) return judged;
    const labels = totals.labelSets.at(source);
    const verdict = this.#judge(labels, mayHaveAttribute, mayHaveInLine);
    const isDecided = verdict !== 'all' || this.#samples.canCount(labels, mayHaveAttribute);
    this.#judged.set(source, (judged = { verdict: isDecided ? verdict : 'some', series: undefined }));
    return judged;
  }
}
