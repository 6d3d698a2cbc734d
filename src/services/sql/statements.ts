/** Runs statements in child processes, with limits on concurrency and time, and records their metrics. */
import type { CallContext } from '../../server/api/index.js';
import { orAborted } from '../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { latencyBoundsSeconds, type Counter, type Gauge, type Histogram } from '../../lib/base/ports/metrics.js';
import { asBuffer } from '../../lib/base/byte-buffer.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { limitExceeded } from '../query/for-any-thread.js';
import { remoteWorkOf, withProgress, withTimeLimit } from '../query/for-services.js';
import { invalidStatement } from './common/errors.js';
import type { Job, JobOutcome, ChildRequest } from './common/messages.js';
import type { SqlEvent } from './common/sql.js';
import { EnginePool } from './engine-pool.js';
import type { EngineProcess } from './engine-process.js';
import type { LocalShards } from './feed/local-shards.js';
import { Scans } from './feed/scans.js';
import { listTables, Tables, type TableParts } from './feed/tables.js';

/** Resolves when the caller has taken the event. */
export type Emit = (event: SqlEvent) => Promise<void>;

const statementLengthMax = 2 ** 20;

export class Statements {
  readonly #parts: TableParts;
  readonly #local: LocalShards;
  readonly #pool: EnginePool;
  readonly #slots: Semaphore;
  readonly #count: Counter;
  readonly #seconds: Histogram;
  readonly #scannedBytes: Counter;
  readonly #running: Gauge;

