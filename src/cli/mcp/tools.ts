/** The tools of `logboom mcp`. All only read, because a log line may try to give the assistant orders. */
import * as z from 'zod';
import type { Series, SqlValue } from '../../client/index.js';
import { addSeries } from '../../client/search/series-sum.js';
import { detectedLevelLabel, isBeyondAscii, labelName } from '../../services/query/common/records.js';
import { keyOfShown } from '../../services/query/common/shown-fields.js';
import { UsageError } from '../common/failure.js';
import { formatTime, plural } from '../common/format.js';
import { timeMsOf } from '../search/hit-output.js';
import { countQueryOf, quote } from '../search/logql.js';
import { msToNanos } from '../search/query-run.js';
import { answerCharactersMax, clipped, pairsText, type Answer } from './answer.js';
import { lengthMsOf, scopeInput, scopeOf, type Scope, type ToolCall } from './scope.js';

export interface Tool {
  readonly description: string;
  readonly inputSchema: z.ZodObject;
  /** @param input has passed the schema */
  readonly run: (input: unknown, call: ToolCall) => Promise<void>;
}

const stale = z.boolean().optional().describe('Reads one node’s own replicas, if most nodes are down.');

/** The schema is strict, because a misspelt argument would silently widen a search. */
function tool<Shape extends z.ZodRawShape>(
  description: string,
  shape: Shape,
  run: (input: z.output<z.ZodObject<Shape>>, call: ToolCall) => Promise<void>,
): Tool {
  return { description, inputSchema: z.strictObject({ ...shape, stale }), run: run as Tool['run'] };
}

const limitInput = (usual: number): z.ZodDefault<z.ZodInt> => z.int().min(1).max(500).default(usual);

const resume = z.boolean().optional().describe('Goes on with an unfinished call.');

const lineCharactersMax = 600;
const stepsMax = 300;
const sampleRecords = 500;
const valuesShown = 5;

function noteLimit(answer: Answer, what: string): void {
  answer.note(`Cut: there are more ${what}. Narrow the query, or raise limit.`);
}

const search = tool(
  'Finds log records, newest first. A row has: id, time, level, source, {attributes}, line. ' +
    'The labels of a source such as s1 are given once.',
  {
    ...scopeInput,
    limit: limitInput(30),
    skip: z.int().min(0).max(10_000).default(0),
    oldest_first: z.boolean().default(false),
    resume,
  },
  async (input, call) => {
    const scope = await scopeOf(input, call);
    const limit = input.skip + input.limit + 1;
    const hits = await call.search.hits(scope.logql, { ...scope.request, limit, reverse: !input.oldest_first });
    if (hits.length === 0) return scope.explainEmpty();
    if (hits.length <= input.skip && call.search.unfinished !== undefined) return;
    if (hits.length <= input.skip) return call.answer.note(`There are only ${plural(hits.length, 'hit')}.`);
    const next = hits
      .slice(input.skip)
      .find((hit, at) => at === input.limit || !call.answer.addHit(hit, lineCharactersMax));
    if (next === undefined) return;
    // Many records may share a millisecond, so a time alone could lead to the same rows again.
    const nextMs = timeMsOf(next);
    const skip = hits.filter((hit) => timeMsOf(hit) === nextMs).indexOf(next);
    const bound = input.oldest_first ? `since=${formatTime(nextMs)}` : `until=${formatTime(nextMs + 1)}`;
    call.answer.note(`Cut: more records match. Use count or patterns, or go on with ${bound} skip=${skip}.`);
  },
);

const shownName = (name: string): string => (name === detectedLevelLabel ? 'level' : name);
const totalOf = ({ values }: Series): number => values.reduce((sum, value) => sum + value, 0);

