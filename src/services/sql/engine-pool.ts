import type { Timer } from '../../lib/base/ports/clock.js';
import type { Counter, Gauge } from '../../lib/base/ports/metrics.js';
import type { QueryParts } from '../query/for-services.js';
import { EngineProcess } from './engine-process.js';

type PoolParts = Pick<QueryParts, 'environment' | 'configuration'>;

interface Idle {
  readonly engine: EngineProcess;
  readonly owner: string | undefined;
  readonly timer: Timer;
}

const idleMs = 5 * 60_000;

/**
 * Keeps child processes between statements, because a start takes longer than most of them. A process serves only one token, since
 * its memory may still hold records. There are at most `sql.concurrent` processes that were not told to end.
 */
export class EnginePool {
  readonly #parts: PoolParts;
  readonly #all = new Set<EngineProcess>();
  /** The process that has been idle longest comes first. */
  readonly #idle: Idle[] = [];
  readonly #starts: Counter;
  readonly #processes: Gauge;

  constructor(parts: PoolParts) {
    const { metrics } = parts.environment;
    this.#parts = parts;
    this.#starts = metrics.counter('logboom_sql_process_starts_total', 'Child processes that were started for SQL.');
    this.#processes = metrics.gauge('logboom_sql_processes', 'SQL child processes, including idle ones.');
    this.#processes.set(0);
  }

  /** The caller must hold a slot of `sql.concurrent`. */
  take(owner: string | undefined): EngineProcess {
    const { configuration, environment } = this.#parts;
    const own = this.#idle.findLast((idle) => idle.owner === owner && idle.engine.isAlive);
    if (own !== undefined) return this.#wake(own);
    const [oldest] = this.#idle;
    const isFull = [...this.#all].filter(({ isAlive }) => isAlive).length >= configuration.sql.concurrent;
    if (isFull && oldest !== undefined) this.#wake(oldest).kill();

    const engine = new EngineProcess(configuration.sql, environment.logger);
    this.#starts.add(1);
    this.#processes.set(this.#all.add(engine).size);
    void engine.ended.then(() => {
      for (const idle of this.#idle.filter((each) => each.engine === engine)) this.#wake(idle);
      this.#all.delete(engine);
      this.#processes.set(this.#all.size);
    });
    return engine;
  }

  keep(engine: EngineProcess, owner: string | undefined): void {
    if (!engine.isAlive) return;
    const timer = this.#parts.environment.clock.setTimer(idleMs, () => engine.kill());
    this.#idle.push({ engine, owner, timer });
  }

  async stop(): Promise<void> {
    for (const engine of this.#all) engine.kill();
    await Promise.all([...this.#all].map(({ ended }) => ended));
  }

  #wake(idle: Idle): EngineProcess {
    idle.timer.cancel();
    this.#idle.splice(this.#idle.indexOf(idle), 1);
    return idle.engine;
  }
}
