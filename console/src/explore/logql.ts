/** Adds what the user has clicked to the LogQL of a search. */

/** The answer of `/v1/query/compile`. */
export interface Compiled {
  readonly mode: 'search' | 'logql' | 'metric';
  /** A search's query begins with its selector. Otherwise this is the user's text, which may end in a comment. */
  readonly query: string;
  /** The words and phrases that a search wants. */
  readonly words: readonly string[];
  readonly parses_lines: boolean;
  /** A node of 0.4.0 leaves these out. */
  readonly other_meanings?: readonly OtherMeaning[];
}

export interface OtherMeaning {
  readonly message: string;
  readonly search: string;
  /** This finds the records that only the other meaning finds. It is empty if no query can tell. */
  readonly missed_query: string;
}

export interface Field {
  readonly name: string;
  /** Also look for it in JSON and logfmt lines, because one service has it here and another there. Otherwise it is a label. */
  readonly isInLine?: boolean | undefined;
}

export interface Filter extends Field {
  readonly isExcluded: boolean;
  readonly value: string;
}

export interface Search {
  readonly text: string;
  readonly filters: readonly Filter[];
}

const quote = (text: string): string => JSON.stringify(text);
const literal = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

/** Writes a search for exactly this text. Curly quotes hold straight ones without escapes. */
export const phraseOf = (text: string): string =>
  text.includes('"')
    ? text
        .split(/[“”]/)
        .filter(Boolean)
        .map((part) => `“${part}”`)
        .join(' ')
    : `"${text}"`;

/** A hit has other names too: those that senders gave to fields which LogQL's names do not tell apart. */
export const isLogqlName = (name: string): boolean => /^[a-zA-Z_]\w*$/.test(name);

