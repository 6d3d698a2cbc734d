/** The metrics of PostgreSQL clients. Connections that are closed for a fault are counted with those of senders. */
import type { Counter, Gauge, Metrics } from '../../../lib/base/ports/metrics.js';
import type { SqlState } from './wire/sql-state.js';

export class PostgresMetrics {
  readonly sessions: Gauge;
  readonly #executions: Counter;
  readonly #errors: Counter;

  constructor(metrics: Metrics) {
    this.sessions = metrics.gauge('logboom_postgres_sessions', 'Open sessions of PostgreSQL clients.');
    this.#executions = metrics.counter(
      'logboom_postgres_executions_total',
      'Statements that PostgreSQL clients executed, by kind: query, or session for SET, BEGIN, FETCH and the like.',
    );
    this.#errors = metrics.counter('logboom_postgres_errors_total', 'Errors sent to PostgreSQL clients, by SQLSTATE.');
    this.sessions.set(0);
  }

  executed(kind: 'query' | 'session'): void {
    this.#executions.add(1, { kind });
  }

  failed(sqlstate: SqlState): void {
    this.#errors.add(1, { sqlstate });
  }
}
