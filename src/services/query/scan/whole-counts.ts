/**
 * Counts a whole segment by its summary. Each function returns the number of sources that match, or counts nothing and
 * returns undefined if the rows of one must be looked at.
 */
import type { SourceCount } from '../common/records.js';
import { touches } from '../common/spans.js';
import type { Summary } from '../segment/summary.js';
import type { CompiledSearch } from './compiled-search.js';
import type { SourceCollector } from './source-counts.js';

export function countSources(summary: Summary, sources: SourceCollector): number | undefined {
  const { whole, undecided } = sources.sort(summary);
  if (undecided.length > 0) return undefined;
  sources.countWhole(summary.totals, whole);
  return whole.length;
}

export function countSamples(
  summary: Summary,
  { pipeline, time }: Pick<CompiledSearch, 'pipeline' | 'time'>,
  samples: NonNullable<CompiledSearch['samples']>,
): number | undefined {
  const { totals, mayHaveAttribute } = summary;
  const counted: SourceCount[] = [];
  for (let at = 0; at < totals.sources.length; at += 1) {
    const verdict = pipeline.judge(totals.labelSets.at(totals.sources[at] as number), mayHaveAttribute);
    const source = verdict === 'none' ? undefined : summary.sourceAt(at);
    if (source === undefined || !touches(source, time)) continue;
    if (verdict === 'some' || !samples.canCount(source, mayHaveAttribute)) return undefined;
    counted.push(source);
  }
  for (const source of counted) samples.count(source);
  return counted.length;
}