/** A sender's name gets a number, as in `a_b#2`, if another field is shown under it. */
export const sentName = (name: string): string => name.replace(/#\d+$/, '');

/** LogQL's parsers skip arrays. The number 1, which the node never gives, makes a name that is asked for with `field()`. */
export const arrayName = (key: string): string => `${key}#1`;
export const isArrayName = (name: string): boolean => name.endsWith('#1');

/** To LogQL, `name=""` also means a missing field. The number 0 makes a name that is compared with `empty()`. */
export const emptyName = (key: string): string => `${key}#0`;
export const isEmptyName = (name: string): boolean => name.endsWith('#0');

/** Answers the label that a count of this field is grouped by. A sender's name is spelled in its code points. */
export const groupingName = (name: string): string =>
  isLogqlName(name) ? name : `__field${Array.from(name, (letter) => `_${letter.codePointAt(0)}`).join('')}`;

const operandOf = (name: string): string => (isLogqlName(name) ? name : `field(${quote(sentName(name))})`);

/** Answers the stages that give each field's value to its `groupingName`. */
export const groupingStagesOf = (names: readonly string[]): string =>
  names.map((name) => (isLogqlName(name) ? '' : ` | label_format ${groupingName(name)}=${operandOf(name)}`)).join('');

const matcherOf = ({ name, isExcluded, value }: Filter): string =>
  `${operandOf(name)}${isExcluded ? '!=' : '='}${value === '' && isEmptyName(name) ? 'empty()' : quote(value)}`;

/** A line that a parser cannot read only lacks the field. */
const parsers = ' | json | logfmt | drop __error__';

export const stagesOf = (filter: Filter): string => `${filter.isInLine ? parsers : ''} | ${matcherOf(filter)}`.trim();

/** @param parsesLines even if no filter needs it */
export function logQueryOf(compiled: Compiled, filters: readonly Filter[], parsesLines = false): string {
  const { mode, query } = compiled;
  const ofLabels = filters.filter(({ isInLine }) => !isInLine).map(matcherOf);
  const ofFields = filters.filter(({ isInLine }) => isInLine).map(matcherOf);
  const piped = (list: readonly string[]): string => list.map((stage) => ` | ${stage}`).join('');
  const needsParsers = (parsesLines || ofFields.length > 0) && !compiled.parses_lines;
  const stages = (needsParsers ? parsers : '') + piped(ofFields);
  // The user's text comes first, so that the line and column of an error are right.
  if (mode !== 'search') return `${query}\n${piped(ofLabels)}${stages}`;
  const comma = ofLabels.length > 0 && !query.startsWith('{}') ? ', ' : '';
  return `{${ofLabels.join(', ')}${comma}${query.slice(1)}${stages}`;
}

/** Counts the hits over `lengthMs`, by the values of the fields. */
export function countQueryOf(
  compiled: Compiled,
  filters: readonly Filter[],
  fields: readonly Field[],
  lengthMs: number,
): string {
  // The list has the records that a stage failed on, so they are counted too.
  const tolerant = compiled.mode === 'logql' ? ' | drop __error__' : '';
  const log = logQueryOf(
    compiled,
    filters,
    fields.some(({ isInLine }) => isInLine),
  );
  const names = [...new Set(fields.map(({ name }) => name))];
  const by = names.length === 0 ? '' : ` by (${names.map(groupingName).join(', ')}) `;
  return `sum${by}(count_over_time(${log}${groupingStagesOf(names)}${tolerant} [${lengthMs}ms]))`;
}

/** Matches the text also where a line has its characters as escapes. A backslash has one form, so nothing is tried twice. */
function withEscapes(text: string): string {
  const escapeOf = (letter: string, code: number, digits: number): string =>
    String.raw`\\{1,2}${letter}${code.toString(16).padStart(digits, '0')}`;
  return text.replace(/[^]/gu, (character) => {
    if (/[\w \\]/.test(character)) return literal(character);
    const forms = [...new Set([character, character.toLowerCase(), character.toUpperCase()])].flatMap((each) => [
      each.replace(/[^]/g, (unit) => escapeOf('u', unit.charCodeAt(0), 4)),
      Array.from(new TextEncoder().encode(each), (byte) => escapeOf('x', byte, 2)).join(''),
    ]);
    return `(?:${/["'/]/.test(character) ? String.raw`\\{0,3}` : ''}${literal(character)}|${forms.join('|')})`;
  });
}

/** What to highlight: the words, or the texts of `|=`. Never the user's own regular expression, which could hang the page. */
export function markOf({ mode, query: text, words }: Compiled): RegExp | undefined {
  const isWords = mode === 'search';
  const terms = isWords
    ? words
    : [...text.matchAll(/\|=\s*(?:(?:plain\s+)?(?:anywhere|everywhere|decoded)\s*)?(?:"([^"\\]+)"|`([^`]+)`)/g)].map(
        ([, quoted, raw = '']) => quoted ?? raw,
      );
  const longestFirst = terms.filter((term) => term !== '' && term.length <= 400).sort((a, b) => b.length - a.length);
  return longestFirst.length === 0
    ? undefined
    : new RegExp(
        `(${longestFirst.map(isWords || /\|=\s*[adp]/.test(text) ? withEscapes : literal).join('|')})`,
        isWords ? 'i' : '',
      );
}

/** A URL has a sender's name in quotes. */
export const nameText = (name: string): string => (name === '' || isLogqlName(name) ? name : quote(name));

const quotedName = String.raw`"(?:[^"\\\p{Cc}]|\\["\\bfnrt]|\\u[\da-f]{4})*"`;

/** Answers undefined if the text is not in quotes. */
export const parseSentName = (text: string): string | undefined =>
  new RegExp(`^${quotedName}$`, 'u').test(text) ? (JSON.parse(text) as string) : undefined;

/** In a URL: `host=web-1`, `field.status!=200`, `field."città"=Roma`. */
export function filterText({ isInLine, name, isExcluded, value }: Filter): string {
  return `${isInLine ? 'field.' : ''}${isLogqlName(name) ? name : quote(name)}${isExcluded ? '!=' : '='}${value}`;
}

const writtenFilter = new RegExp(String.raw`^(field\.)?([a-zA-Z_]\w*|(?<=\.)${quotedName})(!?)=(.*)$`, 'su');

export function parseFilter(text: string): Filter | undefined {
  const [, field, written, not, value = ''] = writtenFilter.exec(text) ?? [];
  if (written === undefined) return undefined;
  const name = parseSentName(written) ?? written;
  return { isInLine: field !== undefined, name, isExcluded: not === '!', value };
}

/** A second click takes a filter away. A wanted value replaces the other filters of its name; exclusions add up. */
export function toggled(filters: readonly Filter[], filter: Filter): Filter[] {
  const others = filters.filter((each) => filterText(each) !== filterText(filter));
  if (others.length < filters.length) return others;
  return [...others.filter((each) => each.name !== filter.name || (each.isExcluded && filter.isExcluded)), filter];
}
