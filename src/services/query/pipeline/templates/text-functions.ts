/** The functions of templates that work on text. */
import type { CaptureGroups, RegexpMatch, Regexp } from '../regexp/regexp.js';
import { fixed, variadic, type Context, type Functions } from './function.js';
import { printf } from './printf.js';
import { charactersOf, sliceCharacters, TemplateError, templateTextOf, type TemplateValue } from './values.js';

const lower = fixed(['text'], (text) => text.toLowerCase());
const upper = fixed(['text'], (text) => text.toUpperCase());
const trimSpace = fixed(['text'], (text) => text.trim());

/** The capitalized functions take the text first, as Go's do. The others take it last, where a pipe puts it. */
export const textFunctions: Functions = {
  lower,
  upper,
  title: fixed(['text'], (text) => text.replaceAll(/(?<![\p{L}\p{N}_])\p{Ll}/gu, (letter) => letter.toUpperCase())),
  trim: trimSpace,
  trimAll: fixed(['text', 'text'], (characters, text) => trim(text, characters, 'both')),
  trimPrefix: fixed(['text', 'text'], (prefix, text) => trimPrefix(text, prefix)),
  trimSuffix: fixed(['text', 'text'], (suffix, text) => trimSuffix(text, suffix)),
  replace: fixed(['text', 'text', 'text'], (old, by, text, context) => replace(text, old, by, -1, context)),
  ToLower: lower,
  ToUpper: upper,
  TrimSpace: trimSpace,
  Trim: fixed(['text', 'text'], (text, characters) => trim(text, characters, 'both')),
  TrimLeft: fixed(['text', 'text'], (text, characters) => trim(text, characters, 'left')),
  TrimRight: fixed(['text', 'text'], (text, characters) => trim(text, characters, 'right')),
  TrimPrefix: fixed(['text', 'text'], trimPrefix),
  TrimSuffix: fixed(['text', 'text'], trimSuffix),
  Replace: fixed(['text', 'text', 'text', 'count'], replace),
  contains: fixed(['text', 'text'], (part, text) => text.includes(part)),
  hasPrefix: fixed(['text', 'text'], (prefix, text) => text.startsWith(prefix)),
  hasSuffix: fixed(['text', 'text'], (suffix, text) => text.endsWith(suffix)),
  trunc: fixed(['count', 'text'], (count, text) =>
    count < 0 ? sliceCharacters(text, count) : sliceCharacters(text, 0, count),
  ),
  substr: fixed(['count', 'count', 'text'], (start, end, text) =>
    sliceCharacters(text, Math.max(start, 0), end < 0 ? undefined : end),
  ),
  repeat: fixed(['count', 'text'], repeat),
  indent: fixed(['count', 'text'], indent),
  nindent: fixed(['count', 'text'], (count, text, context) => `\n${indent(count, text, context)}`),
  alignLeft: fixed(['count', 'text'], (width, text, context) =>
    width < 0 ? text : sliceCharacters(text, 0, width) + padding(width, text, context),
  ),
  alignRight: fixed(['count', 'text'], (width, text, context) =>
    width < 0 ? text : padding(width, text, context) + (width === 0 ? '' : sliceCharacters(text, -width)),
  ),
  b64enc: fixed(['text'], (text) => Buffer.from(text).toString('base64')),
  b64dec: fixed(['text'], (text) => {
    if (!/^[a-zA-Z\d+/]*={0,2}$/.test(text)) throw new TemplateError('b64dec: the text is not base64');
    return Buffer.from(text, 'base64').toString();
  }),
  urlencode: fixed(['text'], urlEncode),
  urlquery: fixed(['text'], urlEncode),
  urldecode: fixed(['text'], (text) => {
    if (/%(?![\da-f]{2})/i.test(text)) throw new TemplateError('urldecode: a % is not followed by two hex digits');
    const decode = (run: string): string => Buffer.from(run.replaceAll('%', ''), 'hex').toString();
    return text.replaceAll('+', ' ').replaceAll(/(?:%..)+/g, decode);
  }),
  print: variadic('value', 0, (values) =>
    values.map((value, index) => (needsSpace(values[index - 1], value) ? ' ' : '') + templateTextOf(value)).join(''),
  ),
  println: variadic('value', 0, (values) => `${values.map(templateTextOf).join(' ')}\n`),
  printf: variadic('value', 1, ([format = '', ...values], { budget }) =>
    printf(budget, templateTextOf(format), values),
  ),
  count: fixed(['regexp', 'text'], (regexp, text, context) => BigInt([...matchesOf(regexp, text, context)].length)),
  regexReplaceAll: fixed(['regexp', 'text', 'text'], (regexp, text, by, context) =>
    replaceMatches(regexp, text, context, (groups) => {
      context.budget.spend(by.length);
      return regexp.expand(by, groups, (part) => context.budget.spend(part.length));
    }),
  ),
  regexReplaceAllLiteral: fixed(['regexp', 'text', 'text'], (regexp, text, by, context) =>
    replaceMatches(regexp, text, context, () => by),
  ),
};

