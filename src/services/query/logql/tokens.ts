/** Cuts a query into tokens, reads their values, and enforces the limits of its size. */
import { isUtf8 } from 'node:buffer';
import { wholeProduct } from '../common/decimals.js';
import { invalidQuery } from '../common/errors.js';
import { filterScopes, type FilterScope } from '../common/syntax.js';
import { namedEscapes } from './words.js';

/** These limits bound the depth of the tree. Not far above them, Lezer gives up on long chains of operators. */
const limits = { characters: 128 * 1024, operators: 300, parentheses: 128 };

/** These words stand between a line filter's operator and its string. */
export interface Widening {
  readonly scope?: FilterScope;
  readonly isPlain?: true;
}

export type LogqlToken = { readonly text: string; readonly position: number } & (
  | { readonly kind: 'word'; readonly field?: { readonly key: string; readonly isNegated: boolean } }
  | { readonly kind: 'symbol' }
  | ({ readonly kind: 'string'; readonly value: string; readonly isIp?: true; readonly isEmpty?: true } & Widening)
  | { readonly kind: 'number' | 'bytes'; readonly value: number; readonly decimal: string }
  | { readonly kind: 'duration'; readonly value: bigint }
);

const patterns = {
  space: /\s+|#[^\n]*/y,
  word: /[a-zA-Z_]\w*/y,
  // A minus sign belongs to a duration. Before a number it may be a subtraction.
  quantity: /0x[\da-fA-F]+(?![\w.])|(?:-(?=[\d.]+[nuµμmshdwy]))?(?=\.?\d)[\d.]+(?:[eE][+-]\d)?[\wµμ.]*/y,
  symbol: /--strict\b|--keep-empty\b|\|[=~>]?|![=~>]|=[=~]?|[<>]=?|[-+*/%^,(){}[\]]/y,
  string: /"(?:[^"\\\n]|\\.)*"|`[^`]*`/y,
};

export function quotedExcerpt(text: string): string {
  return JSON.stringify(text.length > 40 ? `${text.slice(0, 40)}...` : text);
}

export function tokenize(query: string): LogqlToken[] {
  if (query.length > limits.characters) {
    throw invalidQuery(query, 0, `The query is longer than ${limits.characters} characters. Shorten it.`);
  }
  const tokens: LogqlToken[] = [];
  let opened = 0;
  let closed = 0;
  let operators = 0;
  for (let position = 0; position < query.length;) {
    const space = matchAt(patterns.space, query, position);
    if (space !== undefined) {
      position += space.length;
      continue;
    }
    const token = tokenAt(query, position);
    if (token.text === '(' && ++opened > limits.parentheses) {
      throw invalidQuery(
        query,
        position,
        `The query has more than ${limits.parentheses} pairs of parentheses. Simplify it.`,
      );
    }
    if (token.text === ')' && ++closed > opened)
      throw invalidQuery(query, position, 'This ")" closes nothing. Remove it.');
    const isOperator =
      token.kind === 'symbol' ? !'(){}[]'.includes(token.text) : /^(?:and|or|unless)$/i.test(token.text);
    if (isOperator && ++operators > limits.operators) {
      const problem = `The query has more than ${limits.operators} operators, pipes and commas.`;
      throw invalidQuery(query, position, `${problem} Write a long list as one regular expression.`);
    }
    tokens.push(token.kind === 'string' ? { ...token, ...takeWidening(tokens) } : token);
    if (token.text === ')') foldIp(tokens);
    // These parentheses add nothing to the depth of the tree.
    if (token.text === ')' && (foldField(tokens) || foldEmpty(tokens))) [opened, closed] = [opened - 1, closed - 1];
    position += token.text.length;
  }
  return tokens;
}

/** Loki's grammar lacks the words in `|= plain anywhere "text"`, so they become a part of the string's token. */
function takeWidening(tokens: LogqlToken[]): Widening {
  const word = tokens.at(-1)?.text.toLowerCase();
  const scope = filterScopes.find((each) => each === word);
  const isPlain = tokens.at(-2)?.text.toLowerCase() === 'plain';
  const count = isPlain ? 2 : 1;
  if (scope === undefined || !/^(?:[|!][=~>]|=~)$/.test(tokens.at(-1 - count)?.text ?? '')) return {};
  tokens.splice(-count);
  return { scope, ...((isPlain || scope === 'everywhere') && { isPlain: true }) };
}

