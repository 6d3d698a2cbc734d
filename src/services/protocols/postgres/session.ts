/** The requests of an authenticated client, one after the other: simple and extended queries. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { linkAbort } from '../../../lib/async/abort.js';
import type { Counter, Gauge, Metrics } from '../../../lib/base/ports/metrics.js';
import { splitAtSemicolons, tokenizeSql } from '../../sql/catalog/tokens.js';
import { postgresType, typeOfDuckdb } from '../../sql/postgres/types.js';
import { parseCommand } from './commands.js';
import { Executor } from './executor.js';
import { parameterCountOf, Queries, writtenTypesOf } from './queries.js';
import { resultFieldsOf } from './rows.js';
import { reportedChanges, settingDurationMs, versionText, type Settings } from './settings.js';
import { Transaction } from './transaction.js';
import * as backend from './wire/backend.js';
import { decodeRequest, isBinaryAt, type Bind, type Request } from './wire/frontend.js';
import { decodeParameter, needsType } from './wire/parameters.js';
import { asPostgresError, PostgresError, protocolViolation, SqlState } from './wire/sql-state.js';
import type { ListenerParts } from '../common/listener.js';
import type { Portal, Prepared } from './portals.js';
import type { Channel, PostgresFrame } from './wire/channel.js';

export interface PostgresSessionParts extends Pick<ListenerParts, 'environment' | 'configuration' | 'sql' | 'version'> {
  readonly metrics: PostgresMetrics;
  readonly channel: Channel;
  readonly id: number;
  readonly user: string;
  readonly authorization: string | undefined;
  readonly settings: Settings;
  /** This signal aborts, with the cause, when the connection must close. */
  readonly ended: AbortSignal;
}

/** A session yields to the event loop this often, even if its client sends requests without a pause. */
const timeSliceMs = 2;
/** The protocol counts parameters in 16 bits. */
const parametersMax = 65_535;

export class PostgresSession {
  readonly #parts: PostgresSessionParts;
  readonly #transaction: Transaction;
  readonly #queries: Queries;
  readonly #executor: Executor;
  #reported: Settings = new Map();
  #running: AbortController | undefined;
  #sliceEndMs = 0;
  /** The unnamed statement, if the last request made it. */
  #justParsed: Prepared | undefined;

  constructor(parts: PostgresSessionParts) {
    const { channel, id, user, configuration } = parts;
    const transaction = new Transaction(parts.settings);
    const version = versionText(parts.version);
    const queries = new Queries(parts.sql, parts.authorization, () => ({
      id,
      user,
      version,
      settings: transaction.settings,
    }));
    this.#parts = parts;
    this.#transaction = transaction;
    this.#queries = queries;
    this.#executor = new Executor({ channel, queries, transaction, runningMax: configuration.sql.concurrent });
  }

  /** Resolves when the client leaves, or rejects with the error that ends the session. */
  async run(): Promise<void> {
    const { channel, configuration, ended } = this.#parts;
    try {
      await this.#ready();
      // After an error in an extended query, the client's messages up to its Sync no longer apply.
      for (let isSkipping = false; ;) {
        const frame = await channel.frame(configuration.postgres.messageBytes);
        ended.throwIfAborted();
        if (frame === undefined || frame.type === 'X') return;
        if (!'QPBDECSH'.includes(frame.type))
          throw protocolViolation(`messages of type ${JSON.stringify(frame.type)} are not supported`);
        if (frame.type === 'S') isSkipping = false;
        if (!isSkipping) {
          const isLast = frame.type === 'Q' || frame.type === 'S';
          isSkipping = !(await this.#serve(frame)) && !isLast;
          if (isLast) await this.#ready();
        }
        await this.#pause();
      }
    } finally {
      this.#executor.portals.clear();
    }
  }

  cancel(): void {
    this.#running?.abort(new PostgresError(SqlState.queryCancelled, 'the statement was cancelled by the client'));
  }

  /** Returns whether the request succeeded. */
  async #serve({ type, body, bytes }: PostgresFrame): Promise<boolean> {
    const { channel, configuration, ended, metrics, environment } = this.#parts;
    try {
      if (body === undefined) {
        const message = `a message has ${bytes} bytes, and postgres.messageBytes is ${configuration.postgres.messageBytes}`;
        throw new PostgresError(SqlState.limitExceeded, message);
      }
      await this.#handle(decodeRequest(type, body), bytes);
      return true;
    } catch (error) {
      ended.throwIfAborted();
      const known = asPostgresError(error);
      if (known === undefined)
        environment.logger.error('a PostgreSQL request failed', { cause: (error as Error).stack });
      const failure =
        known ?? new PostgresError(SqlState.internalError, "internal error: the node's log has the details");
      this.#executor.fail(failure);
      metrics.errors.add(1, { sqlstate: failure.state });
      channel.send(backend.report('ERROR', failure));
      await channel.flush();
      return false;
    }
  }