function trim(text: string, characters: string, side: 'left' | 'right' | 'both'): string {
  const removed = new Set(characters);
  const all = [...text];
  const isKept = (character: string): boolean => !removed.has(character);
  const first = all.findIndex(isKept);
  if (first < 0) return '';
  return all.slice(side === 'right' ? 0 : first, side === 'left' ? undefined : all.findLastIndex(isKept) + 1).join('');
}

function trimPrefix(text: string, prefix: string): string {
  return text.startsWith(prefix) ? text.slice(prefix.length) : text;
}

function trimSuffix(text: string, suffix: string): string {
  return text.endsWith(suffix) ? text.slice(0, text.length - suffix.length) : text;
}

/** @param times the maximum number of replacements; a negative number means no limit */
function replace(text: string, old: string, by: string, times: number, { budget }: Context): string {
  const parts = old === '' ? ['', ...text, ''] : text.split(old);
  const count = Math.min(times < 0 ? Infinity : times, parts.length - 1);
  budget.allow(text.length + count * (by.length - old.length));
  return [parts.slice(0, count + 1).join(by), ...parts.slice(count + 1)].join(old);
}

function repeat(count: number, text: string, { budget }: Context): string {
  budget.allow(count * text.length);
  return text === '' ? '' : text.repeat(Math.max(count, 0));
}

function indent(count: number, text: string, context: Context): string {
  const spaces = repeat(count, ' ', context);
  return spaces + replace(text, '\n', `\n${spaces}`, -1, context);
}

function padding(width: number, text: string, context: Context): string {
  return repeat(width - charactersOf(text).length, ' ', context);
}

function urlEncode(text: string): string {
  const encode = (run: string): string => Buffer.from(run).toString('hex').toUpperCase().replaceAll(/../g, '%$&');
  return text.replaceAll(/[^\w.~ -]+/g, encode).replaceAll(' ', '+');
}

function needsSpace(before: TemplateValue | undefined, value: TemplateValue): boolean {
  return before !== undefined && typeof before !== 'string' && typeof value !== 'string';
}

/**
 * Each search may read all the remaining text, although few do. Charging a fraction of that text bounds the quadratic
 * case.
 */
function* matchesOf(regexp: Regexp, text: string, { budget }: Context): Generator<RegexpMatch> {
  for (const match of regexp.matches(text)) {
    budget.spend((text.length - match.end) / 16);
    yield match;
  }
}

function replaceMatches(regexp: Regexp, text: string, context: Context, by: (groups: CaptureGroups) => string): string {
  let result = '';
  let at = 0;
  for (const { start, end, groups } of matchesOf(regexp, text, context)) {
    result += text.slice(at, start) + by(groups);
    context.budget.allow(result.length);
    at = end;
  }
  return result + text.slice(at);
}
