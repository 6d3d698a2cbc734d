/** Describes and runs the portals of one session. */
import { postgresType } from '../../sql/postgres/types.js';
import { sendCopy } from './copy.js';
import { portals, preparedStatements, type Portal } from './portals.js';
import { settingOf, warningOf, withSetting } from './settings.js';
import { commandComplete, emptyQuery, portalSuspended, report, textRow, type ResultField } from './wire/backend.js';
import { isBinaryAt, type Formats } from './wire/frontend.js';
import { notSupported, PostgresError, protocolViolation, shown, SqlState } from './wire/sql-state.js';
import type { Parameter } from '../../sql/common/sql.js';
import type { Command } from './commands.js';
import type { Queries } from './queries.js';
import type { ResultRows } from './rows.js';
import type { Transaction } from './transaction.js';
import type { Channel } from './wire/channel.js';

export interface ExecutorParts {
  readonly channel: Channel;
  readonly queries: Queries;
  readonly transaction: Transaction;
  /** The value of `sql.concurrent`. */
  readonly runningMax: number;
}

type SessionCommand = Command & {
  readonly type: Exclude<Command['type'], 'empty' | 'query' | 'copy' | 'fetch' | 'move'>;
};

const textFields = (...names: readonly string[]): ResultField[] =>
  names.map((name) => ({ name, type: postgresType('text') }));
const oidsOf = (fields: readonly ResultField[]): string => fields.map(({ type }) => type.oid).join();

export class Executor {
  readonly statements = preparedStatements();
  readonly portals = portals();
  readonly #parts: ExecutorParts;

  constructor(parts: ExecutorParts) {
    this.#parts = parts;
  }