/** The grammar refuses `ip("network")` in some chains of line filters, and takes a string in all of them. */
function foldIp(tokens: LogqlToken[]): void {
  const [before, ip, open, network] = tokens.slice(-5);
  const isIt = /^(?:[|!]=|or)$/i.test(before?.text ?? '') && ip?.text.toLowerCase() === 'ip' && open?.text === '(';
  if (isIt && network?.kind === 'string') tokens.splice(-4, 4, { ...network, position: ip.position, isIp: true });
}

/** Loki's grammar lacks `field("a.b")` and the `not` before it, so they become one word that stands for a name. */
function foldField(tokens: LogqlToken[]): boolean {
  const [word, open, key] = tokens.slice(-4);
  if (word?.text.toLowerCase() !== 'field' || open?.text !== '(' || key?.kind !== 'string') return false;
  const isNegated = tokens.at(-5)?.text.toLowerCase() === 'not';
  const [{ position } = word] = tokens.splice(isNegated ? -5 : -4);
  tokens.push({ kind: 'word', text: `field(${key.text})`, position, field: { key: key.value, isNegated } });
  return true;
}

/** Loki's grammar lacks the `empty()` of `field("a") = empty()`, so that becomes a string. */
function foldEmpty(tokens: LogqlToken[]): boolean {
  const [name, operator, word, open] = tokens.slice(-5);
  if (name?.kind !== 'word' || name.field === undefined || !/^!?=$/.test(operator?.text ?? '')) return false;
  if (word?.text.toLowerCase() !== 'empty' || open?.text !== '(') return false;
  tokens.splice(-3, 3, { kind: 'string', text: '""', position: word.position, value: '', isEmpty: true });
  return true;
}

function matchAt(pattern: RegExp, query: string, position: number): string | undefined {
  pattern.lastIndex = position;
  return pattern.exec(query)?.[0];
}

function tokenAt(query: string, position: number): LogqlToken {
  let text = matchAt(patterns.word, query, position);
  if (text !== undefined) {
    const dotted = matchAt(/\w+(?:\.\w+)+(?=\s*[=!<>,)|[]|\s*$)/y, query, position);
    if (dotted === undefined) return { kind: 'word', text, position };
    const problem = `A label name has no dots: write ${quotedExcerpt(dotted)} as ${dotted.slice(0, 80).replaceAll('.', '_')}.`;
    throw invalidQuery(query, position, `${problem} Text to search for goes in quotes: {} |= "text".`);
  }
  text = matchAt(patterns.string, query, position);
  if (text !== undefined) return { kind: 'string', text, position, value: unquote(query, position, text) };
  text = matchAt(patterns.quantity, query, position);
  if (text !== undefined) return quantity(query, position, text);
  text = matchAt(patterns.symbol, query, position);
  if (text !== undefined) return { kind: 'symbol', text, position };
  throw invalidQuery(query, position, strayCharacter(query, position));
}

function strayCharacter(query: string, position: number): string {
  const character = String.fromCodePoint(query.codePointAt(position) ?? 0);
  if (character === '"') return 'This string is not closed on its line. Add a ", and write a line break as \\n.';
  if (character === '`') return 'This string is not closed. Add a `.';
  if (character === "'") return 'Single quotes do not make a string. Write "text" or `text`.';
  if (/[“”„‘’«»＂]/.test(character)) return `${character} is a typographic quote. Write "text" with plain quotes.`;
  const variable = matchAt(/\$(?:\w+|\{\w+\})/y, query, position);
  if (variable !== undefined) {
    return `${quotedExcerpt(variable)} is a variable that Grafana did not replace. Write its value, such as 5m for a range.`;
  }
  return `Unexpected ${quotedExcerpt(character)}. Text to search for goes in quotes: {} |= "text".`;
}

