/** Nothing in CSV marks a header, so these functions weigh the evidence for and against one. */
import { splitCsv } from '../../../lib/parsers/common/csv.js';
import { fieldKey, ParsedFields, type FieldKey } from '../../../lib/parsers/common/fields.js';
import type { TextEntry } from './entry.js';

export interface Cells {
  readonly delimiter: number;
  readonly cells: readonly string[];
}

const usualNames: ReadonlySet<string> = new Set(
  `action address age amount app application bytes category city class code comment component count country date datetime description
  detail details duration email event file host hostname id ip key kind label level logger message method module msg name note number
  owner path pid port price priority qty quantity reason region result role server service severity size source state status subject text thread time timestamp title
  ts type uri url user username value version
  at created datum elapsed fecha heure hora latency modified ms seconds seen temperature uhrzeit updated zeit zeitstempel`.split(
    /\s+/,
  ),
);
/**
 * Phrases are listed explicitly, because a row may also have two words that end in a usual name, such as `unknown
 * user`.
 */
const usualPhrase =
  /^(first|last|middle|full|start|end|birth|user|host|file|event|status|error|log|ip|email|phone|zip|order|customer|product|account|request)[ -](name|id|date|time|type|code|level|number|address|count|message)$/i;
/** Matches a number, a date, a time of day, an address, a path or an id. */
const value =
  /^[-+$€£#]?\d[\d\s.,:/TZ+%-]*$|\d:\d\d|^\d+[-/. ]\w+[-/. ]\d|^[a-z]{3,9} \d\d?,? \d{4}|^\/\w|:\/\/|\w@\w+\.|^[\da-f]{8}-/i;
/** A row has these in place of a number or a time. */
const placeholder =
  /^(|\W+|n\/?a|nan|null|nil|none|never|unknown|missing|unset|pending|timeout|timed out|refused|failed|error|true|false)$/i;
const time = /\d:\d\d\b|^\d{4}-\d\d-/;
const level = /^(DEBUG|INFO|WARN|WARNING|ERROR|FATAL)$/;

const space = 0x20;
const hash = 0x23;
const split = new ParsedFields();

export function csvCellsOf(line: Buffer, delimiter: number): string[] {
  split.clear();
  if (splitCsv(line, 0, line.length, delimiter, [], false, split) !== undefined) return [line.toString()];
  return Array.from({ length: split.count }, (_, index) => split.text(index).trim());
}

/** Splits at the delimiter that gives `count` cells, or else the most. */
export function bestSplit(line: Buffer, delimiters: readonly number[], count?: number): Cells {
  const splits = delimiters.map((delimiter) => ({ delimiter, cells: csvCellsOf(line, delimiter) }));
  const fitting = splits.find(({ cells }) => cells.length === count);
  return fitting ?? splits.reduce((best, next) => (next.cells.length > best.cells.length ? next : best));
}

/** The columns that a line `#Fields:` of the W3C format or `#fields` of Zeek declares. */
export function declaredColumns(line: Buffer): Cells | undefined {
  const [, separator, list] = /^#fields(: *|[\t,;|])(.*\S)/i.exec(line.toString()) ?? [];
  if (separator === undefined || list === undefined) return undefined;
  const delimiter = !separator.startsWith(':') ? separator : list.includes(',') ? ',' : ' ';
  const cells = list.trim().split(delimiter === ' ' ? /\s+/ : delimiter);
  return { delimiter: delimiter.charCodeAt(0), cells: cells.map((name) => name.trim()) };
}

/** Spreadsheets fill rows up with empty cells, which do not count. */
export function widthOf(cells: readonly string[]): number {
  return cells.findLastIndex((cell) => cell !== '') + 1;
}

const isValue = (cell: string): boolean => value.test(cell.slice(0, 100));

export function hasValues(cells: readonly string[]): boolean {
  return cells.some(isValue);
}

/** A table may have years or percentiles for columns, as in `country,2024,2025`. */
export function mayBeNames(cells: readonly string[]): boolean {
  const values = cells.filter(isValue);
  if (values.length === 0 || isSeries(cells)) return true;
  if (isValue(cells[0] as string) || values.some((cell) => cell.includes(':'))) return false;
  return usualShare(cells.filter((cell) => !isValue(cell))) > 0.5 || values.every((cell) => /^(19|20)\d\d$/.test(cell));
}

/** pandas numbers its columns from 0, and leaves the name of its index empty. */
export function countsColumns(cells: readonly string[]): boolean {
  const names = cells[0] === '' ? cells.slice(1) : cells;
  return names.length > 1 && names.every((name, index) => name === String(index));
}

/** Whether the cells are numbers that rise in equal steps, such as years or channels. */
function isSeries(cells: readonly string[]): boolean {
  if (countsColumns(cells)) return true;
  if (cells.length < 3 || !cells.every((cell) => /^\d+$/.test(cell))) return false;
  const [first, second] = cells.map(Number) as [number, number];
  return second > first && cells.every((cell, index) => Number(cell) === first + index * (second - first));
}

/** A cross table has a word and then values for its names, as in `Zeit,200,404`. */
export function mayHeadCrossTable(cells: readonly string[]): boolean {
  return cells.findIndex(isValue) > 0 && couldAllBeNames(cells);
}

/** A cross table's times run either down the first column or along the header. */
export function headsCrossTable(names: readonly string[], row: readonly string[]): boolean {
  const isTime = (cell = ''): boolean => time.test(cell);
  if (row.length !== names.length) return false;
  if (!names.some(isTime)) return isTime(row[0]);
  return names.length > 2 && names.slice(1).every(isTime) && hasValues(row) && !row.some(isTime);
}

function isUsualName(cell: string): boolean {
  const lastWord = cell.split(/[_.@#\ufeff]|(?<=[a-z]) ?(?=[A-Z])/).at(-1) as string;
  return usualPhrase.test(cell) || usualNames.has(lastWord.toLowerCase());
}

/** The share of the cells that are usual names of columns, such as `userId`. Letters count unless other words stand beside them. */
function usualShare(cells: readonly string[]): number {
  const count = cells.filter(isUsualName).length;
  const letters = cells.filter((cell) => /^[a-z]$/.test(cell)).length;
  const hasOthers = cells.filter((cell) => cell !== '' && !isValue(cell)).length > count + letters;
  return (hasOthers ? count : count + letters) / Math.max(1, widthOf(cells));
}

export function areUsualNames(cells: readonly string[]): boolean {
  return usualShare(cells) > 0.5 && !hasValues(cells) && !cells.some((cell) => level.test(cell));
}

/** Two rows often agree in a column, which a header and a row hardly do. `web-1` agrees with `web-2`. */
export function areAlike(first: readonly string[], second: readonly string[]): boolean {
  const stemOf = (cell = ''): string => cell.replace(/(?<=[a-z][-_]?)\d+/gi, '0');
  return first.some(
    (cell, index) =>
      (cell.length > 1 && stemOf(cell) === stemOf(second[index])) ||
      (level.test(cell.toUpperCase()) && level.test(second[index]?.toUpperCase() ?? '')),
  );
}

/**
 * Whether words among rows of values may be a new header. A few of its names may look like placeholders, such as
 * `error`.
 */
export function mayBeNewNames(words: readonly string[]): boolean {
  const names = words.slice(0, widthOf(words));
  const placeholders = names.filter((name) => placeholder.test(name));
  if (new Set(names).size < names.length || names.some((name) => level.test(name))) return false;
  return 2 * placeholders.length < names.length && names.some((name) => name.length > 1);
}

/** A header has each name once, and none of the words that are typical of rows. */
export function couldAllBeNames(cells: readonly string[]): boolean {
  const names = cells.slice(0, widthOf(cells));
  const isOfRow = (cell: string): boolean => placeholder.test(cell) || level.test(cell);
  return new Set(names).size === names.length && !names.some(isOfRow);
}

/**
 * The bits of a row's shape. `columns` has one for each of the first columns, which is set where the cell is a number, a time or the like.
 * A row `isTyped` with a time or several such cells, and a line of words alone is then hardly of the same table.
 */
export const Shape = { isKnown: 1, isTyped: 2, columns: 0xffffc } as const;

export function rowShapeOf(row: readonly string[]): number {
  const isNumeric = (cell: string): boolean => /^\d/.test(cell) && isValue(cell);
  const values = row.filter(isNumeric);
  const bits = row.slice(0, 18).reduce((sum, cell, index) => sum | (isNumeric(cell) ? 4 << index : 0), 0);
  return Shape.isKnown | (values.length > 1 || time.test(values[0] ?? '') ? Shape.isTyped : 0) | bits;
}

/**
 * Words above numbers prove nothing, since a row may have `offline` where the next has `12`. A usual name above a
 * number does.
 *
 * @param shape the shape of the row below
 */
export function namesNumber(names: readonly string[], shape: number): boolean {
  const isName = (name: string, index: number): boolean => isUsualName(name) || (index === 0 && name === 'a');
  return names.slice(0, 18).some((name, index) => (shape & (4 << index)) !== 0 && isName(name, index));
}

/** A column may mix `localhost` with addresses, or `ab12` with `1234`. */
export function mayMixWithWords(words: readonly string[], row: readonly string[], shape: number): boolean {
  const isMixed = (word: string, index: number): boolean =>
    (shape & (4 << index)) !== 0 && (/\d/.test(word) || !/^(-?\d+([.,]\d+)?)?$/.test(row[index] ?? ''));
  return words.slice(0, 18).some(isMixed);
}

/** Whether each of two shapes has a value where the other has none. */
export function haveValuesMoved(before: number, after: number): boolean {
  return (before & ~after & Shape.columns) !== 0 && (after & ~before & Shape.columns) !== 0;
}

/** The values that a row has where the line above it has words. */
export function valuesBelowWords(names: readonly string[], row: readonly string[]): string[] {
  if (hasValues(names) || widthOf(row) > names.length || row.length < widthOf(names)) return [];
  return row.filter(
    (cell, index) => isValue(cell) && !placeholder.test(names[index] ?? '') && !/^\d/.test(names[index] ?? ''),
  );
}

/** One value alone shows little unless it is a time, since a column may have `localhost` above `10.0.0.1`. */
export function showsHeader(names: readonly string[], row: readonly string[]): boolean {
  const [first, second] = valuesBelowWords(names, row);
  if (first === undefined || second !== undefined) return second !== undefined;
  return !areAlike(names, row) && (time.test(first) || usualShare(names) >= 1 / 3);
}

/** A column without a name is `column_3`, and one whose name is taken `name_3`. */
export function keysOf(names: readonly string[]): FieldKey[] {
  const taken = new Set<string>();
  return names.map((name, index) => {
    const unique = name === '' || taken.has(name) ? `${name || 'column'}_${index + 1}` : name;
    taken.add(unique);
    return fieldKey(unique);
  });
}

export function isNamed({ text }: FieldKey, cell: string | undefined): boolean {
  return text.toLowerCase() === cell?.toLowerCase();
}

/** Returns the columns that the cells name, in the order of the cells. */
export function orderOf(columns: readonly FieldKey[], cells: readonly string[]): FieldKey[] {
  return [...new Set(cells.flatMap((cell) => columns.filter((column) => isNamed(column, cell))))];
}

/** The hash ignores case, blanks and quotes. */
function withByte(hash: number, byte: number): number {
  return byte <= 0x22 ? hash : (Math.imul(hash, 31) + (byte | 0x20)) & 0x3fffffff;
}

export function hashOfName(name: string): number {
  return Buffer.from(name).reduce(withByte, 0);
}

const usualHashes: ReadonlySet<number> = new Set([...usualNames].map(hashOfName));

export interface HashedNames {
  readonly hashes: readonly number[];
  /** A name begins with a digit, as `5xx` does. */
  readonly hasDigit: boolean;
}

export function hashNames(names: readonly string[]): HashedNames {
  return { hashes: names.map(hashOfName), hasDigit: names.some((name) => /^\d/.test(name)) };
}

/**
 * Recognizes most rows without allocating strings. A line is a row if its first numeric column starts with a digit. In
 * a table of words, it is a row if it has one cell per column and at most one cell is a current or usual column name.
 */
export function isPlainRow(
  { buffer, start, end }: TextEntry,
  delimiter: number,
  names: HashedNames,
  shape: number,
): boolean {
  const numbers = shape & Shape.columns;
  const firstNumbers = 29 - Math.clz32(numbers & -numbers);
  let hasDigit = false;
  let cellCount = 0;
  let nameCount = 0;
  for (let at = start, hash = 0, isQuoted = false; at <= end; at += 1) {
    const byte = at < end ? (buffer[at] as number) : delimiter;
    if (hash === 0 && byte >= 0x30 && byte <= 0x39 && (numbers === 0 || cellCount === firstNumbers)) {
      if (!names.hasDigit) return true;
      hasDigit = true;
    }
    if (byte === 0x22) isQuoted = !isQuoted;
    else if (byte !== delimiter || isQuoted) hash = withByte(hash, byte);
    else {
      cellCount += 1;
      if (hash !== 0 && (usualHashes.has(hash) || names.hashes.includes(hash))) nameCount += 1;
      hash = 0;
    }
  }
  return nameCount < 2 && (hasDigit || (cellCount === names.hashes.length && shape <= Shape.isKnown));
}

export function isLikelyHeader(names: readonly string[], row: readonly string[]): boolean {
  if (isSeries(names)) return countsColumns(names);
  if (hasValues(names)) return widthOf(names) > 2 && !/^\d+$/.test(row[0] ?? '');
  return valuesBelowWords(names, row).length > 0 || usualShare(names) > 0;
}

/** A row may begin with `#` too, as in `#12` or `#general`. */
export function isComment({ buffer, start, end }: TextEntry): boolean {
  return end - start > 1 && buffer[start] === hash && (buffer[start + 1] === space || buffer[start + 1] === hash);
}

/** Whether the line is one of the W3C or Zeek directives that precede the list of fields. */
export function isOtherDirective(line: Buffer): boolean {
  return /^#([A-Z][\w -]*:|(set_separator|empty_field|unset_field|path|open)\t[^\t]*$)/.test(line.toString());
}
