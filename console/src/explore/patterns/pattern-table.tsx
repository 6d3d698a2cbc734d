import type { JSX } from 'preact';
import { formatCount } from '../../lib/format.js';
import { Badge } from '../../ui/layout.js';
import { none, Table, type Column } from '../../ui/table.js';
import { Text } from '../../ui/text.js';
import { colorOfLevel } from '../hits.js';
import { rangeOf } from '../time-range.js';
import { hrefOfView, type View } from '../view.js';
import { spikeOf, type Pattern, type Patterns } from './patterns.js';

const variable = /(<_>)/;

interface PatternTableProps {
  readonly view: View;
  /** The LogQL of the view's text. */
  readonly query: string;
  readonly answer: Patterns;
}

export function PatternTable({ view, query, answer }: PatternTableProps): JSX.Element {
  const { patterns, summary } = answer;
  const spike = spikeOf(view);
  /** What is gone has its lines in the time before. */
  const linesOf = ({ filter, change }: Pattern): string => {
    const span = spike && change === 'gone' ? { fromMs: spike.fromMs - summary.compared_ms, toMs: spike.toMs } : spike;
    const text = `${query.trimEnd()}${view.text.includes('#') ? '\n' : ' '}${filter}`;
    return hrefOfView({ ...view, tab: 'logs', text, ...(span && rangeOf(span)) });
  };
  const columns: Column<Pattern>[] = [
    ...(spike === undefined ? [] : [{ title: 'Change', cell: (pattern: Pattern) => <Change {...pattern} /> }]),
    { title: 'Count', class: 'number', cell: ({ count }) => (summary.sampled ? '~' : '') + formatCount(count) },
    { title: 'Trend', class: 'wide-only', cell: (pattern) => <Trend {...pattern} /> },
    {
      title: 'Level',
      class: 'wide-only',
      cell: ({ level }) => (level === 'unknown' ? none : <Text value={level} max={10} />),
    },
    { title: 'Pattern', class: 'template', cell: (pattern) => <Template pattern={pattern} href={linesOf(pattern)} /> },
  ];
  return <Table label={spike === undefined ? 'Patterns' : 'Changes'} items={patterns} columns={columns} />;
}

function Change({ change, count, expected = 0 }: Pattern): JSX.Element {
  if (change === 'surging') return <Badge tone="warn">{formatCount(Math.round(count / expected))}× the rate</Badge>;
  return <Badge tone={change === 'new' ? 'bad' : 'neutral'}>{change}</Badge>;
}

function Trend({ trend, level }: Pattern): JSX.Element {
  const peak = Math.max(1, ...trend);
  // A step with any line has a bar that can be seen.
  const bars = trend.map((count, at) => (count === 0 ? '' : `M${at} 1h0.9V${0.9 * (1 - count / peak)}h-0.9z`));
  return (
    <svg class="trend" viewBox={`0 0 ${trend.length} 1`} preserveAspectRatio="none" aria-hidden="true">
      <path d={bars.join('')} style={{ fill: `var(${colorOfLevel(level)})` }} />
    </svg>
  );
}

function Template({ pattern, href }: { readonly pattern: Pattern; readonly href: string }): JSX.Element {
  const places = (pattern.labels ?? []).map(
    ({ name, value, share }) => `${Math.round(100 * share)}% in ${name}=${value}`,
  );
  return (
    <>
      <a href={href} title="Show its lines">
        <Text value={pattern.pattern} mark={variable} />
      </a>
      <div class="example ellipsis faint">
        <Text value={pattern.example} max={400} />
      </div>
      {places.length > 0 && (
        <div class="places">
          <Text value={places.join(', ')} max={400} />
        </div>
      )}
    </>
  );
}
