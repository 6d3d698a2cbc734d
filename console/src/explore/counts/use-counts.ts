/**
 * The counts of the histogram and the facets. They wait for the first hits, and take from those what they can: if the list
 * has all hits, the node counts nothing. Otherwise one query counts the rest of the range for the histogram and the open facets.
 */
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { asApiError, type ApiError } from '../../lib/api.js';
import { useLoad } from '../../lib/use-load.js';
import { levelField, type Sampled } from '../hits.js';
import { isArrayName, logQueryOf, type Compiled, type Field } from '../logql.js';
import { backgroundJob, type Job, type Jobs } from '../progress/jobs.js';
import { loadSpan, spanOfHits, wholeSpanOf, type Run } from '../queries.js';
import type { ResultsState } from '../results.js';
import { overlapOf, spanOf } from '../time-range.js';
import { countBuckets, countLevels, countWhole, type OnPartial } from './count.js';
import { bucketsLeft, seriesOfHits, type Tally } from './tally.js';

const liveRefreshesMs = { histogram: 3000, facet: 15_000 };
/** A facet with more values than this among the first hits would multiply the histogram's series, so it is counted alone. */
const sharedValuesMax = 64;

interface ShownSearch extends Run {
  readonly compiled: Compiled;
  readonly results: ResultsState;
  readonly jobs: Jobs;
}

interface Counted {
  readonly tally: Tally | undefined;
  readonly error: ApiError | undefined;
}

export interface Counts extends Counted {
  readonly search: ShownSearch;
  /** Open facets enter their fields here, to be counted with the histogram. */
  readonly wanted: Set<Field>;
  /** The fields that the node counts with the histogram. It is undefined while the tally is of the hits alone. */
  readonly shared: readonly Field[] | undefined;
}

const hasAllHits = ({ view, results }: ShownSearch): boolean => view.live === 'off' && results.paging === 'end';

function tallyOfHits(search: ShownSearch): Tally | undefined {
  const { view, nowMs, results } = search;
  const span = spanOf(view, nowMs) ?? spanOfHits(results.hits);
  if (span === undefined) return undefined;
  const pending = hasAllHits(search) ? undefined : bucketsLeft(span, results.progress?.reachedMs, view.isOldestFirst);
  return { span, pending, series: seriesOfHits(results.hits, span), gaps: [] };
}

type Count = (run: Run, job: Job, onPartial?: OnPartial) => Promise<Tally | null>;

/** Runs `count` once it is given. A live search repeats it in the background, and shows the last counts meanwhile. */
function useNodeCount(search: ShownSearch, count: Count | undefined, liveRefreshMs: number): Counted {
  const { view, jobs } = search;
  const [partial, setPartial] = useState<Tally>();
  const hasCounted = useRef(false);
  const { data, error } = useLoad(
    async (signal) => {
      if (count === undefined) return null;
      const run = { view, nowMs: view.live === 'off' ? search.nowMs : Date.now() };
      if (hasCounted.current) return count(run, backgroundJob(signal));
      const tally = await jobs.run('Counting', signal, (job) => count(run, job, setPartial));
      hasCounted.current = true;
      return tally;
    },
    [count === undefined],
    { refreshMs: view.live === 'on' ? liveRefreshMs : undefined },
  );
  return { tally: count && (data ?? partial), error };
}

/** @param isSlow whether to show the counts of the hits so far, which in a quick search would only flicker */
export function useCounts(search: ShownSearch, isSlow: boolean): Counts {
  const { view, results } = search;
  const [wanted] = useState(() => new Set<Field>());
  const [shared, setShared] = useState<readonly Field[]>();
  const countRest: Count = async (run, job, onPartial) => {
    job.report(results.progress);
    const span = await loadSpan(run, job, results.hits[0]);
    if (span === undefined) return null;
    const countWith = (facets: readonly Field[]): Promise<Tally> => {
      setShared(facets);
      return countBuckets({ view, span, fields: [{ name: levelField }, ...facets] }, results, job, onPartial);
    };
    const facets = [...wanted];
    return countWith(facets).catch((error: unknown) => {
      // Together, the fields may have more series than the node allows.
      if (facets.length === 0 || asApiError(error).reason !== 'QUERY_LIMIT_EXCEEDED') throw error;
      return countWith([]);
    });
  };
  // The hits of a live tail are not in the order of their times, so the node counts all of its range.
  const count = view.live === 'off' ? countRest : countLevels;
  const isComplete = hasAllHits(search);
  const ofNode = useNodeCount(
    search,
    results.hasFirstHits && !isComplete ? count : undefined,
    liveRefreshesMs.histogram,
  );
  const hasFailed = ofNode.error !== undefined || results.paging === 'failed';
  const usesHits = ofNode.tally === undefined && (isComplete || isSlow || hasFailed);
  const ofHits = useMemo(() => (usesHits ? tallyOfHits(search) : undefined), [usesHits, results]);
  return {
    search,
    wanted,
    shared: isComplete ? undefined : shared,
    tally: ofNode.tally ?? ofHits,
    error: ofNode.error,
  };
}

/** Counts as if the field's own filters were not there, so that its other values can be chosen. */
export function useFacetCounts({ search, wanted, shared, tally }: Counts, field: Sampled): Counted {
  const { view, compiled, results } = search;
  const filters = view.filters.filter(({ name }) => name !== field.name);
  const hasSameQuery = logQueryOf(compiled, filters, field.isInLine) === logQueryOf(compiled, view.filters);
  // A shared count takes its first part from the labels of the hits, and an array is never among them.
  const mayShare = hasSameQuery && view.live === 'off' && !isArrayName(field.name);
  // Where no line is read, the node counts a label from its summaries, much sooner than the histogram.
  const readsLines = view.text !== '' || filters.some(({ isInLine }) => isInLine);
  const isWanted = mayShare && readsLines && field.counts.size <= sharedValuesMax;
  useLayoutEffect(() => {
    if (isWanted) wanted.add(field);
    return () => void wanted.delete(field);
  }, [isWanted]);
  // Until the node's count begins, the tally is of the hits, and so has all of their labels.
  const isShared = mayShare && (shared?.some(({ name }) => name === field.name) ?? true);
  const countAlone: Count = (run, job, onPartial) => {
    const whole = wholeSpanOf(run);
    // The node counts even if the list has all hits, because the console may parse a line differently.
    // It then reads only the time from the first hit to the last.
    const ofHits = hasAllHits(search) && filters.length === view.filters.length ? spanOfHits(results.hits) : undefined;
    const span = ofHits && overlapOf(whole, ofHits);
    return countWhole({ view: { ...view, filters }, span: span ?? whole, fields: [field] }, job, onPartial);
  };
  const alone = useNodeCount(search, results.hasFirstHits && !isShared ? countAlone : undefined, liveRefreshesMs.facet);
  return isShared ? { tally, error: undefined } : alone;
}
