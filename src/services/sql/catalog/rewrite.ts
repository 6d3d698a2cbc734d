/**
 * Lets DuckDB answer queries on PostgreSQL's catalog. The relations that a query names are put before it as common table
 * expressions, and PostgreSQL's functions are replaced. A query that uses neither stays as it is.
 */
import { bareFunctions, casts, functions } from './functions.js';
import { relations, tablesQuery, tablesRelation } from './relations.js';
import { isKey, nameOf } from './tokens.js';
import type { SessionFacts } from './functions.js';
import type { Token } from './tokens.js';

export interface Rewritten {
  readonly text: string;
  /** Whether it has one more parameter, which is `tablesParameter`. */
  readonly needsTables: boolean;
}

/** A call that is being replaced, or the statement itself. */
interface Scope {
  readonly call: { readonly name: string; readonly at: number } | undefined;
  readonly args: string[];
  pieces: string[];
  /** Of parentheses and brackets within it. */
  depth: number;
}

/** A call grows by up to a kilobyte. Further ones are left to DuckDB. */
const expansionsMax = 200;

export function rewrite(statement: readonly Token[], parameterCount: number, session: SessionFacts): Rewritten {
  const tokens = withoutQualifiers(statement);
  const named = new Set(tokens.flatMap((token, at) => (isRelationAt(tokens, at) ? [token.value] : [])));
  const isOnCatalog = named.size > 0 || tokens.some((token) => isKey(token, 'pg_get_keywords'));
  const body = new Expander(isOnCatalog ? inDuckdbDialect(tokens) : tokens, session);
  const text = body.expand();
  const definitions = [...relations]
    .filter(([name]) => named.has(name))
    .map(([name, query]): [string, string] => [name, typeof query === 'string' ? query : query(session.settings)]);
  const needsTables = body.usesTables || definitions.some(([, query]) => query.includes(tablesRelation));
  if (needsTables) definitions.unshift([tablesRelation, tablesQuery(parameterCount + 1)]);
  if (definitions.length === 0) return { text, needsTables };
  const list = definitions.map(([name, query]) => `"${name}" AS (${query})`).join(',\n');
  const own = /^with\b(\s+recursive\b)?/i.exec(text)?.[0];
  return {
    text: own === undefined ? `WITH ${list}\n${text}` : `${own} ${list},\n${text.slice(own.length)}`,
    needsTables,
  };
}

const isRelationAt = (tokens: readonly Token[], at: number): boolean =>
  relations.has(nameOf(tokens[at]) ?? '') && !isKey(tokens[at - 1], '.');

function withoutQualifiers(tokens: readonly Token[]): Token[] {
  const kept: Token[] = [];
  for (const token of tokens) {
    const schema = kept.at(-2);
    const qualifier = isKey(kept.at(-1), '.') ? nameOf(schema) : undefined;
    const value = `${qualifier}.${token.value}`;
    if (schema === undefined || (qualifier !== 'pg_catalog' && qualifier !== 'information_schema')) kept.push(token);
    else if (relations.has(value)) kept.splice(-2, 2, { kind: 'quoted', text: `"${value}"`, lead: schema.lead, value });
    else if (qualifier === 'pg_catalog' || functions.has(token.value))
      kept.splice(-2, 2, { ...token, lead: schema.lead });
    else kept.push(token);
  }
  return kept;
}

/** The differences that matter in queries on the catalog. Elsewhere the dialect is DuckDB's, as on every other interface. */
function inDuckdbDialect(tokens: readonly Token[]): Token[] {
  const kept: Token[] = [];
  for (const [at, token] of tokens.entries()) {
    const before = kept.at(-1);
    const isLiteral = token.kind === 'string' || token.kind === 'parameter';
    const operator = isKey(token, ')') ? kept.slice(-6).findLastIndex((each) => isKey(each, 'operator')) : -1;
    if (isKey(before, 'collate')) kept.pop();
    else if (
      operator >= 0 &&
      kept
        .slice(-6)
        .slice(operator + 1)
        .every(({ kind }) => kind === 'symbol')
    ) {
      const symbols = kept.splice(Math.max(0, kept.length - 6) + operator).slice(2);
      const name = symbols.map(({ text }) => text).join('');
      // JDBC spells LIKE so, and only the keyword can have an ESCAPE.
      const value = name === '~~' ? 'like' : name;
      kept.push({ kind: 'word', lead: ' ', text: `${value} `, value });
    } else if (isLiteral && isKey(before, 'like', 'ilike') && !isKey(tokens[at + 1], 'escape', '|', '::')) {
      kept.push({ ...token, text: `${token.text} ESCAPE '\\'` });
    } else if (/^'\{[\w,"-]*\}'$/.test(token.text)) kept.push({ ...token, text: `'[${token.value.slice(1, -1)}]'` });
    else kept.push(token);
  }
  return kept;
}

