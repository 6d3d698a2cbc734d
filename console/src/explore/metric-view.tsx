/** The answer to a metric query of LogQL. It is made anew for each search. */
import type { JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { formatCount, formatNumber } from '../lib/format.js';
import { useLoad } from '../lib/use-load.js';
import { Chart, Swatch, type ChartSeries } from '../ui/chart.js';
import { Empty, Spinner } from '../ui/states.js';
import { Text } from '../ui/text.js';
import { Gaps, SearchError } from './gaps.js';
import { backgroundJob, type Progress } from './progress/jobs.js';
import { Share } from './progress/progress-bar.js';
import { loadMetric, type MetricAnswer } from './queries.js';
import { rangeOf } from './time-range.js';
import { search, type View } from './view.js';

const seriesMax = 50;
/** A query that runs once and shows its progress may take longer than one that repeats. */
const singleRunLimitMs = 600_000;

export interface MetricSeries extends ChartSeries {
  /** The last value, the mean and the maximum. */
  readonly figures: readonly number[];
}

/** The series with the highest maximum comes first. */
export function seriesOf({ series, xs }: MetricAnswer & { readonly xs: readonly number[] }): MetricSeries[] {
  return series
    .map(({ labels, times_unix_ms: times, values }) => {
      const finite = values.filter((value) => typeof value === 'number');
      const byTime = new Map(times.map((timeMs, at) => [timeMs, values[at]]));
      return {
        label:
          Object.entries(labels)
            .map(([name, value]) => `${name}=${value}`)
            .join(', ') || 'value',
        values: xs.map((x) => byTime.get(x)).map((value) => (typeof value === 'number' ? value : null)),
        figures: [
          Number(values.at(-1)),
          finite.reduce((sum, value) => sum + value, 0) / finite.length,
          Math.max(...finite),
        ],
      };
    })
    .sort((a, b) => (b.figures[2] ?? 0) - (a.figures[2] ?? 0));
}

export function MetricView({ view }: { readonly view: View }): JSX.Element {
  const refreshMs = view.live === 'on' ? 3000 : undefined;
  const limitMs = view.live === 'on' ? undefined : singleRunLimitMs;
  const [share, setShare] = useState<number>();
  const report = (progress: Progress | undefined): void => setShare(progress?.share);
  const { data, error, isLoading } = useLoad(
    (signal) => loadMetric({ view, nowMs: Date.now() }, { ...backgroundJob(signal, limitMs), report }),
    [],
    { refreshMs },
  );
  const { xs = [], gaps = [] } = data ?? {};
  const all = useMemo(() => (data === undefined ? [] : seriesOf(data)), [data]);
  const series = useMemo(
    () => all.slice(0, seriesMax).map((each, at) => ({ ...each, color: `--series-${(at % 8) + 1}` })),
    [all],
  );
  const zoom = (first: number, last: number): void => {
    if (first < last) search(view, { ...rangeOf({ fromMs: xs[first] ?? 0, toMs: xs[last] ?? 0 }), live: 'off' });
  };
  return (
    <div class="answer">
      {error !== undefined && <SearchError view={view} error={error} />}
      <Gaps gaps={gaps} />
      {isLoading && (
        <div class="empty">
          <Spinner label="Computing" />
          {share !== undefined && <Share share={share} />}
        </div>
      )}
      {data !== undefined && series.length === 0 && <Empty title="The query has no values in this time range" />}
      {series.length > 0 && (
        <>
          <Chart label="Values over time" xs={xs} series={series} height={280} hasLegend={false} onSelect={zoom} />
          <div class="result-table">
            <table>
              <thead>
                <tr>
                  <th>Series{all.length > seriesMax && `: the highest ${seriesMax} of ${formatCount(all.length)}`}</th>
                  <th class="number">Last</th>
                  <th class="number">Mean</th>
                  <th class="number">Max</th>
                </tr>
              </thead>
              <tbody>
                {series.map(({ label, color, figures }) => (
                  <tr key={label}>
                    <td>
                      <span class="row">
                        <Swatch color={color} />
                        <Text value={label} max={300} />
                      </span>
                    </td>
                    {figures.map((figure, at) => (
                      <td key={at} class="number">
                        {formatNumber(figure)}
                      </td>
                    ))}
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        </>
      )}
    </div>
  );
}
