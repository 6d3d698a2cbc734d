/** Limits the queries that one token may have running on this node. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Counter, Metrics } from '../../../lib/base/ports/metrics.js';
import type { Caller } from '../../auth/authenticator.js';

/**
 * These methods use other methods for their work on other nodes, so a query counts once. A tail does not count: it does
 * little and lasts long.
 */
const queryMethods: ReadonlySet<string> = new Set([
  'Query',
  'Erase',
  'FindPatterns',
  'ExplainEmptySearch',
  'ExecuteSql',
]);

export class QueryLimits {
  /** The number of running queries of each token. Tokens without a limit count too, because they may get one meanwhile. */
  readonly #running = new Map<string, number>();
  readonly #refused: Counter;

  constructor(metrics: Metrics) {
    this.#refused = metrics.counter(
      'logboom_security_refused_queries_total',
      "Queries that were refused for their token's concurrentQueries, by token.",
    );
  }

  /** Returns the function that ends the query, or undefined if the call is not a query. @throws LogboomError QUEUE_FULL */
  enter(method: string, { name, concurrentQueries: max }: Caller): (() => void) | undefined {
    if (name === undefined || !queryMethods.has(method)) return undefined;
    const used = this.#running.get(name) ?? 0;
    if (max !== undefined && used >= max) {
      this.#refused.add(1, { token: name });
      throw new LogboomError(
        'QUEUE_FULL',
        `token ${name} has as many queries running as its concurrentQueries (${max}) allows; ask again when one has ended`,
        { facts: { limit: 'concurrent_queries', token: name, used, max }, retryAfterMs: 500 },
      );
    }
    this.#running.set(name, used + 1);
    return () => {
      const left = (this.#running.get(name) ?? 1) - 1;
      if (left === 0) this.#running.delete(name);
      else this.#running.set(name, left);
    };
  }
}
