/** Lines or stacked bars, drawn by uPlot. The tooltip and the selection are ours, because uPlot's need a mouse. */
import 'uplot/dist/uPlot.min.css';
import './chart.css';
import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { formatCompact, formatNumber, formatTime } from '../lib/format.js';
import { useStore } from '../lib/store.js';
import { colorOf, theme } from '../lib/theme.js';
import { Text, visible } from './text.js';

export interface ChartSeries {
  readonly label: string;
  /** One for each of `xs`. */
  readonly values: readonly (number | null)[];
  /** A token of tokens.css. By default the next of `--series-N`. */
  readonly color?: string;
}

export interface ChartProps {
  /** For those who cannot see it. */
  readonly label: string;
  /** Ascending times in milliseconds, or names. */
  readonly xs: readonly number[] | readonly string[];
  readonly series: readonly ChartSeries[];
  readonly kind?: 'lines' | 'bars';
  /** Of bars over time: each covers so much from its x. */
  readonly stepMs?: number;
  readonly height?: number;
  readonly format?: (value: number) => string;
  readonly hasLegend?: boolean;
  /** It stands at the end of the legend. */
  readonly note?: string;
  /** A time to highlight. */
  readonly marked?: { readonly fromMs: number; readonly toMs: number } | undefined;
  /** A time whose values are not complete. It is hatched, so that it does not look like zero. */
  readonly pending?: ChartProps['marked'];
  /** Called with the first and last index that the user has dragged over, or clicked. */
  readonly onSelect?: (first: number, last: number) => void;
}

const tooltipRowsMax = 10;
const legendItemsMax = 24;

const tokenOf = ({ color }: ChartSeries, at: number): string => color ?? `--series-${(at % 8) + 1}`;
const areNames = (xs: ChartProps['xs']): xs is readonly string[] => typeof xs[0] === 'string';

export function Swatch({ color }: { readonly color: string }): JSX.Element {
  return <span class="swatch" style={{ background: `var(${color})` }} />;
}

