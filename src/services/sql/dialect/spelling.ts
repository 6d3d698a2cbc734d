/**
 * Rewrites a PostgreSQL statement before DuckDB parses it, where the parser would refuse a construct or lose how it was
 * written.
 */
import { identifierOf, isKey, quoteString, textOfTokens, type SqlToken } from '../catalog/tokens.js';
import { unsupported } from './nodes.js';

/**
 * The parser turns `~`, SIMILAR TO and EXTRACT into calls of these functions. An explicit call gets `writtenMark`
 * before its name, to distinguish it.
 */
const madeByParser = ['regexp_matches', 'regexp_full_match', 'date_part'];
export const writtenMark = 'written:';

/**
 * DuckDB lacks these, or binds `->` less tightly than `=`. `a #> b` becomes `a ->> "#>" ->> b`, which is parsed with the
 * precedence that all of them have in PostgreSQL.
 */
export const jsonOperators = ['->', '#>>', '#>', '?|', '?&', '?'];

const word = (text: string, lead = ' '): SqlToken => ({ kind: 'word', text, lead, value: text.trim() });

export const respelled = (tokens: readonly SqlToken[]): string =>
  textOfTokens(withOperators(withoutQualifiers(tokens)));

function withoutQualifiers(tokens: readonly SqlToken[]): SqlToken[] {
  const kept: SqlToken[] = [];
  for (const [at, token] of tokens.entries()) {
    const schema = isKey(kept.at(-1), '.') ? kept.at(-2) : undefined;
    const isImplied =
      identifierOf(schema) === 'pg_catalog' ||
      (identifierOf(schema) === 'information_schema' && isKey(tokens[at + 1], '.', '('));
    if (schema !== undefined && isImplied) kept.splice(-2, 2, { ...token, lead: schema.lead });
    else kept.push(token);
  }
  return kept;
}

function withOperators(tokens: readonly SqlToken[]): SqlToken[] {
  const kept: SqlToken[] = [];
  for (let at = 0; at < tokens.length;) {
    const [count, ...replacement] = replacementAt(tokens, at);
    kept.push(...replacement);
    at += count;
  }
  return kept;
}

/** Returns the symbols that follow each other without a space. */
function symbolsAt(tokens: readonly SqlToken[], at: number): string {
  const next = tokens.slice(at, at + 4);
  const end = next.findIndex(({ kind, lead }, index) => kind !== 'symbol' || (index > 0 && lead !== ''));
  return textOfTokens(end < 0 ? next : next.slice(0, end));
}

/** Returns the number of tokens to replace, followed by their replacement. */
function replacementAt(tokens: readonly SqlToken[], at: number): [number, ...SqlToken[]] {
  const before = tokens[at - 1];
  const token = tokens[at] ?? word('');
  const next = tokens[at + 1];
  if (token.kind === 'symbol') {
    const symbols = symbolsAt(tokens, at);
    if (symbols.startsWith('->>') || symbols.startsWith('<->')) return [3, ...tokens.slice(at, at + 3)];
    const operator = jsonOperators.find((each) => symbols.startsWith(each));
    return operator === undefined ? [1, token] : [operator.length, word(`->> "${operator}" ->> `)];
  }
  if (token.kind === 'string' && /^e'/i.test(token.text)) return [1, { ...token, text: quoteString(unescaped(token)) }];
  if (isKey(token, 'collate') && /^(default|c|posix|ucs_basic)$/i.test(identifierOf(next) ?? '')) return [2];
  if (isKey(token, 'operator') && isKey(next, '(')) {
    const length = tokens.slice(at, at + 7).findIndex((each) => isKey(each, ')'));
    const name = textOfTokens(tokens.slice(at + 2, at + length));
    // JDBC spells LIKE as `OPERATOR(~~)`, and only the keyword can have an ESCAPE.
    if (length > 2) return [length + 1, word(`${name === '~~' ? 'like' : name} `)];
  }
  // The parser makes a cast of `date(x)`, whose column would have the name of x.
  const isDate = isKey(token, 'date') && !isKey(before, 'as', 'with', 'recursive', ')');
  if ((isDate || isKey(token, ...madeByParser)) && isKey(next, '('))
    return [1, word(`"${writtenMark}${token.value}"`, token.lead)];
  const isType = isKey(before, '::') || (isKey(before, 'as') && isKey(next, ')', '['));
  if (!isType || isKey(next, '(', 'varying')) return [1, token];
  if (isKey(token, 'float')) return [1, word('float8', token.lead)];
  return [1, isKey(token, 'char', 'character') ? word('bpchar(1)', token.lead) : token];
}

const controls: Readonly<Record<string, string>> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' };

/** DuckDB takes `\u0041` for `u0041`. */
export function unescaped({ text }: SqlToken): string {
  const escapes = /''|(?:\\x[\da-fA-F]{1,2}|\\[0-7]{1,3})+|\\u[\da-fA-F]{4}|\\U[\da-fA-F]{8}|\\[^]/g;
  const value = text.slice(2, -1).replace(escapes, (escape) => {
    if (/^\\[uU]./.test(escape)) return String.fromCodePoint(Math.min(parseInt(escape.slice(2), 16), 0x10_ffff));
    if (!/^\\(x.|[0-7])/.test(escape)) return controls[escape.charAt(1)] ?? escape.slice(1);
    const codes = escape.split('\\').slice(1);
    return Buffer.from(
      codes.map((code) => (code.startsWith('x') ? parseInt(code.slice(1), 16) : parseInt(code, 8))),
    ).toString();
  });
  if (value.includes('\0')) throw unsupported('A NUL character in a string', 'Write chr(0).');
  return value;
}
