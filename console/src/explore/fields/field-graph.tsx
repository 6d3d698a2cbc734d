/** The values of the numeric field `view.graph` over time. */
import type { JSX } from 'preact';
import { asApiError } from '../../lib/api.js';
import { formatBytes, formatDuration, formatNumber } from '../../lib/format.js';
import { useLoad } from '../../lib/use-load.js';
import { Chart, type ChartSeries } from '../../ui/chart.js';
import { Await, Notice } from '../../ui/states.js';
import { compile } from '../compile.js';
import { Gaps } from '../gaps.js';
import { valueOf } from '../hits.js';
import { groupingName, groupingStagesOf, logQueryOf } from '../logql.js';
import { backgroundJob } from '../progress/jobs.js';
import { having, loadBuckets, loadHits, loadSpan, type Buckets, type Run } from '../queries.js';
import type { Span } from '../time-range.js';
import { unitOf, type Unit } from './values.js';

const sampleSize = 50;
/** None of them is the color of a warning or an error, whose counts stand above the graph. */
const colors = ['--series-1', '--series-4', '--series-8'];
const formats = {
  number: {},
  duration: {
    format: (seconds: number) => (seconds < 1 ? `${formatNumber(seconds * 1000)} ms` : formatDuration(seconds * 1000)),
  },
  bytes: { format: formatBytes },
};

export interface Graph extends Omit<Buckets, 'series'> {
  readonly unit: Unit;
  /** Sentences on what the graph lacks. */
  readonly note: string;
  readonly series: readonly ChartSeries[];
}

/** Answers null if the field has no numbers. */
export async function loadGraph(run: Run, signal: AbortSignal): Promise<Graph | null> {
  const name = run.view.graph;
  const view = having(run.view, { name, isInLine: true });
  const log = logQueryOf(await compile(view.text, signal), run.view.filters, true);
  const [span, { hits }] = await Promise.all([
    loadSpan(run, backgroundJob(signal)),
    loadHits({ ...run, view }, sampleSize, backgroundJob(signal)),
  ]);
  const sample = hits.map((hit) => valueOf(hit, name)).filter((value) => /\d/.test(value));
  const unit = unitOf(sample);
  if (span === undefined || unit === undefined) return null;
  const label = groupingName(name);
  const samples = `${log}${groupingStagesOf([name])} | unwrap ${unit === 'number' ? label : `${unit}(${label})`} | __error__=""`;
  const load = (call: string): Promise<Buckets> =>
    loadBuckets(view, span, (lengthMs) => `${call}${samples} [${lengthMs}ms]) by ()`, signal);
  const [mean, p95, max] = await Promise.all([
    load('avg_over_time('),
    // An exact quantile needs all values at once, which may be too many.
    load('quantile_over_time(0.95, ').catch((error: unknown) => {
      if (asApiError(error).reason === 'QUERY_LIMIT_EXCEEDED') return undefined;
      throw error;
    }),
    load('max_over_time('),
  ]);
  const series = Object.entries({ mean, '95th percentile': p95, max }).flatMap(([label, buckets], at) =>
    [...(buckets?.series.values() ?? [])].map((values) => ({ label, values, color: colors[at] ?? '' })),
  );
  const note = `Only ${unit === 'bytes' ? 'size' : unit}s are drawn.${p95 ? '' : ' There are too many for a percentile.'}`;
  return { ...mean, unit, series, note };
}

interface FieldGraphProps {
  readonly run: Run;
  /** Called with the time that the user has dragged over. */
  readonly onSelect?: ((span: Span) => void) | undefined;
}

export function FieldGraph({ run, onSelect }: FieldGraphProps): JSX.Element {
  const { view } = run;
  const loaded = useLoad(
    (signal) => loadGraph(view.live === 'off' ? run : { view, nowMs: Date.now() }, signal),
    [view.graph, run.nowMs],
    { refreshMs: view.live === 'on' ? 10_000 : undefined },
  );
  return (
    <Await loaded={loaded}>
      {(graph) => (
        <>
          <Gaps gaps={graph?.gaps ?? []} />
          <GraphChart graph={graph} name={view.graph} onSelect={onSelect} />
        </>
      )}
    </Await>
  );
}

interface GraphChartProps extends Pick<FieldGraphProps, 'onSelect'> {
  readonly graph: Graph | null;
  readonly name: string;
}

export function GraphChart({ graph, name, onSelect }: GraphChartProps): JSX.Element {
  if (graph === null)
    return <Notice tone="info">In these records the field is not a number, a duration or a size.</Notice>;
  const { xs, series, stepMs, fromMs, toMs, unit, note } = graph;
  const select = (first: number, last: number): void =>
    onSelect?.({ fromMs: fromMs + first * stepMs, toMs: Math.min(toMs, fromMs + (last + 1) * stepMs) });
  return (
    <Chart
      label={`${name} over time`}
      height={140}
      {...{ xs, series, stepMs, note, ...formats[unit], ...(onSelect && { onSelect: select }) }}
    />
  );
}
