/** The answer to a log query: facets, histogram, hits and details. It is made anew for each search. */
import type { JSX } from 'preact';
import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { counted, formatCount } from '../lib/format.js';
import { useKeys } from '../lib/keys.js';
import { useStore } from '../lib/store.js';
import { sumOf } from '../lib/sum.js';
import { Swatch } from '../ui/chart.js';
import { Button, Dialog } from '../ui/controls.js';
import { Badge } from '../ui/layout.js';
import { Empty, Spinner } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { Bars } from './bars.js';
import { shownHits } from './box/use-candidates.js';
import { histogramOf, type Histogram } from './counts/tally.js';
import { useCounts } from './counts/use-counts.js';
import { Details } from './details.js';
import { Download } from './download.js';
import { Facets } from './facets.js';
import { FieldGraph } from './fields/field-graph.js';
import { TopValues } from './fields/top-values.js';
import { Gaps, SearchError } from './gaps.js';
import { HitList } from './hit-list.js';
import { colorOfLevel, levelField, placeOf } from './hits.js';
import { markOf, type Compiled } from './logql.js';
import { NoHits } from './no-hits.js';
import { ProgressBar, useSlowJob } from './progress/progress-bar.js';
import { Results, type ResultsState } from './results.js';
import { rangeOf, type Span } from './time-range.js';
import { adjust, search, toggleColumn, toggleFilter, type View } from './view.js';

const levelsMax = 12;

