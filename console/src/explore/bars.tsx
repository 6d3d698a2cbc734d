import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { formatDuration } from '../lib/format.js';
import { Chart } from '../ui/chart.js';
import type { Histogram } from './counts/tally.js';
import { colorOfLevel } from './hits.js';
import { nameOf, rangeOf, type Span } from './time-range.js';

interface BarsProps {
  readonly histogram: Histogram;
  readonly marked?: Span | undefined;
  /** Called with the time that the user has dragged over. */
  readonly onSelect: (span: Span) => void;
}

/** Records over time, by level. */
export function Bars({ histogram, marked, onSelect }: BarsProps): JSX.Element {
  const { xs, stepMs, fromMs, toMs, pending } = histogram;
  const series = useMemo(
    () => histogram.levels.map(({ level, values }) => ({ label: level || 'none', values, color: colorOfLevel(level) })),
    [histogram],
  );
  const select = (first: number, last: number): void =>
    onSelect({ fromMs: fromMs + first * stepMs, toMs: Math.min(toMs, fromMs + (last + 1) * stepMs) });
  const lack = pending === undefined ? '' : `. Not fully counted from ${nameOf(rangeOf(pending))}`;
  const label = `Records by level, ${formatDuration(stepMs)} per bar${lack}`;
  return (
    <Chart
      kind="bars"
      height={124}
      hasLegend={false}
      onSelect={select}
      {...{ label, xs, series, stepMs, marked, pending }}
    />
  );
}
