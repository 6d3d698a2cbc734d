import type { Pattern, PatternList } from '../../client/index.js';
import type { CommandContext } from '../common/context.js';
import {
  escapeControls,
  escapeQuotedControls,
  formatCount,
  formatDuration,
  formatTime,
  plural,
} from '../common/format.js';
import { barsOf } from '../search/histogram.js';
import { jsonLine } from '../search/hit-output.js';
import type { QueryCommandRun } from '../search/query-run.js';

interface Asked {
  readonly query: string;
  readonly isComparison: boolean;
}

const barsMax = 20;
const levelWidth = 'critical'.length;

export async function printPatterns(
  run: QueryCommandRun,
  { patterns, summary }: PatternList,
  asked: Asked,
): Promise<void> {
  const { context, options } = run;
  const shown = patterns.slice(0, options.limit);
  if (context.format === 'json') {
    for (const { change, countBefore, expected, labels, ...pattern } of shown) {
      const changes = asked.isComparison ? { change, countBefore, expected, labels } : {};
      await context.output.write(
        jsonLine(context, { ...pattern, ...changes, query: `${asked.query} ${pattern.filter}` }),
      );
    }
    await context.output.write(jsonLine(context, { patterns: patterns.length, ...summary, ...run.summary() }));
    return;
  }
  const countOf = ({ count }: Pattern): string => (summary.sampled ? '~' : '') + formatCount(count);
  const width = shown.reduce((widest, pattern) => Math.max(widest, countOf(pattern).length), 0);
  for (const pattern of shown) {
    const query = options.explain ? escapeQuotedControls(`${asked.query} ${pattern.filter}`) : undefined;
    await context.output.write(textOf(context, pattern, countOf(pattern).padStart(width), query));
  }
  for (const note of notesOf({ patterns, summary }, shown.length, asked)) context.note(note);
}

function textOf(
  { palette, columns }: CommandContext,
  pattern: Pattern,
  count: string,
  query: string | undefined,
): string {
  const { level, change } = pattern;
  const levelText = escapeControls(level === 'unknown' ? '-' : level).padEnd(levelWidth);
  const isError = ['error', 'critical', 'fatal'].includes(level);
  const coloured = isError ? palette.red(levelText) : level === 'warn' ? palette.yellow(levelText) : levelText;
  const trend = barsOf(narrowed(pattern.trend));
  const template = escapeControls(pattern.pattern).replaceAll('<_>', palette.dim('<_>'));
  const indent = ' '.repeat(count.length + 2);
  const example = escapeControls(pattern.example);
  const widthMax = Math.max(40, (columns ?? Infinity) - indent.length - 'e.g. …'.length);
  const details = [
    ...(change === '' ? [] : [palette.bold(changeText(pattern))]),
    palette.dim(`e.g. ${example.length > widthMax ? `${example.slice(0, widthMax)}…` : example}`),
    ...(query === undefined ? [] : [query]),
  ];
  return `${count}  ${trend}  ${coloured} ${template}\n${details.map((line) => `${indent}${line}\n`).join('')}`;
}

/** Each bar is the mean of its steps, so that a last one of fewer steps does not look like a drop. */
function narrowed(trend: readonly number[]): number[] {
  const size = Math.ceil(trend.length / barsMax);
  return Array.from({ length: Math.ceil(trend.length / Math.max(1, size)) }, (_, bar) => {
    const steps = trend.slice(bar * size, (bar + 1) * size);
    return steps.reduce((sum, count) => sum + count, 0) / steps.length;
  });
}

function changeText({ change, count, countBefore, expected, labels }: Pattern): string {
  const what =
    change === 'surging'
      ? `surging: ${formatCount(Math.round(count / expected))} times the usual rate`
      : change === 'gone'
        ? `gone: ${formatCount(countBefore)} before`
        : change;
  const places = labels.map(({ name, value, share }) => `${Math.round(100 * share)}% in ${name}=${value}`);
  return escapeControls([what, ...places].join(', '));
}

function notesOf(
  { patterns, summary }: Pick<PatternList, 'patterns' | 'summary'>,
  shown: number,
  asked: Asked,
): string[] {
  const { records, recordsBefore, recordsRead, comparedMs, startUnixMs } = summary;
  const notes: string[] = [];
  if (shown < patterns.length) {
    const rest = patterns.slice(shown).reduce((sum, { count }) => sum + count, 0);
    notes.push(`not shown: ${plural(patterns.length - shown, 'pattern')} with ${plural(rest, 'record')}`);
  }
  const since = `${plural(records, 'record')} from ${formatTime(startUnixMs)} on`;
  if (!asked.isComparison)
    notes.push(records === 0 ? 'no records match' : `${plural(patterns.length, 'pattern')} in ${since}`);
  else if (comparedMs === 0)
    notes.push(`nothing to compare with: there are no records before ${formatTime(startUnixMs)}; give a later --since`);
  else {
    const found = patterns.length === 0 ? 'nothing is new, gone or surging' : plural(patterns.length, 'change');
    notes.push(
      `${found} in ${since}, against ${formatCount(recordsBefore)} in the ${formatDuration(comparedMs)} before`,
    );
  }
  if (summary.sampled) {
    const read = `${formatCount(recordsRead)} of ${plural(records + recordsBefore, 'record')}`;
    notes.push(`sampled: ${read} were read, so counts are estimates and a rare pattern may be missing`);
  }
  return notes;
}