  async #handle(request: Request, bytes: number): Promise<void> {
    const { channel } = this.#parts;
    const { statements, portals } = this.#executor;
    const justParsed = this.#justParsed;
    if (request.type !== 'flush') this.#justParsed = undefined;
    switch (request.type) {
      case 'query':
        return this.#query(request.sql, bytes);
      case 'parse':
        if (request.name === '') statements.delete('');
        statements.add(request.name, this.#prepare(request.sql, request.oids, bytes));
        if (request.name === '') this.#justParsed = statements.get('');
        return channel.send(backend.parseComplete);
      case 'bind':
        await this.#bind(request, bytes);
        return channel.send(backend.bindComplete);
      case 'describe':
        return this.#cancellable(async (signal) => {
          if (request.isPortal) return this.#describePortal(portals.get(request.name), signal);
          const statement = statements.get(request.name);
          await this.#settleTypes(statement, signal);
          const oids = statement.oids.map((oid) => oid || postgresType('text').oid);
          channel.send(backend.parameterDescription(oids), backend.rowDescription(statement.fields, []));
        });
      case 'execute':
        return this.#cancellable((signal) =>
          this.#execute(portals.get(request.portal), request.rowsMax || Infinity, signal),
        );
      case 'close':
        (request.isPortal ? portals : statements).delete(request.name);
        return channel.send(backend.closeComplete);
      case 'flush':
        return channel.flush();
      default:
        // pg8000 expects a statement's error at the Sync after Parse. A later error leaves its Bind behind, which fails
        // the next statement.
        if (justParsed !== undefined) await this.#cancellable((signal) => this.#settleTypes({ ...justParsed }, signal));
    }
  }

  async #query(sql: string, bytes: number): Promise<void> {
    const executor = this.#executor;
    executor.statements.delete('');
    const statements = splitAtSemicolons(tokenizeSql(sql));
    for (const tokens of statements.length === 0 ? [[]] : statements) {
      const command = parseCommand(tokens);
      const formats = command.type === 'fetch' ? executor.portals.get(command.name).formats : [];
      const portal = executor.bind('', command, [], formats, bytes);
      await this.#cancellable(async (signal) => {
        const fields = await executor.describe(portal, signal);
        if (fields !== undefined) this.#parts.channel.send(backend.rowDescription(fields, formats));
        await this.#execute(portal, Infinity, signal);
        await this.#pause();
        if (tokens !== statements.at(-1)) signal.throwIfAborted();
      });
    }
  }

  /** The engine sees the statement only at Describe or Execute, which saves it a run. */
  #prepare(sql: string, declared: readonly number[], bytes: number): Prepared {
    const [tokens = [], ...more] = splitAtSemicolons(tokenizeSql(sql));
    if (more.length > 0) throw new PostgresError(SqlState.syntaxError, 'a prepared statement must be one statement');
    const command = parseCommand(tokens);
    this.#executor.admit(command);
    const length = Math.max(declared.length, parameterCountOf(tokens));
    if (length > parametersMax)
      throw new PostgresError(SqlState.limitExceeded, `a statement may have ${parametersMax} parameters`);
    return { command, bytes: bytes + 8 * length, oids: Array.from({ length }, (_, index) => declared[index] ?? 0) };
  }

  async #settleTypes(statement: Prepared, signal: AbortSignal): Promise<void> {
    const { command } = statement;
    statement.fields = await this.#executor.describe({ command, rows: undefined }, signal);
    if (command.type !== 'query' && command.type !== 'declare') return;
    this.#executor.requireSlot();
    const written = writtenTypesOf(command.sql, this.#transaction.settings.get('dialect'));
    const oids = statement.oids.map((oid, index) => oid || (written.get(index + 1) ?? 0));
    const nulls = oids.map((oid, index) => decodeParameter(oid, null, false, index + 1));
    const description = await this.#queries.describe(command.sql, nulls, signal);
    statement.oids = oids.map((oid, index) => {
      const type = description.parameterTypes[index];
      return oid !== 0 || type === undefined ? oid : typeOfDuckdb(type).oid;
    });
    if (command.type === 'query') statement.fields = resultFieldsOf(description);
  }

  async #bind(
    { portal, statement: name, parameterFormats, values, resultFormats }: Bind,
    bytes: number,
  ): Promise<void> {
    const statement = this.#executor.statements.get(name);
    const count = statement.oids.length;
    if (values.length !== count || (parameterFormats.length > 1 && parameterFormats.length !== count)) {
      throw protocolViolation(
        `the statement has ${count} parameters, and ${values.length} values in ${parameterFormats.length} formats were given`,
      );
    }
    const isUnreadable = (oid: number, index: number): boolean =>
      oid === 0 && needsType(values[index] ?? null, isBinaryAt(parameterFormats, index));
    if (statement.fields === undefined && statement.oids.some(isUnreadable)) {
      await this.#cancellable((signal) => this.#settleTypes(statement, signal));
    }
    const parameters = statement.oids.map((oid, index) =>
      decodeParameter(oid, values[index] ?? null, isBinaryAt(parameterFormats, index), index + 1),
    );
    const size = parameters.reduce((sum, { value }) => sum + (value?.length ?? 0), bytes + statement.bytes);
    this.#executor.bind(portal, statement.command, parameters, resultFormats, size).fields = statement.fields;
  }

  async #describePortal(portal: Portal, signal: AbortSignal): Promise<void> {
    portal.fields = await this.#executor.describe(portal, signal);
    this.#parts.channel.send(backend.rowDescription(portal.fields, portal.formats));
  }

  #execute(portal: Portal, rowsMax: number, signal: AbortSignal): Promise<void> {
    this.#parts.metrics.executions.add(1, { kind: portal.rows === undefined ? 'session' : 'query' });
    return this.#executor.execute(portal, rowsMax, signal);
  }

  async #cancellable(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const running = new AbortController();
    const unlink = linkAbort(running, this.#parts.ended);
    const timeoutMs = settingDurationMs(this.#transaction.settings.get('statement_timeout') ?? '0');
    const onTimeout = (): void =>
      running.abort(
        new PostgresError(
          SqlState.queryCancelled,
          `the statement took longer than statement_timeout (${timeoutMs} ms)`,
        ),
      );
    const timer = timeoutMs > 0 ? this.#parts.environment.clock.setTimer(timeoutMs, onTimeout) : undefined;
    this.#running = running;
    try {
      running.signal.throwIfAborted();
      await work(running.signal);
    } catch (error) {
      // The engine reports only that it was cancelled, and not why.
      running.signal.throwIfAborted();
      throw error;
    } finally {
      this.#running = undefined;
      timer?.cancel();
      unlink();
    }
  }

  async #ready(): Promise<void> {
    const { channel } = this.#parts;
    const { status, settings } = this.#transaction;
    if (status === 'I') this.#executor.portals.clear();
    for (const [name, value] of reportedChanges(this.#reported, settings))
      channel.send(backend.parameterStatus(name, value));
    this.#reported = settings;
    channel.send(backend.readyForQuery(status));
    await channel.flush();
  }

  async #pause(): Promise<void> {
    const {
      channel,
      environment: { clock },
    } = this.#parts;
    await channel.flushIfFull();
    if (clock.monotonicMs() < this.#sliceEndMs) return;
    await nextTurn();
    this.#sliceEndMs = clock.monotonicMs() + timeSliceMs;
  }
}

/** The metrics of PostgreSQL clients. Connections that are closed for a fault are counted with those of senders. */
export class PostgresMetrics {
  readonly sessions: Gauge;
  readonly executions: Counter;
  readonly errors: Counter;

  constructor(metrics: Metrics) {
    this.sessions = metrics.gauge('logboom_postgres_sessions', 'Open sessions of PostgreSQL clients.');
    this.executions = metrics.counter(
      'logboom_postgres_executions_total',
      'Statements that PostgreSQL clients executed, by kind: query, or session for SET, BEGIN, FETCH and the like.',
    );
    this.errors = metrics.counter('logboom_postgres_errors_total', 'Errors sent to PostgreSQL clients, by SQLSTATE.');
    this.sessions.set(0);
  }
}