export function LogsView({ view, compiled }: { readonly view: View; readonly compiled: Compiled }): JSX.Element {
  const [run] = useState(() => ({ view, nowMs: Date.now() }));
  const [results] = useState(() => new Results(run));
  const state = useStore(results.state);
  const { hits, added, paging, pageError, tailError, gaps } = state;
  const { jobs } = results;
  const slowJob = useSlowJob(jobs);
  const jobStates = useStore(jobs.states);
  const jobError = jobStates.find((job) => job.error !== undefined)?.error;
  const isListStopped = jobStates.some((job) => job.activity === 'Searching' && job.isStopped);
  const [dialog, setDialog] = useState<'download' | 'facets'>();
  const mark = useMemo(() => markOf(compiled), []);
  const toggleWrap = (): void => adjust(view, { wraps: !view.wraps });
  const zoom = (span: Span): void => search(view, { ...rangeOf(span), live: 'off' });
  useKeys({ w: toggleWrap });
  // The dialog with the fields would cover the graph that was chosen in it.
  useLayoutEffect(() => setDialog(undefined), [view.graph]);
  const isLive = view.live === 'on';
  useLayoutEffect(() => {
    void results.more();
    return () => results.close();
  }, []);
  useLayoutEffect(() => {
    shownHits.set(hits);
    return () => shownHits.set([]);
  }, [hits]);
  // Not after the paint, or a row could still come in below "Paused".
  useLayoutEffect(() => {
    const controller = new AbortController();
    if (isLive) void results.follow(controller.signal);
    return () => controller.abort();
  }, [isLive]);
  const counts = useCounts({ view, nowMs: run.nowMs, compiled, results: state, jobs }, slowJob !== undefined);
  const histogram = useMemo(() => counts.tally && histogramOf(counts.tally), [counts.tally]);
  const openHit = useMemo(
    () => (view.record === '' ? undefined : hits.find((hit) => placeOf(hit) === view.record)),
    [view.record, hits.length === 0],
  );
  const isEmpty = hits.length === 0;
  const error = pageError ?? jobError ?? (isLive ? tailError : undefined) ?? counts.error;
  return (
    <div class={view.record === '' ? 'logs' : 'logs with-details'}>
      <aside class="side" aria-label="Labels and fields">
        {!isEmpty && <Facets counts={counts} />}
      </aside>
      <section
        class="results"
        aria-label="Results"
        aria-busy={isEmpty && paging === 'loading' && slowJob === undefined}
      >
        <div class="problems">
          {error !== undefined && <SearchError view={view} error={error} />}
          <Gaps gaps={[...gaps, ...(histogram?.gaps ?? [])]} />
        </div>
        {!isEmpty && (
          <div class="overview">
            <div class="row summary">
              <strong class="nowrap total">{totalOf(view, state, histogram)}</strong>
              {view.live !== 'off' && (
                <Badge tone={isLive && tailError === undefined ? 'good' : 'warn'}>
                  {!isLive
                    ? 'Paused'
                    : tailError === undefined
                      ? 'Live'
                      : tailError.retryable
                        ? 'Reconnecting'
                        : 'Stopped'}
                </Badge>
              )}
              {histogram && <Levels view={view} histogram={histogram} />}
              <span class="grow" />
              {view.to !== '' && (
                <span class="wide-only">
                  <Button
                    kind="quiet"
                    small
                    onClick={() => search(view, { tab: 'patterns', spike: `${view.from}/${view.to}` })}
                  >
                    What is different here?
                  </Button>
                </span>
              )}
              <span class="facets-button">
                <Button
                  kind="quiet"
                  small
                  icon="filter"
                  label="Labels and fields"
                  onClick={() => setDialog('facets')}
                />
              </span>
              <Button
                kind="quiet"
                small
                icon={view.isOldestFirst ? 'up' : 'down'}
                onClick={() => search(view, { isOldestFirst: !view.isOldestFirst, live: 'off' })}
              >
                {view.isOldestFirst ? 'Oldest first' : 'Newest first'}
              </Button>
              <Button kind="quiet" small icon="wrap" label="Wrap lines" pressed={view.wraps} onClick={toggleWrap} />
              <Button kind="quiet" small icon="download" label="Download" onClick={() => setDialog('download')} />
            </div>
            {view.graph === '' ? (
              <div class="histogram">
                {histogram && <Bars histogram={histogram} onSelect={zoom} />}
                {histogram === undefined && counts.error === undefined && <Spinner label="Counting" />}
              </div>
            ) : (
              <div class="field-graph">
                <div class="row">
                  <h3 class="ellipsis">{view.graph}</h3>
                  <Button
                    kind="quiet"
                    small
                    icon="close"
                    label="Close the graph"
                    onClick={() => adjust(view, { graph: '' })}
                  />
                </div>
                <FieldGraph run={{ ...run, view }} onSelect={zoom} />
              </div>
            )}
          </div>
        )}
        {isEmpty && paging === 'end' && <NoHits view={view} nowMs={run.nowMs} />}
        {isEmpty && isListStopped && <Empty icon="pause" title="No records so far" />}
        {isEmpty && paging === 'loading' && !isListStopped && (
          <div class="empty">
            <Spinner label={jobError === undefined ? 'Searching' : 'Trying again'} />
          </div>
        )}
        {(!isEmpty || paging === 'more') && (
          <HitList
            {...{ hits, added, mark }}
            open={view.record}
            columns={view.columns}
            wraps={view.wraps}
            onRemoveColumn={(name) => toggleColumn(view, name)}
            onOpen={(hit, showsContext = false) => adjust(view, { record: placeOf(hit), showsContext })}
            onNearEnd={() => void results.more()}
          >
            <div class="list-end">
              {isListStopped && 'The search is stopped. There may be more records.'}
              {(paging === 'loading' || paging === 'more') && !isListStopped && (
                <Spinner label={`${formatCount(hits.length)} loaded`} />
              )}
              {paging === 'end' && 'No more records in this time range'}
              {paging === 'failed' && 'The next records could not be loaded'}
              {paging === 'full' && `The page is full at ${counted(hits.length, 'record')}. Zoom in, or download them.`}
            </div>
          </HitList>
        )}
        <ProgressBar jobs={jobs} job={slowJob} />
      </section>
      {view.record !== '' && <Details view={view} hit={openHit} mark={mark} />}
      {dialog === 'download' && <Download run={{ ...run, view }} onClose={() => setDialog(undefined)} />}
      {dialog === 'facets' && (
        <Dialog title="Labels and fields" onClose={() => setDialog(undefined)}>
          <Facets counts={counts} />
        </Dialog>
      )}
      {view.top !== '' && !isEmpty && (
        <TopValues
          run={{ view, nowMs: view.live === 'off' ? run.nowMs : Date.now() }}
          field={{ name: view.top, isInLine: view.top !== 'topic' && view.top !== levelField }}
        />
      )}
    </div>
  );
}

function totalOf(view: View, { hits, paging }: ResultsState, histogram: Histogram | undefined): string {
  if (paging === 'end' && view.live === 'off') return counted(hits.length, 'record');
  if (histogram === undefined) return 'Records';
  const total = sumOf(histogram.levels, (level) => level.total);
  if (histogram.pending === undefined) return counted(total, 'record');
  return `At least ${counted(Math.max(total, hits.length), 'record')}`;
}

interface HistogramProps {
  readonly view: View;
  readonly histogram: Histogram;
}

function Levels({ view, histogram }: HistogramProps): JSX.Element {
  return (
    <div class="legend" role="group" aria-label="Levels">
      {histogram.levels.slice(0, levelsMax).map(({ level, total }) => (
        <button
          key={level}
          title="Only this level"
          onClick={() => toggleFilter(view, { name: levelField, value: level, isExcluded: false })}
        >
          <Swatch color={colorOfLevel(level)} />
          <Text value={level || 'none'} max={20} />{' '}
          <span class="faint">
            {formatCount(total)}
            {histogram.pending && '+'}
          </span>
        </button>
      ))}
    </div>
  );
}
