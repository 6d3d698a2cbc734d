/** A session's way to the SQL engine: with its token, and with PostgreSQL's catalog. */
import { tablesParameter } from '../../sql/catalog/relations.js';
import { rewrite } from '../../sql/catalog/rewrite.js';
import { isKey, tokenize } from '../../sql/catalog/tokens.js';
import { Rows } from './rows.js';
import type { RequestContext } from '../../../server/api/api.js';
import type { SessionFacts } from '../../sql/catalog/functions.js';
import type { Token } from '../../sql/catalog/tokens.js';
import type { Description, Parameter, Sql, SqlEvent, Statement } from '../../sql/common/sql.js';
import type { Formats } from './wire/frontend.js';

/** The highest n of a `$n`. */
export const parameterCountOf = (tokens: readonly Token[]): number =>
  tokens.reduce((count, { kind, text }) => (kind === 'parameter' ? Math.max(count, Number(text.slice(1))) : count), 0);

/** The n of each `$n` that stands for a whole array, as in `ANY($n)`. DuckDB finds no type for these. */
export function arrayParametersOf(sql: string): Set<number> {
  const tokens = tokenize(sql);
  const isArrayAt = (at: number): boolean =>
    isKey(tokens[at - 2], 'any', 'all', 'some', 'unnest') && isKey(tokens[at - 1], '(') && isKey(tokens[at + 1], ')');
  return new Set(
    tokens.flatMap(({ kind, text }, at) => (kind === 'parameter' && isArrayAt(at) ? [Number(text.slice(1))] : [])),
  );
}

export class Queries {
  readonly #sql: Sql;
  readonly #authorization: string | undefined;
  readonly #facts: () => SessionFacts;

  constructor(sql: Sql, authorization: string | undefined, facts: () => SessionFacts) {
    this.#sql = sql;
    this.#authorization = authorization;
    this.#facts = facts;
  }

  async describe(text: string, parameters: readonly Parameter[], signal: AbortSignal): Promise<Description> {
    const context = { authorization: this.#authorization, signal };
    return this.#sql.describe(await this.#statement(text, parameters, context), context);
  }

  open(text: string, parameters: readonly Parameter[], formats: Formats): Rows {
    const allowsPartial = this.#facts().settings.get('allow_partial') === 'on';
    return new Rows(formats, allowsPartial, (signal) => this.#execute(text, parameters, formats, signal));
  }

  async *#execute(
    text: string,
    parameters: readonly Parameter[],
    binary: Formats,
    signal: AbortSignal,
  ): AsyncGenerator<SqlEvent, void, void> {
    const context = { authorization: this.#authorization, signal };
    const statement = await this.#statement(text, parameters, context);
    yield* this.#sql.execute({ ...statement, encoding: { kind: 'postgres', binary } }, context);
  }

  async #statement(sql: string, given: readonly Parameter[], context: RequestContext): Promise<Statement> {
    const tokens = tokenize(sql);
    // A client may declare more than the statement uses.
    const parameters = given.slice(0, parameterCountOf(tokens));
    const { text, needsTables } = rewrite(tokens, parameters.length, this.#facts());
    if (needsTables) parameters.push({ value: tablesParameter(await this.#sql.tables(context)), type: 'VARCHAR' });
    return { text, parameters };
  }
}
