/** Implements `logboom query`. */
import type { CompiledSearch, MetricResult } from '../../client/index.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { asData } from '../common/context.js';
import { setHint, UsageError } from '../common/failure.js';
import { escapeControls, formatTable, formatTime } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { roundStepMs, stepText } from './histogram.js';
import { jsonLine } from './hit-output.js';
import { printLogQuery } from './log-query.js';
import { loadMatcher } from './matcher.js';
import { evaluateMetrics } from './metric-query.js';
import { meaningsToName, meaningText } from './other-meanings.js';
import { pointAt, withQueryRun, type QueryCommandOptions, type QueryCommandRun } from './query-run.js';

export interface LogqlOptions extends QueryCommandOptions {
  readonly step?: number;
}

/** The maximum number of steps when `--since` is given without `--step`. */
const defaultStepsMax = 60;

/** In a metric query, a function stands before the first selector. */
const isLogQuery = (query: string): boolean => /^[\s(]*\{/.test(query.replaceAll(/#.*/g, ''));

export function runQuery(io: CommandIo, text: string, options: LogqlOptions): Promise<void> {
  return withQueryRun(io, options, async (run) => {
    const { mode, query, words, otherMeanings } = await compile(run, text);
    if (mode === 'metric') {
      checkMetricFlags(options);
      await printMetrics(run, query, options.step);
      if (!/[{a-z]/i.test(text)) run.remark(`that is arithmetic in LogQL; to search for the text, write '"${text}"'`);
      return;
    }
    if (options.step !== undefined)
      throw new UsageError('--step is for metric queries', 'To count hits: sum(count_over_time({...} [1m]))');
    const highlights = run.context.palette.isOn && run.context.format === 'text' && words.length > 0;
    const highlight = highlights
      ? await loadMatcher({ texts: words, ignoresCase: true, scope: 'anywhere', isPlain: true })
      : undefined;
    if (options.follow) await nameOtherMeanings(run, otherMeanings);
    const count = await printLogQuery(run, { query, style: { ...options, highlight } });
    // A script that polls with LogQL should not pay for the further searches.
    const isWanted = mode === 'search' || (io.stderr.isTTY === true && !run.searchedNothing);
    const why = count === 0 && isWanted ? await run.whyEmpty(text) : undefined;
    if (why !== undefined) run.remark(escapeControls(why.message));
    if (why?.suggestion) run.remark(`This search has matches: ${escapeControls(why.suggestion)}`);
    const unnamed = otherMeanings.filter(({ search }) => search !== why?.suggestion);
    if (!options.follow) await nameOtherMeanings(run, unnamed);
  });
}

async function nameOtherMeanings(run: QueryCommandRun, meanings: CompiledSearch['otherMeanings']): Promise<void> {
  const { client, context, options, request } = run;
  // The first page has named them.
  if (options.pageToken !== undefined || options.tailToken !== undefined || context.output.closed.aborted) return;
  for (const meaning of await meaningsToName(client, meanings, request)) {
    const { message, search } = meaning;
    if (context.format === 'json') context.io.stderr.write(jsonLine(context, { otherMeaning: { message, search } }));
    else context.note(context.messagePalette.dim(escapeControls(meaningText(meaning))));
  }
}

async function compile(
  run: QueryCommandRun,
  text: string,
): Promise<Pick<CompiledSearch, 'mode' | 'query' | 'words' | 'otherMeanings'>> {
  try {
    return await run.client.search.compile(text, { ...run.request, preferLogql: true });
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    if (error.reason === 'UNIMPLEMENTED') {
      if (!/[{(]/.test(text)) run.remark('this server knows only LogQL; upgrade it, or use `logboom search`');
      return { mode: isLogQuery(text) ? 'logql' : 'metric', query: text, words: [], otherMeanings: [] };
    }
    const { line, column } = error.facts;
    if (column !== undefined) setHint(error, pointAt(text, Number(line), Number(column)));
    throw error;
  }
}

function checkMetricFlags(options: LogqlOptions): void {
  const { follow, limit, pageToken, reverse, step, since } = options;
  const ofLogs = { '--follow': follow, '--limit': limit, '--page-token': pageToken, '--reverse': reverse };
  const [flag] = Object.entries(ofLogs).find(([, value]) => value !== undefined) ?? [];
  if (flag !== undefined)
    throw new UsageError(
      `${flag} is for log queries and searches, and this is a metric query`,
      `To search for a number, put it in double quotes too: '"502"'.`,
    );
  if (step !== undefined && since === undefined)
    throw new UsageError('--step needs --since, the time of the first step');
  if (step !== undefined && step < 1) throw new UsageError('--step must be at least 1ms');
}

async function printMetrics(run: QueryCommandRun, query: string, givenStepMs: number | undefined): Promise<void> {
  const { since, until = Date.now() } = run.options;
  const stepMs = since === undefined ? undefined : (givenStepMs ?? roundStepMs(until - since, defaultStepsMax));
  await evaluateMetrics(run, query, { ...run.request, stepMs }, (result) =>
    printSeries(run, result, stepMs, givenStepMs),
  );
}

async function printSeries(
  run: QueryCommandRun,
  result: MetricResult,
  stepMs: number | undefined,
  givenStepMs: number | undefined,
): Promise<void> {
  const { context } = run;
  const { type, series } = result;
  if (context.format === 'json') {
    for (const { labels, timesMs, values } of series) {
      const samples = values.map((value, index) => ({
        labels: asData(labels),
        time: formatTime(timesMs[index] ?? 0),
        value: Number.isFinite(value) ? value : valueText(value),
      }));
      await context.output.write(samples.map((sample) => jsonLine(context, sample)).join(''));
    }
    return context.output.write(jsonLine(context, { type, series: series.length, stepMs, ...run.summary() }));
  }
  const { header, rows } = tableOf(result);
  if (context.format === 'raw') await context.output.write(rows.map((row) => `${row.join('\t')}\n`).join(''));
  else if (rows.length > 0) await context.output.write(formatTable(header, rows));
  if (rows.length === 0) run.remark(`no series${run.timeFlags && ` with${run.timeFlags}`}`);
  else if (stepMs !== undefined && givenStepMs === undefined) run.remark(`evaluated with --step ${stepText(stepMs)}`);
  run.explain();
}

/** Spells infinities as Prometheus does. */
const valueText = (value: number): string =>
  String(value)
    .replace(/^Infinity$/, '+Inf')
    .replace('Infinity', 'Inf');

/** Returns a row for each value. The order is kept, because it matters for `sort` and `sort_desc`. */
function tableOf({ type, series }: MetricResult): { header: string[]; rows: string[][] } {
  const names = [...new Set(series.flatMap(({ labels }) => Object.keys(labels)))].sort();
  const hasTimes = type === 'matrix';
  const rows = series.flatMap(({ labels, timesMs, values }) => {
    const cell = (name: string): string => (Object.hasOwn(labels, name) ? (labels[name] ?? '') : '-');
    const cells = names.map((name) => escapeControls(cell(name)).replaceAll('\t', '\\t'));
    return values.map((value, at) => [...cells, ...(hasTimes ? [formatTime(timesMs[at] ?? 0)] : []), valueText(value)]);
  });
  return { header: [...names.map((name) => escapeControls(name)), ...(hasTimes ? ['TIME'] : []), 'VALUE'], rows };
}
