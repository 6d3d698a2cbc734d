/** Worker threads for whatever decodes records, so that the thread that runs consensus does not. */
import { Piscina } from 'piscina';
import { LogboomError } from '../base/errors.js';
import type { ErrorFacts, Reason } from '../base/errors.js';
import type { Logger } from '../base/ports/logger.js';

/** Work for a worker. Input and output are copied between threads, so they are plain data; a Buffer arrives as a Uint8Array. */
export interface Task<Input, Output> {
  readonly name: string;
  run(input: Input): Output | Promise<Output>;
}

export interface Workers {
  /**
   * Callers bound what they queue, by the bytes that they were admitted with.
   *
   * @param moved buffers of `input` that the worker gets without a copy; the caller cannot use them afterwards
   * @throws LogboomError of the task; WORKER_FAILED, DEADLINE_EXCEEDED, SHUTTING_DOWN
   */
  run<Input, Output>(task: Pick<Task<Input, Output>, 'name'>, input: Input, moved?: ArrayBuffer[]): Promise<Output>;
}

export interface Job {
  readonly name: string;
  readonly input: unknown;
}

/** An error loses its class and fields between threads. */
export type Outcome =
  | { readonly output: unknown }
  | { readonly refusal: { readonly reason: Reason; readonly message: string; readonly facts: ErrorFacts } };

/** The default export of a worker's module. */
export function serveTasks(tasks: readonly Task<never, unknown>[]): (job: Job) => Promise<Outcome> {
  const byName = new Map(tasks.map((task) => [task.name, task]));
  return async ({ name, input }) => {
    const task = byName.get(name);
    if (task === undefined) throw new Error(`the workers have no task ${name}`);
    try {
      return { output: await task.run(input as never) };
    } catch (error) {
      if (!(error instanceof LogboomError)) throw error;
      return { refusal: { reason: error.reason, message: error.message, facts: error.facts } };
    }
  };
}

export interface WorkerPoolOptions {
  /** The module whose default export `serveTasks` has made. */
  readonly module: URL;
  readonly threads: number;
  readonly heapBytes: number;
  /** Of one task, its time in the queue included. After it the task's thread is ended. */
  readonly timeoutMs: number;
  readonly logger: Logger;
}

const mib = 2 ** 20;
const idleMs = 60_000;

/** Threads start with the first task and end when they have been idle for a while. */
export class WorkerPool implements Workers {
  readonly #options: WorkerPoolOptions;
  readonly #pool: Piscina<Job, Outcome>;
  #isStopped = false;

  constructor(options: WorkerPoolOptions) {
    this.#options = options;
    this.#pool = new Piscina({
      filename: options.module.href,
      minThreads: 0,
      maxThreads: options.threads,
      idleTimeout: idleMs,
      execArgv: [],
      recordTiming: false,
      resourceLimits: { maxOldGenerationSizeMb: Math.ceil(options.heapBytes / mib), maxYoungGenerationSizeMb: 16 },
    });
    this.#pool.on('error', (error: unknown) => options.logger.error('an idle worker thread failed', { error }));
  }

  async run<Input, Output>(
    { name }: Pick<Task<Input, Output>, 'name'>,
    input: Input,
    moved: ArrayBuffer[] = [],
  ): Promise<Output> {
    if (this.#isStopped) throw stopped();
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), this.#options.timeoutMs);
    let outcome: Outcome;
    try {
      outcome = await this.#pool.run({ name, input }, { transferList: moved, signal: timeout.signal });
    } catch (error) {
      throw this.#failure(name, error, timeout.signal.aborted);
    } finally {
      clearTimeout(timer);
    }
    if ('output' in outcome) return outcome.output as Output;
    const { reason, message, facts } = outcome.refusal;
    throw new LogboomError(reason, message, { facts });
  }

  /** Tasks under way are rejected. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#pool.destroy();
  }

  #failure(task: string, error: unknown, isLate: boolean): LogboomError {
    if (this.#isStopped) return stopped();
    const { timeoutMs, heapBytes, logger } = this.#options;
    logger.error('a task failed in its worker thread', { task, error });
    if (isLate) {
      const message = `no worker thread finished the request within ${timeoutMs} ms; send less at a time, or raise workers.threads`;
      return new LogboomError('DEADLINE_EXCEEDED', message, { cause: error });
    }
    const message =
      (error as NodeJS.ErrnoException).code === 'ERR_WORKER_OUT_OF_MEMORY'
        ? `the request needs more than the ${heapBytes} bytes of workers.heapBytes; send less at a time`
        : "a worker thread failed on this request; the node's log has the cause";
    return new LogboomError('WORKER_FAILED', message, { cause: error });
  }
}

function stopped(): LogboomError {
  return new LogboomError('SHUTTING_DOWN', 'the node is stopping; send again, to it or to another');
}
