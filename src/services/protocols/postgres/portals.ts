/** The prepared statements and the portals of a session, within their limits. A cursor is a portal. */
import { checkedName } from './parser.js';
import { PostgresError, shown, SqlState } from './wire/sql-state.js';
import type { Parameter } from '../../sql/common/sql.js';
import type { Command } from './commands.js';
import type { ResultRows } from './rows.js';
import type { ResultField } from './wire/backend.js';
import type { Formats } from './wire/frontend.js';

export interface Prepared {
  readonly command: Command;
  /** The size that counts against the session's limit, based on the Parse message. */
  readonly bytes: number;
  /** The type OID of each parameter, or 0 while the type is unknown. */
  oids: readonly number[];
  /** The columns that Describe has returned. */
  fields?: readonly ResultField[] | undefined;
}

export interface Portal {
  readonly command: Command;
  readonly bytes: number;
  readonly parameters: readonly Parameter[];
  readonly formats: Formats;
  /** Only a query or a COPY has rows. */
  readonly rows: ResultRows | undefined;
  /** The columns that were last described to the client. */
  fields?: readonly ResultField[] | undefined;
}

interface Kind {
  readonly what: string;
  readonly countMax: number;
  readonly bytesMax: number;
  readonly unknown: SqlState;
  readonly duplicate: SqlState;
}

/** The entry with the empty name is replaced without notice. */
export class NameRegistry<Entry extends { readonly bytes: number; readonly rows?: ResultRows | undefined }> {
  readonly #kind: Kind;
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;

  constructor(kind: Kind) {
    this.#kind = kind;
  }

  get running(): number {
    return [...this.#entries.values()].filter(({ rows }) => rows?.state === 'running').length;
  }

  get(name: string): Entry {
    const entry = this.#entries.get(name);
    if (entry === undefined)
      throw new PostgresError(this.#kind.unknown, `there is no ${this.#kind.what} ${shown(name)}`);
    return entry;
  }

  add(name: string, entry: Entry): void {
    const { what, countMax, bytesMax, duplicate } = this.#kind;
    if (name === '') this.delete(name);
    if (this.#entries.has(checkedName(name)))
      throw new PostgresError(duplicate, `the ${what} ${shown(name)} exists already`);
    // The unnamed entry is exempt from the limits, because the client needs it to close other entries.
    if (name !== '' && (this.#entries.size >= countMax || this.#bytes + entry.bytes > bytesMax)) {
      throw new PostgresError(
        SqlState.limitExceeded,
        `a session may have ${countMax} ${what}s, of ${bytesMax} bytes in all: close some`,
      );
    }
    this.#entries.set(name, entry);
    this.#bytes += entry.bytes;
  }

  delete(name: string): void {
    const entry = this.#entries.get(name);
    entry?.rows?.close();
    this.#bytes -= entry?.bytes ?? 0;
    this.#entries.delete(name);
  }

  /** Stops the entries' queries, but keeps the entries. */
  closeRows(cause: PostgresError): void {
    for (const { rows } of this.#entries.values()) rows?.close(cause);
  }

  clear(): void {
    for (const name of this.#entries.keys()) this.delete(name);
  }
}

/** The limits exceed the caches of drivers: JDBC's has 256 statements, of 5 MiB. */
export const preparedStatements = (): NameRegistry<Prepared> =>
  new NameRegistry({
    what: 'prepared statement',
    countMax: 1000,
    bytesMax: 8 * 2 ** 20,
    unknown: SqlState.unknownStatement,
    duplicate: SqlState.duplicateStatement,
  });

export const portals = (): NameRegistry<Portal> =>
  new NameRegistry({
    what: 'portal',
    countMax: 100,
    bytesMax: 4 * 2 ** 20,
    unknown: SqlState.unknownCursor,
    duplicate: SqlState.duplicateCursor,
  });
