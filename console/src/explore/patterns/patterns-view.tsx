/** The Patterns tab: a search folded into templates, or what is different in a part of its time. It is made anew for each search. */
import './patterns.css';
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { counted, formatCount, formatDuration } from '../../lib/format.js';
import { useLoad } from '../../lib/use-load.js';
import { Button } from '../../ui/controls.js';
import { Empty, Notice, Spinner } from '../../ui/states.js';
import { Bars } from '../bars.js';
import { loadHistogram } from '../counts/count.js';
import { Gaps, SearchError } from '../gaps.js';
import type { Compiled } from '../logql.js';
import { NoHits } from '../no-hits.js';
import type { Run } from '../queries.js';
import { nameOf, rangeOf, type Span } from '../time-range.js';
import { search, type View } from '../view.js';
import { PatternTable } from './pattern-table.js';
import { loadPatterns, spikeOf, type Patterns } from './patterns.js';

const liveRefreshMs = 5000;

export function PatternsView({ view, compiled }: { readonly view: View; readonly compiled: Compiled }): JSX.Element {
  const [startedMs] = useState(Date.now);
  const runNow = (): Run => ({ view, nowMs: view.live === 'off' ? startedMs : Date.now() });
  const refreshMs = view.live === 'on' ? liveRefreshMs : undefined;
  const histogram = useLoad((signal) => loadHistogram(runNow(), signal), [], { refreshMs });
  const { data, error, isLoading } = useLoad((signal) => loadPatterns(runNow(), signal), [view.spike], { refreshMs });
  const spike = spikeOf(view);
  const failure = error ?? histogram.error;
  const compare = (span: Span): void => search(view, { spike: Object.values(rangeOf(span)).join('/') });
  return (
    <section class="results patterns" aria-label="Patterns" aria-busy={isLoading}>
      <div class="problems">
        {failure !== undefined && <SearchError view={view} error={failure} />}
        <Gaps gaps={data?.gaps ?? []} />
        {data?.summary.sampled === true && <Sampled summary={data.summary} />}
      </div>
      <div class="overview">
        <div class="row summary">
          <strong class="nowrap total">{data === undefined ? 'Patterns' : totalOf(data, spike)}</strong>
          <span class="grow muted">
            {spike === undefined ? 'Drag over a spike to see what is different in it.' : comparisonOf(data, spike)}
          </span>
          {spike !== undefined && (
            <Button kind="quiet" small icon="close" onClick={() => search(view, {})}>
              All patterns
            </Button>
          )}
        </div>
        <div class="histogram">
          {histogram.data && <Bars histogram={histogram.data} marked={spike} onSelect={compare} />}
          {histogram.isLoading && <Spinner label="Counting" />}
        </div>
      </div>
      <div class="pattern-list">
        {isLoading && (
          <div class="empty">
            <Spinner label={spike === undefined ? 'Finding patterns' : 'Comparing'} />
          </div>
        )}
        {data?.patterns.length === 0 &&
          (spike === undefined ? <NoHits {...runNow()} /> : <Empty title={nothingOf(data)} />)}
        {data !== undefined && data.patterns.length > 0 && (
          <PatternTable view={view} query={compiled.query} answer={data} />
        )}
      </div>
    </section>
  );
}

function totalOf({ patterns, summary }: Patterns, spike: Span | undefined): string {
  if (spike !== undefined) return counted(patterns.length, 'change');
  return `${counted(patterns.length, 'pattern')} in ${counted(summary.records, 'record')}`;
}

function comparisonOf(answer: Patterns | undefined, spike: Span): string {
  const comparedMs = answer?.summary.compared_ms ?? 0;
  return nameOf(rangeOf(spike)) + (comparedMs > 0 ? `, against the ${formatDuration(comparedMs)} before` : '');
}

function nothingOf({ summary }: Patterns): string {
  return summary.compared_ms === 0 ? 'There are no earlier records to compare with' : 'Nothing is new, gone or surging';
}

function Sampled({ summary }: Pick<Patterns, 'summary'>): JSX.Element {
  return (
    <Notice tone="info">
      This is a sample: {formatCount(summary.records_read)} of{' '}
      {counted(summary.records + summary.records_before, 'record')}. Counts are estimates, and a rare pattern may be
      missing.
    </Notice>
  );
}
