/** Cuts SQL into tokens, by PostgreSQL's lexical rules. It accepts any text: DuckDB reports what is wrong with it. */
import { LogboomError } from '../../../lib/base/errors.js';

export interface SqlToken {
  readonly kind: 'word' | 'quoted' | 'string' | 'number' | 'parameter' | 'symbol';
  /** The token as it is written. */
  readonly text: string;
  /** The white space and comments before the token. */
  readonly lead: string;
  /** A word in lower case; a quoted name or a string without its quotes; otherwise the text. */
  readonly value: string;
}

/** Tokenizing runs on the consensus thread, which this many tokens block for some tens of milliseconds. */
const tokensMax = 20_000;

const space = /\s+|--[^\n\r]*/y;
const commentEdge = /\/\*|\*\//g;
const dollarQuote = /\$(?:[A-Za-z_\u0080-\uFFFF][\w\u0080-\uFFFF]*)?\$/y;
const patterns = [
  ['word', /[A-Za-z_\u0080-\uFFFF][\w$\u0080-\uFFFF]*/y],
  ['number', /\d+(?:\.\d*)?(?:e[+-]?\d+)?/iy],
  ['parameter', /\$\d+/y],
  ['symbol', /::|[^]/y],
] as const;

/** @throws LogboomError QUERY_LIMIT_EXCEEDED */
export function tokenizeSql(sql: string): SqlToken[] {
  const tokens: SqlToken[] = [];
  for (let at = 0; ;) {
    const start = skipSpace(sql, at);
    if (start >= sql.length) return tokens;
    if (tokens.length >= tokensMax) {
      const message = `the query has more than ${tokensMax} words and symbols: pass long lists as array parameters`;
      throw new LogboomError('QUERY_LIMIT_EXCEEDED', message, { facts: { limit: 'tokens', max: tokensMax } });
    }
    const token = tokenAt(sql, start, sql.slice(at, start));
    tokens.push(token);
    at = start + token.text.length;
  }
}

/** Splits at semicolons, and drops empty statements. */
export function splitAtSemicolons(tokens: readonly SqlToken[]): SqlToken[][] {
  const statements: SqlToken[][] = [[]];
  for (const token of tokens) {
    if (isKey(token, ';')) statements.push([]);
    else statements.at(-1)?.push(token);
  }
  return statements.filter((statement) => statement.length > 0);
}

export const textOfTokens = (tokens: readonly SqlToken[]): string =>
  tokens.map(({ lead, text }, index) => (index === 0 ? text : lead + text)).join('');

/** Whether the token is one of these keywords or symbols, and not a string or a quoted name that reads the same. */
export const isKey = (token: SqlToken | undefined, ...keys: readonly string[]): boolean =>
  (token?.kind === 'word' || token?.kind === 'symbol') && keys.includes(token.value);

export const identifierOf = (token: SqlToken | undefined): string | undefined =>
  token?.kind === 'word' || token?.kind === 'quoted' ? token.value : undefined;

export const quoteString = (text: string): string => `'${text.replaceAll("'", "''")}'`;

function matchAt(pattern: RegExp, sql: string, at: number): string | undefined {
  pattern.lastIndex = at;
  return pattern.exec(sql)?.[0];
}

function skipSpace(sql: string, from: number): number {
  for (let at = from; ;) {
    const end = sql.startsWith('/*', at) ? commentEnd(sql, at) : at + (matchAt(space, sql, at)?.length ?? 0);
    if (end === at || end === undefined) return at;
    at = end;
  }
}

/** Returns the end of a comment, which may contain nested ones, or undefined if it is not closed. */
function commentEnd(sql: string, at: number): number | undefined {
  commentEdge.lastIndex = at;
  for (let depth = 0; ;) {
    const edge = commentEdge.exec(sql);
    if (edge === null) return undefined;
    depth += edge[0] === '/*' ? 1 : -1;
    if (depth === 0) return commentEdge.lastIndex;
  }
}

function tokenAt(sql: string, at: number, lead: string): SqlToken {
  const token = (kind: SqlToken['kind'], text: string, value = text): SqlToken => ({ kind, text, lead, value });
  const unfinished = (): SqlToken => token('symbol', sql.slice(at));
  if (sql.startsWith('/*', at)) return unfinished();
  const hasEscapes = /^e'$/i.test(sql.slice(at, at + 2));
  const open = at + Number(hasEscapes);
  const quote = sql.charAt(open);
  if (quote === "'" || quote === '"') {
    const close = closingQuote(sql, open, hasEscapes);
    if (close === undefined) return unfinished();
    const inner = sql.slice(open + 1, close);
    const value = hasEscapes ? inner.replace(/\\([^])|'(')/g, '$1$2') : inner.replaceAll(quote + quote, quote);
    return token(quote === '"' ? 'quoted' : 'string', sql.slice(at, close + 1), value);
  }
  const tag = matchAt(dollarQuote, sql, at);
  if (tag !== undefined) {
    const close = sql.indexOf(tag, at + tag.length);
    if (close < 0) return unfinished();
    return token('string', sql.slice(at, close + tag.length), sql.slice(at + tag.length, close));
  }
  for (const [kind, pattern] of patterns) {
    const text = matchAt(pattern, sql, at);
    if (text !== undefined) return token(kind, text, text.toLowerCase());
  }
  return unfinished();
}

function closingQuote(sql: string, open: number, hasEscapes: boolean): number | undefined {
  for (let at = open + 1; at < sql.length; at++) {
    if (hasEscapes && sql[at] === '\\') at++;
    else if (sql[at] === sql[open] && sql[++at] !== sql[open]) return at - 1;
  }
  return undefined;
}