class Expander {
  usesTables = false;
  readonly #tokens: readonly Token[];
  readonly #session: SessionFacts;
  readonly #outer: Scope[] = [];
  #scope: Scope = { call: undefined, args: [], pieces: [], depth: 0 };
  #expansions = 0;
  #isInSelectList = false;

  constructor(tokens: readonly Token[], session: SessionFacts) {
    this.#tokens = tokens;
    this.#session = session;
  }

  expand(): string {
    for (let at = 0; at < this.#tokens.length;) at += this.#step(at);
    // A parenthesis is not closed, which DuckDB is to report.
    const pieces = this.#outer.length > 0 ? this.#tokens.map(({ lead, text }) => lead + text) : this.#scope.pieces;
    return pieces.join('').slice(this.#tokens[0]?.lead.length);
  }

  /** Returns how many tokens it took. */
  #step(at: number): number {
    const [tokens, scope] = [this.#tokens, this.#scope];
    const token = tokens[at];
    if (token === undefined) return 1;
    const mayExpand = this.#expansions < expansionsMax && !isKey(tokens[at - 1], '.', 'as');
    const taken = mayExpand ? this.#cast(at) || this.#call(token, at) : 0;
    if (taken > 0) {
      this.#expansions += 1;
      return taken;
    }
    if (scope.call !== undefined && scope.depth === 0 && isKey(token, ',', ')')) {
      if (scope.pieces.length > 0) scope.args.push(scope.pieces.join(''));
      scope.pieces = [];
      if (isKey(token, ',')) return 1;
      this.#scope = this.#outer.pop() ?? scope;
      this.#emitCall(scope.call.name, scope.args, scope.call.at, at);
      return 1;
    }
    if (isKey(token, '(', '[', '{')) scope.depth += 1;
    if (isKey(token, ')', ']', '}')) scope.depth -= 1;
    if (scope.call === undefined && scope.depth === 0 && isKey(token, 'select', 'from', 'where', 'group', 'order')) {
      this.#isInSelectList = token.value === 'select';
    }
    scope.pieces.push(token.lead + token.text);
    return 1;
  }

  #call({ kind, value: name }: Token, at: number): number {
    if (kind !== 'word' || !functions.has(name)) return 0;
    if (isKey(this.#tokens[at + 1], '(')) {
      this.#outer.push(this.#scope);
      this.#scope = { call: { name, at }, args: [], pieces: [], depth: 0 };
      return 2;
    }
    if (!bareFunctions.includes(name)) return 0;
    this.#emitCall(name, [], at, at);
    return 1;
  }

  /** A call that is a whole column gives the column its name. */
  #emitCall(name: string, args: readonly string[], first: number, last: number): void {
    const [before, after] = [this.#tokens[first - 1], this.#tokens[last + 1]];
    const isOutermost = this.#isInSelectList && this.#outer.length === 0 && this.#scope.depth === 0;
    const isColumn = isOutermost && isKey(before, 'select', ',') && (after === undefined || isKey(after, ',', 'from'));
    const expression = functions.get(name)?.(args, this.#session) ?? '';
    // The statement must keep every parameter that the client sends.
    const unused = args.filter((arg) => /\$\d/.test(arg) && !expression.includes(arg));
    this.#emit(
      first,
      unused.reduce((inner, arg) => `if((${arg}) IS NULL, NULL, ${inner})`, expression),
    );
    if (isColumn) this.#scope.pieces.push(` AS "${name}"`);
  }

  /** Of a literal, a parameter, or a column with or without its table. */
  #cast(at: number): number {
    const tokens = this.#tokens;
    const length = nameOf(tokens[at]) !== undefined && isKey(tokens[at + 1], '.') ? 3 : 1;
    const cast = isKey(tokens[at + length], '::') ? casts.get(nameOf(tokens[at + length + 1]) ?? '') : undefined;
    const kind = tokens[at]?.kind;
    if (cast === undefined || kind === 'symbol' || isKey(tokens[at - 1], '::')) return 0;
    const operand = tokens.slice(at, at + length).map(({ text }) => text);
    this.#emit(at, cast(operand.join(''), kind === 'string' || kind === 'parameter'));
    return length + 2;
  }

  #emit(at: number, expression: string): void {
    this.usesTables ||= expression.includes(tablesRelation);
    this.#scope.pieces.push(`${this.#tokens[at]?.lead ?? ''}(${expression})`);
  }
}