const count = tool(
  'Counts matching records exactly: in all, by the values of fields (largest first), or over time. ' +
    'by=["topic"] lists the topics. It also evaluates a metric query of LogQL.',
  {
    ...scopeInput,
    by: z.array(z.string().min(1)).max(8).default([]).describe('Names of fields, such as service or level.'),
    step: z.string().optional().describe('Gives a value for each interval of this length, such as 5m.'),
    limit: limitInput(20),
    resume,
  },
  async (input, call) => {
    const { answer } = call;
    const scope = await scopeOf(input, call, true);
    const stepMs = lengthMsOf('step', input.step);
    const { sinceMs = -Infinity, untilMs = call.search.nowMs, isMetric } = scope;
    if (stepMs !== undefined && (untilMs - sinceMs) / stepMs > stepsMax)
      throw new UsageError(`the time range has more than ${stepsMax} steps; give a longer step or a later since`);
    if (isMetric && input.by.length > 0) throw new UsageError('a metric query has its own grouping; leave by out');
    const by = await groupingOf(input.by, call);
    const series = isMetric
      ? await call.search.series(scope.logql, { ...scope.request, stepMs })
      : await countsOf(call, scope, by, stepMs, untilMs);
    if (series.length === 0 && isMetric && call.search.unfinished !== undefined) return;
    if (series.length === 0) return isMetric ? answer.note('No series.') : scope.explainEmpty();
    const sorted = /^\s*sort/i.test(scope.logql) ? series : series.toSorted((a, b) => totalOf(b) - totalOf(a));
    for (const { labels, values, timesMs } of sorted.slice(0, input.limit)) {
      const name = `{${pairsText(Object.entries(labels).map(([key, value]) => [by.keys.get(key) ?? shownName(key), value]))}}`;
      const steps = stepMs === undefined ? 1 : Math.ceil((untilMs - sinceMs) / stepMs);
      const cells = Array.from({ length: steps }, (): number | string => (isMetric ? '-' : 0));
      for (const [at, timeMs] of timesMs.entries())
        cells[stepMs === undefined ? 0 : Math.floor((timeMs - sinceMs) / stepMs)] = values[at] ?? 0;
      answer.add(`${name === '{}' && by.names.length === 0 ? '' : `${name} `}${cells.join(' ')}`);
    }
    if (stepMs !== undefined) answer.note(`One value for each ${input.step} from ${formatTime(sinceMs)}.`);
    if (series.length > input.limit) noteLimit(answer, `groups, ${series.length} in all`);
  },
);

/** With a step, the last interval may be shorter, and is counted by itself so that it ends at `endMs`. */
async function countsOf(
  call: ToolCall,
  scope: Scope,
  by: Grouping,
  stepMs: number | undefined,
  endMs: number,
): Promise<readonly Series[]> {
  let groups: readonly Series[] = [];
  const add = async (fromMs: number | undefined, toMs: number | undefined, lastMs?: number): Promise<void> => {
    const first = countQueryOf(scope.withFields + by.stages, fromMs, toMs, by.names);
    if (first === undefined) return;
    const range = lastMs === undefined ? {} : { stepMs, endNanos: msToNanos(lastMs) };
    const request = { ...scope.request, startNanos: first.endNanos, endNanos: first.endNanos, ...range };
    groups = addSeries(groups, await call.search.series(first.query, request));
  };
  const { sinceMs, untilMs } = scope;
  if (stepMs === undefined || sinceMs === undefined) await add(sinceMs, untilMs);
  else {
    const wholeEndMs = endMs - ((endMs - sinceMs) % stepMs);
    await add(wholeEndMs, endMs);
    if (wholeEndMs > sinceMs) await add(sinceMs, sinceMs + stepMs, wholeEndMs);
  }
  return groups;
}

const fields = tool(
  'Lists the fields of the newest matching records, with the number of records that have each and its commonest values.',
  { ...scopeInput, limit: limitInput(60), resume },
  async (input, call) => {
    const scope = await scopeOf(input, call);
    const hits = await call.search.hits(scope.withFields, { ...scope.request, limit: sampleRecords, reverse: true });
    if (hits.length === 0) return scope.explainEmpty();
    const found = new Map<string, { records: number; readonly values: Map<string, number> }>();
    for (const { labels, attributes, parsed } of hits) {
      for (const [name, value] of Object.entries({ ...labels, ...attributes, ...parsed })) {
        // In a search, `level` is the detected level.
        if (name === 'level') continue;
        const field = found.get(name) ?? { records: 0, values: new Map<string, number>() };
        field.records += 1;
        field.values.set(value, (field.values.get(value) ?? 0) + 1);
        found.set(name, field);
      }
    }
    for (const [name, { records, values }] of [...found]
      .sort((a, b) => b[1].records - a[1].records)
      .slice(0, input.limit)) {
      const top = [...values].sort((a, b) => b[1] - a[1]).slice(0, valuesShown);
      const shown = top.map(([value]) => clipped(JSON.stringify(value), 60)).join(' ');
      const more = values.size > valuesShown ? ` and ${values.size - valuesShown} more` : '';
      call.answer.add(`${clipped(shownName(name), 200)} (${records}): ${shown}${more}`);
    }
    if (found.size > input.limit) noteLimit(call.answer, `fields, ${found.size} in all`);
    if (hits.length === sampleRecords)
      call.answer.note(`Sampled: the newest ${sampleRecords} records. For all values of a field, use count with by.`);
  },
);

