/** The first rows of a statement's result, and the chart that its columns suggest. */
import { ApiError, lostConnection, refusesOneOf, request, textOf, type ErrorJson } from '../lib/api.js';
import { formatBytes } from '../lib/format.js';
import type { Params } from '../lib/router.js';
import { isStale } from '../lib/stale.js';
import type { ChartProps } from '../ui/chart.js';
import type { Gap } from './queries.js';

const rowsMax = 1000;
const charactersMax = 16 * 1024 * 1024;
const seriesMax = 24;
const namesMax = 50;

export interface Column {
  readonly name: string;
  readonly type: string;
}

export interface SqlResult {
  readonly columns: readonly Column[];
  /** Null is NULL. */
  readonly rows: readonly (readonly (string | null)[])[];
  /** The result has more rows than these. */
  readonly isCut: boolean;
  /** Only a stale result has gaps. They follow the rows, so those of a result that is cut are not known. */
  readonly gaps?: readonly Gap[] | undefined;
  readonly notices?: readonly string[] | undefined;
}

const errorIn = (line: string): ApiError => new ApiError(200, (JSON.parse(line) as { error: ErrorJson }).error);

async function* answerOf(statement: string, format: 'json' | 'csv', signal: AbortSignal): AsyncGenerator<string> {
  let end = '';
  // A statement that fails late writes its error as a last line, and the connection is cut.
  const failure = (error: unknown): Error => {
    const [, line] = /\n(\{"error":.*)\n$/.exec(end) ?? [];
    return line === undefined ? lostConnection(error) : errorIn(line);
  };
  const send = (params: Params): Promise<Response> => request('/v1/sql', { params, json: { statement }, signal });
  // The age of a stale result is in a header, which cannot follow a line of progress.
  const optional = format === 'json' && !isStale.value ? { progress: true } : {};
  const response = await send({ format, ...optional }).catch((error: unknown) => {
    if (!refusesOneOf(optional, error)) throw error;
    return send({ format });
  });
  for await (const text of textOf(response, failure)) {
    end = (end + text).slice(-100_000);
    yield text;
  }
}

type OnProgress = (share: number) => void;

interface ProgressLine {
  readonly progress?: { readonly records_done: number; readonly records_total: number };
}

/** Takes out the lines that come before the result: those of progress, and the error that may follow them. */
async function* afterProgress(texts: AsyncIterable<string>, onProgress?: OnProgress): AsyncGenerator<string> {
  let start: string | undefined = '';
  for await (const text of texts) {
    if (start === undefined) {
      yield text;
      continue;
    }
    start += text;
    while (!start.startsWith('{"columns"') && start.includes('\n')) {
      const line: string = start.slice(0, start.indexOf('\n'));
      start = start.slice(line.length + 1);
      const { progress } = JSON.parse(line) as ProgressLine;
      if (progress === undefined) throw errorIn(line);
      onProgress?.(progress.records_done / Math.max(1, progress.records_total));
    }
    if (!start.startsWith('{"columns"')) continue;
    yield start;
    start = undefined;
  }
}

/** All rows, in parts. @throws Error past `bytesMax` */
export async function loadCsv(statement: string, bytesMax: number, signal: AbortSignal): Promise<Blob[]> {
  const parts: Blob[] = [];
  let bytes = 0;
  for await (const text of answerOf(statement, 'csv', signal)) {
    const part = new Blob([text]);
    parts.push(part);
    bytes += part.size;
    if (bytes > bytesMax)
      throw new Error(`The result has more than ${formatBytes(bytesMax)}. Save it with logboom sql.`);
  }
  return parts;
}

/** Reads the answer until it has enough rows, and then hangs up, which ends the statement. */
export async function runSql(statement: string, signal: AbortSignal, onProgress?: OnProgress): Promise<SqlResult> {
  let text = '';
  let [depth, lists, rows, isInString, isEscaped] = [0, 0, 0, false, false];
  for await (const value of afterProgress(answerOf(statement, 'json', signal), onProgress)) {
    // The answer is {"columns":[...],"rows":[{...},{...}],...}: a comma of the second list stands between rows.
    for (let at = 0; at < value.length; at++) {
      const character = value[at];
      if (isEscaped) isEscaped = false;
      else if (isInString) [isEscaped, isInString] = [character === '\\', character !== '"'];
      else if (character === '"') isInString = true;
      else if (character === '{' || character === '[') lists += ++depth === 2 ? 1 : 0;
      else if (character === '}' || character === ']') depth--;
      else if (character === ',' && depth === 2 && lists === 2 && (++rows >= rowsMax || text.length > charactersMax))
        return resultOf(`${text}${value.slice(0, at)}]}`, true);
    }
    text += value;
  }
  return resultOf(text, false);
}

/** Numbers stay the text that they were, where the browser can tell it: `1.50`, or an id of 19 digits. */
function parseKeepingNumbers(json: string, kept: (source: string) => unknown): unknown {
  return JSON.parse(json, (_, value: unknown, context?: { source: string }) =>
    typeof value === 'number' ? kept(context?.source ?? String(value)) : value,
  );
}

/** A number with all the digits that the node sent. */
class Digits {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

function jsonOf(value: unknown): string {
  if (value instanceof Digits) return value.text;
  if (Array.isArray(value)) return `[${value.map(jsonOf).join(',')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  return `{${Object.entries(value)
    .map(([key, each]) => `${JSON.stringify(key)}:${jsonOf(each)}`)
    .join(',')}}`;
}

function resultOf(json: string, isCut: boolean): SqlResult {
  const { columns, rows } = parseKeepingNumbers(json, (text) => new Digits(text)) as {
    columns: Column[];
    rows: Record<string, unknown>[];
  };
  // Of columns with one name, later ones have the keys `name:1`, `name:2`.
  const keys = new Set<string>();
  for (const { name } of columns) {
    let key = name;
    for (let count = 1; keys.has(key); count++) key = `${name}:${count}`;
    keys.add(key);
  }
  const cellOf = (value: unknown): string | null =>
    value === null || typeof value === 'string' ? value : jsonOf(value);
  const { gaps, notices } = JSON.parse(json) as Pick<SqlResult, 'gaps' | 'notices'>;
  return { columns, gaps, notices, rows: rows.map((row) => [...keys].map((key) => cellOf(row[key] ?? null))), isCut };
}

export const isNumeric = ({ type }: Column): boolean =>
  /^(U?(TINY|SMALL|BIG|HUGE)INT|U?INTEGER|FLOAT|DOUBLE|DECIMAL\(.*\))$/.test(type);
const isTime = ({ type }: Column): boolean => /^(TIMESTAMP[^[]*|DATE)$/.test(type);

/** A time without a zone is UTC. */
const timeMsOf = (text: string): number => Date.parse(text.replace(' ', 'T').replace(/(:\d\d(\.\d+)?)$/, '$1Z'));

export interface SqlChart extends Pick<ChartProps, 'xs' | 'series' | 'kind'> {
  /** Some names or series are left out. */
  readonly isCut: boolean;
}

/**
 * The first column is the x axis: lines over times, bars over anything else. Numbers follow; or a name and a number, which give a
 * series for each name. Undefined for other shapes, and when two rows fall on one point.
 */
export function chartOf({ columns, rows }: SqlResult): SqlChart | undefined {
  const [x, second, ...rest] = columns;
  if (x === undefined || second === undefined || rows.length === 0) return undefined;
  const isSplit = !isNumeric(second);
  if (!rest.every(isNumeric) || (isSplit && rest.length !== 1)) return undefined;
  // Stacked bars of different measures would mean nothing.
  const measures = isTime(x) ? [second, ...rest] : [second];
  const points = new Map<string, Map<number | string, number | null>>();
  const places = new Set<number | string>();
  for (const [first = null, ...cells] of rows) {
    const place = isTime(x) ? timeMsOf(first ?? '') : (first ?? 'NULL');
    if (Number.isNaN(place)) continue;
    places.add(place);
    const pairs = isSplit ? [[cells[0] ?? 'NULL', cells[1]]] : measures.map(({ name }, at) => [name, cells[at]]);
    for (const [label, cell] of pairs) {
      const values = points.get(String(label)) ?? new Map<number | string, number | null>();
      if (values.has(place)) return undefined;
      points.set(String(label), values.set(place, Number.isFinite(Number(cell ?? NaN)) ? Number(cell) : null));
    }
  }
  if (places.size === 0) return undefined;
  const xs = isTime(x) ? ([...places] as number[]).sort((a, b) => a - b) : ([...places] as string[]).slice(0, namesMax);
  const series = [...points]
    .slice(0, seriesMax)
    .map(([label, values]) => ({ label, values: xs.map((at) => values.get(at) ?? null) }));
  return {
    xs,
    series,
    kind: isTime(x) ? 'lines' : 'bars',
    isCut: xs.length < places.size || series.length < points.size,
  };
}