  constructor(parts: TableParts, local: LocalShards) {
    const { metrics } = parts.environment;
    const { concurrent, waiting } = parts.configuration.sql;
    this.#parts = parts;
    this.#local = local;
    this.#pool = new EnginePool(parts);
    this.#slots = new Semaphore(concurrent, { max: waiting, setting: 'sql.waiting', what: 'statements' });
    this.#count = metrics.counter(
      'logboom_sql_statements_total',
      'SQL statements that were described or executed, by outcome: complete, partial, or the reason of the error.',
    );
    this.#seconds = metrics.histogram(
      'logboom_sql_duration_seconds',
      'Duration of SQL statements, including time in the queue (sql.concurrent) and waiting for the client.',
      [...latencyBoundsSeconds, 30, 60, 300],
    );
    this.#scannedBytes = metrics.counter(
      'logboom_sql_scanned_bytes_total',
      'Uncompressed bytes that were fed to SQL statements.',
    );
    this.#running = metrics.gauge('logboom_sql_running', 'Running SQL statements, limited by sql.concurrent.');
    this.#running.set(0);
  }

  /** Returns the outcome, or throws it if it is a failure. */
  async run(job: Job, outer: CallContext, emit: Emit): Promise<JobOutcome> {
    const { environment, configuration } = this.#parts;
    const { timeoutMs } = configuration.sql;
    const startMs = environment.clock.monotonicMs();
    const elapsedMs = (): number => environment.clock.monotonicMs() - startMs;
    const advice = 'Narrow it with conditions on time, attributes or line, or raise the setting.';
    const exceeded = (): LogboomError =>
      limitExceeded('sql.timeoutMs', timeoutMs, 'The statement took too long', advice);
    let label = 'complete';
    const work = async (context: CallContext): Promise<JobOutcome> => {
      const tables = new Tables(this.#parts, this.#local, context, job.type === 'execute' && job.allowPartial === true);
      // The caller takes one event at a time, and progress is reported beside the rows.
      let emitted = Promise.resolve();
      const emitInTime: Emit = (event) => (emitted = emitted.then(() => orAborted(emit(event), context.signal)));
      const conversation = new Conversation(this.#parts, tables, context, (event) =>
        emitInTime(event.type === 'columns' ? { ...event, notices: tables.notices } : event),
      );
      const run = (): Promise<JobOutcome> => this.#runInSlot(job, conversation, context);
      const report = (): Promise<void> => emitInTime({ type: 'progress', progress: tables.progress });
      const showsProgress = job.type === 'execute' && job.progress === true;
      const running = showsProgress
        ? withProgress({ clock: environment.clock, signal: context.signal }, report, run)
        : run();
      const outcome = await running.finally(() => this.#scannedBytes.add(tables.work.bytesScanned));
      const { gaps } = tables;
      if (gaps.length > 0) label = 'partial';
      if (outcome.type === 'executed') {
        const stats = { ...tables.work, ...remoteWorkOf(tables.usage), rows: outcome.rows, elapsedMs: elapsedMs() };
        await emitInTime({ type: 'done', stats, gaps });
      }
      return outcome;
    };
    try {
      requireText(job.text);
      return await withTimeLimit(this.#parts, outer, work, { timeoutMs, exceeded });
    } catch (error) {
      label = isLogboomError(error) ? error.reason : 'INTERNAL';
      throw error;
    } finally {
      this.#count.add(1, { outcome: label });
      this.#seconds.observe(elapsedMs() / 1000);
    }
  }

  stop(): Promise<void> {
    return this.#pool.stop();
  }

  async #runInSlot(job: Job, conversation: Conversation, { signal, authorization }: CallContext): Promise<JobOutcome> {
    const release = await this.#slots.acquire(1, signal);
    this.#running.set(this.#slots.used);
    let engine: EngineProcess | undefined;
    let isReusable = false;
    try {
      signal.throwIfAborted();
      engine = this.#pool.take(authorization);
      const outcome = await orAborted(conversation.hold(engine, job), signal);
      ({ isReusable } = outcome);
      if (conversation.refusal !== undefined) throw conversation.refusal;
      if (outcome.type === 'failed') throw new LogboomError(outcome.reason, outcome.message, { facts: outcome.facts });
      return outcome;
    } finally {
      // Killing the process is the only cancellation that works whatever the process is doing.
      if (engine !== undefined && isReusable) this.#pool.keep(engine, authorization);
      else engine?.kill();
      release();
      this.#running.set(this.#slots.used);
    }
  }
}

function requireText(text: string): void {
  // DuckDB would check the whole text and run only the part before the NUL.
  if (text.includes('\0')) throw invalidStatement('The statement has a NUL character. Write chr(0).', 'Parser');
  if (text.length <= statementLengthMax) return;
  const message = `The statement has more than ${statementLengthMax} characters. Shorten it, or pass values as parameters.`;
  throw new LogboomError('QUERY_LIMIT_EXCEEDED', message, { facts: { limit: 'statement', max: statementLengthMax } });
}

/** Serves the child's requests during one statement. */
class Conversation {
  /** The error for which a request of the child was first refused. */
  refusal: Error | undefined;
  readonly #parts: TableParts;
  readonly #tables: Tables;
  readonly #context: CallContext;
  readonly #emit: Emit;
  readonly #scans = new Scans();

  constructor(parts: TableParts, tables: Tables, context: CallContext, emit: Emit) {
    this.#parts = parts;
    this.#tables = tables;
    this.#context = context;
    this.#emit = emit;
  }

  async hold(engine: EngineProcess, job: Job): Promise<JobOutcome> {
    engine.send(job);
    try {
      for (;;) {
        const message = await engine.receive();
        if ('isReusable' in message) return message;
        if (message.type === 'columns' || message.type === 'rows') {
          // The child makes the next piece while the caller takes this one, and then waits.
          engine.send({ value: undefined });
          const { type, value } = message;
          await this.#emit(type === 'columns' ? { type, ...value } : { type, bytes: asBuffer(value) });
          continue;
        }
        try {
          engine.send({ value: await this.#serve(message) });
        } catch (error) {
          this.refusal ??= error as Error;
          engine.send({ isRefused: true });
        }
      }
    } finally {
      this.#scans.close();
    }
  }

  async #serve(request: Exclude<ChildRequest, { type: 'columns' | 'rows' }>): Promise<unknown> {
    switch (request.type) {
      case 'resolve': {
        const numbers: number[] = [];
        for (const name of request.value) numbers.push(await this.#tables.resolve(name));
        return numbers;
      }
      case 'topics':
        return this.#tables.topics;
      case 'list':
        return listTables(this.#parts, this.#context);
      case 'open':
        return this.#scans.open(this.#tables.scan(request.value));
      case 'next':
        return this.#scans.next(request.value);
    }
  }
}
