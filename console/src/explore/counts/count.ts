/** Has the node count a search's hits, page by page from the newest end. */
import { timeMsOf, levelField, type Hit } from '../hits.js';
import type { Field } from '../logql.js';
import { backgroundJob, type Job, type Progress } from '../progress/jobs.js';
import { bucketQueries, counting, loadSeries, loadSpan, windowQuery, type Run } from '../queries.js';
import { stepMsFor, type Span } from '../time-range.js';
import type { View } from '../view.js';
import { bucketsLeft, histogramOf, isIn, seriesOfHits, type Histogram, type Tally } from './tally.js';

/** A count calls this with its sums so far, while there is more to count. */
export type OnPartial = (tally: Tally) => void;

interface CountRequest {
  readonly view: View;
  readonly span: Span;
  readonly fields: readonly Field[];
}

/** The first hits of a search, in its order and without a hole. */
interface KnownHits {
  readonly hits: readonly Hit[];
  readonly progress: Progress | undefined;
}

const noHits: KnownHits = { hits: [], progress: undefined };

/** Counts by bucket. The node does not read the buckets again that the known hits cover. */
export async function countBuckets(
  { view, span, fields }: CountRequest,
  known: KnownHits,
  job: Job,
  onPartial?: OnPartial,
): Promise<Tally> {
  const last = known.hits.at(-1);
  const rest = bucketsLeft(span, last && timeMsOf(last), view.isOldestFirst);
  const ofHits = seriesOfHits(
    known.hits.filter((hit) => !isIn(rest, timeMsOf(hit))),
    span,
  );
  const knownShare = known.progress?.share ?? 0;
  const over = await job.send((signal) => counting(view, fields, signal));
  const queries = bucketQueries(rest, stepMsFor(span.toMs - span.fromMs), over);
  const { series, gaps } = await loadSeries(view, queries, job, (soFar, { share, reachedMs }) => {
    job.report({ share: knownShare + (1 - knownShare) * share, reachedMs });
    const pending = { fromMs: rest.fromMs, toMs: Math.min(rest.toMs, bucketsLeft(span, reachedMs, false).toMs) };
    onPartial?.({ span, pending, series: [...ofHits, ...soFar.series], gaps: soFar.gaps });
  });
  return { span, pending: undefined, series: [...ofHits, ...series], gaps };
}

/** Counts the span as a whole, for which the node can often use its summaries. */
export async function countWhole(
  { view, span, fields }: CountRequest,
  job: Job,
  onPartial?: OnPartial,
): Promise<Tally> {
  const over = await job.send((signal) => counting(view, fields, signal));
  const answer = await loadSeries(view, [windowQuery(span, over)], job, (soFar, progress) => {
    job.report(progress);
    onPartial?.({ ...soFar, span, pending: span });
  });
  return { ...answer, span, pending: undefined };
}

/** Answers null if the range is all time, and there is no hit. */
export async function countLevels(run: Run, job: Job, onPartial?: OnPartial): Promise<Tally | null> {
  const span = await loadSpan(run, job);
  if (span === undefined) return null;
  return countBuckets({ view: run.view, span, fields: [{ name: levelField }] }, noHits, job, onPartial);
}

export async function loadHistogram(run: Run, signal: AbortSignal): Promise<Histogram | null> {
  const tally = await countLevels(run, backgroundJob(signal));
  return tally && histogramOf(tally);
}
