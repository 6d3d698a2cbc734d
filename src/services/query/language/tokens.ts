/**
 * Cuts a search into terms, operators and parentheses. People paste parts of lines, so whatever is not clearly syntax is
 * text, and a term that may be either a field or text finds both.
 */
import { fifthFeatureLevel } from '../../../lib/base/feature-level.js';
import { invalidQuery } from '../common/errors.js';
import { isAddressRange } from '../pipeline/ip.js';
import { compileRegexp } from '../pipeline/regexp/regexp.js';
import { compilationOf } from '../pipeline/stage.js';
import { phraseEndsIn, startsWithJsonKey } from './quotes.js';
import {
  fieldTreeOf,
  findsText,
  isLevelName,
  joined,
  levels,
  orAsPair,
  textOf,
  wordOf,
  type SearchTree,
  type WrittenField,
} from './terms.js';

/** The offsets are in UTF-16 units, and the end is exclusive. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

type TermToken = Span & { readonly kind: 'term'; readonly tree: SearchTree; readonly field?: WrittenField };

export type SearchToken = TermToken | (Span & { readonly kind: '(' | ')' | 'AND' | 'OR' | 'NOT' });

const patterns = {
  space: /\s*/y,
  // `404 NOT FOUND` must not exclude the very lines that it was copied from.
  keyword:
    /(?:AND|OR|NOT(?! (?:FOUND|NULL|EXISTS?|ALLOWED|ACCEPTABLE|AUTHORIZED|IMPLEMENTED|MODIFIED|SUPPORTED)\b))(?=[\s()]|$)/y,
  // `-1`, `--flag` and `->` are text.
  minus: /-(?=[\p{L}"“„/(_@]|\*[\p{L}\d.])/uy,
  phrase: /"((?:\\"|[^"])+)"|[“„”]([^“”]+)[”“]/y,
  quotedValue: /"((?:[^"\\]|\\[^])*)"|[“„”]([^“”]*)[”“]|'([^']*)'/y,
  stage: /\|(?:[=~] *["`]| *(?:json|logfmt)(?=\s|$))/y,
  nextValue: /\s+(?!(?:AND|OR|NOT)\b)[\p{L}\d"/]/uy,
  range: /\[\S+ TO \S+\]/y,
  // These are `5xx`, `$ref`, `k[0]` and `"user name"`. `"status":502` and `12:30` are only text.
  oddHead:
    /(?:((?:\d{1,3}\p{L}|\$\p{L}|\p{Extended_Pictographic}|[\p{L}_][\w.-]{0,200}\[\w*\])[\p{L}\p{M}\p{N}_.@/[\]-]{0,200})|"(?![\w.-]*":)([^"\\]{1,200})")(:?[<>]=?|!=|==?|:)(?![:=>~\\]|\/\/|["“„][^"“”]+$)/uy,
};

/** Returns the patterns with those that have the name of a field. */
const syntaxOf = (name: string): Readonly<Record<PatternName, RegExp>> => ({
  ...patterns,
  head: new RegExp(String.raw`(${name})(:?[<>]=?|[=!]~(?=["“])|!=|==?|:)`, 'uy'),
  spacedHead: new RegExp(String.raw`(${name}) *([<>]=?|!=|==?(?= )) *`, 'uy'),
  spacedColon: new RegExp(String.raw`(${name})(?: +: *|: +)`, 'uy'),
  // `failed: (111 refused)` is prose, and `status: (502 OR 503)` is not.
  listHead: new RegExp(String.raw`(${name})(?:(:|!?=)(?=\()| *: +(?=\([^()]* OR ))`, 'uy'),
  beforeGroup: new RegExp(String.raw`(?:^|\s|\)(?=AND|OR))(?:[-(]|AND|OR|NOT)*(?:${name}(?::|!?=)\(*)?$`, 'u'),
});
type PatternName = keyof typeof patterns | 'head' | 'spacedHead' | 'spacedColon' | 'listHead' | 'beforeGroup';

const syntaxes = {
  current: syntaxOf(String.raw`[\p{L}_@][\p{L}\p{M}\p{N}_.@/-]{0,200}`),
  /** A node of 0.4.0 cannot test a name beyond ASCII, so a term with one is text, as it was in that release. */
  older: syntaxOf(String.raw`[a-zA-Z_@][\w.@/-]{0,200}`),
};
const parenthesesAndQuotes = /[()]|(?<=^|[\s(:=~-])(?:"(?:\\"|[^"])*"|[“„][^“”]*[”“])(?=[\s)]|$)|(?<=^|[\s(-])"/g;

/** @throws LogboomError QUERY_INVALID */
export const searchTokensOf = (text: string, nodeLevel: number): SearchToken[] => new Scanner(text, nodeLevel).tokens();

class Scanner {
  readonly #text: string;
  readonly #nodeLevel: number;
  readonly #syntax: typeof syntaxes.current;
  /** The offsets of the parentheses that group. Those of `foo(bar)` and `(*Server).Serve` do not. */
  readonly #grouping = new Set<number>();
  /** The offsets of the parentheses that would group if they had a partner. */
  readonly #unpaired: number[] = [];
  /** Each phrase that has quotes of its own has its end here, under its start. */
  readonly #nestedEnds = new Map<number, number>();
  /** The latest phrase or value in quotes ends here. */
  #quotedEnd = 0;
  /** Each open group has an entry, which within `name:(a OR b)` is that name and operator. */
  readonly #lists: (Pick<WrittenField, 'name' | 'operator'> | undefined)[] = [];

  constructor(text: string, nodeLevel: number) {
    this.#nodeLevel = nodeLevel;
    this.#text = text;
    this.#syntax = nodeLevel < fifthFeatureLevel ? syntaxes.older : syntaxes.current;
    const opens = (at: number): boolean => this.#syntax.beforeGroup.test(text.slice(Math.max(0, at - 256), at));
    const closes = (at: number): boolean => /^\)+(?:\s|$|(?:AND|OR)\b)/.test(text.slice(at, at + 256));
    const open: number[] = [];
    const phraseEndAt = phraseEndsIn(text);
    const marks = new RegExp(parenthesesAndQuotes);
    for (let match = marks.exec(text); match !== null; match = marks.exec(text)) {
      const { 0: found, index } = match;
      const nestedEnd = found === '"' ? phraseEndAt(index) : undefined;
      if (nestedEnd !== undefined) this.#nestedEnds.set(index, (marks.lastIndex = nestedEnd));
      if (found === '(') open.push(index);
      if (found !== ')') continue;
      const start = open.pop();
      if (!closes(index)) continue;
      if (start === undefined) this.#unpaired.push(index);
      else if (opens(start) && text.slice(start + 1, index).trim() !== '') this.#grouping.add(start).add(index);
    }
    this.#unpaired.push(...open.filter(opens));
  }

  tokens(): SearchToken[] {
    const tokens: SearchToken[] = [];
    const next = (at = tokens.at(-1)?.end ?? 0): number => at + (this.#match('space', at)?.[0].length ?? 0);
    for (let at = next(); at < this.#text.length; at = next()) tokens.push(...this.#tokensAt(at));
    const whole = this.#asOnePhrase(tokens);
    if (whole !== undefined) return [whole];
    const [unpaired] = this.#unpaired;
    // Among mere words, half a pair is part of a line that was pasted.
    if (unpaired === undefined || tokens.every((token) => token.kind === 'term' && this.#isWord(token))) return tokens;
    throw unpairedParenthesis(this.#text, unpaired);
  }

  /** If the search ends in a quote that closes nothing else, that closes the quote with which it begins. */
  #asOnePhrase(tokens: readonly SearchToken[]): SearchToken | undefined {
    const start = tokens[0]?.start ?? 0;
    const { start: lastStart = 0, end = 0 } = tokens.at(-1) ?? {};
    const [, body] = /^"([^]+)"$/.exec(this.#text.slice(start, end)) ?? [];
    if (body === undefined || end === this.#quotedEnd || startsWithJsonKey(this.#text.slice(lastStart)))
      return undefined;
    return { kind: 'term', start, end, tree: textOf(body) };
  }

  #isWord({ start, end }: Span): boolean {
    return !/^\(*[a-z_][\w.]*(?:[:=<>][\w"*]|[!<>]=(?:[\w"*]|$))/i.test(this.#text.slice(start, end));
  }

  #tokensAt(start: number): SearchToken[] {
    if (this.#grouping.has(start)) {
      const kind = this.#text[start] as '(' | ')';
      if (kind === '(') this.#lists.push(this.#lists.at(-1));
      else this.#lists.pop();
      return [{ kind, start, end: start + 1 }];
    }
    if (this.#match('stage', start))
      throw invalidQuery(
        this.#text,
        start,
        'A search takes no stage of LogQL, and finds fields without a parser. Remove it.',
      );
    const keyword = this.#match('keyword', start)?.[0] as 'AND' | 'OR' | 'NOT' | undefined;
    if (keyword !== undefined) return [{ kind: keyword, start, end: start + keyword.length }];
    if (this.#match('minus', start)) return [{ kind: 'NOT', start, end: start + 1 }];
    const [head, listName = '', operator = ':'] = this.#match('listHead', start) ?? [];
    if (head !== undefined && this.#grouping.has(start + head.length)) {
      this.#lists.push({ name: listName, operator });
      const open = { kind: '(', start, end: start + head.length + 1 } as const;
      return head.includes('!') ? [{ ...open, kind: 'NOT' }, open] : [open];
    }
    return [
      this.#listedAt(start) ??
        this.#spacedColonAt(start) ??
        this.#fieldAt(start, 'head') ??
        this.#fieldAt(start, 'spacedHead') ??
        this.#oddFieldAt(start) ??
        this.#textAt(start),
    ];
  }

  /** A term with an unusual name is as likely a piece of a line as a field, so both are found. */
  #oddFieldAt(start: number): TermToken | undefined {
    const [head, bareName, quotedName = '', operator = ''] = this.#match('oddHead', start) ?? [];
    if (head === undefined || this.#syntax === syntaxes.older || this.#endsWord(start + head.length)) return undefined;
    const { end, value, isQuoted } = this.#valueAt(start + head.length, 'quotedValue');
    const word = this.#textAt(start);
    const field = { name: bareName ?? quotedName, operator, value, isQuoted };
    const tree = fieldTreeOf(field, this.#nodeLevel);
    if (tree === undefined || word.end > end) return word;
    const asText = word.end === end ? word.tree : textOf(this.#text.slice(start, end));
    return { kind: 'term', start, end, field, tree: joined('or', [tree, asText]) };
  }

  #textAt(start: number): TermToken {
    const { value, end, isQuoted } = this.#valueAt(start, 'phrase');
    // `\"` may be the user's escape, or a part of the line.
    const forms = new Set([value, this.#text.slice(start + 1, end - 1)]);
    return { kind: 'term', start, end, tree: isQuoted ? joined('or', [...forms].map(textOf)) : wordOf(value) };
  }

  /** Kibana writes `status: 502` and `status : 502` for a field, and lines have `error: timeout`. So both are found. */
  #spacedColonAt(start: number): TermToken | undefined {
    const [head, fieldName = ''] = this.#match('spacedColon', start) ?? [];
    const at = start + (head?.length ?? 0);
    if (head === undefined || !this.#isTextAt(at)) return undefined;
    this.#refuseRange(fieldName, at);
    const ordering = this.#orderingAt(at);
    const { value, isQuoted } = this.#valueAt(at, 'phrase');
    const field = { name: fieldName, operator: `:${ordering}`, value: value.slice(ordering.length), isQuoted };
    const tree = fieldTreeOf(field, this.#nodeLevel);
    if (tree === undefined) return undefined;
    const { end, tree: valueText } = this.#textAt(at);
    const asText = joined('and', [textOf(head.trimEnd()), valueText]);
    return { kind: 'term', start, end, field, tree: joined('or', [tree, asText]) };
  }

  /** Returns whether a term begins here that is no syntax of its own. */
  #isTextAt(at: number): boolean {
    const starts = ['stage', 'keyword', 'minus', 'listHead', 'spacedColon'] as const;
    if (this.#endsWord(at) || this.#grouping.has(at) || starts.some((each) => this.#match(each, at))) return false;
    const field = this.#fieldAt(at, 'head');
    return field === undefined ? this.#fieldAt(at, 'spacedHead') === undefined : findsText(field.tree, this.#text);
  }

  #orderingAt(at: number): string {
    return /^[<>]=?/.exec(this.#text.slice(at, at + 2))?.[0] ?? '';
  }

  #refuseRange(fieldName: string, at: number): void {
    if (this.#match('range', at))
      throw invalidQuery(this.#text, at, `A range is two comparisons, such as ${fieldName}>=500 ${fieldName}<600.`);
  }

  #listedAt(start: number): SearchToken | undefined {
    const list = this.#lists.at(-1);
    if (list === undefined) return undefined;
    const ordering = this.#orderingAt(start);
    const { end, ...value } = this.#valueAt(start + ordering.length, 'quotedValue');
    const field = { name: list.name, operator: ordering === '' ? list.operator.slice(-1) : `:${ordering}`, ...value };
    const tree = fieldTreeOf(field, this.#nodeLevel);
    if (tree === undefined) throw this.#notOrdered(field, start);
    if (ordering === '' && !value.value.includes('*') && this.#text[start - 1] !== '-' && this.#match('nextValue', end))
      throw invalidQuery(this.#text, end, `A field has one value. For either, write ${list.name}:(a OR b).`);
    const isPair = list.operator.endsWith('=') && ordering === '' && !value.isQuoted;
    const written = `${list.name}=${value.value}`;
    // A list after `!=` is negated as a whole, and has the text only where the field is missing.
    const operator = list.operator === '=' ? '=' : ':';
    return { kind: 'term', start, end, tree: isPair ? orAsPair(tree, { ...field, operator }, written) : tree };
  }

  #fieldAt(start: number, form: 'head' | 'spacedHead'): TermToken | undefined {
    const [head, fieldName = '', operator = ''] = this.#match(form, start) ?? [];
    // In `user= host=a` the first value is empty.
    if (head === undefined || /^[^ <>!]+= +$/.test(head)) return undefined;
    const text = this.#text;
    const at = start + head.length;
    this.#refuseRange(fieldName, at);
    const { end, value, isQuoted } = this.#valueAt(at, 'quotedValue');
    const field = { name: fieldName, operator, value, isQuoted };
    const written = text.slice(start, end);
    if (end === at && /[<>!]/.test(operator) && end >= text.trimEnd().length)
      throw invalidQuery(text, at, `A value must follow ${operator}. To search for the text, put it in quotes.`);
    // These are `error: x`, `std::vector`, `https://host`, `C:\logs`, `a=>b` and `a->b`, but not `src:::1/128`.
    const isSign = /^(?:[:=>\\]|\/\/)/.test(text.slice(at, end)) && !isAddressRange(value);
    if (end === at || fieldName.endsWith('-') || isSign) return undefined;
    if (operator.endsWith('~')) compileRegexp(value, { ...compilationOf(text), position: at });
    const tree = fieldTreeOf(field, this.#nodeLevel);
    if (tree === undefined) {
      // `List<String>` and `from <a@example.com>` are text.
      const isMeant = operator.endsWith('=') || isLevelName(fieldName) || /^\d[^>]*$/.test(value);
      if (form === 'head' && isMeant) throw this.#notOrdered(field, at);
      return undefined;
    }
    return {
      kind: 'term',
      start,
      end,
      field,
      tree: mayBeText(field, written) ? joined('or', [tree, textOf(written)]) : orAsPair(tree, field, written),
    };
  }

  #notOrdered({ name: fieldName, operator }: WrittenField, at: number): Error {
    const wanted = isLevelName(fieldName)
      ? `one of ${levels.join(', ')}`
      : 'a number, a duration (250ms) or a size (2MB)';
    return invalidQuery(this.#text, at, `${operator} takes ${wanted}. To search for the text, put it in quotes.`);
  }

  /** Quotes count only around a whole word, so `"status":502` keeps them. */
  #valueAt(start: number, form: 'phrase' | 'quotedValue'): { value: string; end: number; isQuoted: boolean } {
    const text = this.#text;
    const [whole, plain, curly, single] = this.#match(form, start) ?? [];
    if (whole !== undefined && this.#endsWord(start + whole.length)) {
      const body = plain && (form === 'phrase' ? plain.replaceAll('\\"', '"') : unescaped(plain));
      const value = body ?? curly ?? single ?? '';
      return { value, end: (this.#quotedEnd = start + whole.length), isQuoted: true };
    }
    const nestedEnd = form === 'phrase' ? this.#nestedEnds.get(start) : undefined;
    if (nestedEnd !== undefined && this.#endsWord(nestedEnd))
      return { value: text.slice(start + 1, nestedEnd - 1), end: (this.#quotedEnd = nestedEnd), isQuoted: true };
    if (/^["“„][^"“”]+$/.test(text.slice(start)))
      throw invalidQuery(text, start, 'This quote is not closed. Add a " after the text.');
    let end = start;
    while (!this.#endsWord(end)) end += 1;
    // A parenthesis within a word is text, and so is its partner.
    for (let depth = 0, at = start; at < end || (depth > 0 && text[at] === ')'); at += 1) {
      if (this.#grouping.has(at)) depth += text[at] === '(' ? 1 : -1;
      end = Math.max(end, at + 1);
    }
    return { value: text.slice(start, end), end, isQuoted: false };
  }

  #endsWord(at: number): boolean {
    const character = this.#text[at] ?? ' ';
    return /\s/.test(character) || (character === ')' && this.#grouping.has(at));
  }

  #match(pattern: PatternName, at: number): RegExpExecArray | null {
    this.#syntax[pattern].lastIndex = at;
    return this.#syntax[pattern].exec(this.#text);
  }
}

export function unpairedParenthesis(text: string, at: number): Error {
  const problem = text[at] === ')' ? 'This ")" closes nothing. Remove it' : 'This "(" is not closed. Add a ")"';
  return invalidQuery(text, at, `${problem}, or put text that has it in quotes.`);
}

/** A value has the escapes of JSON, unless it has other backslashes, as a regular expression does. */
function unescaped(body: string): string {
  try {
    return JSON.parse(`"${body}"`) as string;
  } catch {
    return body.replaceAll('\\"', '"');
  }
}

/** These are `code = Unavailable`, `q=a&page=2`, `user='root'`, `Stock.java:88`, `localhost:8080` and `fd00:1::2`. */
function mayBeText({ name: fieldName, operator, value, isQuoted }: WrittenField, written: string): boolean {
  if (!/^(?::|==?)$/.test(operator)) return false;
  // Chinese has no spaces, so all that precedes a colon looks like a name.
  if (/[^\w.@/-]/.test(fieldName)) return true;
  if (written[fieldName.length] === ' ' || written.endsWith("'")) return true;
  if (isQuoted) return false;
  if (/[=&,;"<\]})]|(?!\p{ASCII})\p{P}$/u.test(value)) return true;
  const isPlace = /[@-]|(?:\d|\.[a-z]{1,5}|\.internal|^localhost)$/.test(fieldName) && /^\d|\//.test(value);
  return operator === ':' && (isPlace || value.includes(':'));
}
