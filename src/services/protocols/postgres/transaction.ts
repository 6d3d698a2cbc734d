/** A session's transaction. Nothing is written, so all that it can undo is SET. */
import { withSetting, type Settings } from './settings.js';
import { PostgresError, shown, SqlState } from './wire/sql-state.js';
import type { TransactionStatus } from './wire/backend.js';

interface Values {
  readonly current: Settings;
  /** The settings without the changes of SET LOCAL. */
  readonly lasting: Settings;
}

const savepointsMax = 100;

export class Transaction {
  status: TransactionStatus = 'I';
  /** The settings with which the session began. */
  readonly defaults: Settings;
  #values: Values;
  #atBegin: Settings;
  readonly #savepoints: { readonly name: string; readonly values: Values }[] = [];

  constructor(defaults: Settings) {
    this.defaults = this.#atBegin = defaults;
    this.#values = { current: defaults, lasting: defaults };
  }

  get settings(): Settings {
    return this.#values.current;
  }

  get hasSavepoints(): boolean {
    return this.#savepoints.length > 0;
  }

  set(name: string, value: string, isLocal: boolean): void {
    const { current, lasting } = this.#values;
    const changed = withSetting(current, name, value);
    if (!isLocal) this.#values = { current: changed, lasting: withSetting(lasting, name, value) };
    else if (this.status !== 'I') this.#values = { current: changed, lasting };
  }

  resetAll(): void {
    this.#values = { current: this.defaults, lasting: this.defaults };
  }

  begin(): void {
    if (this.status !== 'I') return;
    this.status = 'T';
    this.#atBegin = this.settings;
  }

  fail(): void {
    if (this.status === 'T') this.status = 'E';
  }

  /** Returns whether the transaction was committed. A failed transaction is always rolled back. */
  end(isCommit: boolean): boolean {
    const isCommitted = isCommit && this.status !== 'E';
    const settings = isCommitted || this.status === 'I' ? this.#values.lasting : this.#atBegin;
    this.#values = { current: settings, lasting: settings };
    this.#savepoints.length = 0;
    this.status = 'I';
    return isCommitted;
  }

  /** @throws PostgresError unless a transaction is open */
  require(what: string): void {
    if (this.status !== 'I') return;
    throw new PostgresError(SqlState.noActiveTransaction, `${what} needs a transaction: send BEGIN first`);
  }

  savepoint(name: string): void {
    this.require('SAVEPOINT');
    if (this.#savepoints.length >= savepointsMax) {
      throw new PostgresError(
        SqlState.limitExceeded,
        `a transaction may have ${savepointsMax} savepoints: release some`,
      );
    }
    this.#savepoints.push({ name, values: this.#values });
  }

  release(name: string): void {
    this.#savepoints.length = this.#indexOf(name);
  }

  rollBackTo(name: string): void {
    this.#savepoints.length = this.#indexOf(name) + 1;
    this.#values = this.#savepoints.at(-1)?.values ?? this.#values;
    this.status = 'T';
  }

  #indexOf(name: string): number {
    this.require('a savepoint');
    const index = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name);
    if (index < 0) throw new PostgresError(SqlState.unknownSavepoint, `there is no savepoint ${shown(name)}`);
    return index;
  }
}