export function Chart(props: ChartProps): JSX.Element {
  const { label, xs, series, kind, height = 180, hasLegend = series.length > 1, onSelect } = props;
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const latest = useRef(props);
  latest.current = props;
  /** Indexes: where the pointer is, and where a drag began. */
  const [pointer, setPointer] = useState<{ readonly at: number; readonly from?: number | undefined }>();
  const shape = JSON.stringify([useStore(theme), kind, height, areNames(xs), series.map(tokenOf)]);

  useLayoutEffect(() => {
    const element = box.current;
    if (element === null) return undefined;
    const options = optionsOf(() => latest.current);
    const made = new uPlot({ ...options, width: element.clientWidth, height }, dataOf(props), element);
    plot.current = made;
    const observer = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [shape]);
  useLayoutEffect(() => plot.current?.setData(dataOf(props)), [xs, series, props.marked?.fromMs, props.marked?.toMs]);

  const indexAt = ({ clientX }: PointerEvent): number =>
    plot.current?.posToIdx(clientX - plot.current.over.getBoundingClientRect().left) ?? 0;
  /** In pixels from the left of the chart; `side` is -1 or 1 for an edge of a bar. */
  const pixelOf = (index: number, side: number): number => {
    const x = (plot.current?.data[0][index] ?? 0) + (side * barWidthOf(props)) / 2;
    return (plot.current?.valToPos(x, 'x') ?? 0) + (plot.current?.over.offsetLeft ?? 0);
  };
  const shown = pointer !== undefined && pointer.at < xs.length ? pointer : undefined;
  const ends = [shown?.at ?? 0, shown?.from ?? shown?.at ?? 0];
  const [first, last] = [Math.min(...ends), Math.max(...ends)];
  const [left, right] = shown === undefined ? [0, 0] : [pixelOf(first, -1), pixelOf(last, 1)];
  const width = box.current?.clientWidth ?? 0;
  const x = shown === undefined ? 0 : pixelOf(shown.at, 0);

  return (
    <figure class="chart">
      <div
        class={onSelect === undefined ? 'chart-area' : 'chart-area selectable'}
        role="img"
        aria-label={label}
        onPointerMove={(event) => {
          const at = indexAt(event);
          setPointer((now) => (now?.at === at ? now : { at, from: now?.from }));
        }}
        onPointerDown={(event) => {
          if (onSelect === undefined || event.button !== 0) return;
          event.currentTarget.setPointerCapture(event.pointerId);
          setPointer({ at: indexAt(event), from: indexAt(event) });
        }}
        onPointerUp={(event) => {
          const [from, at] = [pointer?.from, indexAt(event)];
          if (from === undefined) return;
          setPointer(undefined);
          onSelect?.(Math.min(from, at), Math.max(from, at));
        }}
        onPointerLeave={() => setPointer(undefined)}
      >
        <div ref={box} style={{ height: `${height}px` }} />
        {shown !== undefined && (
          <>
            <div class="chart-band" style={{ left: `${left}px`, width: `${Math.max(1, right - left)}px` }} />
            {/* During a drag it would hide what is selected. */}
            {first === last && (
              <div
                class="chart-tooltip"
                style={x < width / 2 ? { left: `${x + 16}px` } : { right: `${width - x + 16}px` }}
              >
                <Tooltip {...props} at={shown.at} />
              </div>
            )}
          </>
        )}
      </div>
      {hasLegend && (
        <figcaption class="legend">
          {series.slice(0, legendItemsMax).map((each, at) => (
            <span key={at}>
              <Swatch color={tokenOf(each, at)} />
              <Text value={each.label} max={80} />
            </span>
          ))}
          {series.length > legendItemsMax && <span>and {series.length - legendItemsMax} more</span>}
          {props.note !== undefined && <span class="faint">{props.note}</span>}
        </figcaption>
      )}
    </figure>
  );
}

function Tooltip({
  xs,
  series,
  stepMs = 1000,
  format = formatNumber,
  pending,
  at,
}: ChartProps & { readonly at: number }): JSX.Element {
  const x = xs[at] ?? '';
  const rows = series
    .flatMap((each, index) => {
      const value = each.values[at] ?? undefined;
      return value === undefined ? [] : [{ label: each.label, color: tokenOf(each, index), value }];
    })
    .sort((a, b) => b.value - a.value);
  return (
    <>
      <strong>{typeof x === 'string' ? <Text value={x} max={80} /> : formatTime(x, { withMs: stepMs < 1000 })}</strong>
      {pending !== undefined && Number(x) >= pending.fromMs && Number(x) < pending.toMs && <div>Not fully counted</div>}
      {rows.slice(0, tooltipRowsMax).map(({ label, color, value }, index) => (
        <div key={index} class="row">
          <Swatch color={color} />
          <span class="grow ellipsis">
            <Text value={label} max={80} />
          </span>
          <span class="number">{format(value)}</span>
        </div>
      ))}
    </>
  );
}

function barWidthOf({ xs, kind, stepMs }: ChartProps): number {
  if (areNames(xs)) return 1;
  if (kind !== 'bars') return 0;
  return (
    stepMs ?? xs.slice(1).reduce((least, x, at) => Math.min(least, x - (xs[at] ?? 0)), xs.length > 1 ? Infinity : 1000)
  );
}

/** A stack is drawn as bars of running sums, the tallest first. */
function dataOf({ xs, series, kind, stepMs = 0 }: ChartProps): uPlot.AlignedData {
  const places = xs.map((x, at) => (typeof x === 'string' ? at : x + (kind === 'bars' ? stepMs / 2 : 0)));
  if (kind !== 'bars') return [places, ...series.map(({ values }) => [...values])];
  const sums = xs.map(() => 0);
  const stacked = series.map(({ values }) =>
    values.map((value, at) => (value === null ? null : (sums[at] = (sums[at] ?? 0) + value))),
  );
  return [places, ...stacked.reverse()];
}

/** For each least distance of ticks: the text of a tick, and of one that begins a year or a day. */
const timeTicks = [
  [365 * 86_400_000, '{YYYY}', null, null, null, null, null, null, 0],
  [28 * 86_400_000, '{MMM}', '{MMM} {YYYY}', null, null, null, null, null, 0],
  [86_400_000, '{MMM} {D}', null, null, null, null, null, null, 0],
  [60_000, '{HH}:{mm}', null, null, '{MMM} {D} {HH}:{mm}', null, null, null, 0],
  [1000, '{HH}:{mm}:{ss}', null, null, null, null, null, null, 0],
  [1, '{HH}:{mm}:{ss}.{fff}', null, null, null, null, null, null, 0],
];

/** Without uPlot's 2.5, which no count has. */
const valueSteps = Array.from({ length: 30 }, (_, at) => [1, 2, 5].map((digit) => Number(`${digit}e${at - 9}`))).flat();

function drawMark(plot: uPlot, { marked }: ChartProps): void {
  if (marked === undefined) return;
  const { ctx, bbox } = plot;
  const left = Math.max(bbox.left, plot.valToPos(marked.fromMs, 'x', true));
  const right = Math.min(bbox.left + bbox.width, plot.valToPos(marked.toMs, 'x', true));
  ctx.save();
  ctx.globalAlpha = 0.22;
  ctx.fillStyle = colorOf('--accent');
  ctx.fillRect(left, 0, Math.max(0, right - left), bbox.top + bbox.height);
  ctx.restore();
}

function drawPending(plot: uPlot, { pending }: ChartProps): void {
  if (pending === undefined) return;
  const { ctx } = plot;
  const { top, height } = plot.bbox;
  const left = plot.valToPos(pending.fromMs, 'x', true);
  const right = plot.valToPos(pending.toMs, 'x', true);
  ctx.save();
  ctx.beginPath();
  ctx.rect(left, top, right - left, height);
  ctx.clip();
  ctx.beginPath();
  for (let x = left - height; x < right; x += 8 * uPlot.pxRatio) {
    ctx.moveTo(x, top + height);
    ctx.lineTo(x + height, top);
  }
  ctx.lineWidth = uPlot.pxRatio;
  ctx.strokeStyle = colorOf('--border-strong');
  ctx.stroke();
  ctx.restore();
}

/** A value without a neighbour has no line, so it needs a point also where uPlot finds the points too close. */
function lonePoints({ data }: uPlot, series: number, showsAll: boolean): number[] | null {
  const has = (at: number): boolean => typeof data[series]?.[at] === 'number';
  return showsAll ? null : Array.from(data[0], (_, at) => at).filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}

function optionsOf(current: () => ChartProps): Omit<uPlot.Options, 'width' | 'height'> {
  const { xs, series, kind } = current();
  const axis = {
    stroke: colorOf('--text-faint'),
    font: `11px ${getComputedStyle(document.body).fontFamily}`,
    ticks: { show: false },
    gap: 6,
  };
  const nameAt = (at: number): string => visible(String(current().xs[at] ?? ''), 14);
  const ticks: uPlot.Axis = areNames(xs)
    ? { incrs: [1, 2, 5, 10, 20, 50, 100, 500], values: (_, places) => places.map(nameAt) }
    : {
        values: timeTicks,
        // Ticks with milliseconds are wider.
        space: ({ width }, _, from, to) => (to - from < width * 20 ? 100 : 60),
        // The text of a tick at the right edge would be cut off.
        filter: (plot, times) =>
          times.filter((time) => plot.valToPos(time, 'x') < plot.bbox.width / uPlot.pxRatio - 28),
      };
  const drawn = series.map((each, at): uPlot.Series => {
    const color = colorOf(tokenOf(each, at));
    if (kind !== 'bars') return { stroke: color, width: 1.5, points: { size: 4, fill: color, filter: lonePoints } };
    const paths = uPlot.paths.bars?.({ size: [0.84, 90] });
    return { fill: color, width: 0, points: { show: false }, ...(paths && { paths }) };
  });
  return {
    ms: 1,
    padding: [8, 12, 0, 0],
    cursor: { show: false },
    legend: { show: false },
    hooks: { drawClear: [(plot) => drawMark(plot, current()), (plot) => drawPending(plot, current())] },
    scales: {
      x: {
        time: !areNames(xs),
        range: ({ data: [places] }) => {
          const margin = barWidthOf(current()) / 2 || (places.length > 1 ? 0 : 1000);
          return [(places[0] ?? 0) - margin, (places[places.length - 1] ?? 0) + margin];
        },
      },
      y: { range: (_, least, most) => [Math.min(0, least), most > 0 ? most * 1.05 : 1] },
    },
    axes: [
      { ...axis, ...ticks, size: 24, space: 96, grid: { show: false } },
      {
        ...axis,
        space: 26,
        incrs: valueSteps,
        size: current().format === undefined ? 46 : 72,
        grid: { stroke: colorOf('--border'), width: 1 },
        values: (_, values) => values.map((value) => (current().format ?? formatCompact)(value)),
      },
    ],
    series: [{}, ...(kind === 'bars' ? drawn.reverse() : drawn)],
  };
}