/** As in Go, `\x` and octal escapes are bytes, of which several may make one character. */
function unquote(query: string, position: number, text: string): string {
  const body = text.slice(1, -1);
  if (text.startsWith('`')) return body;
  const escapes = /(?:\\x[\da-fA-F]{2}|\\[0-3][0-7]{2})+|\\u[\da-fA-F]{4}|\\U[\da-fA-F]{8}|\\./gu;
  return body.replaceAll(escapes, (escape: string, offset: number) => {
    const at = position + 1 + offset;
    const named = namedEscapes.get(escape.slice(1));
    if (named !== undefined) return named;
    if (/^\\[uU]./.test(escape)) {
      const code = parseInt(escape.slice(2), 16);
      if (code <= 0x10ffff && (code < 0xd800 || code > 0xdfff)) return String.fromCodePoint(code);
      throw invalidQuery(query, at, `${escape} is not a character. Write the character itself.`);
    }
    if (escape.length < 4) {
      throw invalidQuery(query, at, `${escape} is not an escape. Write \\${escape}, or put the string in backticks.`);
    }
    const codes = escape.split('\\').slice(1);
    const bytes = Buffer.from(codes.map((code) => (code[0] === 'x' ? parseInt(code.slice(1), 16) : parseInt(code, 8))));
    if (isUtf8(bytes)) return bytes.toString();
    const problem = 'Bytes that are not UTF-8 are not supported in a string. To find them, write |~ "\\uFFFD".';
    throw invalidQuery(query, at, problem, 'QUERY_NOT_SUPPORTED');
  });
}

const second = 1_000_000_000n;
const nanosOfUnit: Readonly<Record<string, bigint>> = {
  ns: 1n,
  us: 1000n,
  µs: 1000n,
  μs: 1000n,
  ms: 1_000_000n,
  s: second,
  m: 60n * second,
  h: 3600n * second,
  d: 86_400n * second,
  w: 7n * 86_400n * second,
  y: 365n * 86_400n * second,
};

function quantity(query: string, position: number, text: string): LogqlToken {
  if (text.length <= 400) {
    if (Number.isFinite(Number(text)) && !/^0[bo]/i.test(text)) {
      const decimal = /^0x/i.test(text) ? String(BigInt(text)) : text;
      return { kind: 'number', text, position, value: Number(text), decimal };
    }
    const size = /^(\d+(?:\.\d*)?|\.\d+)(?:([kmgtpe])(i?))?b$/.exec(text.toLowerCase());
    if (size) {
      const power = size[2] === undefined ? 0 : 'kmgtpe'.indexOf(size[2]) + 1;
      const bytes = wholeProduct(size[1] ?? '', (size[3] === 'i' ? 1024n : 1000n) ** BigInt(power));
      return { kind: 'bytes', text, position, value: Number(bytes), decimal: String(bytes) };
    }
    const nanos = durationNanos(text.replace(/^-/, ''));
    if (nanos !== undefined) {
      // This limit is large enough for one range to cover all event times.
      if (nanos > 2n ** 64n) throw invalidQuery(query, position, 'A duration is at most 584 years. Shorten it.');
      return { kind: 'duration', text, position, value: text.startsWith('-') ? -nanos : nanos };
    }
  }
  const problem = `${quotedExcerpt(text)} is not a number, a duration (250ms, 1h30m) or a size (20KB, 1MiB).`;
  throw invalidQuery(query, position, `${problem} Text goes in quotes.`);
}

function durationNanos(text: string): bigint | undefined {
  let nanos = 0n;
  let length = 0;
  for (const [part, whole = '', fraction = '', unit = ''] of text.matchAll(
    /(?=\.?\d)(\d*)(?:\.(\d*))?([nuµμm]s|[smhdwy])/gy,
  )) {
    nanos += (BigInt(whole + fraction) * (nanosOfUnit[unit] ?? 0n)) / 10n ** BigInt(fraction.length);
    length += part.length;
  }
  return length === text.length ? nanos : undefined;
}
