/** From what the user has typed and clicked to LogQL. */

export type Mode = 'words' | 'logql' | 'metric';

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

/** `{"a": 1}` and `{pid=5}` are not selectors: people paste such parts of lines. */
const selector = String.raw`\{\s*(\}|[\w.-]+\s*(=~|!~|!?=\s*["\x60]))`;
const logQuery = new RegExp(
  String.raw`^(${selector}|\{\s*[\w.-]+\s*!?=[^,]*\}\s*\||\|[=~>]?\s*((anywhere|decoded)\s*)?["\x60]|\|\s*(json|logfmt)\b)`,
);
const metricStart = /^[-+*/\d.\s(]*[a-z_]+\s*(\(|(by|without)\s*\()/;

const fromFirstToken = (text: string): string => text.replace(/^(\s*#.*\n)*\s*/, '');

export function modeOf(text: string): Mode {
  const query = fromFirstToken(text);
  if (logQuery.test(query)) return 'logql';
  return metricStart.test(query) && new RegExp(String.raw`\(\s*${selector}`).test(query) ? 'metric' : 'words';
}

const quote = (text: string): string => JSON.stringify(text);
const literal = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

/** `"two words"` is a phrase and `-word` is excluded. `-1`, `--flag` and quotes within a word are taken as they are. */
function termsOf(text: string): { readonly term: string; readonly isExcluded: boolean }[] {
  return [...text.matchAll(/(-(?=[\p{L}"/]))?(?:"([^"]+)"(?=\s|$)|(\S+))/gu)].map(([, minus, phrase, word = '']) => ({
    term: phrase ?? word,
    isExcluded: minus !== undefined,
  }));
}

const matcherOf = ({ name, isExcluded, value }: Filter): string => `${name}${isExcluded ? '!=' : '='}${quote(value)}`;

/** @param parsesLines even if no filter needs it */
export function logQueryOf({ text, filters }: Search, parsesLines = false): string {
  const ofLabels = filters.filter(({ isInLine }) => !isInLine).map(matcherOf);
  const ofFields = filters.filter(({ isInLine }) => isInLine).map(matcherOf);
  // A line that a parser cannot read only lacks the field.
  const stages = parsesLines || ofFields.length > 0 ? ['json', 'logfmt', 'drop __error__', ...ofFields] : [];
  const piped = (list: readonly string[]): string => list.map((stage) => ` | ${stage}`).join('');
  if (modeOf(text) === 'logql') {
    // The user's text comes first, so that the line and column of an error are right. It may end in a comment.
    return `${fromFirstToken(text).startsWith('|') ? '{}' : ''}${text}\n${piped([...ofLabels, ...stages])}`;
  }
  const words = termsOf(text).map(
    ({ term, isExcluded }) => ` ${isExcluded ? '!~' : '|~'} anywhere ${quote(`(?i)${literal(term)}`)}`,
  );
  return `{${ofLabels.join(', ')}}${words.join('')}${piped(stages)}`;
}

/** Counts the hits by the values of a field, over `lengthMs`. */
export function countQueryOf(search: Search, { name, isInLine }: Field, lengthMs: number): string {
  // The list has the records that a stage failed on, so they are counted too.
  const tolerant = modeOf(search.text) === 'logql' ? ' | drop __error__' : '';
  return `sum by (${name}) (count_over_time(${logQueryOf(search, isInLine)}${tolerant} [${lengthMs}ms]))`;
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
export function markOf(text: string): RegExp | undefined {
  const isWords = modeOf(text) === 'words';
  const terms = isWords
    ? termsOf(text).flatMap(({ term, isExcluded }) => (isExcluded ? [] : [term]))
    : [...text.matchAll(/\|=\s*(?:(?:anywhere|decoded)\s*)?(?:"([^"\\]+)"|`([^`]+)`)/g)].map(
        ([, quoted, raw = '']) => quoted ?? raw,
      );
  const longestFirst = terms.filter((term) => term.length <= 400).sort((a, b) => b.length - a.length);
  return longestFirst.length === 0
    ? undefined
    : new RegExp(
        `(${longestFirst.map(isWords || /\|=\s*[ad]/.test(text) ? withEscapes : literal).join('|')})`,
        isWords ? 'i' : '',
      );
}

/** In a URL: `host=web-1`, `field.status!=200`. */
export function filterText({ isInLine, name, isExcluded, value }: Filter): string {
  return `${isInLine ? 'field.' : ''}${name}${isExcluded ? '!=' : '='}${value}`;
}

export function parseFilter(text: string): Filter | undefined {
  const [, field, name, not, value = ''] = /^(field\.)?([a-zA-Z_]\w*)(!?)=(.*)$/s.exec(text) ?? [];
  return name === undefined ? undefined : { isInLine: field !== undefined, name, isExcluded: not === '!', value };
}

/** A second click takes a filter away. A wanted value replaces the other filters of its name; exclusions add up. */
export function toggled(filters: readonly Filter[], filter: Filter): Filter[] {
  const others = filters.filter((each) => filterText(each) !== filterText(filter));
  if (others.length < filters.length) return others;
  return [...others.filter((each) => each.name !== filter.name || (each.isExcluded && filter.isExcluded)), filter];
}
