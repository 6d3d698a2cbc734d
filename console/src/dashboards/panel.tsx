/** One panel. It sends Explore's requests with the viewer's token, so both show the same. */
import type { ComponentChildren, JSX } from 'preact';
import { Bars } from '../explore/bars.js';
import { compile } from '../explore/compile.js';
import { loadHistogram } from '../explore/counts/count.js';
import { GraphChart, loadGraph } from '../explore/fields/field-graph.js';
import { Gaps } from '../explore/gaps.js';
import { HitList } from '../explore/hit-list.js';
import { placeOf } from '../explore/hits.js';
import { logQueryOf, markOf } from '../explore/logql.js';
import { seriesOf } from '../explore/metric-view.js';
import { backgroundJob } from '../explore/progress/jobs.js';
import { loadHits, loadMetric, type Gap, type Run } from '../explore/queries.js';
import { rangeOf, type Span, type TimeRange } from '../explore/time-range.js';
import { hrefOfView, type View } from '../explore/view.js';
import { api, asApiError } from '../lib/api.js';
import { counted, formatCount } from '../lib/format.js';
import { navigate } from '../lib/router.js';
import { session } from '../lib/session.js';
import { sumOf } from '../lib/sum.js';
import { useLoad } from '../lib/use-load.js';
import { Chart } from '../ui/chart.js';
import { Await, Empty } from '../ui/states.js';
import { Text, visible } from '../ui/text.js';
import { selectedTopics, viewOfPanel, type Panel } from './saved.js';

export const refreshMs = 60_000;
const linesMax = 50;
const seriesMax = 8;
/** A whole dashboard at once would take all of the browser's connections, and of the token's concurrent queries. */
const loadsMax = 2;
const loads = new Set<Promise<unknown>>();

async function inTurn<Result>(load: () => Promise<Result>): Promise<Result> {
  while (loads.size >= loadsMax) await Promise.race(loads);
  const result = load();
  const ended: Promise<unknown> = Promise.allSettled([result]).then(() => loads.delete(ended));
  loads.add(ended);
  return result;
}

/** A query silently skips a topic that it names and that the token may not read, which would look like a count of 0. */
async function requireNamedTopics(logql: string, signal: AbortSignal): Promise<void> {
  const topic = selectedTopics(logql);
  if (topic.length === 0 || session.value.token === undefined) return;
  const params = { topic, names_only: true, since_unix_nanos: 1, until_unix_nanos: 2 };
  await api('/v1/query/sources', { params, signal }).catch((error: unknown) => {
    if (asApiError(error).status === 403) throw error;
  });
}

interface Content {
  /** It is false if no record matches. */
  readonly body: JSX.Element | false;
  readonly note?: string | undefined;
  readonly gaps: readonly Gap[];
}

async function loadContent(run: Run, show: string, zoom: (span: Span) => void, signal: AbortSignal): Promise<Content> {
  const { view } = run;
  const compiled = await compile(view.text, signal);
  await requireNamedTopics(logQueryOf(compiled, view.filters), signal);
  if (compiled.mode === 'metric') return loadMetricChart(run, zoom, signal);
  if (show === 'list') return loadList(run, markOf(compiled), signal);
  if (show === 'chart' && view.graph !== '') {
    const graph = await loadGraph(run, signal);
    return { body: <GraphChart graph={graph} name={view.graph} onSelect={zoom} />, gaps: graph?.gaps ?? [] };
  }
  const histogram = await loadHistogram(run, signal);
  const { levels = [], gaps = [] } = histogram ?? {};
  const total = sumOf(levels, (level) => level.total);
  if (show === 'count') return { body: <p class="panel-count">{formatCount(total)}</p>, gaps };
  if (histogram === null || total === 0) return { body: false, gaps };
  return { body: <Bars histogram={histogram} onSelect={zoom} />, note: counted(total, 'record'), gaps };
}

async function loadMetricChart(run: Run, zoom: (span: Span) => void, signal: AbortSignal): Promise<Content> {
  const answer = await loadMetric(run, backgroundJob(signal));
  const { xs, gaps } = answer;
  const all = seriesOf(answer);
  const select = (first: number, last: number): void => {
    if (first < last) zoom({ fromMs: xs[first] ?? 0, toMs: xs[last] ?? 0 });
  };
  const body = all.length > 0 && (
    <Chart label="Values over time" xs={xs} series={all.slice(0, seriesMax)} height={140} onSelect={select} />
  );
  return {
    body,
    gaps,
    note: all.length > seriesMax ? `The highest ${seriesMax} of ${formatCount(all.length)} series` : undefined,
  };
}

async function loadList(run: Run, mark: RegExp | undefined, signal: AbortSignal): Promise<Content> {
  const { view } = run;
  const { hits, gaps, next_page_token: next } = await loadHits(run, linesMax, backgroundJob(signal));
  const body = hits.length > 0 && (
    <div class="panel-list">
      <HitList
        {...{ hits, mark }}
        columns={view.columns}
        added={0}
        open=""
        onOpen={(hit, showsContext = false) => navigate(hrefOfView({ ...view, record: placeOf(hit), showsContext }))}
        onNearEnd={() => {}}
      >
        {null}
      </HitList>
    </div>
  );
  const shown = `The ${view.isOldestFirst ? 'oldest' : 'newest'} ${counted(hits.length, 'record')}`;
  return { body, gaps, note: next === '' ? undefined : shown };
}

export function Unreadable(): JSX.Element {
  return <Empty icon="info" title="You may not read the topic of this search" />;
}

interface PanelProps {
  readonly panel: Panel;
  readonly range: TimeRange;
  /** A new value loads the panel again. */
  readonly round: number;
  readonly onZoom: (range: TimeRange) => void;
}

export function PanelCard({ children, ...props }: PanelProps & { readonly children: ComponentChildren }): JSX.Element {
  const { title, topic, query, width, hidden } = props.panel;
  const view = viewOfPanel(props.panel, props.range);
  return (
    <section
      class="card stack dashboard-panel"
      style={{ '--span': width }}
      aria-label={hidden ? 'Hidden panel' : title}
    >
      {!hidden && (
        <header class="row wrap">
          <h2 class="grow">
            <a href={hrefOfView(view)} title={`Open in Explore\n${visible(query)}`}>
              <Text value={title} />
            </a>
          </h2>
          {children || (
            <small class="muted">
              <Text value={topic || (session.value.token === undefined ? '' : 'your topics')} />
            </small>
          )}
        </header>
      )}
      {hidden ? <Unreadable /> : <PanelBody {...props} view={view} />}
    </section>
  );
}

function PanelBody({ panel: { show }, view, round, onZoom }: PanelProps & { readonly view: View }): JSX.Element {
  const loaded = useLoad(
    (signal) => {
      // The time is taken before the wait, so that all panels begin at the same one.
      const run = { view, nowMs: Date.now() };
      return inTurn(() => loadContent(run, show, (span) => onZoom(rangeOf(span)), signal));
    },
    [view, show, round],
    { refreshMs: view.to === '' && view.from !== 'all' ? refreshMs : undefined },
  );
  if (loaded.error?.status === 403) return <Unreadable />;
  return (
    <Await loaded={loaded}>
      {({ body, note, gaps }) => (
        <>
          <Gaps gaps={gaps} />
          {body || <p class="empty">No records match in this time range</p>}
          {note !== undefined && <small class="muted">{note}</small>}
        </>
      )}
    </Await>
  );
}
