/** Calls the SQL engine for a session, with its token and with PostgreSQL's dialect and catalog. */
import { isKey, tokenizeSql, type SqlToken } from '../../sql/catalog/tokens.js';
import { needsTranslation } from '../../sql/dialect/translate.js';
import { postgresType } from '../../sql/postgres/types.js';
import { ResultRows } from './rows.js';
import type {
  CopyOptions,
  StatementDescription,
  RowEncoding,
  Parameter,
  SessionFacts,
  SqlEngine,
  SqlEvent,
  Statement,
} from '../../sql/common/sql.js';
import type { Formats } from './wire/frontend.js';

/** Returns the highest n of any `$n`. */
export const parameterCountOf = (tokens: readonly SqlToken[]): number =>
  tokens.reduce((count, { kind, text }) => (kind === 'parameter' ? Math.max(count, Number(text.slice(1))) : count), 0);

/**
 * Returns the type OIDs, by parameter number, for which the engine would find no type or a wrong one. DuckDB has no
 * `oid`, and asyncpg can send other integer arrays only after it has queried the catalog with an `oid[]`. In DuckDB's
 * dialect, `ANY($n)` has no type.
 */
export function writtenTypesOf(sql: string, dialect: string | undefined): Map<number, number> {
  const tokens = tokenizeSql(sql);
  const isOfDuckdb = !needsTranslation(tokens, dialect);
  const typeAt = (at: number): number | undefined => {
    const cast = tokens.slice(at + 1, at + 7).map(({ value }) => value);
    if (/^::(pg_catalog\.)?oid\[\]/.test(cast.join(''))) return postgresType('oid', true).oid;
    const isArray =
      isKey(tokens[at - 2], 'any', 'all', 'some', 'unnest') && isKey(tokens[at - 1], '(') && isKey(tokens[at + 1], ')');
    return isOfDuckdb && isArray ? postgresType('text', true).oid : undefined;
  };
  return new Map(
    tokens.flatMap(({ kind, text }, at) => {
      const oid = kind === 'parameter' ? typeAt(at) : undefined;
      return oid === undefined ? [] : [[Number(text.slice(1)), oid]];
    }),
  );
}

export class Queries {
  readonly #sql: SqlEngine;
  readonly #authorization: string | undefined;
  readonly #facts: () => SessionFacts;
  /** A session gets each warning about the dialect once, because its user may mean the difference. */
  readonly #warned = new Set<string>();

  constructor(sql: SqlEngine, authorization: string | undefined, facts: () => SessionFacts) {
    this.#sql = sql;
    this.#authorization = authorization;
    this.#facts = facts;
  }

  describe(text: string, parameters: readonly Parameter[], signal: AbortSignal): Promise<StatementDescription> {
    const context = { authorization: this.#authorization, signal };
    return this.#sql.describe(this.#statement(text, parameters), context);
  }

  open(text: string, parameters: readonly Parameter[], formats: Formats, copy?: CopyOptions): ResultRows {
    const encoding: RowEncoding = copy ? { kind: 'copy', options: copy } : { kind: 'postgres', binary: formats };
    const allowsPartial = this.#facts().settings.get('allow_partial') === 'on';
    return new ResultRows(formats, allowsPartial, (signal) =>
      this.#execute(text, parameters, { encoding, allowPartial: allowsPartial }, signal),
    );
  }

  async *#execute(
    text: string,
    parameters: readonly Parameter[],
    how: { readonly encoding: RowEncoding; readonly allowPartial: boolean },
    signal: AbortSignal,
  ): AsyncGenerator<SqlEvent, void, void> {
    const context = { authorization: this.#authorization, signal };
    const statement = this.#statement(text, parameters);
    for await (const event of this.#sql.execute({ ...statement, ...how }, context)) {
      if (event.type !== 'columns') yield event;
      else {
        const fresh = [...new Set(event.warnings)].filter((warning) => !this.#warned.has(warning));
        for (const warning of fresh) this.#warned.add(warning);
        yield { ...event, notices: [...(event.notices ?? []), ...fresh] };
      }
    }
  }

  #statement(text: string, given: readonly Parameter[]): Statement {
    // A client may declare more parameters than the statement uses.
    return { text, parameters: given.slice(0, parameterCountOf(tokenizeSql(text))), session: this.#facts() };
  }
}