  /** @throws PostgresError in a failed transaction, unless the command ends it */
  admit({ type }: Command): void {
    if (this.#parts.transaction.status !== 'E' || ['commit', 'rollback', 'rollback to', 'empty'].includes(type)) return;
    throw new PostgresError(SqlState.failedTransaction, 'a statement of this transaction has failed: send ROLLBACK');
  }

  /** Closes the cursors of a transaction that can only be rolled back, so that they do not hold their slots until then. */
  fail(cause: PostgresError): void {
    const { transaction } = this.#parts;
    transaction.fail();
    if (transaction.status === 'E' && !transaction.hasSavepoints) this.portals.closeRows(cause);
  }

  bind(name: string, command: Command, parameters: readonly Parameter[], formats: Formats, bytes: number): Portal {
    this.admit(command);
    const copy = command.type === 'copy' ? command.options : undefined;
    const hasRows = command.type === 'query' || command.type === 'copy';
    const rows = hasRows ? this.#parts.queries.open(command.sql, parameters, copy ? [] : formats, copy) : undefined;
    const portal = { command, parameters, formats, bytes, rows };
    this.portals.add(name, portal);
    return portal;
  }

  /**
   * @throws PostgresError if the session's own cursors hold every slot, so that another query would wait for them in
   *   vain
   */
  requireSlot(): void {
    const { runningMax } = this.#parts;
    if (this.portals.running < runningMax) return;
    const message = `the session has as many unfinished queries as sql.concurrent (${runningMax}) allows: close a cursor`;
    throw new PostgresError(SqlState.limitExceeded, message);
  }

  /**
   * Returns the result's columns, or undefined if the command has no result. A query is started here, so that its
   * columns cost no second run.
   */
  async describe(
    { command, rows }: Pick<Portal, 'command' | 'rows'>,
    signal: AbortSignal,
  ): Promise<readonly ResultField[] | undefined> {
    this.admit(command);
    if (command.type === 'copy') return undefined;
    if (rows !== undefined) return this.#start(rows, signal);
    if (command.type === 'fetch') return this.#start(this.#cursor(command.name), signal);
    if (command.type !== 'show') return undefined;
    if (command.name === undefined) return textFields('name', 'setting');
    return textFields(settingOf(this.#parts.transaction.settings, command.name)[0]);
  }

  async execute(portal: Portal, rowsMax: number, signal: AbortSignal): Promise<void> {
    const { channel } = this.#parts;
    const { command, rows } = portal;
    const fields = await this.describe(portal, signal);
    if (fields !== undefined && portal.fields !== undefined && oidsOf(fields) !== oidsOf(portal.fields)) {
      throw notSupported('the types of the columns depend on the parameters: cast the parameters, as in $1::bigint');
    }
    if (rows !== undefined && command.type === 'copy') {
      await this.#start(rows, signal);
      return sendCopy(channel, rows, command.options, signal);
    }
    if (rows !== undefined) {
      const count = await rows.send(channel, rowsMax, false, signal);
      return channel.send(count === rowsMax ? portalSuspended : commandComplete(`SELECT ${count}`));
    }
    if (command.type === 'empty') return channel.send(emptyQuery);
    if (command.type !== 'fetch' && command.type !== 'move') {
      return channel.send(commandComplete(await this.#run(command as SessionCommand, portal, signal)));
    }
    const cursor = this.#cursor(command.name);
    if (fields?.some((_, index) => isBinaryAt(portal.formats, index) !== isBinaryAt(cursor.formats, index))) {
      throw notSupported('a cursor is fetched in the format that it was declared with: text, or BINARY');
    }
    const count = await cursor.send(channel, Math.min(command.rows, rowsMax), command.type === 'move', signal);
    channel.send(commandComplete(`${command.type.toUpperCase()} ${count}`));
  }

  async #start(rows: ResultRows, signal: AbortSignal): Promise<readonly ResultField[]> {
    if (rows.state === 'new') this.requireSlot();
    const fields = await rows.fields(signal);
    const { length } = rows.formats;
    if (length <= 1 || length === fields.length) return fields;
    throw protocolViolation(`the query has ${fields.length} columns, and ${length} formats were given`);
  }

  #cursor(name: string): ResultRows {
    const { command, rows } = this.portals.get(name);
    if (rows === undefined || command.type === 'copy')
      throw new PostgresError(SqlState.wrongState, `the portal ${shown(name)} has no query`);
    return rows;
  }

  /** Returns the tag for CommandComplete. */
  async #run(command: SessionCommand, { parameters, bytes }: Portal, signal: AbortSignal): Promise<string> {
    const { transaction, channel } = this.#parts;
    switch (command.type) {
      case 'set':
        this.#set(command.name, command.value, command.isLocal);
        break;
      case 'reset':
        if (command.name === undefined) transaction.resetAll();
        else this.#set(command.name, undefined, false);
        break;
      case 'show': {
        const { settings } = transaction;
        if (command.name !== undefined) channel.send(textRow([settingOf(settings, command.name)[1]]));
        else channel.send(...[...settings.keys()].sort().map((name) => textRow(settingOf(settings, name))));
        break;
      }
      case 'begin':
      case 'set transaction':
        // This call only validates the level, and its result is not needed.
        withSetting(transaction.settings, 'transaction_isolation', command.isolation);
        if (command.type === 'set transaction') return 'SET';
        transaction.begin();
        break;
      case 'commit':
      case 'rollback': {
        this.portals.clear();
        const isCommitted = transaction.end(command.type === 'commit');
        if (command.isChained) transaction.begin();
        return isCommitted ? 'COMMIT' : 'ROLLBACK';
      }
      case 'savepoint':
      case 'release':
        transaction[command.type](command.name);
        break;
      case 'rollback to':
        transaction.rollBackTo(command.name);
        return 'ROLLBACK';
      case 'deallocate':
      case 'close': {
        const [named, tag] =
          command.type === 'close' ? [this.portals, 'CLOSE CURSOR'] : [this.statements, 'DEALLOCATE'];
        if (command.name === undefined) {
          named.clear();
          return `${tag} ALL`;
        }
        named.get(command.name);
        named.delete(command.name);
        return tag;
      }
      case 'discard':
        if (transaction.status !== 'I')
          throw new PostgresError(SqlState.activeTransaction, 'DISCARD ALL cannot be in a transaction');
        transaction.resetAll();
        this.statements.clear();
        return 'DISCARD ALL';
      case 'declare': {
        transaction.require('DECLARE');
        const cursor = this.bind(
          command.name,
          { type: 'query', sql: command.sql },
          parameters,
          [command.isBinary],
          bytes,
        );
        await this.describe(cursor, signal);
        return 'DECLARE CURSOR';
      }
      case 'unlisten':
        break;
    }
    return command.type.toUpperCase();
  }

  #set(name: string, value: string | undefined, isLocal: boolean): void {
    const { transaction, channel } = this.#parts;
    transaction.set(name, value ?? settingOf(transaction.defaults, name)[1], isLocal);
    const warning = value === undefined ? undefined : warningOf(name, value);
    if (warning !== undefined) channel.send(report('WARNING', warning));
  }
}