const patterns = tool(
  'Folds matching lines into templates, with count and level; <_> stands for what varies. ' +
    'With compare it gives only what is new, gone or surging, which is the quickest way into an incident.',
  {
    ...scopeInput,
    compare: z.string().optional().describe('Compares with this much time before since, such as 1h.'),
    limit: limitInput(30),
  },
  async (input, call) => {
    const { answer } = call;
    const scope = await scopeOf(input, call);
    const compareMs = lengthMsOf('compare', input.compare);
    const { patterns: all, summary } = await call.client.search.patterns(scope.logql, { ...scope.request, compareMs });
    if (all.length === 0 && summary.records === 0) return scope.explainEmpty();
    for (const each of all.slice(0, input.limit)) {
      const change = each.change && `${each.change} (expected ${Math.round(each.expected)})`;
      const labels = pairsText(each.labels.map(({ name, value }) => [name, value]));
      const cells = [
        each.count,
        change,
        clipped(each.level, 20),
        labels && `{${labels}}`,
        clipped(each.pattern, lineCharactersMax),
      ];
      answer.add(cells.filter((cell) => cell !== '').join(' '));
    }
    if (compareMs !== undefined && summary.comparedMs === 0)
      answer.note('There are no earlier records to compare with.');
    else if (all.length === 0) answer.note('Nothing has changed.');
    if (all.length > input.limit) noteLimit(answer, `patterns, ${all.length} in all`);
    if (summary.sampled) answer.note('Sampled: the counts are estimates, and a rare pattern may be missing.');
  },
);

const recordId = /^(.+)#(\d{1,3}):(\d{1,15})$/;
const neighboursInput = z.int().min(0).max(50).default(5);

const context = tool(
  'Shows one record at length, marked with >, between its neighbours from the same source.',
  {
    id: z.string().regex(recordId).describe('The id from search, such as web#0:4711.'),
    before: neighboursInput,
    after: neighboursInput,
  },
  async ({ id, before, after }, { client, answer, options }) => {
    const [, topic = '', shard, seq] = recordId.exec(id) ?? [];
    const record = { topic, shard: Number(shard), seqs: [Number(seq)] };
    for await (const { hits, truncated } of client.search.context(record, { ...options, before, after })) {
      const ownMax = answerCharactersMax / (hits.length === 1 ? 1.2 : 3);
      const othersMax = Math.min(lineCharactersMax, Math.floor(ownMax / hits.length));
      for (const hit of hits) {
        if (hit.seq === Number(seq)) answer.addHit(hit, ownMax, '> ');
        else answer.addHit(hit, othersMax);
      }
      if (hits.length === 0) answer.note('The record was erased.');
      if (truncated) answer.note('Cut: the source may have more neighbours, which lie too far away.');
    }
  },
);

function cellText(value: SqlValue): string {
  if (typeof value === 'bigint' || typeof value === 'number') return String(value);
  return clipped(
    JSON.stringify(value instanceof Uint8Array ? Buffer.from(value).toString('hex') : value),
    lineCharactersMax,
  );
}

const sql = tool(
  "Runs one SELECT in DuckDB's SQL. Each topic is a table with time, shard, seq, line and attributes (JSON, with the labels). " +
    "SHOW TABLES lists them. Filter on time. try(line->>'status') reads a field of JSON lines. The first row has the column names.",
  { statement: z.string(), limit: limitInput(100) },
  async ({ statement, limit }, { client, answer, options }) => {
    let rowCount: number | undefined;
    const onNotice = (notice: string): void => answer.note(notice);
    for await (const { columns, rows } of client.sql.pages(statement, { ...options, keepJson: true, onNotice })) {
      if (rowCount === undefined) answer.add(columns.map(({ name }) => cellText(name)).join(','));
      rowCount ??= 0;
      for (const row of rows) {
        if (rowCount++ === limit) return noteLimit(answer, 'rows');
        if (!answer.add(row.map(cellText).join(','))) return;
      }
    }
    answer.note(plural(rowCount ?? 0, 'row'));
  },
);

export const tools: Readonly<Record<string, Tool>> = { search, count, fields, patterns, context, sql };

interface Grouping {
  /** These stages follow the log query. */
  readonly stages: string;
  readonly names: readonly string[];
  /** Each label that the stages set has the name that was asked for here. */
  readonly keys: ReadonlyMap<string, string>;
}

/**
 * Turns the names of fields, as their senders wrote them, into labels that LogQL can group by.
 * @throws UsageError
 */
async function groupingOf(asked: readonly string[], { client, options }: ToolCall): Promise<Grouping> {
  const names = asked.map((name) => (name === 'level' ? detectedLevelLabel : labelName(name)));
  const keys = new Map<string, string>();
  if (asked.every((name) => name === labelName(name))) return { stages: '', names, keys };
  // A search compiles to `field()` only if every node knows it.
  if (!(await client.search.compile('a==b', options)).query.includes('field(')) {
    const lost = asked.find(isBeyondAscii);
    if (lost === undefined) return { stages: '', names, keys };
    throw new UsageError(`a node runs an earlier release, which cannot group by ${lost}; upgrade it`);
  }
  for (const [at, name] of asked.entries()) {
    if (name === labelName(name)) continue;
    names[at] = `__by_${at}`;
    keys.set(`__by_${at}`, name);
  }
  const assignments = [...keys].map(([label, name]) => `${label}=field(${quote(keyOfShown(name))})`);
  return { stages: `\n| label_format ${assignments.join(', ')}`, names, keys };
}
